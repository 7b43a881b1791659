/*
 * utility.c
 *	  What other people's DDL means to us.
 *
 * The server calls ra_process_utility() for every command that is not a plain
 * query, so it has to decide with one look at the node's tag that a command is
 * no concern of ours.  The concerns are:
 *
 * 1. CREATE, ALTER and DROP EXTENSION: the launcher or the worker is told when
 *	 the transaction has committed.
 *
 * 2. DROP DATABASE, CREATE DATABASE (its template), ALTER DATABASE ... RENAME
 *	 and ... SET TABLESPACE need a database without sessions, and our worker is
 *	 one.  They put a hold on the database's slot, ask the worker to leave, and
 *	 a second later make it.  The hold ends with the transaction, however that ends
 *	 (transaction callbacks run when a session dies, too); then the launcher
 *	 starts a new worker.  Only holds on databases that the user owns are made, as
 *	 anybody may type these commands.
 *
 * 3. COMMIT PREPARED makes events visible without running the commit callback
 *	 of the session that captured them: the worker is woken here.
 *
 * What DDL means to expressions is rules/ddl/rename.c's business, what it means to the rows of
 * watched tables capture/bypass/untriggered.c's, and to triggers that screen screen/ddl/follow.c's.
 * hooks.c lists all handlers of commands.
 */
#include "postgres.h"

#include <signal.h>

#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/objectaccess.h"
#include "catalog/partition.h"
#include "catalog/pg_class.h"
#include "catalog/pg_inherits.h"
#include "commands/dbcommands.h"
#include "commands/defrem.h"
#include "commands/extension.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "nodes/parsenodes.h"
#include "portability/instr_time.h"
#include "storage/lmgr.h"
#include "storage/lwlock.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/syscache.h"

#include "base/compat.h"
#include "base/extension.h"
#include "runtime/shmem.h"
#include "runtime/utility.h"

/* how long a worker may take to leave by itself, and to leave at all */
#define LEAVE_MS		1000
#define TERMINATE_MS	5000

/* To do when the transaction ends.  Lists are in TopTransactionContext. */
static struct
{
	bool		pending;		/* anything at all */
	bool		created_extension;
	bool		changed_extension;
	bool		changed_databases;
	List	   *held;			/* databases on whose slots we have a hold */
	List	   *dropped;		/* databases dropped */
}			at_end;

static void hold_database(const char *name);
static const char *template_of(CreatedbStmt *stmt);
static bool has_option(List *options, const char *name);
static void after_alter_extension(void);
static void after_commit_prepared(void);

void
ra_utility_command(RaCommand *command)
{
	Node	   *stmt = command->pstmt->utilityStmt;
	NodeTag		tag = nodeTag(stmt);
	Oid			dropped = InvalidOid;
	bool		ours = false;

	/*
	 * Before the command.  Afterwards the statement may be gone, so that what is
	 * needed of it must be kept.
	 */
	switch (tag)
	{
		case T_DropdbStmt:
			dropped = get_database_oid(((DropdbStmt *) stmt)->dbname, true);
			if (command->context == PROCESS_UTILITY_TOPLEVEL && !IsTransactionBlock())
				hold_database(((DropdbStmt *) stmt)->dbname);
			break;
		case T_CreatedbStmt:
			if (command->context == PROCESS_UTILITY_TOPLEVEL && !IsTransactionBlock())
				hold_database(template_of((CreatedbStmt *) stmt));
			break;
		case T_AlterDatabaseStmt:
			if (command->context == PROCESS_UTILITY_TOPLEVEL && !IsTransactionBlock() &&
				has_option(((AlterDatabaseStmt *) stmt)->options, "tablespace"))
				hold_database(((AlterDatabaseStmt *) stmt)->dbname);
			break;
		case T_RenameStmt:
			if (((RenameStmt *) stmt)->renameType == OBJECT_DATABASE)
				hold_database(((RenameStmt *) stmt)->subname);
			break;
		case T_TransactionStmt:
			ours = ((TransactionStmt *) stmt)->kind == TRANS_STMT_COMMIT_PREPARED;
			break;
		case T_AlterExtensionStmt:
			ours = strcmp(((AlterExtensionStmt *) stmt)->extname, RA_EXTENSION) == 0;
			break;
		case T_DropStmt:
			ours = ((DropStmt *) stmt)->removeType == OBJECT_EXTENSION && ra_extension_concerned();
			break;
		case T_DropOwnedStmt:
			ours = ra_extension_concerned();
			break;
		default:
			break;
	}

	ra_command_run(command);

	/* after it has succeeded */
	switch (tag)
	{
		case T_TransactionStmt:
			if (ours)
				after_commit_prepared();
			break;
		case T_CreateExtensionStmt:
			/* by name, or pulled in by CASCADE */
			if (OidIsValid(ra_extension_oid(NULL)))
				at_end.pending = at_end.created_extension = true;
			break;
		case T_AlterExtensionStmt:
			if (ours)
				after_alter_extension();
			break;
		case T_DropdbStmt:
			if (OidIsValid(dropped))
			{
				MemoryContext old = MemoryContextSwitchTo(TopTransactionContext);

				at_end.dropped = lappend_oid(at_end.dropped, dropped);
				MemoryContextSwitchTo(old);
			}
			at_end.pending = at_end.changed_databases = true;
			break;
		case T_CreatedbStmt:
		case T_AlterDatabaseStmt:
			at_end.pending = at_end.changed_databases = true;
			break;
		case T_DropStmt:
		case T_DropOwnedStmt:
			if (ours)
				at_end.pending = at_end.changed_extension = true;
			break;
		default:
			break;
	}
}

