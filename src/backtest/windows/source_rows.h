/*
 * source_rows.h
 *	  Scans each source of a backtest once, and turns its rows into visits.
 */
#ifndef RA_SOURCE_ROWS_H
#define RA_SOURCE_ROWS_H

#include "postgres.h"

#include "backtest/windows/batch.h"
#include "features/compute/source.h"

/* Begin a scan of each source that has features in partitions.  Returns a list of them. */
extern List *ra_source_scans(const RaWindowJob *job, RaSourceWindows *sources);
extern void ra_source_scans_close(List *scans);

/* Fetch further rows for the scans that have none left.  No trial may be under way. */
extern void ra_source_scans_fetch(List *scans);

/*
 * In a trial: add the visits of the rows up to an event time, which precede the stream's row with
 * this number.  Returns false if further rows must be fetched first.  Adds to *nvisits.
 */
extern bool ra_source_scans_advance(List *scans, int64 time, uint64 row, RaBatch *batch,
									uint64 *nvisits);

#endif							/* RA_SOURCE_ROWS_H */
