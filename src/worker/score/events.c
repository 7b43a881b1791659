/*
 * events.c
 *	  From queued events to the rows that a batch applies and scores.
 *
 * An event is unpacked by the layout that it was captured with, whose columns may
 * be others than those of the present rule set.  Then the events of a stream are
 * settled: of what happened to a row within the batch, which values is it scored
 * with, if at all?
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "utils/fmgrprotos.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"

#include "capture/capture.h"
#include "features/load/table_rows.h"
#include "features/overlay/outdated.h"
#include "features/overlay/reference_changes.h"
#include "rules/score/lifecycle.h"
#include "worker/score/events.h"
#include "worker/score/outcomes.h"
#include "worker/score/overtaken.h"
#include "worker/score/rescoring.h"
#include "worker/score/unchecked.h"
#include "worker/state/streams.h"
#include "worker/state/transaction.h"
#include "worker/state/unpack.h"
#include "worker/stats/inputs.h"

static MemoryContext kept_cxt;	/* lives as long as the worker */

static bool is_unchecked(const RaBatchEvent *event);
static bool changes_maximum(const RaRuleSet *rs, const RaRow *old, const RaRow *row);
static bool changes_limited(const RaRuleSet *rs, const RaRow *old, const RaRow *row);
static bool changes_rescored(const RaRuleSet *rs, const RaRow *old, const RaRow *row);
static bool differs_from_reservation(const RaFeatureSet *fs, const RaRow *old, const RaRow *row);
static bool is_scored_fully(const RaBatchEvent *event);
static void merge_unchecked(RaBatchEvent *event, const RaBatchEvent *other);
static void outdate_verdict(RaBatchEvent *event);
static void forget_windows(RaStream *stream);
static void take_reference_change(RaStream *stream, const RaQueueEvent *queued);

void
ra_events_init(MemoryContext cxt)
{
	kept_cxt = cxt;
	ra_unpack_init(cxt);
}

void
ra_events_replace(RaStream *stream, const RaQueueEvent *queued, Snapshot snapshot)
{
	RaLayoutMap *map = ra_layout_map(queued->layout_id, stream->rs);
	RaBatchEvent *event = &stream->feed.events[stream->feed.nevents - 1];
	const char *data = queued->data;
	const char *end = queued->data + queued->len;
	RaRow		inserted = event->row;

	outdate_verdict(event);
	if (event->ruling != NULL)
		event->ruling->basis = NULL;
	if (map->layout == NULL)
		return;
	if (queued->op == RA_OP_UPDATE)
		(void) ra_unpack_row(stream, map, &data, end, &event->row);
	if (ra_unpack_row(stream, map, &data, end, &event->row) != RA_IMAGE_COMPLETE)
		(void) ra_reread_row(&stream->rs->fs, &event->row, snapshot);
	event->usable = true;

	/*
	 * The rulings of the UPDATEs in between are not known, and one of them may have been forced.  A
	 * reread row had its final values already, so a comparison would show no change.
	 */
	event->unchecked |= event->reread || changes_limited(stream->rs, &inserted, &event->row);
}

void
ra_events_reinsert(RaStream *stream, const RaQueueEvent *first)
{
	RaRuleSet  *rs = stream->rs;
	RaLayoutMap *map = ra_layout_map(first->layout_id, rs);
	RaBatchEvent *event = &stream->feed.events[stream->feed.nevents - 1];
	const char *data = first->data;
	RaRow		old;

	event->arrived = false;
	event->reinserted = true;
	event->rescores = rs->rescored != NIL;
	event->score = ra_needs_rescoring(event) || event->rescores;
	if (event->rescores)
		return;
	if (map->layout != NULL)
		(void) ra_unpack_row(stream, map, &data, data + first->len, &old);

	/* a row that only moves, as to a new partition, is not compared with the limits again */
	if (!event->score && event->unchecked && rs->has_limits)
		event->score = event->limits_only = map->layout == NULL || changes_limited(rs, &old, &event->row);
	if (map->layout != NULL)
		ra_rescoring_consider(rs, event, &old);
}

