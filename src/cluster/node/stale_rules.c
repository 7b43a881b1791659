/*
 * stale_rules.c
 *	  Knows since when this node may lack rules or lists that were published without it.
 *
 * A publication goes to all members of the cluster, and needs more than half of the nodes to be members.  A node's
 * lease at the coordination service ends before the service drops it as a member.  So a node misses no publication
 * while its lease is valid.  It has the earlier ones too once it has caught up (catchup.c), in its current session
 * at the service, with enough nodes that the rest are not a majority.  With only two nodes, neither can publish
 * without the other, so neither is ever stale.
 *
 * ra_stale_period() also records when the state has changed.  The checks of view "protection" call it every second,
 * which keeps the recorded times accurate.
 */
#include "postgres.h"

#include "access/xlog.h"
#include "fmgr.h"

#include "base/guc.h"
#include "cluster/lock/locktable.h"
#include "cluster/member/members.h"
#include "cluster/net/options.h"
#include "cluster/node/stale_rules.h"
#include "runtime/shmem.h"

PG_FUNCTION_INFO_V1(ra_rules_are_stale);

/* Return the nodes that a publication counts: those with a foreign server, and this one */
static List *
known_nodes(void)
{
	List	   *names = list_make1(ra_node_name);
	ListCell   *lc;

	foreach(lc, ra_node_names())
	{
		if (strcmp(lfirst(lc), ra_node_name) != 0)
			names = lappend(names, lfirst(lc));
	}
	return names;
}

RaStalePeriod
ra_stale_period(void)
{
	RaDatabase *db = ra_lock_provider != RA_LOCK_PROVIDER_LOCAL && ra_node_name[0] != '\0' ?
		ra_my_database() : NULL;
	RaStalePeriod period;
	uint64		session;
	bool		stale;

	if (db == NULL || RecoveryInProgress())
		return (RaStalePeriod) {0};
	session = pg_atomic_read_u64(&db->complete_in);
	stale = (session == 0 || !ra_epoch_valid(session)) && list_length(known_nodes()) > 2;
	period.ended = (TimestampTz) pg_atomic_read_u64(&db->stale_until);
	pg_read_barrier();
	period.began = (TimestampTz) pg_atomic_read_u64(&db->stale_since);
	if (stale == ra_is_stale(period))
		return period;

	/* no lock needed: processes that notice the change at the same moment write nearly the same times */
	if (stale)
	{
		period = (RaStalePeriod) {GetCurrentTimestamp(), DT_NOEND};
		pg_atomic_write_u64(&db->stale_since, (uint64) period.began);
		pg_write_barrier();
	}
	else
		period.ended = GetCurrentTimestamp();
	pg_atomic_write_u64(&db->stale_until, (uint64) period.ended);
	return period;
}

bool
ra_rest_may_publish(int answers)
{
	int			known = list_length(known_nodes());

	return 2 * (known - 1 - answers) > known;
}

/* _rules_are_stale(): may this node currently lack published rules or lists? */
Datum
ra_rules_are_stale(PG_FUNCTION_ARGS)
{
	PG_RETURN_BOOL(ra_is_stale(ra_stale_period()));
}
