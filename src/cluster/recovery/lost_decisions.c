/*
 * lost_decisions.c
 *	  After a promotion, finds committed global transactions whose parts all nodes have lost.
 *
 * Other nodes tell a promoted node what it has lost, provided that they still have their own parts
 * (part.c).  If all participants have failed over, as when a site is lost, only the register knows
 * that a client was told "committed".  So after the nodes have been asked:
 *	1. The commit decisions from the time around the failover are fetched into table global_recalled, from ZooKeeper
 *	   and from the Paxos acceptors.
 *	2. They are passed from database to database in batches.  Each database removes the transactions of which it
 *	   has, or may have had, a part, searching only its records from around the time of each decision.  The
 *	   remainder makes a second pass that searches all records, so that a wrong clock raises no false alarm.
 *
 * A transaction that remains is lost, unless its coordinator knows nodes that are unknown here, and so were not
 * asked.  A commit is proposed only after all branches are prepared, so no branch can appear later.  A register
 * does not record the participants, so every promoted node lists such a transaction.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "utils/builtins.h"
#include "utils/datetime.h"
#include "utils/json.h"
#include "utils/snapmgr.h"

#include "base/guc.h"
#include "cluster/decision/decision_list.h"
#include "cluster/decision/forget.h"
#include "cluster/lock/locktable.h"
#include "cluster/net/options.h"
#include "cluster/node/ask.h"
#include "cluster/recovery/lost_decisions.h"
#include "cluster/recovery/part.h"
#include "core/gid.h"

#define AT_ONCE 10000

#define OLDEST \
	"(SELECT * FROM risk_alert.global_recalled r ORDER BY r.decided_at, r.gid" \
	" LIMIT " CppAsString2(AT_ONCE) ") o"

/* Timestamps are sent in JSON format, which does not depend on any setting */
#define VOTES_QUERY \
	"SELECT v.decisions, pg_catalog.to_json(v.next) OPERATOR(pg_catalog.#>>) '{}'" \
	"  FROM risk_alert_internal._votes_to_commit($1::pg_catalog.timestamptz) v" \
	" WHERE NOT pg_catalog.pg_is_in_recovery()"
#define MISSING_QUERY(nearby) \
	"SELECT risk_alert_internal._parts_missing($1::pg_catalog.jsonb, " nearby ")" \
	" WHERE NOT pg_catalog.pg_is_in_recovery()"

/* Commits that are not in the table yet, as the members of a JSON object */
typedef struct Recalled
{
	StringInfoData members;
	int			n;
} Recalled;

/* Why a node has not answered in this step, or NULL */
static char *silence;

/* Run a statement with one text parameter, or with none if param is NULL */
static void
run_sql(const char *sql, const char *param)
{
	Oid			type = TEXTOID;
	Datum		value = param ? CStringGetTextDatum(param) : (Datum) 0;

	if (SPI_execute_with_args(sql, param ? 1 : 0, &type, &value, NULL, false, 0) < 0)
		elog(ERROR, "could not compare with the registers");
	if (param)
		pfree(DatumGetPointer(value));
}

/* Run a query and return its first column as a list of strings */
static List *
query_texts(const char *sql, const char *param)
{
	List	   *result = NIL;

	run_sql(sql, param);
	for (uint64 i = 0; i < SPI_processed; i++)
		result = lappend(result, SPI_getvalue(SPI_tuptable->vals[i], SPI_tuptable->tupdesc, 1));
	return result;
}

/* If the node has answered, clear "silence"; otherwise prefix it with the node's name.  Returns "answered". */
static bool
heard(const char *server, bool answered)
{
	silence = answered ? NULL : psprintf("node \"%s\": %s", server, silence);
	return answered;
}

/* Like ra_ask_node(), but a NULL server means this database */
static bool
ask_database(const char *server, const char *sql, const char *param, char **answers, int n)
{
	if (server != NULL)
		return heard(server, ra_ask_node(server, sql, param, RA_PART_ASK_MS, answers, n, &silence));
	run_sql(sql, param);
	for (int i = 0; i < n; i++)
		answers[i] = SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, i + 1);
	SPI_freetuptable(SPI_tuptable);
	return true;
}

/*
 * List the databases that may have parts: NULL for this one, then the foreign servers of the
 * others.  Returns NIL if one of them does not answer.
 */
static List *
list_databases(void)
{
	List	   *others = query_texts("SELECT risk_alert_internal._other_databases()", NULL);
	List	   *result = list_make1(NULL);
	ListCell   *lc;

	foreach(lc, others)
	{
		bool		installed;

		if (!heard(lfirst(lc), ra_part_ask_installed(lfirst(lc), &installed, &silence)))
			return NIL;
		if (installed)
			result = lappend(result, lfirst(lc));
	}
	return result;
}

/*
 * Store a JSON object of decisions in global_recalled, and free the string.  Decisions that are later than the
 * period being compared are left out; returns true if there were any.
 */
static bool
recall(char *decisions)
{
	char	   *too_late;

	if (decisions == NULL)
		return false;
	(void) ask_database(NULL, "SELECT risk_alert_internal._recall($1::pg_catalog.jsonb)", decisions,
						&too_late, 1);
	pfree(decisions);
	return strcmp(too_late, "t") == 0;
}

