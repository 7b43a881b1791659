/*
 * decision_rows.c
 *	  Cleans up the decision rows of register "local", as part of recovery.
 *
 * A row of global_commit is needed while a branch of its transaction is prepared on any node, and for
 * decision_retention after that.  Finished transactions are stored as ranges of numbers.  The queries need not
 * qualify built-in names, since recovery has only pg_catalog in its search_path.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/snapmgr.h"

#include "base/guc.h"
#include "cluster/decision/decision_rows.h"
#include "cluster/decision/forget.h"
#include "cluster/lock/locktable.h"
#include "cluster/twophase/globalstate.h"

#define GAPS_AFTER 5000			/* ms until a missing row number counts as a gap; see ra_decision_rows_close_gaps() */
#define SWEPT_AT_ONCE 10000		/* maximum number of decision rows in one sweep */

/* A list of decision rows, identified by epoch and number */
typedef struct Decisions
{
	Datum	   *epochs;
	Datum	   *numbers;
	int			n;
} Decisions;

static void
decisions_init(Decisions *d, int max)
{
	d->epochs = palloc(Max(max, 1) * sizeof(Datum));
	d->numbers = palloc(Max(max, 1) * sizeof(Datum));
	d->n = 0;
}

static void
decisions_add(Decisions *d, int64 epoch, int64 number)
{
	d->epochs[d->n] = Int64GetDatum(epoch);
	d->numbers[d->n++] = Int64GetDatum(number);
}

static Datum
int8_array(Datum *elements, int n)
{
	return PointerGetDatum(construct_array(elements, n, INT8OID, sizeof(int64), FLOAT8PASSBYVAL,
										   TYPALIGN_DOUBLE));
}

/*
 * Record transactions as finished.  Thousands of them collapse into a few ranges, so their rows
 * need not be updated or looked up.
 */
static void
mark_finished(const Decisions *d)
{
	Oid			types[2] = {INT8ARRAYOID, INT8ARRAYOID};
	Datum		values[2];

	if (d->n == 0)
		return;
	values[0] = int8_array(d->epochs, d->n);
	values[1] = int8_array(d->numbers, d->n);
	SPI_connect();
	PushActiveSnapshot(GetTransactionSnapshot());
	if (SPI_execute_with_args("WITH told AS ("
							  "  SELECT d.epoch, range_agg(int8range(d.number, d.number, '[]'))"
							  "    AS numbers"
							  "    FROM ROWS FROM (unnest($1), unnest($2)) AS d (epoch, number)"
							  "      GROUP BY d.epoch),"
							  " noted AS ("
							  "  INSERT INTO risk_alert.global_finished"
							  "    (epoch, numbers, finished_at)"
							  "  SELECT t.epoch, t.numbers, clock_timestamp() FROM told t)"
							  " INSERT INTO risk_alert.global_over AS o (epoch, numbers)"
							  "   SELECT t.epoch, t.numbers FROM told t"
							  "     ON CONFLICT (epoch) DO UPDATE"
							  "       SET numbers = o.numbers + excluded.numbers",
							  2, types, values, NULL, false, 0) != SPI_OK_INSERT)
		elog(ERROR, "could not write risk_alert.global_finished");
	PopActiveSnapshot();
	SPI_finish();
}

/* Mark as finished the transactions that this database's coordinators have reported */
void
ra_decision_rows_done(void)
{
	RaGlobalState *state = ra_global_state;
	Decisions	done;
	int			kept = 0;
	int			i;

	decisions_init(&done, RA_DONE_MAX);
	LWLockAcquire(state->lock, LW_EXCLUSIVE);
	for (i = 0; i < state->ndone; i++)
	{
		if (state->done[i].dboid == MyDatabaseId)
			decisions_add(&done, state->epoch, (int64) state->done[i].number);
		else
			state->done[kept++] = state->done[i];
	}
	state->ndone = kept;
	LWLockRelease(state->lock);
	mark_finished(&done);
}

#define OLD_FINISHED \
	" FROM risk_alert.global_finished x WHERE x.finished_at <" \
	"   (now() - current_setting('risk_alert.decision_retention')::interval)"

