/*
 * byhand.c
 *	  Heuristic decisions: global transactions that an operator has resolved "by hand".
 *
 * If a register is permanently unreachable, operators finish the branches on each node with
 * resolve_global().  They may decide differently on different nodes, or the register may come back with
 * the opposite decision.  Therefore:
 *	1. before a node follows its operator, it asks the other nodes what they have done;
 *	2. the decision is recorded in table global_by_hand;
 *	3. recovery sends the decision to all other nodes, and each of them asks the register for the decision that it
 *	   holds.
 *
 * Every node that can know of a contradiction then has all the facts in global_by_hand, where check_setup() finds
 * them.  Unreachable nodes and registers are retried, but only for as long as registers remember transactions.
 *
 * A branch stays finished if the operator's transaction rolls back, so the record must survive too.
 * A background worker therefore commits the record first.  If that fails, the operator's
 * transaction writes it: resolve_global() is for emergencies, and must not depend on a free worker slot.
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "storage/dsm.h"
#include "tcop/tcopprot.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

#include "base/guc.h"
#include "cluster/decision/register.h"
#include "cluster/lock/locktable.h"
#include "cluster/net/options.h"
#include "cluster/node/ask.h"
#include "cluster/recovery/byhand.h"
#include "cluster/recovery/part.h"
#include "cluster/recovery/recovery.h"
#include "core/gid.h"
#include "runtime/process.h"

/* a register that fails to answer after this many nanoseconds is skipped for the rest of the round */
#define MUTE_NS UINT64CONST(1000000000)

/* SQL fragments that select the decisions still to be compared */
#define YOUNG "h.decided_at > now() - current_setting('risk_alert.register_retention')::interval"
#define OWN "h.node = current_setting('risk_alert.node_name')"
#define OTHERS \
	" (SELECT s.srvname::text AS name FROM pg_foreign_server s" \
	"    JOIN pg_foreign_data_wrapper w ON w.oid = s.srvfdw" \
	"   WHERE w.fdwname = '" RA_NODE_FDW "'" \
	"     AND s.srvname <> current_setting('risk_alert.node_name'))"

/*
 * Asks a node for its prepared branch of a transaction, the outcome of a finished branch, its part
 * name, and its decision_retention.  Prepared branches are checked first, so that a branch that
 * commits concurrently is not missed.
 */
#define FATE_QUERY \
	"SELECT (SELECT pg_catalog.min(x.gid) FROM pg_catalog.pg_prepared_xacts x" \
	"         WHERE x.database OPERATOR(pg_catalog.=) pg_catalog.current_database()" \
	"           AND pg_catalog.starts_with(x.gid, pg_catalog.concat($1::pg_catalog.text, ':')))," \
	"       risk_alert_internal._branch_fate($1), (" RA_PART_NAME_QUERY ")," \
	"       (" RA_PART_RETENTION_QUERY ")"

/* A decision to be recorded in global_by_hand */
typedef struct Note
{
	Oid			database;
	char		gid[RA_GID_SIZE];
	bool		commit;
	char		role[NAMEDATALEN];
	char		register_says[8];	/* the register's decision; empty if not known */
	bool		written;		/* true if the worker has committed the record; read after it exits */
} Note;

static void report_contradiction(const char *gid, const RaWish *wish, const char *node);
static bool write_note_in_worker(const Note *note);
static void write_note(const Note *note);
static int	tell_others(void);
static int	ask_registers(void);

RaWish
ra_wish(text *decision)
{
	RaWish		wish = {0};
	const char *word;
	char	   *given;

	if (decision == NULL)
		return wish;
	word = given = text_to_cstring(decision);
	wish.given = true;
	if (strncmp(word, "force ", 6) == 0)
	{
		wish.force = true;
		word += 6;
	}
	wish.commit = strcmp(word, "commit") == 0;
	if (!wish.commit && strcmp(word, "abort") != 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("decision must be \"commit\" or \"abort\", not \"%s\"", given),
				 errhint("\"force commit\" and \"force abort\" do so against what other nodes "
						 "have done.")));
	return wish;
}

void
ra_by_hand_check(const char *gid, const RaWish *wish)
{
	const char *otherwise = wish->commit ? "abort" : "commit";
	List	   *parts = wish->commit ? ra_part_participants(gid) : NIL;
	const char *without = NULL;	/* a node whose part is neither prepared nor committed */
	bool		committed = false;
	StringInfoData unasked;
	ListCell   *lc;

	initStringInfo(&unasked);
	foreach(lc, ra_node_names())
	{
		const char *node = lfirst(lc);
		char	   *answers[4];
		char	   *reason;

		if (strcmp(node, ra_node_name) == 0)
			continue;
		if (!ra_ask_node(node, FATE_QUERY, gid, RA_RECOVERY_ASK_MS, answers, 4, &reason))
			appendStringInfo(&unasked, "%sNode \"%s\": %s.", unasked.len > 0 ? " " : "", node, reason);
		else if (answers[1] && strcmp(answers[1], otherwise) == 0)
			report_contradiction(gid, wish, node);
		else if (answers[1])
			committed = true;
		else if (answers[0] == NULL && answers[2] && ra_part_is_among(parts, answers[2]) &&
				 !ra_part_may_be_forgotten(gid, answers[3]))
			without = node;
	}

	/* a node without its part has rolled it back, unless another has committed: then a failover lost the part */
	if (without && !committed)
		report_contradiction(gid, wish, without);
	if (unasked.len > 0)
		ereport(WARNING,
				(errcode(ERRCODE_WARNING),
				 errmsg("not all nodes could be asked what they have done in global transaction \"%s\"", gid),
				 errdetail_internal("%s", unasked.data)));
}

