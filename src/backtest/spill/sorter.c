/*
 * sorter.c
 *	  Sorts the records of a spool by an integer, on disk if necessary.
 *
 * Records that fit in memory are put in order by a radix sort, and prefetched as they are read.
 * That is several times faster than tuplesort.c, which takes over once they no longer fit.
 */
#include "postgres.h"

#include "catalog/pg_operator.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "utils/memutils.h"
#include "utils/tuplesort.h"

#include "backtest/spill/sorter.h"
#include "base/compat.h"
#include "base/guc.h"

/* Upper limit for the sorter's memory, since more would not make it faster */
#define MOST_KILOBYTES (256 * 1024)

#define DIGIT_BITS 10
#define DIGITS (1 << DIGIT_BITS)

/* How many records ahead are prefetched */
#define LOOK_AHEAD 8

typedef struct Entry
{
	uint64		key;
	Size		offset;			/* offset of the record in RaSorter.records */
} Entry;

struct RaSorter
{
	int			kilobytes;
	int			sorted_bits;
	bool		reading;

	/* state of the in-memory sort; the arrays are reused for the next sort */
	char	   *records;
	Size		used;
	Size		room;
	Entry	   *entries;			/* one for each record; the sort needs room for twice entries_room */
	Size		n;
	Size		entries_room;
	Entry	   *sorted;
	Size		next;

	/* state of the external sort */
	Tuplesortstate *spilled;	/* the external sort; NULL while all records fit in memory */
	TupleTableSlot *in;
	TupleTableSlot *out;
};

static bool make_room(RaSorter *sorter, Size size);
static void sort_entries(RaSorter *sorter);
static void spill(RaSorter *sorter);
static void put_spilled(const RaSorter *sorter, uint64 key, const void *record);
static void *next_spilled(RaSorter *sorter, uint64 *key);


RaSorter *
ra_sorter(int sorted_bits)
{
	RaSorter   *sorter = palloc0(sizeof(RaSorter));
	TupleDesc	desc = CreateTemplateTupleDesc(2);

	sorter->kilobytes = Min(ra_backtest_memory / 4, MOST_KILOBYTES);
	sorter->sorted_bits = sorted_bits;
	sorter->records = palloc(0);
	sorter->entries = palloc(0);

	/* oidvector has plain storage, so a record keeps its 4-byte header and its alignment */
	TupleDescInitEntry(desc, 1, "key", INT8OID, -1, 0);
	TupleDescInitEntry(desc, 2, "record", OIDVECTOROID, -1, 0);
	ra_finish_desc(desc);
	sorter->in = MakeSingleTupleTableSlot(desc, &TTSOpsVirtual);
	sorter->out = MakeSingleTupleTableSlot(desc, &TTSOpsMinimalTuple);
	return sorter;
}

void
ra_sorter_put(RaSorter *sorter, uint64 key, const void *record)
{
	Size		size = MAXALIGN(VARSIZE(record));

	CHECK_FOR_INTERRUPTS();
	if (sorter->spilled == NULL && !make_room(sorter, size))
		spill(sorter);
	if (sorter->spilled != NULL)
	{
		put_spilled(sorter, key, record);
		return;
	}
	memcpy(sorter->records + sorter->used, record, VARSIZE(record));
	sorter->entries[sorter->n++] = (Entry) {key, sorter->used};
	sorter->used += size;
}

/* Make room in memory for another record.  Returns false if that would exceed the limit. */
static bool
make_room(RaSorter *sorter, Size size)
{
	Size		room = sorter->room;
	Size		entries_room = sorter->entries_room;

	if (sorter->used + size > room)
		room = room + room / 2 + size;
	if (sorter->n == entries_room)
		entries_room = entries_room + entries_room / 2 + 1;
	if ((room + 2 * entries_room * sizeof(Entry)) / 1024 > (Size) sorter->kilobytes)
		return false;
	if (room != sorter->room)
		sorter->records = repalloc_huge(sorter->records, room);
	if (entries_room != sorter->entries_room)
		sorter->entries = repalloc_huge(sorter->entries, 2 * entries_room * sizeof(Entry));
	sorter->room = room;
	sorter->entries_room = entries_room;
	return true;
}

