/*
 * access.h
 *	  Says which rows the windows of an event hold, and where these windows come from.
 *
 * The code that computes features (look.h) is the same for all callers.  A caller describes its
 * event with an RaWindowAccess, and in it answers three questions:
 *
 * 1. How is a window loaded that the cache does not have?  See RaWindowMethods.load.
 * 2. Is a row of the table visible to the event?  See ra_look_visible().
 * 3. Which rows with the event's own time precede it?  See RaPeerOrder, and equal_times.c.
 *
 * So a kind of feature that has no window, like hops(), is written once: it reads the table with
 * ra_look_snapshot() and passes each row through ra_look_visible().  The row itself, and the
 * uncommitted rows in RaWindowAccess.recent, are left to the feature; compute/exact.c adds both.
 *
 * The callers see these rows:
 *
 * The worker (compute/batch_look.c)
 *		sees the events of this batch and of earlier ones.  Of the rows with the event's time, it
 *		sees those that arrived earlier, or all of them if it scores an UPDATE.  Where it reads the
 *		table row by row, it also sees rows of earlier times that are committed but still queued.
 * risk_assess() (rules/newrow/session_windows.c)
 *		sees what the worker has applied to a cached window, and otherwise the table.
 * screen() (the same file)
 *		sees all committed rows and those of its own transaction, except the version that the row
 *		replaces.  With concurrency=pending, it also sees the uncommitted rows of others.
 * A rule that waits (rules/score/waited.c)
 *		sees the stored rows up to the end of the wait, whenever they arrived.
 * A feature with a source (source.c)
 *		sees the other stream's rows under the snapshot of the event's access.  In a backtest, it
 *		sees those of them that had arrived before the event.
 * A shared entity (compute/shared.c)
 *		sees the committed rows of all nodes, except new rows of the event's time that follow it in
 *		the same list of requests.  For a screen, its owner sees what screen() does (scale/owner/steps.c).
 * A backtest (backtest/windows/)
 *		sees the rows that had arrived before the event, without labels that were not known yet.
 * explain_event() (backtest/order/ties.c)
 *		sees the table, except the rows with the event's time that arrived after it.
 * The check of a cached window (compute/cache_check.c)
 *		sees a copy of that window.
 *
 * Throughout, "the row" is the one whose features are computed, and its "peers" are the other rows
 * of a window that have the same event time.
 */
#ifndef RA_ACCESS_H
#define RA_ACCESS_H

#include "postgres.h"

#include "features/define/feature.h"
#include "features/load/rebuild.h"
#include "features/overlay/unapplied.h"

typedef struct RaWindowAccess RaWindowAccess;

/* Where the row stands among its peers */
typedef enum RaPeerOrder
{
	RA_AFTER_ALL_PEERS,			/* all peers that the window holds count */
	RA_AS_ARRIVED,				/* only those count that arrived before the row */

	/*
	 * To find what a late row does to a stored event, the row is moved to that event's time, and
	 * the features are computed for the event.  Of several peers, a feature takes the first that
	 * restarts its window, or else the last.
	 */
	RA_BEFORE_EVENT,			/* the feature's include_current decides if that event counts */
	RA_BEFORE_EVENT_SWAPPED		/* the feature's include_current decides if the row counts */
} RaPeerOrder;

/* Callback for each row that a search of hops() reads.  Returns false to stop the reading. */
typedef bool (*RaFollowRow) (const RaRow *row, void *arg);

/*
 * What differs between the kinds of callers.  Only load() is required.  A function that returns a
 * window returns NULL if the numbers do not fit one; the features are then computed row by row.
 */
