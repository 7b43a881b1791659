/*
 * collations.h
 *	  The collation of features that return a value of their argument.
 */
#ifndef RA_COLLATIONS_H
#define RA_COLLATIONS_H

#include "postgres.h"

#include "rules/load/catalog/config.h"
#include "rules/parse/expr.h"

/* Return a stored feature's collation; that of its type if the feature cannot be parsed */
extern Oid	ra_feature_collation(const RaNames *names, const RaFeatureRow *row);

/* Give features' collations to their comparisons and list lookups in an analyzed expression */
extern void ra_apply_feature_collations(const RaNames *names, Node *expr);

#endif							/* RA_COLLATIONS_H */
