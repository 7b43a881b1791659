/*
 * session_windows.c
 *	  Computes the features and score of a row in a user's session.
 *
 * Sessions read the windows that the worker maintains, and never add windows to the cache.  A
 * window that is not cached, or does not reach back far enough, is read from the table and kept for
 * this call or for the transaction (features/overlay/xact_cache.h).  The current row counts with
 * the values passed in, whether or not it is stored.  Where the order of arrival is unknown, all
 * events with the row's time count.
 *
 * For a row that is about to be stored, recent commits that the worker has not applied yet are
 * added (features/overlay/unapplied.h); cache_trust.c decides whether that is enough.  If the row
 * arrives out of order, later_windows.c scores it again.
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/pg_type.h"
#include "utils/builtins.h"
#include "utils/fmgrprotos.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "features/cache/cache.h"
#include "features/compute/equal_times.h"
#include "features/compute/look.h"
#include "features/compute/shared.h"
#include "features/eval/identity.h"
#include "features/overlay/open_rows.h"
#include "features/overlay/outdated.h"
#include "features/overlay/replay.h"
#include "features/overlay/unapplied.h"
#include "features/overlay/xact_cache.h"
#include "rules/newrow/assumed.h"
#include "rules/newrow/cache_trust.h"
#include "rules/newrow/highest.h"
#include "rules/newrow/later_windows.h"
#include "rules/newrow/lazy.h"
#include "rules/newrow/moved.h"
#include "rules/newrow/outcomes.h"
#include "rules/newrow/owners.h"
#include "rules/newrow/raised.h"
#include "rules/newrow/session_windows.h"

/* Private data of the RaWindowMethods */
typedef struct Making
{
	RaFeatureSet *fs;
	RaReading  *reading;
	bool	   *wide;			/* by lookup: true if the numbers did not fit a window; or NULL */
	bool		charged;		/* true if the last score counts, and was not excused */
	bool		may_fit;		/* true if some way for concurrent transactions to end
								 * lets the row through */
	int64		recent;			/* the latest time as of which delayed features are computed */
	RaCacheTrust trust;			/* zero unless the row is about to be stored */
	const RaKnownFeatures *shared;	/* for such a row, from the owners; NULL until asked */
	const RaNewRow *consulted;	/* that row, once the owners have been asked; else NULL */
	HTAB	   *assumed;		/* see RaQuestion */
} Making;

const RaOwnerHooks *ra_owner_hooks = NULL;

/* The instances of the rule set used last */
static RaRuleSet *known_rs = NULL;
static uint64 known_generation = 0;
static RaInstance *known_instances = NULL;

static RaWindowAccess begin_look(RaRuleSet *rs, const RaRow *row, const RaEntityId *lookups,
								 Making *making);
static void choose_sources(RaFeatureSet *fs, RaWindowAccess *look, RaNewRow *new);
static void find_worst_outcome(RaRuleSet *rs, RaWindowAccess *look, RaNewRow *new, RaScore *score);
static void try_outcome(RaRuleSet *rs, RaWindowAccess look, RaNewRow *new, RaScore *score);
static bool seeks_fit(const Making *making, const RaNewRow *new);
static const RaKnownFeatures *ask_owners(const RaWindowAccess *look);
static void consult_owners(RaFeatureSet *fs, RaWindowAccess *look, RaNewRow *new);
static void note_uncounted(const RaRuleSet *rs, const RaRecent *recent, RaAnswer *answer);
static void watch_windows(const RaFeatureSet *fs, const RaWindowAccess *look, const bool *used);
static void measure_new(RaFeatureSet *fs, RaWindowAccess *look, RaNewRow *new);
static void prefetch(const RaFeatureSet *fs, const RaWindowAccess *look);
static int64 recent_until(const RaFeatureSet *fs, int64 time, pg_tz *zone);
static int64 event_time(const RaFeatureSet *fs, TimestampTz time, pg_tz *zone);
static Snapshot latest_snapshot(const RaWindowAccess *look);
static RaWindow *load_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							 int64 needed);
static RaWindow *begin_window(const RaWindowAccess *look, int lookup, int64 needed);
static RaRebuild start_from_cache(const RaWindowAccess *look, int lookup, int64 needed);
static RaWindow *read_window(const RaWindowAccess *look, int lookup, RaRebuild rebuild, int64 upper);
static RaWindow *load_range(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, RaLack *lack,
							bool borrow);
