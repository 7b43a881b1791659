/*
 * journal.h
 *	  The change log ("journal") of a checkpoint: changes to bucketed history, serialized so that
 *	  they can be stored and replayed.
 */
#ifndef RA_JOURNAL_H
#define RA_JOURNAL_H

#include "postgres.h"

#include "lib/stringinfo.h"

#include "core/bucket/window_past.h"

/* Append a change to the log, unless it has no effect */
extern void ra_journal_add(StringInfo journal, const RaWindowSpec *spec,
						   const RaPastChange *change);

/* Get the time of the change at the log's cursor, and advance.  Returns false at the end. */
extern bool ra_journal_next_time(StringInfo journal, int64 *time);

/*
 * Apply all changes to a checkpoint in private memory.  Returns the window, which is reallocated if
 * it has to grow.  Buckets that cannot take a change are marked stale.
 */
extern RaWindow *ra_journal_replay(StringInfo journal, const RaWindowSpec *spec, RaWindow *summary);

#endif							/* RA_JOURNAL_H */
