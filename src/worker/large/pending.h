/*
 * pending.h
 *	  Maps inserted rows, possibly millions, to their place in the order of processing.
 */
#ifndef RA_PENDING_H
#define RA_PENDING_H

#include "postgres.h"

#include "common/hashfn.h"

typedef struct RaPending RaPending;

/* Return the map's key for a row of a stream, given the hash of the row's own key */
static inline uint64
ra_pending_row(int32 stream_id, uint64 key)
{
	return hash_combine64(key, (uint64) stream_id);
}

/*
 * Create a map for at most this many rows.  If "large" is true, it may spill to a temporary file.
 * Resetting the context destroys the map.
 */
extern RaPending *ra_pending_create(MemoryContext cxt, uint64 rows, bool large);

/*
 * Set a row's place, replacing an earlier one.  "key" comes from ra_pending_row();
 * "place" must not be negative.
 */
extern void ra_pending_note(RaPending *pending, uint64 key, int64 place);

/* Return the row's place, or -1 if it has none or pending is NULL */
extern int64 ra_pending_place(const RaPending *pending, uint64 key);

#endif							/* RA_PENDING_H */
