/*
 * look.c
 *	  Computes an event's features from windows, or from the table if necessary.
 *
 * Features that read the same window share a lookup, so that each window is locked once.  The
 * window comes from the cache.  If it is missing or does not reach back far enough, the caller
 * loads one (access.h).  Raw results are copied while the window is locked, and converted to
 * Datums after the lock is released.
 *
 * A large window holds its older events only as aggregates per bucket (the bucketed history, or
 * "past"; see core/bucket/window_past.h).  If a feature's range starts inside a bucket, single
 * events may be needed.  They are read from the table, and the window is read again.
 *
 * A feature with a delay is computed as if for an earlier event that is not in the window.
 *
 * If an entity's numbers do not fit a window, its features are computed from the table, row by row.
 *
 * Not every feature comes from a window of its own stream.  See source.c for another stream's rows,
 * last.c for the latest n rows, hops.c for searches in the table, and shared.c for entities whose
 * rows are on several nodes.  A further kind is called from ra_lookup_compute().  It reads the
 * table with ra_look_snapshot(), and passes each row through ra_look_visible() (access.h).
 */
#include "postgres.h"

#include "common/int.h"
#include "datatype/timestamp.h"
#include "executor/executor.h"
#include "utils/fmgrprotos.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "features/cache/invariants.h"
#include "features/compute/equal_times.h"
#include "features/compute/exact.h"
#include "features/compute/hops.h"
#include "features/compute/last.h"
#include "features/compute/look.h"
#include "features/compute/source.h"
#include "features/define/calendar.h"
#include "features/define/placement.h"
#include "features/overlay/replay.h"

/* Lower bounds for up to this many features are kept on the stack */
#define FEW_FEATURES 128

/* Outcome of reading a window */
typedef enum LookResult
{
	LOOK_DONE,
	LOOK_CACHE_MISS,			/* the cache has no usable window that reaches back far enough */
	LOOK_AMONG_PEERS,			/* all peers count, but the window holds the row before some of them */
	LOOK_NO_ROOM,				/* unapplied changes must be replayed on a copy */
	LOOK_LACKING,				/* needed events exist only as aggregates: see Lacking */
	LOOK_SINGLE,				/* the buckets cannot answer; every event is needed */
	LOOK_TOO_LARGE				/* the row's and the window's numbers overflow together */
} LookResult;

/* Events that are needed, but that a window holds only as bucket aggregates */
typedef struct Lacking
{
	RaLack		lack;			/* their range */
	bool		single;			/* true if a feature needs every event; they then go to "events" */
	RaWindow   *events;			/* those events, apart from the window; NULL until read */
} Lacking;

static bool take_known(RaFeatureSet *fs, const RaWindowAccess *look, int lookup);
static bool features_bounds(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							int64 *lower, int64 *needed);
static bool own_measures(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
						 const RaValue **self);
static void store_values(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
						 const RaFeatureResult *results);
static bool compute_cached(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, int64 *lower,
						   RaFeatureResult *results);
static bool look_up(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
					const int64 *lower, int64 needed, RaFeatureResult *results);
static RaWindow *load_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							 int64 needed);
static LookResult look_in_cache(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
								int64 needed, const RaValue *self, const int64 *lower,
								RaFeatureResult *results, Lacking *lacking);
static RaWindow *extend_history(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
								RaWindow *made, const RaWindow *events, const RaLack *lack);
static RaWindow *copy_window(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							 int64 needed);
static RaWindow *copy_without_row(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
								  int64 needed);
static LookResult look_at(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
						  RaWindow *window, bool note, const RaValue *self, const int64 *lower,
						  RaFeatureResult *results, Lacking *lacking);
static LookResult look_at_history(const RaEntity *entity, const RaFeature *feature,
								  RaWindow *window, const RaPlace *place, bool note, int64 lower,
								  const RaValue *same, const RaValue *own, RaFeatureResult *result,
								  RaLack *lack);
static LookResult look_at_values(const RaEntity *entity, const RaFeature *feature, RaWindow *window,
								 const RaPlace *place, RaBegin begin, const RaValue *same,
								 const RaValue *own, RaFeatureResult *result, RaLack *lack);
static void take_mode(RaFeatureResult *result, const RaValue *own);
static LookResult look_at_single(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
								 int f, const RaValue *self, const int64 *lower,
								 RaFeatureResult *result, Lacking *lacking);
static bool look_at_feature(const RaEntity *entity, const RaFeature *feature, RaWindow *window,
							bool note, uint32 lo, uint32 hi, const RaValue *same,
							const RaValue *own, bool own_next, RaFeatureResult *result);
static void copy_bytes(const RaEntity *entity, const RaFeature *feature, RaFeatureResult *result);
static bool grow_results(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
						 RaFeatureResult *results);

/* Return how long before the event the ranges of a lookup end */
static inline int64
delay_of(const RaFeatureSet *fs, int lookup)
{
	return fs->entities[fs->lookups[lookup].entity].delay;
}