static const RaInstance *find_instances(RaRuleSet *rs);

static const RaWindowMethods methods = {
	.load = load_window,
	.load_range = load_range,
	.snapshot = latest_snapshot
};


void
ra_reading_try(RaReading *reading)
{
	if (reading->trying)
		return;
	ra_trial_begin(&reading->trial);
	reading->trial.cxt = reading->cxt;
	reading->trying = true;
}

void
ra_session_assess(RaRuleSet *rs, RaRow *row, RaReading *reading, RaScore *score)
{
	RaFeatureSet *fs = &rs->fs;
	Making		making = {fs, reading};
	RaEntityId *lookups = palloc(Max(fs->nlookups, 1) * sizeof(RaEntityId));
	RaWindowAccess look = begin_look(rs, row, lookups, &making);
	RaEntityId *ids;

	ra_placement_begin(fs, RA_FOR_ANY_ROW);
	ra_measure_entities(fs, row, &ids, &look.measures);
	ra_idle_reset(rs, NULL);
	look.ids = ids;
	for (int l = 0; l < fs->nlookups; l++)
		lookups[l] = ra_look_lookup_id(fs, &look, l);

	score->fired = palloc(Max(rs->nrules, 1) * sizeof(int));
	look.known = ask_owners(&look);
	ra_features_compute(fs, &look, ra_feature_results(fs));
	ra_score_rules(rs, score);
}

void
ra_session_answer(RaRuleSet *rs, RaRow *row, RaNewRow *new, RaReading *reading, RaScore *score)
{
	RaFeatureSet *fs = &rs->fs;
	Making		making = {fs, reading};
	RaEntityId *lookups = palloc(Max(fs->nlookups, 1) * sizeof(RaEntityId));
	RaWindowAccess look = begin_look(rs, row, lookups, &making);

	look.hints = true;
	ra_placement_begin(fs, RA_FOR_OWN_ROW);
	measure_new(fs, &look, new);
	ra_idle_select(rs, row, new);
	look.ids = new->answer->ids;
	for (int l = 0; l < fs->nlookups; l++)
		lookups[l] = ra_look_lookup_id(fs, &look, l);

	score->fired = palloc(Max(rs->nrules, 1) * sizeof(int));
	find_worst_outcome(rs, &look, new, score);
	new->answer->shared.decisive = new->answer->shared.reserving != NIL &&
		score->decision == RA_DENY && making.may_fit;
}

void
ra_session_lookup(RaRuleSet *rs, RaRow *row, const RaQuestion *question, RaReading *reading,
				  int l, uint64 left_out)
{
	RaFeatureSet *fs = &rs->fs;
	int			e = fs->lookups[l].entity;
	RaEntity   *entity = &fs->entities[e];
	Making		making = {fs, reading};
	RaEntityId *lookups = palloc0(fs->nlookups * sizeof(RaEntityId));
	RaWindowAccess look = begin_look(rs, row, lookups, &making);
	RaQuestion	unmarked = *question;
	RaAnswer	answer = {0};
	RaNewRow	new = {&unmarked, &answer, {.open_too = question->pending}};

	unmarked.marked = NULL;
	look.ids = answer.ids = palloc0(fs->nentities * sizeof(RaEntityId));
	look.measures = (RaValue **) palloc0(fs->nentities * sizeof(RaValue *));
	answer.own_measures = (RaValue **) palloc0(fs->nentities * sizeof(RaValue *));
	answer.measures = answer.own_measures;
	answer.effects = palloc0(fs->nentities * sizeof(RaEffect));

	/* drop the snapshot: changes are collected again below, and the snapshot must be taken after that */
	if (reading->snapshot != NULL)
		UnregisterSnapshotFromOwner(reading->snapshot, reading->owner);
	reading->snapshot = NULL;

	ra_row_store(fs, row);
	fs->busy_lookup = l;
	lookups[l] = ra_entity_id(fs, &fs->lookups[l].columns, row);
	answer.ids[e] = fs->lookups[l].own ? lookups[l] : ra_own_id(fs, entity, row, false);
	answer.measures[e] = palloc(Max(entity->spec.nmeasures, 1) * sizeof(RaValue));
	PG_TRY();
	{
		entity->left_out = left_out;
		if (ra_measure_row(fs, entity, answer.measures[e]))
			look.measures[e] = answer.measures[e];

		/* include all measures while choose_sources() runs, since it can record earlier rows for other sessions */
		entity->left_out = 0;
		choose_sources(fs, &look, &new);

		entity->left_out = left_out;
		ra_lookup_compute(fs, &look, l, ra_feature_results(fs));
	}
	PG_FINALLY();
	{
		entity->left_out = 0;
	}
	PG_END_TRY();
	ra_row_store(fs, row);
}

