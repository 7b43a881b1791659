/*
 * stored_rows.c
 *	  Reads a stream's table in the order in which a backtest scores its rows.
 *
 * Rows are ordered by event time, and rows of equal time by arrival.  Where the arrival is unknown,
 * the key is used instead.  The query sorts by time and key.  Each group of equal time is then
 * sorted by arrival in memory, where a row of unknown arrival stays after the rows with lower keys.
 * insert_order.c orders the rows of one transaction.
 *
 * The rows of other nodes are copied here first, and have no known arrival.
 *
 * The table is read with the privileges of its owner, as the worker reads it.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/lsyscache.h"
#include "utils/tuplestore.h"
#include "utils/typcache.h"

#include "backtest/order/insert_order.h"
#include "backtest/order/stored_rows.h"
#include "backtest/replay/memory_limit.h"
#include "base/compat.h"
#include "features/compute/last.h"
#include "features/define/owner.h"
#include "features/define/placement.h"
#include "features/load/table_rows.h"
#include "features/table/equality.h"

/* Number of rows fetched at a time */
#define PORTION 1000

/* Column indexes in the queries; the captured columns start at ROW_CAPTURED */
#define ROW_XMIN 0
#define ROW_TABLE 1
#define ROW_CTID 2
#define ROW_CAPTURED 3

struct RaStoredRows
{
	RaFeatureSet *fs;
	RaArrivals *arrivals;
	Oid			owner;
	Portal		portal;
	TupleDesc	desc;			/* tuple descriptor of the portal's rows */
	int			time_column;	/* index of the event time among the columns of "desc" */
	bool		has_sequence;	/* true if a sequence fills in a column of the key */
	bool		at_end;
	Tuplestorestate *gathered;	/* the rows of other nodes, or NULL */
	RaPageOrigins *origins;		/* state of ra_stored_rows_find_updates(), or NULL */
	MemoryContext restored_cxt; /* holds the rows that were restored last; may be NULL */

	/*
	 * The fetched rows.  The first "nready" can be returned.  The others are held back, because the
	 * next fetch may bring more rows with their event time.
	 */
	RaStoredRow *rows;
	Size		n;
	Size		nready;
	Size		room;
	List	   *tables;			/* the SPITupleTables that hold the fetched rows */
};

/* A row in a spool */
typedef struct SavedRow
{
	int32		vl_len_;
	uint8		kind;			/* RaArrivalKind */
	bool		updated;
	uint64		number;
	RaArrival	arrival;
	RaInserter	inserter;
	char		tuple[FLEXIBLE_ARRAY_MEMBER];
} SavedRow;

/* A WHERE clause and its parameters */
typedef struct Condition
{
	StringInfoData sql;
	int			n;
	Oid		   *types;
	Datum	   *values;
} Condition;

static Condition time_condition(const RaFeatureSet *fs, int64 first, int64 end, int more);
static void append_match(Condition *where, const RaFeatureSet *fs, const RaColumns *columns,
						 const RaRow *row, const RaColumns *given);
static void append_wanted(Condition *where, RaFeatureSet *fs, const List *wanted);
static void append_any(Condition *where, const RaFeatureSet *fs, AttrNumber column,
					   const List *rows, AttrNumber given);
static RaStoredRows *open_rows(RaFeatureSet *fs, RaArrivals *arrivals, const Bitmapset *extra,
							   const Condition *where);
static void append_gathered(StringInfo sql, RaStoredRows *rows, const Bitmapset *extra,
							const Condition *where);
static void append_select(StringInfo sql, RaFeatureSet *fs, const Bitmapset *extra);
static void append_key_order(StringInfo sql, const RaFeatureSet *fs);
static SPIPlanPtr prepare(const RaStoredRows *rows, const char *sql, int n, Oid *types);
static void discard_returned(RaStoredRows *rows);
static void fetch_portion(RaStoredRows *rows);
static void add_row(RaStoredRows *rows, HeapTuple tuple, Datum *values, bool *nulls);
static bool is_updated(const RaStoredRows *rows, const RaStoredRow *row);
static void order_ties(const RaStoredRows *reader, RaStoredRow *rows, Size n);
static int	compare_ranks(const void *a, const void *b);


