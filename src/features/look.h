/*
 * look.h
 *	  Computes an event's features from windows, or from the table if necessary.
 *
 * "Lack" (RaLack) is a range of events that a large window holds only as bucket aggregates, but
 * that a feature needs individually.
 */
#ifndef RA_LOOK_H
#define RA_LOOK_H

#include "postgres.h"

#include "features/aggregate.h"
#include "features/feature.h"
#include "features/load/rebuild.h"
#include "features/overlay/unapplied.h"

/*
 * Whose features are computed.  To find what a late row does to a stored event, the row is moved to
 * that event's time.  Of several events with that time, a feature takes the first that restarts its
 * window, or else the last.
 */
typedef enum RaViewpoint
{
	RA_VIEW_ROW,				/* the row, which follows all events of its time */
	RA_VIEW_EVENT,				/* a stored event of that time, which the row precedes */
	RA_VIEW_SWAPPED				/* likewise, but include_current applies to the row */
} RaViewpoint;

/* Features of an event that were computed beforehand, perhaps by another node */
typedef struct RaKnownFeatures
{
	bool	   *lookups;		/* by lookup: are its features known? */
	NullableDatum *values;		/* by feature */
} RaKnownFeatures;

/*
 * An event, and the way to obtain its windows.  This struct holds all that differs between the
 * worker, risk_assess() and screen().
 */
typedef struct RaWindowAccess
{
	const RaRow *row;			/* already stored with ra_row_store() */
	const RaEntityId *ids;		/* by entity: the window that the event belongs to */
	const RaEntityId *lookups;	/* by lookup: the window that the event reads */
	RaValue   **measures;		/* by entity; NULL if a number is too large for windows */
	const RaInstance *instances;	/* by entity */
	const RaRecent *recent;		/* by lookup: changes not yet in the cache; or NULL */
	const RaKnownFeatures *known;	/* or NULL */
	Snapshot	(*snapshot) (const struct RaWindowAccess *look);	/* for reading the table */
	RaSkipEvent skip;			/* selects events of the row's time to omit; or NULL */

	/*
	 * If all_peers is set, all events with the row's time count; otherwise only those that arrived
	 * before the row.  If the row is not in the window, later() returns how many of them arrived
	 * after it.  later() must not throw.
	 */
	bool		all_peers;
	bool		hints;			/* store hints in cached windows to speed up later rows */
	const bool *only;			/* wanted features and their answers; NULL means all */
	uint32		(*later) (const struct RaWindowAccess *look, int lookup, const RaWindow *window);

	/*
	 * Build a window after a cache miss, complete from time "needed" on.  With all_peers, the
	 * window must not contain the row itself.  Returns NULL if the numbers do not fit a window.
	 */
	RaWindow   *(*make) (const struct RaWindowAccess *look, int lookup, int64 needed);

	/* Read the events that a window holds only as aggregates.  The worker also sets lack->as_of. */
	RaWindow   *(*read) (const struct RaWindowAccess *look, int lookup, RaLack *lack);

	/*
	 * Like read(), for features that need every single event; the window will not keep these
	 * events.  If NULL, read() is used.
	 */
	RaWindow   *(*read_each) (const struct RaWindowAccess *look, int lookup, RaLack *lack);

	/*
	 * Called when "window", which make() may have returned, is replaced by "next".  Only the worker
	 * sets this; NULL means that the caller may not add events to the cache.
	 */
	void		(*made) (const struct RaWindowAccess *look, int lookup, const RaWindow *window,
						 RaWindow *next);

	/*
	 * If set, make() and read() also serve the windows that other rows look up for a nested
	 * feature.  This is called first, with a copy of the access that it may adjust.
	 */
	void		(*begin_nested) (struct RaWindowAccess *look, int feature);
	void	   *arg;			/* private data of the callbacks */
	struct RaSourceWindows *sources;	/* keeps windows of other streams (source.h); or NULL */

	/* Unless NULL, these values select the window instead of those of the row */
	Datum	   *given;
	bool		foreign;		/* the event is of another stream, and "row" has only its time */
	RaRowFilter filter;			/* then, which of the table's rows count; NULL means all */

	/* Unless NULL, a window that begins exactly at this time includes the rows of that time */
	const int64 *closed_at;

	/* The remaining fields are set only for a row that is about to be stored. */
	const RaRow *replaced;		/* its stored version, which does not count; or NULL */

	/*
	 * Unless "next" is NULL, reading a window sets next[lookup] to the time of the first event that
	 * is later than the row; events after "until" may be missed.  If there is none, it is
	 * PG_INT64_MAX.  A private window, once built, is left in private_windows[lookup] and serves
	 * further calls for the same or a later time.  If an event of the row's time restarts a wanted
	 * feature (RaFeature.since), the bit of that measure is set in resets[lookup].
	 */
	int64	   *next;
	uint64	   *resets;
	int64		until;
	RaWindow  **private_windows;

	RaViewpoint viewpoint;
	const int64 *restart;		/* unless NULL, windows begin after this time at the earliest */
} RaWindowAccess;

static inline bool
ra_look_wants(const RaWindowAccess *look, int feature)
{
	return look->only == NULL || look->only[feature];
}

/* Does the row count for the feature, provided that it belongs to the window? */
static inline bool
ra_look_counts_row(const RaWindowAccess *look, const RaFeature *feature)
{
	return feature->include_current || look->viewpoint == RA_VIEW_EVENT;
}

/* Does the stored event count whose features are computed? */
static inline bool
ra_look_counts_event(const RaWindowAccess *look, const RaFeature *feature)
{
	return feature->include_current || look->viewpoint != RA_VIEW_EVENT;
}

/* The latest event time that must be read from the table for a window of this entity */
extern int64 ra_look_upper(const RaWindowAccess *look, const RaEntity *entity);

/* The exclusive lower bound of the window of a feature without a delay, for an event at "time" */
extern int64 ra_feature_lower(const RaFeature *feature, int64 time);

/* The same for a window that ends at "end", with regard to look->closed_at */
extern int64 ra_look_lower(const RaWindowAccess *look, const RaFeature *feature, int64 end);

/* Allocate raw results for all features of fs in the current memory context */
extern RaFeatureResult *ra_feature_results(const RaFeatureSet *fs);

/* Compute all features of the event into fs->values, where conditions read them */
extern void ra_features_compute(RaFeatureSet *fs, const RaWindowAccess *look,
								RaFeatureResult *results);

/*
 * Compute the wanted features from the cache alone, and set the others to NULL.  "wanted" is
 * indexed by feature and must include the RaFeature.answer of each wanted feature.  Returns false
 * if the cache cannot supply them all; then no value is valid.
 */
extern bool ra_features_cached(RaFeatureSet *fs, const RaWindowAccess *look, const bool *wanted,
							   RaFeatureResult *results);

/* Compute the features of one lookup, without marking the slot fs->values as valid */
extern void ra_lookup_compute(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							  RaFeatureResult *results);

/*
 * Return a feature as of the event's time, for the window that another row looks up.  The result is
 * in the current memory context.
 */
extern Datum ra_feature_for_row(RaFeatureSet *fs, const RaWindowAccess *look, int feature,
								const RaRow *row, bool *isnull);

/* Does the event belong to the window that it reads through this lookup? */
extern bool ra_look_is_own(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup);

#endif							/* RA_LOOK_H */
