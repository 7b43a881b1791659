/*
 * latest.h
 *	  Finds recently stored rows of a table without using an index.
 */
#ifndef RA_LATEST_H
#define RA_LATEST_H

#include "postgres.h"

#include "storage/block.h"
#include "utils/snapshot.h"

#include "features/define/feature.h"

typedef struct RaLatestRows RaLatestRows;

/* Where a scan is.  Zeroed, it is the beginning. */
typedef struct RaLatestPosition
{
	Oid			table;			/* the current table; tables with higher OIDs have been read */
	BlockNumber blocks;			/* number of blocks of that table that are not read yet */
} RaLatestPosition;

/* Begin a scan that returns rows roughly latest first.  Allocates in the current context. */
extern RaLatestRows *ra_latest_begin(const RaFeatureSet *fs, Snapshot snapshot);

/*
 * Fetch the next row, with key and time set and its values in the current context.  Virtual
 * generated columns are NULL.  Returns false at the end.
 */
extern bool ra_latest_next(RaLatestRows *latest, RaRow *row);

/* Like ra_latest_next(), for a caller with two nested loops: over the blocks, and over the rows of each block */
extern bool ra_latest_next_block(RaLatestRows *latest);
extern bool ra_latest_next_in_block(RaLatestRows *latest, RaRow *row);

/* Get the position after the current block, and let a new scan continue there */
extern void ra_latest_tell(const RaLatestRows *latest, RaLatestPosition *position);
extern void ra_latest_seek(RaLatestRows *latest, const RaLatestPosition *position);

extern void ra_latest_end(RaLatestRows *latest);

/* Pick a random row, preferring recent ones.  Returns false if none was found. */
extern bool ra_latest_pick(const RaFeatureSet *fs, Snapshot snapshot, RaRow *row);

#endif							/* RA_LATEST_H */
