/*
 * computed.h
 *	  Parts of entities and lookups that are expressions instead of columns.
 */
#ifndef RA_COMPUTED_H
#define RA_COMPUTED_H

#include "postgres.h"

#include "nodes/bitmapset.h"

#include "features/define/feature.h"

/* In RaColumns, this number and the following ones stand for RaFeatureSet.computed */
#define RA_FIRST_COMPUTED 2000

typedef struct RaComputed
{
	RaExpression expr;			/* must be first; the feature that used it first */
	Node	   *parsed;
	ExprState  *state;
	Oid			author;
	Oid			owner;			/* role that it runs as */
	int16		typlen;
	bool		typbyval;
	RaNature	nature;
	Bitmapset  *columns;		/* those that it reads, also through references */
	char	   *label;			/* its name in alerts */
	char	   *identity;		/* changes if windows that it selects become invalid */
	char	   *index_sql;		/* its text over table "t" if an index has it; else NULL */
} RaComputed;

/* Return the expression that a number of RaColumns stands for, or NULL for a column */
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

/* Add the table's columns that are read to get the values of "columns" */
extern Bitmapset *ra_columns_read(const RaFeatureSet *fs, const RaColumns *columns,
								  Bitmapset *attnos);

#endif							/* RA_COMPUTED_H */
