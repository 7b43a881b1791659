/*
 * summary_table.c
 *	  Reads and writes checkpoints (table window_summary) and their change logs (window_journal).
 *
 * A checkpoint is a block of memory in this build's layout, with hashes that depend on this
 * server's seeds, and it is copied into shared memory unchanged.  It is therefore signed, and is
 * not used if its signature does not match.  Each part of its change log is signed too, in a way
 * that ties it to this checkpoint.  Only a stream's worker writes the stream's rows, so it never
 * waits for a row lock.
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/pg_type.h"
#include "common/hmac.h"
#include "executor/spi.h"
#include "utils/datum.h"
#include "utils/memutils.h"

#include "features/update/summary_table.h"

/* Every statement has the stream as $1 and the key as $2 */
#define MAX_ARGUMENTS 9
#define OF_KEY " WHERE stream_id = $1 AND window_key = $2"

/* What a row of a journal takes besides its changes, with its entry in the index */
#define PART_BYTES 160

typedef struct Arguments
{
	int			n;
	Oid			types[MAX_ARGUMENTS];
	Datum		values[MAX_ARGUMENTS];
} Arguments;

uint64		ra_summary_rollbacks = 0;

static bool written = false;	/* by this transaction */

static bool read_journal(const RaSummaryRow *row, Arguments *arguments, StringInfo journal);
static void delete_rows(Arguments *arguments);
static void add_bigint(Arguments *arguments, int64 value);
static void add_bytes(Arguments *arguments, const void *data, Size len);
static Arguments key_arguments(int32 stream_id, const RaSummaryKey *key);
static void run_sql(const char *sql, Arguments *arguments, bool read_only);
static Datum column(uint64 row, int number);
static bool read_bytes(uint64 row, int number, void *to, Size len);
static void sign_summary(const RaSummaryRow *row, const char *values, Size len, const void *window,
						 Size size, uint8 *signature);
static void sign_part(const RaSummaryRow *row, int64 part, const char *changes, Size len,
					  uint8 *signature);

List *
ra_summary_streams(void)
{
	MemoryContext caller = CurrentMemoryContext;
	Arguments	none = {0};
	List	   *streams = NIL;

	SPI_connect();
	run_sql("SELECT DISTINCT stream_id FROM risk_alert.window_summary", &none, true);
	MemoryContextSwitchTo(caller);
	for (uint64 i = 0; i < SPI_processed; i++)
		streams = lappend_int(streams, DatumGetInt32(column(i, 1)));
	SPI_finish();
	return streams;
}

List *
ra_summary_rows(int32 stream_id)
{
	MemoryContext caller = CurrentMemoryContext;
	Arguments	arguments = {1, {INT4OID}, {Int32GetDatum(stream_id)}};
	List	   *rows = NIL;

	SPI_connect();
	run_sql("SELECT window_key, features, first_time, last_time, changed, signature,"
			" octet_length(summary)::bigint, parts, bytes FROM risk_alert.window_summary s,"
			" LATERAL (SELECT coalesce(max(part), 0),"
			"  coalesce(sum(octet_length(changes) + " CppAsString2(PART_BYTES) "), 0)"
			"  FROM risk_alert.window_journal WHERE stream_id = $1 AND window_key = s.window_key"
			" ) j (parts, bytes) WHERE stream_id = $1", &arguments, true);
	MemoryContextSwitchTo(caller);
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		RaSummaryRow *row = palloc0(sizeof(RaSummaryRow));

		row->features = DatumGetInt64(column(i, 2));
		row->first = DatumGetInt64(column(i, 3));
		row->until = DatumGetInt64(column(i, 4));
		(void) read_bytes(i, 6, row->signature, sizeof(row->signature));
		row->size = DatumGetInt64(column(i, 7));
		row->journal_parts = DatumGetInt64(column(i, 8));
		row->journal_size = DatumGetInt64(column(i, 9));
		if (read_bytes(i, 1, &row->key, sizeof(row->key)) && row->first <= row->until &&
			read_bytes(i, 5, row->changed, sizeof(row->changed)))
			rows = lappend(rows, row);
	}
	SPI_finish();
	return rows;
}