/* Report that a node has done the opposite of the requested decision */
static void
report_contradiction(const char *gid, const RaWish *wish, const char *node)
{
	ereport(wish->force ? WARNING : ERROR,
			(errcode(wish->force ? ERRCODE_WARNING : ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("node \"%s\" has %s its part of global transaction \"%s\"", node,
					wish->commit ? "rolled back" : "committed", gid),
			 wish->force ? 0 :
			 errhint("Do the same here: SELECT risk_alert.resolve_global('%s', '%s')", gid,
					 wish->commit ? "abort" : "commit")));
}

void
ra_by_hand_note(const char *gid, bool commit, const char *register_says)
{
	Note		note = {.database = MyDatabaseId,.commit = commit};

	strlcpy(note.gid, gid, sizeof(note.gid));
	strlcpy(note.role, GetUserNameFromId(GetSessionUserId(), false), sizeof(note.role));
	if (register_says)
		strlcpy(note.register_says, register_says, sizeof(note.register_says));
	if (write_note_in_worker(&note))
		return;
	write_note(&note);
	ereport(WARNING,
			(errcode(ERRCODE_WARNING),
			 errmsg("the decision on \"%s\" is recorded only if this transaction commits", gid),
			 errdetail("No background worker was free, or it could not write the record.")));
}

/* Have a background worker write the record; return true if the worker committed it */
static bool
write_note_in_worker(const Note *note)
{
	dsm_segment *segment = dsm_create(sizeof(Note), DSM_CREATE_NULL_IF_MAXSEGMENTS);
	BackgroundWorker worker;
	BackgroundWorkerHandle *handle;
	Note	   *shared;
	bool		written;

	if (segment == NULL)
		return false;
	shared = dsm_segment_address(segment);
	*shared = *note;

	worker = ra_describe_process("risk_alert decision", "ra_by_hand_main", InvalidOid);
	worker.bgw_start_time = BgWorkerStart_ConsistentState;
	worker.bgw_main_arg = UInt32GetDatum(dsm_segment_handle(segment));
	worker.bgw_notify_pid = MyProcPid;
	written = RegisterDynamicBackgroundWorker(&worker, &handle) &&
		WaitForBackgroundWorkerShutdown(handle) == BGWH_STOPPED && shared->written;
	dsm_detach(segment);
	return written;
}

void
ra_by_hand_main(Datum main_arg)
{
	dsm_segment *segment;
	Note	   *note;

	pqsignal(SIGTERM, die);
	BackgroundWorkerUnblockSignals();
	segment = dsm_attach(DatumGetUInt32(main_arg));
	if (segment == NULL)
		return;					/* the operator has given up */
	note = dsm_segment_address(segment);

	ra_process_connect(note->database, "risk_alert decision");

	/* the operator's session waits for us and may hold a lock that we need; that deadlock would go undetected */
	SetConfigOption("lock_timeout", "1s", PGC_SUSET, PGC_S_OVERRIDE);

	/* no need to wait for standbys: finishing the branch does wait, and its WAL record comes after ours */
	SetConfigOption("synchronous_commit", "local", PGC_SUSET, PGC_S_OVERRIDE);

	SetCurrentStatementStartTimestamp();
	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	write_note(note);
	PopActiveSnapshot();
	CommitTransactionCommand();
	note->written = true;
}

static void
write_note(const Note *note)
{
	Oid			types[5] = {TEXTOID, TEXTOID, TEXTOID, TEXTOID, TEXTOID};
	Datum		values[5];

	values[0] = CStringGetTextDatum(note->gid);
	values[1] = CStringGetTextDatum(ra_node_name);
	values[2] = CStringGetTextDatum(note->commit ? "commit" : "abort");
	values[3] = CStringGetTextDatum(note->role);
	values[4] = CStringGetTextDatum(note->register_says);
	SPI_connect();
	if (SPI_execute_with_args("INSERT INTO risk_alert.global_by_hand AS h"
							  " (gid, node, decision, decided_by, register)"
							  " VALUES ($1, $2, $3, $4, NULLIF($5, ''))"
							  " ON CONFLICT (gid, node) DO UPDATE SET decision = excluded.decision,"
							  "  decided_by = excluded.decided_by, decided_at = excluded.decided_at,"
							  "  register = excluded.register, told = '{}'",
							  5, types, values, NULL, false, 0) != SPI_OK_INSERT)
		elog(ERROR, "could not write risk_alert.global_by_hand");
	SPI_finish();
}

bool
ra_by_hand_left(void)
{
	if (SPI_execute("SELECT FROM risk_alert.global_by_hand h WHERE " YOUNG
					" AND (h.register IS NULL OR (" OWN " AND EXISTS"
					"  (SELECT FROM" OTHERS " o WHERE o.name <> ALL (h.told)))) LIMIT 1",
					true, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not read risk_alert.global_by_hand");
	return SPI_processed > 0;
}

int
ra_by_hand_compare(void)
{
	int			left;

	SPI_connect();
	PushActiveSnapshot(GetTransactionSnapshot());
	left = tell_others() + ask_registers();
	PopActiveSnapshot();
	SPI_finish();
	return left;
}

/*
 * Send this node's decisions to the other nodes, and return how many deliveries are left.  Rows are
 * sorted by node, so that an unresponsive node is tried only once.
 */
static int
tell_others(void)
{
	SPITupleTable *rows;
	const char *silent = "";
	int			left = 0;
	uint64		n;
	uint64		i;

	if (SPI_execute("SELECT o.name, h.gid, row_to_json(h)::text"
					"  FROM risk_alert.global_by_hand h JOIN" OTHERS " o ON o.name <> ALL (h.told)"
					" WHERE " OWN " AND " YOUNG " ORDER BY o.name, h.decided_at",
					true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read risk_alert.global_by_hand");
	rows = SPI_tuptable;
	n = SPI_processed;
	for (i = 0; i < n; i++)
	{
		char	   *node = SPI_getvalue(rows->vals[i], rows->tupdesc, 1);
		Oid			types[2] = {TEXTOID, TEXTOID};
		Datum		values[2];
		char	   *answer;
		char	   *reason;

		if (strcmp(node, silent) == 0 ||
			!ra_ask_node(node, "SELECT risk_alert_internal._hear_by_hand($1)",
						 SPI_getvalue(rows->vals[i], rows->tupdesc, 3), RA_RECOVERY_ASK_MS,
						 &answer, 1, &reason))
		{
			silent = node;
			left++;
			continue;
		}
		values[0] = CStringGetTextDatum(node);
		values[1] = CStringGetTextDatum(SPI_getvalue(rows->vals[i], rows->tupdesc, 2));
		if (SPI_execute_with_args("UPDATE risk_alert.global_by_hand h SET told = h.told || $1"
								  " WHERE h.gid = $2 AND " OWN,
								  2, types, values, NULL, false, 0) != SPI_OK_UPDATE)
			elog(ERROR, "could not write risk_alert.global_by_hand");
	}
	return left;
}

/*
 * Read the registers' decisions, and return how many are still unknown.  This never proposes a
 * decision; only coordinators and recovery of prepared branches do.
 */
static int
ask_registers(void)
{
	SPITupleTable *rows;
	uint32		mute = 0;
	int			left = 0;
	uint64		n;
	uint64		i;

	if (SPI_execute("SELECT DISTINCT h.gid FROM risk_alert.global_by_hand h"
					" WHERE h.register IS NULL AND " YOUNG, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read risk_alert.global_by_hand");
	rows = SPI_tuptable;
	n = SPI_processed;
	for (i = 0; i < n; i++)
	{
		char	   *name = SPI_getvalue(rows->vals[i], rows->tupdesc, 1);
		Oid			types[2] = {TEXTOID, TEXTOID};
		Datum		values[2];
		uint64		began = ra_boottime();
		RaRuling	decision = RA_DECISION_UNKNOWN;
		RaRegisterKind kind;
		RaGid		gid;
		char	   *reason;

		if (ra_gid_parse(name, strlen(name), &gid) && ra_register_by_letter(gid.register_letter, &kind) &&
			(mute & (1u << kind)) == 0)
		{
			decision = ra_register(kind)->read(name, RA_RECOVERY_ASK_MS, &reason);
			if (decision == RA_DECISION_UNKNOWN && ra_boottime() - began >= MUTE_NS)
				mute |= 1u << kind;
		}
		if (decision != RA_DECISION_COMMIT && decision != RA_DECISION_ABORT)
		{
			left++;
			continue;
		}
		values[0] = CStringGetTextDatum(decision == RA_DECISION_COMMIT ? "commit" : "abort");
		values[1] = CStringGetTextDatum(name);
		if (SPI_execute_with_args("UPDATE risk_alert.global_by_hand h SET register = $1 WHERE h.gid = $2",
								  2, types, values, NULL, false, 0) != SPI_OK_UPDATE)
			elog(ERROR, "could not write risk_alert.global_by_hand");
	}
	return left;
}