void *
ra_sorter_next(RaSorter *sorter, uint64 *key)
{
	CHECK_FOR_INTERRUPTS();
	if (sorter->spilled != NULL)
		return next_spilled(sorter, key);
	if (!sorter->reading)
		sort_entries(sorter);
	sorter->reading = sorter->next < sorter->n;
	if (!sorter->reading)
	{
		sorter->used = sorter->n = sorter->next = 0;
		return NULL;
	}
	if (sorter->next + LOOK_AHEAD < sorter->n)
	{
		const char *ahead = sorter->records + sorter->sorted[sorter->next + LOOK_AHEAD].offset;

		for (Size line = 0; line < 3; line++)
			__builtin_prefetch(ahead + line * 64);
	}
	*key = sorter->sorted[sorter->next].key;
	return sorter->records + sorter->sorted[sorter->next++].offset;
}

/* Radix sort the entries, lowest digit first, alternating between the halves of their array */
static void
sort_entries(RaSorter *sorter)
{
	Entry	   *from = sorter->entries;
	Entry	   *to = from + sorter->entries_room;
	uint64		bits = 0;

	for (Size i = 0; i < sorter->n; i++)
		bits |= from[i].key;
	for (int shift = sorter->sorted_bits; shift < 64 && bits >> shift != 0; shift += DIGIT_BITS)
	{
		Size		starts[DIGITS + 1] = {0};
		Entry	   *sorted = to;

		CHECK_FOR_INTERRUPTS();
		for (Size i = 0; i < sorter->n; i++)
			starts[(from[i].key >> shift) % DIGITS + 1]++;
		for (int digit = 1; digit < DIGITS; digit++)
			starts[digit] += starts[digit - 1];
		for (Size i = 0; i < sorter->n; i++)
			to[starts[(from[i].key >> shift) % DIGITS]++] = from[i];
		to = from;
		from = sorted;
	}
	sorter->sorted = from;
}

/*
 * Move the records from memory to a tuplesort.  The tuplesort gets only half of the memory limit,
 * because the in-memory copy still exists while it is being filled.
 */
static void
spill(RaSorter *sorter)
{
	MemoryContext caller = MemoryContextSwitchTo(GetMemoryChunkContext(sorter));

	sorter->spilled = tuplesort_begin_heap(sorter->in->tts_tupleDescriptor, 1, (AttrNumber[]) {1},
										   (Oid[]) {Int8LessOperator}, (Oid[]) {InvalidOid},
										   (bool[]) {false}, sorter->kilobytes / 2, NULL,
										   TUPLESORT_NONE);
	for (Size i = 0; i < sorter->n; i++)
		put_spilled(sorter, sorter->entries[i].key, sorter->records + sorter->entries[i].offset);
	ra_sorter_shrink(sorter);
	MemoryContextSwitchTo(caller);
}

void
ra_sorter_shrink(RaSorter *sorter)
{
	MemoryContext caller = MemoryContextSwitchTo(GetMemoryChunkContext(sorter));

	pfree(sorter->records);
	pfree(sorter->entries);
	sorter->records = palloc(0);
	sorter->entries = palloc(0);
	sorter->used = sorter->room = sorter->n = sorter->entries_room = 0;
	MemoryContextSwitchTo(caller);
}

/* Add a record to the tuplesort */
static void
put_spilled(const RaSorter *sorter, uint64 key, const void *record)
{
	TupleTableSlot *slot = ExecClearTuple(sorter->in);

	slot->tts_values[0] = UInt64GetDatum(key);
	slot->tts_values[1] = PointerGetDatum(record);
	slot->tts_isnull[0] = slot->tts_isnull[1] = false;
	tuplesort_puttupleslot(sorter->spilled, ExecStoreVirtualTuple(slot));
}

/* Implement ra_sorter_next() for records that were spilled to the tuplesort */
static void *
next_spilled(RaSorter *sorter, uint64 *key)
{
	if (!sorter->reading)
		tuplesort_performsort(sorter->spilled);
	sorter->reading = tuplesort_gettupleslot(sorter->spilled, true, false, sorter->out, NULL);
	if (!sorter->reading)
	{
		tuplesort_end(sorter->spilled);
		sorter->spilled = NULL;
		return NULL;
	}
	slot_getallattrs(sorter->out);
	*key = DatumGetUInt64(sorter->out->tts_values[0]);
	return DatumGetPointer(sorter->out->tts_values[1]);
}
