/*
 * scoring.c
 *	  Turns a stream's events into scores and alerts.
 *
 * First each event's entities are identified, and the values that it adds to their windows are
 * computed.  Then all events of the batch are applied to the windows, and each inserted row is
 * scored as of its own event time.  Models are faster on many events at once, so if the stream has
 * models, events and their features are collected into groups.
 *
 * A sample of the events that pass is reviewed like alerts (set_audit_sample()).  A hash of the key
 * selects the sample, so every worker and node selects the same events.
 *
 * A row that screen() has scored is scored again unless its ruling stands (rulings.c).
 */
#include "postgres.h"

#include "common/hashfn.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "utils/memutils.h"

#include "alerts/alert.h"
#include "alerts/complete.h"
#include "alerts/stopped.h"
#include "capture/capture.h"
#include "capture/waking.h"
#include "features/compute/batch_look.h"
#include "features/compute/source.h"
#include "features/define/placement.h"
#include "features/eval/identity.h"
#include "features/eval/trial.h"
#include "features/update/overlap.h"
#include "features/warm/warm.h"
#include "rules/load/features/models.h"
#include "rules/load/rules/limits.h"
#include "rules/newrow/raised.h"
#include "rules/score/decision.h"
#include "rules/score/guard.h"
#include "rules/score/lifecycle.h"
#include "screen/review/held.h"
#include "worker/score/events.h"
#include "worker/score/late_rows.h"
#include "worker/score/outcomes.h"
#include "worker/score/overtaken.h"
#include "worker/score/rescoring.h"
#include "worker/score/rulings.h"
#include "worker/score/scoring.h"
#include "worker/score/timers.h"
#include "worker/score/unchecked.h"
#include "worker/score/warnings.h"
#include "worker/state/failure.h"
#include "worker/state/streams.h"
#include "worker/stats/inputs.h"
#include "worker/windows/referenced.h"
#include "worker/windows/resume.h"

/* A group of events is scored as soon as its features take this much memory */
#define GROUP_BYTES ((Size) 1 << 20)

/*
 * Events that are collected for scoring together, with their features, which are allocated in
 * event_cxt.
 */
typedef struct EventGroup
{
	int			n;
	RaBatchEvent *events[RA_MODEL_BATCH];
	Datum	   *values[RA_MODEL_BATCH];
	bool	   *nulls[RA_MODEL_BATCH];
} EventGroup;

static MemoryContext event_cxt;

static int	find_quiet_events(const RaRuleSet *rs);
static int	write_alerts(void);
static void note_scored(RaStream *stream, const RaBatchEvent *event, const RaScore *score);
static int	take_screened_alerts(RaStream *stream);
static void look_later(RaStream *stream, RaBatchEvent *event, RaFeatureResult *results);
static bool keep_ruling(RaStream *stream, RaRulings *rulings, RaBatchEvent *event,
						RaFeatureResult *results, RaScore *score);
static bool add_event(RaStream *stream, EventGroup *group, RaBatchEvent *event,
					  RaFeatureResult *results);
static void score_group(RaStream *stream, EventGroup *group, RaScore *score);
static void score_event(RaStream *stream, const RaBatchEvent *event, RaScore *score);
static bool compare_with_screen(RaRuleSet *rs, const RaRuling *ruling, const RaScore *score);
static bool is_sampled(const RaRuleSet *rs, const RaRow *row);
static void draft_sample(RaStream *stream, const RaBatchEvent *event, RaScore *score);

/* Has the screen already handled an alert for the row, or left one for the worker to write? */
static inline bool
has_screened_alert(const RaBatchEvent *event)
{
	return event->ruling != NULL && event->ruling->alert != RA_RULING_NONE;
}

void
ra_scoring_init(MemoryContext cxt)
{
	event_cxt = AllocSetContextCreate(cxt, "risk_alert event", ALLOCSET_DEFAULT_SIZES);
}

