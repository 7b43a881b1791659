/*
 * identity.c
 *	  Decides whether this server is the node that risk_alert.node_name names.
 *
 * A standby has the same node name as its primary, and a copy the same as its original.  To prevent split brain, a
 * server that was a standby, or whose data directory has moved (place.c), starts passive.  It becomes the node as
 * soon as it is known that no other server has the name.  The broker decides that from the member list.  Without a
 * coordination service the launcher decides, from what other nodes report (witness.c).
 *
 * If another server keeps the name for longer than a dead server could, a server that has moved is
 * a copy, and stays passive until it is given its own name.
 *
 * If a promoted server's old primary keeps the name for that long, the primary either hangs and is
 * about to be shut down, or is healthy and the promotion was meant to make a copy.  Only waiting
 * can tell which, so the promoted server is a "rival" meanwhile.  It becomes the node once the name
 * has been free for longer than a restart takes, and a copy once the name has been taken for longer
 * than a failover takes.
 *
 * A server that restarts assumes that it is the node, until it sees that a copy of it has become
 * the member.  It then becomes the rival or, if the other server was promoted, the copy.
 */
#include "postgres.h"

#include <sys/stat.h>

#include "access/xlog.h"

#include "base/guc.h"
#include "cluster/lock/locktable.h"
#include "cluster/member/identity.h"

/* Waiting periods, in multiples of the session timeout */
#define SESSION_TIMEOUTS 2		/* time after which a dead member is gone */
#define RESTART_TIMEOUTS 6
#define FAILOVER_TIMEOUTS 60

#define STOP_OR_RENAME "Stop one of them, or give it a risk_alert.node_name of its own."

static RaPlace place;
static bool heard;				/* true if name_taken is valid */
static bool name_taken;			/* true if another server has our name */
static uint64 name_since;		/* ra_boottime() when name_taken last changed */

static void
set_place(RaPlace to)
{
	place = to;
	ra_place_note(to);
}

static bool
unchanged_for(int timeouts, int session_ms)
{
	uint64		timeout = (uint64) Max(ra_session_timeout, session_ms) * 1000000;

	return ra_boottime() - name_since > timeouts * timeout;
}

/* May this server have the node's name, once it is out of recovery? */
static bool
name_available(int session_ms)
{
	if (place == RA_PLACE_COPY || !heard || name_taken)
		return false;
	return place != RA_PLACE_RIVAL || unchanged_for(RESTART_TIMEOUTS, session_ms);
}

bool
ra_identity_in_doubt(void)
{
	struct stat st;

	if (ra_node_name[0] == '\0')
		return false;
	if (stat(STANDBY_SIGNAL_FILE, &st) == 0)
		ra_place_note(RA_PLACE_STANDBY);
	return ra_place_look() != RA_PLACE_OURS;
}

bool
ra_identity_begin(void)
{
	place = ra_place_look();
	heard = false;
	name_taken = false;
	name_since = ra_boottime();
	ra_cluster->passive = RecoveryInProgress() || place != RA_PLACE_OURS;
	if (!ra_cluster->passive)
		ra_place_note(RA_PLACE_OURS);
	return !ra_cluster->passive;
}

bool
ra_identity_heard(bool taken)
{
	bool		news = !heard || taken != name_taken;

	if (news)
		name_since = ra_boottime();
	heard = true;
	name_taken = taken;
	return news;
}

/* Restart the waiting period: the name may have changed hands while nothing could be observed */
void
ra_identity_unheard(void)
{
	name_since = ra_boottime();
}

bool
ra_identity_may_be_node(int session_ms)
{
	bool		recovering = RecoveryInProgress();

	if (recovering)
		name_since = ra_boottime();

	/* set this during recovery too, so that it is correct immediately after a promotion */
	ra_cluster->passive = !name_available(session_ms);
	if (recovering)
		return false;
	if (!ra_cluster->passive)
	{
		set_place(RA_PLACE_OURS);
		return true;
	}
	if (!name_taken || !unchanged_for(SESSION_TIMEOUTS, session_ms))
		return false;
	if (place == RA_PLACE_STANDBY)
	{
		set_place(RA_PLACE_RIVAL);
		ereport(WARNING,
				(errmsg("risk_alert: this server was promoted, but another one is still node \"%s\"",
						ra_node_name),
				 errdetail("It takes no part in the cluster."),
				 errhint(STOP_OR_RENAME)));
	}
	else if (place == RA_PLACE_MOVED ||
			 (place == RA_PLACE_RIVAL && unchanged_for(FAILOVER_TIMEOUTS, session_ms)))
	{
		set_place(RA_PLACE_COPY);
		ereport(WARNING,
				(errmsg("risk_alert: another server is node \"%s\", and this one a copy of it",
						ra_node_name),
				 errdetail("It takes no part in the cluster."),
				 errhint("Give it a risk_alert.node_name of its own, and restart it.")));
	}
	return false;
}

bool
ra_identity_is_copy(void)
{
	return place == RA_PLACE_COPY;
}

void
ra_identity_give_way(RaPlace to)
{
	set_place(to);
	ereport(WARNING,
			(errmsg("risk_alert: another server has become node \"%s\"", ra_node_name),
			 errdetail("It is a copy or a former standby of this one, "
					   "which takes no part in the cluster."),
			 errhint(STOP_OR_RENAME)));
}
