/*
 * owner_census.c
 *	  Loads an owner's share of the entities, so that it can decide while another node is down.
 *
 * An owner needs all nodes to load a window, so during an outage it knows only what it has in
 * memory.  Therefore, whenever all origins have got in sync with an owner of strict limits, a
 * short-lived process reads the recent rows of all nodes in order of time.  For the entities that
 * this node owns, it notes that they have rows (activity.c), and loads their windows while the cache
 * has room.  Afterwards an entity without a note is known to be new.
 *
 * The census misses no row, since each origin sends the changes that follow its sync, and all earlier changes are
 * committed before the reading begins.  If an origin gets in sync again, the census starts over.
 */
#include "postgres.h"

#include "executor/tuptable.h"
#include "miscadmin.h"
#include "storage/ipc.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/wait_event.h"

#include "base/compat.h"
#include "base/stop_point.h"
#include "cluster/node/try.h"
#include "features/eval/trial.h"
#include "features/load/table_rows.h"
#include "features/update/feed.h"
#include "rules/load/catalog/locks.h"
#include "runtime/process.h"
#include "scale/area.h"
#include "scale/owner/owner.h"
#include "scale/scale.h"

/* Number of rows that a step reads from each node; doubled while all of them have the same event time */
#define PORTION 2000
#define LARGEST_PORTION (PORTION * 64)

/* If a node has no index on the event time, each table must fit into one step of this size */
#define UNINDEXED_PORTION 20000

/* Number of windows that are loaded at a time; their payments wait meanwhile */
#define LOADED_AT_ONCE 100

/* A census is given up after reading more than risk_alert.feature_memory / BYTES_PER_ROW rows */
#define BYTES_PER_ROW 16

#define TICK_MS 500
#define RETRY_MS 10000

typedef struct Census
{
	int32		stream_id;
	RaOwned		owned;
	bool		begun;
	bool		over;
	RaCensusMark mark;
	int64		from;			/* the census covers the rows after this time */
	int64		after;			/* the rows up to this time have been read */
	int			portion;
	int64		rows;			/* number of rows read so far */
	RaInstance	loaded;			/* the first instance into which windows were loaded */
} Census;

static void take_census(int32 stream_id);
static void try_step(void *census);
static void run_step(void *arg);
static void count_portion(Census *census);
static bool begin_census(Census *census);
static List *read_portion(const Census *census, int64 *cut);
static List *own_groups(RaOwned *owned, List *rows);
static void load_windows(Census *census, List *groups);
static void choose_next(Census *census, int64 cut);

/* Return a stream whose census is due, or 0 */
static int32
find_due(void)
{
	ListCell   *lc;

	foreach(lc, ra_area_records(RA_RECORD_ACTIVITY))
	{
		if (ra_activity_census_is_due(lfirst(lc)))
			return ra_record_stream(lfirst(lc));
	}
	return 0;
}

void
ra_owner_census_tick(void)
{
	static BackgroundWorkerHandle *handle = NULL;
	static TimestampTz looked_at = 0;
	TimestampTz now = GetCurrentTimestamp();
	MemoryContext cxt;
	MemoryContext caller;

	if (ra_node_name[0] == '\0' || (now >= looked_at && now < TimestampTzPlusMilliseconds(looked_at, TICK_MS)))
		return;
	looked_at = now;
	cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert census", ALLOCSET_SMALL_SIZES);
	caller = MemoryContextSwitchTo(cxt);
	if (find_due() != 0)
		(void) ra_start_once("risk_alert owner census", "ra_owner_census_main", &handle);
	MemoryContextSwitchTo(caller);
	MemoryContextDelete(cxt);
}

void
ra_owner_census_main(Datum main_arg)
{
	ra_job_start(main_arg);
	for (int32 stream_id; (stream_id = find_due()) != 0;)
		take_census(stream_id);
	proc_exit(0);
}

/* Run a stream's census, one transaction per step, pausing after each step for as long as it took */
static void
take_census(int32 stream_id)
{
	Census		census = {stream_id, .portion = PORTION};

	/* schedule a retry in advance; a census that reaches its end cancels it */
	ra_activity_put_off_census(ra_activity(stream_id, false), RETRY_MS);
	while (!census.over)
	{
		TimestampTz start = GetCurrentTimestamp();
		const ErrorData *error;

		ra_job_begin();
		if ((error = ra_try(try_step, &census)) != NULL)
		{
			ra_culprit = NULL;
			ereport(LOG, (errmsg("could not load the shared entities of stream %d in advance: %s",
								 stream_id, error->message)));
			ra_activity_put_off_census(ra_activity(stream_id, false), RETRY_MS);
			census.over = true;
		}
		ra_job_commit();
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
		if (!census.over)
			(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH,
							 TimestampDifferenceMilliseconds(start, GetCurrentTimestamp()), PG_WAIT_EXTENSION);
	}
}