int
ra_score_stream(RaStream *stream, Snapshot snapshot, RaSkipEvent skip)
{
	RaRuleSet  *rs = stream->rs;
	RaFeatureResult *results;
	RaTrial		trial;
	RaScore		score;
	RaRulings	rulings;
	EventGroup	group;
	int			alerts = 0;
	int			e;

	ra_failure_stream(stream);
	ra_alert_begin();
	ra_warnings_begin();
	ra_alert_forget_features();
	if (stream->feed.forget)
		ra_apply_forget(&stream->feed);
	ra_guard_begin(rs);
	ra_waking_publish(stream->stream_id, rs->fs.version, find_quiet_events(rs));

	if (rs->lifecycle.declared)
		ra_events_follow_lifecycle(stream);
	ra_inputs_count_nulls(rs, &stream->feed);
	ra_outcomes_begin(stream);
	ra_late_rows_begin(&stream->feed);
	ra_overtaken_begin(&stream->order, stream->stream_id);
	ra_unchecked_score_changes(stream);
	if (rs->has_warnings)
		ra_warnings_score_updates(rs, &stream->feed);
	ra_events_settle(stream);
	ra_overtaken_mend(&stream->order, &stream->feed, snapshot);
	ra_referenced_mend(rs, &stream->feed, snapshot, skip);
	ra_scoring_identify(stream);
	ra_unchecked_mark_concurrent(stream);
	ra_overlap_note(&stream->feed, snapshot);
	ra_rulings_begin(&rulings, stream);
	ra_apply(&stream->feed, snapshot, skip);
	if (rs->nstages > 0 || ra_timers_exist(stream->stream_id))
		ra_timers_set(stream);
	ra_timers_owe_stale(stream, snapshot);
	alerts += take_screened_alerts(stream);
	ra_batch_compute_shared(&stream->feed);
	ra_batch_read_sources(&stream->feed);

	results = ra_feature_results(&rs->fs);
	score.fired = palloc(Max(rs->nrules, 1) * sizeof(int));
	group.n = 0;
	ra_trial_begin(&trial);
	ra_batch_look_ahead(&stream->feed, results, event_cxt);
	for (e = 0; e < stream->feed.nevents; e++)
	{
		if (rs->has_limits && stream->feed.events[e].op == RA_OP_UPDATE)
			ra_outcomes_count_update(stream, &stream->feed.events[e]);
		if (!stream->feed.events[e].score)
			continue;
		CHECK_FOR_INTERRUPTS();
		if (stream->feed.events[e].features == NULL)
			ra_apply_prefetch(&stream->feed, e);
		if (group.n == 0)
			MemoryContextReset(event_cxt);
		if (ra_late_rows_wanted(rs, &stream->feed.events[e]))
			look_later(stream, &stream->feed.events[e], results);
		if (keep_ruling(stream, &rulings, &stream->feed.events[e], results, &score) ||
			!add_event(stream, &group, &stream->feed.events[e], results))
			continue;
		score_group(stream, &group, &score);
		if (ra_alert_many())
		{
			ra_trial_end(&trial);
			alerts += write_alerts();
			ra_trial_begin(&trial);
		}
	}
	if (group.n > 0)
		score_group(stream, &group, &score);
	ra_trial_end(&trial);
	ra_timers_store_owed();
	ra_rulings_end(&rulings);
	ra_outcomes_end(stream);
	ra_guard_settle(rs);
	ra_source_store(&stream->feed);
	if (ra_warm_again(&stream->feed))
		ra_resume_note_cold(stream->stream_id);
	return alerts + write_alerts();
}

/*
 * Return the kinds of events that need not wake the worker at once, because they cannot raise an
 * alert or start a wait; see capture/waking.h.  We include the UPDATEs that rescoring.c may choose
 * to score.  Few of them raise an alert, and waking up for each would double the worker's cost.
 */
static int
find_quiet_events(const RaRuleSet *rs)
{
	bool		any_active = false;
	int			paced = rs->rescored == NIL && !rs->has_warnings ? RA_PACED : 0;

	/* other nodes wait for the events of shared entities, so none of them is quiet */
	if (ra_has_shared(&rs->fs))
		return 0;
	if (rs->audit_share > 0 || rs->nwaits > 0)
		return rs->rescored == NIL ? paced | RA_QUIET_CHANGES : 0;
	for (int i = 0; i < rs->nrules; i++)
		any_active |= rs->rules[i].status == RA_RULE_ACTIVE;
	return paced | (rs->has_warnings ? 0 : RA_QUIET_SCREENED) |
		(any_active ? 0 : RA_QUIET_INSERTS) |
		(any_active && (rs->rescored != NIL || rs->lifecycle.declared) ? 0 : RA_QUIET_CHANGES);
}

