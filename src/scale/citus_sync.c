/*
 * citus_sync.c
 *	  Keeps a node's streams and foreign servers in step with Citus.
 *
 * Citus brings the extension, the tables and their triggers to every node, but not our
 * configuration.  So the worker watches Citus' catalog, and fetches what is missing.  The work is
 * done in sql/install/scale/citus.sql and citus_nodes.sql.
 */
#include "postgres.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/namespace.h"
#include "catalog/pg_namespace.h"
#include "common/hashfn.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "base/compat.h"
#include "base/extension.h"
#include "base/invalidate.h"
#include "scale/scale.h"
#include "scale/transport/calls.h"

/* The catalog is checked at most this often, and after failures less and less often */
#define MIN_PAUSE_MS 50
#define MAX_PAUSE_MS 3200

/* Has any table changed since the last successful check? */
static bool changed = true;

PG_FUNCTION_INFO_V1(ra_citus_kind);

static void table_changed(Oid relid);
static bool run_step(const char *sql);
static bool has_locked(const char *catalog, LOCKMODE mode);
static void call_internal(const char *function);
static bool run_as_owner(const char *sql);

static inline bool
is_citus_loaded(void)
{
	static int	loaded = -1;	/* Citus can only be preloaded, and only first */

	if (loaded < 0)
		loaded = GetConfigOption("citus.version", true, false) != NULL;
	return loaded;
}

/*
 * With Citus, derive a default name from the system identifier, so that a new node works without configuration.  A
 * node's standbys share its system identifier, and so get the same name.
 */
char *
ra_default_node_name(void)
{
	static char name[NAMEDATALEN] = "";

	if (is_citus_loaded())
		snprintf(name, sizeof(name), "citus_%08x",
				 hash_combine(murmurhash32(GetSystemIdentifier() >> 32), GetSystemIdentifier()));
	return name;
}

void
ra_citus_tick(void)
{
	static TimestampTz checked_at = 0;
	static int	pause = MIN_PAUSE_MS;
	TimestampTz now;
	bool		complete;

	if (!changed && pause == MIN_PAUSE_MS)
		return;
	if (checked_at == 0 && is_citus_loaded())
		ra_on_relcache(table_changed);
	now = GetCurrentTimestamp();
	if (now >= checked_at && !TimestampDifferenceExceeds(checked_at, now, pause))
		return;
	checked_at = now;
	changed = false;
	pause = Min(2 * pause, MAX_PAUSE_MS);	/* reset below if all steps succeed */
	complete = run_step("SELECT WHERE risk_alert_internal._sync_citus_nodes(true)");
	complete = run_step("SELECT WHERE risk_alert_internal._fetch_citus_streams()") && complete;
	if (run_step("SELECT WHERE risk_alert_internal._compare_new_citus_nodes()") && complete)
		pause = MIN_PAUSE_MS;
}

/* Call run_as_owner() in its own transaction; without Citus in this database, just return true */
static bool
run_step(const char *sql)
{
	bool		result = true;

	SetCurrentStatementStartTimestamp();
	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	if (ra_citus_installed() && ra_extension_usable())
		result = run_as_owner(sql);
	PopActiveSnapshot();
	CommitTransactionCommand();
	return result;
}

static void
table_changed(Oid relid)
{
	changed = true;
}

/*
 * Citus converts a table by making a new one with the same name and triggers.  So when one of our
 * triggers is created, streams and references that had the old table get the new one.
 */
void
ra_citus_command(RaCommand *command)
{
	const CreateTrigStmt *statement = (CreateTrigStmt *) command->pstmt->utilityStmt;
	RangeVar   *table = NULL;

	if (IsA(statement, CreateTrigStmt) && list_length(statement->funcname) == 2 &&
		strcmp(strVal(linitial(statement->funcname)), RA_EXTENSION) == 0 && ra_citus_installed() &&
		ra_extension_usable())
		table = copyObject(statement->relation);
	ra_command_run(command);
	if (table != NULL)
		run_as_owner(psprintf("SELECT risk_alert_internal._adopt_table('%u')",
							  RangeVarGetRelid(table, NoLock, false)));
}

/*
 * Citus fires no trigger when it changes its catalog, so before a commit we look for the locks that it takes there.
 *
 * A move or split of a shard changes pg_dist_placement on every node, while writes to the shard are blocked.  A node
 * refuses that if payments of the shard wait for their verdicts there.
 *
 * Before the coordinator commits the removal of a node, it drains that node and moves its timers, or warns of what
 * stays there.
 */
void
ra_citus_xact(XactEvent event)
{
	if ((event != XACT_EVENT_PRE_COMMIT && event != XACT_EVENT_PRE_PREPARE) ||
		!TransactionIdIsValid(GetTopTransactionIdIfAny()) || !OidIsValid(MyDatabaseId) || !is_citus_loaded())
		return;
	if (has_locked("pg_dist_placement", RowExclusiveLock))
		call_internal("_refuse_moved_reviews");
	if (event == XACT_EVENT_PRE_COMMIT && has_locked("pg_dist_node", ExclusiveLock) && ra_citus_own_group() == 0)
		call_internal("_release_citus_nodes");
}

/* Does this transaction have such a lock on a catalog of Citus, in a database with our extension? */
static bool
has_locked(const char *catalog, LOCKMODE mode)
{
	LOCKTAG		tag;

	SET_LOCKTAG_RELATION(tag, MyDatabaseId, get_relname_relid(catalog, PG_CATALOG_NAMESPACE));
	return ra_lock_held_by_me(&tag, mode) && ra_extension_concerned();
}

/* Call an internal function without arguments */
static void
call_internal(const char *function)
{
	ra_check_version();
	PushActiveSnapshot(GetTransactionSnapshot());
	run_as_owner(psprintf("SELECT risk_alert_internal.%s()", function));
	PopActiveSnapshot();
}

/* Run a query as the extension's owner, and return whether it has a row */
static bool
run_as_owner(const char *sql)
{
	Oid			caller;
	int			context;
	bool		found;

	/* not with ra_become(): a restricted operation cannot queue our deferred triggers */
	GetUserIdAndSecContext(&caller, &context);
	SetUserIdAndSecContext(ra_extension_owner(), context | SECURITY_LOCAL_USERID_CHANGE);
	SPI_connect();
	if (SPI_execute(sql, false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not execute %s", sql);
	found = SPI_processed > 0;
	SPI_finish();
	SetUserIdAndSecContext(caller, context);
	return found;
}

/*
 * _citus_kind(relation): local, reference or distributed; NULL if Citus does not manage the table
 */
Datum
ra_citus_kind(PG_FUNCTION_ARGS)
{
	static const char *const kinds[] = {"local", "reference", "distributed"};
	const RaCitusTable *table = ra_citus_table(PG_GETARG_OID(0));

	if (table == NULL)
		PG_RETURN_NULL();
	PG_RETURN_TEXT_P(cstring_to_text(kinds[table->kind]));
}