RaFeatureResult *
ra_feature_results(const RaFeatureSet *fs)
{
	RaFeatureResult *results = palloc(sizeof(RaFeatureResult) * Max(fs->nfeatures, 1));

	for (int f = 0; f < fs->nfeatures; f++)
	{
		RaReadKind	look = ra_aggregates[fs->features[f].function].look;

		results[f].found = false;
		results[f].room = 0;
		results[f].bytes = NULL;
		if (look == RA_READ_LAST || look == RA_READ_FIRST || look == RA_READ_VALUES ||
			fs->features[f].last != NULL)
		{
			results[f].room = look == RA_READ_LAST || look == RA_READ_FIRST ? 64 : 1024;
			results[f].bytes = palloc(results[f].room);
		}
	}
	return results;
}

void
ra_features_compute(RaFeatureSet *fs, const RaWindowAccess *look, RaFeatureResult *results)
{
	ExecClearTuple(fs->values);
	for (int l = 0; l < fs->nlookups; l++)
		ra_lookup_compute(fs, look, l, results);
	ExecStoreVirtualTuple(fs->values);
}

void
ra_lookup_compute(RaFeatureSet *fs, const RaWindowAccess *look, int l, RaFeatureResult *results)
{
	int64		few[FEW_FEATURES];
	int64	   *lower = fs->nfeatures <= FEW_FEATURES ? few : palloc(fs->nfeatures * sizeof(int64));
	int64		needed;

	ra_look_check(look);
	if (take_known(fs, look, l) || !features_bounds(fs, look, l, lower, &needed))
		return;
	fs->busy_lookup = l;
	if (fs->entities[fs->lookups[l].entity].source != NULL)
		ra_source_compute(fs, look, l, look->row);
	else if (fs->entities[fs->lookups[l].entity].hops != NULL)
		ra_hops_compute(fs, look, l);
	else if (look_up(fs, look, l, lower, needed, results))
		store_values(fs, look, l, results);
	else
		ra_exact_features(fs, look, l, lower);
	fs->busy_lookup = -1;
}

bool
ra_lookup_from_windows(RaFeatureSet *fs, const RaWindowAccess *look, int l,
					   RaFeatureResult *results)
{
	ra_look_check(look);
	if (!ra_lookup_read(fs, look, l, results))
		return false;
	store_values(fs, look, l, results);
	return true;
}

bool
ra_lookup_read(RaFeatureSet *fs, const RaWindowAccess *look, int l, RaFeatureResult *results)
{
	int64		few[FEW_FEATURES];
	int64	   *lower = fs->nfeatures <= FEW_FEATURES ? few : palloc(fs->nfeatures * sizeof(int64));
	int64		needed;

	(void) features_bounds(fs, look, l, lower, &needed);
	return look_up(fs, look, l, lower, needed, results);
}

/* Store the features of a lookup if they were computed beforehand */
static inline bool
take_known(RaFeatureSet *fs, const RaWindowAccess *look, int lookup)
{
	if (look->known == NULL || !look->known->lookups[lookup])
		return false;
	if (look->known->fetch != NULL)
		return look->known->fetch(fs, look, lookup);
	for (int i = 0; i < fs->lookups[lookup].nfeatures; i++)
	{
		int			f = fs->lookups[lookup].features[i];

		fs->values->tts_values[f] = look->known->values[f].value;
		fs->values->tts_isnull[f] = look->known->values[f].isnull;
	}
	return true;
}

/*
 * Return a feature for the window that another row looks up.  Without begin_nested(), the access's methods and
 * unapplied changes cover only the event's own lookups.  The window is then taken from the cache if that is complete,
 * or else from the table.
 */
Datum
ra_feature_for_row(RaFeatureSet *fs, const RaWindowAccess *look, int f, const RaRow *row,
				   bool *isnull)
{
	Size		n = fs->nfeatures;
	int			l = fs->features[f].lookup;
	Datum	   *values = memcpy(palloc(n * sizeof(Datum)), fs->values->tts_values, n * sizeof(Datum));
	bool	   *nulls = memcpy(palloc(n), fs->values->tts_isnull, n);
	RaEntityId *lookups = palloc0(fs->nlookups * sizeof(RaEntityId));
	int64	   *lower = palloc(n * sizeof(int64));
	bool	   *only = palloc0(n);
	RaWindowAccess other = *look;
	bool		own_row = ra_is_spread(fs) && fs->placement->purpose == RA_FOR_OWN_ROW;
	int64		needed;
	Datum		result;

	only[f] = only[fs->features[f].answer] = true;
	other.only = only;
	other.lookups = lookups;
	other.recent = NULL;
	other.known = NULL;
	other.later = NULL;
	other.restart = NULL;
	if (look->order >= RA_BEFORE_EVENT)
		other.order = RA_AFTER_ALL_PEERS;

	/* the other row may belong on another node */
	if (own_row)
		fs->placement->purpose = RA_FOR_ANY_ROW;
	if (fs->entities[fs->lookups[l].entity].source != NULL)
		ra_source_compute(fs, look, l, row);
	else
	{
		other.given = ra_lookup_values(fs, &fs->lookups[l].columns, row);
		if (other.given != NULL)
			lookups[l] = ra_entity_id_of(&fs->lookups[l].columns, other.given);
		(void) features_bounds(fs, &other, l, lower, &needed);
		if (look->methods->begin_nested != NULL)
		{
			look->methods->begin_nested(&other, f);
			ra_lookup_compute(fs, &other, l, ra_feature_results(fs));
		}
		else if ((other.given != NULL &&
				  (look->recent != NULL || ra_has_sorted_peers(fs, &other, l))) ||
				 !compute_cached(fs, &other, l, lower, ra_feature_results(fs)))
			ra_exact_features(fs, &other, l, lower);
	}
	if (own_row)
		fs->placement->purpose = RA_FOR_OWN_ROW;
	result = fs->values->tts_values[f];
	*isnull = fs->values->tts_isnull[f];
	memcpy(fs->values->tts_values, values, n * sizeof(Datum));
	memcpy(fs->values->tts_isnull, nulls, n);
	return result;
}

