/*
 * waited.c
 *	  Scores an event with the rules that wait, as of the end of their wait.
 *
 * Windows end at the event's time plus the wait.  In them the event is a stored row like any other,
 * except for hops() and for features that leave out the current event.  Conditions and references
 * still see the event's own time.
 *
 * A window that is as long as the wait begins exactly at the event.  It includes the other rows of
 * that time, since a follow-up in the event's transaction has it, but never the event itself.
 *
 * If no rule has the wait, it is the age of a row that rescan() reviews.  Then the rules without a
 * wait are evaluated as of that time.
 */
#include "postgres.h"

#include "executor/executor.h"
#include "utils/snapmgr.h"

#include "features/compute/equal_times.h"
#include "features/eval/identity.h"
#include "features/eval/trial.h"
#include "rules/score/waited.h"

/* Private data of the RaWindowMethods */
typedef struct Looking
{
	RaFeatureSet *fs;
	const RaWaited *how;
	const RaRow *row;			/* with its own time */
	int64		wait;
	const RaEntityId *ids;		/* by entity: the windows that the row is in */
} Looking;

static bool *wanted_features(const RaRuleSet *rs, int64 wait, bool all);
static void compute_features(RaFeatureSet *fs, const RaWindowAccess *look, const bool *wanted);
static void compute_part(const RaWindowAccess *look, int l, const bool *wanted, bool without_event,
						 RaFeatureResult *results);
static void choose_windows(RaWindowAccess *look, int l, bool without_event);
static void begin_nested(RaWindowAccess *look, int feature);
static void limit_first_seen(RaWindowAccess *look, int l);
static bool must_leave_out(const RaWindowAccess *look, const RaFeature *feature);
static bool holds_event(const RaWindowAccess *look, int l);
static bool is_alone(const Looking *looking, int entity);
static RaWindow *load_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							 int64 needed);

static const RaWindowMethods methods = {.load = load_window, .begin_nested = begin_nested};


int64
ra_next_wait(const RaRuleSet *rs, int64 after)
{
	for (int i = 0; i < rs->nstages; i++)
	{
		if (rs->stages[i] > after)
			return rs->stages[i];
	}
	return 0;
}

void
ra_score_waited(RaRuleSet *rs, const RaRow *row, int64 wait, const RaWaited *how, RaScore *score)
{
	RaFeatureSet *fs = &rs->fs;
	Size		n = fs->nfeatures + 1;
	RaEntityId *lookups = palloc(n * sizeof(RaEntityId));
	int64		rules_wait = ra_next_wait(rs, wait - 1) == wait ? wait : 0;
	bool	   *wanted = wanted_features(rs, rules_wait, how->all_features);
	Looking		looking = {fs, how, row, wait};
	RaEntityId *ids;
	RaRow		later = *row;
	RaWindowAccess look = {
		.methods = &methods,
		.arg = &looking,
		.row = &later,
		.lookups = lookups,
		.snapshot = how->snapshot,
		.sources = how->sources
	};

	later.time = Min(row->time, PG_INT64_MAX - 1 - wait) + wait;
	ra_measure_entities(fs, row, &ids, &look.measures);
	looking.ids = ids;
	for (int l = 0; l < fs->nlookups; l++)
		lookups[l] = ra_entity_id(fs, &fs->lookups[l].columns, row);

	ExecStoreAllNullTuple(fs->values);
	compute_features(fs, &look, wanted);
	ra_score_wait(rs, rules_wait, score);
	score->wait = wait;
	if (!ra_is_alert(score->decision))
		return;

	/* compute the remaining features, since an alert shows all of them */
	for (int f = 0; f < fs->nfeatures; f++)
		wanted[f] = !wanted[f];
	compute_features(fs, &look, wanted);
}

/* Return, by feature, whether the rules with this wait may read it */
static bool *
wanted_features(const RaRuleSet *rs, int64 wait, bool all)
{
	bool	   *wanted = memset(palloc(rs->fs.nfeatures + 1), all || rs->nmodels > 0,
								rs->fs.nfeatures);

	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		for (int f = -1; rule->wait == wait && (f = bms_next_member(rule->features, f)) >= 0;)
			wanted[f] = true;
	}
	return wanted;
}

/* Compute the wanted features, lookup by lookup */
static void
compute_features(RaFeatureSet *fs, const RaWindowAccess *look, const bool *wanted)
{
	RaFeatureResult *results = ra_feature_results(fs);

	for (int l = 0; l < fs->nlookups; l++)
	{
		compute_part(look, l, wanted, false, results);
		compute_part(look, l, wanted, true, results);
	}
	ra_row_store(fs, look->row);
}

