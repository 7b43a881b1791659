/*
 * recorded.h
 *	  Compares a backtest's results with the alerts that were recorded live.
 */
#ifndef RA_RECORDED_H
#define RA_RECORDED_H

#include "postgres.h"

#include "backtest/order/stored_rows.h"
#include "backtest/replay/replay.h"

typedef struct RaRecorded RaRecorded;

/*
 * Begin a comparison, or return NULL if the backtest is not meant to reproduce live results.
 * "arrivals" may be NULL.  "restored" says that the stream came in a dump.  The caller must be
 * connected to SPI.
 */
extern RaRecorded *ra_recorded_open(const RaHistory *history, RaArrivals *arrivals, bool restored);

/* Read the recorded alerts up to this event time.  Call this before comparing such events. */
extern void ra_recorded_advance(RaRecorded *recorded, int64 time);

/* Compare the backtest's result for one event with its record */
extern void ra_recorded_compare(RaRecorded *recorded, const RaStoredRow *stored, const RaRow *row,
								const RaScore *score);

/* End the comparison.  Returns true if it has found differences. */
extern bool ra_recorded_close(RaRecorded *recorded);

/*
 * Warn of the differences.  "outputs" has the used columns that were set after rows were scored,
 * which the hint names as possible causes.
 */
extern void ra_recorded_report(const RaRecorded *recorded, const Bitmapset *outputs);

#endif							/* RA_RECORDED_H */
