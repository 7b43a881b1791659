/*
 * late_rows.c
 *	  Compares a late row with the later payments that were accepted without it.
 *
 * A row is scored as of its own event time, so it does not see later payments.  It can still take
 * one of their windows over a limit.  So a rule is evaluated again at the times of these payments,
 * and if it fires, the row's alert shows that window's total.
 *
 * Limits are compared for each row that no screen has checked, such as a forced or replicated one.
 * Other denying rules are compared for a screened row that a concurrent payment has overtaken
 * (features/update/disorder.c).  Shared entities are left to the screen (screen/after_row.c).
 *
 * Nothing is remembered between batches, so a restart or a repeated batch gives the same result.
 */
#include "postgres.h"

#include "common/hashfn.h"
#include "common/int.h"
#include "utils/datum.h"

#include "features/compute/batch_look.h"
#include "features/define/effect.h"
#include "worker/protection/late_rows.h"

/* Maximum number of later times for one row and window; if there are more, they are sampled evenly */
#define LIMIT_TIMES 256
#define RULE_TIMES 16

/* Sorted hashes of the batch's unchecked events, from hash_moment(); NULL until they are needed */
static uint64 *moments = NULL;
static Size nmoments;

static bool compare_limit(RaStream *stream, RaBatchEvent *event, int r, RaFeatureResult *results);
static bool compare_rule(RaStream *stream, RaBatchEvent *event, int r, RaFeatureResult *results);
static bool checks_itself(RaFeed *feed, int lookup, RaEntityHash hash, int64 time);
static int	compare_hashes(const void *a, const void *b);
static bool reaches_later(const RaRuleSet *rs, const RaRule *rule, const RaBatchEvent *event,
						  int64 time);
static bool fires_later(RaStream *stream, RaBatchEvent *event, int r, int64 time,
						RaFeatureResult *results);
static void keep_features(RaStream *stream, RaBatchEvent *event, const Bitmapset *later,
						  RaFeatureResult *results);

static inline uint64
hash_moment(int lookup, RaEntityHash hash, int64 time)
{
	return hash_combine64(hash.h[0] + lookup, (uint64) time);
}

void
ra_late_rows_begin(void)
{
	moments = NULL;
}

void
ra_late_rows_compare(RaStream *stream, RaBatchEvent *event, RaFeatureResult *results)
{
	RaRuleSet  *rs = stream->rs;

	if (!event->row.timed || (event->ruling != NULL && event->ruling->denied))
		return;
	for (int r = 0; r < rs->nrules; r++)
	{
		const RaRule *rule = &rs->rules[r];

		if (!(rule->is_limit ? event->unchecked : event->overtaken && !event->limits_only) ||
			!reaches_later(rs, rule, event, event->row.time))
			continue;
		if (rule->is_limit ? compare_limit(stream, event, r, results) :
			compare_rule(stream, event, r, results))
			return;
	}
}

/* Return true if a limit fires at the time of a later payment whose window contains the row */
static bool
compare_limit(RaStream *stream, RaBatchEvent *event, int r, RaFeatureResult *results)
{
	const RaFeature *feature = stream->rs->rules[r].limit.feature;
	int64		times[LIMIT_TIMES];
	int64		until;
	int			n;

	if (feature == NULL)
		return false;
	if (pg_add_s64_overflow(event->row.time, feature->span, &until) ||
		pg_add_s64_overflow(until, feature->span_months * 31 * USECS_PER_DAY, &until))
		until = PG_INT64_MAX - 1;
	n = ra_batch_later_times(&stream->feed, event, feature->lookup, until, true, times, LIMIT_TIMES);
	while (--n >= 0)
	{
		if (!checks_itself(&stream->feed, feature->lookup, event->lookups[feature->lookup].hash,
						   times[n]) &&
			fires_later(stream, event, r, times[n], results))
			return true;
	}
	return false;
}

/* Return true if a rule fires at the time of the event that has overtaken this one, or of one in between */
static bool
compare_rule(RaStream *stream, RaBatchEvent *event, int r, RaFeatureResult *results)
{
	const RaFeatureSet *fs = &stream->rs->fs;
	Bitmapset  *lookups = NULL;
	int64		times[RULE_TIMES];

	if (fires_later(stream, event, r, event->overtaken_at, results))
		return true;
	for (int f = -1; (f = bms_next_member(stream->rs->rules[r].features, f)) >= 0;)
		lookups = bms_add_member(lookups, fs->features[f].lookup);
	for (int l = -1; (l = bms_next_member(lookups, l)) >= 0;)
	{
		/* the times in between matter only if the screen may have missed a payment */
		if (event->wanted != NULL && !event->compared[l])
			continue;
		for (int n = ra_batch_later_times(&stream->feed, event, l, event->overtaken_at - 1, false,
										  times, RULE_TIMES); --n >= 0;)
		{
			if (fires_later(stream, event, r, times[n], results))
				return true;
		}
	}
	return false;
}

/*
 * Does the batch have an unchecked event of this entity and time?  That event counts the earlier
 * rows when it is scored, and so gets the alert in their place.
 */