static int
write_alerts(void)
{
	int			written = ra_alert_write(true);

	ra_alert_complete_features();
	ra_warnings_write();
	ra_alert_begin();
	return written;
}

/* Count a scored event.  "score" is NULL if the screen's ruling stands. */
static void
note_scored(RaStream *stream, const RaBatchEvent *event, const RaScore *score)
{
	RaRuleSet  *rs = stream->rs;

	stream->batch.scored++;
	if (!stream->has_event_time || event->row.time > stream->last_event_time)
		stream->last_event_time = event->row.time;
	stream->has_event_time = true;
	ra_inputs_count_lookups(&rs->fs, event, false);
	ra_inputs_count_arrival(rs, event);
	ra_outcomes_count(stream, event, score);
	ra_inputs_note_time(&rs->fs, event);

	rs->null_events++;
	for (int i = 0; i < rs->nnull_alarms; i++)
		rs->null_alarms[i].nulls += event->row.nulls[rs->null_alarms[i].captured];
}

/*
 * Count and announce the alerts that screen() has written, and draft those that it has left to the
 * worker.  This is done even if their rows have since been changed or deleted.  Returns the number
 * of events whose alerts are written.
 */
static int
take_screened_alerts(RaStream *stream)
{
	int			written = 0;

	for (int e = 0; e < stream->feed.nevents; e++)
	{
		const RaRuling *ruling = stream->feed.events[e].ruling;
		RaAlertDraft *draft;

		if (ruling == NULL)
			continue;
		switch (ruling->alert)
		{
			case RA_RULING_NONE:
			case RA_RULING_APPROVED:
			case RA_RULING_PASSED:
				break;
			case RA_RULING_RAISED:
				stream->batch.alerts++;
				written++;
				break;
			case RA_RULING_FOLDED:
				stream->batch.folded++;
				written++;
				break;
			case RA_RULING_SNOOZED:
				stream->batch.snoozed++;
				break;
			case RA_RULING_DEFERRED:
				draft = ra_alert_unpack(ruling->draft, ruling->draft_len, &stream->batch);
				ra_alert_may_revise(draft);
				if (ruling->renews)
					ra_alert_renew(draft);
				ra_alert_add(draft);
				if (ra_alert_many())
					written += write_alerts();
				break;
		}
		if (ruling->notification != NULL)
			ra_alert_notify(ruling->notification);
	}
	return written;
}

/* Call ra_late_rows_compare() in the per-event memory context */
static void
look_later(RaStream *stream, RaBatchEvent *event, RaFeatureResult *results)
{
	MemoryContext old = MemoryContextSwitchTo(event_cxt);

	ResetExprContext(stream->rs->fs.econtext);
	ra_late_rows_compare(stream, event, results);
	MemoryContextSwitchTo(old);
}

/* Return true if the screen's ruling stands.  Otherwise prepare the event for being scored. */
static bool
keep_ruling(RaStream *stream, RaRulings *rulings, RaBatchEvent *event, RaFeatureResult *results,
			RaScore *score)
{
	RaRuleSet  *rs = stream->rs;
	MemoryContext old;
	bool		stands;

	if (event->wanted == NULL)
		return false;
	old = MemoryContextSwitchTo(event_cxt);
	ResetExprContext(rs->fs.econtext);
	ra_row_store(&rs->fs, &event->row);
	ra_batch_features(&stream->feed, event, results);
	ra_score_begin(score);
	stands = !is_sampled(rs, &event->row) && ra_rulings_accept(rulings, event, score);
	if (stands)
		note_scored(stream, event, NULL);
	if (stands && rs->has_warnings && !event->refused)
		ra_warnings_note(rs, &event->row, score);
	MemoryContextSwitchTo(old);
	event->wanted = NULL;
	event->reads = NULL;
	event->features = NULL;
	return stands;
}