bool
ra_lookup_cached(RaFeatureSet *fs, const RaWindowAccess *look, int l, RaFeatureResult *results)
{
	int64		few[FEW_FEATURES];
	int64	   *lower = fs->nfeatures <= FEW_FEATURES ? few : palloc(fs->nfeatures * sizeof(int64));

	ra_look_check(look);
	return compute_cached(fs, look, l, lower, results);
}

static bool
compute_cached(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, int64 *lower,
			   RaFeatureResult *results)
{
	Lacking		lacking = {.events = NULL};
	const RaValue *self;
	int64		needed;

	if (take_known(fs, look, lookup) || !features_bounds(fs, look, lookup, lower, &needed))
		return true;
	if (!ra_entity_has_windows(&fs->entities[fs->lookups[lookup].entity]))
	{
		ra_lookup_compute(fs, look, lookup, results);
		return true;
	}
	if (!look->lookups[lookup].present)
		(void) look_at(fs, look, lookup, NULL, false, NULL, lower, results, &lacking);
	else if (!own_measures(fs, look, lookup, &self) ||
			 look_in_cache(fs, look, lookup, needed, self, lower, results, &lacking) != LOOK_DONE ||
			 grow_results(fs, look, lookup, results))
		return false;
	store_values(fs, look, lookup, results);
	return true;
}

/* Convert the raw results of a lookup to the values of its features */
static void
store_values(RaFeatureSet *fs, const RaWindowAccess *look, int l, const RaFeatureResult *results)
{
	const RaLookup *lookup = &fs->lookups[l];
	const RaMeasure *measures = fs->entities[lookup->entity].measures;
	Datum	   *values = fs->values->tts_values;
	bool	   *nulls = fs->values->tts_isnull;

	Assert(ra_holds_no_lock());
	for (int i = 0; i < lookup->nfeatures; i++)
	{
		int			f = lookup->features[i];
		const RaFeature *feature = &fs->features[f];

		if (!ra_look_wants(look, f))
			continue;
		if (feature->last != NULL)
			ra_last_from_result(fs, look, f, &results[f]);
		else
			values[f] = ra_aggregate_value(feature->function, &measures[feature->measure],
										   &results[feature->answer], &nulls[f]);
	}
}

/* Return the exclusive lower bound of a feature's window ending at "end", for an event at "time" */
static inline int64
feature_bound(const RaFeature *feature, const RaRow *row, int64 time, int64 end)
{
	if (feature->zone != NULL)
		return ra_calendar_begin(feature, row, time);
	if (feature->span_months != 0)
	{
		Interval	months = {0, 0, feature->span_months};

		/* the subtraction would go below the timestamp range */
		if (end < MIN_TIMESTAMP + (int64) feature->span_months * 31 * USECS_PER_DAY)
			return PG_INT64_MIN;
		end = DatumGetTimestamp(DirectFunctionCall2(timestamp_mi_interval, TimestampGetDatum(end),
													IntervalPGetDatum(&months)));
	}
	return end < PG_INT64_MIN + feature->span ? PG_INT64_MIN : end - feature->span;
}

int64
ra_feature_lower(const RaFeature *feature, const RaRow *row, int64 time)
{
	return feature_bound(feature, row, time, time);
}

int64
ra_present_lower(const RaFeature *feature, const RaRow *row)
{
	return ra_feature_lower(feature, row,
							ra_calendar_event_time(feature, row, GetCurrentTimestamp()));
}

