/*
 * rebuild.c
 *	  Windows made from the watched table.
 *
 * The table is the truth, a window its cache: an entity that is not cached is
 * read by an index scan on (entity, event time), many at once when a batch
 * misses many.  Only plain columns are selected; values and filters of features
 * are evaluated here, by the code that evaluates them for queued events, so both
 * ways agree.  Rows that were refused come from another table (refused_rows.c).
 *
 * The queries are parsed and run with the rights of the table's owner, in a security-restricted
 * operation: an expression that planning or reading may evaluate (in an index, or of a virtual
 * generated column) is the owner's own.  If he lacks a right, see owner.c.
 */
#include "postgres.h"

#include "access/table.h"
#include "access/tableam.h"
#include "access/transam.h"
#include "catalog/pg_class.h"
#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "optimizer/cost.h"
#include "storage/proc.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/date.h"
#include "utils/datum.h"
#include "utils/float.h"
#include "utils/fmgrprotos.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/numeric.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "features/aggregate.h"
#include "features/equality.h"
#include "features/identity.h"
#include "features/owner.h"
#include "features/partitions.h"
#include "features/rebuild.h"
#include "features/refused_rows.h"
#include "features/trial.h"
#include "guc.h"

/*
 * Windows of so many events keep aggregates of the older ones: late events cost more in larger
 * ones, but what leaves a range has to be read again.  Half of it is more than a batch.
 */
#define FOLD_EVENTS 32768

/* So many rows are read at a time */
#define PORTION 5000

/* Rows that are read for a window of the first events; some may have to be left out */
#define EARLIEST_ROWS "10"

/* names that no column has */
#define ROW_XMIN "\"risk_alert: xmin\""
#define ROW_TABLE "\"risk_alert: tableoid\""
#define ROW_CTID "\"risk_alert: ctid\""

/* columns of a query of plan_many() before the captured ones */
#define MANY_ORDINALITY 1
#define MANY_XMIN 2
#define MANY_TABLE 3
#define MANY_CTID 4

/* Prepared queries of one rule set, found again by its context */
typedef struct RebuildPlans
{
	MemoryContext cxt;			/* of the rule set they belong to */
	int			nmany;
	SPIPlanPtr *many;			/* by entity: all rows of several entities */
	SPIPlanPtr	by_key;
	Oid			owner;			/* whom to run as */
	MemoryContextCallback callback;
} RebuildPlans;

/*
 * What is read for windows, each in order of entity and time; and how far it is evaluated.  Rows of
 * the table come in portions.
 */
typedef struct Rows
{
	Portal		portal;			/* NULL: the last portion is there */
	SPITupleTable *stored;
	uint64		nstored;
	uint64		next_stored;
	Datum	   *values;			/* of the stored row at hand */
	bool	   *nulls;
	RaRefusedReader *reader;	/* of refused rows; or NULL */
	const RaRow *refused;		/* the next one; NULL: there is none */
	int			refused_entity;
	bool		refused_taken;	/* it is the row at hand */
	RaTrial		trial;			/* in which rows are evaluated, but not read */
} Rows;

/* What a caller gets back when he has read a table */
typedef struct Reader
{
	RaIdentity	caller;
	int			lock_timeout;
	ErrorContextCallback context;
} Reader;

static List *plan_cache = NIL;	/* of RebuildPlans, in TopMemoryContext */

static RebuildPlans *plans_get(RaFeatureSet *fs);
static void plans_forget(void *arg);
static void begin_reading(const RaFeatureSet *fs, const RebuildPlans *plans, Reader *reader);
static void end_reading(const Reader *reader);
static void explain_denial(void *arg);
static SPIPlanPtr plan_many(RaFeatureSet *fs, int entity);
static SPIPlanPtr plan_by_key(RaFeatureSet *fs);
static void tuple_row(RaFeatureSet *fs, HeapTuple tuple, TupleDesc desc, int skip, RaRow *row);
static bool skipped(RaFeatureSet *fs, const RaRow *row, HeapTuple tuple, TupleDesc desc,
					Snapshot snapshot, RaSkipEvent skip);
static void read_rows(RaFeatureSet *fs, int entity, int n, RaRebuild *rebuilds, int64 upper,
					  Snapshot snapshot, Rows *rows);
