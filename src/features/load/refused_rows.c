/*
 * refused_rows.c
 *	  Reads rows that screen() has refused, as events for windows.
 *
 * Table refused_event stores them as jsonb, with the columns that rules and features used at the
 * time.  A feature may group by any of these columns, so one index covers them all.  It holds a
 * hash of each value, combined with the stream and the week.  So an entity's attempts are found
 * without reading those of other entities, and a short window does not read old attempts.
 *
 * The index hashes the text form of values.  If equal values can have different texts, as with a
 * case-insensitive collation, all refused rows of the time range are read.  In both cases each
 * row's entity is checked again.
 *
 * That index cannot find a short time range among an entity's many attempts.  So a bucket of a
 * large window is read through the index by time, unless its range has far more rows of others.
 *
 * A row keeps the names that its columns had when it was refused, and table renamed_column
 * translates them.  Rewriting the rows instead would lose their xmins, which backtests need.
 */
#include "postgres.h"

#include "catalog/namespace.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "datatype/timestamp.h"
#include "executor/spi.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "base/compat.h"
#include "base/extension.h"
#include "base/kept_plan.h"
#include "features/define/json.h"
#include "features/define/owner.h"
#include "features/eval/identity.h"
#include "features/load/refused_rows.h"

#define WEEK (7 * USECS_PER_DAY)

/* Upper bound on the length of a window, including its reserve, in us */
#define LONGEST (INT64CONST(11) * 366 * USECS_PER_DAY)

/* Number of rows that are converted from jsonb at a time */
#define PORTION 256

/* The column "event" of refused row r, with the present names; see with_renames() */
#define PRESENT_EVENT \
	"CASE WHEN r.refused_at <= (SELECT max(renamed_at) FROM renamed) THEN (" \
	"SELECT COALESCE(jsonb_object_agg(COALESCE(n.name, j.key), j.value" \
	" ORDER BY n.name IS NOT NULL), '{}') FROM jsonb_each(r.event) j LEFT JOIN LATERAL (" \
	"SELECT c.column_name::text FROM renamed c" \
	" WHERE c.former_name = j.key AND c.renamed_at >= r.refused_at ORDER BY c.renamed_at LIMIT 1" \
	") n (name) ON true) ELSE r.event END"

/* A stream's refused rows in a time range, in the order of the index refused_event_time */
#define BY_TIME \
	"SELECT 1::bigint, refused_id, " PRESENT_EVENT ", xmin, ctid FROM risk_alert.refused_event r" \
	" WHERE stream = $4 AND COALESCE(event_time, refused_at) > $2" \
	" AND COALESCE(event_time, refused_at) <= $3 AND stream_id = $1 AND event_time IS NOT NULL" \
	" ORDER BY COALESCE(event_time, refused_at), refused_id"

/* A bucket is read by time if its range has fewer refused rows than this for each of its events */
#define ROWS_PER_EVENT 16

struct RaRefusedReader
{
	const RaFeatureSet *fs;
	const RaEntity *entity;		/* the kind of entity to filter by; NULL to return all rows */
	RaEntityId *ids;			/* IDs of the requested entities */
	Portal		portal;			/* cursor that supplies the tuples; NULL if all are in "found" */
	SPITupleTable *found;		/* the tuples fetched so far, or the cursor's latest portion */
	uint64		nfound;
	uint64		done;			/* number of tuples in "found" that have been converted to rows */
	MemoryContext cxt;			/* holds the current portion of rows */
	RaRow		rows[PORTION];
	int			entities[PORTION];	/* for each row, the index of its entity in "ids" */
	TransactionId xmins[PORTION];
	ItemPointerData places[PORTION];
	int			nrows;
	int			next;
};

PG_FUNCTION_INFO_V1(ra_refused_keys);

static Datum week_key(uint64 week, uint64 hash);
static bool read_bucket(const RaFeatureSet *fs, const RaRebuild *bucket, int64 upper,
						Snapshot snapshot);
