/*
 * published.c
 *	  Finds out whether rules or lists that other nodes publish can change how a stream is scored.
 *
 * _stale_problems() in sql/install/protection/check_publications.sql makes the same choice of streams.
 */
#include "postgres.h"

#include "base/guc.h"
#include "rules/load/catalog/config.h"
#include "rules/load/catalog/published.h"

bool
ra_takes_publications(const RaRuleSet *rs)
{
	return rs->was_published || (rs->reads_lists && ra_has_published_lists());
}

bool
ra_rules_are_overdue(const RaRuleSet *rs)
{
	RaStalePeriod period = ra_stale_period_hook();

	return ra_is_stale(period) && ra_stale_rules_grace >= 0 &&
		TimestampDifferenceExceeds(period.began, GetCurrentTimestamp(), ra_stale_rules_grace * 1000) &&
		ra_takes_publications(rs);
}