static bool next_row(RaFeatureSet *fs, Rows *rows, int *entity, RaRow *row, HeapTuple *tuple);
static Portal open_entities(RaFeatureSet *fs, int entity, int n, RaRebuild *rebuilds, int64 lower,
							int64 upper, Snapshot snapshot);
static void read_portion(RaFeatureSet *fs, Rows *rows);
static int	plan_settings(bool has_index);
static RaWindow *append(RaWindow *window, const RaWindowSpec *spec, const RaEvent *event,
						const RaFolding *folding);

void
ra_rebuild(RaFeatureSet *fs, int entity_no, int n, RaRebuild *rebuilds, int64 upper,
		   Snapshot snapshot, RaSkipEvent skip)
{
	RaEntity   *entity = &fs->entities[entity_no];
	RaValue		values[RA_MAX_MEASURES];
	MemoryContext caller = CurrentMemoryContext;
	int64		horizon = PG_INT64_MIN;
	uint64		next_xid = U64FromFullTransactionId(ReadNextFullTransactionId());
	int			first;

	if (upper == PG_INT64_MAX && entity->counts != RA_COUNTS_REFUSED)
		horizon = ra_partitions_horizon(fs);

	/* in portions, to bound the memory that results take */
	for (first = 0; first < n; first += 256)
	{
		int			count = Min(n - first, 256);
		RaRebuild  *part = rebuilds + first;
		MemoryContext row_cxt;
		Rows		rows;
		RaRow		row;
		HeapTuple	tuple;
		int			k;

		for (k = 0; k < count; k++)
		{
			part[k].window = ra_window_init(palloc(ra_window_size(&entity->spec, NULL, 4, 0)),
											&entity->spec, NULL, 4, 0, part[k].lower);
			part[k].wide = part[k].distant = part[k].lower < horizon;
			if (part[k].distant)
				part[k].lower = horizon;
		}

		SPI_connect();
		read_rows(fs, entity_no, count, part, upper, snapshot, &rows);
		row_cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert row",
										ALLOCSET_DEFAULT_SIZES);
		ra_trial_begin(&rows.trial);
		for (;;)
		{
			RaRebuild  *rebuild;
			RaWindow   *window;
			RaFolding	folding;
			RaEvent		event;

			CHECK_FOR_INTERRUPTS();
			MemoryContextReset(row_cxt);
			MemoryContextSwitchTo(row_cxt);
			if (!next_row(fs, &rows, &k, &row, &tuple))
				break;
			rebuild = &part[k];
			if (!row.timed || rebuild->wide ||
				(skip && tuple && skipped(fs, &row, tuple, rows.stored->tupdesc, snapshot, skip)))
				continue;
			ra_row_store(fs, &row);
			ResetExprContext(fs->econtext);
			if (!ra_measure_row(fs, entity, values))
			{
				rebuild->wide = true;
				rebuild->lower = row.time;
				continue;
			}
			event.time = row.time;
			event.key = row.key;
			event.values = values;
			MemoryContextSwitchTo(caller);
			if (rebuild->fold)
				folding = ra_folding(entity, row.time, next_xid);
			window = append(rebuild->window, &entity->spec, &event,
							rebuild->fold ? &folding : NULL);
			if (window != NULL)
				rebuild->window = window;
			else
			{
				rebuild->wide = true;
				rebuild->lower = row.time;
			}
		}
		ra_trial_end(&rows.trial);
		ExecClearTuple(fs->row);
		SPI_finish();
		MemoryContextSwitchTo(caller);

		for (k = 0; k < count; k++)
		{
			if (part[k].wide)
				part[k].window = ra_window_init(palloc(ra_window_size(&entity->spec, NULL, 0, 0)),
												&entity->spec, NULL, 0, 0, part[k].lower);
		}
	}
}