typedef struct RaWindowMethods
{
	/*
	 * Return the window of a lookup, complete from time "needed" on.  Unless the order is
	 * RA_AS_ARRIVED, no peer may follow the row in it.  Its rows are not passed to visible().
	 */
	RaWindow   *(*load) (RaFeatureSet *fs, const RaWindowAccess *look, int lookup, int64 needed);

	/*
	 * Return a range of events that a large window holds only as bucket aggregates.  If "borrow" is
	 * set, the result is only read; otherwise it is merged into the window and freed.  The default
	 * reads the table.
	 */
	RaWindow   *(*load_range) (RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							   RaLack *lack, bool borrow);

	/*
	 * Called when merging a range from load_range() has reallocated "window", which load() may have returned, as
	 * "next".  Only a caller that has this method merges into cached windows: the worker, or the owner of a
	 * shared window.
	 */
	void		(*moved) (const RaWindowAccess *look, int lookup, const RaWindow *window,
						  RaWindow *next);

	/*
	 * Return the current row of a reader (load/table_rows.h) with the values that count, or NULL if
	 * it does not count.  By default, every row counts as it is stored.
	 */
	const RaRow *(*visible) (const RaWindowAccess *look, const struct RaTableRows *rows,
							 const RaRow *other);

	/*
	 * Required for RA_AS_ARRIVED: count the peers that arrived after the row, in a window that does
	 * not hold the row.  The window may be locked, so this must not throw.  For a nested feature,
	 * look->lookups names the window of another row than the event.
	 */
	uint32		(*count_later) (const RaWindowAccess *look, int lookup, const RaWindow *window);

	/* Required if RaWindowAccess.snapshot is NULL: return a snapshot when one is needed */
	Snapshot	(*snapshot) (const RaWindowAccess *look);

	/*
	 * Adjust a copy of the access for a nested feature, whose window another row looks up.  Without
	 * this method, load() is called only for the windows that the row itself looks up.
	 */
	void		(*begin_nested) (RaWindowAccess *look, int feature);

	/*
	 * For hops(): pass the visible rows of an account with lower < time <= upper to "follow", in
	 * any order.  Returns false, for all accounts of a search, if the table must be read instead.
	 */
	bool		(*follow) (const RaWindowAccess *look, int entity, RaEntityHash account,
						   int64 lower, int64 upper, RaFollowRow follow, void *arg);
} RaWindowMethods;

/* Features of an event that were computed beforehand, perhaps by another node */
typedef struct RaKnownFeatures
{
	bool	   *lookups;		/* by lookup: true if its features are known */
	NullableDatum *values;		/* by feature */

	/*
	 * For a new row, which is scored for several times and outcomes, this replaces "values".  It
	 * stores the wanted features of a lookup in fs->values, or returns false if it cannot.
	 */
	bool		(*fetch) (RaFeatureSet *fs, const RaWindowAccess *look, int lookup);
	const RaRecent *open;		/* with fetch(), by lookup: the open rows of other transactions */
} RaKnownFeatures;

/* What reading a window finds out about the events after a new row.  Arrays are by lookup. */
typedef struct RaLaterEvents
{
	int64		until;			/* events after this time need not be found */
	int64	   *next;			/* time of the first event after the row, or PG_INT64_MAX */
	uint64	   *resets;			/* bitmap of the "since" measures for which a peer restarts a wanted
								 * feature */
	RaWindow  **windows;		/* a window that was loaded, kept for the same or a later time */
	struct RaExactRows **exact; /* likewise, rows that do not fit a window; the array is NULL
								 * until the row is moved to later times */
} RaLaterEvents;

/*
 * An event and its view of the windows.  Only methods, row, lookups and measures are required, and
 * either snapshot or methods->snapshot.
 */
struct RaWindowAccess
{
	const RaWindowMethods *methods;
	void	   *arg;			/* private data of the methods */

	/* the event */
	const RaRow *row;			/* already stored with ra_row_store() */
	const RaEntityId *ids;		/* by entity: the window that it belongs to; NULL if none at all */
	const RaEntityId *lookups;	/* by lookup: the window that it reads */
	RaValue   **measures;		/* by entity; an element is NULL if a number is too large */
	Datum	   *given;			/* if not NULL, these values select the window instead of the row's */
	bool		foreign;		/* true if the event is of another stream, and "row" has only its time */

