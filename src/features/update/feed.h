/*
 * feed.h
 *	  A feed: the events of one stream in a batch, and the windows that they update.
 */
#ifndef RA_FEED_H
#define RA_FEED_H

#include "postgres.h"

#include "utils/hsearch.h"

#include "capture/capture.h"
#include "capture/ruling.h"
#include "features/cache/cache.h"
#include "features/load/latest.h"
#include "features/load/rebuild.h"

/* For an event whose ruling may stand: does the screen or the worker read its window of an entity? */
typedef enum RaReads
{
	RA_NOBODY_READS, RA_SCREEN_HAS_READ, RA_WORKER_READS
} RaReads;

/* A captured event, unpacked */
typedef struct RaBatchEvent
{
	char		op;				/* the kind of change, such as RA_OP_INSERT */
	bool		score;			/* true if the event is to be scored */
	RaRuling   *ruling;			/* what a screen has decided about the row, or NULL */
	bool		usable;			/* true if "row" is valid */
	bool		unchecked;		/* true if the row may add to a limit that no screen has checked it against, or if its
								 * screen may have missed such a row (worker/score/unchecked.c) */
	bool		concurrent;		/* true if it is unchecked only because such a row may have been
								 * missed */
	bool		within_limits;	/* true if the row could not be measured, but passed the limits once
								 * it was stored */
	bool		limits_only;	/* true if only limits are evaluated, since what they count may have changed */
	bool		rejoined;		/* true if it is scored because a referenced row has changed */
	bool		released;		/* true for an UPDATE that turns a draft or void row into a payment */
	bool		arrived;		/* true for an INSERT of a new row, which goes behind all rows of equal time */
	bool		reinserted;		/* true for an INSERT of a row that its transaction has deleted,
								 * as when the row moves to another partition */
	bool		only_moved;		/* true if it is scored only because its row was reinserted, and a
								 * comparison with the limits may have lacked that row */
	bool		reread;			/* true if the queue lacked values, so "row" is from the table */
	bool		gone;			/* true if a later event of the batch deletes the row, or corrects it
								 * (worker/score/overtaken.c) */
	bool		again;			/* true if it changes or corrects a row that this batch has inserted */
	bool		rescores;		/* true for an UPDATE that is scored because of the columns it changes */
	Bitmapset  *affected;		/* unless NULL, an alert needs one of these rules; see worker/score/rescoring.c */
	bool		refused;		/* true if screen() has refused the row */
	bool		overtaken;		/* true if the row was screened, but a later event of one of its entities
								 * arrived first; see disorder.c */
	int64		overtaken_at;	/* the time of that event */
	uint64		xid;			/* the transaction that wrote it */
	int64		came;			/* when it arrived in the queue */
	RaRow		row;			/* the new row; for a DELETE, the old one */
	RaRow		old;			/* the old row of an UPDATE; for a screened INSERT, the row as it was
								 * inserted */
	int			first_update;	/* if the event is scored in place of earlier unchecked UPDATEs, how many events
								 * back the first of them is; or 0 */
	RaRow	   *scored_row;		/* the row of a later UPDATE that replaces "row", or NULL */
	int			updated_by;		/* index of a later UPDATE that is scored separately, or 0 */
	RaEntityId *ids;			/* the entities of "row", by entity definition */
	RaEntityId *old_ids;		/* the same for "old" */
	RaEntityId *lookups;		/* the entities that "row" looks up, by lookup */
	RaValue   **measures;		/* by entity: the values that "row" adds to the window; NULL if a
								 * number is too large */
	const bool *wanted;			/* by feature: true if the worker computes it to confirm the ruling; NULL if the
								 * ruling cannot stand */
	const bool *compared;		/* if "wanted" is set, by lookup: true if its values are compared with those that the
								 * screen saw */
	const char *reads;			/* if "wanted" is set, by entity: an RaReads */
	Datum	   *features;		/* values and then null flags, if computed in advance; or NULL */
	struct RaKnownFeatures *shared; /* its features over shared entities, or NULL */
} RaBatchEvent;

