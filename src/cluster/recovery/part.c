/*
 * part.c
 *	  Records this node's parts of global transactions, and finds those lost in a promotion.
 *
 * A "part" is a branch of a global transaction, or the coordinator's own writes in one.  An
 * asynchronous standby may lack its primary's latest transactions when it is promoted.  If one of
 * them was a part, the other nodes have committed their parts and this node has not.  The part
 * cannot be redone, because its contents are gone, but people can compensate for it if they are
 * told.
 *
 * Detection works as follows:
 *	1. Each branch records its transaction in table global_part before it is prepared, and so does a
 *	   coordinator with writes of its own.  This record ("note") becomes visible with the part, so
 *	   it proves that the part committed.  It also lists the participants, which the coordinator
 *	   sends in a comment after PREPARE TRANSACTION.  If more nodes join later, which
 *	   prepare => true allows, the coordinator sends the list again before it decides, after a no-op
 *	   statement.  That list goes to table global_part_later.
 *	   The note's xmin is the part's transaction ID; subtransactions go to global_part_subxids.
 *	2. A server whose timeline differs from that of its previous run was promoted or restored.  It
 *	   asks every other node for the transactions that committed there and that it took part in, and
 *	   lists those that it does not know in table global_lost.  Coordinators that use register
 *	   "local" also report their decisions (global_commit).
 *	3. The server repeats the comparison for transactions that were in progress at the failover.  These prepared
 *	   their other branches within commit_timeout.  So the server waits for commit_timeout, and then until the other
 *	   node has finished all branches that were prepared there by then.
 *	4. Finally it looks for transactions of which no node has a part (lost_decisions.c).
 *
 * A transaction that is still to be finished here is never listed.  If another node has committed its part, ours
 * was prepared before that node was asked.  After the answer, this node checks its prepared transactions first and
 * its notes second, so a transaction that commits in between is not missed.
 *
 * The notes also resolve prepared branches whose decision is no longer available: if another node
 * has committed its part, the decision was to commit.
 *
 * How far back to compare: a lost part was prepared here after the last commit that the standby received, and
 * elsewhere at most commit_timeout before that.  Clocks may differ by a minute.  The comparison never covers a
 * period for which this node may have deleted its notes.  Such a period is recorded in table global_gap for
 * check_setup(), as is a period whose notes another node has deleted by the time it answers.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "catalog/indexing.h"
#include "catalog/pg_authid_d.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "nodes/parsenodes.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"
#include "utils/varlena.h"

#include "base/extension.h"
#include "base/guc.h"
#include "cluster/lock/locktable.h"
#include "cluster/member/members.h"
#include "cluster/net/options.h"
#include "cluster/node/ask.h"
#include "cluster/recovery/part.h"
#include "cluster/recovery/recovery.h"
#include "cluster/twophase/globalstate.h"
#include "core/gid.h"

#define PART_COLUMNS 3
#define NOTE_PREPARED_AT 3		/* attribute number of prepared_at */
#define TOLD_MAX ((Size) 65 * RA_PART_NAME_SIZE)	/* room for the names of all branches and the coordinator */
#define CLOCKS_APART 60			/* largest difference between the nodes' clocks that is allowed for, in seconds */
#define EXPIRED_AT_ONCE 512
#define HANGING_NS UINT64CONST(2000000000)
#define LEFT_ALONE_NS UINT64CONST(10000000000)

/* The parameter is a transaction's name and its maximum age in seconds, separated by a space */
#define COMMITTED_QUERY \
	"SELECT risk_alert_internal._part_committed(pg_catalog.split_part($1, ' ', 1)," \
	" pg_catalog.split_part($1, ' ', 2)::pg_catalog.int8)"

/* The note of the branch that is being prepared, in TopTransactionContext; pending_gid is NULL if there is none */
static char *pending_gid = NULL;
static char *pending_participants = NULL;

