/*
 * upsert.c
 *	  Tells the retry of an INSERT ... ON CONFLICT, and other harmless updates, from a new payment.
 *
 * If ON CONFLICT DO UPDATE changes a stored row, that change is screened as an update, even if the
 * trigger is declared only for INSERT.  It is a retry, and keeps its decision, if it changes
 * nothing that active rules read, or only brings a new event time or key that does no harm.  If
 * further screens fire for the update, each accepts the decision of an earlier one that is at least
 * as strict.
 *
 * Any other update also keeps its decision if the rules would stop the stored row for the same
 * reasons as the new version, and the update makes none of these reasons worse.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/pg_trigger.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "screen/row/mark.h"
#include "screen/row/setup.h"
#include "screen/score/decide.h"
#include "screen/score/reserve.h"
#include "screen/stored/updates.h"
#include "screen/stored/upsert.h"

static bool is_as_strict(const RaScreen *earlier, const RaScreen *later);
static bool same_entities(const List *a, const List *b);
static bool blanks_result(const RaScreen *screen);
static Bitmapset *identifying_columns(const RaScreen *screen);
static Bitmapset *fired_rules(const RaScreen *screen, bool *attempts);
static bool reads_only_attempts(const RaFeatureSet *fs, const RaRule *rule);

RaRetryKind
ra_upsert_find_duplicate(RaScreen *screen, const RaScreening *statement, RaRetry *retry)
{
	int			locks = ra_screen_long_locks();
	RaRetryKind kind;

	retry->tuple = ra_mark_as_approved(screen);
	for (;;)
	{
		kind = ra_retry_examine(retry, false);
		if (statement->later_triggers)
		{
			screen->likely_duplicate = kind == RA_RETRY_IGNORED || kind == RA_RETRY_UPDATE;
			return RA_RETRY_NONE;
		}

		/*
		 * lock the entities before the row, since a transaction that holds them may want this row
		 * next
		 */
		if (kind == RA_RETRY_UPDATE)
		{
			ra_screen_lock_stored(screen, retry->conflict.stored);
			kind = ra_retry_examine(retry, true);
		}
		if (kind != RA_RETRY_UNDECIDED)
			return kind == RA_RETRY_VIOLATION ? RA_RETRY_NONE : kind;

		/* the transaction that holds the row may need the entities to finish */
		ra_screen_unlock_long(locks);
		ra_retry_wait(retry);
	}
}

bool
ra_upsert_is_screened(RaScreen *screen, const RaScreening *statement, const TriggerData *call)
{
	const ResultRelInfo *table = statement->target.table;

	if (!ra_statement_is_upsert(statement->target))
		return false;
	for (int i = 0; table->ri_TrigDesc->triggers[i].tgoid != call->tg_trigger->tgoid; i++)
	{
		const RaScreening *other = table->ri_TrigFunctions[i].fn_extra;

		if (table->ri_TrigDesc->triggers[i].tgfoid != call->tg_trigger->tgfoid || other == NULL ||
			other->upserted == NULL ||
			!ItemPointerEquals(&other->upserted->t_self, &call->tg_trigslot->tts_tid) ||
			!is_as_strict(&other->screen, screen))
			continue;

		/* a trigger in between may have changed the row */
		if (ra_screen_same(screen->rel,
						   ra_screen_inputs(call, ra_screen_read(screen) ? &screen->rs->fs : NULL),
						   screen->slot, ra_screen_slot(screen->rel, other->upserted)))
			return true;
	}
	return false;
}

/* Does the earlier screen enforce and record everything that the later one would? */
static bool
is_as_strict(const RaScreen *earlier, const RaScreen *later)
{
	const RaScreenOptions *a = &earlier->options;
	const RaScreenOptions *b = &later->options;

	return a->on_deny >= b->on_deny &&
		(a->on_failure == b->on_failure || a->on_failure == RA_FAIL_CLOSED ||
		 b->on_failure == RA_FAIL_OPEN) &&
		(later->concurrency == RA_CONCURRENCY_COMMITTED ||
		 (earlier->concurrency == later->concurrency && same_entities(a->entities, b->entities))) &&
		(b->score_attno == 0 || a->score_attno == b->score_attno) &&
		(b->decision_attno == 0 || a->decision_attno == b->decision_attno) &&
		(b->skipped_attno == 0 || a->skipped_attno == b->skipped_attno) &&
		(b->result_attno == 0 || a->result_attno == b->result_attno);
}

/* Do two lists of entities, each a list of column names, have the same elements in order? */
static bool
same_entities(const List *a, const List *b)
{
	if (list_length(a) != list_length(b))
		return false;
	for (int e = 0; e < list_length(a); e++)
	{
		const List *of_a = list_nth(a, e);
		const List *of_b = list_nth(b, e);

		if (list_length(of_a) != list_length(of_b))
			return false;
		for (int c = 0; c < list_length(of_a); c++)
		{
			if (strcmp(list_nth(of_a, c), list_nth(of_b, c)) != 0)
				return false;
		}
	}
	return true;
}

void
ra_upsert_remember(RaScreening *statement, const TriggerData *call, HeapTuple tuple)
{
	MemoryContext caller;

	if (!ra_statement_is_upsert(statement->target))
		return;
	if (statement->upserted != NULL)
		heap_freetuple(statement->upserted);
	caller = MemoryContextSwitchTo(statement->screen.cxt);
	statement->upserted = heap_copytuple(tuple);
	statement->upserted->t_self = call->tg_trigslot->tts_tid;
	MemoryContextSwitchTo(caller);
}

