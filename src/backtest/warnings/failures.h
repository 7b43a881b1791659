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
 * Save and restore the failures of features, as a list of nodes that is stored with kept features.
 * Saving raises an error if a failure was not caused by a row's values, because such a failure
 * might not happen again.
 */
extern List *ra_backtest_failures_save(const RaFailures *failures);
extern void ra_backtest_failures_restore(RaFailures *failures, const List *saved);

/* Raise a warning for each rule and feature that has failed */
extern void ra_backtest_failures_report(const RaFailures *failures, const RaRuleSet *rs);

#endif							/* RA_BACKTEST_FAILURES_H */
