/*
 * reference.h
 *	  References: at most one row of another table for each event.
 */
#ifndef RA_REFERENCE_H
#define RA_REFERENCE_H

#include "postgres.h"

#include "nodes/bitmapset.h"
#include "nodes/primnodes.h"
#include "utils/snapshot.h"

#include "features/define/featureset.h"
#include "features/reference/shape.h"

#define RA_MAX_REFERENCES 32

/* A payment may read a table of this many pages as a whole */
#define RA_SMALL_TABLE_PAGES (512 * 1024 / BLCKSZ)

/*
 * In expressions, a column of a reference is an external Param whose ID holds the reference's index
 * and the column's number.  In the reference's own compiled match, RA_MAX_REFERENCES is added to
 * the index, which then stands for the row that is being tested.
 */
#define RA_REFERENCE_PARAMS (1 << 20)
#define RA_REFERENCE_SHIFT 11

static inline int
ra_reference_paramid(int index, AttrNumber attno)
{
	return RA_REFERENCE_PARAMS + (index << RA_REFERENCE_SHIFT) + attno;
}

static inline bool
ra_is_reference_param(const Node *node)
{
	return node != NULL && IsA(node, Param) &&
		((const Param *) node)->paramid >= RA_REFERENCE_PARAMS;
}

static inline int
ra_paramid_reference(int paramid)
{
	return (paramid - RA_REFERENCE_PARAMS) >> RA_REFERENCE_SHIFT;
}

static inline AttrNumber
ra_paramid_attno(int paramid)
{
	return (AttrNumber) (paramid & ((1 << RA_REFERENCE_SHIFT) - 1));
}

/* A row of a referenced table: one value for each of RaReference.columns, then their null flags */
typedef struct RaReferenceRow
{
	int			n;
	TransactionId xmin;			/* the row's xmin; invalid unless RaReference.reads_xmin */
	Datum		values[FLEXIBLE_ARRAY_MEMBER];
} RaReferenceRow;

/* Which expressions a reference's row is for; only rules skip cleared entries */
typedef enum RaRowFor
{
	RA_FOR_ALL, RA_FOR_FEATURES, RA_FOR_RULES
} RaRowFor;

typedef struct RaReference
{
	/* fields needed to parse expressions */
	int32		id;
	char	   *name;
	Oid			relid;
	bool		locked;			/* true if the reason for "error" is that the table was locked */
	Oid			owner;			/* the role that reads the table; set when the reference is loaded */
	TupleDesc	desc;			/* the table's tuple descriptor; NULL if the table is gone */
	char	   *error;			/* why the reference is unusable, or NULL */

	/* the compiled definition */
	uint32		needs;			/* bitmap of the references that this one reads, itself included */
	List	   *inputs;			/* Vars and other references' Params in match and order */
	Bitmapset  *deciding;		/* the table's columns that decide which row is chosen */
	char	   *where_sql;		/* the match as SQL, including the condition on valid_from */
	List	   *row_conditions; /* the match's conjuncts that read only the table, as for a partial index */
	char	   *order_sql;		/* items of ORDER BY, with the primary key last */
	char	   *rank_sql;		/* order_sql in a form that sorts faster, for reading all rows */
	ExprState  *match;			/* where_sql, compiled to test the row in "candidate" */
	AttrNumber	time_attno;		/* number of the valid_from column, or 0 */
	bool		compares_names; /* true if the match or the order calls name_score() */
	List	   *name_calls;		/* RaNameCalls of the match; see entries.c */
	RaShape		shape;
	char	   *identity;		/* text that changes whenever windows that used the reference become invalid */
	uint64		definition_hash;	/* hash of the definition, without the table's files; see shared_index.c */
	bool		calls_users;	/* true if the match or the order calls a user's function */
	bool		no_settings;	/* true if match, order and table are known not to depend on settings */
	List	   *relids;			/* the table and its partitions */
	bool		followed;		/* true if these tables' triggers report all changes (marks.c) */

	/* how the reference is used */
	Bitmapset  *columns;		/* all columns that are read */
	Bitmapset  *shown;			/* the columns that alerts keep */
	Bitmapset  *in_windows;		/* the columns that windows depend on */
	bool		in_entity;		/* true if the reference also decides which window a row belongs to */
	int			ncolumns;
	int16	   *place;			/* by column number, the index in RaReferenceRow.values */

	/* state of lookups */
	uint64		row_serial;		/* RaFeatureSet.row_serial for which "row" is valid, or
								 * PG_UINT64_MAX */
	const RaReferenceRow *row;	/* result of the last lookup; NULL if no row matches */
	RaRowFor	row_for;
	struct RaEntries *entries;	/* all listed entries that match; NULL until needed */
	const RaReferenceRow *candidate;	/* the row that is being tested */
	bool		observed;		/* true if the last lookup was reported to ra_reference_observer */
	bool		reads_xmin;		/* true if "observed" is set and the owner may read the table's xmin */
	struct RaProbe *probe;		/* state of probe.c; NULL if the reference compares names */
	struct RaReferenceQuery *query; /* state of query.c */
	struct RaReferenceCopy *copy;	/* state of copy.c */
	struct RaEntryReader *reader;	/* state of entries.c */
} RaReference;

