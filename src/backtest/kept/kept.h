/*
 * kept.h
 *	  The features of a period, kept under a name for later backtests.
 */
#ifndef RA_KEPT_H
#define RA_KEPT_H

#include "postgres.h"

#include "backtest/api/request.h"

/* A set of kept features: its row in table kept_set, and the state of the call that uses it */
typedef struct RaKept
{
	const RaBacktest *test;		/* the backtest that uses the set */
	bool		writing;		/* true if the call is keep_features() */

	int64		id;
	char	   *name;
	int64		from;
	int64		to;
	Oid			owner;
	int64		events;
	int64		bytes;
	bool		by_time;		/* the set's value of risk_alert.backtest_by_time */
	int64		signed_features;	/* hash of the features' definitions; see signature.h */
	int64		signed_label;
	int64		signed_rows;
	char	   *findings;		/* causes for warnings that were found while computing the features,
								 * from nodeToString() */

	bool		rows_checked;	/* true if signed_rows is known to be up to date */
	bool		noticed;		/* true if the caller has been told that the set is stale */
} RaKept;

/*
 * Make the backtest use the kept features that an SQL argument names, unless that is NULL.  "name"
 * is the index of that argument, and "period" the index of from_time, which to_time follows.  A
 * bound that is NULL is replaced with the set's own.  Call this after ra_backtest_begin().
 */
extern void ra_backtest_use_kept(RaBacktest *test, FunctionCallInfo fcinfo, int period, int name);

/*
 * Is the set up to date and usable for this replay?  If not, a NOTICE gives the reason once.  The
 * caller must be connected to SPI.
 */
extern bool ra_kept_is_fresh(RaKept *kept);

/* Add an errhint that says how to refresh the set */
extern int	ra_errhint_keep(const RaKept *kept);

/* Run a query on the extension's tables as superuser.  The caller must be connected to SPI. */
extern void ra_kept_query(const char *sql, bool read_only, int n, Oid *types, Datum *args,
						  const char *nulls);

#endif							/* RA_KEPT_H */