RaWindow *
ra_summary_read(const RaFeatureSet *fs, const RaEntity *entity, const RaSummaryRow *row,
				Datum **values, StringInfo journal)
{
	MemoryContext caller = CurrentMemoryContext;
	uint8		expected[PG_SHA256_DIGEST_LENGTH];
	Arguments	arguments;
	RaWindow   *window = NULL;

	initStringInfo(journal);
	SPI_connect();
	arguments = key_arguments(fs->stream_id, &row->key);
	if (!read_journal(row, &arguments, journal))
	{
		SPI_finish();
		return NULL;
	}
	run_sql("SELECT entity, summary FROM risk_alert.window_summary" OF_KEY, &arguments, true);
	if (SPI_processed == 1)
	{
		bytea	   *columns = DatumGetByteaP(column(0, 1));
		bytea	   *summary = DatumGetByteaP(column(0, 2));
		Size		size = VARSIZE(summary) - VARHDRSZ;
		char	   *next = VARDATA(columns);
		bool		isnull;

		sign_summary(row, next, VARSIZE(columns) - VARHDRSZ, VARDATA(summary), size, expected);
		MemoryContextSwitchTo(caller);
		if (memcmp(row->signature, expected, sizeof(expected)) == 0)
		{
			window = memcpy(palloc(size), VARDATA(summary), size);
			*values = palloc(entity->columns.n * sizeof(Datum));
			for (int i = 0; i < entity->columns.n; i++)
				(*values)[i] = datumRestore(&next, &isnull);
		}
	}
	SPI_finish();
	return window;
}

/* Read the change log.  Returns false if a part is missing or has been altered. */
static bool
read_journal(const RaSummaryRow *row, Arguments *arguments, StringInfo journal)
{
	run_sql("SELECT changes, signature FROM risk_alert.window_journal" OF_KEY " ORDER BY part",
			arguments, true);
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		bytea	   *changes = DatumGetByteaPP(column(i, 1));
		uint8		stored[PG_SHA256_DIGEST_LENGTH];
		uint8		expected[PG_SHA256_DIGEST_LENGTH];

		sign_part(row, (int64) i + 1, VARDATA_ANY(changes), VARSIZE_ANY_EXHDR(changes), expected);
		if (!read_bytes(i, 2, stored, sizeof(stored)) ||
			memcmp(stored, expected, sizeof(stored)) != 0)
			return false;
		appendBinaryStringInfo(journal, VARDATA_ANY(changes), (int) VARSIZE_ANY_EXHDR(changes));
	}
	return (int64) SPI_processed == row->journal_parts;
}

void
ra_summary_write(const RaFeatureSet *fs, const RaEntity *entity, RaSummaryRow *row,
				 const Datum *values, const RaWindow *window)
{
	StringInfoData columns;
	Arguments	arguments;

	SPI_connect();
	initStringInfo(&columns);
	for (int i = 0; i < entity->columns.n; i++)
	{
		int16		typlen = entity->columns.typlens[i];
		bool		typbyval = entity->columns.typbyvals[i];
		Datum		value = typlen == -1 ? PointerGetDatum(PG_DETOAST_DATUM(values[i])) : values[i];
		char	   *end;

		enlargeStringInfo(&columns, (int) datumEstimateSpace(value, false, typbyval, typlen));
		end = columns.data + columns.len;
		datumSerialize(value, false, typbyval, typlen, &end);
		columns.len = (int) (end - columns.data);
	}
	sign_summary(row, columns.data, columns.len, window, window->size, row->signature);
	row->size = window->size;

	arguments = key_arguments(fs->stream_id, &row->key);
	delete_rows(&arguments);
	add_bigint(&arguments, row->features);
	add_bigint(&arguments, row->first);
	add_bigint(&arguments, row->until);
	add_bytes(&arguments, columns.data, columns.len);
	add_bytes(&arguments, window, window->size);
	add_bytes(&arguments, row->signature, sizeof(row->signature));
	add_bytes(&arguments, row->changed, sizeof(row->changed));
	run_sql("INSERT INTO risk_alert.window_summary (stream_id, window_key, features, first_time,"
			" last_time, entity, summary, signature, changed)"
			" VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9)",
			&arguments, false);
	SPI_finish();
}

void
ra_summary_append(int32 stream_id, RaSummaryRow *row, const StringInfoData *changes)
{
	uint8		signature[PG_SHA256_DIGEST_LENGTH];
	Arguments	arguments;

	sign_part(row, row->journal_parts + 1, changes->data, changes->len, signature);
	SPI_connect();
	arguments = key_arguments(stream_id, &row->key);
	add_bigint(&arguments, row->journal_parts + 1);
	add_bytes(&arguments, signature, sizeof(signature));
	add_bytes(&arguments, changes->data, changes->len);
	run_sql("INSERT INTO risk_alert.window_journal"
			" (stream_id, window_key, part, signature, changes)"
			" VALUES ($1, $2, $3, $4, $5)", &arguments, false);
	SPI_finish();
	row->journal_parts++;
	row->journal_size += changes->len + PART_BYTES;
}

