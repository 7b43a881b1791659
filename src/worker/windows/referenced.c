/*
 * referenced.c
 *	  Applies changes of referenced tables to the windows.
 *
 * A window holds values that were computed from references, such as amount * fx.usd.  When a row of
 * such a table changes, the stream's rows that can match it are found by the changed row's key and
 * valid_from.  Each of these rows is applied to the windows again, like an UPDATE.  For example,
 * adding a card affects no window, and changing today's rate affects only today's payments.
 *
 * All windows that use the reference are invalidated instead if those rows are too many, cannot be
 * found through an index, or may now belong to another entity.  In the last case, as when an order
 * gets its customer after the payment, recent rows are also checked against the limits again.
 */
#include "postgres.h"

#include "access/table.h"
#include "utils/array.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/timestamp.h"

#include "base/guc.h"
#include "capture/ruling.h"
#include "features/compute/look.h"
#include "features/load/table_rows.h"
#include "features/overlay/reference_changes.h"
#include "features/reference/query.h"
#include "features/reference/table_index.h"
#include "features/update/apply.h"
#include "features/update/overlap.h"
#include "rules/load/rules/limits.h"
#include "rules/newrow/raised.h"
#include "worker/windows/referenced.h"

/*
 * Maximum number of rows that are recomputed for one reference in a batch.  Each takes about 512
 * bytes.  The limit grows with the cache, because invalidating the windows of a larger cache costs
 * more.
 */
#define MANY_ROWS ((int) Min(Max(2 * (int64) ra_feature_memory, 100000), 4000000))

/* State of skip_new_row() */
static HTAB *new_keys;
static RaSkipEvent skip_later;

static bool misses_removal(RaFeed *feed, const RaReference *reference, uint64 next);
static bool is_removal(const RaFeatureSet *fs, const RaReference *reference,
					   const RaBatchEvent *event);
static bool mend_reference(const RaRuleSet *rs, RaFeed *feed, const RaReference *reference,
						   Snapshot snapshot, RaSkipEvent skip);
static int64 start_of_limits(const RaRuleSet *rs, const RaReference *reference);
static void note_new_rows(const RaFeed *feed, RaSkipEvent skip);
static RaSkipVerdict skip_new_row(int32 stream_id, uint64 key, TransactionId xmin);
static bool has_key_index(const RaFeatureSet *fs, const RaReference *reference);

void
ra_referenced_mend(const RaRuleSet *rs, RaFeed *feed, Snapshot snapshot, RaSkipEvent skip)
{
	const RaFeatureSet *fs = feed->fs;
	uint32		invalid = 0;

	for (int i = 0; i < fs->nreferences; i++)
	{
		const RaReference *reference = &fs->references[i];

		if (reference->in_windows == NULL)
			continue;

		/* the rows that this batch inserts get no events below, but their values change too */
		if (feed->reference_changes != NIL)
			ra_overlap_note_all(feed, snapshot);
		if (reference->in_entity && misses_removal(feed, reference, ra_as_of(snapshot).next))
			invalid |= 1U << i;
		if (!mend_reference(rs, feed, reference, snapshot, skip))
			invalid |= 1U << i;
	}
	if (invalid != 0)
		ra_apply_forget_referencing(feed, invalid);
	feed->reference_changes = NIL;
}

/*
 * Return true if a deleted row may be left behind in the window of its former entity.
 *
 * This can happen if a row's entity comes from a reference, and both the row's deletion and a
 * change of the referenced table commit before either is processed.  The deletion then computes the
 * new entity instead of the former one, and the change no longer finds the row in the table.  The
 * two may be in the same batch or in different ones.
 *
 * Transactions from "next" on are not visible to this batch.
 */
static bool
misses_removal(RaFeed *feed, const RaReference *reference, uint64 next)
{
	bool		missed = false;
	ListCell   *lc;

	for (const RaBatchEvent *event = feed->events; event < feed->events + feed->nevents; event++)
	{
		if (!is_removal(feed->fs, reference, event))
			continue;
		missed |= event->xid < feed->references_seen_until;
		feed->removals_seen_until = next;
	}
	foreach(lc, feed->reference_changes)
	{
		const RaReferenceChange *change = lfirst(lc);

		if (change->reference_id != reference->id)
			continue;
		missed |= change->xid < feed->removals_seen_until;
		feed->references_seen_until = next;
	}
	return missed;
}

/* Does the event delete a row, or change a column by which the reference matches it? */
static bool
is_removal(const RaFeatureSet *fs, const RaReference *reference, const RaBatchEvent *event)
{
	ListCell   *lc;

	if (!event->usable || event->op != RA_OP_UPDATE)
		return event->usable && !event->arrived;
	foreach(lc, reference->inputs)
	{
		if (IsA(lfirst(lc), Var) &&
			ra_rows_differ(fs, &event->old, &event->row, lfirst_node(Var, lc)->varattno))
			return true;
	}
	return false;
}

/*
 * Add events for the rows that a reference's changes concern.  Returns false if the windows that
 * use the reference must be invalidated instead.
 */
