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

/* Return what tells the arrivals of a source's rows; NULL if their order is ignored */
extern struct RaArrivals *ra_source_arrivals(const RaSourceWindows *windows,
											 const RaFeatureSet *fs);

/* Return the IDs of the sources of which changed rows were read, or add to them */
extern List *ra_sources_changed(const RaSourceWindows *windows);
extern void ra_sources_note_changed(RaSourceWindows *windows, const List *stream_ids);

/* Warn of the needed sources whose rows in the replayed time have changed since */
extern void ra_sources_report(const RaSourceWindows *windows, const RaFeatureSet *fs,
							  const bool *needed, int64 from, int64 to);

#endif							/* RA_BACKTEST_SOURCES_H */