RaStoredRows *
ra_stored_rows_open(RaFeatureSet *fs, RaArrivals *arrivals, const Bitmapset *extra, int64 first,
					int64 end, const List *wanted)
{
	Condition	where = time_condition(fs, first, end, 1 + fs->nlookups);

	if (wanted != NIL)
		append_wanted(&where, fs, wanted);
	return open_rows(fs, arrivals, extra, &where);
}

RaStoredRows *
ra_stored_rows_ties(RaFeatureSet *fs, RaArrivals *arrivals, const RaRow *row)
{
	int			nvalues = fs->key.n;
	Condition	where;

	for (int l = 0; l < fs->nlookups; l++)
		nvalues += fs->lookups[l].columns.n;
	where = time_condition(fs, row->time, row->time + 1, nvalues);
	appendStringInfoString(&where.sql, " AND (");
	append_match(&where, fs, &fs->key, row, &fs->key);
	for (const RaLookup *lookup = fs->lookups; lookup < fs->lookups + fs->nlookups; lookup++)
	{
		const RaEntity *entity = &fs->entities[lookup->entity];
		bool		any_row = entity->columns.computed || ra_lookup_has_nested(fs, lookup);

		if (!ra_entity_has_windows(entity))
			continue;
		appendStringInfoString(&where.sql, any_row ? " OR true" : " OR ");
		if (!any_row)
			append_match(&where, fs, &entity->columns, row, &lookup->columns);
	}
	appendStringInfoChar(&where.sql, ')');
	return open_rows(fs, arrivals, NULL, &where);
}

/* Build the WHERE clause for first <= event time < end, with room for "more" further parameters */
static Condition
time_condition(const RaFeatureSet *fs, int64 first, int64 end, int more)
{
	const char *time = quote_identifier(get_attname(fs->relid, fs->time_attno, false));
	Condition	where = {.n = 2};

	where.types = palloc((2 + more) * sizeof(Oid));
	where.values = palloc((2 + more) * sizeof(Datum));
	where.types[0] = where.types[1] = fs->time_type;
	where.values[0] = ra_time_datum(fs, Max(first, PG_INT64_MIN + 1) - 1);
	where.values[1] = ra_time_datum(fs, Max(end, PG_INT64_MIN + 1) - 1);
	initStringInfo(&where.sql);
	appendStringInfo(&where.sql, "t.%s > $1 AND t.%s <= $2", time, time);
	return where;
}

/* Append the condition that the table's "columns" equal the values of the row's "given" columns */
static void
append_match(Condition *where, const RaFeatureSet *fs, const RaColumns *columns, const RaRow *row,
			 const RaColumns *given)
{
	for (int i = 0; i < columns->n; i++)
	{
		bool		isnull;
		Datum		value = ra_row_value(fs, row, given->attnos[i], &isnull);

		appendStringInfoString(&where->sql, i > 0 ? " AND " : "");
		if (isnull)
		{
			appendStringInfoString(&where->sql, "false");
			continue;
		}
		where->types[where->n] = columns->types[i];
		where->values[where->n++] = value;
		appendStringInfo(&where->sql, "t.%s %s $%d", quote_identifier(columns->names[i]),
						 ra_equality_operator(columns->types[i]), where->n);
	}
}

/*
 * Restrict the condition to the wanted rows and the entities that they look up.  All rows with the
 * event time of one of these remain too, since the result of order_ties() depends on them.
 */
static void
append_wanted(Condition *where, RaFeatureSet *fs, const List *wanted)
{
	const char *time = quote_identifier(get_attname(fs->relid, fs->time_attno, false));

	appendStringInfo(&where->sql, " AND t.%s IN (SELECT t.%s FROM %s WHERE %s AND (", time, time,
					 ra_table_sql(fs, RA_OWN_GROUP, RA_ANY_SHARD), pstrdup(where->sql.data));
	append_any(where, fs, fs->time_attno, wanted, fs->time_attno);
	for (const RaLookup *lookup = fs->lookups; lookup < fs->lookups + fs->nlookups; lookup++)
	{
		if (fs->entities[lookup->entity].source != NULL)
			continue;
		appendStringInfoString(&where->sql, " OR ");
		append_any(where, fs, fs->entities[lookup->entity].columns.attnos[0], wanted,
				   lookup->columns.attnos[0]);
	}
	appendStringInfoString(&where->sql, "))");
}