void
ra_session_refused(RaRuleSet *rs, RaRow *row, RaReading *reading)
{
	RaFeatureSet *fs = &rs->fs;
	Making		making = {fs, reading};
	RaEntityId *lookups = palloc(Max(fs->nlookups, 1) * sizeof(RaEntityId));
	RaWindowAccess look = begin_look(rs, row, lookups, &making);
	RaEntityId *ids;

	/* the row is in the windows of refused rows by now, and must be recognized there */
	ra_measure_entities(fs, row, &ids, &look.measures);
	for (int e = 0; e < fs->nentities; e++)
	{
		if (fs->entities[e].counts == RA_COUNTS_REFUSED)
			ids[e] = ra_own_id(fs, &fs->entities[e], row, true);
	}
	look.ids = ids;
	for (int l = 0; l < fs->nlookups; l++)
		lookups[l] = ra_entity_id(fs, &fs->lookups[l].columns, row);
	look.known = ask_owners(&look);
	ra_features_compute(fs, &look, ra_feature_results(fs));
}

/* Set up the access to a row's windows.  The caller fills in "lookups", and the row's measures. */
static RaWindowAccess
begin_look(RaRuleSet *rs, const RaRow *row, const RaEntityId *lookups, Making *making)
{
	return (RaWindowAccess) {
		.methods = &methods,
		.arg = making,
		.row = row,
		.lookups = lookups,
		.instances = find_instances(rs)
	};
}

/*
 * Get the features of shared entities from their owners.  The rest are read from all nodes later.
 */
static const RaKnownFeatures *
ask_owners(const RaWindowAccess *look)
{
	const Making *making = look->arg;
	RaFeatureSet *fs = making->fs;
	RaKnownFeatures *known;
	List	   *requests = NIL;

	if (!ra_has_shared(fs))
		return NULL;
	known = ra_known_features(fs);
	for (int l = 0; l < fs->nlookups; l++)
	{
		if (fs->entities[fs->lookups[l].entity].shared && look->lookups[l].present)
			requests = lappend(requests, ra_make_request(RA_SCORE_OTHER, look->row, l, known));
	}
	if (requests != NIL)
	{
		fs->busy_lookup = ((RaRequest *) linitial(requests))->lookup;
		ra_ask_owners_hook(fs, requests, RA_ASK_ON_DEMAND);
		fs->busy_lookup = -1;
	}
	ra_row_store(fs, look->row);
	return known;
}

/* Get a new row's features of shared entities from their owners, which are asked once for all outcomes */
static void
consult_owners(RaFeatureSet *fs, RaWindowAccess *look, RaNewRow *new)
{
	Making	   *making = look->arg;
	int			busy = fs->busy_lookup;

	if (making->shared == NULL)
	{
		for (int l = 0; l < fs->nlookups; l++)
			fs->busy_lookup = fs->entities[fs->lookups[l].entity].shared ? l : fs->busy_lookup;
		making->shared = ra_owner_hooks->consult(fs, look, new, &making->trust);
		making->consulted = new;
		fs->busy_lookup = busy;
		ra_row_store(fs, look->row);
	}
	look->known = making->shared;
	for (int l = 0; l < fs->nlookups && new->outcome.open_too; l++)
	{
		if (making->shared->open[l].has_open)
			ra_add_uncertainty(fs, new, fs->lookups[l].entity, &making->shared->open[l],
							   &making->trust);
	}
}

/*
 * Score a row that is about to be stored.  If its windows have uncommitted rows, it gets the
 * highest score of their possible outcomes (outcomes.c).  Scoring stops at the first denial, except
 * as seeks_fit() says.
 */
