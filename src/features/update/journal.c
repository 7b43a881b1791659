/*
 * journal.c
 *	  The change log of a checkpoint: changes to bucketed history, serialized so that they can be
 *	  stored and replayed.
 *
 * An entry is a Head, followed by the values before and after the change, if any.  Each value is
 * followed by its bytes.  Nothing is aligned.  Like a checkpoint, the log is valid only for the
 * build that wrote it, and is read only if its signature matches.  If you change this layout,
 * increment FORMAT in core/bucket/window_past_summary.c.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "features/update/journal.h"

typedef struct Head
{
	int64		time;
	uint64		xid;
	uint32		size;			/* of the entry */
	uint16		before;			/* number of values: 0, or one for each measure */
	uint16		after;
} Head;

static void add_values(StringInfo journal, const RaWindowSpec *spec, const RaValue *values);
static const RaValue *read_values(const char **from, const RaWindowSpec *spec, int n, RaValue *to);
static RaWindow *with_room(RaWindow *summary, const RaWindowSpec *spec);

static inline bool
has_bytes(const RaWindowSpec *spec, int m, const RaValue *value)
{
	return spec->measures[m].kind == RA_MEASURE_BYTES && value->state != RA_VALUE_NONE;
}

void
ra_journal_add(StringInfo journal, const RaWindowSpec *spec, const RaPastChange *change)
{
	Head		head = {change->time, change->xid};
	int			begin = journal->len;
	int			size;

	appendStringInfoSpaces(journal, sizeof(head));
	add_values(journal, spec, change->before);
	size = journal->len - begin - (int) sizeof(head);
	add_values(journal, spec, change->after);

	/* an UPDATE may have been for the features of another entity */
	if (journal->len == begin + (int) sizeof(head) + 2 * size &&
		memcmp(journal->data + begin + sizeof(head), journal->data + journal->len - size,
			   size) == 0)
	{
		journal->len = begin;
		return;
	}
	head.size = journal->len - begin;
	head.before = change->before != NULL ? spec->nmeasures : 0;
	head.after = change->after != NULL ? spec->nmeasures : 0;
	memcpy(journal->data + begin, &head, sizeof(head));
}

static void
add_values(StringInfo journal, const RaWindowSpec *spec, const RaValue *values)
{
	for (int m = 0; m < spec->nmeasures && values != NULL; m++)
	{
		RaValue		value = {.state = RA_VALUE_NONE};

		if (values[m].state != RA_VALUE_NONE)
			value = values[m];
		if (has_bytes(spec, m, &value))
			value.v.p = NULL;
		appendBinaryStringInfo(journal, (const char *) &value, sizeof(value));
		if (has_bytes(spec, m, &value) && value.len > 0)
			appendBinaryStringInfo(journal, values[m].v.p, (int) value.len);
	}
}

/* Step to the next entry.  Returns the address of its values, or NULL at the end. */
static const char *
next_entry(StringInfo journal, Head *head)
{
	const char *entry = journal->data + journal->cursor;

	if (journal->cursor >= journal->len)
		return NULL;
	memcpy(head, entry, sizeof(Head));
	journal->cursor += (int) head->size;
	return entry + sizeof(Head);
}

bool
ra_journal_next_time(StringInfo journal, int64 *time)
{
	Head		head;

	if (next_entry(journal, &head) == NULL)
		return false;
	*time = head.time;
	return true;
}

RaWindow *
ra_journal_replay(StringInfo journal, const RaWindowSpec *spec, RaWindow *summary)
{
	RaValue		before[RA_MAX_MEASURES];
	RaValue		after[RA_MAX_MEASURES];
	const char *values;
	Head		head;

	while ((values = next_entry(journal, &head)) != NULL)
	{
		RaPastChange change = {.time = head.time, .xid = head.xid};

		CHECK_FOR_INTERRUPTS();
		change.before = read_values(&values, spec, head.before, before);
		change.after = read_values(&values, spec, head.after, after);
		(void) ra_past_change(summary, spec, &change);
		if (ra_past_is_crowded(summary))
			summary = with_room(summary, spec);
	}
	return summary;
}

/* Returns "to", or NULL if n is 0 */
static const RaValue *
read_values(const char **from, const RaWindowSpec *spec, int n, RaValue *to)
{
	for (int m = 0; m < n; m++)
	{
		memcpy(&to[m], *from, sizeof(RaValue));
		*from += sizeof(RaValue);
		if (!has_bytes(spec, m, &to[m]))
			continue;
		to[m].v.p = *from;
		*from += to[m].len;
	}
	return n > 0 ? to : NULL;
}

/* Move the window to a larger block, which has room to spare */
static RaWindow *
with_room(RaWindow *summary, const RaWindowSpec *spec)
{
	RaValue		none[RA_MAX_MEASURES] = {{.state = RA_VALUE_NONE}};
	RaEvent		event = {summary->complete_from + 1, 0, none};
	RaGrowth	growth;
	RaWindow   *next;

	if (ra_past_grow(summary, spec, NULL, &event, 2, PG_INT64_MIN, &growth) == 0)
		return summary;
	next = ra_past_move(palloc_extended(growth.size, MCXT_ALLOC_HUGE), summary, spec, &growth);
	pfree(summary);
	return next;
}
