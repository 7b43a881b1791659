/*
 * kept.h
 *	  The features of a period, kept under a name for later backtests.
 */
#ifndef RA_KEPT_H
#define RA_KEPT_H

#include "postgres.h"

#include "backtest/api/request.h"

/* A row of table kept_set, as one call uses it */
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
	char	   *findings;		/* causes for warnings that only computing the features shows */

	bool		rows_checked;	/* true if signed_rows is known to be up to date */
	bool		noticed;		/* true if the caller has been told that the set is stale */
} RaKept;

/*
 * After ra_backtest_begin(): use the kept features that argument "name" names, unless it is null.
 * Their period replaces the bounds that are null, from argument "period" on.
 */
extern void ra_backtest_use_kept(RaBacktest *test, FunctionCallInfo fcinfo, int period, int name);

/* Can the replay read the set?  If not, say why.  The caller must be connected to SPI. */
extern bool ra_kept_is_fresh(RaKept *kept);

/* For ereport(): how to refresh the set */
extern int	ra_errhint_keep(const RaKept *kept);

/* Run a query of the extension's tables.  The caller must be connected to SPI. */
extern void ra_kept_query(const char *sql, bool read_only, int n, Oid *types, Datum *args,
						  const char *nulls);

#endif							/* RA_KEPT_H */
