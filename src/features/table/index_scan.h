/*
 * index_scan.h
 *	  Reads rows of a table through an index, without the planner and the executor.
 */
#ifndef RA_INDEX_SCAN_H
#define RA_INDEX_SCAN_H

#include "postgres.h"

#include "nodes/primnodes.h"
#include "storage/itemptr.h"
#include "utils/snapshot.h"

/* How much it matters that an index tests a condition. */
typedef enum RaScanNeed
{
	RA_SCAN_OPTIONAL,
	RA_SCAN_REQUIRED,
	RA_SCAN_PART_OF_KEY,		/* required, unless the other conditions select one entry of a unique index */
	RA_SCAN_SUFFICIENT			/* if the index tests this condition, no RA_SCAN_PART_OF_KEY is required */
} RaScanNeed;

/* "operand operator value", of which only the value changes from scan to scan */
typedef struct RaScanCondition
{
	Node	   *operand;		/* a column or an expression of the table, with varno 1 */
	Oid			opno;
	Oid			collation;
	RaScanNeed	need;
	bool		any;			/* true if the value is an array, of which any element may match */
	bool		is_varlena;		/* true if the value may be toasted */
} RaScanCondition;

/* The rows for which a caller needs an RaRowVersion besides the values */
typedef enum RaScanVersions
{
	RA_NO_VERSIONS,
	RA_RECENT_VERSIONS,			/* only rows that the worker may not have processed (covering.h) */
	RA_ALL_VERSIONS
} RaScanVersions;

/* Where a row is stored, and which transaction has written it */
typedef struct RaRowVersion
{
	TransactionId xmin;			/* the row's xmin; if not needed, FrozenTransactionId, and the other fields are zero */
	Oid			table;
	ItemPointerData ctid;
	bool		inserted;		/* true if ra_row_inserted_by_xmin() is known to be true for the row */
	bool		refused;		/* true if the row is in refused_event; "table" is then not set */
} RaRowVersion;

typedef struct RaScannedRow
{
	Datum	   *values;			/* values of the plan's columns, in order of column number */
	bool	   *nulls;
	RaRowVersion version;
} RaScannedRow;

typedef struct RaScanPlan RaScanPlan;
typedef struct RaIndexScan RaIndexScan;

/* Return an operand without casts that change nothing */
static inline Node *
ra_uncast(Node *node)
{
	while (IsA(node, RelabelType))
		node = (Node *) ((RelabelType *) node)->arg;
	return node;
}

/* Make a condition for a single value of this type, in the current memory context */
extern RaScanCondition *ra_scan_condition(Node *operand, Oid opno, Oid collation, Oid type,
										  RaScanNeed need);

/* Likewise, the required condition "operand opno ANY (array)", in the operand's collation */
extern RaScanCondition *ra_scan_any(Node *operand, Oid opno);

/*
 * Describe the scans that a caller is going to make, in the current memory context, in which the
 * arguments must be too.  Unless "order" is 0, it is one of the columns, and has a condition;
 * rows should then come in its order.  For a table with partitions it must be a date or a timestamp.
 * Some condition must not be optional.
 */
extern RaScanPlan *ra_scan_plan(Oid root, List *conditions, const Bitmapset *columns,
								AttrNumber order, bool descending);

/*
 * Lock the table, which is the plan's root or a shard of it, and the partitions that may have such
 * rows.  "values" has one value for each condition, and none is NULL.  Returns NULL if one of these
 * tables has no index that serves, or must be read by a query for another reason.  The scan lives
 * in the current memory context, and belongs to the current resource owner.
 *
 * The caller must have checked privileges, and that no row-level security applies.
 */
extern RaIndexScan *ra_scan_begin(RaScanPlan *plan, Oid relid, const Datum *values,
								  Snapshot snapshot, RaScanVersions versions);

/* Do the rows come in the plan's order? */
extern bool ra_scan_is_ordered(const RaIndexScan *scan);

/* Ask the kernel for the heap pages of the first rows.  Call before ra_scan_next(). */
extern void ra_scan_prefetch(RaIndexScan *scan);

/*
 * Return the next row, which is valid until the next call, or NULL.  If the scan is ordered, the
 * row meets all required conditions.  Otherwise the caller must test them all.
 */
extern const RaScannedRow *ra_scan_next(RaIndexScan *scan);

extern void ra_scan_end(RaIndexScan *scan);

#endif							/* RA_INDEX_SCAN_H */
