/*
 * failures.c
 *	  Counts the errors of rules and features in a backtest, and warns of them.
 *
 * As in the worker, a rule that fails does not fire, and a value that fails does not count.  But a
 * screen applies on_failure to such a payment, so a rule that looks harmless may deny many.
 *
 * The warnings give only the SQLSTATE, because a message may quote values that the caller must not
 * see.
 */
#include "postgres.h"

#include "nodes/value.h"
#include "utils/builtins.h"
#include "utils/memutils.h"

#include "backtest/warnings/failures.h"
#include "features/eval/trial.h"
#include "rules/score/score.h"
#include "rules/score/unknown.h"

/* The errors of one rule or feature with one SQLSTATE */
typedef struct Failed
{
	char	   *name;
	bool		is_feature;
	int			errcode;
	int64		times;
} Failed;

struct RaFailures
{
	List	   *failed;
	RaFailures *outer;			/* the failures of the backtest whose rule has started this one, or NULL */
	void		(*outer_hook) (const RaFeatureSet *fs, RaExpression *expr,
							   const RaFailure *failure);
};

static RaFailures *current = NULL;

static void count_failure(const RaFeatureSet *fs, RaExpression *expr, const RaFailure *failure);
static void add_failed(RaFailures *failures, Failed more);


RaFailures *
ra_backtest_failures_begin(void)
{
	RaFailures *failures = palloc(sizeof(RaFailures));

	*failures = (RaFailures) {NIL, current, ra_failure_hook};
	current = failures;
	ra_failure_hook = count_failure;
	return failures;
}

void
ra_backtest_failures_end(RaFailures *failures)
{
	current = failures->outer;
	ra_failure_hook = failures->outer_hook;
}

/* ra_failure_hook callback: count the error for the innermost running backtest */
static void
count_failure(const RaFeatureSet *fs, RaExpression *expr, const RaFailure *failure)
{
	if (expr->name != NULL)
		add_failed(current, (Failed) {unconstify(char *, expr->name), expr->is_feature,
				   failure->sqlerrcode, 1});
}

/* Add to the entry with the same name and SQLSTATE, or create it */
static void
add_failed(RaFailures *failures, Failed more)
{
	MemoryContext caller;
	ListCell   *lc;

	foreach(lc, failures->failed)
	{
		Failed	   *failed = lfirst(lc);

		if (failed->errcode == more.errcode && failed->is_feature == more.is_feature &&
			strcmp(failed->name, more.name) == 0)
		{
			failed->times += more.times;
			return;
		}
	}
	caller = MemoryContextSwitchTo(GetMemoryChunkContext(failures));
	more.name = pstrdup(more.name);
	failures->failed = lappend(failures->failed, memcpy(palloc(sizeof(more)), &more, sizeof(more)));
	MemoryContextSwitchTo(caller);
}

List *
ra_backtest_failures_save(const RaFailures *failures)
{
	List	   *saved = NIL;
	ListCell   *lc;

	foreach(lc, failures->failed)
	{
		const Failed *failed = lfirst(lc);

		if (!failed->is_feature)
			continue;
		if (!ra_is_caused_by_values(failed->errcode))
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("cannot keep feature \"%s\", which has failed with SQLSTATE %s",
							failed->name, unpack_sql_state(failed->errcode)),
					 errdetail("Its values would stay wrong after the cause has been removed."),
					 errhint("SELECT * FROM risk_alert.check_setup()")));
		saved = lappend(saved, list_make3(makeString(failed->name), makeInteger(failed->errcode),
										  makeString(psprintf(INT64_FORMAT, failed->times))));
	}
	return saved;
}

void
ra_backtest_failures_restore(RaFailures *failures, const List *saved)
{
	ListCell   *lc;

	foreach(lc, saved)
	{
		const List *one = lfirst(lc);

		add_failed(failures, (Failed) {strVal(linitial(one)), true, intVal(lsecond(one)),
				   pg_strtoint64(strVal(lthird(one)))});
	}
}

void
ra_backtest_failures_report(const RaFailures *failures, const RaRuleSet *rs)
{
	const char *live = rs->on_failure == RA_FAIL_OPEN ? "" :
		psprintf(" Live, the screen's on_failure can give such a payment the decision \"%s\".",
				 ra_decision_names[ra_failure_decision(rs->on_failure, RA_DENY, ra_can_hold(rs))]);
	ListCell   *lc;

	foreach(lc, failures->failed)
	{
		const Failed *failed = lfirst(lc);

		ereport(WARNING,
				(errmsg_plural("%s \"%s\" has failed %lld time, with SQLSTATE %s",
							   "%s \"%s\" has failed %lld times, with SQLSTATE %s",
							   (unsigned long) failed->times,
							   failed->is_feature ? "feature" : "rule", failed->name,
							   (long long) failed->times, unpack_sql_state(failed->errcode)),
				 errdetail("%s%s", failed->is_feature ? "The backtest left those values out." :
						   "The backtest counts it as not fired.", live),
				 failed->errcode != ERRCODE_DIVISION_BY_ZERO ? 0 :
				 errhint("Divide by NULLIF(x, 0) instead of x.")));
	}
}
