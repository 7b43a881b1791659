/*
 * by_name.h
 *	  References whose match compares names.
 */
#ifndef RA_REFERENCE_BY_NAME_H
#define RA_REFERENCE_BY_NAME_H

#include "postgres.h"

#include "features/reference/reference.h"

/* The operands of a part "name_score(event, row) >= threshold" of a match */
typedef struct RaNameCondition
{
	Expr	   *event;
	Expr	   *row;
	Expr	   *threshold;
	RaNameMethod method;
} RaNameCondition;

/* Find such a part in the unplanned match of reference number "index" */
extern bool ra_name_condition_find(Node *match, int index, RaNameCondition *condition);

/* Does an expression call name_score() or name_score_in_text() anywhere? */
extern bool ra_contains_name_score(Node *expr);

/*
 * Return which words of the event's name and of the row's have matched, for an alert's reason; or
 * NULL if the reference has no row.
 */
extern char *ra_reference_explain_names(RaFeatureSet *fs, RaReference *reference);

#endif							/* RA_REFERENCE_BY_NAME_H */
