/*
 * chunks.c
 *	  Writes and reads the values of kept features.
 *
 * Each row of the period has a record, in the order of the replay.  It holds the features, sorted
 * by name, as a tuple that is read in place.  If the screen saw the row with other values, a second
 * record follows.  A row of table kept_chunk has the records of one portion of the replay.
 *
 * The hashes of signature.c ensure that a reader gets the same rows as the writer.  Each record
 * still has its row's time and TID, to detect that rows of equal time now come in another order,
 * which can happen when information about their arrival is lost.
 */
#include "postgres.h"

#include "access/heaptoast.h"
#include "access/htup_details.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "executor/spi.h"
#include "utils/builtins.h"

#include "backtest/kept/chunks.h"
#include "base/compat.h"
#include "features/eval/identity.h"

typedef struct Record
{
	int64		time;
	ItemPointerData place;
	bool		screened;
	uint32		size;			/* size in bytes, including the tuple that follows; a multiple of the alignment */
} Record;

struct RaChunks
{
	RaFeatureSet *fs;
	RaKept	   *kept;
	int64		from;
	const bool *needed;			/* by feature, true if it is needed; a replay leaves the others NULL */

	/* the tuples */
	TupleDesc	desc;
	int		   *features;		/* for each attribute of the tuples, the index of its feature */
	Datum	   *values;
	bool	   *nulls;

	StringInfoData chunk;		/* the current chunk: a bytea whose header is padded to the alignment */
	Portal		portal;			/* cursor over the stored chunks; NULL when writing */
	const Record *records[2];	/* the current row's records, indexed by Record.screened */
	int64		time;			/* event time of the last record that was written */
};

static int	compare_names(const void *a, const void *b, void *fs);
static const Record *next_record(RaChunks *chunks);


RaChunks *
ra_chunks_open(const RaHistory *history, const bool *needed)
{
	RaFeatureSet *fs = &history->rs->fs;
	RaChunks   *chunks = palloc(sizeof(RaChunks));
	int			n = fs->nfeatures;
	RaIdentity	caller;

	if (n > MaxHeapAttributeNumber)
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("at most %d features can be kept", MaxHeapAttributeNumber)));
	*chunks = (RaChunks) {fs, history->kept, history->from, needed, CreateTemplateTupleDesc(n),
	palloc(n * sizeof(int)), palloc(n * sizeof(Datum)), palloc(n * sizeof(bool))};
	for (int f = 0; f < n; f++)
		chunks->features[f] = f;
	qsort_arg(chunks->features, n, sizeof(int), compare_names, fs);
	for (int i = 0; i < n; i++)
	{
		TupleDescInitEntry(chunks->desc, (AttrNumber) (i + 1), NULL,
						   fs->features[chunks->features[i]].result_type, -1, 0);

		/* avoid short varlena headers, since each function that reads such a value would copy it */
		TupleDescAttr(chunks->desc, i)->attstorage = TYPSTORAGE_PLAIN;
	}
	ra_finish_desc(chunks->desc);
	initStringInfo(&chunks->chunk);
	if (history->kept->writing)
		return chunks;
	ra_become(BOOTSTRAP_SUPERUSERID, &caller);
	chunks->portal =
		SPI_cursor_open_with_args(NULL, "SELECT data FROM risk_alert.kept_chunk"
								  " WHERE kept_id = $1 AND last_time >= $2 ORDER BY number",
								  2, (Oid[]) {INT8OID, TIMESTAMPTZOID},
								  (Datum[]) {Int64GetDatum(chunks->kept->id),
								  TimestampTzGetDatum(history->from)},
								  NULL, true, CURSOR_OPT_NO_SCROLL);
	ra_unbecome(&caller);
	return chunks;
}

/* qsort_arg() comparator for indexes of features */
static int
compare_names(const void *a, const void *b, void *fs)
{
	const RaFeature *features = ((const RaFeatureSet *) fs)->features;

	return strcmp(features[*(const int *) a].name, features[*(const int *) b].name);
}

void
ra_chunks_close(RaChunks *chunks)
{
	if (chunks->portal != NULL)
		SPI_cursor_close(chunks->portal);
}