/* Append the condition that a column equals the "given" column of one of the RaRows */
static void
append_any(Condition *where, const RaFeatureSet *fs, AttrNumber column, const List *rows,
		   AttrNumber given)
{
	Oid			type = getBaseType(get_atttype(fs->relid, given));
	ArrayBuildState *values = initArrayResult(type, CurrentMemoryContext, false);
	ListCell   *lc;

	foreach(lc, rows)
	{
		bool		isnull;
		Datum		value = ra_row_value(fs, lfirst(lc), given, &isnull);
		bool		skip = isnull;

		/* the planner would count a repeated value's rows again, and prefer to scan the table */
		for (int i = 0; i < values->nelems && !skip; i++)
			skip = datumIsEqual(values->dvalues[i], value, values->typbyval, values->typlen);
		if (!skip)
			(void) accumArrayResult(values, value, false, type, CurrentMemoryContext);
	}
	where->types[where->n] = get_array_type(type);
	where->values[where->n++] = makeArrayResult(values, CurrentMemoryContext);
	appendStringInfo(&where->sql, "t.%s::%s %s ANY ($%d)",
					 quote_identifier(get_attname(fs->relid, column, false)),
					 format_type_extended(getBaseType(get_atttype(fs->relid, column)), -1,
										  FORMAT_TYPE_TYPEMOD_GIVEN | FORMAT_TYPE_FORCE_QUALIFY),
					 ra_equality_operator(type), where->n);
}

static RaStoredRows *
open_rows(RaFeatureSet *fs, RaArrivals *arrivals, const Bitmapset *extra, const Condition *where)
{
	RaStoredRows *rows = palloc0(sizeof(RaStoredRows));
	StringInfoData sql;
	RaIdentity	caller;
	SPIPlanPtr	plan;

	rows->fs = fs;
	rows->arrivals = arrivals;
	rows->owner = ra_owner_of(fs->relid);
	rows->time_column = ROW_CAPTURED + ra_captured_index(fs, fs->time_attno);
	rows->room = (Size) 2 * PORTION;
	rows->rows = palloc(rows->room * sizeof(RaStoredRow));
	for (int k = 0; k < fs->key.n; k++)
		rows->has_sequence |= ra_column_has_sequence(fs->relid, fs->key.attnos[k]);

	initStringInfo(&sql);
	append_select(&sql, fs, extra);
	if (ra_is_spread(fs))
		append_gathered(&sql, rows, extra, where);
	else
		ra_append_table(&sql, fs);
	appendStringInfo(&sql, " WHERE %s ORDER BY t.%s", where->sql.data,
					 quote_identifier(get_attname(fs->relid, fs->time_attno, false)));
	append_key_order(&sql, fs);
	plan = prepare(rows, sql.data, where->n, where->types);
	ra_owner_become(rows->owner, &caller);
	rows->portal = SPI_cursor_open(NULL, plan, where->values, NULL, true);
	ra_unbecome(&caller);
	rows->desc = CreateTupleDescCopy(rows->portal->tupDesc);
	return rows;
}

