/*
 * sources.h
 *	  Tells a backtest which rows of other streams had arrived before an event.
 */
#ifndef RA_BACKTEST_SOURCES_H
#define RA_BACKTEST_SOURCES_H

#include "postgres.h"

#include "features/compute/source.h"

/* Return the windows for features over other streams.  The caller must be connected to SPI. */
extern RaSourceWindows *ra_sources_begin(const RaFeatureSet *fs);

/* Return the state for looking up when a source's rows arrived, or NULL if that is ignored */
extern struct RaArrivals *ra_source_arrivals(const RaSourceWindows *windows,
											 const RaFeatureSet *fs);

/*
 * Get, or add to, the list of stream IDs of the sources in which the backtest has read a row that
 * was changed after its arrival.
 */
extern List *ra_sources_changed(const RaSourceWindows *windows);
extern void ra_sources_note_changed(RaSourceWindows *windows, const List *stream_ids);

/*
 * For each source that a needed feature reads, warn if rows that matter for the period have since
 * been changed or deleted, or if a feature reads the source's label too early.
 */
extern void ra_sources_report(const RaSourceWindows *windows, const RaFeatureSet *fs,
							  const bool *needed, int64 from, int64 to);

#endif							/* RA_BACKTEST_SOURCES_H */
