/*
 * apply.h
 *	  A batch's events and the windows of their entities.
 */
#ifndef RA_APPLY_H
#define RA_APPLY_H

#include "postgres.h"

#include "capture/verdict.h"
#include "features/cache.h"
#include "features/look.h"

/* A captured event, unpacked */
typedef struct RaBatchEvent
{
	char		op;
	bool		score;			/* to be scored, unless there is a verdict */
	RaVerdict  *verdict;		/* of screen(); or NULL */
	bool		usable;			/* row can be read */
	bool		arrived;		/* an INSERT of a row that is new: here is its place
								 * among those of its time */
	bool		gone;			/* its row was deleted later in the batch */
	bool		again;			/* it changes a row that the batch has inserted */
	bool		refused;		/* screen() has refused the row */
	uint64		xid;
	RaRow		row;			/* the new row; of a DELETE: the old one */
	RaRow		old;			/* of an UPDATE */
	RaRow	   *scored_row;		/* an UPDATE's row that row gives way to */
	RaEntityId *ids;			/* row's own entities, by entity */
	RaEntityId *old_ids;		/* old's */
	RaEntityId *lookups;		/* row's, by lookup */
	RaValue   **measures;		/* row's, by entity; NULL: too large */
} RaBatchEvent;

/*
 * The windows that this process maintains for a stream, and the events that they
 * are fed with
 */
typedef struct RaFeed
{
	int32		stream_id;
	RaFeatureSet *fs;			/* NULL: no such stream */
	int			nentities;
	uint64	   *layout_hashes;	/* of the instances */
	RaInstance *instances;		/* by entity */

	/* of the batch at hand */
	RaBatchEvent *events;
	int			nevents;
	int			nalloc;
	bool		settled;		/* events don't tell what stood there before each of them, but
								 * what a large transaction did in the end, or what the table has */
	bool		forget;			/* the windows are void */
	int			forgotten;		/* events before this one are covered by rebuilding */
} RaFeed;

/* Bring windows up to date with the batch's events; what is missing is rebuilt */
extern void ra_apply(RaFeed *feed, Snapshot snapshot, RaSkipEvent skip);

/*
 * Compute the features of an event of the batch into fs->values, from windows that
 * ra_apply() left.
 */
extern void ra_apply_features(RaFeed *feed, RaBatchEvent *event, Snapshot snapshot,
							  RaFeatureResult *results);

/* Event number e is about to be scored: fetch ahead */
extern void ra_apply_prefetch(RaFeed *feed, int e);

/* Which windows this worker maintains for the stream's present rule set */
extern void ra_apply_instances(RaFeed *feed);

/* Void all windows of the stream */
extern void ra_apply_forget(RaFeed *feed);

/* Does an event that is scored read a large window, which has aggregates of older events? */
extern bool ra_apply_reads_past(RaFeed *feed, const RaBatchEvent *event);

#endif							/* RA_APPLY_H */