/* Fetch the matching rows of other nodes, and append a FROM item for those of all nodes */
static void
append_gathered(StringInfo sql, RaStoredRows *rows, const Bitmapset *extra, const Condition *where)
{
	RaFeatureSet *fs = rows->fs;
	RaTableQuery query = {.nargs = where->n, .types = where->types, .args = where->values,
	.shard = RA_ANY_SHARD, .complete = true};
	EphemeralNamedRelation others = palloc0(sizeof(EphemeralNamedRelationData));
	Bitmapset  *columns = bms_copy(extra);
	CachedPlanSource *source;
	char	   *local;

	for (int c = 0; c < fs->ncaptured; c++)
		columns = bms_add_member(columns, fs->captured[c]);
	initStringInfo(&query.sql);
	appendStringInfoString(&query.sql, "SELECT t.ctid, t.xmin, t.tableoid");
	for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0;)
		appendStringInfo(&query.sql, ", t.%s",
						 quote_identifier(get_attname(fs->relid, (AttrNumber) attno, false)));
	appendStringInfoString(&query.sql, " FROM ");
	query.table_at = query.sql.len;
	appendStringInfo(&query.sql, " WHERE %s", where->sql.data);
	local = ra_query_sql(fs, &query, RA_OWN_GROUP);
	source = linitial(SPI_plan_get_plan_sources(prepare(rows, local, where->n, where->types)));

	others->md.name = psprintf("risk_alert_gathered_%d", fs->stream_id);
	others->md.enrtype = ENR_NAMED_TUPLESTORE;
	others->md.tupdesc = CreateTupleDescCopy(source->resultDesc);
	others->reldata = rows->gathered = ra_gather_all(fs, &query, others->md.tupdesc);
	others->md.enrtuples = (double) tuplestore_tuple_count(rows->gathered);
	if (SPI_register_relation(others) != SPI_OK_REL_REGISTER)
		elog(ERROR, "could not register the rows of other nodes");
	appendStringInfo(sql, "(%s UNION ALL TABLE %s) AS t", local, others->md.name);
}

void
ra_stored_rows_close(RaStoredRows *rows)
{
	ListCell   *lc;

	foreach(lc, rows->tables)
		SPI_freetuptable(lfirst(lc));
	SPI_cursor_close(rows->portal);
	if (rows->gathered != NULL)
		tuplestore_end(rows->gathered);
}

void
ra_stored_rows_find_updates(RaStoredRows *rows)
{
	if (rows->gathered == NULL)
		rows->origins = palloc0(sizeof(RaPageOrigins));
}

double
ra_stored_rows_expected(const RaStoredRows *rows)
{
	return rows->portal->queryDesc->plannedstmt->planTree->plan_rows;
}

static void
append_select(StringInfo sql, RaFeatureSet *fs, const Bitmapset *extra)
{
	appendStringInfoString(sql, "SELECT t.xmin, t.tableoid, t.ctid");
	ra_append_columns(sql, fs);
	for (int attno = -1; (attno = bms_next_member(extra, attno)) >= 0;)
		appendStringInfo(sql, ", t.%s",
						 quote_identifier(get_attname(fs->relid, (AttrNumber) attno, false)));
	appendStringInfoString(sql, " FROM ");
}

/* Append the key to ORDER BY.  The TID decides between keys that are NULL or cannot be sorted. */
static void
append_key_order(StringInfo sql, const RaFeatureSet *fs)
{
	for (int k = 0; k < fs->key.n; k++)
	{
		if (OidIsValid(lookup_type_cache(fs->key.types[k], TYPECACHE_LT_OPR)->lt_opr))
			appendStringInfo(sql, ", t.%s%s", quote_identifier(fs->key.names[k]),
							 OidIsValid(fs->key.collations[k]) ? " COLLATE pg_catalog.\"C\"" : "");
	}
	appendStringInfoString(sql, ", t.ctid");
}

/* Prepare a query with n parameters.  It must not scroll, or a large sort takes one more pass. */
static SPIPlanPtr
prepare(const RaStoredRows *rows, const char *sql, int n, Oid *types)
{
	RaIdentity	caller;
	SPIPlanPtr	plan;

	ra_owner_become(rows->owner, &caller);
	plan = SPI_prepare_cursor(sql, n, types, CURSOR_OPT_NO_SCROLL);
	if (plan == NULL)
		elog(ERROR, "could not prepare a query of stream \"%s\": %s", rows->fs->name,
			 SPI_result_code_string(SPI_result));
	ra_unbecome(&caller);
	return plan;
}