/* Does scoring the event read a window of this entity? */
static inline bool
ra_reads_entity(const RaBatchEvent *event, int entity)
{
	return event->score && (event->reads == NULL || event->reads[entity] == RA_WORKER_READS);
}

/* Is this a screened row that the screen could not score, or that has changed since? */
static inline bool
ra_needs_rescoring(const RaBatchEvent *event)
{
	return event->ruling != NULL && event->ruling->rescore;
}

/* Two upper bounds for when some changes were committed; see overlap.c */
typedef struct RaChanges
{
	uint64		before_xid;		/* all their transactions have lower IDs than this */
	uint64		worker_xmax;	/* the worker saw them under snapshots with at most this xmax */
} RaChanges;

/* Progress of the census, which finds out which entities have rows (warm/census.c) */
typedef struct RaCensus
{
	int			entity;			/* the entity being counted; earlier ones are done */
	Oid			table;			/* the partition being read, in order of OID; InvalidOid before the
								 * first */
	Oid			index;			/* the index being read */
	uint64		pages;			/* total size of the entity's indexes that were begun */
	char	   *resume;			/* where to go on in the index, as a serialized value of its first
								 * column; NULL at its start */
} RaCensus;

/* Progress in loading a stream's small windows (warm/warm.c) */
typedef struct RaWarming
{
	uint64		instances;		/* ra_feed_generation() when loading began */
	RaLatestPosition position;	/* how far the table's latest rows have been read */
	int			old_rows;		/* number of consecutive rows that were too old for any window */
	bool		loaded;			/* true if loading is finished, and the census comes next */
	RaCensus	census;
	bool		done;			/* true if the census is finished too */
	bool		repeated;		/* true if this run repeats a census; see ra_warm_again() */
	TimestampTz ended_at;		/* when "done" was set; DT_NOEND after an error */
} RaWarming;

/* The windows that this process maintains for a stream, and the events to apply to them */
typedef struct RaFeed
{
	int32		stream_id;
	RaFeatureSet *fs;			/* NULL if the stream no longer exists */
	int			nentities;
	uint64	   *layout_hashes;	/* by entity: the layout hash of its instance */
	RaInstance *instances;		/* by entity: its cached windows */
	int64		version;		/* rule set version that the instances were made or kept for */
	uint64	   *stamps;			/* stamps of that rule set's features */
	int			nstamps;
	int			unruly;			/* batches for which the stream still counts as having many late
								 * events; see late.c */
	RaWarming	warming;
	int64		newest;			/* latest time of a scored event so far; see disorder.c */

	/* for overlap.c */
	bool		has_rulings;	/* true if some event so far has had a ruling */
	uint64		noted_instances;	/* ra_feed_generation() when changes were last noted */
	RaChanges	unnoted;		/* bounds for the changes that may concern any window */

	/* Transactions before these IDs may have been visible to the latest batch that processed: */
	uint64		removals_seen_until;	/* the removal of a row */
	uint64		references_seen_until;	/* a change of a reference that an entity depends on */

	/* the current batch */
	RaBatchEvent *events;
	int			nevents;
	int			nalloc;
	bool		settled;		/* true if the events are not exact changes: they give a large transaction's net
								 * effect or the table's state, or they may be repeated although the batch commits */
	bool		forget;			/* true if the windows must be invalidated */
	bool		inputs_changed; /* true if what the rules read has changed, so no ruling of the batch stands
								 * (capture/later_changes.c) */
	List	   *changed_inputs; /* transactions, as OIDs, whose rulings cannot stand for the same reason */
	int			forgotten;		/* index of the first event to apply; rebuilt windows already include
								 * the earlier ones */
	List	   *reference_changes;	/* RaReferenceChanges among the batch's events */

	/* valid from ra_apply() until the batch is scored */
	MemoryContext cxt;
	Snapshot	snapshot;
	RaSkipEvent skip;			/* identifies visible rows that belong to a later batch */
	uint64		told;			/* all events applied to the windows so far have lower xids */
	int64		oldest_scored;	/* earliest time of a scored event; what it needs must not expire */
	bool		has_room;		/* see ra_cache_has_room() */
	bool	   *unsure;			/* by entity: true if an event may have entered no window, and the cache has not been
								 * told yet */
	bool		any_update;		/* true if the batch has an UPDATE, so new rows must be moved behind updated rows of
								 * equal time again */
	int			nlate;			/* number of scored events that lie far before the end of their
								 * windows */
	RaBatchEvent **by_time;		/* see ra_feed_by_time(); NULL: not sorted yet */
	struct RaMissing *missing;	/* missing.c; NULL if no window is missing */
	struct RaLate *late;		/* late.c; NULL if no event is late */
	struct RaPrivateWindows *reread;	/* windows that batch_look.c has read again, or NULL */
	struct RaSourceWindows *sources;	/* windows of other streams; NULL if no feature has a source */
	struct RaPeers *peers;		/* peers.c; NULL until needed */
} RaFeed;