void
ra_events_take(RaStream *stream, const RaQueueEvent *queued, Snapshot snapshot)
{
	RaRuleSet  *rs = stream->rs;
	RaBatchEvent *event;
	RaLayoutMap *map;
	const char *data = queued->data;
	const char *end = queued->data + queued->len;
	RaImage		image;
	bool		old_known = true;

	/* the stream is no longer watched: its events are nobody's */
	if (rs == NULL)
		return;

	stream->batch.processed++;
	if (rs->broken)
	{
		stream->batch.skipped++;
		if (stream->broken == NULL || strcmp(stream->broken, rs->broken) != 0)
		{
			if (stream->broken)
				pfree(stream->broken);
			stream->broken = MemoryContextStrdup(kept_cxt, rs->broken);
		}
		ra_note_skip(stream, stream->broken, NULL);
		ra_overtaken_all(&stream->order, queued->arrived);
		return;
	}
	if (queued->op == RA_OP_FORGET)
	{
		ra_queue_empty_soon();	/* forget() counts on it */
		ra_outcomes_note_missed(queued);
		ra_overtaken_all(&stream->order, queued->arrived);
		forget_windows(stream);
		if (stream->feed.nevents == 0)
			ra_apply_forget(&stream->feed);
		return;
	}
	if (queued->op == RA_OP_REFERENCE)
	{
		if (queued->len == 0)
			stream->feed.changed_inputs = lappend_oid(stream->feed.changed_inputs,
													  (TransactionId) queued->xid);
		else
			take_reference_change(stream, queued);
		return;
	}

	map = ra_layout_map(queued->layout_id, rs);
	if (map->layout == NULL)
	{
		stream->batch.skipped++;
		ra_note_skip(stream, "the event's columns are not known any more", NULL);
		ra_overtaken_all(&stream->order, queued->arrived);
		forget_windows(stream);
		if (stream->feed.nevents == 0)
			ra_apply_forget(&stream->feed);
		return;
	}

	event = ra_feed_add(&stream->feed);
	event->came = queued->arrived;
	event->op = queued->op;
	event->xid = queued->xid;
	event->usable = true;
	event->score = event->arrived = queued->op == RA_OP_INSERT;

	if (queued->op == RA_OP_UPDATE &&
		ra_unpack_row(stream, map, &data, end, &event->old) != RA_IMAGE_COMPLETE)
	{
		forget_windows(stream);
		old_known = false;
	}
	image = ra_unpack_row(stream, map, &data, end, &event->row);
	if (data < end)
		event->ruling = ra_ruling_unpack(data, end - data);
	if (event->ruling != NULL && event->ruling->confirms)
		event->ruling->rescore = !old_known || image != RA_IMAGE_COMPLETE ||
			differs_from_reservation(&rs->fs, &event->old, &event->row);
	if (event->ruling != NULL && event->ruling->within_limits)
	{
		/* an UPDATE that lowers the row's maximum is never refused, so the worker must check it */
		event->within_limits = old_known && image == RA_IMAGE_COMPLETE &&
			(queued->op == RA_OP_INSERT || !changes_maximum(rs, &event->old, &event->row));

		/* drop an INSERT's ruling: "raised" would suppress alerts that do not stop the payment */
		if (queued->op == RA_OP_INSERT && event->ruling->alert == RA_RULING_NONE)
			event->ruling = NULL;
	}
	event->unchecked = !event->within_limits && is_unchecked(event);
	event->rescores = queued->op == RA_OP_UPDATE && rs->rescored != NIL &&
		(!old_known || image != RA_IMAGE_COMPLETE || changes_rescored(rs, &event->old, &event->row));
	if (event->rescores && event->ruling != NULL && event->ruling->raised)
		event->ruling = NULL;
	event->score |= ra_needs_rescoring(event) || event->rescores;
	if (event->ruling != NULL && queued->op == RA_OP_INSERT)
		event->old = event->row;
	if (image == RA_IMAGE_COMPLETE)
		return;
	stream->feed.settled = event->reread = true;
	if (event->ruling != NULL)
		event->ruling->basis = NULL;	/* the row as it was screened is not known */
	if (image == RA_IMAGE_SUPERSEDED)
		outdate_verdict(event);
	if (queued->op == RA_OP_DELETE)
		forget_windows(stream);
	else if (!ra_reread_row(&rs->fs, &event->row, snapshot) && image == RA_IMAGE_SUPERSEDED)
	{
		/* deleted, or given another key, as an earlier event has told */
		event->score = false;
		if (queued->op == RA_OP_UPDATE)
		{
			event->op = RA_OP_DELETE;
			event->row = event->old;
		}
		else
			event->usable = false;
	}
}

