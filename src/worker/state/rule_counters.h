/*
 * rule_counters.h
 *	  Collects the rules' counters until they are written to rule_stat and rule_hour.
 */
#ifndef RA_WORKER_RULE_COUNTERS_H
#define RA_WORKER_RULE_COUNTERS_H

#include "postgres.h"

#include "utils/hsearch.h"

#include "rules/load/ruleset.h"

/* Names of streams and rules have at most 63 bytes */
#define RA_LABEL_SIZE 64

/* What a rule has counted since its statistics were last written */
typedef struct RaRuleCounters
{
	int32		rule_id;		/* hash key */
	int32		stream_id;
	int64		evaluated;
	int64		fired;
	int64		errors;
	int64		errors_in_row;
	double		time_ns;
	char		last_error[512];
	int			last_errcode;
	bool		suspend;		/* true if the rule is to be marked as suspended */
	bool		suspend_former; /* true if its former condition is to be marked too */
	char		stream[RA_LABEL_SIZE];
	char		rule[RA_LABEL_SIZE];
} RaRuleCounters;

/* The RaRuleCounters of all rules that have unwritten counts */
extern HTAB *ra_rule_counters;

/* Create ra_rule_counters in the given context */
extern void ra_rule_counters_init(MemoryContext cxt);

/* Add the counters of a rule set's rules to ra_rule_counters, and reset them in the rule set */
extern void ra_rule_counters_absorb(RaRuleSet *rs);

#endif							/* RA_WORKER_RULE_COUNTERS_H */