static RaRefusedReader *make_reader(const RaFeatureSet *fs);
static void become_reader(RaIdentity *save);
static void read_portion(RaRefusedReader *reader);
static Datum entity_json(const RaEntity *entity, const Datum *values, bool *any);
static RaEntityId wanted_id(const RaFeatureSet *fs, const RaEntity *entity, const Datum *values);
static ArrayType *weeks_since(int64 time);
static char *with_renames(int stream_param, const char *query);
static SPIPlanPtr prepare_read(void);


/*
 * _refused_keys(stream_id int, refused_at timestamptz, event jsonb) RETURNS bigint[]: return a refused row's index
 * keys.  The first is a hash of the stream and week; the others are hashes of the row's values.
 */
Datum
ra_refused_keys(PG_FUNCTION_ARGS)
{
	uint64		week = PG_GETARG_TIMESTAMPTZ(1) / WEEK;
	Jsonb	   *event = PG_GETARG_JSONB_P(2);
	uint64		stream = hash_combine64(week, PG_GETARG_INT32(0));
	Datum	   *keys = palloc((JsonContainerSize(&event->root) + 1) * sizeof(Datum));
	int			n = 0;
	JsonbIterator *it = JsonbIteratorInit(&event->root);
	JsonbIteratorToken token;
	JsonbValue	value;
	uint64		name = 0;

	keys[n++] = week_key(week, stream);
	while (JB_ROOT_IS_OBJECT(event) &&
		   (token = JsonbIteratorNext(&it, &value, true)) != WJB_DONE)
	{
		uint64		hash = 0;

		if (token == WJB_KEY)
			name = hash_bytes_extended((unsigned char *) value.val.string.val,
									   value.val.string.len, stream);
		if (token != WJB_VALUE || value.type == jbvNull || !IsAJsonbScalar(&value))
			continue;
		JsonbHashScalarValueExtended(&value, &hash, name);
		keys[n++] = week_key(week, hash);
	}
	PG_RETURN_ARRAYTYPE_P(construct_array(keys, n, INT8OID, sizeof(int64), FLOAT8PASSBYVAL,
										  TYPALIGN_DOUBLE));
}

/* Build an index key.  Keys of the same week are adjacent, so that new rows touch only a small part of the index. */
static Datum
week_key(uint64 week, uint64 hash)
{
	return Int64GetDatum((int64) (week << 48 | hash >> 16));
}

void
ra_refused_rows(const RaFeatureSet *fs, int n, const RaRefusedEvent *refused, RaRow *const *rows)
{
	Jsonb	  **events = palloc(Max(n, 1) * sizeof(Jsonb *));

	for (int i = 0; i < n; i++)
		events[i] = refused[i].event;
	ra_json_rows(fs, n, events, rows);
	for (int i = 0; i < n; i++)
	{
		ra_row_identify(fs, rows[i]);
		rows[i]->key = hash_bytes_extended((const unsigned char *) &refused[i].refused_id,
										   sizeof(refused[i].refused_id), ra_cache_seed(1));
	}
}