/* Add an event to the group.  Returns true if the group is now complete. */
static bool
add_event(RaStream *stream, EventGroup *group, RaBatchEvent *event, RaFeatureResult *results)
{
	RaRuleSet  *rs = stream->rs;
	Size		n = rs->fs.nfeatures;
	int			place = group->n++;
	MemoryContext old = MemoryContextSwitchTo(event_cxt);

	ResetExprContext(rs->fs.econtext);
	ra_row_store(&rs->fs, &event->row);
	ra_batch_features(&stream->feed, event, results);
	group->events[place] = event;
	if (rs->nmodels > 0)
	{
		ra_models_take(rs, place);
		group->values[place] = memcpy(palloc(n * sizeof(Datum)), rs->fs.values->tts_values,
									  n * sizeof(Datum));
		group->nulls[place] = memcpy(palloc(n), rs->fs.values->tts_isnull, n);
	}
	MemoryContextSwitchTo(old);
	return rs->nmodels == 0 || group->n == RA_MODEL_BATCH ||
		MemoryContextMemAllocated(event_cxt, true) > GROUP_BYTES;
}

static void
score_group(RaStream *stream, EventGroup *group, RaScore *score)
{
	RaRuleSet  *rs = stream->rs;
	Size		n = rs->fs.nfeatures;
	MemoryContext old = MemoryContextSwitchTo(event_cxt);

	ra_models_predict(rs, group->n);
	for (int place = 0; place < group->n; place++)
	{
		if (rs->nmodels > 0)
		{
			CHECK_FOR_INTERRUPTS();
			ResetExprContext(rs->fs.econtext);
			ra_row_store(&rs->fs, &group->events[place]->row);
			memcpy(rs->fs.values->tts_values, group->values[place], n * sizeof(Datum));
			memcpy(rs->fs.values->tts_isnull, group->nulls[place], n);
			ra_models_store(rs, place);
		}
		score_event(stream, group->events[place], score);
	}
	group->n = 0;
	MemoryContextSwitchTo(old);
}

static void
score_event(RaStream *stream, const RaBatchEvent *event, RaScore *score)
{
	RaRuleSet  *rs = stream->rs;
	bool		may_be_higher = true;

	/*
	 * Skip the limits for a row that passed them in the screen, since a maximum may have been
	 * lowered since.
	 */
	ra_idle_limits(rs, !event->unchecked &&
				   (event->ruling != NULL ? !event->ruling->denied && !event->ruling->confirms :
					event->within_limits));

	/*
	 * But do evaluate limits that use a reference, which may have supplied the row's entity after
	 * it was screened.
	 */
	for (RaRule *rule = rs->rules; rs->has_limits && rule < rs->rules + rs->nrules; rule++)
		rule->idle = (event->limits_only && !rule->is_limit && rule->warns_of == NULL) ||
			(rule->idle && !ra_limit_is_joined(rs, rule, PG_UINT32_MAX));
	ra_score_predicted(rs, score);
	ra_timers_owe(rs, &event->row, score);
	ra_idle_limits(rs, false);
	note_scored(stream, event, score);
	if (rs->has_warnings && !event->refused)
		ra_warnings_note(rs, &event->row, score);
	if (event->ruling != NULL && event->ruling->raised && score->decision != RA_DENY &&
		!(rs->has_reviews && score->decision == RA_REVIEW))
		return;
	if (event->ruling != NULL && event->ruling->alert == RA_RULING_APPROVED &&
		score->decision != RA_DENY)
		return;
	if (event->ruling != NULL && event->ruling->alert == RA_RULING_PASSED &&
		!ra_is_binding(rs, score))
		return;
	if (event->ruling != NULL && !event->ruling->rescore)
		may_be_higher = compare_with_screen(rs, event->ruling, score);
	if (has_screened_alert(event) && rs->screens_less && event->op == RA_OP_INSERT)
		ra_alert_note_features(rs, &event->old);
	if ((has_screened_alert(event) && !may_be_higher) || !ra_rescoring_may_alert(rs, event, score))
		return;
	if (ra_is_alert(score->decision) && score->lead >= 0)
		ra_scoring_draft(stream, event, score);
	else if (!ra_is_alert(score->decision) && event->op == RA_OP_INSERT &&
			 !has_screened_alert(event) && is_sampled(rs, &event->row))
		draft_sample(stream, event, score);
}

