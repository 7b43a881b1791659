/*
 * rulings.c
 *	  Avoids scoring a screened row again if the screen's result (its ruling) is still valid.
 *
 * A screen cannot see concurrent payments, or what happens to the row afterwards, so it may have
 * missed an alert.  Its ruling stands, which means that it is still valid, if all of these
 * conditions hold:
 *
 * 1. The rules are of the same version.
 * 2. The row is as it was screened, or differs only in columns that cannot make a rule fire.  That
 *	  is the usual case of an outcome that an UPDATE sets a moment later, and of the screen's own
 *	  result (screen/screening.c).
 * 3. The features that the screen has used still have the same values (rules/score/basis.h).  They
 *	  are computed only from the windows that another row may have changed meanwhile
 *	  (features/update/overlap.c), so most payments make the worker read no window.
 * 4. The transaction has not gone on to change a list, source or reference, or stayed open for so
 *	  long that other transactions may have changed one (capture/later_changes.c).
 *
 * The active rules, their sources and their references are then not evaluated.  Shadow rules are
 * still evaluated, since screens skip them.  Rows that use windows shared between nodes are always
 * scored again.
 */
#include "postgres.h"

#include "executor/executor.h"
#include "utils/builtins.h"

#include "features/update/overlap.h"
#include "rules/score/basis.h"
#include "rules/score/guard.h"
#include "worker/score/rulings.h"
#include "worker/state/streams.h"
#include "worker/stats/inputs.h"

static bool *prepare_shadow_rules(RaRulings *rulings);
static bool may_stand(RaRuleSet *rs, const RaBatchEvent *event);
static bool has_changed_inputs(const RaFeed *feed, const RaBatchEvent *event);
static bool is_harmless_change(RaRuleSet *rs, const RaBatchEvent *event);
static bool has_fired(const RaRuling *ruling, const RaRule *rule);
static void want_features(const RaFeed *feed, RaBatchEvent *event, const bool *for_shadow);
static RaRule *find_rule(const RaRuleSet *rs, int32 rule_id);

void
ra_rulings_begin(RaRulings *rulings, RaStream *stream)
{
	RaRuleSet  *rs = stream->rs;
	const bool *for_shadow = NULL;

	*rulings = (RaRulings) {rs};
	if (stream->feed.inputs_changed)
		return;
	list_sort(stream->feed.changed_inputs, list_oid_cmp);
	for (int e = 0; e < stream->feed.nevents; e++)
	{
		RaBatchEvent *event = &stream->feed.events[e];

		if (!may_stand(rs, event) || has_changed_inputs(&stream->feed, event))
			continue;
		if (for_shadow == NULL)
			for_shadow = prepare_shadow_rules(rulings);

		/*
		 * Models predict for all rules at once, so shadow rules cannot be evaluated alone.  The row
		 * is then scored again.
		 */
		if (rulings->shadow != NULL && rs->nmodels > 0)
			return;
		want_features(&stream->feed, event, for_shadow);
	}
}

/*
 * Set rulings->shadow, and return an array that is true for each feature that the shadow rules
 * need.
 */
static bool *
prepare_shadow_rules(RaRulings *rulings)
{
	RaRuleSet  *rs = rulings->rs;
	bool	   *wanted = palloc0(rs->fs.nfeatures + rs->nmodels);
	Bitmapset  *features = NULL;

	for (int i = 0; i < rs->nrules; i++)
	{
		if (rs->rules[i].status == RA_RULE_ACTIVE || rs->rules[i].wait != 0)
			continue;
		if (rulings->shadow == NULL)
		{
			rulings->shadow = palloc0((rs->nrules / 64 + 1) * sizeof(uint64));
			features = ra_guard_features(rs);
		}
		rulings->shadow[i / 64] |= UINT64CONST(1) << (i % 64);
		features = bms_add_members(features, rs->rules[i].features);
	}
	for (int f = -1; (f = bms_next_member(features, f)) >= 0;)
		wanted[f] = true;
	return wanted;
}

/*
 * Return true if an event meets conditions 1 and 2 of the file header, and nothing else needs its
 * features.
 */
static bool
may_stand(RaRuleSet *rs, const RaBatchEvent *event)
{
	const RaRuling *ruling = event->ruling;

	if (!event->score || event->op != RA_OP_INSERT || !event->arrived || ruling == NULL ||
		event->unchecked || ruling->basis == NULL || ruling->basis->version != rs->fs.version)
		return false;

	/* a row is scored again if its alert needs features that the screen does not compute */
	if (ruling->alert != RA_RULING_NONE && rs->screens_less)
		return false;

	/* a snooze or an approval may not cover the row as it is now */
	if (ruling->rescore && ruling->alert != RA_RULING_NONE &&
		ruling->alert != RA_RULING_RAISED && ruling->alert != RA_RULING_FOLDED)
		return false;
	return !ruling->rescore || is_harmless_change(rs, event);
}

/*
 * Return true if the event's transaction breaks condition 4 of the file header.
 * feed->changed_inputs must be sorted.
 */
static bool
has_changed_inputs(const RaFeed *feed, const RaBatchEvent *event)
{
	ListCell	xid = {.oid_value = (TransactionId) event->xid};

	return feed->changed_inputs != NIL &&
		bsearch(&xid, list_head(feed->changed_inputs), list_length(feed->changed_inputs),
				sizeof(ListCell), oid_cmp) != NULL;
}

