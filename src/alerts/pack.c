/*
 * pack.c
 *	  Serializes the draft of an alert, for a session that leaves the writing to the worker.
 *
 * A packed draft is a header followed by its values, without padding.  It waits in the queue as a
 * part of a ruling, so a change of this layout needs a new format number in capture/ruling.c.
 * The amount and the entity's hash come last, followed by the hits if there are any.  The reader
 * also accepts a stored format: a draft that version 0.2 has queued ends before the amount.
 */
#include "postgres.h"

#include "lib/stringinfo.h"
#include "utils/builtins.h"

#include "alerts/draft.h"
#include "base/compat.h"

typedef struct PackedHead
{
	int64		version;
	int64		epoch;
	TimestampTz time;
	TimestampTz fold_after;
	TimestampTz fold_before;
	int32		stream_id;
	int32		score;
	int32		decision;		/* 1: review, 2: deny */
	int32		severity;
} PackedHead;

static void pack_value(StringInfo out, Datum value);
static Datum unpack_value(StringInfo in);
static void unpack_bytes(StringInfo in, void *to, Size len);


char *
ra_alert_pack(const RaAlertDraft *draft, Size *len)
{
	PackedHead	head = {
		.version = draft->version,
		.epoch = draft->epoch,
		.time = draft->time,
		.fold_after = draft->fold_after,
		.fold_before = draft->fold_before,
		.stream_id = draft->stream_id,
		.score = draft->level.score,
		.decision = draft->level.decision == RA_DENY ? 2 : 1,
		.severity = draft->level.severity
	};
	StringInfoData out;

	initStringInfo(&out);
	appendBinaryStringInfo(&out, (const char *) &head, sizeof(head));
	pack_value(&out, CStringGetTextDatum(draft->stream));
	pack_value(&out, draft->key);
	pack_value(&out, draft->id);
	pack_value(&out, draft->entity);
	pack_value(&out, draft->lead_rule);
	pack_value(&out, draft->rules);
	pack_value(&out, draft->reasons);
	pack_value(&out, draft->features);
	pack_value(&out, draft->amount);
	appendBinaryStringInfo(&out, (const char *) &draft->entity_hash, sizeof(draft->entity_hash));
	if (draft->hits.pairs != (Datum) 0)
	{
		pack_value(&out, draft->hits.lines);
		pack_value(&out, draft->hits.pairs);
		appendBinaryStringInfo(&out, (const char *) &draft->hits.alone, sizeof(bool));
	}
	*len = out.len;
	return out.data;
}

RaAlertDraft *
ra_alert_unpack(const char *data, Size len, RaStreamCounters *counters)
{
	MemoryContext caller = MemoryContextSwitchTo(ra_alert_context());
	StringInfoData in = {.data = unconstify(char *, data), .len = len};
	RaAlertDraft *draft = palloc0(sizeof(RaAlertDraft));
	PackedHead	head;

	unpack_bytes(&in, &head, sizeof(head));
	draft->counters = counters;
	draft->version = head.version;
	draft->epoch = head.epoch;
	draft->time = head.time;
	draft->fold_after = head.fold_after;
	draft->fold_before = head.fold_before;
	draft->stream_id = head.stream_id;
	draft->level.score = head.score;
	draft->level.decision = head.decision == 2 ? RA_DENY : RA_REVIEW;
	draft->level.severity = (RaSeverity) head.severity;
	draft->stream = text_to_cstring((text *) DatumGetPointer(unpack_value(&in)));
	draft->key = unpack_value(&in);
	draft->id = unpack_value(&in);
	draft->entity = unpack_value(&in);
	draft->lead_rule = unpack_value(&in);
	draft->rules = unpack_value(&in);
	draft->reasons = unpack_value(&in);
	draft->features = unpack_value(&in);
	if (in.cursor < in.len)
	{
		draft->amount = unpack_value(&in);
		unpack_bytes(&in, &draft->entity_hash, sizeof(draft->entity_hash));
	}
	if (in.cursor < in.len)
	{
		draft->hits.lines = unpack_value(&in);
		draft->hits.pairs = unpack_value(&in);
		unpack_bytes(&in, &draft->hits.alone, sizeof(bool));
	}
	MemoryContextSwitchTo(caller);
	return draft;
}

/* Append a varlena and its size, which is 0 for a missing value */
static void
pack_value(StringInfo out, Datum value)
{
	uint32		size = value != (Datum) 0 ? VARSIZE_ANY(DatumGetPointer(value)) : 0;

	appendBinaryStringInfo(out, (const char *) &size, sizeof(size));
	if (size > 0)
		appendBinaryStringInfo(out, DatumGetPointer(value), size);
}

/* Return an aligned copy of the next varlena */
static Datum
unpack_value(StringInfo in)
{
	uint32		size;
	void	   *value;

	unpack_bytes(in, &size, sizeof(size));
	if (size == 0)
		return (Datum) 0;
	value = palloc(size);
	unpack_bytes(in, value, size);
	return PointerGetDatum(value);
}

static void
unpack_bytes(StringInfo in, void *to, Size len)
{
	if (len > (Size) (in->len - in->cursor))
		elog(ERROR, "malformed alert in the queue");
	memcpy(to, in->data + in->cursor, len);
	in->cursor += len;
}