	/* the rows that it sees */
	RaPeerOrder order;
	Snapshot	snapshot;		/* for reading the table */
	const RaRecent *recent;		/* by lookup: changes that are not in the cache yet */
	const RaRow *replaced;		/* a stored version of the row, which does not count */
	const int64 *closed_at;		/* if not NULL, a window that begins exactly at this time includes it */
	const int64 *restart;		/* if not NULL, no window includes this time or an earlier one */

	/* where windows and features are found without load() */
	const RaInstance *instances;	/* by entity: the cached windows; NULL bypasses the cache */
	bool		hints;			/* true to store hints in cached windows for later rows */
	const RaKnownFeatures *known;	/* features that need not be computed, or NULL */
	struct RaSourceWindows *sources;	/* keeps windows of other streams (source.h) */

	/* what is wanted */
	const bool *only;			/* by feature: true if it is wanted, or is the RaFeature.answer of one that is; NULL
								 * means all */
	RaLaterEvents *later;		/* if not NULL, receives what is found about events after the row */
};

static inline bool
ra_look_wants(const RaWindowAccess *look, int feature)
{
	return look->only == NULL || look->only[feature];
}

/* Does the row being scored (look->row) belong to the window that it reads through this lookup? */
static inline bool
ra_look_is_own(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup)
{
	int			entity = fs->lookups[lookup].entity;

	return look->ids != NULL && look->ids[entity].present && look->lookups[lookup].present &&
		ra_same_entity(look->ids[entity].hash, look->lookups[lookup].hash);
}

/* Identify the window that the row reads through a lookup, once look->ids is set */
static inline RaEntityId
ra_look_lookup_id(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup)
{
	const RaLookup *l = &fs->lookups[lookup];

	return l->own ? look->ids[l->entity] : ra_entity_id(fs, &l->columns, look->row);
}

/* Return the cached windows of an entity.  An instance of zeros finds no window. */
static inline RaInstance
ra_look_instance(const RaWindowAccess *look, int entity)
{
	return look->instances != NULL ? look->instances[entity] : (RaInstance) {0};
}

/* Check the invariants of an access, if assertions are enabled */
static inline void
ra_look_check(const RaWindowAccess *look)
{
	Assert(look->methods != NULL && look->methods->load != NULL);
	Assert(look->row != NULL && look->lookups != NULL && look->measures != NULL);
	Assert(look->snapshot != NULL || look->methods->snapshot != NULL);
	Assert(look->order != RA_AS_ARRIVED || look->methods->count_later != NULL);
	Assert(look->order != RA_AS_ARRIVED || (look->recent == NULL && look->later == NULL));
	Assert(look->order < RA_BEFORE_EVENT || look->later != NULL);
	Assert(look->recent == NULL || look->instances != NULL);
	Assert(!look->foreign || (look->ids == NULL && look->instances == NULL));
}

/* Return the snapshot for reading the table.  This may begin a trial (eval/trial.h). */
extern Snapshot ra_look_snapshot(const RaWindowAccess *look);

/* Return the current row of a reader as the event sees it, or NULL if it does not count */
extern const RaRow *ra_look_visible(const RaWindowAccess *look, const struct RaTableRows *rows,
									const RaRow *other);

/* Return the values that select the window of a lookup */
extern Datum *ra_look_values(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup);

/*
 * Read the window of a lookup from the table with ra_rebuild(), and store the row again.
 * rebuild->values may be left NULL.  Returns NULL if the numbers do not fit a window.
 */
extern RaWindow *ra_look_read(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							  RaRebuild *rebuild, int64 upper, Snapshot snapshot, RaSkipEvent skip);

/* Call RaWindowMethods.load_range(), or its default */
extern RaWindow *ra_look_load_range(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
									RaLack *lack, bool borrow);

#endif							/* RA_ACCESS_H */
