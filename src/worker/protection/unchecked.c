/*
 * unchecked.c
 *	  Makes sure that forced and replicated rows cannot exceed a limit without an alert.
 *
 * No screen checks such a row, so the worker compares it with the committed payments (late_rows.c).
 * That misses a payment which passed its screen before the row was written, and commits after the
 * row is scored.  So the worker remembers, by entity, which transactions had begun when it last
 * scored an unchecked row, and compares their payments with the limits again.  This is kept in
 * the worker's memory, and is lost if the worker restarts before such a payment is scored.
 */
#include "postgres.h"

#include "access/transam.h"
#include "access/xact.h"
#include "utils/memutils.h"

#include "rules/newrow/raised.h"
#include "worker/protection/unchecked.h"

#define SLOTS 131072

/*
 * For each entity, by hash: the next transaction ID at the time when its last unchecked row was
 * scored.  A payment with a lower ID may have missed that row.  Entities that share a slot cause
 * only needless comparisons.
 */
static uint64 *horizons = NULL;

/*
 * The slots to set to "pending_horizon" when the batch commits.  If they were set earlier, a
 * repeated batch would take its own payments for concurrent ones.
 */
static List *pending_slots = NIL;
static uint64 pending_horizon;

static void
end_transaction(XactEvent event, void *arg)
{
	ListCell   *lc;

	if (event == XACT_EVENT_COMMIT)
	{
		foreach(lc, pending_slots)
			*(uint64 *) lfirst(lc) = pending_horizon;
	}
	if (event == XACT_EVENT_COMMIT || event == XACT_EVENT_ABORT)
		pending_slots = NIL;
}

/* Return the slot of the event's entity for a rule, or NULL if the rule is no limit that applies to it */
static uint64 *
horizon_of(const RaStream *stream, const RaRule *rule, const RaBatchEvent *event)
{
	const RaEntityId *id;

	if (!rule->is_limit || rule->limit.feature == NULL)
		return NULL;
	id = &event->lookups[rule->limit.feature->lookup];
	return id->present ? &horizons[(id->hash.h[0] + stream->stream_id) % SLOTS] : NULL;
}

void
ra_unchecked_mark_concurrent(RaStream *stream)
{
	const RaRuleSet *rs = stream->rs;
	RaFeed	   *feed = &stream->feed;
	MemoryContext caller;
	List	   *unchecked = NIL;
	uint64	   *horizon;
	ListCell   *lc;

	if (!rs->has_limits)
		return;
	for (RaBatchEvent *event = feed->events; event < feed->events + feed->nevents; event++)
	{
		if (!event->score || event->refused || (event->ruling != NULL && event->ruling->denied))
			continue;
		if (event->unchecked)
			unchecked = lappend(unchecked, event);
		for (int r = 0; horizons != NULL && event->ruling != NULL && r < rs->nrules; r++)
		{
			if ((horizon = horizon_of(stream, &rs->rules[r], event)) != NULL)
				event->concurrent |= !event->unchecked && event->xid < *horizon;
		}
		event->unchecked |= event->concurrent;
	}
	if (unchecked == NIL)
		return;

	if (horizons == NULL)
	{
		RegisterXactCallback(end_transaction, NULL);
		horizons = MemoryContextAllocZero(TopMemoryContext, SLOTS * sizeof(uint64));
	}
	pending_horizon = U64FromFullTransactionId(ReadNextFullTransactionId());
	caller = MemoryContextSwitchTo(TopTransactionContext);
	foreach(lc, unchecked)
	{
		for (int r = 0; r < rs->nrules; r++)
		{
			if ((horizon = horizon_of(stream, &rs->rules[r], lfirst(lc))) != NULL)
				pending_slots = lappend(pending_slots, horizon);
		}
	}
	MemoryContextSwitchTo(caller);
	list_free(unchecked);
}

bool
ra_unchecked_raises_limit(RaRuleSet *rs, const RaBatchEvent *event, const RaScore *score)
{
	const RaRow *old = &(event - event->first_update)->old;
	RaEntityId *ids[2];
	RaValue   **measures[2];
	const Bitmapset *changed;

	if (!event->unchecked || event->op != RA_OP_UPDATE || !rs->has_limits)
		return false;
	ra_measure_entities_wide(&rs->fs, old, &ids[0], &measures[0]);
	ra_measure_entities_wide(&rs->fs, &event->row, &ids[1], &measures[1]);
	changed = ra_changed_columns(&rs->fs, old, &event->row);
	for (int i = 0; i < score->nfired; i++)
	{
		const RaRule *rule = ra_score_fired(rs, score, i);

		if (rule->is_limit &&
			ra_update_raises(rs, rule, changed, &(RaMeasured) {old, ids[0], measures[0]},
							 &(RaMeasured) {&event->row, ids[1], measures[1]}))
			return true;
	}
	return false;
}
