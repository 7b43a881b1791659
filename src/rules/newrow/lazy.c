/*
 * lazy.c
 *	  Scores a new row, computing only the features that its rules need.
 *
 * A rule's condition is split at AND.  Its gate, the conjuncts that read only the row and cannot
 * fail, is evaluated first.  The other conjuncts follow in the order in which they are written, up
 * to the first that is not true, and a feature is computed when one of them is about to read it.
 * Reading a table overwrites what an expression is working with, so evaluation pauses for that.
 *
 * 1. Compute the features that the predicate index (guard.c) and the models read.
 * 2. Of the rules that the index selects, keep those whose gates are open.  Compute the features of
 *	  their first conjuncts together, so that most windows are locked only once.
 * 3. Evaluate these rules, and compute further features on demand.
 * 4. If an alert, a refusal or the result column shows the features, compute the rest.
 *
 * A feature is computed once, so what is shown is what has decided.
 *
 * Computing all features would make a screen add up to a fifth more in "bench/run screen".
 */
#include "postgres.h"

#include "common/pg_prng.h"
#include "executor/executor.h"
#include "port/pg_bitutils.h"

#include "features/compute/source.h"
#include "rules/load/features/models.h"
#include "rules/newrow/lazy.h"
#include "rules/score/basis.h"
#include "rules/score/guard.h"

/* What is kept with a rule set */
typedef struct RaLazy
{
	Bitmapset  *always;			/* the features of step 1 */
	RaFeatureResult *results;
} RaLazy;

/* The features of one row */
typedef struct Fetcher
{
	RaFeatureSet *fs;
	RaWindowAccess look;		/* look.only points to "wanted" */
	RaFeatureResult *results;
	RaFetched	fetched;
	bool	   *wanted;			/* by feature: true if the next fetch() computes it */
	bool	   *touched;		/* by lookup: true if one of its features is wanted */
	NullableDatum *values;		/* of the known features */
	bool		may_vary;		/* true if a candidate rule may have another result in a moment */
} Fetcher;

static RaLazy *create_lazy(RaRuleSet *rs);
static void close_gates(Fetcher *fetcher, const RaRuleSet *rs, uint64 *candidates, int nwords);
static void want_combined(Fetcher *fetcher, const RaRuleSet *rs);
static void want_features(Fetcher *fetcher, const Bitmapset *features);
static void want_feature(Fetcher *fetcher, int f);
static void fetch(Fetcher *fetcher);
static void fetch_lookup(Fetcher *fetcher, int l);

void
ra_run_rules_lazily(RaRuleSet *rs, const RaWindowAccess *look, const RaNewRow *new, RaScore *score)
{
	RaFeatureSet *fs = &rs->fs;
	RaLazy	   *lazy = rs->lazy != NULL ? rs->lazy : create_lazy(rs);
	Size		n = fs->nfeatures;
	bool	   *flags = palloc0(3 * n + fs->nlookups);
	Fetcher    *fetcher = palloc(sizeof(Fetcher));
	uint64		since = fs->row_serial - 1;
	uint64		source_reads = ra_large_source_reads;
	uint64	   *candidates;

	*fetcher = (Fetcher) {fs, *look, lazy->results, {flags, flags + n}, flags + 2 * n,
	flags + 3 * n, palloc(n * sizeof(NullableDatum))};
	fetcher->look.only = fetcher->wanted;
	fetcher->fetched.timed = pg_prng_uint32(&pg_global_prng_state) % RA_TIME_SAMPLE == 0;
	ExecClearTuple(fs->values);
	memset(fs->values->tts_isnull, true, n * sizeof(bool));
	ExecStoreVirtualTuple(fs->values);

	for (int f = -1; (f = bms_next_member(lazy->always, f)) >= 0;)
		fetcher->fetched.used[f] = true;
	want_features(fetcher, lazy->always);
	fetch(fetcher);
	if (rs->nmodels > 0)
	{
		ra_models_take(rs, 0);
		ra_models_predict(rs, 1);
		ra_models_store(rs, 0);
	}

	ra_score_begin(score);
	candidates = ra_score_select(rs, score);
	close_gates(fetcher, rs, candidates, score->nwords);
	if (new->question->later_too)
		want_combined(fetcher, rs);
	fetch(fetcher);

	score->fetched = &fetcher->fetched;
	while (!ra_score_resume(rs, score))
	{
		want_features(fetcher, fetcher->fetched.needed);
		fetch(fetcher);
	}
	score->fetched = NULL;
	ra_score_end(rs, score);
	new->answer->used = fetcher->fetched.used;

	/* make no basis after a large read of a source: the worker then scores the row, which caches that window */
	if (new->question->replaced == NULL && !fetcher->may_vary &&
		ra_large_source_reads == source_reads)
		new->answer->basis = ra_basis_make(rs, look, fetcher->fetched.used,
										   fetcher->fetched.timed, since);

	if (score->decision != RA_APPROVE || score->nfailed > 0 || new->question->all_features ||
		new->answer->open_missing)
	{
		for (int f = 0; f < fs->nfeatures; f++)
			want_feature(fetcher, f);
		fetch(fetcher);
	}
}

