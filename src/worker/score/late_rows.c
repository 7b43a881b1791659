/*
 * late_rows.c
 *	  Checks whether a row that arrives late makes a rule fire for the payments after it.
 *
 * A row is scored as of its own event time, so it does not see later payments.  It can still take
 * one of their windows over a limit.  So a rule is evaluated again at the times of these payments,
 * and if it fires, the row's alert shows that window's total.
 *
 * We call this a comparison.  It is made for four kinds of rules:
 *
 * - Limits, for each row that no screen has checked, such as a forced or replicated one.  A limit
 *	 whose entity or amount is in a referenced table is compared for every late row, since the row
 *	 may have got its referenced row only after it was screened.
 * - Other denying rules, for a screened row that a concurrent payment has overtaken
 *	 (features/update/disorder.c).
 * - All rules that raise an alert by themselves, for a recent row.  The later payments of the same
 *	 batch have counted the row, so only those of earlier batches matter.
 * - The warnings of limits, in the same way, but for a row of any age.
 *
 * Shared entities are left to the screen (screen/after_row.c).
 *
 * The comparison with limits keeps no state between batches.
 */
#include "postgres.h"

#include "common/hashfn.h"
#include "common/int.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "utils/datum.h"
#include "utils/memutils.h"

#include "features/compute/batch_look.h"
#include "features/define/effect.h"
#include "rules/load/rules/limits.h"
#include "worker/score/late_rows.h"
#include "worker/score/rescoring.h"
#include "worker/state/streams.h"

/*
 * Maximum number of later times for one row and window; if there are more, they are sampled evenly.
 */
#define LIMIT_TIMES 256
#define RULE_TIMES 16

/* The comparison of one event */
typedef struct Comparison
{
	RaStream   *stream;
	RaBatchEvent *event;
	RaFeatureResult *results;
	Datum	   *values;			/* becomes the event's "features"; NULL until a rule fires */
} Comparison;

/* An entry for finding an event of the batch by the hash of one of its entities and its time */
typedef struct Moment
{
	uint64		hash;
	const RaBatchEvent *event;
} Moment;

/* The batch's scored events, sorted by hash and then by arrival; NULL until they are needed */
static Moment *moments = NULL;
static Size nmoments;

/* No event of an earlier batch is known to have a later time than this */
static int64 scored_until;

/* Memory for one call of fires_later() */
static MemoryContext step_cxt = NULL;

static bool compare_limit(Comparison *comparison, int r);
static bool compare_rule(Comparison *comparison, int r);
static bool compare_with_scored(Comparison *comparison, int r);
static int64 last_time_in_reach(const RaFeature *feature, const RaRow *row, int64 beyond);
static bool is_covered(const RaBatchEvent *event, const RaBatchEvent *last);
static const RaBatchEvent *last_event_at(const Comparison *comparison, const RaRule *rule,
										 int lookup, int64 time);
static void sort_moments(RaFeed *feed);
static int	compare_moments(const void *a, const void *b);
static bool adds_to_rule(RaRuleSet *rs, const RaRule *rule, const RaBatchEvent *event, int64 time);
static bool fires_later(Comparison *comparison, int r, int64 time);
static void copy_features(Comparison *comparison, const Bitmapset *features, bool members);

static inline uint64
hash_moment(int lookup, RaEntityHash hash, int64 time)
{
	return hash_combine64(hash.h[0] + lookup, (uint64) time);
}

/* Does the rule raise an alert by itself, unless another rule overrides it? */
static inline bool
raises_alert(const RaRuleSet *rs, const RaRule *rule)
{
	return ra_rule_is_screened(rule) &&
		((rule->decides && ra_is_alert(rule->decision)) || rule->points >= Min(rs->review_at, rs->deny_at));
}

/* May an earlier batch have scored a later payment without this row? */
static inline bool
may_be_late(const RaBatchEvent *event)
{
	return event->row.time < scored_until && ra_is_recent(event);
}

/* The same for the warnings of limits.  A period can be long, so the row's age does not matter. */
static inline bool
may_tip_warning(const RaRuleSet *rs, const RaBatchEvent *event)
{
	return rs->has_warnings && event->row.time < scored_until;
}

void
ra_late_rows_begin(const RaFeed *feed)
{
	/* we do not know what the previous worker has scored, so assume any time up to our start */
	scored_until = Max(feed->newest, MyStartTimestamp);
	moments = NULL;
	if (step_cxt == NULL)
		step_cxt = AllocSetContextCreate(TopMemoryContext, "risk_alert late rows",
										 ALLOCSET_DEFAULT_SIZES);
	MemoryContextReset(step_cxt);
}