bool
ra_reread_row(RaFeatureSet *fs, RaRow *row, Snapshot snapshot)
{
	RebuildPlans *plans = plans_get(fs);
	MemoryContext caller = CurrentMemoryContext;
	Datum	   *args = palloc(fs->key.n * sizeof(Datum));
	char	   *nulls = palloc(fs->key.n + 1);
	Reader		reader;
	bool		found = false;
	int			level;
	int			i;

	for (i = 0; i < fs->key.n; i++)
	{
		bool		isnull;

		args[i] = ra_row_value(fs, row, fs->key.attnos[i], &isnull);
		nulls[i] = isnull ? 'n' : ' ';
	}

	/* a table that is small now may grow before it is planned anew */
	level = plan_settings(true);
	SPI_connect();
	begin_reading(fs, plans, &reader);
	if (plans->by_key == NULL)
		plans->by_key = plan_by_key(fs);
	if (SPI_execute_snapshot(plans->by_key, args, nulls, snapshot, InvalidSnapshot, true, false, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not read a row of stream \"%s\"", fs->name);
	end_reading(&reader);
	if (level >= 0)
		AtEOXact_GUC(false, level);
	if (SPI_processed > 0)
	{
		HeapTuple	tuple;
		TupleDesc	desc;

		MemoryContextSwitchTo(caller);
		tuple = heap_copytuple(SPI_tuptable->vals[0]);
		desc = CreateTupleDescCopy(SPI_tuptable->tupdesc);
		tuple_row(fs, tuple, desc, 0, row);
		found = true;
	}
	SPI_finish();
	MemoryContextSwitchTo(caller);
	return found;
}

/* The value of a measure for the stored row as a Datum; false: does not count */
static bool
exact_value(RaFeatureSet *fs, RaEntity *entity, int m, const RaValue *values, Datum *value)
{
	RaMeasure  *measure = &entity->measures[m];
	bool		isnull = false;

	if (measure->filter == NULL && measure->attno > 0)
	{
		*value = fs->row->tts_values[measure->attno - 1];
		return !fs->row->tts_isnull[measure->attno - 1];
	}
	/* too large for a window also shows as not counting: evaluate anew */
	if (values[m].state == RA_VALUE_NONE && measure->value_class != RA_CLASS_NUMERIC)
		return false;
	if (measure->value_class == RA_CLASS_NONE)
		return true;
	return ra_measure_evaluate(fs, measure, value, &isnull);
}

void
ra_exact_features(RaFeatureSet *fs, int lookup_no, const RaRow *row, bool self, const int64 *lower,
				  Snapshot snapshot, RaSkipEvent skip)
{
	RaLookup   *lookup = &fs->lookups[lookup_no];
	RaEntity   *entity = &fs->entities[lookup->entity];
	RaExactState *states = palloc0(fs->nfeatures * sizeof(RaExactState));
	MemoryContext caller = CurrentMemoryContext;
	RaValue		values[RA_MAX_MEASURES];
	RaRebuild	rebuild;
	Rows		rows;
	bool		is_self = false;
	int			f;
	int			k;

	rebuild.values = palloc(entity->columns.n * sizeof(Datum));
	for (k = 0; k < entity->columns.n; k++)
	{
		bool		isnull;

		rebuild.values[k] = ra_row_value(fs, row, lookup->columns.attnos[k], &isnull);
	}
	rebuild.distant = rebuild.fold = false;
	rebuild.lower = PG_INT64_MAX;
	for (f = 0; f < fs->nfeatures; f++)
	{
		states[f].fraction = fs->features[f].fraction;
		if (fs->features[f].lookup == lookup_no)
			rebuild.lower = Min(rebuild.lower, lower[f]);
	}

	SPI_connect();
	read_rows(fs, lookup->entity, 1, &rebuild, row->time, snapshot, &rows);
	ra_trial_begin(&rows.trial);
	ra_row_store(fs, row);
	(void) ra_measure_row(fs, entity, values);
	for (f = 0; f < fs->nfeatures; f++)
	{
		if (fs->features[f].lookup == lookup_no)
			states[f].same = values[fs->features[f].measure];
	}
	while (!is_self)
	{
		RaRow		other;
		HeapTuple	tuple;

		if (!next_row(fs, &rows, &k, &other, &tuple))
		{
			/* the row at hand comes last, with the values at hand */
			if (!self)
				break;
			is_self = true;
			other = *row;
		}
		else if (!other.timed || (self && other.key == row->key && other.time == row->time) ||
				 (skip && tuple && other.time == row->time &&
				  skipped(fs, &other, tuple, rows.stored->tupdesc, snapshot, skip)))
			continue;
		ra_row_store(fs, &other);
		ResetExprContext(fs->econtext);
		(void) ra_measure_row(fs, entity, values);
		MemoryContextSwitchTo(caller);
		for (f = 0; f < fs->nfeatures; f++)
		{
			RaFeature  *feature = &fs->features[f];
			Datum		value = (Datum) 0;

			if (feature->lookup != lookup_no || other.time <= lower[f] ||
				other.time > row->time - entity->delay)
				continue;
			if (!is_self && feature->since >= 0 &&
				exact_value(fs, entity, feature->since, values, &value))
			{
				states[f].n = 0;
				continue;
			}
			if (is_self && (!feature->include_current || feature->function == RA_AGG_LAG ||
							feature->function == RA_AGG_IS_NEW))
				continue;
			if (feature->function == RA_AGG_LAG &&
				exact_value(fs, entity, feature->which, values, &value))
				states[f].n = 0;	/* until its value is known not to be NULL */
			if (exact_value(fs, entity, feature->measure, values, &value))
				ra_exact_add(feature->function, &entity->measures[feature->measure], &states[f],
							 value);
		}
	}
	ra_trial_end(&rows.trial);
	SPI_finish();
	MemoryContextSwitchTo(caller);

	ra_row_store(fs, row);
	for (f = 0; f < fs->nfeatures; f++)
	{
		RaFeature  *feature = &fs->features[f];

		if (feature->lookup == lookup_no)
			fs->values->tts_values[f] = ra_exact_value(feature->function,
													   &entity->measures[feature->measure],
													   &states[f], &fs->values->tts_isnull[f]);
	}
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

	/* whatever can fail comes before the entry is listed */
	rel = table_open(fs->relid, AccessShareLock);
	owner = rel->rd_rel->relowner;
	table_close(rel, AccessShareLock);

	old = MemoryContextSwitchTo(TopMemoryContext);
	plans = palloc0(sizeof(RebuildPlans));
	plans->cxt = fs->cxt;
	plans->owner = owner;
	plans->nmany = fs->nentities;
	plans->many = palloc0(Max(fs->nentities, 1) * sizeof(SPIPlanPtr));
	plan_cache = lcons(plans, plan_cache);
	MemoryContextSwitchTo(old);

	plans->callback.func = plans_forget;
	plans->callback.arg = plans;
	MemoryContextRegisterResetCallback(fs->cxt, &plans->callback);
	return plans;
}

static void
plans_forget(void *arg)
{
	RebuildPlans *plans = arg;

	plan_cache = list_delete_ptr(plan_cache, plans);
	for (int i = 0; i < plans->nmany; i++)
	{
		if (plans->many[i] != NULL)
			SPI_freeplan(plans->many[i]);
	}
	if (plans->by_key != NULL)
		SPI_freeplan(plans->by_key);
	pfree(plans->many);
	pfree(plans);
}

/*
 * Read the table as its owner.  The worker does not wait for a lock on it (or on a partition
 * or index) for longer than a moment: the stream can follow later, see worker/batch.c, and
 * who waits for us must not find himself in a deadlock.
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

/* A right that ra_owner_check() doesn't know of */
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
static SPIPlanPtr
plan_many(RaFeatureSet *fs, int entity_no)
{
	RaEntity   *entity = &fs->entities[entity_no];
	StringInfoData sql;
	Oid		   *types = palloc((entity->columns.n + 2) * sizeof(Oid));
	const char *time;
	SPIPlanPtr	plan;
	int			i;

	time = quote_identifier(get_attname(fs->relid, fs->time_attno, false));
	initStringInfo(&sql);
	appendStringInfoString(&sql, entity->has_index
						   ? "SELECT e.ordinality, t." ROW_XMIN ", t." ROW_TABLE ", t." ROW_CTID
						   : "SELECT e.ordinality, t.xmin, t.tableoid, t.ctid");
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
	appendStringInfoString(&sql, ") WITH ORDINALITY AS e (");
	for (i = 0; i < entity->columns.n; i++)
		appendStringInfo(&sql, "c%d, ", i + 1);
	appendStringInfoString(&sql, "ordinality), ");

	/*
	 * With an index on (entity, time) the only good plan is to look each
	 * entity up in it, however many the planner expects: OFFSET 0 keeps it
	 * from choosing another order.  Without one, the table must be read once,
	 * not once per entity.
	 */
	if (entity->has_index)
	{
		appendStringInfoString(&sql, "LATERAL (SELECT t.xmin AS " ROW_XMIN
							   ", t.tableoid AS " ROW_TABLE ", t.ctid AS " ROW_CTID);
		ra_append_columns(&sql, fs);
		appendStringInfoString(&sql, " FROM ");
	}
	ra_append_table(&sql, fs);
	appendStringInfoString(&sql, " WHERE ");
	for (i = 0; i < entity->columns.n; i++)
		appendStringInfo(&sql, "t.%s %s e.c%d AND ", quote_identifier(entity->columns.names[i]),
						 ra_equality_operator(entity->columns.types[i]), i + 1);
	appendStringInfo(&sql, "t.%s > $%d AND t.%s <= $%d", time, entity->columns.n + 1,
					 time, entity->columns.n + 2);

	/* rows of one time in the order they were stored: as a rule, that of arrival */
	if (entity->has_index)
		appendStringInfo(&sql, " ORDER BY t.%s, t.ctid %s) AS t", time,
						 entity->spec.earliest > 0 ? "LIMIT " EARLIEST_ROWS : "OFFSET 0");
	else
		appendStringInfo(&sql, " ORDER BY e.ordinality, t.%s, t.ctid", time);
	plan = SPI_prepare_cursor(sql.data, entity->columns.n + 2, types,
							  ra_partitions_plan_options(fs));
	if (plan == NULL)
		elog(ERROR, "could not prepare a query of stream \"%s\": %s", fs->name,
			 SPI_result_code_string(SPI_result));
	SPI_keepplan(plan);
	return plan;
}

static SPIPlanPtr
plan_by_key(RaFeatureSet *fs)
{
	StringInfoData sql;
	SPIPlanPtr	plan;
	int			i;

	initStringInfo(&sql);
	appendStringInfoString(&sql, "SELECT ");
	ra_append_columns(&sql, fs);
	/* ra_append_columns() begins with a comma, for its other caller */
	sql.data[strlen("SELECT ")] = ' ';
	appendStringInfoString(&sql, " FROM ");
	ra_append_table(&sql, fs);
	appendStringInfoString(&sql, " WHERE ");
	for (i = 0; i < fs->key.n; i++)
		appendStringInfo(&sql, "%st.%s %s $%d", i > 0 ? " AND " : "",
						 quote_identifier(fs->key.names[i]),
						 ra_equality_operator(fs->key.types[i]), i + 1);
	plan = SPI_prepare_cursor(sql.data, fs->key.n, fs->key.types, ra_partitions_plan_options(fs));
	if (plan == NULL)
		elog(ERROR, "could not prepare a query of stream \"%s\": %s", fs->name,
			 SPI_result_code_string(SPI_result));
	SPI_keepplan(plan);
	return plan;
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
	char	   *schema = get_namespace_name(get_rel_namespace(fs->relid));
	char	   *table = get_rel_name(fs->relid);

	if (schema == NULL || table == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_TABLE),
				 errmsg("table of stream \"%s\" does not exist", fs->name)));
	appendStringInfo(sql, "%s%s AS t",
					 get_rel_relkind(fs->relid) == RELKIND_RELATION ? "ONLY " : "",
					 quote_qualified_identifier(schema, table));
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

