/*
 * peers.h
 *	  The order of arrival among a batch's events of equal time.
 */
#ifndef RA_PEERS_H
#define RA_PEERS_H

#include "postgres.h"

#include "features/update/feed.h"

/*
 * Count the peers in an entity's window that follow the event in the batch.  This is needed only if
 * the window does not hold the event, which belongs to another entity or has been deleted.  Does
 * not throw.
 */
extern uint32 ra_peers_count_later(const RaFeed *feed, const RaBatchEvent *event, int entity,
								   RaEntityHash hash, const RaWindow *window);

/* Did the current row of a reader, which is a peer of the event, arrive after it? */
extern bool ra_peers_is_later(const RaFeed *feed, const RaBatchEvent *event,
							  const struct RaTableRows *rows);

/* Did events with the same entity and time arrive in this batch in another order than by key? */
extern bool ra_peers_unsorted(RaFeed *feed);

/*
 * Return a private copy of the lookup's window without the event and its later peers.  Returns NULL
 * if the window itself gives the right values.  Call this after the event's features were computed
 * from that window, so that it is loaded.  The copy is valid until the next call.
 */
extern RaWindow *ra_peers_view(RaFeed *feed, const RaBatchEvent *event, int lookup);

/* Note that the copy returned by ra_peers_view() was reallocated as "next" */
extern void ra_peers_view_moved(RaFeed *feed, RaWindow *next);

/* Remove the events that ra_peers_view() has hidden from "events", which were read from the table for its entity */
extern void ra_peers_hide(const RaFeed *feed, RaWindow *events);

#endif							/* RA_PEERS_H */