/* Compute the wanted features of a lookup that need its window without the event, or the others */
static void
compute_part(const RaWindowAccess *look, int l, const bool *wanted, bool without_event,
			 RaFeatureResult *results)
{
	RaFeatureSet *fs = ((const Looking *) look->arg)->fs;
	const RaLookup *lookup = &fs->lookups[l];
	bool	   *only = palloc0(fs->nfeatures);
	RaWindowAccess part = *look;
	bool		any = false;

	for (int i = 0; i < lookup->nfeatures; i++)
	{
		int			f = lookup->features[i];

		if (wanted[f] && must_leave_out(look, &fs->features[f]) == without_event)
			any = only[f] = only[fs->features[f].answer] = true;
	}
	if (!any)
		return;
	part.only = only;
	choose_windows(&part, l, without_event);
	if (without_event)
		limit_first_seen(&part, l);
	ra_lookup_compute(fs, &part, l, results);
}

/*
 * Choose the windows for features of a lookup.  Cached ones contain the event, so they serve only
 * features that count it or that can begin after its time.
 */
static void
choose_windows(RaWindowAccess *look, int l, bool without_event)
{
	const Looking *looking = look->arg;

	look->closed_at = without_event || !holds_event(look, l) ? &looking->row->time : NULL;
	look->replaced = without_event ? looking->row : NULL;
	look->instances = without_event ? NULL : looking->how->instances;
}

/* Choose the windows for a nested feature.  Whether the event counts for it does not depend on the outer feature. */
static void
begin_nested(RaWindowAccess *look, int feature)
{
	const RaFeatureSet *fs = ((const Looking *) look->arg)->fs;
	bool		without_event = must_leave_out(look, &fs->features[feature]);

	choose_windows(look, fs->features[feature].lookup, without_event);
	if (without_event)
		limit_first_seen(look, fs->features[feature].lookup);
}

/*
 * For first_seen() without the event, read the event's own window as of the event's time.  The feature tells whether
 * the entity was known before the event, and a row that follows must not change that.
 */
static void
limit_first_seen(RaWindowAccess *look, int l)
{
	const Looking *looking = look->arg;
	int			entity = looking->fs->lookups[l].entity;

	if (looking->fs->entities[entity].spec.earliest > 0 && holds_event(look, l))
		look->row = looking->row;
}

/* May the event lie in the window of a feature that it does not count for? */
static bool
must_leave_out(const RaWindowAccess *look, const RaFeature *feature)
{
	const Looking *looking = look->arg;
	int			entity = looking->fs->lookups[feature->lookup].entity;
	int64		end = look->row->time - looking->fs->entities[entity].delay;
	int64		lower = ra_feature_lower(feature, look->row, end);

	if (feature->function == RA_AGG_HOPS)
		return true;
	if (lower == looking->row->time && feature->zone == NULL)
		return holds_event(look, feature->lookup) && !is_alone(looking, entity);
	return (!feature->include_current || feature->function == RA_AGG_LAG ||
			feature->function == RA_AGG_IS_NEW) &&
		looking->ids[entity].present && lower < looking->row->time;
}

/* Does the lookup select a window that the event belongs to? */
static bool
holds_event(const RaWindowAccess *look, int l)
{
	const Looking *looking = look->arg;
	int			entity = looking->fs->lookups[l].entity;

	return ra_entity_has_windows(&looking->fs->entities[entity]) && look->lookups[l].present &&
		looking->ids[entity].present &&
		ra_same_entity(look->lookups[l].hash, looking->ids[entity].hash);
}

/*
 * Does the event's cached window show that no other row has its time?  That saves copying the
 * window in order to leave the event out.
 */
static bool
is_alone(const Looking *looking, int entity)
{
	const RaInstance *instances = looking->how->instances;

	return instances != NULL &&
		ra_has_no_peers(instances[entity], looking->ids[entity].hash, looking->row);
}

/* Return a private window that reaches to the end of the wait */
static RaWindow *
load_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, int64 needed)
{
	const Looking *looking = look->arg;

	return ra_private_slide(looking->how->windows, fs, look, lookup, needed, looking->wait,
							looking->how->instances);
}

void
ra_assess_waited(RaRuleSet *rs, const RaRow *row, int64 wait, RaScore *score)
{
	RaWaited	how = {.snapshot = GetActiveSnapshot(), .all_features = true};
	int			level = ra_settings_enter_scoring();
	RaTrial		trial;

	how.windows = ra_private_windows(RA_PRIVATE_BYTES);
	score->fired = palloc(Max(rs->nrules, 1) * sizeof(int));
	ra_trial_begin(&trial);
	PG_TRY();
	{
		ra_score_waited(rs, row, wait, &how, score);
	}
	PG_CATCH();
	{
		ra_trial_abandon(&trial);
	}
	PG_END_TRY();
	ra_trial_end(&trial);
	ra_settings_leave(level);
}
