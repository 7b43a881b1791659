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

/*
 * Open history->kept for writing, or for reading the features marked in "needed".  The caller must
 * be connected to SPI.
 */
extern RaChunks *ra_chunks_open(const RaHistory *history, const bool *needed);
extern void ra_chunks_close(RaChunks *chunks);

/*
 * Append the feature values in the feature set's slot as a record for a stored row.  "screened" is
 * true if they belong to the row as the screen saw it.
 */
extern void ra_chunks_add(RaChunks *chunks, const RaStoredRow *stored, bool screened);

/* Insert the appended records into table kept_chunk.  Must be called outside an RaTrial. */
extern void ra_chunks_flush(RaChunks *chunks);

/* Advance to the record of the period's next row.  Raises an error if it is not for "stored". */
extern void ra_chunks_next(RaChunks *chunks, const RaStoredRow *stored);

/* Store the current row and its kept features in the feature set's slots */
extern void ra_chunks_store(RaChunks *chunks, const RaRow *row, bool screened);

#endif							/* RA_CHUNKS_H */
