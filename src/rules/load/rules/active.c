/*
 * active.c
 *	  Finds the features and columns on which the result of screening a row depends.
 *
 * These are the ones that active rules without a wait read, directly or through models and other
 * features.  Events carry more: what shadow rules, unused features and reasons read.  If only those other values
 * change, the retry of a stored row must not count as a new payment.
 */
#include "postgres.h"

#include "base/extension.h"
#include "features/compute/last.h"
#include "features/define/computed.h"
#include "features/reference/reference.h"
#include "rules/load/features/models.h"
#include "rules/load/loader.h"

static bool reads_sanctioned_names(const RaFeatureSet *fs, const RaRule *rule);
static void add_feature(const RaRuleSet *rs, int f, Bitmapset **columns, Bitmapset **features);


void
ra_find_active(RaLoader *loader)
{
	RaRuleSet  *rs = loader->rs;
	MemoryContext caller = MemoryContextSwitchTo(rs->fs.cxt);

	rs->active_columns = bms_make_singleton(rs->fs.time_attno);
	for (int k = 0; k < rs->fs.key.n; k++)
		rs->active_columns = bms_add_member(rs->active_columns, rs->fs.key.attnos[k]);
	if (rs->amount != 0)
		rs->active_columns = ra_columns_read(&rs->fs, &(RaColumns) {.n = 1, .attnos = &rs->amount}, rs->active_columns);
	rs->feature_columns = palloc0(rs->fs.nfeatures * sizeof(Bitmapset *));
	for (int i = 0; i < loader->names.nfeatures; i++)
	{
		int			f = loader->names.features[i].slot;

		if (f >= 0 && f < rs->fs.nfeatures)
			rs->feature_columns[f] = bms_copy(loader->drafts[i].columns);
	}
	for (RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		rule->stops = rule->decides &&
			(rule->decision == RA_DENY || rule->priority > 0 || (rule->decision != RA_APPROVE && ra_heeds_reviews(rs)));
		if (!ra_rule_is_screened(rule))
			continue;
		ra_add_rule_inputs(rs, rule, &rs->active_columns, &rs->active_features);
		if (reads_sanctioned_names(&rs->fs, rule))
			rs->sanctions_rules = bms_add_member(rs->sanctions_rules, (int) (rule - rs->rules));
	}
	MemoryContextSwitchTo(caller);
}

/* Does the rule look for hits in table sanctioned_names? */
static bool
reads_sanctioned_names(const RaFeatureSet *fs, const RaRule *rule)
{
	for (int r = 0; r < fs->nreferences; r++)
	{
		if ((rule->hit_references & (1U << r)) != 0 && fs->references[r].relid == ra_extension_relid("sanctioned_names"))
			return true;
	}
	return false;
}

void
ra_add_rule_inputs(const RaRuleSet *rs, const RaRule *rule, Bitmapset **columns,
				   Bitmapset **features)
{
	*columns = bms_add_members(*columns, rule->columns);
	for (int f = -1; (f = bms_next_member(rule->features, f)) >= 0;)
		add_feature(rs, f, columns, features);
	for (int m = -1; (m = bms_next_member(rule->models, m)) >= 0;)
	{
		*columns = bms_add_members(*columns, rs->models[m].columns);
		for (int f = -1; (f = bms_next_member(rs->models[m].features, f)) >= 0;)
			add_feature(rs, f, columns, features);
	}
}

/* Add a feature, and those that it computes for each of its last events */
static void
add_feature(const RaRuleSet *rs, int f, Bitmapset **columns, Bitmapset **features)
{
	const RaLast *last = rs->fs.features[f].last;
	ListCell   *lc;

	*features = bms_add_member(*features, f);
	*columns = bms_add_members(*columns, rs->feature_columns[f]);
	foreach(lc, last != NULL ? last->nested : NIL)
		add_feature(rs, lfirst_int(lc), columns, features);
}
