/*
 * moved.c
 *	  Tells whether a row adds to any window when it gets another event time or key.
 *
 * The retry of an upsert often brings a new time or key, and must pass even if the stored row is
 * over a limit.  Comparing the scores before and after is not enough: a row can leave one window
 * that is over the limit and take another one over it.  So the rows themselves are compared.  A
 * move adds nothing if the row keeps its entities and its values, and every row that it is counted
 * with afterwards was counted with it before.
 */
#include "postgres.h"

#include "access/xact.h"
#include "common/int.h"
#include "miscadmin.h"
#include "utils/snapmgr.h"

#include "features/eval/identity.h"
#include "features/load/table_rows.h"
#include "rules/newrow/moved.h"

static bool changes_values(RaRuleSet *rs, const RaNewRow *new);
static bool meets_rows(RaRuleSet *rs, const RaWindowAccess *look, const RaNewRow *new, int l);
static bool meets_event(const RaRuleSet *rs, const RaRow *row, int l, int64 from, int64 to,
						int64 time);
static bool is_active_limit(const RaRuleSet *rs, const RaFeature *feature);
static bool is_in_window(const RaFeature *feature, const RaRow *row, int64 time, int64 end);

bool
ra_move_adds(RaRuleSet *rs, const RaWindowAccess *look, const RaNewRow *new)
{
	RaFeatureSet *fs = &rs->fs;
	bool		adds = !new->question->replaced->timed || changes_values(rs, new);
	bool		moves = new->question->replaced->time != look->row->time;

	for (int l = 0; l < fs->nlookups && !adds && moves; l++)
	{
		if (ra_look_is_own(fs, look, l) && fs->entities[fs->lookups[l].entity].delay == 0)
			adds = meets_rows(rs, look, new, l);
	}
	ra_row_store(fs, look->row);
	return adds;
}

/* Does the row have another entity than before, or another value for a sum or count? */
static bool
changes_values(RaRuleSet *rs, const RaNewRow *new)
{
	RaFeatureSet *fs = &rs->fs;
	RaEntityId *ids;
	RaValue   **measures;
	RaEntityId *new_ids;
	RaValue   **new_measures;

	ra_measure_entities_wide(fs, &new->question->given, &new_ids, &new_measures);
	ra_measure_entities_wide(fs, new->question->replaced, &ids, &measures);
	for (const RaFeature *f = fs->features; f < fs->features + fs->nfeatures; f++)
	{
		int			e = fs->lookups[f->lookup].entity;
		uint64		read = RA_MEASURE_BIT(f->measure);

		if (!is_active_limit(rs, f) || !new_ids[e].present)
			continue;
		if (f->since >= 0)
			read |= RA_MEASURE_BIT(f->since);
		if (!ids[e].present || memcmp(&ids[e].hash, &new_ids[e].hash, sizeof(RaEntityHash)) != 0 ||
			(ra_effect(&fs->entities[e], new_measures[e], measures[e]).changed & read) != 0)
			return true;
	}
	return false;
}

/* Does meets_event() hold for any other row of the lookup's entity? */
static bool
meets_rows(RaRuleSet *rs, const RaWindowAccess *look, const RaNewRow *new, int l)
{
	RaFeatureSet *fs = &rs->fs;
	const RaLookup *lookup = &fs->lookups[l];
	const RaEntity *entity = &fs->entities[lookup->entity];
	const RaRow *old = new->question->replaced;
	int64		to = look->row->time;
	RaRebuild	range = {.values = ra_entity_values(fs, &lookup->columns, look->row), .lower = to};
	int64		upper;
	RaRecent	recent;
	RaTableRows *rows;
	const RaRow *row;
	Snapshot	snapshot;
	bool		meets = false;
	int			level;
	int			unused;

	/* uncommitted rows come first, so that one that commits meanwhile is found in the table */
	ra_recent_collect(entity, look->lookups[l].hash, new->outcome.open_too, NIL, &recent);
	for (int i = 0; i < recent.nopen; i++)
	{
		if (meets_event(rs, look->row, l, old->time, to, recent.open[i].time))
			return true;
	}

	for (int i = 0; i < lookup->nfeatures; i++)
		range.lower = Min(range.lower,
						  ra_feature_lower(&fs->features[lookup->features[i]], look->row, to));
	if (pg_add_s64_overflow(to, entity->max_span, &upper))
		upper = PG_INT64_MAX - 1;
	CommandCounterIncrement();
	snapshot = RegisterSnapshot(GetLatestSnapshot());
	level = ra_settings_enter();
	rows = ra_table_rows_open(fs, lookup->entity, 1, &range, upper, snapshot);
	while (!meets && (row = ra_table_rows_next(rows, &unused)) != NULL)
	{
		CHECK_FOR_INTERRUPTS();
		meets = row->timed && (row->key != old->key || row->time != old->time) &&
			meets_event(rs, look->row, l, old->time, to, row->time);
	}
	ra_table_rows_close(rows);
	ra_settings_leave(level);
	UnregisterSnapshot(snapshot);
	return meets;
}

/*
 * If the row moves from one time to another, does a sum or count of the lookup newly combine it
 * with an event at "time"?
 */
static bool
meets_event(const RaRuleSet *rs, const RaRow *row, int l, int64 from, int64 to, int64 time)
{
	const RaFeatureSet *fs = &rs->fs;

	for (int i = 0; i < fs->lookups[l].nfeatures; i++)
	{
		const RaFeature *feature = &fs->features[fs->lookups[l].features[i]];
		bool		had_row = is_in_window(feature, row, from, time);

		if (!is_active_limit(rs, feature))
			continue;

		/* the row enters the event's window */
		if (is_in_window(feature, row, to, time) && !had_row)
			return true;

		/* the event enters the row's window */
		if (is_in_window(feature, row, time, to) && !is_in_window(feature, row, time, from) &&
			!had_row)
			return true;

		/* the row passes an event that may restart the window, or be one of its last rows */
		if ((feature->since >= 0 || feature->last != NULL) &&
			time >= Min(from, to) && time <= Max(from, to))
			return true;
	}
	return false;
}

static bool
is_active_limit(const RaRuleSet *rs, const RaFeature *feature)
{
	return ra_is_cumulative(feature) &&
		bms_is_member((int) (feature - rs->fs.features), rs->active_features);
}

/* Is the time within the feature's window that ends at "end"? */
static bool
is_in_window(const RaFeature *feature, const RaRow *row, int64 time, int64 end)
{
	return time <= end && time > ra_feature_lower(feature, row, end);
}