/* Set rs->lazy, and return it */
static RaLazy *
create_lazy(RaRuleSet *rs)
{
	Bitmapset  *guarded = ra_guard_features(rs);
	MemoryContext caller = MemoryContextSwitchTo(rs->fs.cxt);
	RaLazy	   *lazy = palloc(sizeof(RaLazy));

	*lazy = (RaLazy) {NULL, ra_feature_results(&rs->fs)};

	/* a guard may also compare a model's prediction, whose slot follows those of the features */
	for (int f = -1; (f = bms_next_member(guarded, f)) >= 0 && f < rs->fs.nfeatures;)
		lazy->always = bms_add_member(lazy->always, f);
	for (int m = 0; m < rs->nmodels; m++)
		lazy->always = bms_add_members(lazy->always, rs->models[m].features);
	MemoryContextSwitchTo(caller);
	rs->lazy = lazy;
	return lazy;
}

/* Remove the candidate rules whose row-only conditions (gates) are false, and request the others' first features */
static void
close_gates(Fetcher *fetcher, const RaRuleSet *rs, uint64 *candidates, int nwords)
{
	for (int w = 0; w < nwords; w++)
	{
		for (uint64 bits = candidates[w]; bits != 0; bits &= bits - 1)
		{
			int			bit = pg_rightmost_one_pos64(bits);
			const RaRule *rule = &rs->rules[w * 64 + bit];

			if (!ra_gate_is_open(rs, rule))
				candidates[w] &= ~(UINT64CONST(1) << bit);
			else if (rule->parts != NIL)
			{
				want_features(fetcher, ((const RaRulePart *) linitial(rule->parts))->features);
				fetcher->may_vary |= rule->may_vary;
			}
		}
	}
}

/*
 * Have fetch() compute all features of the rules that combine several windows.  A late row is scored at later times
 * only if a window that was read has later events (later_windows.c).  With "paid_in < 100 AND paid_out > 1000", those
 * of paid_out matter even if paid_in decides at the row's own time.
 */
static void
want_combined(Fetcher *fetcher, const RaRuleSet *rs)
{
	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (rule->combines && ra_gate_is_open(rs, rule))
			want_features(fetcher, rule->features);
	}
}

/* Have the next fetch() compute these features, unless they are known */
static void
want_features(Fetcher *fetcher, const Bitmapset *features)
{
	for (int f = -1; (f = bms_next_member(features, f)) >= 0;)
		want_feature(fetcher, f);
}

/* Have the next fetch() compute one feature, unless it is known */
static void
want_feature(Fetcher *fetcher, int f)
{
	const RaFeature *feature = &fetcher->fs->features[f];

	if (!fetcher->fetched.known[f])
		fetcher->wanted[f] = fetcher->wanted[feature->answer] =
			fetcher->touched[feature->lookup] = true;
}

/* Compute the wanted features */
static void
fetch(Fetcher *fetcher)
{
	for (int l = 0; l < fetcher->fs->nlookups; l++)
	{
		if (fetcher->touched[l])
			fetch_lookup(fetcher, l);
		fetcher->touched[l] = false;
	}
}

/* Compute the wanted features of a lookup.  If the table must be read, compute all its features in that one read. */
static void
fetch_lookup(Fetcher *fetcher, int l)
{
	RaFeatureSet *fs = fetcher->fs;
	const RaLookup *lookup = &fs->lookups[l];

	if (!ra_entity_has_windows(&fs->entities[lookup->entity]) ||
		!ra_lookup_cached(fs, &fetcher->look, l, fetcher->results))
	{
		for (int i = 0; i < lookup->nfeatures; i++)
			want_feature(fetcher, lookup->features[i]);
		ra_lookup_compute(fs, &fetcher->look, l, fetcher->results);
	}

	/* if a known feature was computed again for another one, restore the value that rules saw */
	for (int i = 0; i < lookup->nfeatures; i++)
	{
		int			f = lookup->features[i];

		if (fetcher->fetched.known[f])
		{
			fs->values->tts_values[f] = fetcher->values[f].value;
			fs->values->tts_isnull[f] = fetcher->values[f].isnull;
		}
		fetcher->values[f] = (NullableDatum) {fs->values->tts_values[f], fs->values->tts_isnull[f]};
		fetcher->fetched.known[f] |= fetcher->wanted[f];
		fetcher->wanted[f] = false;
	}
}