int64
ra_leaving_time(const RaFeature *feature, const RaRow *row, int64 time)
{
	RaFeature	bound = *feature;
	int64		low = time;
	int64		high;

	(void) ra_calendar_bind(&bound, row);
	if (bound.span == RA_FOREVER)
		return DT_NOEND;
	high = Min(time + bound.span + (bound.span_months * 31 + 2) * USECS_PER_DAY, END_TIMESTAMP - 1);
	while (low < high)
	{
		int64		middle = low + (high - low) / 2;

		if (ra_feature_lower(&bound, row, middle) < time)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

int64
ra_look_lower(const RaWindowAccess *look, const RaFeature *feature, int64 end)
{
	int64		lower = feature_bound(feature, look->row, look->row->time, end);

	if (unlikely(look->closed_at != NULL) && lower == *look->closed_at && feature->zone == NULL)
		return lower - 1;
	return lower;
}

int64
ra_look_upper(const RaWindowAccess *look, const RaEntity *entity)
{
	int64		reach;

	if (look->later == NULL || entity->delay != 0)
		return look->row->time;
	if (pg_add_s64_overflow(look->row->time, entity->max_span, &reach))
		return look->later->until;
	return Min(reach, look->later->until);
}

/*
 * Compute the lower bounds of a lookup's wanted features, and their minimum in *needed.  Returns
 * false if no feature is wanted.
 */
static bool
features_bounds(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup, int64 *lower,
				int64 *needed)
{
	int64		time = look->row->time;
	int64		end = time - delay_of(fs, lookup);
	int64		least = time;
	bool		any = false;

	for (int i = 0; i < fs->lookups[lookup].nfeatures; i++)
	{
		int			f = fs->lookups[lookup].features[i];

		if (!ra_look_wants(look, f))
			continue;
		lower[f] = ra_look_lower(look, &fs->features[f], end);
		if (look->restart != NULL)
			lower[f] = Max(lower[f], *look->restart);
		least = Min(least, lower[f]);
		any = true;
	}
	*needed = least;
	return any;
}

/*
 * Set *self to the measures that the row adds to the window of a lookup, or NULL if it adds none.
 * Returns false if the row's numbers do not fit a window.
 */
static bool
own_measures(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup, const RaValue **self)
{
	*self = NULL;
	if (!ra_look_is_own(fs, look, lookup) || delay_of(fs, lookup) != 0)
		return true;
	*self = look->measures[fs->lookups[lookup].entity];
	return *self != NULL;
}

/*
 * Obtain the window of a lookup and read the raw results, retrying until no events are missing.
 * Returns false if the numbers do not fit a window.
 */
static bool
look_up(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, const int64 *lower,
		int64 needed, RaFeatureResult *results)
{
	int			entity = fs->lookups[lookup].entity;
	const RaEntityId *id = &look->lookups[lookup];
	const RaValue *self;
	RaWindow   *made = NULL;
	Lacking		lacking = {.events = NULL};

	if (!id->present)
		return look_at(fs, look, lookup, NULL, false, NULL, lower, results, &lacking) == LOOK_DONE;
	if (!own_measures(fs, look, lookup, &self))
		return false;
	if (look->later != NULL)
	{
		made = look->later->windows[lookup];
		look->later->windows[lookup] = NULL;

		/* discard a kept window that is too short: with months, a later time's range can start earlier */
		if (made != NULL && ra_past_from(made) > needed)
			made = NULL;
	}

	for (;;)
	{
		LookResult	result;

		if (made == NULL)
			result = look_in_cache(fs, look, lookup, needed, self, lower, results, &lacking);
		else
			result = look_at(fs, look, lookup, made, true, self, lower, results, &lacking);

		if (result == LOOK_TOO_LARGE)
			return false;
		if (result == LOOK_DONE && !grow_results(fs, look, lookup, results))
		{
			if (look->later != NULL)
				look->later->windows[lookup] = made;
			return true;
		}
		if (result == LOOK_LACKING)
		{
			RaWindow   *events = ra_look_load_range(fs, look, lookup, &lacking.lack,
													lacking.single);

			if (events == NULL)
				return false;
			if (lacking.single)
			{
				lacking.events = events;
				continue;
			}
			if (made == NULL && look->methods->moved != NULL &&
				ra_cache_learn(ra_look_instance(look, entity), id->hash, &fs->entities[entity].spec,
							   events, &lacking.lack))
			{
				pfree(events);
				continue;
			}
			if (made == NULL)
				made = copy_window(fs, look, lookup, needed);

			/* making room for the events may have evicted the window itself */
			made = made != NULL ? extend_history(fs, look, lookup, made, events, &lacking.lack)
				: load_window(fs, look, lookup, needed);
			pfree(events);
			if (made == NULL)
				return false;
		}
		if (result == LOOK_NO_ROOM)
			made = copy_window(fs, look, lookup, needed);
		if (result == LOOK_AMONG_PEERS)
			made = made == NULL ? copy_without_row(fs, look, lookup, needed) : NULL;
		if (result == LOOK_CACHE_MISS ||
			((result == LOOK_AMONG_PEERS || result == LOOK_NO_ROOM) && made == NULL))
		{
			made = load_window(fs, look, lookup, needed);
			if (made == NULL)
				return false;
		}
	}
}

/* Have the caller load a window.  Returns NULL if the numbers do not fit one. */
static RaWindow *
load_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, int64 needed)
{
	RaWindow   *window = look->methods->load(fs, look, lookup, needed);

	/* the row must not be followed by peers in the window, or look_up() would load it again forever */
	Assert(window == NULL || look->order == RA_AS_ARRIVED || delay_of(fs, lookup) != 0 ||
		   !ra_look_is_own(fs, look, lookup) || !ra_is_among_peers(window, look->row));
	return window;
}

/* Lock the cached window and read it with look_at().  Does not throw while holding the lock. */
static LookResult
look_in_cache(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup, int64 needed,
			  const RaValue *self, const int64 *lower, RaFeatureResult *results,
			  Lacking *lacking)
{
	int			entity = fs->lookups[lookup].entity;
	RaInstance	instance = ra_look_instance(look, entity);
	RaEntityHash hash = look->lookups[lookup].hash;
	const RaRecent *recent = look->recent ? &look->recent[lookup] : NULL;
	RaLoan	   *loan = NULL;
	bool		note = look->hints;
	LookResult	result = LOOK_CACHE_MISS;
	RaCacheUse	use = RA_CACHE_READ;
	RaWindow   *window;
	bool		wide;

	if (recent != NULL && recent->unknown)
		return LOOK_CACHE_MISS;
	if (recent != NULL)
		loan = ra_overlay_loan(&fs->entities[entity], recent, look->row->time);
	if (loan != NULL)
		use = RA_CACHE_WRITE;
	else if (note)
		use = RA_CACHE_READ_NOTE;
	window = ra_cache_lock(instance, hash, use, &wide);
	if (use == RA_CACHE_READ && window != NULL && ra_past_has_values(window))
	{
		/* reading quantile samples or value counts always writes hints, so lock the window again for that */
		ra_cache_unlock(instance, hash);
		window = ra_cache_lock(instance, hash, RA_CACHE_READ_NOTE, &wide);
	}
	if (window != NULL && wide)
		result = LOOK_TOO_LARGE;
	else if (window != NULL && ra_past_from(window) <= needed)
	{
		if (loan != NULL && !ra_overlay_lend(window, loan))
			result = LOOK_NO_ROOM;
		else
			result = look_at(fs, look, lookup, window, note, self, lower, results, lacking);
		if (loan != NULL)
			ra_overlay_take_back(window, loan);
	}
	ra_cache_unlock(instance, hash);
	return result;
}

/*
 * Return a private copy of the cached window with the unapplied changes replayed.  Returns NULL if
 * the window is no longer cached, cannot take the changes, or is not complete from "needed" on.
 */
static RaWindow *
copy_window(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup, int64 needed)
{
	int			entity = fs->lookups[lookup].entity;
	uint32		unused;
	RaWindow   *copy = ra_cache_copy(ra_look_instance(look, entity), look->lookups[lookup].hash,
									 &unused);

	if (copy != NULL && look->recent != NULL)
		copy = ra_overlay_replay(copy, &fs->entities[entity], &look->recent[lookup],
								 look->row->time);
	return copy != NULL && ra_past_from(copy) <= needed ? copy : NULL;
}

/*
 * Return a private copy of the cached window without the current row, or NULL if the window must be
 * read from the table instead
 */
static RaWindow *
copy_without_row(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup, int64 needed)
{
	RaWindow   *copy = look->recent == NULL ? copy_window(fs, look, lookup, needed) : NULL;

	if (copy == NULL || copy->past != 0)
		return NULL;
	(void) ra_remove_own_row(fs, look, lookup, copy);
	return copy;
}

/*
 * Add events read from the table to the bucketed history of a private window, which was built for
 * this event or copied from the cache.  Returns the possibly reallocated window, or NULL if it
 * would be too large.
 */
static RaWindow *
extend_history(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup, RaWindow *made,
			   const RaWindow *events, const RaLack *lack)
{
	const RaWindowSpec *spec = &fs->entities[fs->lookups[lookup].entity].spec;
	RaWindow   *next;
	Size		size;

	if (!lack->keep)
	{
		ra_past_refresh(made, spec, events, lack);
		return made;
	}
	if (ra_past_exchange(made, spec, events, lack))
		return made;
	size = ra_past_make_room(made, spec, events, lack);
	if (size == 0)
		return NULL;
	next = ra_past_keep(MemoryContextAllocHuge(GetMemoryChunkContext(made), size), made, spec,
						events, lack);
	if (next == NULL)
		return NULL;
	if (look->methods->moved != NULL)
		look->methods->moved(look, lookup, made, next);
	pfree(made);
	return next;
}

/* Enlarge result buffers that were too small.  Returns true if the window must be read again. */
static bool
grow_results(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
			 RaFeatureResult *results)
{
	bool		any = false;

	for (int i = 0; i < fs->lookups[lookup].nfeatures; i++)
	{
		int			f = fs->lookups[lookup].features[i];
		RaFeatureResult *result = &results[f];

		if (ra_look_wants(look, f) && result->found && result->needed > result->room)
		{
			result->bytes = repalloc_huge(result->bytes, result->needed);
			result->room = result->needed;
			any = true;
		}
	}
	return any;
}

/*
 * Read the raw results of a lookup's features from a window, as of the row's time.  "window" is
 * NULL if the event has none.  "self" holds the row's own measures, or is NULL if the row does not
 * belong to this window.  If "note" is set, hints are stored for the next call, which requires an
 * exclusive lock.  Does not throw.
 */
static LookResult
look_at(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup, RaWindow *window, bool note,
		const RaValue *self, const int64 *lower, RaFeatureResult *results, Lacking *lacking)
{
	const RaEntity *entity = &fs->entities[fs->lookups[lookup].entity];
	const RaValue *measures = look->measures[fs->lookups[lookup].entity];
	RaPlace		place = {window, 0, false};
	bool		note_edges = note;
	uint32		begins[32];
	uint32		known = 0;		/* bitmap of valid entries in begins[] */

	Assert(ra_window_is_private(window) ||
		   ra_window_is_locked(window, note ? LW_EXCLUSIVE : LW_SHARED));
	if (window)
	{
		int64		end = look->row->time - entity->delay;

		ra_past_begin(window, &lacking->lack);

		/* a late row falls into the bucketed history */
		if (window->past != 0 && end <= window->complete_from)
		{
			/* the caller wants the time of the next event, which buckets do not record, so a window must be loaded */
			if (look->later != NULL && entity->delay == 0)
				return LOOK_CACHE_MISS;
			place.window = ra_past_piece(window, &entity->spec, end, note, &lacking->lack);
			lacking->single = note_edges = false;
			if (place.window == NULL)
				return LOOK_LACKING;
		}
		if (!ra_find_place(fs, look, lookup, place.window, self != NULL, note_edges, &place))
			return LOOK_AMONG_PEERS;
		if (look->later != NULL)
		{
			uint32		after = place.hi + place.held;

			look->later->next[lookup] = after < place.window->count ?
				ra_window_time(place.window, after) : PG_INT64_MAX;
		}
	}

	for (int i = 0; i < fs->lookups[lookup].nfeatures; i++)
	{
		int			f = fs->lookups[lookup].features[i];
		const RaFeature *feature = &fs->features[f];
		RaFeatureResult *result = &results[f];
		const RaValue *own = self && ra_look_counts_row(look, feature) ?
			&self[feature->measure] : NULL;
		RaPlace		at;
		uint32		lo;

		if (!ra_look_wants(look, f) || feature->answer != f)
			continue;
		result->aggregate.n = 0;
		result->distinct = 0;
		result->percentile.n = 0;
		result->found = false;
		result->needed = 0;
		if (window == NULL)
			continue;
		if (look->later != NULL && feature->since >= 0 && entity->delay == 0)
		{
			lo = Min(ra_window_bound(window, look->row->time - 1), place.hi);
			if (ra_window_since(window, &entity->spec, feature->since, lo, place.hi) > lo)
				look->later->resets[lookup] |= UINT64CONST(1) << feature->since;
		}
		at = place;
		if (look->order >= RA_BEFORE_EVENT)
			ra_place_at_event(look, entity, feature, &at);
		if (window->past != 0 && lower[f] < place.window->complete_from &&
			ra_after_restart(entity, feature, &at, 0) == 0)
		{
			LookResult	back = look_at_history(entity, feature, window, &at, note, lower[f],
											   measures ? &measures[feature->measure] : NULL, own,
											   result, &lacking->lack);

			lacking->single = back == LOOK_SINGLE;
			if (back == LOOK_SINGLE)
				back = look_at_single(fs, look, lookup, f, self, lower, result, lacking);
			if (back != LOOK_DONE)
				return back;
			continue;
		}

		/* features often share a lower bound, so search for its position only once */
		if (feature->begin < (int) lengthof(begins) && (known & (1U << feature->begin)))
			lo = begins[feature->begin];
		else
		{
			lo = ra_window_begin(place.window, &entity->spec, feature->begin, lower[f]);
			if (note_edges)
				ra_window_note_begin(window, &entity->spec, feature->begin, lo);
			lo = Min(lo, place.hi);
			if (feature->begin < (int) lengthof(begins))
			{
				begins[feature->begin] = lo;
				known |= 1U << feature->begin;
			}
		}
		if (!look_at_feature(entity, feature, place.window, note_edges,
							 ra_after_restart(entity, feature, &at, lo), at.hi,
							 measures ? &measures[feature->measure] : NULL, own, place.held,
							 result))
			return LOOK_TOO_LARGE;
	}
	return LOOK_DONE;
}

/*
 * Read one feature whose range, from "lower" (exclusive) to the row's position, reaches into the
 * bucketed history.  For "same" and "own", see look_at_feature().
 */
static LookResult
look_at_history(const RaEntity *entity, const RaFeature *feature, RaWindow *window,
				const RaPlace *place, bool note, int64 lower, const RaValue *same,
				const RaValue *own, RaFeatureResult *result, RaLack *lack)
{
	const RaWindowSpec *spec = &entity->spec;
	const RaAggregateKind *kind = &ra_aggregates[feature->function];
	int			m = feature->measure;
	RaAggregate counting;
	RaBegin		begin = {lower, 0};
	bool		any;

	if (feature->last != NULL)
		return ra_last_read(entity, feature, place->window, 0, place->hi, own, result) ? LOOK_DONE
			: LOOK_SINGLE;
	if (feature->since >= 0 &&
		!ra_past_since(window, spec, feature->since, &begin, place->window, note, lack))
		return LOOK_LACKING;
	if (feature->needs_values)
		return look_at_values(entity, feature, window, place, begin, same, own, result, lack);
	if (kind->look == RA_READ_FIRST)
	{
		if (!ra_past_first(window, spec, m, begin, place->window, note, &any, &result->value, lack))
			return LOOK_LACKING;
		if (any)
		{
			result->found = true;
			copy_bytes(entity, feature, result);
			return LOOK_DONE;
		}
	}
	if (kind->look == RA_READ_SAME)
	{
		if (same == NULL)
			return LOOK_TOO_LARGE;
		result->found = same->known;
		if (same->known && !ra_past_same(window, spec, m, begin, place->window, place->hi,
										 same->v.h, note, &any, lack))
			return LOOK_LACKING;
		result->distinct = same->known && any;
		return LOOK_DONE;
	}
	if (kind->look == RA_READ_DISTINCT)
		return ra_past_distinct(window, spec, m, feature->noted, begin, place->window, place->hi,
								own, place->held, note, &result->distinct, lack) ? LOOK_DONE
			: LOOK_LACKING;
	if (!look_at_feature(entity, feature, place->window, note && place->window == window, 0,
						 place->hi, NULL, own, place->held, result))
		return LOOK_TOO_LARGE;
	if (kind->look == RA_READ_SUMMARY)
	{
		if (!ra_past_aggregate(window, spec, m, begin, place->window, kind->want, note,
							   &result->aggregate, &any, lack))
			return LOOK_LACKING;
		return any ? LOOK_DONE : LOOK_TOO_LARGE;
	}
	if (kind->look == RA_READ_LAST && !result->found)
	{
		/*
		 * if a later event passes the filter, it is the last one even if it has no value, so the history is not
		 * needed
		 */
		(void) ra_window_aggregate(place->window, spec, feature->which, 0, place->hi, NULL,
								   RA_WANT_COUNT, &counting);
		if (counting.n > 0)
			return LOOK_DONE;
		if (!ra_past_last(window, spec, m, feature->which, begin, place->window, note,
						  &result->found, &result->value, lack))
			return LOOK_LACKING;
		copy_bytes(entity, feature, result);
	}
	return LOOK_DONE;
}

/* Read a percentile, mode or count_same() from the bucketed history, for look_at_history() */
static LookResult
look_at_values(const RaEntity *entity, const RaFeature *feature, RaWindow *window,
			   const RaPlace *place, RaBegin begin, const RaValue *same, const RaValue *own,
			   RaFeatureResult *result, RaLack *lack)
{
	const RaWindowSpec *spec = &entity->spec;
	RaPastAnswer answer = RA_PAST_KNOWN;
	bool		with_own;

	if (ra_aggregates[feature->function].look == RA_READ_PERCENTILE)
		answer = ra_past_percentile(window, spec, feature->measure, feature->noted, begin,
									place->window, place->hi, own, feature->fraction,
									feature->function == RA_AGG_PERCENTILE_CONT,
									&result->percentile, lack);
	else if (feature->function == RA_AGG_MODE)
	{
		if (entity->measures[feature->measure].several_spellings)
			return LOOK_SINGLE;
		answer = ra_past_mode(window, spec, feature->measure, feature->noted, begin, place->window,
							  place->hi, own, &with_own, (RaValues *) result->bytes, result->room,
							  &result->needed, lack);
		if (answer == RA_PAST_KNOWN)
			take_mode(result, with_own ? own : NULL);
	}
	else if (same == NULL)
		return LOOK_TOO_LARGE;
	else if (same->known)
	{
		answer = ra_past_count_same(window, spec, feature->measure, feature->noted, begin,
									place->window, place->hi, same->v.h, place->held,
									&result->distinct, lack);
		result->found = true;
		result->distinct += own != NULL && own->state != RA_VALUE_NONE;
	}
	if (answer == RA_PAST_UNKNOWN)
		return LOOK_SINGLE;
	return answer == RA_PAST_KNOWN ? LOOK_DONE : LOOK_LACKING;
}

/*
 * Read one feature that needs every event of its range.  The first call returns LOOK_LACKING, so
 * that the caller reads the events into lacking->events.
 */
static LookResult
look_at_single(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup, int f,
			   const RaValue *self, const int64 *lower, RaFeatureResult *result, Lacking *lacking)
{
	const RaFeature *feature = &fs->features[f];
	const RaEntity *entity = &fs->entities[fs->lookups[lookup].entity];
	const RaValue *measures = look->measures[fs->lookups[lookup].entity];
	RaPlace		place;
	uint32		lo;

	if (lacking->events == NULL)
	{
		/* request the events for all such features at once */
		lacking->lack.from = lower[f];
		lacking->lack.to = look->row->time;
		lacking->lack.events = 0;
		for (int g = 0; g < fs->nfeatures; g++)
			if (fs->features[g].lookup == lookup && ra_look_wants(look, g) &&
				(fs->features[g].needs_values || fs->features[g].last != NULL))
				lacking->lack.from = Min(lacking->lack.from, lower[g]);
		return LOOK_LACKING;
	}
	if (!ra_find_place(fs, look, lookup, lacking->events, self != NULL, false, &place))
		return LOOK_AMONG_PEERS;
	if (look->order >= RA_BEFORE_EVENT)
		ra_place_at_event(look, entity, feature, &place);
	lo = Min(ra_window_bound(place.window, lower[f]), place.before);
	if (!look_at_feature(entity, feature, place.window, false,
						 ra_after_restart(entity, feature, &place, lo), place.hi,
						 measures ? &measures[feature->measure] : NULL,
						 self && ra_look_counts_row(look, feature) ? &self[feature->measure] : NULL,
						 place.held, result))
		return LOOK_TOO_LARGE;
	return LOOK_DONE;
}

/*
 * Read one feature over the events [lo, hi), plus the row's own value unless "own" is NULL.
 * own_next means that the window contains the row at index hi.  "same" is the row's value even if
 * the row does not count, or NULL.  Returns false if the window cannot provide the result.
 */
static bool
look_at_feature(const RaEntity *entity, const RaFeature *feature, RaWindow *window, bool note,
				uint32 lo, uint32 hi, const RaValue *same, const RaValue *own, bool own_next,
				RaFeatureResult *result)
{
	const RaWindowSpec *spec = &entity->spec;
	const RaAggregateKind *kind = &ra_aggregates[feature->function];
	int			m = feature->measure;

	switch (kind->look)
	{
		case RA_READ_SUMMARY:
			if (note && (kind->want & (RA_WANT_MIN | RA_WANT_MAX)) &&
				spec->measures[m].kind == RA_MEASURE_INT)
				ra_window_note_extremum(window, spec, m, feature->noted, lo, hi,
										(kind->want & RA_WANT_MAX) != 0);
			return ra_window_aggregate(window, spec, m, lo, hi, own, kind->want,
									   &result->aggregate);
		case RA_READ_DISTINCT:
			if (note)
				ra_window_note_distinct(window, spec, m, feature->noted, lo, hi);
			result->distinct = ra_window_distinct(window, spec, m, lo, hi, own, own_next);
			return true;
		case RA_READ_SAME:
			if (same == NULL)
				return false;
			result->found = same->known;
			if (!same->known)
				return true;
			if (feature->function == RA_AGG_IS_NEW)
				result->distinct = ra_window_same(window, spec, m, lo, hi, same->v.h, own_next, 1);
			else
			{
				if (note)
					result->distinct = ra_window_note_same(window, spec, m, feature->noted, lo, hi,
														   same->v.h, own_next);
				else
					result->distinct = ra_window_count_same(window, spec, m, feature->noted, lo, hi,
															same->v.h, own_next);
				result->distinct += own != NULL && own->state != RA_VALUE_NONE;
			}
			return true;
		case RA_READ_PERCENTILE:
			if (note)
				ra_window_note_percentile(window, spec, m, feature->noted, lo, hi,
										  feature->fraction);
			ra_window_percentile(window, spec, m, feature->noted, lo, hi, own, feature->fraction,
								 feature->function == RA_AGG_PERCENTILE_CONT, &result->percentile);
			return true;
		case RA_READ_VALUES:
			if (entity->measures[m].several_spellings)
			{
				result->needed = ra_window_values(window, spec, m, lo, hi,
												  (RaValues *) result->bytes, result->room);
				take_mode(result, own);
			}
			else
			{
				bool		with_own;

				if (note)
					ra_window_note_mode(window, spec, m, feature->noted, lo, hi);
				result->needed = ra_window_mode(window, spec, m, feature->noted, lo, hi, own,
												&with_own, (RaValues *) result->bytes,
												result->room);
				take_mode(result, with_own ? own : NULL);
			}
			return true;
		case RA_READ_ROWS:
			(void) ra_last_read(entity, feature, window, lo, hi, own, result);
			return true;
		case RA_READ_LAST:
			result->found = ra_window_last(window, spec, m, feature->which, lo, hi, &result->value);
			break;
		case RA_READ_FIRST:
			result->found = ra_window_first(window, spec, m, lo, hi, &result->value);
			if (!result->found && own && own->state != RA_VALUE_NONE)
			{
				result->found = true;
				result->value = *own;
			}
			break;
	}
	copy_bytes(entity, feature, result);
	return true;
}

/* Complete the result for mode.  "own" is the row's value if it can affect the mode, else NULL. */
static void
take_mode(RaFeatureResult *result, const RaValue *own)
{
	result->value.state = RA_VALUE_NONE;
	if (own != NULL)
		result->value = *own;

	/* if the buffer was too small, the window will be read again */
	result->found = result->needed > result->room || ((RaValues *) result->bytes)->n > 0 ||
		result->value.state != RA_VALUE_NONE;
}

/*
 * Copy a value that points into the window, so that it outlives the lock.  If the buffer is too
 * small, only record the size needed.
 */
static void
copy_bytes(const RaEntity *entity, const RaFeature *feature, RaFeatureResult *result)
{
	if (!result->found || entity->measures[feature->measure].value_class != RA_CLASS_BYTES)
		return;
	result->needed = result->value.len;
	if (result->needed <= result->room)
		memcpy(result->bytes, result->value.v.p, result->value.len);
}