/*
 * The transaction has ended, and if it committed, everybody can see what it
 * did.  Must not fail.
 */
void
ra_utility_xact(XactEvent event)
{
	ListCell   *lc;

	if (!at_end.pending)
		return;
	if (event != XACT_EVENT_COMMIT && event != XACT_EVENT_ABORT && event != XACT_EVENT_PREPARE)
		return;

	LWLockAcquire(ra_shared->lock, LW_EXCLUSIVE);
	foreach(lc, at_end.held)
	{
		RaDatabase *db = ra_slot_find(lfirst_oid(lc));

		if (db && db->holds > 0)
			db->holds--;
	}
	if (event == XACT_EVENT_COMMIT)
	{
		foreach(lc, at_end.dropped)
		{
			RaDatabase *db = ra_slot_find(lfirst_oid(lc));

			/* a worker still there ends as all sessions do; the launcher cleans up */
			if (db && !ra_slot_in_use(db))
				ra_slot_free(db);
		}
		if (at_end.created_extension)
		{
			RaDatabase *db = ra_slot_make(MyDatabaseId);

			if (db && db->state == RA_WORKER_NO_EXTENSION)
				db->state = RA_WORKER_NONE;
		}
	}
	LWLockRelease(ra_shared->lock);

	if (event == XACT_EVENT_COMMIT && at_end.changed_extension)
		ra_wake_worker();
	if (at_end.held != NIL || at_end.changed_databases || at_end.created_extension)
		ra_wake_launcher(true);
	memset(&at_end, 0, sizeof(at_end));
}

/*
 * Have our workers leave the database, and keep them out until the transaction
 * ends.  After five seconds we let the command try its luck: if it then fails, its
 * message tells why.
 */
static void
hold_database(const char *name)
{
	static uint32 wait_event = 0;
	Oid			dboid = get_database_oid(name, true);
	MemoryContext old;
	RaDatabase *db;
	bool		in_use = false;
	instr_time	start;
	bool		insisted = false;

	if (!OidIsValid(dboid) || !ra_owns_database(dboid, GetUserId()))
		return;

	/* nothing below this may fail before the hold is in the list */
	old = MemoryContextSwitchTo(TopTransactionContext);
	at_end.held = lappend_oid(at_end.held, dboid);
	MemoryContextSwitchTo(old);
	at_end.pending = true;

	LWLockAcquire(ra_shared->lock, LW_EXCLUSIVE);
	db = ra_slot_find(dboid);
	if (db)
	{
		db->holds++;
		in_use = ra_slot_in_use(db);
		ra_slot_wake(db);
	}
	LWLockRelease(ra_shared->lock);
	if (db == NULL)
	{
		at_end.held = list_delete_last(at_end.held);
		return;
	}
	if (!in_use)
		return;

	INSTR_TIME_SET_CURRENT(start);
	ConditionVariablePrepareToSleep(&db->worker_cv);
	for (;;)
	{
		bool		gone;
		instr_time	now;
		long		elapsed;

		INSTR_TIME_SET_CURRENT(now);
		INSTR_TIME_SUBTRACT(now, start);
		elapsed = (long) INSTR_TIME_GET_MILLISEC(now);

		/* under the lock, a pid is a worker's or not there any more */
		LWLockAcquire(ra_shared->lock, LW_SHARED);
		gone = db->dboid != dboid || !ra_slot_in_use(db);
		if (!gone && !insisted && elapsed >= LEAVE_MS)
		{
			insisted = true;
			ra_slot_kill(db, SIGTERM);
		}
		LWLockRelease(ra_shared->lock);
		if (gone || elapsed >= TERMINATE_MS)
			break;
		ConditionVariableTimedSleep(&db->worker_cv, (insisted ? TERMINATE_MS : LEAVE_MS) - elapsed,
									ra_wait_event(&wait_event, "RiskAlertHold"));
	}
	ConditionVariableCancelSleep();
}

static const char *
template_of(CreatedbStmt *stmt)
{
	ListCell   *lc;

	foreach(lc, stmt->options)
	{
		DefElem    *option = lfirst_node(DefElem, lc);

		if (strcmp(option->defname, "template") == 0 && option->arg)
			return defGetString(option);
	}
	return "template1";
}

static bool
has_option(List *options, const char *name)
{
	ListCell   *lc;

	foreach(lc, options)
	{
		if (strcmp(lfirst_node(DefElem, lc)->defname, name) == 0)
			return true;
	}
	return false;
}

/*
 * Everybody's knowledge of the extension is void (see ra_extension_marker()),
 * also where the new version's script changed no table.
 */
static void
after_alter_extension(void)
{
	Oid			marker = ra_extension_marker();

	if (OidIsValid(marker))
		CacheInvalidateRelcacheByRelid(marker);
	at_end.pending = at_end.changed_extension = true;
}

/*
 * What was prepared may have been events, or a CREATE EXTENSION.  It is
 * committed already, although our own transaction is not.  A worker that has
 * nothing to wait for is left alone: global transactions are many.
 */
static void
after_commit_prepared(void)
{
	if (ra_extension_concerned())
	{
		RaDatabase *db;
		bool		created = false;

		LWLockAcquire(ra_shared->lock, LW_EXCLUSIVE);
		db = ra_slot_find(MyDatabaseId);
		if (db == NULL || db->state == RA_WORKER_NO_EXTENSION)
		{
			created = true;
			db = ra_slot_make(MyDatabaseId);
			if (db)
				db->state = RA_WORKER_NONE;
		}
		LWLockRelease(ra_shared->lock);
		if (created)
			ra_wake_launcher(true);
		else if (ra_queue_unsettled())
			ra_wake_worker();
	}
}