static void
find_worst_outcome(RaRuleSet *rs, RaWindowAccess *look, RaNewRow *new, RaScore *score)
{
	Making	   *making = look->arg;
	RaReading  *reading = making->reading;
	RaHighest	highest = {0};
	RaOutcomes	outcomes;

	prefetch(&rs->fs, look);
	if (new->question->pending)
		ra_recent_require_prepared(rs->fs.stream_id, true);
	new->answer->adds_nothing = new->question->check_move && !ra_move_adds(rs, look, new);
	new->answer->excused = false;
	try_outcome(rs, *look, new, score);
	if (making->trust.uncertain == NULL ||
		(making->charged && score->decision == RA_DENY && !seeks_fit(making, new)))
		return;

	if (making->charged)
		ra_highest_note(&highest, rs, score);
	outcomes = ra_outcomes(rs, &making->trust);
	for (;;)
	{
		bool		denied = highest.rank >= ra_rank(RA_DENY, 0);

		if ((denied && !seeks_fit(making, new)) ||
			!ra_outcomes_next(&outcomes, new->answer->excused, denied, &new->outcome))
			break;

		/* drop the snapshot: changes are collected again below, and the snapshot must be taken after that */
		if (reading->snapshot != NULL)
			UnregisterSnapshotFromOwner(reading->snapshot, reading->owner);
		reading->snapshot = NULL;
		try_outcome(rs, *look, new, score);

		/* keep the first denial, as on one server */
		if (!denied && making->charged &&
			(highest.values.datums == NULL || ra_score_rank(score) > highest.rank))
			ra_highest_note(&highest, rs, score);
	}
	ra_highest_restore(&highest, rs, score);
}

/*
 * Are further outcomes still needed once the row is denied?  Rows that an owner counts as open may
 * have been committed or rolled back a moment ago.  If the row passes in any outcome, the screen
 * has the owners brought up to date, and scores it again.
 */
static bool
seeks_fit(const Making *making, const RaNewRow *new)
{
	return new->answer->shared.reserving != NIL && !making->may_fit;
}

/* Note if the decision may depend on uncommitted rows that cannot be counted.  "recent" is by lookup. */
static void
note_uncounted(const RaRuleSet *rs, const RaRecent *recent, RaAnswer *answer)
{
	for (int l = 0; l < rs->fs.nlookups; l++)
	{
		if (!TransactionIdIsValid(recent[l].uncounted))
			continue;
		for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
		{
			if (ra_rule_weight(rule) <= 0 || !bms_is_member(l, rule->lookups))
				continue;
			answer->open_missing = true;
			answer->uncounted = recent[l].uncounted;
		}
	}
}

/* Decide where the windows of a new row come from: the cache, the table or their owners */
static void
choose_sources(RaFeatureSet *fs, RaWindowAccess *look, RaNewRow *new)
{
	Making	   *making = look->arg;

	making->assumed = new->question->assumed;
	making->trust = ra_cache_trust(fs, look->row, new, look->instances, look->lookups);
	making->wide = palloc0(Max(fs->nlookups, 1) * sizeof(bool));
	look->instances = making->trust.instances;
	look->recent = making->trust.recent;
	look->replaced = new->question->replaced;
	if (ra_has_shared(fs))
		consult_owners(fs, look, new);
}

/* Score the row for new->outcome: choose the sources of the windows, then try its own time and later ones */
static void
try_outcome(RaRuleSet *rs, RaWindowAccess look, RaNewRow *new, RaScore *score)
{
	RaFeatureSet *fs = &rs->fs;
	Making	   *making = look.arg;
	int			n = Max(fs->nlookups, 1);
	int64		recent = recent_until(fs, look.row->time, new->question->zone);
	RaLaterEvents later = {.until = new->question->later_too ? PG_INT64_MAX - 1 : recent};

	making->recent = recent;
	if (later.until > look.row->time)
	{
		later.windows = palloc0(n * sizeof(RaWindow *));
		later.resets = palloc0(n * sizeof(uint64));
		later.next = palloc(n * sizeof(int64));
		for (int l = 0; l < fs->nlookups; l++)
			later.next[l] = PG_INT64_MAX;
		look.later = &later;
	}

	/* an older snapshot would miss a row that commits before the changes are collected */
	Assert(making->reading->snapshot == NULL);
	choose_sources(fs, &look, new);
	note_uncounted(rs, making->trust.recent, new->answer);
	new->outcome.may_excuse = new->outcome.as_committed ||
		list_length(making->trust.writers) <= RA_MAX_WRITERS;

	ra_run_rules_lazily(rs, &look, new, score);
	making->charged = true;
	if (look.later != NULL)
	{
		bool		excused = making->trust.uncertain != NULL && !new->outcome.as_committed &&
			new->outcome.may_excuse && ra_improves_own_window(rs, &look, new, score);

		new->answer->excused |= excused;
		making->charged = ra_walk_later_windows(rs, &look, new, recent, excused, score);
	}

	/* drop the basis if several outcomes or times were scored: the worker knows only one, and could not confirm it */
	if (making->trust.uncertain != NULL || new->outcome.least != NULL ||
		new->outcome.as_committed ||
		later.exact != NULL)
		new->answer->basis = NULL;
	if (new->answer->basis != NULL)
		watch_windows(fs, &look, new->answer->used);

	/* a combination that the owner has failed to answer must not put a denial in doubt */
	making->may_fit |= score->decision != RA_DENY &&
		!(new->outcome.as_committed && ra_missing_nodes(fs) != NULL);
}