bool
ra_late_rows_wanted(const RaRuleSet *rs, const RaBatchEvent *event)
{
	return event->overtaken || (rs->has_limits && event->unchecked) || may_tip_warning(rs, event) ||
		(may_be_late(event) &&
		 (event->ruling == NULL || (rs->has_limits && rs->fs.nreferences > 0)));
}

void
ra_late_rows_compare(RaStream *stream, RaBatchEvent *event, RaFeatureResult *results)
{
	RaRuleSet  *rs = stream->rs;
	Comparison	comparison = {stream, event, results};
	Bitmapset  *later = NULL;	/* the features that are taken from later times */

	if (!event->row.timed || (event->ruling != NULL && event->ruling->denied))
		return;

	/*
	 * Compare every limit, because one that fires may be snoozed; of the other rules, stop at the
	 * first that fires.
	 */
	for (int r = 0; r < rs->nrules; r++)
	{
		const RaRule *rule = &rs->rules[r];
		bool		fires;

		if (rule->is_limit)
			fires = (event->unchecked ||
					 (event->arrived && may_be_late(event) && ra_limit_is_joined(rs, rule, PG_UINT32_MAX))) &&
				!bms_overlap(rule->features, later) && compare_limit(&comparison, r);
		else if (event->limits_only || later != NULL || !raises_alert(rs, rule) ||
				 (event->affected != NULL && !bms_is_member(r, event->affected)))
			fires = false;
		else if (event->overtaken && ra_rule_denies(rs, rule))
			fires = compare_rule(&comparison, r);
		else
			fires = (event->overtaken || event->ruling == NULL) && may_be_late(event) &&
				compare_with_scored(&comparison, r);
		if (fires)
			later = bms_add_members(later, rule->features);
	}
	for (int r = 0; may_tip_warning(rs, event) && r < rs->nrules; r++)
	{
		if (rs->rules[r].warns_of != NULL && !bms_overlap(rs->rules[r].features, later) &&
			compare_with_scored(&comparison, r))
			later = bms_add_members(later, rs->rules[r].features);
	}
	if (later == NULL)
		return;

	/* the other features are as of the event's own time */
	event->wanted = NULL;
	event->reads = NULL;
	event->features = NULL;
	ra_row_store(&rs->fs, &event->row);
	ra_batch_features(&stream->feed, event, results);
	copy_features(&comparison, later, false);
	event->features = comparison.values;
}

/* Return true if a limit fires at the time of a later payment whose window contains the row */
static bool
compare_limit(Comparison *comparison, int r)
{
	RaStream   *stream = comparison->stream;
	RaBatchEvent *event = comparison->event;
	const RaRule *rule = &stream->rs->rules[r];
	const RaFeature *feature = rule->limit.feature;
	RaFeed	   *feed = &stream->feed;
	int64		time = event->row.time;
	int64		times[LIMIT_TIMES];
	const RaBatchEvent *last;
	int64		until;
	int			n;

	if (feature == NULL || !adds_to_rule(stream->rs, rule, event, time))
		return false;

	/*
	 * Begin with a cheap upper bound for the times whose windows contain the row.  A month has at
	 * most 31 days, and a daylight saving change adds at most one more.
	 */
	if (pg_add_s64_overflow(time, feature->span, &until) ||
		pg_add_s64_overflow(until, (feature->span_months * INT64CONST(31) + (feature->zone != NULL)) *
							USECS_PER_DAY, &until))
		until = PG_INT64_MAX - 1;
	n = ra_batch_later_times(feed, event, feature, until, true, times, LIMIT_TIMES);
	if (n > 0 && ra_feature_lower(feature, &event->row, times[n - 1]) >= time)
		n = ra_batch_later_times(feed, event, feature,
								 last_time_in_reach(feature, &event->row, times[n - 1]),
								 true, times, LIMIT_TIMES);
	while (--n >= 0)
	{
		if (!is_covered(event, last_event_at(comparison, rule, feature->lookup, times[n])) &&
			fires_later(comparison, r, times[n]))
			return true;
	}

	/*
	 * The row does not see payments of its own time that arrived after it.  That matters if it was
	 * updated, or if such a payment is from another transaction, whose screen may have missed it.
	 */
	last = last_event_at(comparison, rule, feature->lookup, time);
	return (!event->arrived || event->scored_row != NULL ||
			(last != NULL && last->xid != event->xid)) &&
		!is_covered(event, last) && fires_later(comparison, r, time);
}

/*
 * Return true if a rule fires at the time of the later payment that has overtaken the row
 * (event->overtaken_at), or at the time of a payment between the two.
 */