RaRefusedReader *
ra_refused_rows_find(const RaFeatureSet *fs, const RaEntity *entity, int n,
					 const RaRebuild *rebuilds, int64 lower, int64 upper, Snapshot snapshot)
{
	static SPIPlanPtr plan = NULL;
	RaRefusedReader *reader = make_reader(fs);
	Datum	   *wanted = palloc(n * sizeof(Datum));
	Datum		args[7];
	bool		by_text = false;
	RaIdentity	save;
	int			level = ra_settings_enter();	/* use the settings with which the rows were written */

	reader->entity = entity;
	reader->ids = palloc(n * sizeof(RaEntityId));
	for (int i = 0; i < n; i++)
	{
		wanted[i] = entity_json(entity, rebuilds[i].values, &by_text);
		reader->ids[i] = wanted_id(fs, entity, rebuilds[i].values);
	}
	args[0] = PointerGetDatum(construct_array(wanted, n, JSONBOID, -1, false, TYPALIGN_INT));
	args[1] = PointerGetDatum(weeks_since(lower));
	args[2] = Int32GetDatum(fs->stream_id);
	args[3] = TimestampTzGetDatum(lower);
	args[4] = TimestampTzGetDatum(upper);
	args[5] = Int32GetDatum(by_text ? 2 : 1);	/* first key to search by; key 1 matches all rows of the stream */
	args[6] = CStringGetTextDatum(fs->name);

	become_reader(&save);
	if (plan == NULL)
		plan = prepare_read();
	if (!(n == 1 && rebuilds->events > 0 && read_bucket(fs, rebuilds, upper, snapshot)) &&
		SPI_execute_snapshot(plan, args, NULL, snapshot, InvalidSnapshot, true, false,
							 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read refused rows of stream \"%s\"", fs->name);
	ra_unbecome(&save);
	ra_settings_leave(level);
	reader->found = SPI_tuptable;
	reader->nfound = SPI_processed;
	return reader;
}

/* Read the stream's rows in a bucket's range into SPI_tuptable; false if there are too many */
static bool
read_bucket(const RaFeatureSet *fs, const RaRebuild *bucket, int64 upper, Snapshot snapshot)
{
	static SPIPlanPtr kept = NULL;
	long		limit = (long) bucket->events * ROWS_PER_EVENT;
	Oid			types[] = {INT4OID, TIMESTAMPTZOID, TIMESTAMPTZOID, TEXTOID};
	Datum		args[] = {Int32GetDatum(fs->stream_id), TimestampTzGetDatum(bucket->lower),
	TimestampTzGetDatum(upper), CStringGetTextDatum(fs->name)};
	SPIPlanPtr	plan = ra_kept_plan(&kept, with_renames(4, BY_TIME), 4, types);

	if (SPI_execute_snapshot(plan, args, NULL, snapshot, InvalidSnapshot, true, false,
							 limit) != SPI_OK_SELECT)
		elog(ERROR, "could not read refused rows of stream \"%s\"", fs->name);
	return SPI_processed < (uint64) limit;
}

RaRefusedReader *
ra_refused_rows_all(const RaFeatureSet *fs, int64 lower, int64 upper)
{
	RaRefusedReader *reader = make_reader(fs);
	Oid			types[] = {INT4OID, TIMESTAMPTZOID, TIMESTAMPTZOID, TEXTOID};
	Datum		args[] = {Int32GetDatum(fs->stream_id), TimestampTzGetDatum(lower),
	TimestampTzGetDatum(upper), CStringGetTextDatum(fs->name)};
	RaIdentity	save;
	int			level = ra_settings_enter();	/* safe search_path */

	become_reader(&save);
	reader->portal = SPI_cursor_open_with_args(NULL, with_renames(4, BY_TIME), lengthof(types),
											   types, args, NULL, true, 0);
	ra_unbecome(&save);
	ra_settings_leave(level);
	return reader;
}

void
ra_refused_rows_close(RaRefusedReader *reader)
{
	SPI_cursor_close(reader->portal);
}

TransactionId
ra_refused_rows_xmin(const RaRefusedReader *reader, ItemPointer place)
{
	*place = reader->places[reader->next - 1];
	return reader->xmins[reader->next - 1];
}

static RaRefusedReader *
make_reader(const RaFeatureSet *fs)
{
	RaRefusedReader *reader = palloc0(sizeof(RaRefusedReader));

	reader->fs = fs;
	reader->cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert refused rows",
										ALLOCSET_DEFAULT_SIZES);
	return reader;
}

/* Switch to the role that may read table refused_event */
static void
become_reader(RaIdentity *save)
{
	ra_owner_become(ra_owner_of(ra_extension_relid("refused_event")), save);
}