/*
 * Return true if no screen has checked a queued row against the limits: an INSERT without a ruling,
 * an UPDATE that has raised a value, or a confirmation that differs from its reservation.  The
 * caller makes an exception for "within_limits".
 */
static bool
is_unchecked(const RaBatchEvent *event)
{
	const RaRuling *ruling = event->ruling;

	if (ruling == NULL)
		return event->op == RA_OP_INSERT;
	return ruling->raised || (ruling->confirms && ruling->rescore);
}

/* Do two versions of a row differ in a column that the maximum of a limit reads? */
static bool
changes_maximum(const RaRuleSet *rs, const RaRow *old, const RaRow *row)
{
	const Bitmapset *changed = ra_changed_columns(&rs->fs, old, row);

	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (rule->is_limit && bms_overlap(rule->limit.maximum_columns, changed))
			return true;
	}
	return false;
}

/* Do two versions of a row differ in a column that the stream scores anew for? */
static bool
changes_rescored(const RaRuleSet *rs, const RaRow *old, const RaRow *row)
{
	ListCell   *lc;

	foreach(lc, rs->rescored)
	{
		if (ra_rows_differ(&rs->fs, old, row, (AttrNumber) lfirst_int(lc)))
			return true;
	}
	return false;
}

/* Do two versions of a row differ in a column that a limit reads? */
static bool
changes_limited(const RaRuleSet *rs, const RaRow *old, const RaRow *row)
{
	return rs->has_limits && bms_overlap(ra_changed_columns(&rs->fs, old, row), rs->limit_columns);
}

/* Does the payment differ from its reservation?  The time does not count, and 250 is 250.00. */
static bool
differs_from_reservation(const RaFeatureSet *fs, const RaRow *old, const RaRow *row)
{
	for (int i = 0; i < fs->ncaptured; i++)
	{
		AttrNumber	attno = fs->captured[i];

		if (attno == fs->time_attno || !ra_rows_differ(fs, old, row, attno))
			continue;
		if (old->nulls[i] || row->nulls[i] ||
			TupleDescAttr(fs->row->tts_tupleDescriptor, attno - 1)->atttypid != NUMERICOID ||
			!DatumGetBool(DirectFunctionCall2(numeric_eq, old->values[i], row->values[i])))
			return true;
	}
	return false;
}

void
ra_events_follow_lifecycle(RaStream *stream)
{
	const RaRuleSet *rs = stream->rs;
	RaFeed	   *feed = &stream->feed;

	for (RaBatchEvent *event = feed->events; event < feed->events + feed->nevents; event++)
	{
		RaTransition transition;

		if (!event->usable || event->refused || event->op == RA_OP_DELETE)
			continue;
		transition = ra_transition(rs, event->op == RA_OP_UPDATE ? &event->old : NULL, &event->row);
		event->released = event->op == RA_OP_UPDATE && transition.action == RA_RELEASE;
		if (ra_is_no_event(rs, &event->row) ||
			(transition.to == RA_VOID && transition.from == RA_DRAFT))
			event->score = event->arrived = event->rescores = false;
		else if (event->released || transition.new_terms)
		{
			/* if no screen has judged the row, every decision raises an alert, as for a new row */
			if (event->ruling != NULL && event->ruling->raised)
				event->ruling = NULL;
			event->score = true;
			event->unchecked |= event->ruling == NULL;
			if (event->ruling != NULL)
				event->ruling->rescore = true;
		}
	}
}

/*
 * What becomes of each inserted row within the batch: an UPDATE replaces the
 * values it is scored with, a DELETE in the same transaction means it never
 * existed, and DELETE and INSERT of a key in one transaction (a row that moves to
 * another partition) is an update, not a new event, if the row was there before.
 *
 * With the option "rescore" or a check of names, every committed version counts, so only events of
 * one transaction are merged.
 */