/* The captured columns of a query's row, from column skip + 1 on */
static void
tuple_row(RaFeatureSet *fs, HeapTuple tuple, TupleDesc desc, int skip, RaRow *row)
{
	int			i;

	for (i = 0; i < fs->ncaptured; i++)
		row->values[i] = SPI_getbinval(tuple, desc, i + 1 + skip, &row->nulls[i]);
	ra_row_identify(fs, row);
}

/* Is the row to be left out? */
static bool
skipped(RaFeatureSet *fs, const RaRow *row, HeapTuple tuple, TupleDesc desc, Snapshot snapshot,
		RaSkipEvent skip)
{
	bool		isnull;
	TransactionId xmin = DatumGetTransactionId(SPI_getbinval(tuple, desc, MANY_XMIN, &isnull));
	RaSkipVerdict verdict = skip(fs->stream_id, row->key, xmin);
	Relation	rel;
	TupleTableSlot *slot;
	ItemPointer place;
	bool		inserted = true;

	if (verdict != RA_SKIP_IF_INSERTED)
		return verdict == RA_SKIP;

	/* seldom: only the row version's header knows whether it is the first */
	place = (ItemPointer) DatumGetPointer(SPI_getbinval(tuple, desc, MANY_CTID, &isnull));
	rel = table_open(DatumGetObjectId(SPI_getbinval(tuple, desc, MANY_TABLE, &isnull)),
					 AccessShareLock);
	slot = table_slot_create(rel, NULL);
	if (table_tuple_fetch_row_version(rel, place, snapshot, slot))
	{
		bool		should_free;
		HeapTuple	version = ExecFetchSlotHeapTuple(slot, false, &should_free);

		inserted = (version->t_data->t_infomask & HEAP_UPDATED) == 0;
		if (should_free)
			heap_freetuple(version);
	}
	ExecDropSingleTupleTableSlot(slot);
	table_close(rel, AccessShareLock);
	return inserted;
}

