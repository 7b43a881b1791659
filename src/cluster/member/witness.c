/*
 * witness.c
 *	  Asks other nodes whether another server has our name, if there is no coordination service.
 *
 * While this server's identity is in doubt (identity.c), the recovery process of each database
 * probes the addresses known for our name: those in its own database, and those that the other
 * nodes have.  This server is passive and does not answer as the node, so any server that does is
 * another one.
 *
 * The launcher combines the answers, because the passive state applies to the whole server.  It
 * waits for all databases that are asking, and up to session_timeout for one that cannot start.  A
 * server that has answered keeps the name for session_timeout, as it would with a coordination
 * service.
 */
#include "postgres.h"

#include "access/xact.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "utils/builtins.h"

#include "base/guc.h"
#include "cluster/lock/locktable.h"
#include "cluster/member/identity.h"
#include "cluster/member/witness.h"
#include "cluster/net/options.h"
#include "cluster/node/ask.h"
#include "cluster/recovery/recovery.h"
#include "cluster/twophase/globalstate.h"
#include "runtime/shmem.h"

#define NS_PER_MS UINT64CONST(1000000)
#define ASK_INTERVAL_MS 1000
#define CONNECT_MS 3000			/* connection timeout; a former primary's host may not respond at all */
#define FIRST_LOOKS_MS 10		/* polling interval until all answers are in */

PG_FUNCTION_INFO_V1(ra_node_answers_fn);

/*
 * Does the query return true on "node", with "name" as its parameter?  Always false for a node of another cluster,
 * since that cluster may use the same node names as ours.
 */
static bool
says_true(const char *node, const char *sql, const char *name)
{
	ForeignServer *server = ra_node_server(node, true);
	const char *cluster = server ? ra_option(server->options, "cluster_name") : NULL;
	char	   *answer;
	char	   *reason;

	if (cluster != NULL && strcmp(cluster, ra_cluster_name) != 0)
		return false;
	return ra_ask_node_within(node, sql, name, CONNECT_MS, RA_RECOVERY_ASK_MS, &answer, 1,
							  &reason) && answer != NULL && strcmp(answer, "t") == 0;
}

/*
 * Does an active server answer as node "name"?  The connection's greeting (greeting.c) does not prove that: it
 * accepts standbys and unnamed servers, and may have run long ago.
 */
static bool
node_answers(const char *name)
{
	return says_true(name, "SELECT NOT pg_catalog.pg_is_in_recovery()"
					 "   AND pg_catalog.current_setting('risk_alert.passive', true)"
					 "       ::pg_catalog.bool IS NOT TRUE"
					 "   AND pg_catalog.current_setting('risk_alert.node_name', true)"
					 "       OPERATOR(pg_catalog.=) $1", name);
}

/* risk_alert_internal._node_answers(name) */
Datum
ra_node_answers_fn(PG_FUNCTION_ARGS)
{
	ra_require_preload();
	PG_RETURN_BOOL(node_answers(text_to_cstring(PG_GETARG_TEXT_PP(0))));
}

bool
ra_witness_wanted(void)
{
	return ra_cluster->asks_witnesses;
}

static bool
another_is_node(void)
{
	ListCell   *lc;

	if (node_answers(ra_node_name))
		return true;
	foreach(lc, ra_node_names())
	{
		if (strcmp(lfirst(lc), ra_node_name) != 0 &&
			says_true(lfirst(lc), "SELECT risk_alert_internal._node_answers($1)", ra_node_name))
			return true;
	}
	return false;
}

static void
note_asked(uint64 began, bool taken)
{
	RaRecovery *slot;

	LWLockAcquire(ra_global_state->lock, LW_EXCLUSIVE);
	slot = ra_recovery_slot(MyDatabaseId, true);
	if (slot)
	{
		slot->witnesses_asked_at = began;
		if (taken)
			slot->name_taken_at = ra_boottime();
	}
	LWLockRelease(ra_global_state->lock);
}

bool
ra_witness_any(void)
{
	bool		any;

	SetCurrentStatementStartTimestamp();
	StartTransactionCommand();
	any = ra_node_names() != NIL;
	CommitTransactionCommand();
	if (!any)
		note_asked(ra_boottime(), false);
	return any;
}

void
ra_witness_ask(void)
{
	static uint64 ended = 0;
	uint64		began = ra_boottime();

	if (ended != 0 && began - ended < ASK_INTERVAL_MS * NS_PER_MS)
		return;
	note_asked(began, another_is_node());
	ended = ra_boottime();
}

/*
 * Return true if the recovery processes of all databases have asked the other nodes.  If "late", ignore databases
 * whose process has not started.  Sets *taken if any process has found another server with our name.
 */
static bool
all_have_asked(bool late, bool *taken)
{
	uint64		timeout = ra_session_timeout * NS_PER_MS;
	Oid			databases[RA_MAX_DATABASES];
	int			n = 0;
	bool		all = true;

	LWLockAcquire(ra_shared->lock, LW_SHARED);
	for (int i = 0; i < RA_MAX_DATABASES; i++)
	{
		const RaDatabase *db = &ra_shared->databases[i];

		if (OidIsValid(db->dboid) && db->state != RA_WORKER_NO_EXTENSION)
			databases[n++] = db->dboid;
	}
	LWLockRelease(ra_shared->lock);

	*taken = false;
	LWLockAcquire(ra_global_state->lock, LW_SHARED);
	for (int i = 0; i < n; i++)
	{
		const RaRecovery *slot = ra_recovery_slot(databases[i], false);

		if (slot == NULL || slot->witnesses_asked_at == 0)
			all = all && late && (slot == NULL || slot->pid == 0);
		else if (slot->name_taken_at != 0 &&
				 slot->witnesses_asked_at < slot->name_taken_at + timeout)
			*taken = true;
	}
	LWLockRelease(ra_global_state->lock);
	return all;
}

long
ra_witness_judge(bool all_started)
{
	static uint64 began = 0;
	bool		late;
	bool		taken;

	if (ra_node_name[0] == '\0' || ra_cluster->has_broker)
		return LONG_MAX;
	if (began == 0)
	{
		began = ra_boottime();
		ra_cluster->asks_witnesses = !ra_identity_begin() && !ra_identity_is_copy();
	}
	if (!ra_cluster->asks_witnesses)
		return LONG_MAX;
	late = ra_boottime() - began >= ra_session_timeout * NS_PER_MS;
	if (!(all_have_asked(late, &taken) && (all_started || late)) && !taken)
		return FIRST_LOOKS_MS;
	(void) ra_identity_heard(taken);
	if (ra_identity_may_be_node(0) || ra_identity_is_copy())
		ra_cluster->asks_witnesses = false;
	return ASK_INTERVAL_MS;
}
