/*
 * older.h
 *	  Applies changes to events in the bucketed history of a large window.
 */
#ifndef RA_OLDER_H
#define RA_OLDER_H

#include "postgres.h"

#include "access/xact.h"

#include "features/update/feed.h"

/* Apply the event to the entity's bucketed history */
extern void ra_older_apply(RaFeed *feed, int entity, const RaBatchEvent *event);

/* Move a new row behind all others of equal time, if the events of its bucket are loaded */
extern void ra_older_arrive(RaFeed *feed, int entity, const RaBatchEvent *event);

/* When a batch aborts, mark the buckets that it has changed to be read again */
extern void ra_older_xact(XactEvent event);

#endif							/* RA_OLDER_H */
