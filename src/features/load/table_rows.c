/*
 * table_rows.c
 *	  Reads the rows of entities from the watched table.
 *
 * An entity is read by a scan of an index on (entity, event time), through index_scan.c.  If the
 * previous read had to wait for storage, the pages are prefetched.  Windows are built from "narrow"
 * rows, which an index-only scan can serve (covering.c).  Refused rows come from another table
 * (refused_rows.c) and are merged in.
 *
 * A query reads the rest: entities without an index, computed ones that scan_linked() cannot read,
 * virtual generated columns, and everything in a SERIALIZABLE transaction.  When a batch misses
 * many windows, one query reads many entities.
 *
 * If other nodes may have rows of the entities, a query runs there too (ra_gather_hook).
 *
 * Each event of a large window is read again when it leaves a time range, so the cost per row must
 * be low: the executor passes the values to our own DestReceiver, and no tuple is formed.
 *
 * The queries are parsed and run as the table's owner, in a security-restricted operation, because
 * any expression that planning or reading may evaluate (in an index or a virtual generated column)
 * is the owner's code. owner.c handles an owner that lacks a privilege.
 */
#include "postgres.h"

#include <sys/resource.h>

#include "access/stratnum.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_class.h"
#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "executor/instrument.h"
#include "executor/spi.h"
#include "nodes/makefuncs.h"
#include "optimizer/cost.h"
#include "storage/proc.h"
#include "tcop/pquery.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/date.h"
#include "utils/datum.h"
#include "utils/guc.h"
#include "utils/json.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"
#include "utils/typcache.h"

#include "base/guc.h"
#include "capture/history/row_origin.h"
#include "features/cache/invariants.h"
#include "features/define/key_order.h"
#include "features/define/owner.h"
#include "features/define/placement.h"
#include "features/eval/identity.h"
#include "features/eval/trial.h"
#include "features/load/entity_filter.h"
#include "features/load/partitions.h"
#include "features/load/refused_rows.h"
#include "features/load/table_rows.h"
#include "features/reference/reference.h"
#include "features/table/covering.h"
#include "features/table/equality.h"
#include "features/table/large_reads.h"
#include "features/table/unlocked.h"

/* Number of rows that are read at a time */
#define PORTION 1000

/* Number of rows that are read at a time from each node, if there are several; a multiple of PORTION */
#define NODE_PORTION 4000

/* Number of rows read for a window of an entity's earliest events; some of these rows may have to be left out */
#define EARLIEST_ROWS 10

/* Prefetch after a read that took at least one page from storage per this many entities */
#define ENTITIES_PER_READ 8

/* The unit of ru_inblock, in bytes */
#define RUSAGE_BLOCK 512

/* For kept_plan(): the query of one row, rather than of an entity */
#define BY_KEY (-1)

/* Column indexes in the queries.  A narrow query has MANY_ORDINALITY, then ra_window_columns(). */
#define MANY_ORDINALITY 0
#define MANY_XMIN 1
#define MANY_TABLE 2
#define MANY_CTID 3
#define MANY_CAPTURED 4

/* A prepared query for the partitions from some time on */
typedef struct KeptPlan
{
	RaPartitionPlan how;
	SPIPlanPtr	plan;			/* the prepared query; NULL until it is prepared */
} KeptPlan;

/* How index scans read the rows of an entity */
typedef struct EntityScans
{
	RaScanPlan *plan;			/* plan of the index scans; NULL until it is needed */
	int		   *positions;		/* column positions for this plan; see RaTableRows.positions */
	AttrNumber	link;			/* the RaEntityFilter.link of this plan; statistics may change it */
	Oid			link_operator;	/* likewise */
	bool		on_disk;		/* true if the latest read had to wait for storage */
} EntityScans;

/* Prepared queries of one rule set, found again by its context */
typedef struct RebuildPlans
{
	MemoryContext cxt;			/* memory context of the rule set that the queries belong to */
	int			n;
	List	  **kept;			/* lists of KeptPlans, allocated in "cxt"; see kept_plan() */
	Oid			owner;			/* the role that the queries run as */
	EntityScans *scans;			/* for each entity, the scans of whole rows and those of narrow rows */
	MemoryContextCallback callback;
} RebuildPlans;

/* A row of the table, with its system columns */
typedef struct StoredRow
{
	RaRow		row;
	int			entity;
	RaRowVersion version;
	RaValue		order;			/* sortable key; valid only within order_ties() */
} StoredRow;

/*
 * Rows of several nodes must be sorted, and travel over connections that others need too.  So they
 * are read by a series of small queries: for a few entities, or for a part of one entity's times.
 */
typedef struct Series
{
	RaRebuild  *rebuilds;		/* the entities to read; NULL if there is only one query */
	int64		lower;
	int64		upper;
	int			first;			/* index of the entity with which the next query begins */
	int64		from;			/* event time after which the next query reads that entity's rows */
	int			together;		/* maximum number of entities in the next query */
	int			portion;		/* maximum number of rows from each node */
	int64		cut;			/* event time from which the current query may lack rows */
	Bitmapset  *unread;			/* entities whose rows were left out; see ra_table_rows_unread() */
} Series;

struct RaTableRows
{
	DestReceiver receiver;		/* must be first: the executor passes it to receive_row() */
	RaFeatureSet *fs;
	Snapshot	snapshot;
	MemoryContext caller;
	MemoryContext cxt;			/* holds this struct and all its data */
	RaTrial		trial;			/* the trial in which rows are evaluated; they are read outside it */
	bool		connected;		/* true if connected to SPI */
	int			settings;		/* if "connected", the result of ra_settings_enter() */

	/* rows of the table come in portions */
	const RaEntity *entity;
	int			nentities;
	bool		narrow;			/* true if only the columns of ra_window_columns() are read */
	bool		skips;			/* true if ra_table_rows_skipped() may be given a callback */
	int		   *positions;		/* for each captured column, its position among those read, or -1 */
	Oid			salt;			/* salt of the sending node (see RaTableQuery); 0 for this node's rows */
	int64		pages_before;	/* count of pages read into shared buffers when reading began */
	int64		received;		/* number of rows received so far */
	int64		accessed;		/* number of pages that the executor has accessed for those rows */
	RaEntityFilter *filter;		/* selects the rows of a computed entity; otherwise NULL */
	bool		several;		/* true if rows come in no order, so that all are read at once and sorted */
	EntityScans *how;			/* plan of the index scans; NULL if a query reads the rows */
	RaIndexScan **scans;		/* the index scan of each entity */
	int			scan;			/* index of the current scan in "scans"; earlier ones have ended */
	int			scanned;		/* number of rows that the current scan has returned */
	Portal		portal;			/* the query's cursor; NULL once the last portion has been fetched */
	MemoryContext portion_cxt;	/* holds the values of the current portion's rows */
	MemoryContext spare_cxt;	/* the context that the next portion will use */
	StoredRow  *stored;
	Size		room;
	Size		nstored;
	Size		nready;			/* number of rows ready to return; rows yet to come may tie with the others */
	Size		next;
	Series		series;

	RaRefusedReader *reader;	/* reader of refused rows, or NULL */
	const RaRow *refused;		/* the next refused row; NULL if there is none */
	int			refused_entity;
	bool		refused_taken;	/* true if "refused" is the current row */
};

/* The caller's state, which begin_reading() saves so that it can be restored after the table has been read */
typedef struct Reader
{
	RaIdentity	caller;
	int			lock_timeout;
	ErrorContextCallback context;
} Reader;

static List *plan_cache = NIL;	/* list of RebuildPlans, in TopMemoryContext */

static RaTableRows *open_rows(RaFeatureSet *fs, int entity_no, int n, const RaRebuild *rebuilds,
							  int64 upper, Snapshot snapshot, bool narrow, bool skips);
static bool open_scans(RaTableRows *rows, const RaRebuild *rebuilds, int64 lower, int64 upper);
static bool scan_linked(RaTableRows *rows, const RaRebuild *rebuilds, int64 lower, int64 upper);
static EntityScans *plan_scans(const RaTableRows *rows);
static Node *column_var(const RaFeatureSet *fs, AttrNumber attno);
static RaScanCondition *make_condition(const RaFeatureSet *fs, AttrNumber attno,
									   StrategyNumber strategy);
static void fetch_from_scans(RaTableRows *rows);
static void end_scans(RaTableRows *rows);
static bool has_waited_for_storage(const RaTableRows *rows);
static void connect_reader(RaTableRows *rows);
static StoredRow *add_stored(RaTableRows *rows);
static RebuildPlans *plans_get(RaFeatureSet *fs);
static void plans_forget(void *arg);
static RaRow *copy_result_row(RaFeatureSet *fs, const SPITupleTable *table, uint64 r);
static bool is_queued(const RaFeatureSet *fs, const RaRow *row, HeapTuple tuple, TupleDesc desc,
					  RaSkipEvent skip);
static void begin_reading(const RaFeatureSet *fs, const RebuildPlans *plans, Reader *reader);
static void end_reading(const Reader *reader);
static void explain_denial(void *arg);
static KeptPlan *kept_plan(RaFeatureSet *fs, int entity, int shard, bool narrow, int64 from);
static SPIPlanPtr prepare_query(RaFeatureSet *fs, const RaTableQuery *query, int options,
								bool keep);
