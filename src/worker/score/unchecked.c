/*
 * unchecked.c
 *	  Makes sure that forced and replicated rows cannot exceed a limit without an alert.
 *
 * No screen checks such a row, so we call it unchecked.  The worker compares it with the committed
 * payments (late_rows.c).  That misses a payment which passed its screen before the row was
 * written, and commits after the row is scored.  So the worker remembers, by entity, which
 * transactions had begun when it last scored an unchecked row, and compares their payments with the
 * limits again.
 *
 * A comparison can also miss a row that a transaction deletes and inserts again, as when it moves
 * to another partition: windows may lack the row from that commit until its INSERT is processed.
 * So such a row is compared too, if it could have counted in a comparison made meanwhile.
 *
 * All this is kept in memory.  Only the stream's latest horizon (see Generation) is stored, in
 * stream_stat, together with the worker's position in the queue.  A new worker applies that horizon
 * to all entities of the stream, and to rows of any age.
 */
#include "postgres.h"

#include "access/transam.h"
#include "access/xact.h"
#include "utils/memutils.h"

#include "features/compute/look.h"
#include "features/eval/trial.h"
#include "rules/newrow/raised.h"
#include "worker/queue/lane.h"
#include "worker/score/unchecked.h"
#include "worker/state/streams.h"

#define SLOTS 131072

/*
 * A summary of consecutive comparisons of rows with the limits.  A horizon is the next transaction
 * ID at some moment, so every transaction with a lower ID had begun by then.
 */
typedef struct Generation
{
	uint64		horizon;		/* the horizon at the last comparison; 0 if there was none */
	int64		earliest;		/* earliest event time of the compared rows */
} Generation;

/*
 * What is known about the comparisons for the entities with one hash.  Entities that share a slot
 * cause needless comparisons, but miss none.
 */
typedef struct Slot
{
	uint64		unchecked;		/* horizon when the last forced or replicated row was compared */
	Generation	newer;			/* the latest comparisons, also of concurrent payments */
	Generation	older;			/* the earlier ones; none are added here, so that the worker can
								 * pass their horizon and drop them */
} Slot;

static Slot *slots = NULL;

/* A comparison that the current batch has made, and that is not noted in its slot yet */
typedef struct Pending
{
	Slot	   *slot;
	int64		time;
	bool		concurrent;
} Pending;

/*
 * The current batch's comparisons.  They are noted in their slots only when the batch commits.
 * Otherwise a repeated batch would mistake its own payments for concurrent ones.  The batch's own
 * payments need no second comparison, because its unchecked rows already count them.
 */
static List *pending = NIL;

/* The horizon of the last batch with a comparison, committed or not; 0 while "slots" is NULL */
static uint64 latest_horizon = 0;

/* Return an ID such that the worker has processed all transactions before it */
static uint64
processed_before(void)
{
	uint64		xid = ra_main_lane->low->xmin;
	ListCell   *lc;

	foreach(lc, ra_side_lanes)
	{
		const RaLane *lane = lfirst(lc);

		xid = Min(xid, lane->kind == RA_LANE_LARGE ? lane->xid : lane->low->xmin);
	}
	return xid;
}

/* Add the batch's comparisons to their slots, and drop those that no transaction needs any more */
static void
note_comparisons(void)
{
	uint64		processed = processed_before();
	ListCell   *lc;

	foreach(lc, pending)
	{
		const Pending *comparison = lfirst(lc);
		Slot	   *slot = comparison->slot;

		if (slot->older.horizon <= processed)
		{
			slot->older = slot->newer;
			slot->newer.earliest = comparison->time;
		}
		slot->newer.earliest = Min(slot->newer.earliest, comparison->time);
		slot->newer.horizon = latest_horizon;
		if (!comparison->concurrent)
			slot->unchecked = latest_horizon;
	}
}

static void
end_transaction(XactEvent event, void *arg)
{
	if (event == XACT_EVENT_COMMIT && pending != NIL)
		note_comparisons();
	if (event == XACT_EVENT_COMMIT || event == XACT_EVENT_ABORT)
		pending = NIL;
}

static Slot *
slot_of(const RaStream *stream, RaEntityId id)
{
	return &slots[(id.hash.h[0] + stream->stream_id) % SLOTS];
}

/* May the event's screen have missed an unchecked row of this entity? */
static bool
may_have_missed(const RaStream *stream, const RaBatchEvent *event, RaEntityId id)
{
	return id.present && (event->xid < stream->order.earlier_horizon ||
						  (slots != NULL && event->xid < slot_of(stream, id)->unchecked));
}

/*
 * Could the reinserted row have counted in one of these comparisons?  If it is too old for that,
 * it is not compared, so that moving history raises no alerts for old excesses.
 */
static bool
is_in_reach(const Generation *generation, const RaFeature *feature, const RaBatchEvent *event)
{
	return event->xid < generation->horizon &&
		event->row.time > ra_feature_lower(feature, &event->row, generation->earliest);
}

/* May an earlier comparison for this entity have missed the row while it was being reinserted? */
static bool
was_needed(const RaStream *stream, const RaBatchEvent *event, const RaFeature *feature,
		   RaEntityId id)
{
	return id.present &&
		(event->xid < stream->order.earlier_horizon ||
		 (slots != NULL && (is_in_reach(&slot_of(stream, id)->newer, feature, event) ||
							is_in_reach(&slot_of(stream, id)->older, feature, event))));
}

/*
 * Return the event's entity that a limit applies to.  For any other rule, the result is not
 * "present".
 */
static RaEntityId
limited_entity(const RaRule *rule, const RaBatchEvent *event)
{
	if (!rule->is_limit || rule->limit.feature == NULL)
		return (RaEntityId) {false};
	return event->lookups[rule->limit.feature->lookup];
}

