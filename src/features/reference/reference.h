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
	TransactionId xmin;			/* invalid unless RaReference.reads_xmin */
	Datum		values[FLEXIBLE_ARRAY_MEMBER];
} RaReferenceRow;

/* Which expressions a reference's row is for; only rules skip cleared entries */
typedef enum RaRowFor
{
	RA_FOR_ALL, RA_FOR_FEATURES, RA_FOR_RULES
} RaRowFor;

typedef struct RaReference
{
	/* enough to parse expressions */
	int32		id;
	char	   *name;
	Oid			relid;
	bool		locked;			/* the error is that its table was locked */
	Oid			owner;			/* once it is loaded: the role that reads the table */
	TupleDesc	desc;			/* of the table; NULL if it is gone */
	char	   *error;			/* why the reference is unusable, or NULL */

	/* its definition, compiled */
	uint32		needs;			/* bitmap of the references that it reads, itself included */
	List	   *inputs;			/* Vars and other references' Params in match and order */
	Bitmapset  *deciding;		/* its own columns that decide which row it is */
	char	   *where_sql;		/* match, and the condition on valid_from */
	List	   *row_conditions; /* its conjuncts that read only the table, as for a partial index */
	char	   *order_sql;		/* items of ORDER BY, with the primary key last */
	char	   *rank_sql;		/* the same in a form that sorts faster, for reading all rows */
	ExprState  *match;			/* where_sql for the row that is being tested */
	AttrNumber	time_attno;		/* valid_from, or 0 */
	bool		compares_names; /* match or order call name_score() */
	List	   *name_calls;		/* RaNameCalls of the match; see entries.c */
	RaShape		shape;
	char	   *identity;		/* changes if windows that used the reference become invalid */
	uint64		definition_hash;	/* the same without the table's files; see shared_index.c */
	bool		calls_users;	/* its match or order calls a user's function */
	bool		no_settings;	/* they are known not to depend on settings, nor is the table */
	List	   *relids;			/* the table and its partitions */
	bool		followed;		/* their triggers report all changes (changes.c) */

	/* what it is used for */
	Bitmapset  *columns;		/* all that are read */
	Bitmapset  *shown;			/* those that alerts keep */
	Bitmapset  *in_windows;		/* those that windows depend on */
	bool		in_entity;		/* which window a row is in depends on it, too */
	int			ncolumns;
	int16	   *place;			/* by column number: index in RaReferenceRow.values */

	/* lookups */
	uint64		row_serial;		/* RaFeatureSet.row_serial for which "row" is valid, or
								 * PG_UINT64_MAX */
	const RaReferenceRow *row;	/* NULL: no row matches */
	RaRowFor	row_for;
	struct RaEntries *entries;	/* all that match; NULL until they are needed */
	const RaReferenceRow *candidate;	/* the row that is being tested */
	bool		observed;		/* the last lookup was reported to ra_reference_observer ... */
	bool		reads_xmin;		/* ... and the owner may read that column */
	struct RaProbe *probe;		/* probe.c; NULL if it compares names */
	struct RaReferenceQuery *query; /* query.c */
	struct RaReferenceCopy *copy;	/* copy.c */
	struct RaEntryReader *reader;	/* entries.c */
} RaReference;

/* If set, it is told each row that a lookup finds for a reference with valid_from */
typedef void (*RaReferenceObserver) (const RaReference *reference, const RaReferenceRow *row);
extern RaReferenceObserver ra_reference_observer;

/* When a reference by name has found a row, this returns the one that rules get, or NULL */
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

/* The same for the whole row; NULL if none matches */
extern const RaReferenceRow *ra_reference_current(RaFeatureSet *fs, RaReference *reference);

/* Like ra_reference_value(), for showing the value: a lookup that fails gives NULL */
extern Datum ra_reference_shown(RaFeatureSet *fs, int paramid, bool *isnull);

/* The column's name as expressions write it, such as fx.usd */
extern char *ra_reference_column_name(const RaReference *references, int paramid);

/* Build a row from a tuple with the reference's columns, in the given memory context */
extern RaReferenceRow *ra_reference_row(const RaReference *reference, TupleTableSlot *slot,
										MemoryContext cxt);

/* The same from their values */
extern RaReferenceRow *ra_reference_make_row(const RaReference *reference, const Datum *given,
											 const bool *nulls, MemoryContext cxt);

/* Does the candidate row meet the reference's match?  The caller has become its owner. */
extern bool ra_reference_matches(RaFeatureSet *fs, RaReference *reference,
								 const RaReferenceRow *candidate);

/* May the role read a column of a table? */
extern bool ra_may_read_column(Oid relid, AttrNumber attno, Oid role);

/* Lock the tables that hold the reference's rows now, and return their OIDs */
extern List *ra_reference_tables(const RaReference *reference);

/* Return their size in pages */
extern int64 ra_reference_pages(const RaReference *reference);

/* Do lookups see the latest committed rows, as in triggers, or those of the active snapshot? */
extern bool ra_references_read_latest(void);

#endif							/* RA_REFERENCE_H */