static RaTableQuery entities_query(RaFeatureSet *fs, int entity, int shard, Datum *args,
								   bool narrow, int64 floor);
static void append_floor(StringInfo sql, const RaFeatureSet *fs, int64 floor);
static void append_selected(StringInfo sql, RaFeatureSet *fs, const RaEntity *entity, bool narrow);
static int *find_positions(const RaFeatureSet *fs, const RaEntity *entity, int first);
static Portal open_cursor(RaTableRows *rows, int shard, Datum *args, int64 lower);
static void set_planner(int *level, const char *name, bool present, bool wanted);
static bool reread(RaFeatureSet *fs, RaRow *row, bool by_time, Snapshot snapshot);
static HeapTuple reread_elsewhere(RaFeatureSet *fs, const RaTableQuery *query, TupleDesc desc);
static RaTableQuery key_query(RaFeatureSet *fs, int shard, Datum *args, const char *nulls);
static int	common_shard(const RaFeatureSet *fs, const RaEntity *entity, int n,
						 const RaRebuild *rebuilds);
static void gather(RaTableRows *rows, RaTableQuery *query, Portal local);
static void identify_rows(RaTableRows *rows, Size first);
static Portal open_entities(RaTableRows *rows, int n, const RaRebuild *rebuilds, int64 lower,
							int64 upper);
static Datum bounds_array(const RaFeatureSet *fs, int n, const RaRebuild *rebuilds, bool upper);
static Portal open_computed(RaTableRows *rows, int n, const RaRebuild *rebuilds, int64 lower,
							int64 upper);
static Portal open_query(RaTableRows *rows, int n, const RaRebuild *rebuilds, int64 lower,
						 int64 upper);
static void read_series(RaTableRows *rows);
static void read_next_query(RaTableRows *rows, int n);
static void read_portion(RaTableRows *rows);
static void keep_wanted(RaTableRows *rows, Size first);
static int	compare_entities(const void *a, const void *b);
static void begin_receiving(DestReceiver *self, int operation, TupleDesc desc);
static bool receive_row(TupleTableSlot *slot, DestReceiver *self);
static void end_receiving(DestReceiver *self);
static void copy_values(RaTableRows *rows, RaRow *row, const Datum *values, const bool *nulls,
						const int *positions, MemoryContext cxt);
static void order_ties(RaTableRows *rows);
static int	compare_keys(const void *a, const void *b, void *fs);
static bool precedes(const RaFeatureSet *fs, const RaRow *a, const RaRow *b);

/* Has the reader's cursor, or one of its index scans, yet to end? */
static inline bool
has_more(const RaTableRows *rows)
{
	return rows->portal != NULL || (rows->how != NULL && rows->scan < rows->nentities);
}

RaTableRows *
ra_table_rows_open(RaFeatureSet *fs, int entity_no, int n, const RaRebuild *rebuilds, int64 upper,
				   Snapshot snapshot)
{
	return open_rows(fs, entity_no, n, rebuilds, upper, snapshot, false, true);
}

RaTableRows *
ra_table_rows_open_narrow(RaFeatureSet *fs, int entity_no, int n, const RaRebuild *rebuilds,
						  int64 upper, Snapshot snapshot, bool skips)
{
	return open_rows(fs, entity_no, n, rebuilds, upper, snapshot,
					 !fs->entities[entity_no].columns.computed, skips);
}

/* Common code of ra_table_rows_open() and ra_table_rows_open_narrow() */
static RaTableRows *
open_rows(RaFeatureSet *fs, int entity_no, int n, const RaRebuild *rebuilds, int64 upper,
		  Snapshot snapshot, bool narrow, bool skips)
{
	RaEntity   *entity = &fs->entities[entity_no];
	MemoryContext caller = CurrentMemoryContext;
	MemoryContext cxt = AllocSetContextCreate(caller, "risk_alert reader", ALLOCSET_DEFAULT_SIZES);
	int64		lower = PG_INT64_MAX;
	RaTableRows *rows = MemoryContextAllocZero(cxt, sizeof(RaTableRows));

	Assert(ra_holds_no_lock());
	MemoryContextSwitchTo(cxt);
	rows->receiver = (DestReceiver) {receive_row, begin_receiving, end_receiving, NULL,
		DestTuplestore};
	rows->fs = fs;
	rows->entity = entity;
	rows->nentities = n;
	rows->narrow = narrow;
	rows->skips = skips;
	rows->snapshot = snapshot;
	rows->caller = caller;
	rows->cxt = cxt;
	for (int k = 0; k < n; k++)
	{
		if (!rebuilds[k].distant)
			lower = Min(lower, rebuilds[k].lower);
	}
	if (lower != PG_INT64_MAX && entity->counts != RA_COUNTS_REFUSED)
	{
		rows->portion_cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert rows",
												  ALLOCSET_DEFAULT_SIZES);
		rows->spare_cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert rows",
												ALLOCSET_DEFAULT_SIZES);
		rows->pages_before = pgBufferUsage.shared_blks_read;
		rows->room = 32;
		rows->stored = palloc(rows->room * sizeof(StoredRow));

		if (open_scans(rows, rebuilds, lower, upper))
			read_portion(rows);
		else if (ra_is_spread(fs) && fs->placement->purpose != RA_FOR_HISTORY &&
				 ra_is_elsewhere(fs, entity, common_shard(fs, entity, n, rebuilds)))
		{
			connect_reader(rows);
			rows->series = (Series) {memcpy(palloc(n * sizeof(RaRebuild)), rebuilds,
											n * sizeof(RaRebuild)),
			lower, upper, 0, lower, n, NODE_PORTION};
			read_series(rows);
		}
		else
		{
			connect_reader(rows);
			if (!scan_linked(rows, rebuilds, lower, upper))
			{
				rows->portal = open_query(rows, n, rebuilds, lower, upper);
				read_portion(rows);
			}
		}
	}
	if (lower != PG_INT64_MAX && entity->counts != RA_COUNTS_STORED)
	{
		int			level;
		int			lock_timeout = ra_budget_wait_briefly();

		connect_reader(rows);
		level = ra_plan_settings(true);
		rows->reader = ra_refused_rows_find(fs, entity, n, rebuilds, lower, upper, snapshot);
		LockTimeout = lock_timeout;
		if (level >= 0)
			AtEOXact_GUC(false, level);
		rows->refused = ra_refused_rows_next(rows->reader, &rows->refused_entity);
	}
	ra_trial_begin(&rows->trial);
	return rows;
}

/* Prepare the reader for running queries, unless that is done */
static void
connect_reader(RaTableRows *rows)
{
	if (rows->connected)
		return;
	rows->settings = ra_settings_enter();
	SPI_connect();
	rows->connected = true;
}

void
ra_table_rows_close(RaTableRows *rows)
{
	ra_trial_end(&rows->trial);
	if (rows->portal != NULL)
		SPI_cursor_close(rows->portal);
	if (rows->how != NULL)
	{
		end_scans(rows);
		rows->how->on_disk = has_waited_for_storage(rows);
	}
	if (rows->connected)
	{
		SPI_finish();
		ra_settings_leave(rows->settings);
	}
	MemoryContextSwitchTo(rows->caller);
	MemoryContextDelete(rows->cxt);
}

const RaRow *
ra_table_rows_next(RaTableRows *rows, int *entity)
{
	/* if the previous call returned a refused row, advance to the next refused row */
	if (rows->refused_taken)
		rows->refused = ra_refused_rows_next(rows->reader, &rows->refused_entity);
	rows->refused_taken = false;
	if (rows->next == rows->nready &&
		(has_more(rows) ||
		 (rows->series.rebuilds != NULL && rows->series.first < rows->nentities)))
	{
		/* read outside the trial, so that rolling it back after an expression's error does not affect our scans */
		ra_trial_end(&rows->trial);
		if (has_more(rows))
			read_portion(rows);
		else
			read_series(rows);
		ra_trial_begin(&rows->trial);
	}
	if (rows->next < rows->nready)
	{
		const StoredRow *stored = &rows->stored[rows->next];

		if (rows->refused == NULL || stored->entity < rows->refused_entity ||
			(stored->entity == rows->refused_entity &&
			 precedes(rows->fs, &stored->row, rows->refused)))
		{
			rows->next++;
			*entity = stored->entity;
			return &stored->row;
		}
	}
	rows->refused_taken = rows->refused != NULL;
	*entity = rows->refused_entity;
	return rows->refused;
}

bool
ra_table_rows_unread(const RaTableRows *rows, int entity)
{
	return bms_is_member(entity, rows->series.unread);
}

RaRowVersion
ra_table_rows_version(const RaTableRows *rows)
{
	RaRowVersion version = {0};

	Assert(!rows->narrow);
	if (rows->refused_taken)
		version.xmin = ra_refused_rows_xmin(rows->reader, &version.ctid);
	else
		version = rows->stored[rows->next - 1].version;
	version.refused = rows->refused_taken;
	return version;
}