static bool
mend_reference(const RaRuleSet *rs, RaFeed *feed, const RaReference *reference, Snapshot snapshot,
			   RaSkipEvent skip)
{
	RaFeatureSet *fs = feed->fs;
	const RaReference *first = ra_reference_first(fs, reference);
	bool		by_key = first != NULL;
	ArrayBuildState *keys = NULL;
	Datum		first_keys = (Datum) 0;
	int64		from = PG_INT64_MAX;
	int64		limited_from = start_of_limits(rs, reference);
	bool		is_partial = false;
	bool		too_many;
	int			level = -1;
	List	   *rows;
	ListCell   *lc;

	foreach(lc, feed->reference_changes)
	{
		const RaReferenceChange *change = lfirst(lc);

		if (change->reference_id != reference->id)
			continue;
		from = Min(from, change->from);
		by_key = by_key && change->key_type ==
			getBaseType(TupleDescAttr(reference->desc, reference->shape.key_attno - 1)->atttypid);
		if (by_key)
			keys = accumArrayResult(keys, change->key, false, change->key_type, CurrentMemoryContext);
	}
	if (from == PG_INT64_MAX)
		return true;

	/*
	 * Without an index, we cannot afford to find all affected rows.  Read only those within the
	 * window of a limit, which must be checked again, and invalidate the windows.
	 */
	if (from == PG_INT64_MIN && !(by_key && has_key_index(fs, first)))
	{
		if (limited_from == PG_INT64_MAX)
			return false;
		from = limited_from;
		is_partial = true;
	}

	note_new_rows(feed, skip);
	if (by_key)
		first_keys = ra_reference_first_keys(fs, reference,
											 makeArrayResult(keys, CurrentMemoryContext), snapshot);

	/*
	 * Force an index scan: the statistics lack today's rows, and with a LIMIT a sequential scan
	 * looks cheap.
	 */
	if (from == PG_INT64_MIN || ra_has_time_index(fs, reference))
		level = ra_plan_settings(true);
	rows = ra_read_matching_rows(fs, by_key ? first : NULL, first_keys, from, MANY_ROWS, snapshot,
								 skip_new_row, &too_many);
	if (level >= 0)
		AtEOXact_GUC(false, level);

	foreach(lc, rows)
	{
		const RaRow *row = lfirst(lc);
		bool		is_limited = row->timed && row->time >= limited_from;
		RaBatchEvent *event;

		if (reference->in_entity && !is_limited)
			continue;
		event = ra_feed_add(feed);

		/* the windows may or may not hold this row already; see overtaken.c */
		event->xid = ra_as_of(snapshot).next - 1;
		event->usable = event->again = event->rejoined = true;
		event->op = RA_OP_UPDATE;
		event->old = event->row = *row;
		event->score = event->unchecked = event->limits_only = is_limited;
		if (!event->limits_only)
			continue;
		event->ruling = palloc(sizeof(RaRuling));
		*event->ruling = (RaRuling) {.rescore = true, .raised = true};
	}

	/*
	 * If a row's entity may have changed, the windows must be invalidated, since its former entity
	 * is unknown.
	 */
	return !too_many && !is_partial && !(reference->in_entity && rows != NIL);
}

/*
 * Return the earliest event time that an active limit currently counts, among the limits whose
 * entity or amount comes from this reference.  Returns PG_INT64_MAX if there is no such limit.
 */
static int64
start_of_limits(const RaRuleSet *rs, const RaReference *reference)
{
	int64		start = PG_INT64_MAX;

	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (rule->status == RA_RULE_ACTIVE && ra_limit_is_joined(rs, rule, 1U << (reference - rs->fs.references)))
			start = Min(start, ra_present_lower(rule->limit.feature, NULL) + 1);
	}
	return start;
}

/* Prepare skip_new_row().  "skip" identifies the rows of later batches, and may be NULL. */
static void
note_new_rows(const RaFeed *feed, RaSkipEvent skip)
{
	HASHCTL		ctl = {.keysize = sizeof(uint64), .entrysize = sizeof(uint64),
	.hcxt = CurrentMemoryContext};

	skip_later = skip;
	new_keys = hash_create("risk_alert new rows", feed->nevents, &ctl,
						   HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	for (int e = 0; e < feed->nevents; e++)
	{
		if (ra_has_arrived(&feed->events[e]))
			(void) hash_search(new_keys, &feed->events[e].row.key, HASH_ENTER, NULL);
	}
}

/*
 * RaSkipEvent callback: skip the rows that this or a later batch inserts, since no window holds
 * them yet.
 */
static RaSkipVerdict
skip_new_row(int32 stream_id, uint64 key, TransactionId xmin)
{
	if (hash_search(new_keys, &key, HASH_FIND, NULL) != NULL)
		return RA_SKIP_IF_INSERTED;
	return skip_later != NULL ? skip_later(stream_id, key, xmin) : RA_KEEP;
}

static bool
has_key_index(const RaFeatureSet *fs, const RaReference *reference)
{
	Relation	rel = table_open(fs->relid, AccessShareLock);
	bool		found = ra_entity_has_index(rel, 1, &reference->shape.event_attno, 0);

	table_close(rel, NoLock);
	return found;
}