static void
recall_gathered(Recalled *recalled)
{
	(void) recall(psprintf("{%s}", recalled->members.data));
	resetStringInfo(&recalled->members);
	recalled->n = 0;
}

/* Add a commit to the JSON object.  Its name was validated by parsing, so it needs no escaping. */
static void
gather_commit(const char *gid, TimestampTz decided, void *arg)
{
	Recalled   *recalled = arg;
	char		time[MAXDATELEN + 1];

	appendStringInfo(&recalled->members, "%s\"%s\":\"%s\"", recalled->n > 0 ? "," : "", gid,
					 JsonEncodeDateTime(time, TimestampTzGetDatum(decided), TIMESTAMPTZOID, NULL));
	if (++recalled->n == AT_ONCE)
		recall_gathered(recalled);
}

/* Step 1 (see the file header); returns false if a node does not answer */
static bool
fetch_commits(List *servers, char *since)
{
	ListCell   *lc;

	foreach(lc, servers)
	{
		char	   *answers[2] = {NULL, since};

		while (answers[1] != NULL)
		{
			if (!ask_database(lfirst(lc), VOTES_QUERY, answers[1], answers, 2))
				return false;
			if (recall(answers[0]))
				break;
		}
	}
	if (ra_cluster->zookeeper)
	{
		Recalled	recalled = {0};

		initStringInfo(&recalled.members);
		ra_decision_list_read(gather_commit, &recalled);
		recall_gathered(&recalled);
	}
	run_sql("UPDATE risk_alert.global_comparison c SET since = NULL WHERE c.node = ''", NULL);
	return true;
}

/* Have each database remove the decisions that it knows; return false if one does not answer */
static bool
strike_out(List *servers, const char *sql, char **decisions)
{
	ListCell   *lc;

	foreach(lc, servers)
	{
		if (*decisions != NULL && !ask_database(lfirst(lc), sql, *decisions, decisions, 1))
			return false;
	}
	return true;
}

/* Record the remaining decisions in global_lost; return false if a coordinator does not answer */
static bool
list_as_lost(const char *decisions)
{
	List	   *names = query_texts("SELECT jsonb_object_keys($1::jsonb)", decisions);
	List	   *nodes = ra_node_names();
	List	   *judged = NIL;
	ListCell   *lc;

	foreach(lc, names)
	{
		const char *name = lfirst(lc);
		RaGid	   *gid = palloc(sizeof(RaGid));

		if (ra_gid_parse(name, strlen(name), gid) && strcmp(gid->cluster, ra_cluster_name) == 0 &&
			ra_knows_participants(gid, nodes, &judged, &silence))
			run_sql("INSERT INTO risk_alert.global_lost (gid, nodes, xids, prepared_at)"
					" SELECT r.gid, '{}', '{}', r.decided_at FROM risk_alert.global_recalled r"
					"  WHERE r.gid = $1 ON CONFLICT DO NOTHING", name);
		if (silence != NULL)
			return heard(gid->coordinator, false);
	}
	return true;
}

/* Step 2, for the oldest batch of decisions; returns false if a node does not answer */
static bool
look_for_parts(List *servers)
{
	char	   *decisions = linitial(query_texts("SELECT jsonb_object_agg(o.gid, o.decided_at)"
												 "  FROM " OLDEST, NULL));

	if (!strike_out(servers, MISSING_QUERY("true"), &decisions) ||
		!strike_out(servers, MISSING_QUERY("false"), &decisions))
		return false;
	if (decisions != NULL && !list_as_lost(decisions))
		return false;
	run_sql("DELETE FROM risk_alert.global_recalled"
			" WHERE gid = ANY (ARRAY(SELECT o.gid FROM " OLDEST "))", NULL);
	run_sql("DELETE FROM risk_alert.global_comparison c"
			" WHERE c.node = '' AND NOT EXISTS (SELECT FROM risk_alert.global_recalled)", NULL);
	return true;
}

static bool
take_step(void)
{
	char	   *since;
	List	   *servers;
	Datum		time;
	bool		isnull;

	run_sql(
		"SELECT pg_catalog.to_json(c.since) #>> '{}', c.since FROM risk_alert.global_comparison c"
		" WHERE NOT EXISTS (SELECT FROM risk_alert.global_comparison n WHERE n.node <> '')", NULL);
	if (SPI_processed == 0)
		return false;
	since = SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1);
	time = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 2, &isnull);
	if (since && ra_cluster->zookeeper && !ra_decision_list_ready(DatumGetTimestampTz(time)))
		return false;
	servers = list_databases();
	return servers != NIL && (since ? fetch_commits(servers, since) : look_for_parts(servers));
}

bool
ra_lost_decisions_step(char **why)
{
	MemoryContext cxt = CurrentMemoryContext;
	bool		more;

	SPI_connect();
	PushActiveSnapshot(GetTransactionSnapshot());
	silence = NULL;
	more = take_step();
	*why = silence != NULL ? MemoryContextStrdup(cxt, silence) : NULL;
	PopActiveSnapshot();
	SPI_finish();
	return more;
}
