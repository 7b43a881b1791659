/*
 * rule_counters.c
 *	  Collects the rules' counters until they are written to rule_stat and rule_hour.
 *
 * A rule counts in its rule set, which is replaced when the configuration changes.  The counts are
 * therefore moved to a hash table before that, and before stats/statistics.c writes them.
 */
#include "postgres.h"

#include "worker/state/rule_counters.h"

HTAB	   *ra_rule_counters;

void
ra_rule_counters_init(MemoryContext cxt)
{
	HASHCTL		ctl;

	memset(&ctl, 0, sizeof(ctl));
	ctl.hcxt = cxt;
	ctl.keysize = sizeof(int32);
	ctl.entrysize = sizeof(RaRuleCounters);
	ra_rule_counters = hash_create("risk_alert rule counters", 64, &ctl,
								HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
}

void
ra_rule_counters_absorb(RaRuleSet *rs)
{
	int			i;

	for (i = 0; i < rs->nrules; i++)
	{
		RaRule	   *rule = &rs->rules[i];
		RaRuleCounters *counters;
		bool		found;

		if (rule->evaluated == 0 && rule->errors == 0)
			continue;
		counters = hash_search(ra_rule_counters, &rule->expr.id, HASH_ENTER, &found);
		if (!found)
		{
			memset(counters, 0, sizeof(RaRuleCounters));
			counters->rule_id = rule->expr.id;
			strlcpy(counters->stream, rs->fs.name, sizeof(counters->stream));
			strlcpy(counters->rule, rule->expr.name, sizeof(counters->rule));
		}
		counters->stream_id = rs->fs.stream_id;
		counters->evaluated += rule->evaluated;
		counters->fired += rule->fired;
		counters->errors += rule->errors;
		counters->errors_in_row = rule->errors_in_row;
		if (rule->changing)
			counters->errors_in_row = Max(rule->errors_in_row,
										  rule[rule->former ? -1 : 1].errors_in_row);
		counters->time_ns += rule->time_ns;
		counters->suspend = counters->suspend || (rule->suspended && rule->errors > 0);
		counters->suspend_former |= rule->former && rule->suspended && rule->errors > 0;
		if (rule->last_error && rule->errors > 0)
		{
			strlcpy(counters->last_error, rule->last_error, sizeof(counters->last_error));
			counters->last_errcode = rule->last_errcode;
		}
		rule->evaluated = rule->evaluated_before = 0;
		rule->fired = rule->fired_before = 0;
		rule->errors_before = 0;
		rule->errors = 0;
		rule->time_ns = 0;
	}
}
