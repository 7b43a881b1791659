/*
 * failures.h
 *	  Counts the errors of rules and features in a backtest, and warns of them.
 */
#ifndef RA_BACKTEST_FAILURES_H
#define RA_BACKTEST_FAILURES_H

#include "postgres.h"

#include "rules/load/ruleset.h"

typedef struct RaFailures RaFailures;

/* Begin to count.  ra_backtest_failures_end() must follow, also after an error. */
extern RaFailures *ra_backtest_failures_begin(void);
extern void ra_backtest_failures_end(RaFailures *failures);

/*
 * Return the failures so far as nodes for a set of kept features, or add such failures.  It is an
 * error to save one that the values of a row have not caused, since it need not happen again.
 */
extern List *ra_backtest_failures_save(const RaFailures *failures);
extern void ra_backtest_failures_restore(RaFailures *failures, const List *saved);

/* Raise a warning for each rule and feature that has failed */
extern void ra_backtest_failures_report(const RaFailures *failures, const RaRuleSet *rs);

#endif							/* RA_BACKTEST_FAILURES_H */