/*
 * Count the rules that have fired only in the screen, and return whether our score may be higher
 * than the screen's.  The ruling names rules by ID, since the rule set may have changed.
 */
static bool
compare_with_screen(RaRuleSet *rs, const RaRuling *ruling, const RaScore *score)
{
	int			common = 0;
	bool		discounted = false;
	bool		varies = false;

	/*
	 * The score can differ although the same rules fire, if one has graded points or depends on
	 * hits in a list.
	 */
	for (int i = 0; i < score->nfired; i++)
		varies |= ra_score_fired(rs, score, i)->graded != NULL ||
			ra_score_fired(rs, score, i)->hit_references != 0;
	for (int f = 0; f < ruling->nfired; f++)
	{
		bool		here_too = false;

		for (int i = 0; i < score->nfired + score->nshadow && !here_too; i++)
		{
			here_too = ra_score_fired(rs, score, i)->expr.id == ruling->fired[f];
			common += here_too && i < score->nfired;
		}
		for (int i = 0; i < rs->nrules && !here_too; i++)
		{
			if (rs->rules[i].expr.id != ruling->fired[f])
				continue;
			rs->rules[i].fired += !rs->rules[i].former;
			discounted |= rs->rules[i].points < 0 || rs->rules[i].decides;
		}
	}
	return varies || discounted || common < score->nfired;
}

/*
 * Return true if the event is in the audit sample.  Call after ra_trial_begin().
 * doc/exact/backtests.md has the test in SQL.
 */
static bool
is_sampled(const RaRuleSet *rs, const RaRow *row)
{
	MemoryContext cxt = CurrentMemoryContext;
	volatile bool result = false;

	if (rs->audit_share <= 0)
		return false;
	PG_TRY();
	{
		char	   *key = ra_key_text(&rs->fs, row);
		int64		hash = (int64) hash_bytes_extended((unsigned char *) key, strlen(key), 0);

		result = (double) hash < rs->audit_share * 0x1p64 - 0x1p63;
		pfree(key);
	}
	PG_CATCH();
	{
		RaFailure	failure;

		/* the output function of the key's type has failed, so the event is not sampled */
		ra_trial_failed(&failure, cxt);
	}
	PG_END_TRY();
	return result;
}

static void
draft_sample(RaStream *stream, const RaBatchEvent *event, RaScore *score)
{
	/* the rules that fired did not suffice for an alert, so the sample lists none */
	score->nfired = 0;
	score->lead = -1;
	score->severity = RA_SEVERITY_LOW;
	score->decision = RA_APPROVE;
	ra_scoring_draft(stream, event, score);
}

/*
 * Draft the alert for a scored event.  If a type's output function fails, the alert is raised
 * without values.  There is no alert only if the failing value is the row's key or entity.
 */
void
ra_scoring_draft(RaStream *stream, const RaBatchEvent *event, const RaScore *score)
{
	volatile int tries = 0;

	while (tries < 2)
	{
		PG_TRY();
		{
			RaAlertDraft *draft = ra_alert_draft(ra_alert_context(), stream->rs, &stream->batch,
												 &event->row, score, tries > 0);
			bool		renews = !has_screened_alert(event) &&
				ra_unchecked_raises_limit(stream->rs, event, score);

			if (event->ruling == NULL && event->rescores)
				ra_alert_may_escalate(draft);
			else if (event->ruling != NULL || event->op == RA_OP_UPDATE)
				ra_alert_may_revise(draft);
			if (renews)
				ra_alert_renew(draft);
			else if (event->rejoined)
				ra_alert_follow_entity(draft);

			/*
			 * Identify the row as the screen's alert does, since an UPDATE may have changed its key
			 * or time.
			 */
			if (has_screened_alert(event) && event->op == RA_OP_INSERT)
				ra_alert_identify(draft, stream->rs, &event->old);
			if (renews || !stream->rs->has_reviews || !ra_held_was_approved(draft))
				ra_alert_add(draft);
			tries = 2;
		}
		PG_CATCH();
		{
			RaFailure	failure;

			ra_trial_failed(&failure, event_cxt);
			if (score->lead >= 0)
				ra_failure_hook(&stream->rs->fs, &stream->rs->rules[score->lead].expr, &failure);
			if (++tries == 2)
			{
				stream->batch.skipped++;
				ra_note_skip(stream, "an alert's key or entity cannot be written, see "
							 "failed_evaluations", NULL);
			}
		}
		PG_END_TRY();
	}
}

