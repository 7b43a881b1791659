/*
 * chunks.h
 *	  Writes and reads the values of kept features.
 */
#ifndef RA_CHUNKS_H
#define RA_CHUNKS_H

#include "postgres.h"

#include "backtest/kept/kept.h"
#include "backtest/order/stored_rows.h"

typedef struct RaChunks RaChunks;

/* Begin to write history->kept, or to read the needed features.  The caller is connected to SPI. */
extern RaChunks *ra_chunks_open(const RaHistory *history, const bool *needed);
extern void ra_chunks_close(RaChunks *chunks);

/* Append the features in the slot, as those of a stored row, or of the same row as screened */
extern void ra_chunks_add(RaChunks *chunks, const RaStoredRow *stored, bool screened);

/* Insert what has been appended.  No trial may be under way. */
extern void ra_chunks_flush(RaChunks *chunks);

/* Move on to the features of the period's next row */
extern void ra_chunks_pass(RaChunks *chunks, const RaStoredRow *stored);

/* Like ra_past_features_store() */
extern void ra_chunks_store(RaChunks *chunks, const RaRow *row, bool screened);

#endif							/* RA_CHUNKS_H */