const RaRow *
ra_refused_rows_next(RaRefusedReader *reader, int *entity)
{
	for (;;)
	{
		const RaRow *row;
		RaEntityId	id;

		if (reader->next == reader->nrows)
			read_portion(reader);
		if (reader->nrows == 0)
			return NULL;
		row = &reader->rows[reader->next];
		*entity = reader->entities[reader->next++];
		if (row->timed && reader->entity == NULL)
			return row;
		if (!row->timed || reader->entity == NULL)
			continue;
		id = ra_entity_id(reader->fs, &reader->entity->columns, row);
		if (id.present &&
			memcmp(&id.hash, &reader->ids[*entity].hash, sizeof(RaEntityHash)) == 0)
			return row;
	}
}

/* Convert the next portion of tuples to rows.  Converting all at once could take too much memory. */
static void
read_portion(RaRefusedReader *reader)
{
	SPITupleTable *callers_table = SPI_tuptable;
	uint64		callers_processed = SPI_processed;
	RaRefusedEvent refused[PORTION];
	RaRow	   *places[PORTION];
	MemoryContext old = CurrentMemoryContext;	/* SPI does not restore it */

	MemoryContextReset(reader->cxt);
	if (reader->portal != NULL)
	{
		RaIdentity	save;

		become_reader(&save);
		SPI_cursor_fetch(reader->portal, true, PORTION);
		ra_unbecome(&save);
		reader->found = SPI_tuptable;
		reader->nfound = SPI_processed;
		reader->done = 0;
	}
	MemoryContextSwitchTo(reader->cxt);
	reader->next = reader->nrows = 0;
	while (reader->nrows < PORTION && reader->done < reader->nfound)
	{
		HeapTuple	tuple = reader->found->vals[reader->done++];
		TupleDesc	desc = reader->found->tupdesc;
		int			i = reader->nrows++;
		bool		isnull;

		reader->entities[i] = DatumGetInt64(SPI_getbinval(tuple, desc, 1, &isnull)) - 1;
		refused[i].refused_id = DatumGetInt64(SPI_getbinval(tuple, desc, 2, &isnull));
		refused[i].event = DatumGetJsonbP(SPI_getbinval(tuple, desc, 3, &isnull));
		places[i] = &reader->rows[i];
		reader->xmins[i] = DatumGetTransactionId(SPI_getbinval(tuple, desc, 4, &isnull));
		reader->places[i] = *(ItemPointer) DatumGetPointer(SPI_getbinval(tuple, desc, 5, &isnull));
	}
	if (reader->nrows > 0)
		ra_refused_rows(reader->fs, reader->nrows, refused, places);
	MemoryContextSwitchTo(old);
	if (reader->portal != NULL)
	{
		SPI_freetuptable(reader->found);
		SPI_tuptable = callers_table;
		SPI_processed = callers_processed;
	}
}

/*
 * Build {"column": value, ...} from the columns that can be searched by their text.  *any tells
 * whether there are such columns.
 */
static Datum
entity_json(const RaEntity *entity, const Datum *values, bool *any)
{
	JsonbParseState *json = NULL;

	ra_jsonb_push(&json, WJB_BEGIN_OBJECT, NULL);
	for (int c = 0; c < entity->columns.n; c++)
	{
		Oid			type = entity->columns.types[c];
		Oid			output;
		bool		is_varlena;

		if (!ra_text_is_unique(type, entity->columns.collations[c]))
			continue;
		*any = true;
		getTypeOutputInfo(type, &output, &is_varlena);
		ra_json_string(&json, WJB_KEY, entity->columns.names[c]);
		ra_json_value(&json, values[c], type, output, RA_REFUSED_TEXT_MAX);
	}
	return JsonbPGetDatum(JsonbValueToJsonb(ra_jsonb_push(&json, WJB_END_OBJECT, NULL)));
}

static RaEntityId
wanted_id(const RaFeatureSet *fs, const RaEntity *entity, const Datum *values)
{
	RaRow		row = {0};

	row.values = palloc0(fs->ncaptured * sizeof(Datum));
	row.nulls = palloc0(fs->ncaptured * sizeof(bool));
	for (int i = 0; i < fs->ncaptured; i++)
	{
		for (int c = 0; c < entity->columns.n; c++)
			if (entity->columns.attnos[c] == fs->captured[i])
				row.values[i] = values[c];
	}
	return ra_entity_id(fs, &entity->columns, &row);
}

