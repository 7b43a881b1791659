/*
 * table_index.h
 *	  Which index of a referenced table serves a match, and which one is missing.
 */
#ifndef RA_REFERENCE_TABLE_INDEX_H
#define RA_REFERENCE_TABLE_INDEX_H

#include "postgres.h"

#include "nodes/plannodes.h"

#include "features/reference/reference.h"

/* The prefixes of a text with more bytes than this are not listed; an index in memory serves */
#define RA_LONGEST_PREFIXED 1000

/* Can a B-tree find the matching rows among all prefixes, or all networks, of the event's value? */
extern bool ra_lists_prefixes(const RaShape *shape);

/* Copy an operand of a match, replacing the Params of the candidate row by Vars of its table */
extern Node *ra_candidate_columns(Node *operand);

/*
 * Return a condition that follows from the match and that an index can serve, or NULL.  The
 * parameter with this number is RaShape.value.
 */
extern char *ra_index_condition(const RaReference *reference, int param);

/*
 * Does a plan of a lookup read only a few rows, however large the table is?  With "ordered", the
 * index must give them in the reference's order.
 */
extern bool ra_plan_probes(const RaReference *reference, const Plan *plan, bool ordered);

/* Return what follows the table's name in CREATE INDEX for the match, or NULL if that is unknown */
extern char *ra_index_definition(const RaReference *reference);

/* Can an index find the stream's rows that are affected by a new version of a referenced row? */
extern bool ra_has_time_index(const RaFeatureSet *fs, const RaReference *reference);

#endif							/* RA_REFERENCE_TABLE_INDEX_H */