/* Hook that is called with each row that a lookup finds for a reference with valid_from */
typedef void (*RaReferenceObserver) (const RaReference *reference, const RaReferenceRow *row);
extern RaReferenceObserver ra_reference_observer;

/* Hook called when a reference by name has found a row; returns the row that rules get after clearances, or NULL */
extern const RaReferenceRow *(*ra_reference_clearing_hook) (RaFeatureSet *fs,
															RaReference *reference);

/* Make the feature set's expression context provide the columns of its references */
extern void ra_references_attach(RaFeatureSet *fs);

/* Have lookups read this column too */
extern void ra_reference_need(RaFeatureSet *fs, RaReference *reference, AttrNumber attno);

/* Return the distinct Params of references in a tree, added to "params" */
extern List *ra_reference_params(Node *expr, List *params);

/*
 * Return a column of a reference for the row that is stored in fs->row.  The value is valid until
 * another row is stored.  The lookup is made on first use, and may fail like any expression.
 */
extern Datum ra_reference_value(RaFeatureSet *fs, int paramid, bool *isnull);

/* Like ra_reference_value(), but return the whole row, or NULL if none matches */
extern const RaReferenceRow *ra_reference_current(RaFeatureSet *fs, RaReference *reference);

/* Like ra_reference_value(), for showing the value: a lookup that fails gives NULL */
extern Datum ra_reference_shown(RaFeatureSet *fs, int paramid, bool *isnull);

/* Return a column's name as expressions write it, such as fx.usd */
extern char *ra_reference_column_name(const RaReference *references, int paramid);

/* Build a row from a tuple with the reference's columns, in the given memory context */
extern RaReferenceRow *ra_reference_row(const RaReference *reference, TupleTableSlot *slot,
										MemoryContext cxt);

/* Like ra_reference_row(), but from arrays of the columns' values and null flags */
extern RaReferenceRow *ra_reference_make_row(const RaReference *reference, const Datum *given,
											 const bool *nulls, MemoryContext cxt);

/* Does the candidate row meet the reference's match?  The caller has become its owner. */
extern bool ra_reference_matches(RaFeatureSet *fs, RaReference *reference,
								 const RaReferenceRow *candidate);

/* May the role read a column of a table? */
extern bool ra_may_read_column(Oid relid, AttrNumber attno, Oid role);

/* Lock the tables that hold the reference's rows now, and return their OIDs */
extern List *ra_reference_tables(const RaReference *reference);

/* Return the total size of those tables, in pages */
extern int64 ra_reference_pages(const RaReference *reference);

/* Do lookups see the latest committed rows, as in triggers, or those of the active snapshot? */
extern bool ra_references_read_latest(void);

#endif							/* RA_REFERENCE_H */
