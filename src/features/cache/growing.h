/*
 * growing.h
 *	  Windows in the memory of this process, which grow as events are added.
 */
#ifndef RA_GROWING_H
#define RA_GROWING_H

#include "postgres.h"

#include "features/cache/cache.h"

/* A window without events, in the current context */
extern RaWindow *ra_window_empty(const RaWindowSpec *spec, int64 complete_from);

/*
 * Add an event to a window in this process's memory.  Returns the window, which has moved if it had to grow.
 * Returns NULL, and leaves the window unchanged, if the numbers do not fit a window.
 */
extern RaWindow *ra_window_append(RaWindow *window, const RaWindowSpec *spec, const RaEvent *event);

/* Like ra_window_append(), but old events may be aggregated into buckets, unless "folding" is NULL */
extern RaWindow *ra_window_append_folding(RaWindow *window, const RaWindowSpec *spec,
										  const RaEvent *event, const RaFolding *folding);

#endif							/* RA_GROWING_H */