/* Register the windows that were used, so that a concurrent change of them hurries the worker */
static void
watch_windows(const RaFeatureSet *fs, const RaWindowAccess *look, const bool *used)
{
	for (int l = 0; l < fs->nlookups; l++)
	{
		const RaLookup *lookup = &fs->lookups[l];
		const RaEntity *entity = &fs->entities[lookup->entity];
		bool		any = false;

		for (int i = 0; i < lookup->nfeatures; i++)
			any |= used[lookup->features[i]];

		/* any row may be part of a chain of transfers */
		if (any && entity->hops != NULL)
			ra_recent_watch(entity, look->lookups[l].hash, &(RaRecent) {.unknown = true});
		else if (any && entity->source == NULL && entity->delay == 0 && look->lookups[l].present)
			ra_recent_watch(entity, look->lookups[l].hash, &look->recent[l]);
	}
}

/* Compute what the row adds to each entity's windows, compared with the row that it replaces */
static void
measure_new(RaFeatureSet *fs, RaWindowAccess *look, RaNewRow *new)
{
	const RaRow *old = new->question->replaced;
	bool		same_time = old != NULL && old->timed && old->time == look->row->time &&
		!new->question->as_new;
	RaEntityId *old_ids = NULL;
	RaValue   **old_measures = NULL;

	if (same_time)
		ra_measure_entities_wide(fs, old, &old_ids, &old_measures);
	ra_measure_entities_wide(fs, look->row, &new->answer->ids, &new->answer->own_measures);
	new->answer->measures = new->answer->own_measures;
	if (new->question->marked != NULL)
	{
		RaEntityId *unused;

		ra_measure_entities_wide(fs, new->question->marked, &unused, &new->answer->measures);
		ra_row_store(fs, look->row);
	}
	new->answer->effects = palloc(Max(fs->nentities, 1) * sizeof(RaEffect));
	new->answer->before = old_measures;
	look->measures = palloc(Max(fs->nentities, 1) * sizeof(RaValue *));
	for (int i = 0; i < fs->nentities; i++)
	{
		const RaEntity *entity = &fs->entities[i];
		bool		stays = same_time && old_ids[i].present &&
			memcmp(&old_ids[i].hash, &new->answer->ids[i].hash, sizeof(RaEntityHash)) == 0;

		new->answer->effects[i] = ra_effect(entity, new->answer->measures[i],
											stays ? old_measures[i] : NULL);
		look->measures[i] = ra_new_row_fits(fs, new, i) ? new->answer->own_measures[i] : NULL;
		if (same_time && !stays && (old_ids[i].present || new->answer->ids[i].present))
			new->answer->before = NULL;
		if (stays && !ra_values_fit(entity, old_measures[i]))
			old_measures[i] = NULL;
	}
}

/* Start prefetching cache entries, which the worker has probably just written on another CPU */
static void
prefetch(const RaFeatureSet *fs, const RaWindowAccess *look)
{
	for (int l = 0; l < fs->nlookups; l++)
	{
		int			entity = fs->lookups[l].entity;

		if (!look->lookups[l].present)
			continue;
		ra_cache_prefetch_chain(look->instances[entity], look->lookups[l].hash);
		ra_recent_prefetch(&fs->entities[entity], look->lookups[l].hash);
	}
}

/*
 * Return the latest event time of rows that may have overtaken this one.  If the row's time lies between the start of
 * the transaction and now, rows may have been stamped in the meantime, so that is the present.  Otherwise it is the
 * row's own time.
 */