static bool
compare_rule(Comparison *comparison, int r)
{
	RaStream   *stream = comparison->stream;
	RaBatchEvent *event = comparison->event;
	RaRuleSet  *rs = stream->rs;
	Bitmapset  *done = NULL;
	int64		times[RULE_TIMES];

	if (!adds_to_rule(rs, &rs->rules[r], event, event->row.time))
		return false;
	if (fires_later(comparison, r, event->overtaken_at))
		return true;
	for (int f = -1; (f = bms_next_member(rs->rules[r].features, f)) >= 0;)
	{
		const RaFeature *feature = &rs->fs.features[f];

		/* the times in between matter only if the screen may have missed a payment */
		if (bms_is_member(feature->lookup, done) ||
			(event->wanted != NULL && !event->compared[feature->lookup]))
			continue;
		done = bms_add_member(done, feature->lookup);
		for (int n = ra_batch_later_times(&stream->feed, event, feature, event->overtaken_at - 1,
										  false, times, RULE_TIMES); --n >= 0;)
		{
			if (fires_later(comparison, r, times[n]))
				return true;
		}
	}
	return false;
}

/* Return true if a rule fires at the time of a later payment that an earlier batch has scored */
static bool
compare_with_scored(Comparison *comparison, int r)
{
	RaStream   *stream = comparison->stream;
	RaBatchEvent *event = comparison->event;
	const RaRule *rule = &stream->rs->rules[r];
	int64		times[RULE_TIMES];

	if (!adds_to_rule(stream->rs, rule, event, event->row.time))
		return false;
	for (int f = -1; (f = bms_next_member(rule->features, f)) >= 0;)
	{
		const RaFeature *feature = &stream->rs->fs.features[f];
		int			n = ra_batch_later_times(&stream->feed, event, feature, scored_until, true, times, RULE_TIMES);

		/*
		 * If the row is outside the last payment's window, sample only the payments whose windows
		 * contain it.
		 */
		if (n > 0 && ra_feature_lower(feature, &event->row, times[n - 1]) >= event->row.time)
			n = ra_batch_later_times(&stream->feed, event, feature,
									 last_time_in_reach(feature, &event->row, times[n - 1]),
									 true, times, RULE_TIMES);
		while (--n >= 0)
		{
			if (last_event_at(comparison, rule, feature->lookup, times[n]) == NULL &&
				fires_later(comparison, r, times[n]))
				return true;
		}
	}
	return false;
}

/*
 * Return the last time whose window contains the row, by bisection.  "beyond" is a later time whose
 * window does not.
 */
static int64
last_time_in_reach(const RaFeature *feature, const RaRow *row, int64 beyond)
{
	int64		last = row->time;

	while (beyond - 1 > last)
	{
		int64		middle = last + (int64) (((uint64) beyond - last) / 2);

		if (ra_feature_lower(feature, row, middle) < row->time)
			last = middle;
		else
			beyond = middle;
	}
	return last;
}

/*
 * Return true if "event" need not be compared at the time of "last", because "last" raises that
 * alert itself.  "last" is the batch's last event at that time, and must be unchecked to do so.
 * A forced row can stand in for any row.  A payment that is only concurrent with a forced row can
 * stand in only for another such payment, so that the forced row keeps its own alert.
 */
static bool
is_covered(const RaBatchEvent *event, const RaBatchEvent *last)
{
	return last != NULL && last != event && last->unchecked &&
		(!last->concurrent || event->concurrent);
}

/*
 * Return the batch's last scored event that has this time and the same entity as the compared row,
 * or NULL.  If the rule is a limit, only events that add to the limit count.
 */
static const RaBatchEvent *
last_event_at(const Comparison *comparison, const RaRule *rule, int lookup, int64 time)
{
	RaStream   *stream = comparison->stream;
	uint64		wanted = hash_moment(lookup, comparison->event->lookups[lookup].hash, time);
	Size		end = 0;

	if (moments == NULL)
		sort_moments(&stream->feed);
	for (Size high = nmoments; end < high;)
	{
		Size		middle = end + (high - end) / 2;

		if (moments[middle].hash <= wanted)
			end = middle + 1;
		else
			high = middle;
	}
	while (end-- > 0 && moments[end].hash == wanted)
	{
		const RaBatchEvent *last = moments[end].event;

		if (!rule->is_limit || adds_to_rule(stream->rs, rule, last, time))
			return last;
	}
	return NULL;
}

static void
sort_moments(RaFeed *feed)
{
	moments = MemoryContextAllocHuge(feed->cxt, sizeof(Moment) * feed->nevents * feed->fs->nlookups);
	nmoments = 0;
	for (const RaBatchEvent *event = feed->events; event < feed->events + feed->nevents; event++)
	{
		for (int l = 0; event->score && l < feed->fs->nlookups; l++)
		{
			if (event->lookups[l].present)
				moments[nmoments++] =
					(Moment) {hash_moment(l, event->lookups[l].hash, event->row.time), event};
		}
	}
	qsort(moments, nmoments, sizeof(Moment), compare_moments);
}