void
ra_chunks_add(RaChunks *chunks, const RaStoredRow *stored, bool screened)
{
	const TupleTableSlot *slot = chunks->fs->values;
	StringInfo	chunk = &chunks->chunk;
	int			start = Max(chunk->len, MAXIMUM_ALIGNOF);
	HeapTuple	tuple;
	Record	   *record;
	int			size;

	for (int i = 0; i < chunks->desc->natts; i++)
	{
		chunks->values[i] = slot->tts_values[chunks->features[i]];
		chunks->nulls[i] = slot->tts_isnull[chunks->features[i]];
	}
	tuple = toast_build_flattened_tuple(chunks->desc, chunks->values, chunks->nulls);
	size = (int) MAXALIGN(sizeof(Record) + tuple->t_len);
	enlargeStringInfo(chunk, start + size - chunk->len);
	memset(chunk->data + chunk->len, 0, start + size - chunk->len);
	chunk->len = start + size;
	record = (Record *) (chunk->data + start);
	record->time = chunks->time = stored->arrival.time;
	record->place = stored->arrival.place;
	record->screened = screened;
	record->size = size;
	memcpy(record + 1, tuple->t_data, tuple->t_len);
	chunks->kept->events += !screened;
}

void
ra_chunks_flush(RaChunks *chunks)
{
	RaKept	   *kept = chunks->kept;

	if (chunks->chunk.len == 0)
		return;
	SET_VARSIZE(chunks->chunk.data, chunks->chunk.len);
	ra_kept_query("INSERT INTO risk_alert.kept_chunk VALUES ($1, $2, $3, $4)", false,
				  4, (Oid[]) {INT8OID, INT8OID, TIMESTAMPTZOID, BYTEAOID},
				  (Datum[]) {Int64GetDatum(kept->id), Int64GetDatum(kept->bytes),
				  TimestampTzGetDatum(chunks->time), PointerGetDatum(chunks->chunk.data)}, NULL);
	kept->bytes += chunks->chunk.len;
	resetStringInfo(&chunks->chunk);
}

void
ra_chunks_next(RaChunks *chunks, const RaStoredRow *stored)
{
	const StringInfoData *chunk = &chunks->chunk;
	const Record *record;

	do
		record = next_record(chunks);
	while (record != NULL && record->time < chunks->from);
	if (record == NULL || record->time != stored->arrival.time ||
		memcmp(&record->place, &stored->arrival.place, sizeof(ItemPointerData)) != 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("kept features \"%s\" do not match the rows", chunks->kept->name),
				 errdetail("What is known of the order of arrival has changed."),
				 ra_errhint_keep(chunks->kept)));
	chunks->records[false] = chunks->records[true] = record;
	if (chunk->cursor < chunk->len && ((const Record *) (chunk->data + chunk->cursor))->screened)
		chunks->records[true] = next_record(chunks);
}

/* Return the next record, or NULL at the end.  It is valid until another chunk is read. */
static const Record *
next_record(RaChunks *chunks)
{
	StringInfo	chunk = &chunks->chunk;
	const Record *record;

	if (chunk->cursor == chunk->len)
	{
		MemoryContext caller = CurrentMemoryContext;
		bool		isnull;

		SPI_cursor_fetch(chunks->portal, true, 1);
		if (SPI_processed == 0)
			return NULL;
		pfree(chunk->data);
		MemoryContextSwitchTo(GetMemoryChunkContext(chunks));
		chunk->data = (char *) DatumGetByteaPCopy(SPI_getbinval(SPI_tuptable->vals[0],
																SPI_tuptable->tupdesc, 1, &isnull));
		chunk->len = (int) VARSIZE(chunk->data);
		chunk->cursor = MAXIMUM_ALIGNOF;
		SPI_freetuptable(SPI_tuptable);
		MemoryContextSwitchTo(caller);
	}
	record = (const Record *) (chunk->data + chunk->cursor);
	chunk->cursor += (int) record->size;
	return record;
}

void
ra_chunks_store(RaChunks *chunks, const RaRow *row, bool screened)
{
	RaFeatureSet *fs = chunks->fs;
	HeapTupleData tuple = {.t_data = (HeapTupleHeader) (chunks->records[screened] + 1)};

	ResetExprContext(fs->econtext);
	ra_row_store(fs, row);
	heap_deform_tuple(&tuple, chunks->desc, chunks->values, chunks->nulls);
	ExecClearTuple(fs->values);
	for (int i = 0; i < fs->nfeatures; i++)
	{
		int			f = chunks->features[i];

		fs->values->tts_values[f] = chunks->values[i];
		fs->values->tts_isnull[f] = chunks->nulls[i] || !chunks->needed[f];
	}
	ExecStoreVirtualTuple(fs->values);
}