static int64
recent_until(const RaFeatureSet *fs, int64 time, pg_tz *zone)
{
	pg_tz *zones[] = {NULL, zone};

	for (int z = 0; z < lengthof(zones); z++)
	{
		int64		now = event_time(fs, GetCurrentTimestamp(), zones[z]);

		if (time <= now &&
			time >= event_time(fs, GetCurrentTransactionStartTimestamp(), zones[z]))
			return now;
	}
	return time;
}

/*
 * Convert a time to the value that the event time column would store: rounded to its precision and,
 * if the column has no time zone and "zone" is not NULL, as local time in that zone.
 */
static int64
event_time(const RaFeatureSet *fs, TimestampTz time, pg_tz *zone)
{
	Form_pg_attribute att = TupleDescAttr(fs->row->tts_tupleDescriptor, fs->time_attno - 1);
	int32		typmod = att->atttypmod;
	Datum		value;
	int64		result;

	if (att->atttypid == TIMESTAMPTZOID && typmod < 0)
		return time;
	(void) getBaseTypeAndTypmod(att->atttypid, &typmod);
	value = DirectFunctionCall2(timestamptz_scale, TimestampTzGetDatum(time),
								Int32GetDatum(typmod));
	if (zone != NULL && fs->time_type != TIMESTAMPTZOID)
		value = DirectFunctionCall2(timestamptz_zone,
									CStringGetTextDatum(pg_get_timezone_name(zone)),
									value);
	if (fs->time_type == DATEOID)
		value = DirectFunctionCall1(timestamp_date, value);
	return ra_time_value(fs, value, &result) ? result : time;
}

/*
 * Return the snapshot for reading the table.  For a new row it sees everything committed so far and
 * all changes of our transaction.  It is registered with the caller's resource owner, because a
 * failing rule rolls back the current subtransaction.
 */
static Snapshot
latest_snapshot(const RaWindowAccess *look)
{
	Making	   *making = look->arg;

	ra_reading_try(making->reading);
	if (making->reading->snapshot == NULL)
	{
		CommandCounterIncrement();
		making->reading->snapshot = RegisterSnapshotOnOwner(GetLatestSnapshot(),
															making->reading->owner);
	}
	return making->reading->snapshot;
}

/*
 * Return a private window, for this call or for the transaction.  The current row is left out, so
 * its stored position is irrelevant: all other events of its time precede it.
 */
static RaWindow *
load_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, int64 needed)
{
	const Making *making = look->arg;
	const RaRecent *recent = making->trust.recent != NULL ? &making->trust.recent[lookup] : NULL;
	RaWindow   *kept = making->trust.kept != NULL ? making->trust.kept[lookup] : NULL;
	RaEntity   *entity = &fs->entities[fs->lookups[lookup].entity];
	const RaRow *row = look->row;
	bool		keep = recent != NULL && recent->own > 0 && recent->statements == NIL &&
		!TransactionIdIsValid(recent->uncounted) && !recent->others_outdate && !recent->partly_valid &&
		look->replaced == NULL && entity->left_out == 0 &&
		(look->instances[fs->lookups[lookup].entity].serial != 0 || making->trust.all_noted);
	int64		upper = ra_look_upper(look, entity);
	RaWindow   *window;

	/* a kept window misses other nodes' new rows, so it cannot hold a limit on a shared entity */
	if (entity->shared && making->consulted != NULL && making->consulted->question->reserves &&
		!making->consulted->answer->shared.unguarded)
		keep = false;
	else if (kept != NULL)
		return kept;
	if (making->wide != NULL && making->wide[lookup])
		return NULL;
	if (recent != NULL && !recent->unknown && (window = begin_window(look, lookup, needed)) != NULL)
		return window;

	/* cover a wider range, since the next row may have an earlier or later time */
	if (keep)
		needed = ra_time_before(ra_time_before(row->time, entity->max_span), entity->max_span);
	else if (entity->delay > 0)
		upper = Min(upper, ra_time_before(Max(row->time, making->recent), entity->delay));
	window = read_window(look, lookup, start_from_cache(look, lookup, needed),
						 keep ? PG_INT64_MAX - 1 : upper);
	if (window != NULL && recent != NULL)
		window = ra_open_rows_add(window, entity, recent);
	if (window == NULL)
	{
		if (making->wide != NULL)
			making->wide[lookup] = true;
		return NULL;
	}
	if (ra_remove_own_row(fs, look, lookup, window) || !keep || ra_missing_nodes(fs) != NULL ||
		ra_values_incomplete)
		return window;
	ra_kept_keep(entity, look->lookups[lookup].hash, recent, window, making->reading->level);

	/* it also serves the later times at which this row is scored */
	if (making->trust.kept != NULL)
		making->trust.kept[lookup] = window;
	return window;
}