/* Return a number that changes whenever one of the feed's instances is replaced */
static inline uint64
ra_feed_generation(const RaFeed *feed)
{
	uint64		sum = 0;

	for (int n = 0; n < feed->nentities; n++)
		sum += feed->instances[n].serial;
	return sum;
}

/* Identifies one of a stream's windows; used as a hash key */
typedef struct RaWindowKey
{
	RaEntityHash hash;
	int64		entity;
} RaWindowKey;

/* Did the event insert a new row that has an event time and still exists? */
static inline bool
ra_has_arrived(const RaBatchEvent *event)
{
	return event->usable && event->arrived && !event->gone && event->row.timed;
}

/*
 * Return the event that has an inserted row's values as the windows must hold them after the batch.
 * With "rescore", the INSERT keeps its own values, with which it is scored.
 */
static inline const RaBatchEvent *
ra_latest_version(const RaFeed *feed, const RaBatchEvent *event)
{
	return event->updated_by > 0 ? &feed->events[event->updated_by] : event;
}

/* Return that version's measures for an entity, or NULL if it has none */
static inline const RaValue *
ra_latest_measures(const RaFeed *feed, const RaBatchEvent *event, int entity)
{
	const RaBatchEvent *latest = ra_latest_version(feed, event);

	return latest->row.timed && latest->ids[entity].present ? latest->measures[entity] : NULL;
}

/* Append a zeroed event to the batch.  Pointers to other events may become invalid. */
extern RaBatchEvent *ra_feed_add(RaFeed *feed);

/* Does an UPDATE's new row take the old one's place in the window of that entity? */
extern bool ra_is_replaced(const RaBatchEvent *event, int entity);

/* Return all events, sorted by event time and then by their order in the batch */
extern RaBatchEvent **ra_feed_by_time(RaFeed *feed);

/*
 * Is it faster to process the batch window by window for this entity definition?  That is so for a
 * large batch and many large windows, which are usually not in the CPU caches.
 */
extern bool ra_feed_clusters(const RaFeed *feed, int entity);

/*
 * Group events that have the same ids[k], or lookups[k] if "lookups" is true.  The events of each
 * window keep their order.  Rarely, those of two windows are interleaved.
 */
extern void ra_feed_cluster(RaBatchEvent **events, int n, bool lookups, int k);

/* While events[i] of n is processed, prefetch what later events need of this entity's windows */
extern void ra_feed_prefetch(const RaFeed *feed, RaBatchEvent *const *events, int i, int n,
							 int entity, int lookup);

/* Create a hash table that lasts as long as the batch.  Entries begin with an RaWindowKey. */
extern HTAB *ra_feed_table(const RaFeed *feed, Size entrysize);

/* Return the time from which a window must be complete for an event at the given time */
extern int64 ra_needed_from(const RaEntity *entity, int64 time);

/* Return the time from which events are kept: a little earlier, for the sake of late events */
extern int64 ra_kept_from(const RaEntity *entity, int64 time);

/*
 * For a full cached window whose latest event is at "newest", return the time up to which events
 * may be discarded.  *folding is set to describe which events may be aggregated into buckets.
 */
extern int64 ra_feed_horizon(const RaFeed *feed, const RaEntity *entity, int64 newest,
							 RaFolding *folding);

#endif							/* RA_FEED_H */