/* Read what belongs into the windows, from the smallest lower bound on */
static void
read_rows(RaFeatureSet *fs, int entity_no, int n, RaRebuild *rebuilds, int64 upper,
		  Snapshot snapshot, Rows *rows)
{
	RaEntity   *entity = &fs->entities[entity_no];
	int64		lower = PG_INT64_MAX;

	memset(rows, 0, sizeof(Rows));
	for (int k = 0; k < n; k++)
	{
		if (!rebuilds[k].distant)
			lower = Min(lower, rebuilds[k].lower);
	}
	if (lower == PG_INT64_MAX)
		return;
	if (entity->counts != RA_COUNTS_REFUSED)
	{
		rows->portal = open_entities(fs, entity_no, n, rebuilds, lower, upper, snapshot);
		read_portion(fs, rows);
		rows->values = palloc(fs->ncaptured * sizeof(Datum));
		rows->nulls = palloc(fs->ncaptured * sizeof(bool));
	}
	if (entity->counts != RA_COUNTS_STORED)
	{
		int			level = plan_settings(true);
		int			lock_timeout = ra_budget_wait_briefly();

		rows->reader = ra_refused_rows_find(fs, entity, n, rebuilds, lower, upper, snapshot);
		LockTimeout = lock_timeout;
		if (level >= 0)
			AtEOXact_GUC(false, level);
		rows->refused = ra_refused_rows_next(rows->reader, &rows->refused_entity);
	}
}