/* Run a step with strict evaluation, so that a transient error does not make a row seem to have no entity */
static void
try_step(void *census)
{
	ra_evaluate_strictly(run_step, census);
}

/* Load the rules, and run count_portion() in a trial (trial.h), which catches errors of expressions */
static void
run_step(void *arg)
{
	Census	   *census = arg;
	bool		locked = ra_lock_stream_nowait(census->stream_id, RA_FOR_SCREENS);
	RaRuleSet  *rs = locked ? ra_ruleset_get(census->stream_id, RA_FOR_SCREENS) : NULL;
	RaTrial		trial;
	int			level;

	census->over = true;
	if (rs == NULL || rs->broken != NULL || !ra_has_shared(&rs->fs) ||
		rs->fs.placement->groups[false].columns == NULL)
	{
		if (locked)
			ra_activity_put_off_census(ra_activity(census->stream_id, false), -1);
		return;
	}
	census->owned = (RaOwned) {&rs->fs, ra_routing(&rs->fs, false), .origin = -1, .channel = RA_CHANNEL_BATCH};
	level = ra_settings_enter_scoring();
	ra_trial_begin(&trial);
	PG_TRY();
	{
		count_portion(census);
	}
	PG_CATCH();
	{
		ra_owned_end(&census->owned);
		ra_trial_abandon(&trial);
	}
	PG_END_TRY();
	ra_owned_end(&census->owned);
	ra_trial_end(&trial);
	ra_settings_leave(level);
}

/* May the census go on?  Call with the lock on the stream's windows. */
static bool
is_undisturbed(const Census *census)
{
	const RaOwned *owned = &census->owned;

	return ra_ledger_has_state(owned->ledger, ra_shared_state(owned->fs, owned->routing)) &&
		ra_ledger_all_in_sync(owned->ledger) && owned->outage == 0 &&
		(!census->begun || ra_activity_census_holds(owned->activity, census->mark));
}

/* Read the next rows, and note and load their entities.  Clears census->over if more are to come. */
static void
count_portion(Census *census)
{
	RaOwned    *owned = &census->owned;
	int64		cut = PG_INT64_MAX;
	List	   *rows;
	List	   *groups;
	ListCell   *lc;

	ra_owned_begin(owned);
	if (!is_undisturbed(census) || (!census->begun && !begin_census(census)))
		return;
	ra_owned_unlock(owned);
	rows = read_portion(census, &cut);
	if (ra_missing_nodes(owned->fs) != NULL)
		return;
	census->rows += list_length(rows);
	groups = own_groups(owned, rows);

	ra_owned_lock(owned);
	if (!is_undisturbed(census))
		return;
	foreach(lc, groups)
		ra_owned_note(owned, lfirst(lc));
	load_windows(census, groups);
	if (is_undisturbed(census))
		choose_next(census, cut);
}

/* Choose the period to read.  Returns false if the census has to be given up. */
static bool
begin_census(Census *census)
{
	const RaOwned *owned = &census->owned;
	const RaFeatureSet *fs = owned->fs;
	ListCell   *lc;

	census->begun = true;
	census->from = PG_INT64_MAX;
	foreach(lc, owned->routing->entity_lookups)
		census->from = Min(census->from, ra_kept_from(&fs->entities[fs->lookups[lfirst_int(lc)].entity],
													  GetCurrentTimestamp()));
	census->after = census->from;
	if (ra_activity_begin_census(owned->activity, &census->mark))
		return true;
	ra_activity_end_census(owned->activity, PG_INT64_MAX, census->loaded);
	return false;
}