static bool
checks_itself(RaFeed *feed, int lookup, RaEntityHash hash, int64 time)
{
	uint64		wanted = hash_moment(lookup, hash, time);

	if (moments == NULL)
	{
		moments = MemoryContextAllocHuge(feed->cxt,
										 sizeof(uint64) * feed->nevents * feed->fs->nlookups);
		nmoments = 0;
		for (const RaBatchEvent *event = feed->events; event < feed->events + feed->nevents; event++)
		{
			for (int l = 0; event->score && event->unchecked && l < feed->fs->nlookups; l++)
			{
				if (event->lookups[l].present)
					moments[nmoments++] = hash_moment(l, event->lookups[l].hash, event->row.time);
			}
		}
		qsort(moments, nmoments, sizeof(uint64), compare_hashes);
	}
	return bsearch(&wanted, moments, nmoments, sizeof(uint64), compare_hashes) != NULL;
}

static int
compare_hashes(const void *a, const void *b)
{
	uint64		x = *(const uint64 *) a;
	uint64		y = *(const uint64 *) b;

	return (x > y) - (x < y);
}

/* Return true for a denying rule on sums and counts, if the row adds to one of its windows at "time" */
static bool
reaches_later(const RaRuleSet *rs, const RaRule *rule, const RaBatchEvent *event, int64 time)
{
	const RaFeatureSet *fs = &rs->fs;
	bool		reaches = false;

	if (!ra_rule_denies(rs, rule) || rule->models != NULL || rule->changing)
		return false;
	for (int f = -1; (f = bms_next_member(rule->features, f)) >= 0;)
	{
		const RaFeature *feature = &fs->features[f];
		int			e = fs->lookups[feature->lookup].entity;
		RaEffect	effect;

		if (!ra_is_plain_total(fs, feature) || fs->entities[e].shared || event->measures[e] == NULL)
			return false;
		effect = ra_effect(&fs->entities[e], event->measures[e], NULL);
		reaches |= (effect.changed & ~effect.lowered & RA_MEASURE_BIT(feature->measure)) != 0 &&
			(feature->since < 0 || rule->is_limit) &&
			ra_feature_lower(feature, time) < event->row.time;
	}
	return reaches;
}

/* Evaluate a rule with its features as of a later time.  If it fires, the event keeps these features. */
static bool
fires_later(RaStream *stream, RaBatchEvent *event, int r, int64 time,
			RaFeatureResult *results)
{
	RaRuleSet  *rs = stream->rs;
	RaRule	   *rule = &rs->rules[r];
	RaBatchEvent observer = *event;
	bool	   *wanted = palloc0(rs->fs.nfeatures);
	RaScore		score = {.fired = palloc(rs->nrules * sizeof(int))};
	uint64		evaluated = rule->evaluated;
	uint64		fired = rule->fired;

	if (!reaches_later(rs, rule, event, time))
		return false;
	for (int f = -1; (f = bms_next_member(rule->features, f)) >= 0;)
		wanted[f] = wanted[rs->fs.features[f].answer] = true;

	/* the observer is a copy of the event at the later time; it is in no window, but counts the row like any other */
	observer.row.time = time;
	observer.ids = palloc0(rs->fs.nentities * sizeof(RaEntityId));
	observer.rescores = true;
	observer.wanted = wanted;
	observer.features = NULL;
	ra_row_store(&rs->fs, &observer.row);
	ra_batch_features(&stream->feed, &observer, results);
	ra_score_begin(&score);
	ra_score_chosen(rs, bms_make_singleton(r), &score);
	rule->evaluated = evaluated;
	rule->fired = fired;
	if (score.nfired > 0)
		keep_features(stream, event, rule->features, results);
	return score.nfired > 0;
}

/* Give the event its own features, except for the "later" ones, which have just been computed */
static void
keep_features(RaStream *stream, RaBatchEvent *event, const Bitmapset *later,
			  RaFeatureResult *results)
{
	RaFeatureSet *fs = &stream->rs->fs;
	MemoryContext caller = MemoryContextSwitchTo(stream->feed.cxt);
	Datum	   *values = palloc0(fs->nfeatures * (sizeof(Datum) + sizeof(bool)));
	bool	   *nulls = (bool *) (values + fs->nfeatures);

	for (int pass = 0; pass < 2; pass++)
	{
		if (pass == 1)
		{
			event->wanted = NULL;
			event->reads = NULL;
			event->features = NULL;
			ra_row_store(fs, &event->row);
			ra_batch_features(&stream->feed, event, results);
		}
		for (int f = 0; f < fs->nfeatures; f++)
		{
			if (bms_is_member(f, later) != (pass == 0) || (nulls[f] = fs->values->tts_isnull[f]))
				continue;
			values[f] = datumCopy(fs->values->tts_values[f], fs->features[f].result_typbyval,
								  fs->features[f].result_typlen);
		}
	}
	event->features = values;
	MemoryContextSwitchTo(caller);
}