bool
ra_table_rows_skipped(const RaTableRows *rows, RaSkipEvent skip)
{
	StoredRow  *stored;
	RaSkipVerdict verdict;

	if (skip == NULL || rows->refused_taken)
		return false;
	stored = &rows->stored[rows->next - 1];
	if (!TransactionIdIsValid(stored->version.xmin))
		return false;			/* another node has it */
	verdict = skip(rows->fs->stream_id, stored->row.key, stored->version.xmin);
	if (verdict != RA_SKIP_IF_INSERTED)
		return verdict == RA_SKIP;
	return stored->version.inserted ||
		ra_row_inserted_by_xmin(stored->version.table, stored->version.ctid);
}

bool
ra_reread_row(RaFeatureSet *fs, RaRow *row, Snapshot snapshot)
{
	return reread(fs, row, false, snapshot);
}

bool
ra_reread_event(RaFeatureSet *fs, RaRow *row, Snapshot snapshot)
{
	bool		any_null = false;

	for (int i = 0; i < fs->key.n; i++)
		any_null |= row->nulls[ra_captured_index(fs, fs->key.attnos[i])];
	return reread(fs, row, any_null, snapshot);
}

/* Read a row by its key.  With by_time, its NULLs and its time must match; see key_query(). */
static bool
reread(RaFeatureSet *fs, RaRow *row, bool by_time, Snapshot snapshot)
{
	RebuildPlans *plans = plans_get(fs);
	MemoryContext caller = CurrentMemoryContext;
	Datum	   *args = palloc((fs->key.n + 1) * sizeof(Datum));
	char	   *nulls = palloc(fs->key.n + 1);
	Portal		portal;
	Reader		reader;
	HeapTuple	tuple = NULL;
	TupleDesc	desc;
	KeptPlan   *kept;
	SPIPlanPtr	plan;
	int64		from = by_time ? row->time : PG_INT64_MIN;
	RaTableQuery query;
	int			shard = RA_ANY_SHARD;
	int			level;
	int			i;

	Assert(ra_holds_no_lock());
	for (i = 0; i < fs->key.n; i++)
	{
		bool		isnull;

		args[i] = ra_row_value(fs, row, fs->key.attnos[i], &isnull);
		nulls[i] = isnull ? 'n' : ' ';
		if (fs->key.attnos[i] == fs->time_attno && (isnull || !ra_time_value(fs, args[i], &from)))
			from = PG_INT64_MIN;
	}
	args[fs->key.n] = by_time ? ra_time_datum(fs, row->time) : (Datum) 0;
	nulls[fs->key.n] = ' ';
	if (memchr(nulls, 'n', fs->key.n) == NULL)
		shard = ra_shard_of(fs, &fs->key, args);
	kept = kept_plan(fs, BY_KEY, shard, false, from);

	/* a table that is small now may grow before it is planned anew */
	level = ra_plan_settings(true);
	SPI_connect();
	begin_reading(fs, plans, &reader);
	plan = kept->plan;
	if (by_time || plan == NULL)
	{
		query = key_query(fs, shard, args, by_time ? nulls : NULL);
		append_floor(&query.sql, fs, kept->how.floor);
		plan = prepare_query(fs, &query, kept->how.options, !by_time);
	}
	if (!by_time)
		kept->plan = plan;
	PushActiveSnapshot(snapshot);
	if (memchr(nulls, 'n', fs->key.n) != NULL)
		portal = SPI_cursor_open(NULL, plan, args, nulls, true);
	else
		portal = ra_open_by_index(plan, args, &(RaIndexUse) {&fs->key});
	PopActiveSnapshot();
	ra_scan_unlocked(portal->queryDesc);
	SPI_cursor_fetch(portal, true, 1);
	SPI_cursor_close(portal);
	end_reading(&reader);
	if (level >= 0)
		AtEOXact_GUC(false, level);
	MemoryContextSwitchTo(caller);
	desc = CreateTupleDescCopy(SPI_tuptable->tupdesc);
	if (SPI_processed > 0)
		tuple = heap_copytuple(SPI_tuptable->vals[0]);
	SPI_finish();
	MemoryContextSwitchTo(caller);

	/* a key identifies a row in all shards, but on plain nodes only within its node */
	if (shard != RA_ANY_SHARD && ra_is_elsewhere(fs, NULL, shard))
	{
		query = key_query(fs, shard, args, NULL);
		tuple = reread_elsewhere(fs, &query, desc);
	}
	if (tuple == NULL)
		return false;
	for (i = 0; i < fs->ncaptured; i++)
		row->values[i] = SPI_getbinval(tuple, desc, MANY_CAPTURED + i + 1, &row->nulls[i]);
	ra_row_identify(fs, row);
	return true;
}

/* Return the first row that a query finds on other nodes, or NULL */
static HeapTuple
reread_elsewhere(RaFeatureSet *fs, const RaTableQuery *query, TupleDesc desc)
{
	Tuplestorestate *store = ra_gather_all(fs, query, desc);
	TupleTableSlot *slot = MakeSingleTupleTableSlot(desc, &TTSOpsMinimalTuple);
	HeapTuple	tuple = tuplestore_gettupleslot(store, true, false, slot) ?
		ExecCopySlotHeapTuple(slot) : NULL;

	ExecDropSingleTupleTableSlot(slot);
	tuplestore_end(store);
	return tuple;
}