/*
 * Return true if an updated row would get the same score as when it was inserted, given the same
 * features.  That is so if no rule that reads a changed column has fired in the screen, and
 * ra_gate_is_open() shows that none of them can fire now.
 */
static bool
is_harmless_change(RaRuleSet *rs, const RaBatchEvent *event)
{
	RaFeatureSet *fs = &rs->fs;
	Bitmapset  *changed = ra_changed_columns(fs, &event->old, &event->row);

	if (rs->nmodels > 0 || event->old.key != event->row.key || event->old.time != event->row.time)
		return false;
	for (int f = 0; f < fs->nfeatures && fs->sources != NIL; f++)
	{
		if (fs->entities[fs->lookups[fs->features[f].lookup].entity].source != NULL &&
			bms_overlap(rs->feature_columns[f], changed))
			return false;
	}
	ResetExprContext(fs->econtext);
	ra_row_store(fs, &event->row);
	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (!ra_rule_is_screened(rule))
			continue;

		/* the change may also have moved the row into a rollout */
		if (rule->rollout < 100 ||
			(bms_overlap(rule->columns, changed) &&
			 (has_fired(event->ruling, rule) || ra_gate_is_open(rs, rule))))
			return false;
	}
	return true;
}

/* Has the rule fired in the screen? */
static bool
has_fired(const RaRuling *ruling, const RaRule *rule)
{
	for (int i = 0; i < ruling->nfired; i++)
	{
		if (ruling->fired[i] == rule->expr.id)
			return true;
	}
	return false;
}

/* Choose the features that the worker computes for an event whose ruling may stand */
static void
want_features(const RaFeed *feed, RaBatchEvent *event, const bool *for_shadow)
{
	const RaFeatureSet *fs = feed->fs;
	const RaBasis *basis = event->ruling->basis;
	const bool *used = ra_basis_used(fs, basis);
	bool	   *wanted = palloc0(fs->nfeatures + fs->nlookups + fs->nentities);
	bool	   *compared = wanted + fs->nfeatures;
	char	   *reads = (char *) (compared + fs->nlookups);
	bool		same_row =
		basis->own == ra_basis_own(fs, used, event->ids, event->lookups, event->measures);

	for (int l = 0; l < fs->nlookups; l++)
	{
		const RaLookup *lookup = &fs->lookups[l];
		bool		any_used = false;

		/* a feature over the last rows can read more of the event than its measures */
		for (const int *f = lookup->features; f < lookup->features + lookup->nfeatures; f++)
		{
			any_used |= used[*f];
			compared[l] |= used[*f] && (!same_row || fs->features[*f].last != NULL);
		}
		if (any_used && !compared[l])
			compared[l] = ra_overlaps(feed, event, l, basis->xmin, basis->xmax);
		if (any_used && reads[lookup->entity] == RA_NOBODY_READS)
			reads[lookup->entity] = RA_SCREEN_HAS_READ;
		for (const int *f = lookup->features; f < lookup->features + lookup->nfeatures; f++)
		{
			if (!for_shadow[*f] && !(used[*f] && compared[l]))
				continue;
			wanted[*f] = wanted[fs->features[*f].answer] = true;
			reads[lookup->entity] = RA_WORKER_READS;
		}
	}
	event->wanted = wanted;
	event->compared = compared;
	event->reads = reads;
}

bool
ra_rulings_accept(RaRulings *rulings, const RaBatchEvent *event, RaScore *score)
{
	RaRuleSet  *rs = rulings->rs;
	const RaRuling *ruling = event->ruling;
	RaRule	   *rule;

	if (!ra_basis_matches(&rs->fs, ruling->basis, event->compared))
		return false;
	if (rulings->shadow != NULL)
	{
		uint64	   *candidates;

		ra_score_begin(score);
		candidates = ra_score_select(rs, score);
		for (int w = 0; w < score->nwords; w++)
			candidates[w] &= w <= rs->nrules / 64 ? rulings->shadow[w] : 0;
		(void) ra_score_resume(rs, score);
	}

	rulings->accepted++;
	for (int i = 0; i < ruling->nfired; i++)
	{
		if ((rule = find_rule(rs, ruling->fired[i])) != NULL)
			rule->fired++;
	}
	for (const RaBasisNote *note = ruling->basis->notes;
		 note < ruling->basis->notes + ruling->basis->nnotes; note++)
	{
		if (note->kind == RA_BASIS_TIME && (rule = find_rule(rs, note->id)) != NULL)
			rule->time_ns += note->value * 1000.0;
	}
	ra_inputs_count_basis(&rs->fs, event);
	return true;
}

/* Return the rule with this ID, or NULL.  During a rollout it has two entries; return the first. */
static RaRule *
find_rule(const RaRuleSet *rs, int32 rule_id)
{
	for (RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (rule->expr.id == rule_id)
			return rule;
	}
	return NULL;
}

void
ra_rulings_end(const RaRulings *rulings)
{
	RaRuleSet  *rs = rulings->rs;

	for (RaRule *rule = rs->rules; rulings->accepted > 0 && rule < rs->rules + rs->nrules; rule++)
	{
		if (!ra_rule_is_screened(rule) || rule->condition == NULL || rule->suspended)
			continue;

		/* with shadow rules, guard.c has already counted these events for the guarded rules */
		if (!rule->former && (rulings->shadow == NULL || !rule->guarded))
			rule->evaluated += rulings->accepted;

		/* a row gets a ruling only if no rule has failed for it, so the run of errors has ended */
		rule->errors_in_row = 0;
	}
}
