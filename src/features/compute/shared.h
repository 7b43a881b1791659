/*
 * shared.h
 *	  Computes the features of shared entities, whose rows are on several nodes.
 */
#ifndef RA_SHARED_H
#define RA_SHARED_H

#include "postgres.h"

#include "features/compute/look.h"
#include "features/define/placement.h"
#include "features/overlay/request.h"

/* The requests for one window */
typedef struct RaRequestGroup
{
	RaEntityHash hash;			/* the entity; with "lookup", the key of a hash table */
	int64		lookup;
	Datum	   *values;			/* values of the entity's columns */
	List	   *requests;		/* sorted by time, and then by position */
	int64		first;			/* earliest and latest event time of the requests */
	int64		last;
} RaRequestGroup;

/* The kind of caller that asks owners about rows, other than a screen */
typedef enum RaAsking
{
	RA_ASK_ON_DEMAND,			/* a session, for which owners load no window */
	RA_ASK_AHEAD,				/* the worker, to have windows loaded; a missing node is no error */
	RA_ASK_LIKE_SCREEN,			/* the same, over the connections that screens use */
	RA_ASK_FOR_BATCH,			/* the worker */
	RA_ASK_FOR_RESERVED			/* the worker, about rows that a screen had reserved */
} RaAsking;

/* Have the windows' owners answer as many requests as they can */
extern void (*ra_ask_owners_hook) (RaFeatureSet *fs, List *requests, RaAsking how);

/* After a restart, reserve a row again that a prepared transaction has written */
extern void (*ra_reserve_prepared_hook) (const RaFeatureSet *fs, const RaRow *row, uint64 xid,
										 bool replaces);

/* Wait until the stream's events are sent to the owners, so that the queue may discard them */
extern void (*ra_send_changes_hook) (int32 stream_id);

/* Allocate room for the features of a row, none of them known yet */
extern RaKnownFeatures *ra_known_features(const RaFeatureSet *fs);

/* The row's columns that select the window of a request */
extern const RaColumns *ra_request_columns(const RaFeatureSet *fs, const RaRequest *request);

/* Return the RaRequestGroups of the requests that have a window and no answer yet */
extern List *ra_requests_by_window(const RaFeatureSet *fs, List *requests);

/*
 * Read the windows of groups from all nodes, and call back for each.  With "to_keep", they reach a
 * little further back and up to the latest row, and large ones have buckets.
 */
typedef void (*RaGatheredCallback) (RaFeatureSet *fs, const RaRequestGroup *group,
									const RaRebuild *result, void *arg);
extern void ra_shared_gather(RaFeatureSet *fs, List *groups, bool to_keep, Snapshot snapshot,
							 RaGatheredCallback callback, void *arg);

/* Call ra_ask_owners_hook in a trial */
extern void ra_shared_ask(RaFeatureSet *fs, List *requests, RaAsking how);

/* Answer all requests: by the owners, or else from the tables of all nodes */
extern void ra_shared_compute(RaFeatureSet *fs, List *requests, RaAsking how);

/* Where the window of a shared entity comes from */
typedef struct RaWindowSource
{
	RaFeatureSet *fs;
	const RaInstance *instances;	/* the cached windows; NULL to use "window" */
	RaWindow   *window;			/* a private window; NULL if the numbers do not fit one */
	Snapshot	snapshot;		/* NULL in an owner, which does not read tables row by row */

	/* In an owner: return the events of a bucket, or NULL if they cannot be read now */
	RaWindow   *(*read_bucket) (struct RaWindowSource *source, const RaLack *lack);
} RaWindowSource;

/* Store a row, and set up its access to the window of a lookup.  Call in a trial. */
extern RaWindowAccess ra_shared_look(RaWindowSource *source, const RaRow *row, int lookup);

/* Answer a group's requests from the cache, as far as that is possible.  Call in a trial. */
extern void ra_shared_from_cache(RaWindowSource *cache, const RaRequestGroup *group);

#endif							/* RA_SHARED_H */