/* Does the change from "old" to "row" add to a limit? */
static bool
raises_limit(RaRuleSet *rs, const RaRule *rule, const RaRow *old, const RaRow *row)
{
	RaEntityId *ids[2];
	RaValue   **measures[2];

	ra_measure_entities_wide(&rs->fs, old, &ids[0], &measures[0]);
	ra_measure_entities_wide(&rs->fs, row, &ids[1], &measures[1]);
	return ra_update_raises(rs, rule, ra_changed_columns(&rs->fs, old, row),
							&(RaMeasured) {old, ids[0], measures[0]},
							&(RaMeasured) {row, ids[1], measures[1]});
}

/*
 * Return true if this change and an unchecked row may exceed a limit together, although neither was
 * counted when the other was compared with it.
 */
static bool
is_concurrent_change(RaStream *stream, const RaBatchEvent *event)
{
	RaRuleSet  *rs = stream->rs;
	RaFeatureSet *fs = &rs->fs;

	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		RaEntityId	id;

		if (!rule->is_limit || rule->limit.feature == NULL)
			continue;
		id = ra_entity_id(fs, &fs->lookups[rule->limit.feature->lookup].columns, &event->row);
		if (event->reinserted ? was_needed(stream, event, rule->limit.feature, id) :
			may_have_missed(stream, event, id) && raises_limit(rs, rule, &event->old, &event->row))
			return true;
	}
	return false;
}

/* Return false if cheap tests show that is_concurrent_change() need not be called for the event */
static bool
is_candidate(const RaStream *stream, const RaBatchEvent *event)
{
	if (!stream->rs->has_limits || !event->usable || !event->row.timed || event->refused ||
		event->xid >= Max(latest_horizon, stream->order.earlier_horizon))
		return false;

	/* the other scored events are marked by ra_unchecked_mark_concurrent() */
	return event->reinserted ? !event->score :
		event->op == RA_OP_UPDATE && !event->unchecked && event->ruling == NULL;
}

/* Mark the events that is_concurrent_change() selects, so that they are compared with the limits */
static void
score_changes(RaStream *stream, RaBatchEvent *events, int n)
{
	bool		in_trial = false;
	RaTrial		trial;

	for (RaBatchEvent *event = events; event < events + n; event++)
	{
		if (!is_candidate(stream, event))
			continue;
		if (!in_trial && stream->rs->fs.nature.may_fail)
		{
			ra_trial_begin(&trial);
			in_trial = true;
		}
		if (!is_concurrent_change(stream, event))
			continue;
		event->limits_only = !event->score;
		event->only_moved = event->reinserted;
		event->score = event->unchecked = event->concurrent = true;
	}
	if (in_trial)
		ra_trial_end(&trial);
}

void
ra_unchecked_score_changes(RaStream *stream)
{
	if (stream->rs->has_limits)
		score_changes(stream, stream->feed.events, stream->feed.nevents);
}

void
ra_unchecked_score_reinserted(RaStream *stream, RaBatchEvent *event)
{
	score_changes(stream, event, 1);
}

void
ra_unchecked_mark_concurrent(RaStream *stream)
{
	const RaRuleSet *rs = stream->rs;
	RaFeed	   *feed = &stream->feed;
	MemoryContext caller;
	List	   *compared = NIL;
	ListCell   *lc;

	if (!rs->has_limits)
		return;
	for (RaBatchEvent *event = feed->events; event < feed->events + feed->nevents; event++)
	{
		if (!event->score || event->refused || (event->ruling != NULL && event->ruling->denied))
			continue;
		if (!event->unchecked)
		{
			for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
				event->concurrent |= may_have_missed(stream, event, limited_entity(rule, event));
			event->unchecked = event->concurrent;
		}

		/*
		 * Leave out a row that was only reinserted.  Recording its old time would cause even older
		 * reinserted rows to be compared.
		 */
		if (event->unchecked && event->row.timed && !event->only_moved)
			compared = lappend(compared, event);
	}
	if (compared == NIL)
		return;

	if (slots == NULL)
	{
		slots = MemoryContextAllocZero(TopMemoryContext, SLOTS * sizeof(Slot));
		RegisterXactCallback(end_transaction, NULL);
	}
	stream->batch.horizon = latest_horizon = U64FromFullTransactionId(ReadNextFullTransactionId());
	caller = MemoryContextSwitchTo(TopTransactionContext);
	foreach(lc, compared)
	{
		const RaBatchEvent *event = lfirst(lc);

		for (int r = 0; r < rs->nrules; r++)
		{
			RaEntityId	id = limited_entity(&rs->rules[r], event);
			Pending    *comparison;

			if (!id.present)
				continue;
			comparison = palloc(sizeof(Pending));
			*comparison = (Pending) {slot_of(stream, id), event->row.time, event->concurrent};
			pending = lappend(pending, comparison);
		}
	}
	MemoryContextSwitchTo(caller);
	list_free(compared);
}

bool
ra_unchecked_raises_limit(RaRuleSet *rs, const RaBatchEvent *event, const RaScore *score)
{
	const RaRow *old = &(event - event->first_update)->old;
	bool		is_reinserted = event->only_moved || (event->reinserted && event->limits_only);

	if (!event->unchecked || (event->op != RA_OP_UPDATE && !is_reinserted) || !rs->has_limits)
		return false;
	for (int i = 0; i < score->nfired; i++)
	{
		const RaRule *rule = ra_score_fired(rs, score, i);

		if (rule->is_limit && (is_reinserted || raises_limit(rs, rule, old, &event->row)))
			return true;
	}
	return false;
}