/*
 * The next row by entity and time, whose values last until the one after it; *tuple: NULL if it was
 * refused.  False: there is none.
 */
static bool
next_row(RaFeatureSet *fs, Rows *rows, int *entity, RaRow *row, HeapTuple *tuple)
{
	/* the one that was returned last has had its time */
	if (rows->refused_taken)
		rows->refused = ra_refused_rows_next(rows->reader, &rows->refused_entity);
	rows->refused_taken = false;
	if (rows->next_stored == rows->nstored && rows->portal != NULL)
	{
		/* what an expression's error undoes must not be a part of reading */
		ra_trial_end(&rows->trial);
		SPI_freetuptable(rows->stored);
		read_portion(fs, rows);
		ra_trial_begin(&rows->trial);
	}
	if (rows->next_stored < rows->nstored)
	{
		TupleDesc	desc = rows->stored->tupdesc;
		bool		isnull;

		*tuple = rows->stored->vals[rows->next_stored];
		*entity = DatumGetInt64(SPI_getbinval(*tuple, desc, MANY_ORDINALITY, &isnull)) - 1;
		row->values = rows->values;
		row->nulls = rows->nulls;
		tuple_row(fs, *tuple, desc, MANY_CTID, row);
		if (rows->refused == NULL || *entity < rows->refused_entity ||
			(*entity == rows->refused_entity && row->time < rows->refused->time))
		{
			rows->next_stored++;
			return true;
		}
	}
	if (rows->refused == NULL)
		return false;
	rows->refused_taken = true;
	*entity = rows->refused_entity;
	*row = *rows->refused;
	*tuple = NULL;
	return true;
}

