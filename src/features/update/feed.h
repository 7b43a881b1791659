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

/* Who reads an event's window of an entity, if the event's ruling may stand */
typedef enum RaReads
{
	RA_NOBODY_READS, RA_SCREEN_HAS_READ, RA_WORKER_READS
} RaReads;

/* A captured event, unpacked */
typedef struct RaBatchEvent
{
	char		op;
	bool		score;			/* to be scored */
	RaRuling   *ruling;			/* the result of screen(), or NULL */
	bool		usable;			/* "row" is valid */
	bool		relinked;		/* a referenced row has changed, and may give the row another entity */
	bool		released;		/* UPDATE of a draft or void row that makes it a payment */
	bool		arrived;		/* INSERT of a new row; sets its place among rows of equal time */
	bool		gone;			/* its row is deleted later in the batch, or is corrected by
								 * worker/overtaken.c */
	bool		again;			/* changes a row that this batch inserted, or corrects one */
	bool		rescores;		/* an UPDATE of one of the stream's "rescore" columns */
	bool		refused;		/* screen() has refused the row */
	bool		overtaken;		/* it has a ruling, and a later event of an entity came first ... */
	int64		overtaken_at;	/* ... whose time this is; see disorder.c */
	uint64		xid;
	int64		came;			/* when it arrived in the queue */
	RaRow		row;			/* the new row; for a DELETE, the old one */
	RaRow		old;			/* the old row of an UPDATE; of a screened INSERT, as inserted */
	RaRow	   *scored_row;		/* row of a later UPDATE, which replaces "row" */
	int			updated_by;		/* a later UPDATE that is scored by itself, or 0 */
	RaEntityId *ids;			/* the entities of "row", by entity definition */
	RaEntityId *old_ids;		/* the same for "old" */
	RaEntityId *lookups;		/* the entities that "row" looks up, by lookup */
	RaValue   **measures;		/* values of "row", by entity; NULL if too large */
	const bool *wanted;			/* by feature: NULL, or those that confirm its ruling */
	const bool *compared;		/* with "wanted", by lookup: is it compared with the screen's? */
	const char *reads;			/* with "wanted", by entity: an RaReads */
	Datum	   *features;		/* if computed in advance: values, then null flags */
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
	uint64		before_xid;		/* their transactions have lower IDs than this */
	uint64		worker_xmax;	/* they were visible to a snapshot with at most this xmax */
} RaChanges;

/* How far census.c has come */
typedef struct RaCensus
{
	int			entity;			/* the earlier ones are done */
	Oid			table;			/* so are the partitions before this; InvalidOid: not begun */
	Oid			index;			/* the one that is being read */
	uint64		pages;			/* of the entity's indexes so far */
	char	   *resume;			/* serialized value of the index's first column; NULL: its start */
} RaCensus;

/* How far warm.c has come */
typedef struct RaWarming
{
	uint64		instances;		/* ra_feed_generation() of what it loads */
	RaLatestPosition position;
	int			old_rows;		/* consecutive rows that were in no window */
	bool		loaded;			/* it has gone on to the census */
	RaCensus	census;
	bool		done;
	bool		repeated;		/* see ra_warm_again() */
	TimestampTz ended_at;		/* if "done"; DT_NOEND after an error */
} RaWarming;

/* The windows that this process maintains for a stream, and the events to apply to them */
typedef struct RaFeed
{
	int32		stream_id;
	RaFeatureSet *fs;			/* NULL: no such stream */
	int			nentities;
	uint64	   *layout_hashes;	/* layout hash of each instance */
	RaInstance *instances;		/* by entity */
	int64		version;		/* rule set version that the instances were made or kept for */
	uint64	   *stamps;			/* stamps of that rule set's features */
	int			nstamps;
	int			unruly;			/* > 0 if a recent batch had many late events */
	RaWarming	warming;
	int64		newest;			/* latest time of a scored event so far; see disorder.c */

	/* for overlap.c */
	bool		has_rulings;	/* some event has had a ruling */
	uint64		noted_instances;	/* ra_feed_generation() of the noted changes */
	RaChanges	unnoted;		/* the changes that may concern any window */

	/* Transactions before these may have been visible to a batch that processed ... */
	uint64		removals_seen_until;	/* ... the removal of a row */
	uint64		references_seen_until;	/* ... a change of an entity's reference */

	/* the current batch */
	RaBatchEvent *events;
	int			nevents;
	int			nalloc;
	bool		settled;		/* the events are not exact changes: they give a large
								 * transaction's net effect or the table's state, or they may be
								 * repeated although the batch commits */
	bool		forget;			/* the windows must be invalidated */
	bool		inputs_changed; /* no ruling stands (capture/later_changes.c) ... */
	List	   *changed_inputs; /* ... or none of these transactions, as OIDs */
	int			forgotten;		/* events before this one are covered by rebuilding */
	List	   *reference_changes;	/* RaReferenceChanges among the batch's events */

	/* valid from ra_apply() until the batch is scored */
	MemoryContext cxt;
	Snapshot	snapshot;
	RaSkipEvent skip;			/* identifies visible rows that belong to a later batch */
	uint64		told;			/* all events ever applied to the windows have lower xids */
	int64		oldest_scored;	/* nothing that an event of this time needs may expire */
	bool		has_room;		/* see ra_cache_has_room() */
	bool	   *unsure;			/* by entity: an event may be in no window, and not yet noted so */
	bool		any_update;		/* new rows must be moved behind updated ones again */
	int			nlate;			/* events that are far from the end of their windows */
	RaBatchEvent **by_time;		/* see ra_feed_by_time(); NULL: not sorted yet */
	struct RaMissing *missing;	/* missing.c; NULL if no window is missing */
	struct RaLate *late;		/* late.c; NULL if no event is late */
	struct RaPrivateWindows *reread;	/* batch_look.c; NULL: nothing was read yet */
	struct RaSourceWindows *sources;	/* NULL if no feature has a source */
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