/*
 * Return one time in each week that may have refused rows later than the given time.  A wrong clock
 * may have dated rows some days ahead.
 */
static ArrayType *
weeks_since(int64 time)
{
	int64		now = GetCurrentTimestamp();
	int64		first = Max(time, now - LONGEST) / WEEK - 1;
	int			n = Max(now / WEEK - first + 1, 1);
	Datum	   *weeks = palloc(n * sizeof(Datum));

	for (int i = 0; i < n; i++)
		weeks[i] = TimestampTzGetDatum((first + i) * WEEK);
	return construct_array(weeks, n, TIMESTAMPTZOID, sizeof(TimestampTz), FLOAT8PASSBYVAL,
						   TYPALIGN_DOUBLE);
}

/* Prefix a query with the CTE "renamed", which has the column renames of the stream named by a parameter */
static char *
with_renames(int stream_param, const char *query)
{
	return psprintf("WITH renamed AS"
					" (SELECT * FROM risk_alert.renamed_column WHERE stream = $%d) %s",
					stream_param, query);
}

/*
 * Prepare the query for the refused rows of given entities.  Each period between two renames (p) is
 * searched separately, with the column names that the entity had in that period (f). OFFSET 0
 * forces the planner to look up each entity separately.
 */
static SPIPlanPtr
prepare_read(void)
{
	static const char query[] =
		"SELECT e.ordinality, r.refused_id, " PRESENT_EVENT ", r.inserter, r.place"
		" FROM pg_catalog.unnest($1) WITH ORDINALITY AS e (event, ordinality),"
		" (SELECT lag(t, 1, '-infinity') OVER (ORDER BY t), t FROM ("
		"SELECT renamed_at FROM renamed"
		" WHERE renamed_at >= $2[1] UNION ALL SELECT 'infinity') u (t)"
		") AS p (since, until), LATERAL ("
		"SELECT CASE WHEN p.until = 'infinity' THEN e.event ELSE ("
		"SELECT COALESCE(jsonb_object_agg(COALESCE(("
		"SELECT c.former_name::text FROM renamed c"
		" WHERE c.column_name = j.key AND c.renamed_at >= p.until"
		" ORDER BY c.renamed_at LIMIT 1), j.key), j.value), '{}')"
		" FROM jsonb_each(e.event) j) END OFFSET 0) AS f (event),"
		" pg_catalog.unnest($2) AS w (week), LATERAL ("
		"SELECT r.refused_id, r.event_time, r.refused_at, r.event,"
		" r.xmin AS inserter, r.ctid AS place FROM risk_alert.refused_event r"
		" WHERE risk_alert_internal._refused_keys("
		"r.stream_id, r.refused_at, r.event) OPERATOR(pg_catalog.@>)"
		" (risk_alert_internal._refused_keys($3, w.week, f.event))[$6:]"
	/*
	 * Test stream_id too, because the index key for a stream and week is a hash, which can collide.  IS TRUE
	 * keeps the planner from using other indexes for these conditions.
	 */
		" AND (r.stream_id = $3 AND r.refused_at > p.since AND r.refused_at <= p.until"
		" AND r.event_time OPERATOR(pg_catalog.>) $4"
		" AND r.event_time OPERATOR(pg_catalog.<=) $5) IS TRUE OFFSET 0) AS r"
		" ORDER BY e.ordinality, r.event_time, r.refused_id";
	Oid			types[] = {JSONBARRAYOID, TIMESTAMPTZARRAYOID, INT4OID, TIMESTAMPTZOID,
	TIMESTAMPTZOID, INT4OID, TEXTOID};
	SPIPlanPtr	plan;

	plan = SPI_prepare(with_renames(7, query), lengthof(types), types);
	if (plan == NULL)
		elog(ERROR, "could not prepare a statement: %s", SPI_result_code_string(SPI_result));
	SPI_keepplan(plan);
	return plan;
}
