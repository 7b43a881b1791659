/*
 * trace.h
 *	  Follows an entity back through references, to the values of a column of the stream.
 */
#ifndef RA_TRACE_H
#define RA_TRACE_H

#include "postgres.h"

#include "features/reference/reference.h"

/* The parts of an entity that read only one reference, which a chain of keys links to the event */
typedef struct RaTrace
{
	const RaReference *reference;
	List	   *parts;			/* positions of these parts in the entity, the most selective first */
	List	   *exprs;			/* the parts as expressions over the referenced table */
	double		distinct;		/* estimated number of distinct values of the first part; 0 if unknown */
	bool		indexed;		/* true if an index of the referenced table finds rows by the first part */
} RaTrace;

/* Turn the columns of a reference in an expression into Vars of its table */
extern Node *ra_over_table(Node *expr);

/*
 * Return the trace by which an entity's rows are best found, or NULL if it has none.  With
 * "potential", also consider those that lack an index so far.
 */
extern RaTrace *ra_choose_trace(const RaFeatureSet *fs, const RaColumns *columns, bool potential);

/*
 * Return an array of the keys of ra_reference_first() that may lead to the wanted entities.  "values"
 * has an array for each part of the entity.
 */
extern Datum ra_trace_keys(const RaFeatureSet *fs, const RaTrace *trace, const Datum *values,
						   Snapshot snapshot);

/* Has the reference's table an index that finds its matchable rows by the first of these expressions? */
extern bool ra_reference_has_index(const RaReference *reference, List *exprs);

/* Return the text of an expression over the reference's table */
extern char *ra_reference_sql(const RaReference *reference, Node *expr, bool qualified);

/* Return a Var for a column of the reference's table */
extern Node *ra_reference_var(const RaReference *reference, AttrNumber attno);

#endif							/* RA_TRACE_H */