/* Return the next RaRows of all nodes.  If a node has more, lower *cut to the time of the last row that it sent. */
static List *
read_portion(const Census *census, int64 *cut)
{
	RaFeatureSet *fs = census->owned.fs;
	const char *time = quote_identifier(get_attname(fs->relid, fs->time_attno, false));
	bool		indexed = census->mark.reported != PG_INT64_MAX;
	Datum		after = ra_time_datum(fs, census->after);
	Oid			salt;
	RaTableQuery query = {.nargs = indexed, .types = &fs->time_type, .args = &after, .shard = RA_ANY_SHARD,
		.by_index = indexed, .own_too = true, .salt = &salt, .cut = cut,
		.portion = indexed ? census->portion : UNINDEXED_PORTION,
	.time_column = 1 + ra_captured_index(fs, fs->time_attno)};
	TupleDesc	desc = CreateTemplateTupleDesc(1 + fs->ncaptured);
	TupleTableSlot *slot;
	Tuplestorestate *store;
	List	   *rows = NIL;

	TupleDescInitEntry(desc, 1, NULL, INT4OID, -1, 0);
	for (int c = 0; c < fs->ncaptured; c++)
		TupleDescCopyEntry(desc, (AttrNumber) (c + 2), fs->row->tts_tupleDescriptor, fs->captured[c]);
	ra_finish_desc(desc);
	initStringInfo(&query.sql);
	appendStringInfoString(&query.sql, "SELECT 1");
	ra_append_columns(&query.sql, fs);
	appendStringInfoString(&query.sql, " FROM ");
	query.table_at = query.sql.len;
	if (indexed)
		appendStringInfo(&query.sql, " WHERE t.%s > $1 ORDER BY t.%s", time, time);

	ra_placement_begin(fs, RA_FOR_ANY_ROW);
	fs->placement->bulk = true;
	store = ra_gather_all(fs, &query, desc);
	slot = MakeSingleTupleTableSlot(desc, &TTSOpsMinimalTuple);
	while (tuplestore_gettupleslot(store, true, false, slot))
	{
		Datum	   *values = palloc(desc->natts * sizeof(Datum));
		bool	   *nulls = palloc(desc->natts);
		RaRow	   *row = palloc(sizeof(RaRow));

		heap_deform_tuple(ExecCopySlotHeapTuple(slot), desc, values, nulls);
		*row = (RaRow) {values + 1, nulls + 1};
		ra_row_identify(fs, row);
		if (row->timed && row->time > census->from && row->time <= *cut)
			rows = lappend(rows, row);
	}
	ExecDropSingleTupleTableSlot(slot);
	tuplestore_end(store);
	return rows;
}

/* Return an RaRequestGroup for each entity of the rows that this node owns */
static List *
own_groups(RaOwned *owned, List *rows)
{
	List	   *requests = NIL;
	ListCell   *row;
	ListCell   *lookup;

	foreach(row, rows)
	{
		CHECK_FOR_INTERRUPTS();
		foreach(lookup, owned->routing->entity_lookups)
		{
			RaRequest  *request = ra_make_request(RA_ADD_ROW, lfirst(row), lfirst_int(lookup), NULL);
			int			owner = ra_first_owner(owned->fs, owned->routing, request);

			if (owner >= 0 && strcmp(owned->routing->owners[owner].name, ra_node_name) == 0)
				requests = lappend(requests, request);
		}
	}
	return ra_requests_by_window(owned->fs, requests);
}

/* Load the windows that a payment of this moment would need, as long as the cache has room */
static void
load_windows(Census *census, List *groups)
{
	RaOwned    *owned = &census->owned;
	TimestampTz now = GetCurrentTimestamp();
	List	   *batch = NIL;
	ListCell   *lc;

	foreach(lc, groups)
	{
		RaRequestGroup *group = lfirst(lc);

		if (group->last > ra_needed_from(&owned->fs->entities[owned->fs->lookups[group->lookup].entity], now))
		{
			group->first = group->last = now;
			batch = lappend(batch, group);
		}
		if (list_length(batch) < LOADED_AT_ONCE && lnext(groups, lc) != NULL)
			continue;

		/* check before each load: the nodes may change while the lock is released, and windows would then lack rows */
		if (!is_undisturbed(census) || ra_cache_fullness() > 2.0 / 3)
			return;
		ra_owned_load(owned, batch);
		for (int e = 0; e < owned->fs->nentities && census->loaded.serial == 0; e++)
			census->loaded = owned->whole[e];
		ra_owned_unlock(owned);
		ra_stop_point("census_loaded");
		ra_owned_lock(owned);
		batch = NIL;
	}
}

/* End the census, or prepare its next step.  "cut" is the time up to which all nodes were read. */
static void
choose_next(Census *census, int64 cut)
{
	RaActivity *activity = census->owned.activity;
	bool		indexed = census->mark.reported != PG_INT64_MAX;

	/* rows later than the origins' reported bound have arrived as changes, so they need not be read */
	if (cut == PG_INT64_MAX || cut > census->mark.reported)
	{
		ra_activity_end_census(activity, census->from, census->loaded);
		ereport(LOG, (errmsg("finished loading the shared entities of stream \"%s\"", census->owned.fs->name)));
		return;
	}
	census->portion = cut - 1 > census->after ? PORTION : 2 * census->portion;
	census->after = cut - 1;
	census->over = !indexed || census->portion > LARGEST_PORTION ||
		census->rows > (int64) ra_feature_memory * 1024 / BYTES_PER_ROW;
	if (!census->over)
		return;
	ra_activity_end_census(activity, PG_INT64_MAX, census->loaded);
	ereport(LOG,
			(errmsg("stream \"%s\" has too many rows to load its shared entities in advance", census->owned.fs->name),
			 errdetail("While a node is down, strict limits may refuse the payments of new entities."),
			 indexed ? errhint("Increase risk_alert.feature_memory.") :
			 errhint("Create an index on the event time on every node, and call alter_stream() there.")));
}
