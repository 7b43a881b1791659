/*
 * pending.h
 *	  When the events of inserted rows come, of which there may be millions.
 */
#ifndef RA_PENDING_H
#define RA_PENDING_H

#include "postgres.h"

typedef struct RaPending RaPending;

/* For so many rows at most; large: they may go to a file.  It ends when the context is reset. */
extern RaPending *ra_pending_create(MemoryContext cxt, uint64 rows, bool large);

/* key: a good hash of stream and row.  place: not negative; the last one counts. */
extern void ra_pending_note(RaPending *pending, uint64 key, int64 place);

/* The row's place; -1: it has none, or pending is NULL */
extern int64 ra_pending_place(const RaPending *pending, uint64 key);

#endif							/* RA_PENDING_H */
