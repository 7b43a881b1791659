/*
 * source_rows.h
 *	  Scans each source (another stream that features read) once, and turns its rows into visits.
 */
#ifndef RA_SOURCE_ROWS_H
#define RA_SOURCE_ROWS_H

#include "postgres.h"

#include "backtest/windows/batch.h"
#include "features/compute/source.h"

/* Begin a scan of each source that has features in partitions.  Returns a list of them. */
extern List *ra_source_scans(const RaWindowJob *job, RaSourceWindows *sources);
extern void ra_source_scans_close(List *scans);

/* Fetch more rows for the scans that have used up theirs.  Must be called outside an RaTrial. */
extern void ra_source_scans_fetch(List *scans);

/*
 * Add to the batch the visits of all source rows up to event time "time", and count them in
 * *nvisits.  "row" is the number of the stream's next row.  Returns false if the caller must call
 * ra_source_scans_fetch() and try again.  Must be called inside an RaTrial.
 */
extern bool ra_source_scans_advance(List *scans, int64 time, uint64 row, RaBatch *batch,
									uint64 *nvisits);

#endif							/* RA_SOURCE_ROWS_H */
