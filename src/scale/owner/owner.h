/*
 * owner.h
 *	  The windows of shared entities that this node owns.
 *
 * All functions must be called in a trial (features/eval/trial.h), and between ra_owned_lock() and
 * ra_owned_unlock().
 */
#ifndef RA_SCALE_OWNER_H
#define RA_SCALE_OWNER_H

#include "postgres.h"

#include "scale/owner/activity.h"
#include "scale/transport/calls.h"

/* The state of serving one message */
typedef struct RaOwned
{
	RaFeatureSet *fs;
	RaRouting  *routing;
	RaLedger   *ledger;
	RaActivity *activity;
	int			origin;			/* the sender's position among the peers, or -1 */
	RaChannel	channel;		/* the message's channel, which decides which windows may be loaded */

	/* set by ra_owned_lock() */
	bool		locked;
	List	   *down;			/* names of the peers that are down */
	uint64		outage;			/* hash of the current outages; 0 if no peer is down */
	RaInstance *whole;			/* by entity, the instance for windows that have all nodes' rows */
	RaInstance *partial;		/* by entity, the instance for windows read during the outage */

	Snapshot	snapshot;		/* the snapshot for reading rows; NULL at other times */
	Bitmapset  *reserving;		/* out: the origins whose reservations matter to the answers */
} RaOwned;

/* The window of a group of questions */
typedef struct RaOwnedWindow
{
	RaWindowSource source;		/* must come first */
	RaOwned    *owned;
	const RaRequestGroup *group;
	RaWindowId	id;
	RaRequestStatus status;		/* RA_REQUEST_DONE, until the window turns out to lack something */
} RaOwnedWindow;

/* Complete an RaOwned in which "fs" and "routing" are set, and take the lock */
extern void ra_owned_begin(RaOwned *owned);

extern void ra_owned_lock(RaOwned *owned);
extern void ra_owned_unlock(RaOwned *owned);

/* Release the lock and the snapshot if they are held.  Also call this after an error. */
extern void ra_owned_end(RaOwned *owned);

/* Discard the windows of the routing's group */
extern void ra_owned_discard(const RaOwned *owned);

/* Record that a group's entity has rows, without changing its window */
extern void ra_owned_note(RaOwned *owned, const RaRequestGroup *group);

/* Apply changes to the cached windows, or add reservations to the ledger.  "groups" is a list of RaRequestGroups. */
extern void ra_owned_change(RaOwned *owned, List *groups);
extern void ra_owned_reserve(RaOwned *owned, List *groups, bool inherited);

/*
 * Load the windows that are missing for RaRequestGroups of questions, as far as the channel allows.  The lock is
 * released meanwhile.  If a window was read but cannot be cached, its requests get the status RA_REQUEST_WAIT or
 * RA_REQUEST_UNABLE.
 */
extern void ra_owned_load(RaOwned *owned, List *groups);

/*
 * Find the cached window of a group, or make it if it is known to be empty.  All origins that are
 * not down must be in sync.  Reading the window can release the lock, to load a bucket.
 */
extern RaOwnedWindow ra_owned_window(RaOwned *owned, const RaRequestGroup *group);

/* Give all requests of a group a status */
extern void ra_set_status(const RaRequestGroup *group, RaRequestStatus status);

#endif							/* RA_SCALE_OWNER_H */