void
ra_summary_update(int32 stream_id, const RaSummaryRow *row)
{
	Arguments	arguments;

	SPI_connect();
	arguments = key_arguments(stream_id, &row->key);
	add_bytes(&arguments, row->changed, sizeof(row->changed));
	run_sql("UPDATE risk_alert.window_summary SET changed = $3" OF_KEY, &arguments, false);
	SPI_finish();
}

void
ra_summary_delete(int32 stream_id, const RaSummaryKey *key)
{
	Arguments	arguments;

	SPI_connect();
	arguments = key_arguments(stream_id, key);
	delete_rows(&arguments);
	SPI_finish();
}

static void
delete_rows(Arguments *arguments)
{
	run_sql("DELETE FROM risk_alert.window_summary" OF_KEY, arguments, false);
	run_sql("DELETE FROM risk_alert.window_journal" OF_KEY, arguments, false);
}

bool
ra_summary_written(void)
{
	return written;
}

static void
add_bigint(Arguments *arguments, int64 value)
{
	arguments->types[arguments->n] = INT8OID;
	arguments->values[arguments->n++] = Int64GetDatum(value);
}

static void
add_bytes(Arguments *arguments, const void *data, Size len)
{
	bytea	   *bytes = palloc(VARHDRSZ + len);

	SET_VARSIZE(bytes, VARHDRSZ + len);
	memcpy(VARDATA(bytes), data, len);
	arguments->types[arguments->n] = BYTEAOID;
	arguments->values[arguments->n++] = PointerGetDatum(bytes);
}

static Arguments
key_arguments(int32 stream_id, const RaSummaryKey *key)
{
	Arguments	arguments = {1, {INT4OID}, {Int32GetDatum(stream_id)}};

	add_bytes(&arguments, key, sizeof(*key));
	return arguments;
}

static void
run_sql(const char *sql, Arguments *arguments, bool read_only)
{
	written |= !read_only;

	/* a query that only reads would have the batch's snapshot, without what was written since */
	if (SPI_execute_with_args(sql, arguments->n, arguments->types, arguments->values, NULL, false,
							  0) < 0)
		elog(ERROR, "could not use the stored summaries of windows");
}

void
ra_summary_xact(XactEvent event)
{
	ra_summary_rollbacks += written && event == XACT_EVENT_ABORT;
	if (event == XACT_EVENT_ABORT || event == XACT_EVENT_COMMIT)
		written = false;
}

/* Return a column's value; these tables have no NULLs */
static Datum
column(uint64 row, int number)
{
	bool		isnull;

	return SPI_getbinval(SPI_tuptable->vals[row], SPI_tuptable->tupdesc, number, &isnull);
}

/* Copy a bytea value of known length.  Returns false if it has another length. */
static bool
read_bytes(uint64 row, int number, void *to, Size len)
{
	bytea	   *bytes = DatumGetByteaPP(column(row, number));

	if (VARSIZE_ANY_EXHDR(bytes) != len)
		return false;
	memcpy(to, VARDATA_ANY(bytes), len);
	return true;
}

/* Compute the HMAC of three byte strings */
static void
sign_bytes(const uint64 *head, Size head_size, const void *middle, Size middle_size,
		   const void *rest, Size rest_size, uint8 *signature)
{
	uint64		secret[] = {ra_cache_seed(0), ra_cache_seed(1)};
	pg_hmac_ctx *hmac = pg_hmac_create(PG_SHA256);

	if (hmac == NULL || pg_hmac_init(hmac, (const uint8 *) secret, sizeof(secret)) < 0 ||
		pg_hmac_update(hmac, (const uint8 *) head, head_size) < 0 ||
		pg_hmac_update(hmac, middle, middle_size) < 0 ||
		pg_hmac_update(hmac, rest, rest_size) < 0 ||
		pg_hmac_final(hmac, signature, PG_SHA256_DIGEST_LENGTH) < 0)
		elog(ERROR, "could not sign the summary of a window: %s", pg_hmac_error(hmac));
	pg_hmac_free(hmac);
}

static void
sign_summary(const RaSummaryRow *row, const char *values, Size len, const void *window, Size size,
			 uint8 *signature)
{
	uint64		head[] = {ra_past_summary_format(), PG_MAJORVERSION_NUM, row->key.layout_hash,
		row->key.hash.h[0], row->key.hash.h[1], row->first, row->until, len};

	sign_bytes(head, sizeof(head), values, len, window, size, signature);
}

static void
sign_part(const RaSummaryRow *row, int64 part, const char *changes, Size len, uint8 *signature)
{
	uint64		head[] = {part};

	sign_bytes(head, sizeof(head), row->signature, sizeof(row->signature), changes, len, signature);
}