/*
 * If the cache knows that an entity has no rows from "needed" on, return a window of only its
 * unapplied changes.  Otherwise return NULL.
 */
static RaWindow *
begin_window(const RaWindowAccess *look, int lookup, int64 needed)
{
	RaFeatureSet *fs = ((const Making *) look->arg)->fs;
	int			e = fs->lookups[lookup].entity;
	RaWindow   *window;

	if (ra_cache_empty_since(look->instances[e], look->lookups[lookup].hash) > needed)
		return NULL;
	window = ra_overlay_replay(ra_window_empty(&fs->entities[e].spec, needed), &fs->entities[e],
							   &look->recent[lookup], look->row->time);
	if (window != NULL)
		(void) ra_remove_own_row(fs, look, lookup, window);
	return window;
}

/* Return what has to be read for a window: all from "needed" on, or the rest of the cached one */
static RaRebuild
start_from_cache(const RaWindowAccess *look, int lookup, int64 needed)
{
	const Making *making = look->arg;
	int			e = making->fs->lookups[lookup].entity;
	const RaEntity *entity = &making->fs->entities[e];
	RaRebuild	rest = {0};

	if (look->recent != NULL && look->recent[lookup].partly_valid)
		rest.window = ra_outdated_valid_part(entity, look->instances[e], look->lookups[lookup].hash,
											 &look->recent[lookup], needed, &rest.lower);

	/* a late row that falls into a bucket needs single events; see look_at() */
	if (rest.window == NULL ||
		(rest.window->past != 0 && entity->delay == 0 &&
		 look->row->time <= rest.window->complete_from))
		return (RaRebuild) {.lower = needed};
	return rest;
}

/*
 * Read a window from the table, without the row that is being replaced.  Returns NULL if the
 * numbers do not fit a window.
 */
static RaWindow *
read_window(const RaWindowAccess *look, int lookup, RaRebuild rebuild, int64 upper)
{
	RaFeatureSet *fs = ((const Making *) look->arg)->fs;
	Snapshot	snapshot = latest_snapshot(look);	/* begins the trial, which must enclose the
													 * settings */
	int			level = fs->nature.by_settings ? ra_settings_enter() : -1;
	RaWindow   *window = ra_look_read(fs, look, lookup, &rebuild, upper, snapshot, NULL);

	ra_settings_leave(level);
	((const Making *) look->arg)->reading->missed_cache = true;
	if (((const Making *) look->arg)->assumed != NULL)
		window = ra_assumed_add(((const Making *) look->arg)->assumed, window, &fs->entities[fs->lookups[lookup].entity],
								look->lookups[lookup].hash);
	if (window != NULL && look->replaced != NULL && look->replaced->timed)
		(void) ra_window_remove(window, &fs->entities[fs->lookups[lookup].entity].spec,
								look->replaced->time, look->replaced->key);
	return window;
}

/* Read events that a window holds only as aggregates, with the uncommitted rows among them */
static RaWindow *
load_range(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, RaLack *lack, bool borrow)
{
	RaRebuild	bucket = {.lower = lack->from, .events = lack->events};
	RaWindow   *events = read_window(look, lookup, bucket, lack->to);

	return events == NULL || look->recent == NULL ? events :
		ra_open_rows_add_range(events, &fs->entities[fs->lookups[lookup].entity],
							   &look->recent[lookup], lack);
}

void
ra_session_windows_forget(void)
{
	known_rs = NULL;
}

/* The instances that the worker maintains, looked up once per rule set */
static const RaInstance *
find_instances(RaRuleSet *rs)
{
	if (known_rs != rs || known_generation != ra_config_generation)
	{
		if (known_instances)
			pfree(known_instances);
		known_instances = MemoryContextAllocZero(TopMemoryContext,
												 Max(rs->fs.nentities, 1) * sizeof(RaInstance));
		known_rs = rs;
		known_generation = ra_config_generation;
	}
	for (int i = 0; i < rs->fs.nentities; i++)
		if (!ra_cache_instance_live(known_instances[i]))
			known_instances[i] = ra_cache_find_instance(rs->fs.entities[i].layout_hash);
	return known_instances;
}