/* Hash each event's entities, and evaluate its features' values and filters */
void
ra_scoring_identify(RaStream *stream)
{
	RaRuleSet  *rs = stream->rs;
	Size		ids_size = (2 * rs->fs.nentities + rs->fs.nlookups) * sizeof(RaEntityId);
	Size		size = ids_size + rs->fs.nentities * sizeof(RaValue *);
	char	   *memory;
	RaTrial		trial;
	int			e,
				i;

	/*
	 * Use one allocation for all events, so that applying and scoring them reads memory
	 * sequentially.
	 */
	for (i = 0; i < rs->fs.nentities; i++)
		size += rs->fs.entities[i].spec.nmeasures * sizeof(RaValue);
	memory = MemoryContextAllocHuge(CurrentMemoryContext, Max(size * stream->feed.nevents, 1));
	if (rs->fs.nature.may_fail)
		ra_trial_begin(&trial);

	for (e = 0; e < stream->feed.nevents; e++)
	{
		RaBatchEvent *event = &stream->feed.events[e];
		RaValue    *values;
		const Bitmapset *changed = NULL;

		/* an UPDATE that is not scored concerns only the entities that read a changed column */
		if (event->op == RA_OP_UPDATE && !event->score && !event->gone && !event->again &&
			!stream->feed.settled && !stream->feed.forget)
			changed = ra_changed_columns(&rs->fs, &event->old, &event->row);

		/*
		 * Do not score a row that later changes in this batch have turned into a draft, or a voided
		 * draft.
		 */
		if (event->score && ra_is_no_event(rs, &event->row))
			event->score = false;
		if (!event->row.timed && event->score)
		{
			event->score = false;
			stream->batch.skipped++;
			ra_note_skip(stream, "the event time is null or infinite", NULL);
		}
		event->ids = (RaEntityId *) (memory + e * size);
		event->old_ids = event->ids + rs->fs.nentities;
		event->lookups = event->old_ids + rs->fs.nentities;
		event->measures = (RaValue **) ((char *) event->ids + ids_size);
		values = (RaValue *) (event->measures + rs->fs.nentities);
		for (i = 0; i < rs->fs.nentities; i++)
		{
			const RaEntity *entity = &rs->fs.entities[i];

			event->ids[i] = event->old_ids[i] = (RaEntityId) {false};
			if (changed != NULL && !ra_affects_entity(&rs->fs, entity, changed))
				continue;
			event->ids[i] = ra_own_id(&rs->fs, entity, &event->row, event->refused);
			if (event->op == RA_OP_UPDATE)
				event->old_ids[i] = ra_own_id(&rs->fs, entity, &event->old, false);
		}
		if (event->op == RA_OP_DELETE || !event->row.timed)
			continue;
		for (i = 0; i < rs->fs.nlookups; i++)
			event->lookups[i] = rs->fs.lookups[i].own && !event->refused
				? event->ids[rs->fs.lookups[i].entity]
				: ra_entity_id(&rs->fs, &rs->fs.lookups[i].columns, &event->row);

		ra_row_store(&rs->fs, &event->row);
		ResetExprContext(rs->fs.econtext);
		for (i = 0; i < rs->fs.nentities; i++)
		{
			RaEntity   *entity = &rs->fs.entities[i];

			event->measures[i] = (changed == NULL || event->ids[i].present) &&
				ra_measure_row(&rs->fs, entity, values) ? values : NULL;
			values += entity->spec.nmeasures;
		}
		ra_inputs_count_lookups(&rs->fs, event, true);
	}
	if (rs->fs.nature.may_fail)
		ra_trial_end(&trial);
}