const RaStoredRow *
ra_stored_rows_next(RaStoredRows *rows, Size *n)
{
	/* the query's order is sufficient if there are no windows or the order of arrival is ignored */
	bool		ties_matter = rows->arrivals != NULL && rows->fs->nentities > 0;

	discard_returned(rows);
	while (rows->nready == 0 && !rows->at_end)
	{
		Size		before = Max(rows->n, 1);

		fetch_portion(rows);
		for (Size i = before; i < rows->n; i++)
		{
			if (rows->rows[i].arrival.time != rows->rows[i - 1].arrival.time)
				rows->nready = i;
		}
		if (!ties_matter)
			rows->nready = rows->n;
	}
	if (rows->at_end)
		rows->nready = rows->n;
	for (Size first = 0, i = 1; ties_matter && i <= rows->nready; i++)
	{
		if (i < rows->nready && rows->rows[i].arrival.time == rows->rows[first].arrival.time)
			continue;
		order_ties(rows, rows->rows + first, i - first);
		first = i;
	}
	*n = rows->nready;
	return rows->rows;
}

/* Free the rows that the last call returned.  The remaining rows are all in the last SPI tuple table. */
static void
discard_returned(RaStoredRows *rows)
{
	while (list_length(rows->tables) > 1)
	{
		SPI_freetuptable(linitial(rows->tables));
		rows->tables = list_delete_first(rows->tables);
	}
	rows->n -= rows->nready;
	memmove(rows->rows, rows->rows + rows->nready, rows->n * sizeof(RaStoredRow));
	rows->nready = 0;
}

static void
fetch_portion(RaStoredRows *rows)
{
	Size		natts = rows->desc->natts;
	RaIdentity	caller;
	SPITupleTable *table;
	Datum	   *values;
	bool	   *nulls;

	CHECK_FOR_INTERRUPTS();

	/* all rows of one event time are held at once, which is many if times are dates */
	if (list_length(rows->tables) > 2)
		ra_check_backtest_memory(GetMemoryChunkContext(rows), rows->fs->name,
								 "It holds all rows that have the same event time.");
	ra_owner_become(rows->owner, &caller);
	SPI_cursor_fetch(rows->portal, true, PORTION);
	ra_unbecome(&caller);
	table = SPI_tuptable;
	rows->tables = lappend(rows->tables, table);
	rows->at_end = table->numvals < PORTION;
	if (rows->n + table->numvals > rows->room)
	{
		rows->room *= 2;
		rows->rows = repalloc_huge(rows->rows, rows->room * sizeof(RaStoredRow));
	}
	values = MemoryContextAlloc(table->tuptabcxt, table->numvals * natts * sizeof(Datum));
	nulls = MemoryContextAlloc(table->tuptabcxt, table->numvals * natts * sizeof(bool));
	for (uint64 i = 0; i < table->numvals; i++, values += natts, nulls += natts)
	{
		heap_deform_tuple(table->vals[i], rows->desc, values, nulls);
		add_row(rows, table->vals[i], values, nulls);
	}
}

/* Append a fetched row, unless its event time is infinite */
static void
add_row(RaStoredRows *rows, HeapTuple tuple, Datum *values, bool *nulls)
{
	RaStoredRow *row = &rows->rows[rows->n];
	int64		time;

	if (!ra_time_value(rows->fs, values[rows->time_column], &time))
		return;
	*row = (RaStoredRow) {values, nulls, tuple, .kind = RA_ARRIVAL_HISTORY};
	if (rows->arrivals != NULL)
		row->kind = ra_arrival_of(rows->arrivals, DatumGetObjectId(values[ROW_TABLE]),
								  (ItemPointer) DatumGetPointer(values[ROW_CTID]),
								  DatumGetTransactionId(values[ROW_XMIN]), &row->arrival,
								  &row->inserter);
	row->arrival.time = time;
	row->updated = is_updated(rows, row);
	rows->n++;
}

/* Has an UPDATE written this version of the row? */
static bool
is_updated(const RaStoredRows *rows, const RaStoredRow *row)
{
	Oid			relid = DatumGetObjectId(row->values[ROW_TABLE]);
	CommandId	unused;

	if (row->kind >= RA_ARRIVAL_ORDERED)
		return row->kind == RA_ARRIVAL_UPDATED || row->kind == RA_ARRIVAL_MOVED;
	return rows->origins != NULL &&
		(relid == rows->origins->relid || get_rel_relkind(relid) == RELKIND_RELATION) &&
		ra_row_origin_cached(rows->origins, relid,
							 *(ItemPointer) DatumGetPointer(row->values[ROW_CTID]),
							 &unused) == RA_ROW_UPDATED;
}