static void note_branch(const char *branch, const char *query);
static void note_later(const char *told);
static char *query_text(const char *sql, const char *param);
static void write_note(const char *table, const char *gid, Datum content, TimestampTz at);
static char *participants_in(const char *query, const char *branch);
static void begin_second_pass(const char *node, const char *seconds_ago, bool *silent);
static void compare_with(const char *node, const char *since, bool *silent);
static void note_gap(const char *node, const char *retention);
static bool ask_for_parts(const char *node, const char *since, char **answers);
static bool ask_committed(const char *node, const char *param, char **answers);
static char *noted_participants(const char *gid);

void
ra_part_command(RaCommand *command)
{
	TransactionStmt *stmt = (TransactionStmt *) command->pstmt->utilityStmt;

	if (IsA(stmt, TransactionStmt) && stmt->kind == TRANS_STMT_PREPARE &&
		IsTransactionBlock() && !IsAbortedTransactionBlockState())
		note_branch(stmt->gid, command->query);
	else if (IsA(stmt, VariableShowStmt) && command->context == PROCESS_UTILITY_TOPLEVEL &&
			 strncmp(command->query, RA_PART_LATER, strlen(RA_PART_LATER)) == 0)
		note_later(command->query + strlen(RA_PART_LATER));
	ra_command_run(command);
}

/*
 * Write a branch's note just before it is prepared, when deferred triggers have run and all savepoints are
 * released.  So the note belongs to the top-level transaction, and no subtransaction is missed.
 */
void
ra_part_xact(XactEvent event)
{
	const char *gid = pending_gid;

	pending_gid = NULL;
	if (gid != NULL && event == XACT_EVENT_PRE_PREPARE)
		ra_part_note(gid, pending_participants);
}

/* If PREPARE TRANSACTION names a branch of this cluster, keep its note for ra_part_xact() */
static void
note_branch(const char *branch, const char *query)
{
	RaGid		gid;
	char		name[RA_GID_SIZE];

	pending_gid = NULL;
	if (!ra_gid_parse(branch, strlen(branch), &gid) || gid.branch == 0 ||
		strcmp(gid.cluster, ra_cluster_name) != 0)
		return;

	/* this server may have become passive since the coordinator's greeting */
	ra_refuse_passive();
	gid.branch = 0;
	if (!ra_gid_format(&gid, name))
		return;
	pending_participants = MemoryContextStrdup(TopTransactionContext,
											   participants_in(query, branch));
	pending_gid = MemoryContextStrdup(TopTransactionContext, name);
}

/* Record a later list of participants, but only from a role that could also finish the branch */
static void
note_later(const char *told)
{
	size_t		len = strcspn(told, " ");
	char	   *name = pnstrdup(told, len);
	RaGid		gid;

	if (told[len] != ' ' || !ra_gid_parse(told, len, &gid) || gid.branch != 0 ||
		strcmp(gid.cluster, ra_cluster_name) != 0 ||
		query_text("SELECT x.gid FROM pg_catalog.pg_prepared_xacts x"
				   " WHERE x.database OPERATOR(pg_catalog.=) pg_catalog.current_database()"
				   "   AND pg_catalog.starts_with(x.gid, pg_catalog.concat($1, ':'))"
				   "   AND pg_catalog.pg_has_role(x.owner, 'MEMBER')", name) == NULL)
		return;
	told += len + 1;
	told = pnstrdup(told, Min(strcspn(told, "\r\n"), TOLD_MAX));
	write_note("global_part_later", name, CStringGetTextDatum(told), GetCurrentTimestamp());
	ForceSyncCommit();
}