List *
ra_read_matching_rows(RaFeatureSet *fs, const RaReference *reference, Datum keys, int64 from,
					  int limit, Snapshot snapshot, RaSkipEvent skip, bool *too_many)
{
	MemoryContext caller = CurrentMemoryContext;
	Oid			types[2] = {fs->time_type};
	Datum		args[2] = {ra_time_datum(fs, from > PG_INT64_MIN ? from - 1 : from), keys};
	List	   *rows = NIL;
	StringInfoData sql;
	SPIPlanPtr	plan;
	SPITupleTable *table;
	Reader		reader;

	initStringInfo(&sql);
	appendStringInfoString(&sql, "SELECT NULL");
	ra_append_columns(&sql, fs);
	appendStringInfoString(&sql, ", t.xmin, t.tableoid, t.ctid FROM ");
	ra_append_table(&sql, fs);
	appendStringInfo(&sql, " WHERE t.%s > $1",
					 quote_identifier(get_attname(fs->relid, fs->time_attno, false)));
	if (reference != NULL)
	{
		types[1] = get_array_type(ARR_ELEMTYPE(DatumGetArrayTypeP(keys)));
		appendStringInfo(&sql, " AND t.%s %s ANY ($2)",
						 quote_identifier(get_attname(fs->relid, reference->shape.event_attno, false)),
						 ra_operator_text(reference->shape.event_operator));
	}
	appendStringInfo(&sql, " LIMIT %d", limit);

	SPI_connect();
	begin_reading(fs, plans_get(fs), &reader);
	plan = SPI_prepare(sql.data, reference != NULL ? 2 : 1, types);
	if (plan == NULL || SPI_execute_snapshot(plan, args, NULL, snapshot, InvalidSnapshot, true, false,
											 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read events of stream \"%s\"", fs->name);
	end_reading(&reader);
	MemoryContextSwitchTo(caller);
	*too_many = SPI_processed == (uint64) limit;
	table = SPI_tuptable;
	for (uint64 r = 0; r < table->numvals && !*too_many; r++)
	{
		RaRow	   *row = copy_result_row(fs, table, r);

		if (skip == NULL || !is_queued(fs, row, table->vals[r], table->tupdesc, skip))
			rows = lappend(rows, row);
	}
	SPI_finish();
	MemoryContextSwitchTo(caller);
	return rows;
}

List *
ra_read_keys_after(RaFeatureSet *fs, int64 after, int limit, Snapshot snapshot)
{
	MemoryContext caller = CurrentMemoryContext;
	const char *time = quote_identifier(get_attname(fs->relid, fs->time_attno, false));
	Bitmapset  *wanted = bms_make_singleton(fs->time_attno);
	Datum		arg = ra_time_datum(fs, after);
	List	   *rows = NIL;
	StringInfoData sql;
	SPIPlanPtr	plan;
	SPITupleTable *table;
	Reader		reader;

	for (int i = 0; i < fs->key.n; i++)
		wanted = bms_add_member(wanted, fs->key.attnos[i]);
	initStringInfo(&sql);
	appendStringInfoString(&sql, "SELECT NULL");
	for (int i = 0; i < fs->ncaptured; i++)
	{
		if (bms_is_member(fs->captured[i], wanted))
			appendStringInfo(&sql, ", t.%s",
							 quote_identifier(get_attname(fs->relid, fs->captured[i], false)));
		else
			appendStringInfoString(&sql, ", NULL");
	}
	appendStringInfoString(&sql, " FROM ");
	ra_append_table(&sql, fs);
	appendStringInfo(&sql, " WHERE t.%s > $1 ORDER BY t.%s FETCH FIRST %d ROWS WITH TIES", time,
					 time, limit);

	SPI_connect();
	begin_reading(fs, plans_get(fs), &reader);
	plan = SPI_prepare(sql.data, 1, &fs->time_type);
	if (plan == NULL ||
		SPI_execute_snapshot(plan, &arg, NULL, snapshot, InvalidSnapshot, true, false,
							 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read events of stream \"%s\"", fs->name);
	end_reading(&reader);
	MemoryContextSwitchTo(caller);
	table = SPI_tuptable;
	for (uint64 r = 0; r < table->numvals; r++)
		rows = lappend(rows, copy_result_row(fs, table, r));
	SPI_finish();
	MemoryContextSwitchTo(caller);
	return rows;
}

int64
ra_read_latest_time(RaFeatureSet *fs)
{
	const char *time = quote_identifier(get_attname(fs->relid, fs->time_attno, false));
	char	   *sql = psprintf("SELECT t.%s FROM %s WHERE t.%s < 'infinity'"
							   " ORDER BY 1 DESC LIMIT 1",
							   time, ra_table_sql(fs, RA_OWN_GROUP, RA_ANY_SHARD), time);
	int64		latest = PG_INT64_MIN;
	bool		isnull;
	Reader		reader;

	SPI_connect();
	begin_reading(fs, plans_get(fs), &reader);
	PushActiveSnapshot(GetLatestSnapshot());
	if (SPI_execute(sql, true, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not read events of stream \"%s\"", fs->name);
	PopActiveSnapshot();
	end_reading(&reader);
	if (SPI_processed > 0 &&
		!ra_time_value(fs, SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &isnull),
					   &latest))
		latest = PG_INT64_MAX;
	SPI_finish();
	return latest;
}

/* Copy row r of a result, which has the captured columns from its second column on */
static RaRow *
copy_result_row(RaFeatureSet *fs, const SPITupleTable *table, uint64 r)
{
	HeapTuple	tuple = heap_copytuple(table->vals[r]);
	RaRow	   *row = palloc(sizeof(RaRow));

	row->values = palloc(fs->ncaptured * sizeof(Datum));
	row->nulls = palloc(fs->ncaptured * sizeof(bool));
	for (int i = 0; i < fs->ncaptured; i++)
		row->values[i] = SPI_getbinval(tuple, table->tupdesc, i + 2, &row->nulls[i]);
	ra_row_identify(fs, row);
	return row;
}

/* Does the row belong to a later batch?  The tuple ends with its xmin, tableoid and ctid. */
static bool
is_queued(const RaFeatureSet *fs, const RaRow *row, HeapTuple tuple, TupleDesc desc,
		  RaSkipEvent skip)
{
	bool		isnull;
	Datum		xmin = SPI_getbinval(tuple, desc, desc->natts - 2, &isnull);
	Datum		relid = SPI_getbinval(tuple, desc, desc->natts - 1, &isnull);
	Datum		ctid = SPI_getbinval(tuple, desc, desc->natts, &isnull);
	RaSkipVerdict verdict = skip(fs->stream_id, row->key, DatumGetTransactionId(xmin));

	if (verdict != RA_SKIP_IF_INSERTED)
		return verdict == RA_SKIP;
	return ra_row_inserted_by_xmin(DatumGetObjectId(relid), *(ItemPointer) DatumGetPointer(ctid));
}

static inline bool
is_tie(const StoredRow *a, const StoredRow *b)
{
	return a->entity == b->entity && a->row.time == b->row.time;
}

/* Begin an index scan for each of the reader's entities.  Returns false if a query is needed. */
static bool
open_scans(RaTableRows *rows, const RaRebuild *rebuilds, int64 lower, int64 upper)
{
	RaFeatureSet *fs = rows->fs;
	const RaEntity *entity = rows->entity;
	int			ncolumns = entity->columns.n;
	int			shard = common_shard(fs, entity, rows->nentities, rebuilds);
	Datum	   *values = palloc((ncolumns + 2) * sizeof(Datum));
	Oid			relid = fs->relid;
	int			n = 0;
	Reader		reader;

	if ((entity->columns.computed && ncolumns > 0) || ra_is_elsewhere(fs, entity, shard))
		return false;
	if (ra_shard_count(fs) > 0)
		relid = shard != RA_ANY_SHARD ? fs->placement->citus->shards[shard].relid : InvalidOid;
	if (!OidIsValid(relid))
		return false;

	ra_owner_check(fs);
	rows->how = plan_scans(rows);
	rows->scans = (RaIndexScan **) palloc0(rows->nentities * sizeof(RaIndexScan *));
	begin_reading(fs, plans_get(fs), &reader);
	for (; n < rows->nentities; n++)
	{
		for (int i = 0; i < ncolumns; i++)
			values[i] = rebuilds[n].values[i];
		values[ncolumns] = ra_time_datum(fs, Max(lower, rebuilds[n].lower));
		values[ncolumns + 1] = ra_time_datum(fs, entity->hops != NULL ?
											 Min(upper, rebuilds[n].upper) : upper);
		rows->scans[n] = ra_scan_begin(rows->how->plan, relid, values, rows->snapshot,
									   !rows->narrow ? RA_ALL_VERSIONS :
									   rows->skips ? RA_RECENT_VERSIONS : RA_NO_VERSIONS);
		if (rows->scans[n] == NULL || !ra_scan_is_ordered(rows->scans[n]))
			break;
		if (rows->how->on_disk && entity->spec.earliest == 0 && entity->hops == NULL)
			ra_scan_prefetch(rows->scans[n]);
	}
	end_reading(&reader);
	if (n == rows->nentities)
	{
		rows->positions = rows->how->positions;
		return true;
	}
	end_scans(rows);
	rows->how = NULL;
	return false;
}

/*
 * Read all rows of entities that a reference leads to, such as the transfers of an owner's
 * accounts, with one index scan.  They come in no order, so this gives up if they exceed a portion.
 * Returns false if a query is needed.
 */
static bool
scan_linked(RaTableRows *rows, const RaRebuild *rebuilds, int64 lower, int64 upper)
{
	RaFeatureSet *fs = rows->fs;
	const RaScannedRow *row = NULL;
	RaIndexScan *scan;
	Reader		reader;

	if (!rows->entity->columns.computed || ra_is_spread(fs) || ra_shard_count(fs) > 0)
		return false;
	rows->filter = ra_entity_filter(fs, rows->entity, rows->nentities, rebuilds, rows->snapshot, 2);
	if (rows->filter->link == 0)
		return false;
	ra_owner_check(fs);
	begin_reading(fs, plans_get(fs), &reader);
	scan = ra_scan_begin(plan_scans(rows)->plan, fs->relid,
						 (Datum[]) {rows->filter->link_values, ra_time_datum(fs, lower),
						 ra_time_datum(fs, upper)}, rows->snapshot, RA_ALL_VERSIONS);
	begin_receiving(&rows->receiver, CMD_SELECT, NULL);
	while (scan != NULL && (row = ra_scan_next(scan)) != NULL && rows->nstored < PORTION)
	{
		StoredRow  *stored = add_stored(rows);

		stored->version = row->version;
		copy_values(rows, &stored->row, row->values, row->nulls, NULL, rows->spare_cxt);
	}
	if (scan != NULL)
		ra_scan_end(scan);
	end_receiving(&rows->receiver);
	end_reading(&reader);
	if (scan == NULL || row != NULL)
	{
		rows->nstored = rows->received = rows->accessed = 0;
		return false;
	}
	identify_rows(rows, 0);
	rows->nready = rows->nstored;
	qsort(rows->stored, rows->nstored, sizeof(StoredRow), compare_entities);
	order_ties(rows);
	return true;
}

/* Return how the reader's entity is scanned, and plan that first if necessary */
static EntityScans *
plan_scans(const RaTableRows *rows)
{
	RaFeatureSet *fs = rows->fs;
	const RaEntity *entity = rows->entity;
	EntityScans *how = &plans_get(fs)->scans[2 * (entity - fs->entities) + rows->narrow];
	AttrNumber	link = rows->filter != NULL ? rows->filter->link : 0;
	Oid			link_operator = link != 0 ? rows->filter->link_operator : InvalidOid;
	List	   *conditions = NIL;
	Bitmapset  *columns = NULL;
	MemoryContext caller;

	if (how->plan != NULL && how->link == link && how->link_operator == link_operator)
		return how;
	caller = MemoryContextSwitchTo(fs->cxt);
	if (link != 0)
		conditions = list_make1(ra_scan_any(column_var(fs, link), link_operator));
	for (int i = 0; i < entity->columns.n && link == 0; i++)
		conditions = lappend(conditions,
							 make_condition(fs, entity->columns.attnos[i], BTEqualStrategyNumber));
	conditions = lappend(conditions, make_condition(fs, fs->time_attno, BTGreaterStrategyNumber));
	conditions = lappend(conditions, make_condition(fs, fs->time_attno, BTLessEqualStrategyNumber));
	if (rows->narrow)
	{
		columns = ra_window_columns(fs, entity);
		how->positions = find_positions(fs, entity, 0);
	}
	for (int i = 0; i < fs->ncaptured && !rows->narrow; i++)
		columns = bms_add_member(columns, fs->captured[i]);
	how->plan = ra_scan_plan(fs->relid, conditions, columns, link == 0 ? fs->time_attno : 0, false);
	how->link = link;
	how->link_operator = link_operator;
	MemoryContextSwitchTo(caller);
	return how;
}

static Node *
column_var(const RaFeatureSet *fs, AttrNumber attno)
{
	Form_pg_attribute att = TupleDescAttr(fs->row->tts_tupleDescriptor, attno - 1);

	return (Node *) makeVar(1, attno, att->atttypid, att->atttypmod, att->attcollation, 0);
}

/* Make a condition that compares a column with a value of its own type */
static RaScanCondition *
make_condition(const RaFeatureSet *fs, AttrNumber attno, StrategyNumber strategy)
{
	Form_pg_attribute att = TupleDescAttr(fs->row->tts_tupleDescriptor, attno - 1);
	TypeCacheEntry *type = lookup_type_cache(att->atttypid, TYPECACHE_BTREE_OPFAMILY);

	return ra_scan_condition(column_var(fs, attno),
							 get_opfamily_member(type->btree_opf, type->btree_opintype,
												 type->btree_opintype, (int16) strategy),
							 att->attcollation, att->atttypid, RA_SCAN_REQUIRED);
}

/* Receive the next portion of rows from the index scans */
static void
fetch_from_scans(RaTableRows *rows)
{
	begin_receiving(&rows->receiver, CMD_SELECT, NULL);
	for (int n = 0; n < PORTION && has_more(rows);)
	{
		const RaScannedRow *row = rows->entity->spec.earliest > 0 &&
			rows->scanned == EARLIEST_ROWS ? NULL : ra_scan_next(rows->scans[rows->scan]);
		StoredRow  *stored;

		if (row == NULL)
		{
			ra_scan_end(rows->scans[rows->scan++]);
			rows->scanned = 0;
			continue;
		}
		stored = add_stored(rows);
		stored->entity = rows->scan;
		stored->version = row->version;
		copy_values(rows, &stored->row, row->values, row->nulls, rows->positions,
					rows->portion_cxt);
		rows->scanned += rows->entity->spec.earliest > 0;
		n++;
	}
	end_receiving(&rows->receiver);
}

/* End the index scans that have begun and not ended yet */
static void
end_scans(RaTableRows *rows)
{
	for (; has_more(rows) && rows->scans[rows->scan] != NULL; rows->scan++)
		ra_scan_end(rows->scans[rows->scan]);
}

/*
 * Have many of the reader's pages come from storage, and not from the kernel's cache?  The kernel
 * is asked only if many were not in shared buffers, so its count includes what was read in between.
 */
static bool
has_waited_for_storage(const RaTableRows *rows)
{
	static int64 blocks = 0;
	int64		before = blocks;
	int64		pages = pgBufferUsage.shared_blks_read - rows->pages_before;
	struct rusage usage;

	if (pages * ENTITIES_PER_READ < rows->nentities || getrusage(RUSAGE_SELF, &usage) != 0)
		return false;
	blocks = usage.ru_inblock;
	return (blocks - before) / (BLCKSZ / RUSAGE_BLOCK) * ENTITIES_PER_READ >= rows->nentities;
}

/* Open the query of some entities, and receive the rows that other nodes have for it */
static Portal
open_query(RaTableRows *rows, int n, const RaRebuild *rebuilds, int64 lower, int64 upper)
{
	return rows->entity->columns.computed ? open_computed(rows, n, rebuilds, lower, upper) :
		open_entities(rows, n, rebuilds, lower, upper);
}

/* Run the next queries of a series, until some rows are ready or none are left */
static void
read_series(RaTableRows *rows)
{
	Series	   *series = &rows->series;
	MemoryContext caller = CurrentMemoryContext;

	rows->next = rows->nready = 0;
	while (rows->nready == 0 && series->first < rows->nentities)
	{
		int			n = Min(series->together, rows->nentities - series->first);

		read_next_query(rows, n);
		MemoryContextSwitchTo(GetMemoryChunkContext(rows));
		if (series->cut == PG_INT64_MAX)
		{
			rows->nready = rows->nstored;
			series->first += n;
			series->from = series->lower;
			series->together = 2 * n;
		}
		else if (n > 1)
			series->together = Max(n / 4, 1);
		else if (rows->fs->placement->only_small)
			series->unread = bms_add_member(series->unread, series->first++);
		else if (ra_nodes_out_of_time())
		{
			ra_note_missing_node(rows->fs, ra_node_name);
			series->first = rows->nentities;
		}
		else
		{
			while (rows->nready < rows->nstored &&
				   rows->stored[rows->nready].row.time < series->cut)
				rows->nready++;

			/*
			 * Double the portion if it did not get past one event time, since a node may have more rows of that
			 * time than it holds.  Also double it if there is no index: each query may then read the whole
			 * table, so there must be few queries.
			 */
			if (series->cut - 1 <= series->from ||
				(!rows->entity->has_index && series->portion < 64 * NODE_PORTION))
				series->portion *= 2;
			series->from = series->cut - 1;
			series->together = 1;
			if (series->cut == PG_INT64_MAX - 1)
			{
				/* only rows with an infinite time are left */
				series->first++;
				series->from = series->lower;
			}
		}
	}
	order_ties(rows);
	MemoryContextSwitchTo(caller);
}

/* Replace the stored rows with a portion of each node's rows of the series' next n entities */
static void
read_next_query(RaTableRows *rows, int n)
{
	Series	   *series = &rows->series;
	Size		before;
	Reader		reader;

	MemoryContextReset(rows->portion_cxt);
	MemoryContextSwitchTo(rows->portion_cxt);
	rows->nstored = 0;
	series->cut = PG_INT64_MAX;
	rows->portal = open_query(rows, n, series->rebuilds + series->first, series->from,
							  series->upper);
	before = rows->nstored;
	begin_reading(rows->fs, plans_get(rows->fs), &reader);
	(void) PortalRunFetch(rows->portal, FETCH_FORWARD, series->portion, &rows->receiver);
	SPI_cursor_close(rows->portal);
	rows->portal = NULL;
	end_reading(&reader);
	if (rows->nstored - before == (Size) series->portion)
	{
		RaRow		last = rows->stored[rows->nstored - 1].row;

		ra_row_identify(rows->fs, &last);
		series->cut = Min(series->cut, last.timed ? last.time : PG_INT64_MAX - 1);
	}
	identify_rows(rows, before);
	for (Size i = 0; i < rows->nstored; i++)
		rows->stored[i].entity += series->first;
	qsort(rows->stored, rows->nstored, sizeof(StoredRow), compare_entities);
	rows->nready = 0;
}

/* Discard the previous portion, and read until some rows are ready or none are left */
static void
read_portion(RaTableRows *rows)
{
	MemoryContext done = rows->portion_cxt;
	Reader		reader;

	rows->portion_cxt = rows->spare_cxt;
	rows->spare_cxt = done;
	rows->nstored -= rows->nready;
	for (Size i = 0; i < rows->nstored; i++)
	{
		RaRow	   *row = &rows->stored[i].row;

		rows->stored[i] = rows->stored[rows->nready + i];
		copy_values(rows, row, row->values, row->nulls, NULL, rows->portion_cxt);
	}
	MemoryContextReset(done);

	rows->next = rows->nready = 0;
	while (rows->nready == 0 && has_more(rows))
	{
		Size		before = rows->nstored;

		begin_reading(rows->fs, plans_get(rows->fs), &reader);
		if (rows->how != NULL)
			fetch_from_scans(rows);
		else if (PortalRunFetch(rows->portal, FETCH_FORWARD, PORTION, &rows->receiver) < PORTION)
		{
			SPI_cursor_close(rows->portal);
			rows->portal = NULL;
		}
		end_reading(&reader);
		identify_rows(rows, before);
		if (!has_more(rows))
			rows->nready = rows->nstored;
	}
	if (rows->several)
		qsort(rows->stored, rows->nstored, sizeof(StoredRow), compare_entities);
	if (rows->entity->hops == NULL)
		order_ties(rows);
}

/* Find the time and key of the rows just received, and how many rows are ready */
static void
identify_rows(RaTableRows *rows, Size first)
{
	MemoryContext caller;

	if (rows->filter != NULL)
		keep_wanted(rows, first);
	caller = MemoryContextSwitchTo(rows->portion_cxt);
	for (Size i = first; i < rows->nstored; i++)
	{
		StoredRow  *stored = &rows->stored[i];

		ra_row_identify(rows->fs, &stored->row);
		stored->row.key = ra_salted_key(stored->row.key, stored->version.xmin,
										stored->version.table);
		if (rows->entity->hops != NULL)
			rows->nready = i + 1;	/* a search may end in the middle of very many ties */
		else if (i > 0 && !rows->several && !is_tie(stored - 1, stored))
			rows->nready = i;
	}
	MemoryContextSwitchTo(caller);
}

/* Receive the rows that other nodes have for a query, before those of the local portal */
static void
gather(RaTableRows *rows, RaTableQuery *query, Portal local)
{
	int			time = ra_captured_index(rows->fs, rows->fs->time_attno);

	query->portion = rows->series.portion;
	query->time_column = rows->narrow ? rows->positions[time] : MANY_CAPTURED + time;
	query->salt = rows->narrow ? &rows->salt : NULL;
	query->cut = &rows->series.cut;
	rows->several = true;
	ra_gather_hook(rows->fs, query, local->tupDesc, &rows->receiver);
	rows->salt = 0;
	identify_rows(rows, 0);
}

/* Return the shard that has all rows of these entities, or RA_ANY_SHARD */
static int
common_shard(const RaFeatureSet *fs, const RaEntity *entity, int n, const RaRebuild *rebuilds)
{
	int			shard = ra_shard_of(fs, &entity->columns, rebuilds[0].values);

	for (int k = 1; k < n && shard != RA_ANY_SHARD; k++)
	{
		if (ra_shard_of(fs, &entity->columns, rebuilds[k].values) != shard)
			shard = RA_ANY_SHARD;
	}
	return shard;
}

/* Of the rows just received, keep those of the wanted entities, and move them to the portion */
static void
keep_wanted(RaTableRows *rows, Size first)
{
	MemoryContext caller = MemoryContextSwitchTo(rows->spare_cxt);
	Size		n = first;

	for (Size i = first; i < rows->nstored; i++)
	{
		StoredRow	stored = rows->stored[i];

		ResetExprContext(rows->fs->econtext);
		stored.entity = ra_entity_filter_find(rows->filter, rows->fs, rows->entity, &stored.row);
		if (stored.entity < 0)
			continue;
		copy_values(rows, &stored.row, stored.row.values, stored.row.nulls, NULL,
					rows->portion_cxt);
		rows->stored[n++] = stored;
	}
	rows->nstored = n;
	MemoryContextSwitchTo(caller);
	MemoryContextReset(rows->spare_cxt);
}

static int
compare_entities(const void *a, const void *b)
{
	const StoredRow *x = a;
	const StoredRow *y = b;

	if (x->entity != y->entity)
		return x->entity < y->entity ? -1 : 1;
	return (x->row.time > y->row.time) - (x->row.time < y->row.time);
}

/* DestReceiver callback: start counting page accesses for a portion.  It runs after planning, which must not count. */
static void
begin_receiving(DestReceiver *self, int operation, TupleDesc desc)
{
	((RaTableRows *) self)->accessed -= ra_pages_accessed();
}

/* Return the place for another row of the portion */
static StoredRow *
add_stored(RaTableRows *rows)
{
	if (rows->nstored == rows->room)
	{
		rows->room *= 2;
		rows->stored = repalloc_huge(rows->stored, rows->room * sizeof(StoredRow));
	}
	rows->received++;
	return &rows->stored[rows->nstored++];
}

static bool
receive_row(TupleTableSlot *slot, DestReceiver *self)
{
	RaTableRows *rows = (RaTableRows *) self;
	StoredRow  *stored = add_stored(rows);

	slot_getallattrs(slot);
	stored->entity = (int) DatumGetInt64(slot->tts_values[MANY_ORDINALITY]) - 1;
	if (rows->narrow)
	{
		stored->version = (RaRowVersion) {rows->salt != 0 ? InvalidTransactionId :
		FrozenTransactionId, rows->salt};
		copy_values(rows, &stored->row, slot->tts_values, slot->tts_isnull, rows->positions,
					rows->portion_cxt);
		return true;
	}
	stored->version.inserted = false;
	stored->version.xmin = DatumGetTransactionId(slot->tts_values[MANY_XMIN]);
	stored->version.table = DatumGetObjectId(slot->tts_values[MANY_TABLE]);
	stored->version.ctid = *(ItemPointer) DatumGetPointer(slot->tts_values[MANY_CTID]);
	copy_values(rows, &stored->row, slot->tts_values + MANY_CAPTURED,
				slot->tts_isnull + MANY_CAPTURED, NULL,
				rows->filter != NULL ? rows->spare_cxt : rows->portion_cxt);
	return true;
}

/* DestReceiver callback, called at the end of each portion */
static void
end_receiving(DestReceiver *self)
{
	RaTableRows *rows = (RaTableRows *) self;

	rows->accessed += ra_pages_accessed();

	/* hops() has a budget of its own */
	if (rows->entity->hops == NULL)
		ra_check_read("windows by ", rows->entity->label, rows->received, rows->accessed);
}

/* Give the row a copy of the captured columns.  For "positions", if given, see RaTableRows. */
static void
copy_values(RaTableRows *rows, RaRow *row, const Datum *values, const bool *nulls,
			const int *positions, MemoryContext cxt)
{
	const RaFeatureSet *fs = rows->fs;
	MemoryContext old = MemoryContextSwitchTo(cxt);

	row->values = palloc(fs->ncaptured * (sizeof(Datum) + sizeof(bool)));
	row->nulls = (bool *) (row->values + fs->ncaptured);
	for (int i = 0; i < fs->ncaptured; i++)
	{
		Form_pg_attribute att = TupleDescAttr(fs->row->tts_tupleDescriptor, fs->captured[i] - 1);
		int			from = positions != NULL ? positions[i] : i;

		row->nulls[i] = from < 0 || nulls[from];
		row->values[i] = row->nulls[i] ? (Datum) 0 :
			att->attbyval ? values[from] : datumCopy(values[from], false, att->attlen);
	}
	MemoryContextSwitchTo(old);
}

/* Sort rows of equal time by key */
static void
order_ties(RaTableRows *rows)
{
	MemoryContext old = MemoryContextSwitchTo(rows->portion_cxt);
	Size		first = 0;

	for (Size i = 1; i <= rows->nready; i++)
	{
		if (i < rows->nready && is_tie(&rows->stored[first], &rows->stored[i]))
			continue;
		if (i - first > 1)
		{
			for (Size k = first; k < i; k++)
				ra_key_order_value(rows->fs, &rows->stored[k].row, &rows->stored[k].order);
			qsort_arg(rows->stored + first, i - first, sizeof(StoredRow), compare_keys, rows->fs);
		}
		first = i;
	}
	MemoryContextSwitchTo(old);
}

static int
compare_keys(const void *a, const void *b, void *fs)
{
	return ra_key_order_compare(fs, &((const StoredRow *) a)->order,
								&((const StoredRow *) b)->order);
}

/* Does row a come before row b, by time and then by key? */
static bool
precedes(const RaFeatureSet *fs, const RaRow *a, const RaRow *b)
{
	RaValue		order_a;
	RaValue		order_b;

	if (a->time != b->time)
		return a->time < b->time;
	ra_key_order_value(fs, a, &order_a);
	ra_key_order_value(fs, b, &order_b);
	return ra_key_order_compare(fs, &order_a, &order_b) < 0;
}

/*
 * Plans die with the rule set, whose columns and types they name.
 */
static RebuildPlans *
plans_get(RaFeatureSet *fs)
{
	ListCell   *lc;
	RebuildPlans *plans;
	MemoryContext old;
	Relation	rel;
	Oid			owner;

	foreach(lc, plan_cache)
	{
		plans = lfirst(lc);
		if (plans->cxt == fs->cxt)
			return plans;
	}

	/* opening the table can fail, so do it before the new entry is added to plan_cache */
	rel = table_open(fs->relid, AccessShareLock);
	owner = rel->rd_rel->relowner;
	table_close(rel, AccessShareLock);

	old = MemoryContextSwitchTo(TopMemoryContext);
	plans = palloc0(sizeof(RebuildPlans));
	plans->cxt = fs->cxt;
	plans->owner = owner;
	plans->n = 2 * (fs->nentities + 1) * (ra_shard_count(fs) + 1);
	plans->kept = (List **) palloc0(plans->n * sizeof(List *));
	plans->scans = palloc0(sizeof(EntityScans) * 2 * fs->nentities);
	plan_cache = lcons(plans, plan_cache);
	MemoryContextSwitchTo(old);

	plans->callback.func = plans_forget;
	plans->callback.arg = plans;
	MemoryContextRegisterResetCallback(fs->cxt, &plans->callback);
	return plans;
}

/*
 * Return the entry for the query that reads an entity, or a row BY_KEY, from a shard or
 * RA_ANY_SHARD, and no rows before "from".  The worker also locks its partitions.
 */
static KeptPlan *
kept_plan(RaFeatureSet *fs, int entity, int shard, bool narrow, int64 from)
{
	int			query = 2 * (entity + 1) + narrow;
	List	  **list = &plans_get(fs)->kept[query * (ra_shard_count(fs) + 1) + shard + 1];
	RaPartitionPlan how = ra_partitions_plan(fs, from, ra_budget_in_worker());
	MemoryContext caller;
	KeptPlan   *kept;
	ListCell   *lc;

	foreach(lc, *list)
	{
		kept = lfirst(lc);
		if (kept->how.floor == how.floor && kept->how.options == how.options)
			return kept;
	}
	caller = MemoryContextSwitchTo(fs->cxt);
	kept = palloc(sizeof(KeptPlan));
	*kept = (KeptPlan) {how, NULL};
	*list = lcons(kept, *list);
	MemoryContextSwitchTo(caller);
	return kept;
}

/* Prepare a query for this node's rows */
static SPIPlanPtr
prepare_query(RaFeatureSet *fs, const RaTableQuery *query, int options, bool keep)
{
	SPIPlanPtr	plan = SPI_prepare_cursor(ra_query_sql(fs, query, RA_OWN_GROUP), query->nargs,
										  query->types, options);

	if (plan == NULL)
		elog(ERROR, "could not prepare a query of stream \"%s\": %s", fs->name,
			 SPI_result_code_string(SPI_result));
	if (keep)
		SPI_keepplan(plan);
	return plan;
}

static void
plans_forget(void *arg)
{
	RebuildPlans *plans = arg;

	plan_cache = list_delete_ptr(plan_cache, plans);
	for (int i = 0; i < plans->n; i++)
	{
		ListCell   *lc;

		foreach(lc, plans->kept[i])
		{
			if (((KeptPlan *) lfirst(lc))->plan != NULL)
				SPI_freeplan(((KeptPlan *) lfirst(lc))->plan);
		}
	}
	pfree((void *) plans->kept);
	pfree(plans->scans);
	pfree(plans);
}

/*
 * Begin reading the table as its owner.
 *
 * A session that waits for the worker must not find a deadlock, so the worker avoids waiting for
 * locks; the stream can catch up later (worker/batch.c).  It takes those that are known in advance
 * without waiting (kept_plan()).  The server takes the others, on indexes and on partitions that
 * the planner selects, with the shortest possible lock_timeout.
 */
static void
begin_reading(const RaFeatureSet *fs, const RebuildPlans *plans, Reader *reader)
{
	reader->context.callback = explain_denial;
	reader->context.arg = (void *) fs;
	reader->context.previous = error_context_stack;
	error_context_stack = &reader->context;
	reader->lock_timeout = ra_budget_wait_briefly();
	ra_owner_become(plans->owner, &reader->caller);
}

static void
end_reading(const Reader *reader)
{
	ra_unbecome(&reader->caller);
	LockTimeout = reader->lock_timeout;
	error_context_stack = reader->context.previous;
}

/* Error context callback: explain a missing privilege that ra_owner_check() does not test for */
static void
explain_denial(void *arg)
{
	const RaFeatureSet *fs = arg;

	if (geterrcode() != ERRCODE_INSUFFICIENT_PRIVILEGE)
		return;
	errdetail("The table of stream \"%s\" is read with the rights of its owner.", fs->name);
	errhint("SELECT * FROM risk_alert.check_setup()");
}

/*
 * SELECT ordinal, columns FROM unnest(...) of entities, table, in order of
 * ordinal and time.
 */
static RaTableQuery
entities_query(RaFeatureSet *fs, int entity_no, int shard, Datum *args, bool narrow, int64 floor)
{
	RaEntity   *entity = &fs->entities[entity_no];
	StringInfoData sql;
	int			nargs = entity->columns.n + (entity->hops != NULL ? 4 : 2);
	Oid		   *types = palloc(nargs * sizeof(Oid));
	const char *time;
	int			table_at;
	int			i;

	time = quote_identifier(get_attname(fs->relid, fs->time_attno, false));
	initStringInfo(&sql);
	appendStringInfoString(&sql, entity->has_index ? "SELECT e.ordinality, t.*" :
						   "SELECT e.ordinality, t.xmin, t.tableoid, t.ctid");
	if (!entity->has_index)
		ra_append_columns(&sql, fs);
	appendStringInfoString(&sql, " FROM ROWS FROM (");
	for (i = 0; i < entity->columns.n; i++)
	{
		Oid			array = get_array_type(getBaseType(entity->columns.types[i]));

		if (!OidIsValid(array))
			ereport(ERROR,
					(errcode(ERRCODE_DATATYPE_MISMATCH),
					 errmsg("column \"%s\" of type %s can't be an entity", entity->columns.names[i],
							format_type_be(entity->columns.types[i])),
					 errdetail("The type has no array type.")));
		types[i] = array;
		appendStringInfo(&sql, "%spg_catalog.unnest($%d)", i > 0 ? ", " : "", i + 1);
	}
	types[i] = fs->time_type;
	types[i + 1] = fs->time_type;
	if (entity->hops != NULL)
	{
		types[i + 2] = types[i + 3] = get_array_type(fs->time_type);
		appendStringInfo(&sql, ", pg_catalog.unnest($%d), pg_catalog.unnest($%d)", i + 3, i + 4);
	}
	appendStringInfoString(&sql, ") WITH ORDINALITY AS e (");
	for (i = 0; i < entity->columns.n; i++)
		appendStringInfo(&sql, "c%d, ", i + 1);
	appendStringInfo(&sql, "%sordinality), ", entity->hops != NULL ? "lower, upper, " : "");

	/*
	 * With an index on (entity, time) the only good plan is to look each
	 * entity up in it, however many the planner expects: OFFSET 0 keeps it
	 * from choosing another order.  Without one, the table must be read once,
	 * not once per entity.
	 */
	if (entity->has_index)
	{
		appendStringInfoString(&sql, "LATERAL (SELECT ");
		append_selected(&sql, fs, entity, narrow);
		appendStringInfoString(&sql, " FROM ");
	}
	table_at = sql.len;
	appendStringInfoString(&sql, " WHERE ");
	for (i = 0; i < entity->columns.n; i++)
		appendStringInfo(&sql, "t.%s %s e.c%d AND ", quote_identifier(entity->columns.names[i]),
						 ra_equality_operator(entity->columns.types[i]), i + 1);
	appendStringInfo(&sql, "t.%s > $%d AND t.%s <= $%d", time, entity->columns.n + 1,
					 time, entity->columns.n + 2);
	append_floor(&sql, fs, floor);

	/* hops() also tests each entity's own bounds; the common ones are still needed, to prune partitions early */
	if (entity->hops != NULL)
		appendStringInfo(&sql, " AND t.%s > e.lower AND t.%s <= e.upper", time, time);

	/* order by time only, as the index does; order_ties() sorts equal times, since a Sort would double a row's cost */
	if (entity->has_index)
		appendStringInfo(&sql, " ORDER BY t.%s%s) AS t", time,
						 entity->spec.earliest > 0 ?
						 " LIMIT " CppAsString2(EARLIEST_ROWS) : " OFFSET 0");
	else
		appendStringInfo(&sql, " ORDER BY e.ordinality, t.%s", time);
	return (RaTableQuery) {sql, table_at, nargs, types, args, shard, .by_index = entity->has_index};
}

/* Append the condition of RaPartitionPlan.floor.  The constant does not depend on any setting. */
static void
append_floor(StringInfo sql, const RaFeatureSet *fs, int64 floor)
{
	int			utc = 0;

	if (floor != PG_INT64_MIN)
		appendStringInfo(sql, " AND t.%s OPERATOR(pg_catalog.>=) '%s'::%s",
						 quote_identifier(get_attname(fs->relid, fs->time_attno, false)),
						 JsonEncodeDateTime(NULL, ra_time_datum(fs, floor), fs->time_type, &utc),
						 format_type_be_qualified(fs->time_type));
}

/* Append the columns that a query of entities selects from the table */
static void
append_selected(StringInfo sql, RaFeatureSet *fs, const RaEntity *entity, bool narrow)
{
	Bitmapset  *columns;
	const char *separator = "";

	if (!narrow)
	{
		appendStringInfoString(sql, "t.xmin, t.tableoid, t.ctid");
		ra_append_columns(sql, fs);
		return;
	}
	columns = ra_window_columns(fs, entity);
	for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0; separator = ", ")
		appendStringInfo(sql, "%st.%s", separator,
						 quote_identifier(get_attname(fs->relid, (AttrNumber) attno, false)));
}

/* Return RaTableRows.positions for a narrow row whose columns begin at position "first" */
static int *
find_positions(const RaFeatureSet *fs, const RaEntity *entity, int first)
{
	Bitmapset  *columns = ra_window_columns(fs, entity);
	int		   *positions = palloc(fs->ncaptured * sizeof(int));

	for (int i = 0; i < fs->ncaptured; i++)
		positions[i] = bms_is_member(fs->captured[i], columns) ? first++ : -1;
	return positions;
}

/*
 * The query for the row with a key.  If "nulls" marks columns of the key that are NULL, the key is
 * not unique, and the event time is a further parameter.
 */
static RaTableQuery
key_query(RaFeatureSet *fs, int shard, Datum *args, const char *nulls)
{
	Oid		   *types = palloc((fs->key.n + 1) * sizeof(Oid));
	StringInfoData sql;
	int			table_at;
	int			i;

	initStringInfo(&sql);
	appendStringInfoString(&sql, "SELECT 1, t.xmin, t.tableoid, t.ctid");
	ra_append_columns(&sql, fs);
	appendStringInfoString(&sql, " FROM ");
	table_at = sql.len;
	appendStringInfoString(&sql, " WHERE ");
	for (i = 0; i < fs->key.n; i++)
	{
		types[i] = fs->key.types[i];
		appendStringInfo(&sql, "%st.%s ", i > 0 ? " AND " : "", quote_identifier(fs->key.names[i]));
		if (nulls != NULL && nulls[i] == 'n')
			appendStringInfoString(&sql, "IS NULL");
		else
			appendStringInfo(&sql, "%s $%d", ra_equality_operator(types[i]), i + 1);
	}
	types[fs->key.n] = fs->time_type;
	if (nulls != NULL)
		appendStringInfo(&sql, " AND t.%s OPERATOR(pg_catalog.=) $%d",
						 quote_identifier(get_attname(fs->relid, fs->time_attno, false)),
						 fs->key.n + 1);
	return (RaTableQuery) {sql, table_at, fs->key.n + (nulls != NULL), types, args, shard,
		.by_index = true, .complete = true};
}

void
ra_append_columns(StringInfo sql, RaFeatureSet *fs)
{
	int			i;

	for (i = 0; i < fs->ncaptured; i++)
		appendStringInfo(sql, ", t.%s",
						 quote_identifier(get_attname(fs->relid, fs->captured[i], false)));
}

void
ra_append_table(StringInfo sql, RaFeatureSet *fs)
{
	appendStringInfoString(sql, ra_table_sql(fs, RA_OWN_GROUP, RA_ANY_SHARD));
}

Datum
ra_time_datum(const RaFeatureSet *fs, int64 time)
{
	if (fs->time_type == DATEOID)
	{
		int64		day;

		if (time <= MIN_TIMESTAMP)
			return DateADTGetDatum(DATEVAL_NOBEGIN);
		if (time >= END_TIMESTAMP)
			return DateADTGetDatum(DATEVAL_NOEND);
		/* day * 24 h > time  <=>  day > floor(time / 24 h); likewise for <= */
		day = time / USECS_PER_DAY;
		if (time % USECS_PER_DAY < 0)
			day--;
		return DateADTGetDatum((DateADT) day);
	}
	if (time <= MIN_TIMESTAMP)
		return TimestampGetDatum(DT_NOBEGIN);
	if (time >= END_TIMESTAMP)
		return TimestampGetDatum(DT_NOEND);
	return TimestampGetDatum(time);
}

/* Open a cursor for the rows of n entities in the stream's table, with lower < time <= upper */
static Portal
open_entities(RaTableRows *rows, int n, const RaRebuild *rebuilds, int64 lower, int64 upper)
{
	RaFeatureSet *fs = rows->fs;
	const RaEntity *entity = rows->entity;
	int			entity_no = (int) (entity - fs->entities);
	int			shard = common_shard(fs, entity, n, rebuilds);
	bool		elsewhere = ra_is_elsewhere(fs, entity, shard);
	RaTableQuery query;
	RebuildPlans *plans = plans_get(fs);
	int			ncolumns = entity->columns.n;
	Datum	   *args = palloc((ncolumns + 4) * sizeof(Datum));
	Portal		portal;
	Reader		reader;
	int			level;
	int			i,
				k;

	for (i = 0; i < ncolumns; i++)
	{
		Oid			type = getBaseType(entity->columns.types[i]);
		int16		typlen;
		bool		typbyval;
		char		typalign;
		Datum	   *elements = palloc(n * sizeof(Datum));

		get_typlenbyvalalign(type, &typlen, &typbyval, &typalign);
		for (k = 0; k < n; k++)
			elements[k] = rebuilds[k].values[i];
		args[i] = PointerGetDatum(construct_array(elements, n, type, typlen, typbyval, typalign));
	}
	args[ncolumns] = ra_time_datum(fs, lower);
	args[ncolumns + 1] = ra_time_datum(fs, upper);
	if (entity->hops != NULL)
	{
		args[ncolumns + 2] = bounds_array(fs, n, rebuilds, false);
		args[ncolumns + 3] = bounds_array(fs, n, rebuilds, true);
	}

	ra_owner_check(fs);
	level = ra_plan_settings(entity->has_index);

	/*
	 * The index has the rows in order, and those of a bitmap scan would have to be sorted.  In a
	 * session, a bitmap scan would also take predicate locks.
	 */
	if (entity->has_index || !ra_budget_in_worker())
		set_planner(&level, "enable_bitmapscan", enable_bitmapscan, false);
	if (entity->has_index)
	{
		set_planner(&level, "enable_indexscan", enable_indexscan, true);
		set_planner(&level, "enable_sort", enable_sort, false);
	}

	/* unlocked.c cannot keep an index-only scan from taking predicate locks */
	rows->narrow &= entity->has_index && !rows->skips && !IsolationIsSerializable();
	begin_reading(fs, plans, &reader);
	portal = open_cursor(rows, shard, args, lower);
	if (rows->narrow)
		rows->positions = find_positions(fs, entity, MANY_ORDINALITY + 1);
	ra_scan_unlocked(portal->queryDesc);
	end_reading(&reader);
	if (level >= 0)
		AtEOXact_GUC(false, level);
	if (elsewhere)
	{
		query = entities_query(fs, entity_no, shard, args, rows->narrow, PG_INT64_MIN);
		gather(rows, &query, portal);
	}
	return portal;
}

/* Return the lower or upper bounds of n entities as an array of the event time's type */
static Datum
bounds_array(const RaFeatureSet *fs, int n, const RaRebuild *rebuilds, bool upper)
{
	Datum	   *times = palloc(n * sizeof(Datum));
	int16		typlen;
	bool		typbyval;
	char		typalign;

	get_typlenbyvalalign(fs->time_type, &typlen, &typbyval, &typalign);
	for (int k = 0; k < n; k++)
		times[k] = ra_time_datum(fs, upper ? rebuilds[k].upper : rebuilds[k].lower);
	return PointerGetDatum(construct_array(times, n, fs->time_type, typlen, typbyval, typalign));
}

/* Open the query of entities on this node, and prepare it first if necessary */
static Portal
open_cursor(RaTableRows *rows, int shard, Datum *args, int64 lower)
{
	RaFeatureSet *fs = rows->fs;
	int			entity_no = (int) (rows->entity - fs->entities);
	KeptPlan   *kept = kept_plan(fs, entity_no, shard, rows->narrow, lower);
	RaIndexUse	use = {&rows->entity->columns, get_attname(fs->relid, fs->time_attno, false),
	rows->narrow};
	Portal		portal;

	if (kept->plan == NULL)
	{
		RaTableQuery query = entities_query(fs, entity_no, shard, args, rows->narrow,
											kept->how.floor);

		kept->plan = prepare_query(fs, &query, kept->how.options, true);
	}
	PushActiveSnapshot(rows->snapshot);
	portal = rows->entity->has_index ? ra_open_by_index(kept->plan, args, &use) :
		SPI_cursor_open(NULL, kept->plan, args, NULL, true);
	PopActiveSnapshot();
	return portal;
}

/*
 * Like open_entities(), for a computed entity.  The query returns rows in order of time, and may include rows of
 * other entities.  So if several entities are wanted, all their rows are read at once, and sorted.
 */
static Portal
open_computed(RaTableRows *rows, int n, const RaRebuild *rebuilds, int64 lower, int64 upper)
{
	RaFeatureSet *fs = rows->fs;
	const char *time = quote_identifier(get_attname(fs->relid, fs->time_attno, false));
	RaEntityFilter *filter = rows->filter != NULL && rows->series.rebuilds == NULL ? rows->filter :
		ra_entity_filter(fs, rows->entity, n, rebuilds, rows->snapshot, 2);
	RaTableQuery query = {.nargs = filter->nargs, .types = filter->types, .args = filter->args,
	.shard = common_shard(fs, rows->entity, n, rebuilds)};
	int			level = NewGUCNestLevel();
	Portal		portal;
	Reader		reader;

	rows->filter = filter;
	rows->several = n > 1;
	filter->types[0] = filter->types[1] = fs->time_type;
	filter->args[0] = ra_time_datum(fs, lower);
	filter->args[1] = ra_time_datum(fs, upper);
	initStringInfo(&query.sql);
	appendStringInfoString(&query.sql, "SELECT 1::pg_catalog.int8, t.xmin, t.tableoid, t.ctid");
	ra_append_columns(&query.sql, fs);
	appendStringInfoString(&query.sql, " FROM ");
	query.table_at = query.sql.len;
	appendStringInfo(&query.sql, " WHERE t.%s > $1 AND t.%s <= $2%s ORDER BY t.%s", time, time,
					 filter->sql.data, time);

	ra_owner_check(fs);
	set_planner(&level, "enable_bitmapscan", enable_bitmapscan, false);
	begin_reading(fs, plans_get(fs), &reader);
	PushActiveSnapshot(rows->snapshot);
	portal = SPI_cursor_open_with_args(NULL, ra_query_sql(fs, &query, RA_OWN_GROUP), query.nargs,
									   query.types, query.args, NULL, true, CURSOR_OPT_NO_SCROLL);
	PopActiveSnapshot();
	ra_scan_unlocked(portal->queryDesc);
	end_reading(&reader);
	AtEOXact_GUC(false, level);
	if (ra_is_elsewhere(fs, rows->entity, query.shard))
		gather(rows, &query, portal);
	return portal;
}

int
ra_plan_settings(bool has_index)
{
	int			level = -1;

	set_planner(&level, "enable_seqscan", enable_seqscan, !has_index);
	set_planner(&level, "enable_hashjoin", enable_hashjoin, !has_index);
	set_planner(&level, "enable_mergejoin", enable_mergejoin, !has_index);
	set_planner(&level, "enable_material", enable_material, !has_index);
	return level;
}

/* Change a setting of the planner if it differs, in a new GUC nest level if *level is -1 */
static void
set_planner(int *level, const char *name, bool present, bool wanted)
{
	if (present == wanted)
		return;
	if (*level < 0)
		*level = NewGUCNestLevel();
	(void) set_config_option(name, wanted ? "on" : "off", PGC_USERSET, PGC_S_SESSION,
							 GUC_ACTION_SAVE, true, 0, false);
}
