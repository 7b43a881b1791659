/*
 * source.h
 *	  Features whose windows hold the rows of another stream.
 */
#ifndef RA_SOURCE_H
#define RA_SOURCE_H

#include "postgres.h"

#include "features/compute/look.h"
#include "features/compute/private_windows.h"
#include "features/update/feed.h"

struct RaTableRows;

/* Windows of sources that have been read under one snapshot, kept for further events */
typedef struct RaSourceWindows
{
	RaPrivateWindows *kept;
	const RaInstance *instances;	/* by entity of the reading stream; NULL bypasses the cache */

	/*
	 * Only backtests set these.  arrival_of() numbers the current row of a source, and rows whose
	 * number is above "arrival" do not count.  0 means that the number is unknown.
	 */
	uint64		(*arrival_of) (struct RaSourceWindows *windows, const RaFeatureSet *source,
							   const struct RaTableRows *rows);
	uint64		arrival;
	bool		replays;		/* true if a backtest ignores verdicts given after the event */
	void	   *arg;
} RaSourceWindows;

/* Number of reads of a source by this process that were large enough to be worth caching */
extern uint64 ra_large_source_reads;

/* Create an empty set of windows that lasts as long as the current memory context */
extern RaSourceWindows *ra_source_windows(void);

/* Read the windows that these rows will look up, with few queries */
extern void ra_source_prefetch(RaFeatureSet *fs, RaSourceWindows *windows, List *rows,
							   Snapshot snapshot);

/* In the worker: cache the large windows that the batch has read */
extern void ra_source_store(RaFeed *feed);

/*
 * Compute the features of a lookup and store them in fs->values.  The lookup's entity must have a source.  "row"
 * selects the window, and the features are as of the time of look->row.
 */
extern void ra_source_compute(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							  const RaRow *row);

#endif							/* RA_SOURCE_H */