bool
ra_upsert_is_unchanged(RaScreen *screen, const TriggerData *call)
{
	Bitmapset  *columns;

	if (!ra_screen_read(screen))
		return false;
	columns = bms_join(ra_screen_active_inputs(call, screen->rs), ra_marked_columns(screen));
	if (blanks_result(screen))
		columns = bms_del_members(columns, ra_marked_columns(screen));
	if (ra_screen_same(screen->rel, columns, screen->slot, screen->replaced))
		return true;
	columns = bms_del_members(columns, identifying_columns(screen));
	screen->question.check_move = ra_screen_same(screen->rel, columns, screen->slot,
												 screen->replaced);
	return false;
}

/*
 * Does the update overwrite the stored score or decision with NULL, 0, approve, or a text that is
 * no decision?  Applications that write all fields back do that in a retry.
 */
static bool
blanks_result(const RaScreen *screen)
{
	return !ra_screen_same(screen->rel, ra_marked_columns(screen), screen->slot,
						   screen->replaced) &&
		ra_mark_reset(screen) == screen->slot;
}

/* The event time and the key, as columns of the trigger's table */
static Bitmapset *
identifying_columns(const RaScreen *screen)
{
	const RaFeatureSet *fs = &screen->rs->fs;
	Oid			relid = RelationGetRelid(screen->rel);
	const char *time = get_attname(fs->relid, fs->time_attno, false);
	Bitmapset  *columns = bms_make_singleton(get_attnum(relid, time));

	for (int k = 0; k < fs->key.n; k++)
		columns = bms_add_member(columns, get_attnum(relid, fs->key.names[k]));
	return columns;
}

bool
ra_update_may_be_no_worse(const RaScreen *screen)
{
	const RaScore *score = &screen->score;

	if (screen->decision == RA_APPROVE || screen->unguarded || !ra_screen_is_complete(screen) ||
		screen->slot == screen->replaced || screen->question.at_payout)
		return false;
	if (screen->answer.adds_nothing)
		return true;
	for (int i = 0; i < score->nfired; i++)
	{
		const RaRule *rule = ra_score_fired(screen->rs, score, i);

		if (rule->points >= 0 && bms_is_member(score->fired[i], screen->answer.aggravated) &&
			(rule->points > 0 || rule->decision != RA_APPROVE))
			return false;

		/*
		 * the row may have passed only through an approval, which does not cover the changed detail
		 */
		if (screen->changed_detail != NULL && !ra_rule_denies(screen->rs, rule) && ra_rule_accuses(rule))
			return false;
	}
	return !bms_overlap(score->unknown, screen->answer.aggravated) &&
		(screen->changed_detail == NULL || bms_is_empty(score->unknown));
}

bool
ra_upsert_is_no_worse(const RaScreen *screen, const RaScreen *stored)
{
	bool		attempts = false;
	bool		unused;
	Bitmapset  *fired;
	Bitmapset  *before;

	if (!ra_screen_is_complete(screen) || !ra_screen_is_complete(stored) ||
		screen->rs != stored->rs)
		return false;
	fired = fired_rules(screen, &attempts);
	before = fired_rules(stored, &unused);
	if (stored->decision >= screen->decision)
		return bms_is_subset(fired, before) && bms_is_subset(screen->score.unknown, stored->score.unknown);

	/* a rule that has failed, or that no longer subtracts points, may be the cause too */
	return attempts && screen->score.failed < 0 && bms_equal(fired, before);
}

/*
 * Return the fired rules, except those that read only refused attempts.  Sets *attempts if such a
 * rule has fired.
 */
static Bitmapset *
fired_rules(const RaScreen *screen, bool *attempts)
{
	Bitmapset  *fired = NULL;

	for (int i = 0; i < screen->score.nfired; i++)
	{
		if (reads_only_attempts(&screen->rs->fs, ra_score_fired(screen->rs, &screen->score, i)))
			*attempts = true;
		else
			fired = bms_add_member(fired, screen->score.fired[i]);
	}
	return fired;
}

/* Does the rule read features, and do all of them count only refused rows? */
static bool
reads_only_attempts(const RaFeatureSet *fs, const RaRule *rule)
{
	for (int l = -1; (l = bms_next_member(rule->lookups, l)) >= 0;)
	{
		if (fs->entities[fs->lookups[l].entity].counts != RA_COUNTS_REFUSED)
			return false;
	}
	return !bms_is_empty(rule->lookups);
}

HeapTuple
ra_upsert_admit_retry(RaScreen *screen, const RaScreening *statement, const TriggerData *call)
{
	if (screen->change.restores_mark || blanks_result(screen))
	{
		screen->tuple = ra_mark_generated(screen, ra_mark_as_stored(screen, screen->replaced));
		screen->slot = ra_screen_slot(screen->rel, screen->tuple);
	}

	Assert(!ra_screen_is_complete(screen) || ra_screen_locks_suffice(screen));

	/* other transactions must count the row at its new time */
	if (ra_screen_is_complete(screen) && screen->concurrency == RA_CONCURRENCY_PENDING)
		ra_reserve(&screen->rs->fs, &screen->row, &screen->answer, true, screen->noted);
	if (screen->identified &&
		ra_has_later_triggers(call->tg_relation, call->tg_trigger, TRIGGER_TYPE_UPDATE))
	{
		RaDecided	unchanged = {
			.fingerprint = ra_screen_fingerprint(&screen->rs->fs, &screen->row)
		};

		ra_updates_remember(&screen->rs->fs, &screen->row, &unchanged);
	}
	else if (screen->identified && !statement->later_triggers &&
			 ra_screen_same(screen->rel, ra_screen_inputs(call, &screen->rs->fs), screen->slot,
							screen->replaced))
		screen->rows->unchanged++;	/* further rows can still use the cached windows */
	return screen->tuple;
}