typedef struct Settled
{
	uint64		key;			/* hash key */
	int			event;			/* last INSERT still alive, or -1 */
	uint64		deleted_by;		/* transaction that deleted the key last, if it had not inserted it */
	int			deleted;		/* what was the event then */
	uint64		entered_by;		/* transaction whose UPDATE gave a row this key */
	const RaBatchEvent *removal;	/* that transaction's DELETE */
	const RaBatchEvent *cancelled;	/* a change that the DELETE kept from being scored, or NULL */
	int			rescored;		/* last UPDATE, if it is to be scored; else -1 */
} Settled;

void
ra_events_settle(RaStream *stream)
{
	HTAB	   *keys;
	HASHCTL		ctl;
	int			e;
	bool		inserts_only = true;
	bool		each_version = stream->rs->rescored != NIL;

	for (e = 0; e < stream->feed.nevents && inserts_only; e++)
		inserts_only = stream->feed.events[e].op == RA_OP_INSERT;
	if (inserts_only)
		return;
	for (int r = 0; r < stream->rs->nrules; r++)
		each_version |= stream->rs->rules[r].hit_references != 0;

	memset(&ctl, 0, sizeof(ctl));
	ctl.keysize = sizeof(uint64);
	ctl.entrysize = sizeof(Settled);
	ctl.hcxt = CurrentMemoryContext;
	keys = hash_create("risk_alert keys of a batch", stream->feed.nevents, &ctl,
					   HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	for (e = 0; e < stream->feed.nevents; e++)
	{
		RaBatchEvent *event = &stream->feed.events[e];
		RaBatchEvent *earlier = NULL;
		RaBatchEvent *row;
		Settled    *at;
		Settled    *to;
		int			inserted;
		bool		merges;			/* with the INSERT of its row */
		bool		found;

		if (!event->usable)
			continue;
		at = hash_search(keys, event->op == RA_OP_UPDATE ? &event->old.key : &event->row.key,
						 HASH_ENTER, &found);
		if (!found)
		{
			at->event = at->rescored = -1;
			at->deleted_by = at->entered_by = 0;
		}

		/* an UPDATE that is merged with the INSERT of its row needs no reason to be scored */
		merges = at->event >= 0 &&
			(!each_version || stream->feed.events[at->event].xid == event->xid);
		if (event->op == RA_OP_UPDATE && !(merges && is_scored_fully(&stream->feed.events[at->event])))
			ra_rescoring_consider(stream->rs, event, &event->old);

		/* a screened UPDATE that needs scoring is scored as the row is now, if it still exists */
		if (at->rescored >= 0 &&
			(!each_version || stream->feed.events[at->rescored].xid == event->xid))
		{
			earlier = &stream->feed.events[at->rescored];
			earlier->score = false;
			ra_rescoring_merge(event, earlier);

			/* only limits are evaluated, unless one of the merged changes needs all rules */
			event->limits_only = earlier->limits_only &&
				(earlier->op == RA_OP_UPDATE || earlier->only_moved) &&
				(event->limits_only || !event->score);
			event->only_moved = earlier->only_moved && !event->score;
			event->score |= event->op == RA_OP_UPDATE;
			merge_unchecked(event, earlier);
			event->rescores |= event->op == RA_OP_UPDATE && earlier->rescores;
			if (earlier->unchecked && earlier->op == RA_OP_UPDATE)
				event->first_update = e - at->rescored + earlier->first_update;
		}
		at->rescored = -1;
		event->again = event->op != RA_OP_INSERT && at->event >= 0;
		switch (event->op)
		{
			case RA_OP_INSERT:
				at->event = e;
				if (at->deleted_by == event->xid)
				{
					event->rescores = (at->cancelled != NULL && at->cancelled->rescores) ||
						changes_rescored(stream->rs, &at->removal->row, &event->row);
					event->score = ra_needs_rescoring(event) || event->rescores;
					event->limits_only = !event->score && stream->rs->has_limits &&
						(at->cancelled != NULL ||
						 changes_limited(stream->rs, &at->removal->row, &event->row));
					merge_unchecked(event, at->removal);
					event->score |= event->limits_only;
					event->arrived = false;
					event->reinserted = true;
					ra_unchecked_score_reinserted(stream, event);
					event->affected = NULL;
					ra_rescoring_consider(stream->rs, event, &at->removal->row);
					at->rescored = event->score ? e : -1;
					at->event = at->deleted;
					if (at->event >= 0)
					{
						stream->feed.events[at->event].scored_row = &event->row;
						stream->feed.events[at->event].updated_by = 0;
						stream->feed.events[at->event].gone = false;
					}
				}
				at->deleted_by = at->entered_by = 0;
				break;
			case RA_OP_UPDATE:
				inserted = at->event;
				if (merges)
				{
					row = &stream->feed.events[inserted];
					row->scored_row = &event->row;
					merge_unchecked(row, event);

					/* prefer the UPDATE to a reinserted row, since it may need more rules */
					if (row->limits_only && event->score)
					{
						merge_unchecked(event, row);
						row->score = false;
					}
					event->score &= !row->score;
				}
				else if (inserted >= 0)
					stream->feed.events[inserted].updated_by = e;
				to = at;
				if (event->row.key != event->old.key)
				{
					at->event = -1;
					to = hash_search(keys, &event->row.key, HASH_ENTER, &found);
					if (!found)
						to->deleted_by = 0;
					to->event = inserted;
					to->entered_by = event->xid;
				}
				to->rescored = event->score ? e : -1;
				break;
			case RA_OP_DELETE:
				row = at->event >= 0 ? &stream->feed.events[at->event] : NULL;
				if (row != NULL)
				{
					row->gone = true;
					if (row->xid == event->xid)
						row->score = row->arrived = false;
				}

				/* that a row had the key in the same transaction only, is no matter */
				if (at->entered_by != event->xid)
				{
					at->deleted = at->event;
					at->removal = event;
					at->cancelled = earlier;
					at->deleted_by = row != NULL && row->xid == event->xid ? 0 : event->xid;
				}
				at->entered_by = 0;
				at->event = -1;
				break;
			default:
				break;
		}
	}

	/* an inserted row that was updated since is scored as it is now */
	for (e = 0; e < stream->feed.nevents; e++)
	{
		RaBatchEvent *event = &stream->feed.events[e];

		if (event->scored_row)
		{
			event->row = *event->scored_row;
			outdate_verdict(event);
		}
	}
}

/* Is the event scored with all rules, and may any of them raise its alert? */
static bool
is_scored_fully(const RaBatchEvent *event)
{
	return event->score && !event->limits_only && event->affected == NULL;
}

/* "event" is scored in place of another change of its row.  It counts as forced if either was. */
static void
merge_unchecked(RaBatchEvent *event, const RaBatchEvent *other)
{
	bool		forced = (event->unchecked && !event->concurrent) ||
		(other->unchecked && !other->concurrent);

	event->unchecked |= other->unchecked;
	event->within_limits |= other->within_limits;
	event->concurrent = event->unchecked && !forced;
}

/* The row has changed since it was screened.  Its alert stands, but not its fired rules. */
static void
outdate_verdict(RaBatchEvent *event)
{
	if (event->ruling != NULL)
		event->ruling->rescore = true;
}

/*
 * The stream's windows are to be read from the table anew, as of the batch's
 * snapshot.  What the events so far did is in it, or was undone by what makes us forget.
 */
static void
forget_windows(RaStream *stream)
{
	stream->feed.forget = true;
	stream->feed.forgotten = stream->feed.nevents;
}

/* Keep the change for ra_referenced_mend().  An event without a row gets the stream into the batch. */
static void
take_reference_change(RaStream *stream, const RaQueueEvent *queued)
{
	RaFeed	   *feed = &stream->feed;
	RaBatchEvent *event = ra_feed_add(feed);
	RaReferenceChange *change = ra_reference_change_unpack(queued->data, queued->len);
	int			n = feed->fs->ncaptured;

	event->op = RA_OP_DELETE;
	event->xid = queued->xid;
	event->row.values = palloc0(n * sizeof(Datum));
	event->row.nulls = memset(palloc(n * sizeof(bool)), true, n * sizeof(bool));
	change->xid = queued->xid;
	if (change->reference_id < 0)	/* see report_replaced() and report_changed() */
	{
		if (change->from == PG_INT64_MAX)
			ra_inputs_note_changed(feed->fs, -change->reference_id);
		else
			ra_inputs_note_replaced(stream->stream_id, -change->reference_id);
		ra_batch_rules_counted();
	}
	else
	{
		feed->reference_changes = lappend(feed->reference_changes, change);
		ra_outdated_advance_stamp(stream->stream_id);
	}
	stream->batch.processed--;
}