/* Sort rows of equal time, which come in key order, by arrival */
static void
order_ties(const RaStoredRows *reader, RaStoredRow *rows, Size n)
{
	uint64		latest = 0;
	uint64		last_step = 0;	/* highest step among the rows whose number is "latest" */

	for (Size i = 0; i < n; i++)
	{
		uint64		number = rows[i].arrival.number;

		rows[i].key_order = i;
		rows[i].rank = Min(number, latest);
		rows[i].step = rows[i].rank == latest ? last_step : 0;
		if (ra_arrival_is_certain(rows[i].kind))
		{
			rows[i].rank = number;
			rows[i].step = rows[i].inserter.step;
			if (number >= latest)
				last_step = Max(rows[i].step, number == latest ? last_step : 0);
			latest = Max(latest, number);
		}
	}
	if (n == 1)
		return;
	qsort(rows, n, sizeof(RaStoredRow), compare_ranks);
	for (Size first = 0, i = 1; i <= n; i++)
	{
		if (i < n && rows[i].rank == rows[first].rank && rows[i].step == rows[first].step)
			continue;
		if (rows[first].rank != 0)
			ra_order_inserts(reader->arrivals, reader->has_sequence, rows + first, i - first);
		first = i;
	}
}

static int
compare_ranks(const void *a, const void *b)
{
	const RaStoredRow *x = a;
	const RaStoredRow *y = b;

	if (x->rank != y->rank)
		return x->rank < y->rank ? -1 : 1;
	if (x->step != y->step)
		return x->step < y->step ? -1 : 1;
	return (x->key_order > y->key_order) - (x->key_order < y->key_order);
}

RaRow
ra_stored_row(const RaStoredRows *rows, const RaStoredRow *stored)
{
	RaRow		row = {stored->values + ROW_CAPTURED, stored->nulls + ROW_CAPTURED};

	ra_row_identify(rows->fs, &row);
	if (rows->gathered != NULL)
		row.key = ra_salted_key(row.key, DatumGetTransactionId(stored->values[ROW_XMIN]),
								DatumGetObjectId(stored->values[ROW_TABLE]));
	return row;
}

Datum
ra_stored_row_extra(const RaStoredRows *rows, const RaStoredRow *row, int i, bool *isnull)
{
	int			column = ROW_CAPTURED + rows->fs->ncaptured + i;

	*isnull = row->nulls[column];
	return row->values[column];
}

void
ra_stored_row_save(const RaStoredRow *row, uint64 number, RaSpool *spool)
{
	SavedRow   *saved = ra_spool_append(spool, sizeof(SavedRow) + row->tuple->t_len);

	*saved = (SavedRow) {saved->vl_len_, row->kind, row->updated, number, row->arrival,
						 row->inserter};
	memcpy(saved->tuple, row->tuple->t_data, row->tuple->t_len);
}

/* Each call returns rows from only one block of the spool, because their values point into it */
const RaStoredRow *
ra_stored_rows_restore(RaStoredRows *rows, RaSpool *spool, Size *n)
{
	Size		natts = rows->desc->natts;
	SavedRow   *saved;

	if (rows->restored_cxt == NULL)
		rows->restored_cxt = AllocSetContextCreate(GetMemoryChunkContext(rows),
												   "risk_alert restored rows",
												   ALLOCSET_DEFAULT_SIZES);
	MemoryContextReset(rows->restored_cxt);
	for (*n = 0; (*n == 0 || !ra_spool_block_ends(spool)) && *n < rows->room &&
		 (saved = ra_spool_next(spool)) != NULL; (*n)++)
	{
		HeapTupleData tuple = {.t_len = VARSIZE(saved) - sizeof(SavedRow),
		.t_data = (HeapTupleHeader) saved->tuple};
		Datum	   *values = MemoryContextAlloc(rows->restored_cxt, natts * (sizeof(Datum) + 1));

		rows->rows[*n] = (RaStoredRow) {values, (bool *) (values + natts), NULL, saved->number,
		saved->arrival, saved->kind, saved->inserter, saved->updated};
		heap_deform_tuple(&tuple, rows->desc, values, rows->rows[*n].nulls);
	}
	return rows->rows;
}