static int
compare_moments(const void *a, const void *b)
{
	const Moment *x = a;
	const Moment *y = b;

	if (x->hash != y->hash)
		return x->hash > y->hash ? 1 : -1;
	return (x->event > y->event) - (x->event < y->event);
}

/*
 * Return true if the row adds to one of the rule's windows that end at "time".  Returns false for a
 * rule that cannot raise an alert by itself, that is being rolled out, or that uses anything other
 * than sums and counts of entities that are not shared.
 */
static bool
adds_to_rule(RaRuleSet *rs, const RaRule *rule, const RaBatchEvent *event, int64 time)
{
	RaFeatureSet *fs = &rs->fs;
	bool		adds = false;

	if (!(raises_alert(rs, rule) || rule->warns_of != NULL) || rule->models != NULL ||
		rule->changing)
		return false;
	for (int f = -1; (f = bms_next_member(rule->features, f)) >= 0;)
	{
		const RaFeature *feature = &fs->features[f];
		int			e = fs->lookups[feature->lookup].entity;
		RaEntityId *ids = event->ids;
		RaValue   **measures = event->measures;
		const RaValue *value;

		if (!ra_is_plain_total(fs, feature) || fs->entities[e].shared)
			return false;
		if (!ids[e].present)
			continue;

		/* the batch has no values for a row whose number does not fit into a window */
		if (measures[e] == NULL)
			ra_measure_entities_wide(fs, &event->row, &ids, &measures);
		value = &measures[e][feature->measure];
		adds |= ra_value_counts(value) &&
			(feature->written != RA_AGG_SUM ||
			 ra_summand_compare(ra_feature_measure(fs, feature), value, NULL) > 0) &&
			(feature->since < 0 || rule->is_limit) &&
			ra_feature_lower(feature, &event->row, time) < event->row.time;
	}
	return adds;
}

/* Evaluate a rule with its features as of a later time.  If it fires, these features are kept. */
static bool
fires_later(Comparison *comparison, int r, int64 time)
{
	RaStream   *stream = comparison->stream;
	RaBatchEvent *event = comparison->event;
	RaRuleSet  *rs = stream->rs;
	RaRule	   *rule = &rs->rules[r];
	RaBatchEvent observer = *event;
	uint64		evaluated = rule->evaluated;
	uint64		fired = rule->fired;
	MemoryContext caller;
	RaScore		score = {0};
	bool	   *wanted;

	CHECK_FOR_INTERRUPTS();
	if (!adds_to_rule(rs, rule, event, time))
		return false;
	ResetExprContext(rs->fs.econtext);
	MemoryContextReset(step_cxt);
	caller = MemoryContextSwitchTo(step_cxt);
	score.fired = palloc(rs->nrules * sizeof(int));
	wanted = palloc0(rs->fs.nfeatures);
	for (int f = -1; (f = bms_next_member(rule->features, f)) >= 0;)
		wanted[f] = wanted[rs->fs.features[f].answer] = true;

	/*
	 * Compute the features for a copy of the event at the later time.  The copy belongs to no
	 * window, so it counts the original row like any other.
	 */
	observer.row.time = time;
	observer.ids = palloc0(rs->fs.nentities * sizeof(RaEntityId));
	observer.rescores = true;
	observer.wanted = wanted;
	observer.features = NULL;
	ra_row_store(&rs->fs, &observer.row);
	ra_batch_features(&stream->feed, &observer, comparison->results);
	ra_score_begin(&score);
	ra_score_chosen(rs, bms_make_singleton(r), &score);
	rule->evaluated = evaluated;
	rule->fired = fired;
	if (score.nfired + score.nshadow > 0)
		copy_features(comparison, rule->features, true);
	MemoryContextSwitchTo(caller);
	return score.nfired + score.nshadow > 0;
}

/*
 * Save the current values of the features in a set or, if "members" is false, of those outside it.
 */
static void
copy_features(Comparison *comparison, const Bitmapset *features, bool members)
{
	const RaFeatureSet *fs = &comparison->stream->rs->fs;
	MemoryContext caller = MemoryContextSwitchTo(comparison->stream->feed.cxt);
	bool	   *nulls;

	if (comparison->values == NULL)
		comparison->values = palloc0(fs->nfeatures * (sizeof(Datum) + sizeof(bool)));
	nulls = (bool *) (comparison->values + fs->nfeatures);
	for (int f = 0; f < fs->nfeatures; f++)
	{
		if (bms_is_member(f, features) != members)
			continue;
		nulls[f] = fs->values->tts_isnull[f];
		if (!nulls[f])
			comparison->values[f] = datumCopy(fs->values->tts_values[f],
											  fs->features[f].result_typbyval,
											  fs->features[f].result_typlen);
	}
	MemoryContextSwitchTo(caller);
}
