/*
 * spans.c
 *	  A sorted array of the keys and spans of a referenced table's rows.
 *
 * Entries are sorted by the hash of their keys, and then by the lower end of their span (shape.c).
 * A search finds the last entry that starts at or below the event's value, and walks backward.
 * From an entry that ends too early it jumps to the nearest earlier one that ends later, so with
 * nested ranges it visits little more than those that contain the value.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "features/reference/spans.h"

#define ST_SORT sort_entries
#define ST_ELEMENT_TYPE RaSpan
#define ST_COMPARE(a, b) \
	((a)->hash != (b)->hash ? ((a)->hash < (b)->hash ? -1 : 1) : \
	 (a)->low != (b)->low ? ((a)->low < (b)->low ? -1 : 1) : \
	 ((a)->row < (b)->row) - ((a)->row > (b)->row))
#define ST_CHECK_FOR_INTERRUPTS
#define ST_SCOPE static
#define ST_DECLARE
#define ST_DEFINE
#include "lib/sort_template.h"

bool
ra_spans_add(RaSpans *spans, RaShape *shape, ExprContext *econtext, uint64 row, MemoryContext cxt)
{
	RaSpan		entry = {.row = row};
	uint32		key_hash;

	if (!ra_shape_hash(shape, econtext, true, &entry.hash, &key_hash) ||
		!ra_shape_span(shape, econtext, &entry.low, &entry.high))
		return false;
	ra_spans_append(spans, entry, cxt);
	return true;
}

void
ra_spans_append(RaSpans *spans, RaSpan entry, MemoryContext cxt)
{
	if (spans->n == spans->room)
	{
		if (spans->room > PG_INT32_MAX / 2)
			elog(ERROR, "a referenced table has too many rows to be kept in memory");
		spans->room += spans->room / 2 + 64;
		spans->entries = spans->n == 0 ? MemoryContextAlloc(cxt, spans->room * sizeof(RaSpan)) :
			repalloc_huge(spans->entries, spans->room * sizeof(RaSpan));
	}
	spans->entries[spans->n++] = entry;
}

void
ra_spans_sort(RaSpans *spans)
{
	RaSpan	   *entries = spans->entries;

	if (spans->n > 0)
		sort_entries(entries, spans->n);
	for (int i = 0; i < spans->n; i++)
	{
		int			wider = i > 0 && entries[i - 1].hash == entries[i].hash ? i - 1 : -1;

		while (wider >= 0 && entries[wider].high <= entries[i].high)
			wider = entries[wider].wider;
		entries[i].wider = wider;
	}
}

const RaSpan *
ra_spans_next(const RaSpans *spans, uint32 hash, uint64 value, const RaSpan *previous)
{
	const RaSpan *entries = spans->entries;
	int			end = previous != NULL ? (int) (previous - entries) : spans->n;

	CHECK_FOR_INTERRUPTS();
	for (int first = 0; previous == NULL && first < end;)
	{
		int			middle = first + (end - first) / 2;

		if (entries[middle].hash < hash ||
			(entries[middle].hash == hash && entries[middle].low <= value))
			first = middle + 1;
		else
			end = middle;
	}
	for (int i = end - 1; i >= 0 && entries[i].hash == hash; i = entries[i].wider)
	{
		if (entries[i].high >= value)
			return &entries[i];
	}
	return NULL;
}