static void
read_portion(RaFeatureSet *fs, Rows *rows)
{
	Reader		reader;

	begin_reading(fs, plans_get(fs), &reader);
	SPI_cursor_fetch(rows->portal, true, PORTION);
	rows->stored = SPI_tuptable;
	rows->nstored = SPI_processed;
	rows->next_stored = 0;
	if (rows->nstored < PORTION)
	{
		SPI_cursor_close(rows->portal);
		rows->portal = NULL;
	}
	end_reading(&reader);
}

/* The rows of the stream's table */
static Portal
open_entities(RaFeatureSet *fs, int entity_no, int n, RaRebuild *rebuilds, int64 lower,
			  int64 upper, Snapshot snapshot)
{
	RaEntity   *entity = &fs->entities[entity_no];
	RebuildPlans *plans = plans_get(fs);
	int			ncolumns = entity->columns.n;
	Datum	   *args = palloc((ncolumns + 2) * sizeof(Datum));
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

	ra_owner_check(fs);
	level = plan_settings(entity->has_index);
	begin_reading(fs, plans, &reader);
	if (plans->many[entity_no] == NULL)
		plans->many[entity_no] = plan_many(fs, entity_no);
	PushActiveSnapshot(snapshot);
	portal = SPI_cursor_open(NULL, plans->many[entity_no], args, NULL, true);
	PopActiveSnapshot();
	end_reading(&reader);
	if (level >= 0)
		AtEOXact_GUC(false, level);
	return portal;
}

/*
 * Planner settings for the queries of plan_many(): an index scan per entity, or a
 * join by hashing.  Returns the GUC nest level to leave, or -1.
 */
static int
plan_settings(bool has_index)
{
	const char *value = has_index ? "off" : "on";
	int			level;

	if (enable_hashjoin == !has_index && enable_mergejoin == !has_index &&
		enable_seqscan == !has_index && enable_material == !has_index)
		return -1;
	level = NewGUCNestLevel();
	(void) set_config_option("enable_seqscan", value, PGC_USERSET, PGC_S_SESSION,
							 GUC_ACTION_SAVE, true, 0, false);
	(void) set_config_option("enable_hashjoin", value, PGC_USERSET, PGC_S_SESSION,
							 GUC_ACTION_SAVE, true, 0, false);
	(void) set_config_option("enable_mergejoin", value, PGC_USERSET, PGC_S_SESSION,
							 GUC_ACTION_SAVE, true, 0, false);
	(void) set_config_option("enable_material", value, PGC_USERSET, PGC_S_SESSION,
							 GUC_ACTION_SAVE, true, 0, false);
	return level;
}

RaWindow *
ra_window_append(RaWindow *window, const RaWindowSpec *spec, const RaEvent *event)
{
	return append(window, spec, event, NULL);
}

static RaWindow *
append(RaWindow *window, const RaWindowSpec *spec, const RaEvent *event, const RaFolding *folding)
{
	RaGrowth	growth;
	RaWindow   *next;

	switch (ra_window_add(window, spec, event))
	{
		case RA_WINDOW_RANGE:
			return NULL;
		case RA_WINDOW_FULL:
			break;
		default:
			return window;
	}
	if (ra_past_grow(window, spec, folding, event, 2, PG_INT64_MIN, &growth) == 0)
		return NULL;
	next = ra_past_move(palloc_extended(growth.size, MCXT_ALLOC_HUGE), window, spec, &growth);
	pfree(window);
	return ra_window_add(next, spec, event) == RA_WINDOW_RANGE ? NULL : next;
}

RaFolding
ra_folding(const RaEntity *entity, int64 time, uint64 next_xid)
{
	int64		reach = entity->single_span + entity->single_span / 16;
	RaFolding	folding = {0, time < PG_INT64_MIN + reach ? PG_INT64_MIN : time - reach, next_xid};

	if (ra_debug_fold_events > 0)
		return (RaFolding) {ra_debug_fold_events, PG_INT64_MAX, next_xid};
	/* there is something to win only if most of a window may go, and single spans can be read */
	if (entity->single_span < entity->max_span / 2 && entity->has_index)
		folding.events = FOLD_EVENTS;
	return folding;
}