/*
 * Delete the decision rows that the oldest expired row of global_finished lists.  The same statement advances
 * global_epoch.removed_to, so a reader that misses a row also sees that it may have been removed.  Returns true if
 * more rows have expired.
 */
bool
ra_decision_rows_expire(void)
{
	bool		more;

	SPI_connect();
	PushActiveSnapshot(GetTransactionSnapshot());
	if (SPI_execute("WITH old AS ("
					"  DELETE FROM risk_alert.global_finished f WHERE f.ctid = ANY (ARRAY("
					"    SELECT x.ctid" OLD_FINISHED " ORDER BY x.finished_at LIMIT 1))"
					"  RETURNING f.epoch, f.numbers),"
					" gone AS ("
					"  DELETE FROM risk_alert.global_commit c WHERE c.ctid = ANY (ARRAY("
					"    SELECT n.ctid FROM old o CROSS JOIN LATERAL unnest(o.numbers)"
					"      AS g (numbers)"
					"     CROSS JOIN LATERAL (SELECT n.ctid FROM risk_alert.global_commit n"
					"       WHERE n.epoch = o.epoch AND n.number >= lower(g.numbers)"
					"         AND n.number < upper(g.numbers) OFFSET 0) n))"
					"  RETURNING c.epoch, c.number)"
					" UPDATE risk_alert.global_epoch e SET removed_to = g.number"
					"   FROM (SELECT epoch, max(number) AS number FROM gone GROUP BY epoch) g"
					"  WHERE g.epoch = e.epoch AND g.number > e.removed_to",
					false, 0) != SPI_OK_UPDATE ||
		SPI_execute("SELECT" OLD_FINISHED " LIMIT 1", false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not delete from risk_alert.global_commit");
	more = SPI_processed > 0;
	PopActiveSnapshot();
	SPI_finish();
	return more;
}

/*
 * Mark as finished the rows left by crashes or unreachable participants, if no participant has a
 * prepared branch any more.  All branches were prepared before the row was written, so none can
 * appear later.  Rows younger than recovery_interval are skipped, because their coordinator will
 * most likely report them.  Returns the number of examined rows that are still unfinished.
 */
int
ra_decision_rows_sweep(void)
{
	typedef struct Participant
	{
		char	   *node;
		char	   *prepared;
	} Participant;
	List	   *participants = NIL;
	char	   *ours = psprintf("ra:%s:%s:", ra_cluster_name, ra_node_name);
	Oid			types[1] = {FLOAT8OID};
	Datum		values[1] = {Float8GetDatum(ra_recovery_interval / 1000.0)};
	Decisions	finished;
	uint64		left = 0;
	uint64		n;
	uint64		i;
	SPITupleTable *rows;

	SPI_connect();
	PushActiveSnapshot(GetTransactionSnapshot());
	if (SPI_execute_with_args("SELECT c.gid, c.participants, c.epoch, c.number"
							  " FROM risk_alert_internal._global_unfinished c"
							  " WHERE NOT (now() - c.decided_at >= interval '0'"
							  "            AND now() - c.decided_at < make_interval(secs => $1))"
							  " LIMIT " CppAsString2(SWEPT_AT_ONCE),
							  1, types, values, NULL, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read risk_alert.global_commit");
	rows = SPI_tuptable;
	n = SPI_processed;
	decisions_init(&finished, (int) n);
	for (i = 0; i < n; i++)
	{
		char	   *gid = SPI_getvalue(rows->vals[i], rows->tupdesc, 1);
		char	   *names = SPI_getvalue(rows->vals[i], rows->tupdesc, 2);
		char	   *branch = psprintf("%s:", gid);
		bool		needed = false;
		bool		isnull;
		char	   *node;
		char	   *rest;

		for (node = strtok_r(names, ",", &rest); node && !needed; node = strtok_r(NULL, ",", &rest))
		{
			Participant *known = NULL;
			ListCell   *lc;

			foreach(lc, participants)
			{
				if (strcmp(((Participant *) lfirst(lc))->node, node) == 0)
					known = lfirst(lc);
			}
			if (known == NULL)
			{
				known = palloc(sizeof(Participant));
				known->node = node;
				known->prepared = ra_prepared_there(node, ours);
				participants = lappend(participants, known);
			}
			needed = known->prepared == NULL || strstr(known->prepared, branch) != NULL;
		}
		if (needed)
			left++;
		else
		{
			Datum		epoch = SPI_getbinval(rows->vals[i], rows->tupdesc, 3, &isnull);
			Datum		number = SPI_getbinval(rows->vals[i], rows->tupdesc, 4, &isnull);

			decisions_add(&finished, DatumGetInt64(epoch), DatumGetInt64(number));
		}
	}
	mark_finished(&finished);
	PopActiveSnapshot();
	SPI_finish();
	return (int) left;
}

/*
 * Add the transaction numbers that never had a decision row here to the finished ranges.  These numbers belong to
 * transactions of other databases, to those of other registers, and to aborted ones.
 *
 * Earlier server runs cannot add rows any more.  In the current run, a transaction may have its
 * number but no row yet.  It takes its advisory lock just after getting the number, so it should
 * hold the lock GAPS_AFTER later. (If it does not, the only harm is that recovery ignores its row.)
 * Locks are read before rows: a transaction that has released its lock has committed or never will.
 */
void
ra_decision_rows_close_gaps(void)
{
	static uint64 given_then = 0;	/* the latest number, at least GAPS_AFTER ago */
	static uint64 given = 0;	/* the latest number as of given_at */
	static uint64 given_at = 0;
	uint64		now = ra_boottime();
	Oid			types[3] = {INT8OID, INT8OID, INT8MULTIRANGEOID};
	Datum		values[3];
	bool		isnull;

	if (now - given_at >= GAPS_AFTER * UINT64CONST(1000000))
	{
		given_then = given;
		given = pg_atomic_read_u64(&ra_global_state->number);
		given_at = now;
	}
	SPI_connect();
	PushActiveSnapshot(GetTransactionSnapshot());
	values[0] = Int64GetDatum((int64) MyDatabaseId);
	if (SPI_execute_with_args("SELECT COALESCE(range_agg(int8range(l.number, l.number, '[]')),"
							  "                '{}')"
							  "  FROM (SELECT (l.classid::int8 << 32) | l.objid::int8 AS number"
							  "          FROM pg_locks l WHERE l.locktype = 'advisory'"
							  "            AND l.database::int8 = $1"
							  "           AND l.objsubid = " CppAsString2(RA_GLOBAL_LOCK_CLASS) ""
							  "             AND l.mode = 'ExclusiveLock') l",
							  1, types, values, NULL, false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read pg_locks");
	values[0] = Int64GetDatum((int64) ra_global_state->epoch);
	values[1] = Int64GetDatum((int64) given_then);
	values[2] = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &isnull);
	if (SPI_execute_with_args("WITH left_over AS MATERIALIZED ("
							  "  SELECT u.epoch, range_agg(int8range(u.number, u.number, '[]'))"
							  "    AS numbers"
							  "    FROM risk_alert_internal._global_unfinished u GROUP BY u.epoch)"
							  " UPDATE risk_alert.global_over o SET numbers = x.numbers"
							  "   FROM (SELECT o.epoch, o.numbers +"
							  "           (CASE WHEN o.epoch = $1"
							  "             THEN int8multirange(int8range(NULL, $2, '(]')) - $3"
							  "                 ELSE '{(,)}' END - COALESCE(l.numbers, '{}'))"
							  "                   AS numbers"
							  "           FROM risk_alert.global_over o LEFT JOIN left_over l"
							  "             ON l.epoch = o.epoch) x"
							  "  WHERE x.epoch = o.epoch AND x.numbers <> o.numbers",
							  3, types, values, NULL, false, 0) != SPI_OK_UPDATE)
		elog(ERROR, "could not write risk_alert.global_over");

	/* delete the finished ranges of earlier server runs that have no decision row left */
	if (SPI_execute_with_args("DELETE FROM risk_alert.global_over o WHERE o.epoch <> $1"
							  "   AND NOT EXISTS (SELECT FROM risk_alert.global_commit c"
							  "     WHERE c.epoch = o.epoch)",
							  1, types, values, NULL, false, 0) != SPI_OK_DELETE)
		elog(ERROR, "could not delete from risk_alert.global_over");
	PopActiveSnapshot();
	SPI_finish();
}
