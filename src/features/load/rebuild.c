/*
 * rebuild.c
 *	  Windows made from the watched table.
 *
 * The table is the truth, a window its cache.  Values and filters of features are evaluated here,
 * by the code that evaluates them for queued events, so both ways agree.
 */
#include "postgres.h"

#include "executor/executor.h"
#include "miscadmin.h"
#include "port/pg_bitutils.h"
#include "utils/memutils.h"

#include "base/guc.h"
#include "capture/xidset.h"
#include "features/cache/invariants.h"
#include "features/define/placement.h"
#include "features/load/partitions.h"
#include "features/load/rebuild.h"
#include "features/load/table_rows.h"

/*
 * Windows of so many events keep aggregates of the older ones: late events cost more in larger
 * ones, but what leaves a range has to be read again.  Half of it is more than a batch.
 */
#define FOLD_EVENTS 32768

/* So many entities are read by one query */
#define ENTITIES 256

static void begin_window(const RaEntity *entity, RaRebuild *rebuild, int64 horizon);
static void add_row(RaFeatureSet *fs, RaEntity *entity, RaRebuild *rebuild, const RaRow *row,
					RaAsOf as_of, MemoryContext cxt);

void
ra_rebuild(RaFeatureSet *fs, int entity, RaRebuild *rebuild, int64 upper, Snapshot snapshot,
		   RaSkipEvent skip)
{
	(void) ra_rebuild_some(fs, entity, 1, rebuild, upper, snapshot, skip, 0);
}

int
ra_rebuild_some(RaFeatureSet *fs, int entity_no, int n, RaRebuild *rebuilds, int64 upper,
				Snapshot snapshot, RaSkipEvent skip, Size room)
{
	RaEntity   *entity = &fs->entities[entity_no];
	MemoryContext caller = CurrentMemoryContext;
	RaAsOf		as_of = rebuilds->fold ? ra_as_of(snapshot) : (RaAsOf) {0, PG_UINT64_MAX};
	int64		horizon = PG_INT64_MIN;
	MemoryContext row_cxt;
	RaTableRows *rows;
	int			begun = 0;
	Size		used = 0;
	bool		filtered = false;

	if (upper == PG_INT64_MAX && entity->counts != RA_COUNTS_REFUSED)
		horizon = ra_partitions_horizon(fs);
	n = Min(n, ENTITIES);

	/* a query of one shard is the fastest */
	for (int k = 1; k < n && ra_shard_count(fs) > 1 && !entity->shared; k++)
	{
		if (ra_shard_of(fs, &entity->columns, rebuilds[k].values) !=
			ra_shard_of(fs, &entity->columns, rebuilds[0].values))
			n = k;
	}
	for (int k = 0; k < n; k++)
	{
		rebuilds[k].wide = rebuilds[k].distant = rebuilds[k].lower < horizon;
		filtered |= rebuilds[k].filter != NULL;
	}

	rows = filtered ? ra_table_rows_open(fs, entity_no, n, rebuilds, upper, snapshot) :
		ra_table_rows_open_narrow(fs, entity_no, n, rebuilds, upper, snapshot, skip != NULL);
	row_cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert row", ALLOCSET_DEFAULT_SIZES);
	for (;;)
	{
		const RaRow *row;
		int			k;

		CHECK_FOR_INTERRUPTS();
		MemoryContextReset(row_cxt);
		MemoryContextSwitchTo(row_cxt);
		row = ra_table_rows_next(rows, &k);
		if (row == NULL)
			break;
		if (k >= begun)
		{
			used += begun > 0 ? rebuilds[begun - 1].window->size : 0;
			if (used > room)
			{
				n = k;
				break;
			}
			MemoryContextSwitchTo(caller);
			for (; begun <= k; begun++)
				begin_window(entity, &rebuilds[begun], horizon);
			MemoryContextSwitchTo(row_cxt);
		}
		if (row->timed && !rebuilds[k].wide && row->time > rebuilds[k].lower &&
			!ra_table_rows_skipped(rows, skip) &&
			(rebuilds[k].filter == NULL || rebuilds[k].filter(rows, row, rebuilds[k].arg)))
			add_row(fs, entity, &rebuilds[k], row, as_of, caller);
	}
	ExecClearTuple(fs->row);
	for (int k = 0; k < n; k++)
		rebuilds[k].unread = ra_table_rows_unread(rows, k);
	ra_table_rows_close(rows);

	for (; begun < n; begun++)
		begin_window(entity, &rebuilds[begun], horizon);
	for (int k = 0; k < n; k++)
	{
		if (!rebuilds[k].wide)
			continue;
		pfree(rebuilds[k].window);
		rebuilds[k].window = ra_window_empty(&entity->spec, rebuilds[k].lower);
	}
	return n;
}

static void
begin_window(const RaEntity *entity, RaRebuild *rebuild, int64 horizon)
{
	uint32		capacity = Min(rebuild->events + rebuild->events / 16, 2 * FOLD_EVENTS) + 4;

	/* with room for some late events, and of few sizes: one piece may take another one's place */
	capacity = TYPEALIGN(Max(pg_prevpower2_32(capacity) / 8, 1), capacity);
	if (rebuild->distant)
		rebuild->lower = horizon;
	if (rebuild->window == NULL)
		rebuild->window = ra_window_init(palloc(ra_window_size(&entity->spec, NULL, capacity, 0)),
										 &entity->spec, NULL, capacity, 0, rebuild->lower);
}

/* If the window has to grow, it does so in the given context */
static void
add_row(RaFeatureSet *fs, RaEntity *entity, RaRebuild *rebuild, const RaRow *row, RaAsOf as_of,
		MemoryContext cxt)
{
	RaValue		values[RA_MAX_MEASURES];
	RaEvent		event = {row->time, row->key, values};
	RaFolding	folding = {0};
	RaWindow   *window = NULL;

	ra_row_store(fs, row);
	ResetExprContext(fs->econtext);
	if (rebuild->fold)
		folding = ra_folding(entity, row->time, rebuild->lower, as_of);
	if (ra_measure_row(fs, entity, values))
	{
		MemoryContextSwitchTo(cxt);
		window = ra_window_append_folding(rebuild->window, &entity->spec, &event,
										  rebuild->fold ? &folding : NULL);
	}
	if (window != NULL)
		rebuild->window = window;
	else
	{
		rebuild->wide = true;
		rebuild->lower = row->time;
	}
}

RaAsOf
ra_as_of(Snapshot snapshot)
{
	return (RaAsOf) {ra_widen_xid(snapshot->xmin), ra_widen_xid(snapshot->xmax)};
}

RaFolding
ra_folding(const RaEntity *entity, int64 time, int64 kept_from, RaAsOf as_of)
{
	RaFolding	folding = {.before = time, .as_of = as_of, .kept_from = kept_from};

	if (ra_debug_fold_events > 0)
	{
		folding.events = ra_debug_fold_events;
		folding.before = PG_INT64_MAX;
	}
	else if (entity->has_index || entity->counts == RA_COUNTS_REFUSED)
		folding.events = FOLD_EVENTS;	/* only then are single buckets cheap to read */
	return folding;
}
