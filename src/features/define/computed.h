/*
 * computed.h
 *	  Parts of entities and lookups that are expressions instead of columns.
 */
#ifndef RA_COMPUTED_H
#define RA_COMPUTED_H

#include "postgres.h"

#include "nodes/bitmapset.h"

#include "features/define/feature.h"

/* In RaColumns.attnos, numbers from this one on refer to the elements of RaFeatureSet.computed */
#define RA_FIRST_COMPUTED 2000

typedef struct RaComputed
{
	RaExpression expr;			/* must be first; names the first feature that used the expression */
	Node	   *parsed;
	ExprState  *state;
	Oid			author;
	Oid			owner;			/* role that the expression runs as */
	int16		typlen;
	bool		typbyval;
	RaNature	nature;
	Bitmapset  *columns;		/* columns that the expression reads, also through references */
	char	   *label;			/* the expression's name in alerts */
	char	   *identity;		/* text that changes whenever the windows keyed by the expression become invalid */
	char	   *index_sql;		/* the expression as SQL over table "t", if an index contains it; else NULL */
} RaComputed;

/* Return the expression that an element of RaColumns.attnos stands for, or NULL for a plain column */
static inline RaComputed *
ra_computed(const RaFeatureSet *fs, AttrNumber attno)
{
	return attno >= RA_FIRST_COMPUTED ? list_nth(fs->computed, attno - RA_FIRST_COMPUTED) : NULL;
}

/*
 * Evaluate the expression for a row, or for the stored row if "row" is NULL.  The result is in the
 * current memory context, and is NULL if the expression fails.  The stored row stays as it is.
 */
extern Datum ra_computed_value(RaFeatureSet *fs, RaComputed *computed, const RaRow *row,
							   bool *isnull);

/* Is the expression a computed part of this entity or lookup? */
extern bool ra_columns_compute(const RaFeatureSet *fs, const RaColumns *columns,
							   const RaExpression *expr);

/* Like ra_columns_read(), for one column or expression.  A number below 1 stands for none. */
extern Bitmapset *ra_column_reads(const RaFeatureSet *fs, Bitmapset *attnos, AttrNumber attno);

/* Add to "attnos" the table's columns that are needed to compute "columns", and return the result */
extern Bitmapset *ra_columns_read(const RaFeatureSet *fs, const RaColumns *columns,
								  Bitmapset *attnos);

#endif							/* RA_COMPUTED_H */
