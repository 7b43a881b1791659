/*
 * missing.h
 *	  Loads the windows that a batch needs and that are not cached.
 */
#ifndef RA_MISSING_H
#define RA_MISSING_H

#include "postgres.h"

#include "features/update/feed.h"

/*
 * Note that an event at this time needs the window.  The given columns of the row hold the entity's
 * values.
 */
extern void ra_missing_note(RaFeed *feed, int entity, RaEntityHash hash, const RaColumns *columns,
							const RaRow *row, int64 time);

/* Read all noted windows, and put them into the cache as far as there is room */
extern void ra_missing_read(RaFeed *feed);

/*
 * Return the window that an event looks up.  It is in the batch's private memory and valid until
 * the next call.  Returns NULL if its numbers do not fit into a window.
 */
extern RaWindow *ra_missing_window(RaFeed *feed, const RaBatchEvent *event, int lookup);

/* If "window" is one of the batch's private windows, replace it with "next" */
extern void ra_missing_replace(RaFeed *feed, int entity, RaEntityHash hash, const RaWindow *window,
							   RaWindow *next);

/* Were windows read that fit neither into the cache nor into the batch's private memory? */
extern bool ra_missing_crowded(const RaFeed *feed);

/* Like ra_missing_note(), given the values of the entity's columns */
extern void ra_missing_note_values(RaFeed *feed, int entity, RaEntityHash hash, const Datum *values,
								   int64 time);

#endif							/* RA_MISSING_H */