/* Run a query with one text parameter, and return its first value or NULL */
static char *
query_text(const char *sql, const char *param)
{
	MemoryContext cxt = CurrentMemoryContext;
	Oid			type = TEXTOID;
	Datum		value = CStringGetTextDatum(param);
	char	   *text = NULL;

	SPI_connect();
	PushActiveSnapshot(GetTransactionSnapshot());
	if (SPI_execute_with_args(sql, 1, &type, &value, NULL, true, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not look for the parts of a global transaction");
	if (SPI_processed > 0)
		text = SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1);
	if (text != NULL)
		text = MemoryContextStrdup(cxt, text);
	PopActiveSnapshot();
	SPI_finish();
	return text;
}

char *
ra_part_name(void)
{
	return psprintf("%s/%u", ra_node_name, MyDatabaseId);
}

void
ra_part_note(const char *gid, const char *participants)
{
	TimestampTz now = GetCurrentTimestamp();
	TransactionId *children;
	int			n = xactGetCommittedChildren(&children);

	write_note("global_part", gid, CStringGetTextDatum(participants), now);
	if (n > 0)
	{
		Datum	   *xids = palloc(n * sizeof(Datum));
		ArrayType  *array;

		for (int i = 0; i < n; i++)
			xids[i] = TransactionIdGetDatum(children[i]);
		array = construct_array(xids, n, XIDOID, sizeof(TransactionId), true, TYPALIGN_INT);
		write_note("global_part_subxids", gid, PointerGetDatum(array), now);
	}
}

/*
 * Insert a note like a catalog row: the role needs no privilege, and READ ONLY mode is no obstacle
 */
static void
write_note(const char *table, const char *gid, Datum content, TimestampTz at)
{
	Oid			relid = ra_extension_relid(table);
	Relation	rel;
	Datum		values[PART_COLUMNS];
	bool		nulls[PART_COLUMNS] = {false};

	if (!OidIsValid(relid))
		return;					/* this database does not have the extension */

	/* a long list may be stored out of line, which requires an active snapshot */
	PushActiveSnapshot(GetTransactionSnapshot());
	rel = table_open(relid, RowExclusiveLock);
	values[0] = CStringGetTextDatum(gid);
	values[1] = content;
	values[2] = TimestampTzGetDatum(at);
	CatalogTupleInsert(rel, heap_form_tuple(RelationGetDescr(rel), values, nulls));

	/* release the lock, so that a branch that stays prepared does not block DROP EXTENSION */
	table_close(rel, RowExclusiveLock);
	PopActiveSnapshot();
}

/* Extract the participants from the comment after PREPARE TRANSACTION; "" if there is none */
static char *
participants_in(const char *query, const char *branch)
{
	const char *comment = query ? strstr(query, branch) : NULL;

	if (comment == NULL)
		return pstrdup("");
	comment += strlen(branch);
	if (strncmp(comment, "'" RA_PART_COMMENT, 1 + strlen(RA_PART_COMMENT)) != 0)
		return pstrdup("");
	comment += 1 + strlen(RA_PART_COMMENT);
	return pnstrdup(comment, strcspn(comment, "\r\n"));
}

void
ra_part_run_noted(void)
{
	Oid			types[4] = {INT8OID, OIDOID, INT8OID, TIMESTAMPTZOID};
	Datum		values[4];
	char		nulls[5] = "    ";
	TimestampTz last = GetLatestXTime();	/* last replayed commit, or 0 */
	TimeLineID	replayed = 0;

	/*
	 * If the promotion happened in an earlier run, recovery has replayed the current timeline.  Its
	 * last commit may then be later than the promotion, so ignore it.
	 */
	(void) GetXLogReplayRecPtr(&replayed);
	if (replayed == GetWALInsertionTimeLine())
		last = 0;
	values[0] = Int64GetDatum((int64) ra_global_state->epoch);
	values[1] = ObjectIdGetDatum(MyDatabaseId);
	values[2] = Int64GetDatum((int64) GetWALInsertionTimeLine());
	values[3] = TimestampTzGetDatum(last);
	if (last == 0)
		nulls[3] = 'n';
	if (SPI_execute_with_args("SELECT risk_alert_internal._note_promotion($1, $2, $3, $4)",
							  4, types, values, nulls, false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not compare timelines");
}

int
ra_part_compare(bool *silent)
{
	SPITupleTable *rows;
	uint64		n;
	uint64		i;

	SPI_connect();
	PushActiveSnapshot(GetTransactionSnapshot());
	if (SPI_execute("SELECT c.node, pg_catalog.to_json(c.since) #>> '{}',"
					"       extract(epoch FROM pg_catalog.now() - c.again_after)"
					"  FROM risk_alert.global_comparison c ORDER BY c.node",
					true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read risk_alert.global_comparison");
	rows = SPI_tuptable;
	n = SPI_processed;
	for (i = 0; i < n; i++)
	{
		char	   *node = SPI_getvalue(rows->vals[i], rows->tupdesc, 1);
		char	   *since = SPI_getvalue(rows->vals[i], rows->tupdesc, 2);

		if (node[0] == '\0')
			continue;			/* the registers */
		if (since != NULL)
			compare_with(node, since, silent);
		else
			begin_second_pass(node, SPI_getvalue(rows->vals[i], rows->tupdesc, 3), silent);
	}
	PopActiveSnapshot();
	SPI_finish();
	return (int) n;
}

/* Start the second comparison (step 3), unless the node still has a branch prepared "seconds_ago" or earlier */
static void
begin_second_pass(const char *node, const char *seconds_ago, bool *silent)
{
	Oid			type = TEXTOID;
	Datum		value = CStringGetTextDatum(node);
	char	   *branches = NULL;
	char	   *reason;

	if (seconds_ago[0] == '-')
		return;
	if (ra_node_server(node, true) != NULL &&
		!ra_ask_node(node, "SELECT pg_catalog.string_agg(x.gid, ' ')"
					 "  FROM pg_catalog.pg_prepared_xacts x"
					 " WHERE x.database OPERATOR(pg_catalog.=) pg_catalog.current_database()"
					 "   AND pg_catalog.age(pg_catalog.now(), x.prepared)"
					 "       OPERATOR(pg_catalog.>=) $1::pg_catalog.interval",
					 psprintf("%s seconds", seconds_ago), RA_PART_ASK_MS, &branches, 1, &reason))
	{
		*silent = true;
		return;
	}
	for (const char *name = branches; name != NULL && *name != '\0'; name += strspn(name, " "))
	{
		size_t		len = strcspn(name, " ");
		RaGid		gid;

		if (ra_gid_parse(name, len, &gid) && gid.branch != 0 &&
			strcmp(gid.cluster, ra_cluster_name) == 0)
			return;
		name += len;
	}
	if (SPI_execute_with_args("UPDATE risk_alert.global_comparison c"
							  " SET since = c.again_since, again_since = NULL WHERE c.node = $1",
							  1, &type, &value, NULL, false, 0) != SPI_OK_UPDATE)
		elog(ERROR, "could not compare with node \"%s\"", node);
}

static void
compare_with(const char *node, const char *since, bool *silent)
{
	Oid			types[3] = {TEXTOID, TEXTOID, TEXTOID};
	Datum		values[3] = {CStringGetTextDatum(node), (Datum) 0, (Datum) 0};
	char		nulls[4] = " nn";
	char	   *answers[3] = {NULL};

	/* a node whose foreign server was dropped cannot be asked */
	if (ra_node_server(node, true) != NULL)
	{
		if (!ask_for_parts(node, since, answers))
		{
			*silent = true;
			return;
		}
		if (answers[0])
		{
			values[1] = CStringGetTextDatum(answers[0]);
			nulls[1] = ' ';
		}
		if (answers[1])
		{
			values[2] = CStringGetTextDatum(answers[1]);
			nulls[2] = ' ';
		}
		if (answers[2])
			note_gap(node, answers[2]);
	}
	if (SPI_execute_with_args("SELECT risk_alert_internal._compare_parts($1, $2::pg_catalog.jsonb,"
							  " $3::pg_catalog.timestamptz)",
							  3, types, values, nulls, false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not compare with node \"%s\"", node);
}

/*
 * Record in global_gap the part of the compared period for which the node may have deleted its notes.  "retention"
 * is that node's decision_retention, in seconds.
 */
static void
note_gap(const char *node, const char *retention)
{
	Oid			types[2] = {TEXTOID, TIMESTAMPTZOID};
	TimestampTz remembered = GetCurrentTimestamp() - atoi(retention) * USECS_PER_SEC;
	Datum		values[2] = {CStringGetTextDatum(node), TimestampTzGetDatum(remembered)};

	if (SPI_execute_with_args("INSERT INTO risk_alert.global_gap (since, until)"
							  " SELECT c.since, LEAST($2, c.again_after)"
							  "   FROM risk_alert.global_comparison c"
							  "  WHERE c.node = $1 AND c.since < LEAST($2, c.again_after)",
							  2, types, values, NULL, false, 0) != SPI_OK_INSERT)
		elog(ERROR, "could not write risk_alert.global_gap");
}

/*
 * The greeting has verified the node's identity, but accepts standbys and unnamed servers.  These return no row
 * here, and count as having the extension, since they prove nothing about the node.
 */
bool
ra_part_ask_installed(const char *node, bool *installed, char **reason)
{
	char	   *answer;

	if (!ra_ask_node(node, "SELECT EXISTS (SELECT FROM pg_catalog.pg_extension e"
					 "  WHERE e.extname OPERATOR(pg_catalog.=) $1)"
					 " WHERE NOT pg_catalog.pg_is_in_recovery()"
					 "   AND pg_catalog.current_setting('risk_alert.node_name', true)"
					 "       OPERATOR(pg_catalog.<>) ''",
					 RA_EXTENSION, RA_PART_ASK_MS, &answer, 1, reason))
		return false;
	*installed = answer == NULL || strcmp(answer, "f") != 0;
	return true;
}

/* Set answers[] to "parts" and "next" of a node's _parts_with(), and its retention; false if it does not answer */
static bool
ask_for_parts(const char *node, const char *since, char **answers)
{
	bool		installed;
	char	   *reason;

	if (!ra_part_ask_installed(node, &installed, &reason))
		return false;
	if (!installed)
		return true;
	return ra_ask_node(node, "SELECT p.parts, p.next, (" RA_PART_RETENTION_QUERY ")"
					   "  FROM risk_alert_internal._parts_with(pg_catalog.split_part($1, ' ', 1),"
					   "         pg_catalog.split_part($1, ' ', 2)::pg_catalog.timestamptz) p"
					   " WHERE NOT pg_catalog.pg_is_in_recovery()",
					   psprintf("%s %s", ra_part_name(), since), RA_PART_ASK_MS, answers, 3,
					   &reason);
}

/*
 * All foreign servers are asked, since the list of participants may be incomplete.  Concluding that
 * no part has committed takes an answer from every participant, or from every server if there is no
 * list.
 */
bool
ra_part_committed(const char *gid, char **why)
{
	TimestampTz prepared = ra_part_prepared_at(gid);
	int64		seconds = prepared != 0 ? (GetCurrentTimestamp() - prepared) / USECS_PER_SEC
		: ra_decision_retention;
	char	   *param = psprintf("%s " INT64_FORMAT, gid, seconds + CLOCKS_APART);
	List	   *answered = list_make1(ra_part_name());
	List	   *participants;
	const char *silent = NULL;
	bool		forgotten = false;
	ListCell   *lc;

	*why = NULL;
	if (strcmp(query_text(COMMITTED_QUERY, param), "t") == 0)
		return true;
	foreach(lc, ra_node_names())
	{
		char	   *answers[3];

		if (strcmp(lfirst(lc), ra_node_name) == 0)
			continue;
		if (!ask_committed(lfirst(lc), param, answers))
			silent = lfirst(lc);
		else if (answers[0] && strcmp(answers[0], "t") == 0)
			return true;
		else if (answers[1])
		{
			answered = lappend(answered, answers[1]);
			forgotten |= ra_part_may_be_forgotten(gid, answers[2]);
		}
	}

	participants = prepared != 0 ? ra_part_participants(gid) : NIL;
	if (participants != NIL)
		silent = NULL;
	foreach(lc, participants)
	{
		if (!ra_part_is_among(answered, lfirst(lc)))
			silent = pnstrdup(lfirst(lc), strcspn(lfirst(lc), "/"));
	}
	if (silent != NULL)
		*why = psprintf("Node \"%s\" can't be asked whether it has committed its part.", silent);
	else if (forgotten)
		*why = pstrdup("Other nodes may have committed their parts, and forgotten it.");
	return false;
}

/*
 * Ask a node for three answers: whether it has committed its part, its part name, and its decision_retention.
 * Returns false if there is no answer.  A node that was slow to fail is skipped for a while, since there may be
 * many branches to ask about.
 */
static bool
ask_committed(const char *node, const char *param, char **answers)
{
	static List *hanging = NIL;
	static uint64 hanging_until = 0;
	uint64		began = ra_boottime();
	char	   *reason;

	if (began > hanging_until)
	{
		list_free_deep(hanging);
		hanging = NIL;
	}
	if (ra_part_is_among(hanging, node))
		return false;
	if (ra_ask_node(node,
					COMMITTED_QUERY ", (" RA_PART_NAME_QUERY "), (" RA_PART_RETENTION_QUERY ")"
					" WHERE NOT pg_catalog.pg_is_in_recovery()",
					param, RA_RECOVERY_ASK_MS, answers, 3, &reason))
		return true;
	if (ra_boottime() - began >= HANGING_NS)
	{
		MemoryContext old = MemoryContextSwitchTo(TopMemoryContext);

		hanging = lappend(hanging, pstrdup(node));
		hanging_until = ra_boottime() + LEFT_ALONE_NS;
		MemoryContextSwitchTo(old);
	}
	return false;
}

List *
ra_part_participants(const char *gid)
{
	char	   *told = noted_participants(gid);
	List	   *names = NIL;
	Oid			userid;
	int			sec;
	char	   *later;

	/* read global_part_later as a superuser, since the caller has no privileges on it */
	GetUserIdAndSecContext(&userid, &sec);
	SetUserIdAndSecContext(BOOTSTRAP_SUPERUSERID, sec | SECURITY_LOCAL_USERID_CHANGE);
	later = query_text("SELECT l.participants FROM risk_alert.global_part_later l"
					   " WHERE l.gid OPERATOR(pg_catalog.=) $1", gid);
	SetUserIdAndSecContext(userid, sec);
	if (told != NULL)
		(void) SplitGUCList(later != NULL ? later : told, ',', &names);
	return names;
}

/*
 * Return the participants in the prepared branch's own note.  The note is uncommitted, so this
 * needs a dirty snapshot.  It was written just before the branch was prepared, so the scan runs
 * backward from that time.
 */
static char *
noted_participants(const char *gid)
{
	TimestampTz prepared = ra_part_prepared_at(gid);
	Relation	rel = table_open(ra_extension_relid("global_part"), AccessShareLock);
	Relation	index = index_open(ra_extension_relid("global_part_prepared_at"), AccessShareLock);
	SnapshotData dirty;
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	note;
	char	   *names = NULL;
	bool		isnull;

	InitDirtySnapshot(dirty);
	ScanKeyInit(&key, NOTE_PREPARED_AT, BTLessEqualStrategyNumber, F_TIMESTAMPTZ_LE,
				TimestampTzGetDatum(prepared + USECS_PER_SEC));
	scan = systable_beginscan_ordered(rel, index, &dirty, 1, &key);
	while (names == NULL && (note = systable_getnext_ordered(scan, BackwardScanDirection)) != NULL)
	{
		TupleDesc	desc = RelationGetDescr(rel);
		char	   *name = TextDatumGetCString(heap_getattr(note, 1, desc, &isnull));

		CHECK_FOR_INTERRUPTS();
		if (strcmp(name, gid) == 0)
			names = TextDatumGetCString(heap_getattr(note, 2, desc, &isnull));
		pfree(name);
	}
	systable_endscan_ordered(scan);
	index_close(index, AccessShareLock);
	table_close(rel, AccessShareLock);
	return names;
}

bool
ra_part_is_among(const List *names, const char *name)
{
	ListCell   *lc;

	foreach(lc, names)
	{
		if (strcmp(lfirst(lc), name) == 0)
			return true;
	}
	return false;
}

/* Uses a safety margin of 10% of the retention, as registers do */
bool
ra_part_may_be_forgotten(const char *gid, const char *retention)
{
	int64		seconds = retention ? Min(strtoi64(retention, NULL, 10), ra_decision_retention) : 0;
	TimestampTz prepared = ra_part_prepared_at(gid);

	return prepared != 0 && GetCurrentTimestamp() - prepared > seconds * USECS_PER_SEC / 10 * 9;
}

TimestampTz
ra_part_prepared_at(const char *gid)
{
	Oid			type = TEXTOID;
	Datum		value = CStringGetTextDatum(psprintf("%s:", gid));
	bool		isnull;
	TimestampTz prepared;

	SPI_connect();
	PushActiveSnapshot(GetTransactionSnapshot());
	if (SPI_execute_with_args("SELECT pg_catalog.min(x.prepared)"
							  "  FROM pg_catalog.pg_prepared_xacts x"
							  " WHERE x.database OPERATOR(pg_catalog.=)"
							  "       pg_catalog.current_database()"
							  "   AND pg_catalog.starts_with(x.gid, $1)",
							  1, &type, &value, NULL, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not list prepared transactions");
	prepared = DatumGetTimestampTz(SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1,
												 &isnull));
	PopActiveSnapshot();
	SPI_finish();
	return isnull ? 0 : prepared;
}

#define EXPIRED(table) \
	" FROM risk_alert." table " p" \
	" WHERE p.prepared_at < now() - current_setting('risk_alert.decision_retention')::interval"

/* Notes are kept while a comparison with other nodes is pending */
#define DELETE_EXPIRED(table) \
	"DELETE FROM risk_alert." table " WHERE ctid = ANY (ARRAY(SELECT p.ctid" EXPIRED(table) \
	"   AND NOT EXISTS (SELECT FROM risk_alert.global_comparison)" \
	" ORDER BY p.prepared_at LIMIT " CppAsString2(EXPIRED_AT_ONCE) "))"

bool
ra_part_expire(void)
{
	uint64		removed;

	SPI_connect();
	PushActiveSnapshot(GetTransactionSnapshot());
	if (SPI_execute(DELETE_EXPIRED("global_part"), false, 0) != SPI_OK_DELETE)
		elog(ERROR, "could not delete from risk_alert.global_part");
	removed = SPI_processed;
	if (SPI_execute(DELETE_EXPIRED("global_part_later"), false, 0) != SPI_OK_DELETE)
		elog(ERROR, "could not delete from risk_alert.global_part_later");
	removed = Max(removed, SPI_processed);
	if (SPI_execute(DELETE_EXPIRED("global_part_subxids"), false, 0) != SPI_OK_DELETE)
		elog(ERROR, "could not delete from risk_alert.global_part_subxids");
	removed = Max(removed, SPI_processed);
	PopActiveSnapshot();
	SPI_finish();
	return removed == EXPIRED_AT_ONCE;
}

bool
ra_part_anything_to_do(void)
{
	if (SPI_execute("(SELECT FROM risk_alert.global_comparison LIMIT 1) UNION ALL"
					" (SELECT" EXPIRED("global_part") " LIMIT 1) UNION ALL"
					" (SELECT" EXPIRED("global_part_later") " LIMIT 1)",
					true, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not look for parts of global transactions");
	return SPI_processed > 0;
}
