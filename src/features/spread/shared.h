/*
 * shared.h
 *	  Computes the features of shared entities, whose rows are on several nodes.
 */
#ifndef RA_SHARED_H
#define RA_SHARED_H

#include "postgres.h"

#include "features/look.h"
#include "features/spread/placement.h"

/* What is wanted of a window.  The letters are sent to other nodes. */
typedef enum RaRequestKind
{
	RA_SCORE_NEW = 'n',			/* the features of a row that has just arrived */
	RA_SCORE_OTHER = 'o',		/* those of any other row */
	RA_ADD_ROW = '+',
	RA_REMOVE_ROW = '-'
} RaRequestKind;

typedef struct RaRequest
{
	RaRequestKind kind;
	const RaRow *row;
	int			lookup;			/* for a change, any lookup of the entity */
	RaKnownFeatures *known;		/* receives the features; one for all requests of the row */
	int			position;		/* set by ra_requests_by_window() */
} RaRequest;

/* The requests for one window */
typedef struct RaRequestGroup
{
	RaEntityHash hash;			/* these two are a hash key */
	int64		lookup;
	Datum	   *values;			/* of the entity's columns */
	List	   *requests;		/* sorted by time, and then by position */
	int64		first;			/* the times of the first and the last one */
	int64		last;
} RaRequestGroup;

/* Have the windows' owners answer as many requests as they can, loading windows if "load" is set */
extern void (*ra_ask_owners_hook) (RaFeatureSet *fs, List *requests, bool load);

/* Wait until the stream's events are sent to the owners, so that the queue may discard them */
extern void (*ra_send_changes_hook) (int32 stream_id);

/* Allocate room for the features of a row, none of them known yet */
extern RaKnownFeatures *ra_known_features(const RaFeatureSet *fs);

extern RaRequest *ra_make_request(RaRequestKind kind, const RaRow *row, int lookup,
								  RaKnownFeatures *known);

/* The row's columns that select the window of a request */
extern const RaColumns *ra_request_columns(const RaFeatureSet *fs, const RaRequest *request);

/* Return the RaRequestGroups of the requests that have a window and no answer yet */
extern List *ra_requests_by_window(const RaFeatureSet *fs, List *requests);

/*
 * Read the windows of groups from all nodes, and call back for each.  With "to_keep", they reach a
 * little further back and up to the latest row.
 */
typedef void (*RaGatheredCallback) (RaFeatureSet *fs, const RaRequestGroup *group,
									const RaRebuild *result, void *arg);
extern void ra_shared_gather(RaFeatureSet *fs, List *groups, bool to_keep, Snapshot snapshot,
							 RaGatheredCallback callback, void *arg);

/* Answer all requests: by the owners, or else from the tables of all nodes */
extern void ra_shared_compute(RaFeatureSet *fs, List *requests);

/* Answer a group's requests from the cache, if it has a suitable window.  Call in a trial. */
extern void ra_shared_from_cache(RaFeatureSet *fs, const RaRequestGroup *group,
								 const RaInstance *instances);

#endif							/* RA_SHARED_H */
