/*
 * untriggered.c
 *	  Detects rows that enter or leave a watched table without firing a trigger.
 *
 * Truncating, dropping, attaching or detaching a partition fires no trigger of the partitioned
 * table.  It invalidates the stream's windows, so an event that says so is queued in the same
 * transaction.  The object access hook reports which tables a TRUNCATE or DROP really affects,
 * including those reached by CASCADE.
 *
 * A logical replication worker applies a TRUNCATE without running a command or calling a hook.  But
 * it locks the table exclusively and invalidates its relcache entry.  So in such a worker, a table
 * counts as truncated if both have happened by the time of the commit.
 */
#include "postgres.h"

#include "access/table.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/objectaccess.h"
#include "catalog/partition.h"
#include "catalog/pg_class.h"
#include "catalog/pg_inherits.h"
#include "miscadmin.h"
#include "nodes/parsenodes.h"
#include "replication/logicalworker.h"
#include "storage/lock.h"
#include "utils/acl.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

#include "base/citus.h"
#include "base/compat.h"
#include "base/extension.h"
#include "base/invalidate.h"
#include "capture/bypass/missed.h"
#include "capture/bypass/restoring.h"
#include "capture/bypass/untriggered.h"
#include "capture/capture.h"
#include "capture/history/change_log.h"
#include "capture/later_changes.h"

/* Tables that a command turned out to affect */
typedef struct Affected
{
	MemoryContext cxt;
	List	   *truncated;		/* OIDs of the truncated tables */
	List	   *roots;			/* partitioned tables that lost a partition */
	bool		detaching;		/* true if the command is DETACH PARTITION */
} Affected;

/* Where the current command collects the tables that it affects, or NULL */
static Affected *affected = NULL;

/*
 * In a worker that applies replication: tables invalidated in the transaction so far.  The list
 * lives in the transaction's memory.
 */
static List *invalidated = NIL;

/* Streams that have lost rows in bulk in this transaction; in the transaction's memory */
static List *reduced = NIL;

static object_access_hook_type prev_object_access = NULL;

static void run_command(RaCommand *command, Affected *what);
static void object_access(ObjectAccessType access, Oid class_id, Oid object_id, int sub_id,
						  void *arg);
static bool removes_partition(ObjectAccessType access, Oid class_id, Oid object_id, int sub_id);
static bool forgets_rows(AlterTableStmt *stmt);
static bool detaches(const AlterTableStmt *stmt);
static RangeVar *attached_table(const AlterTableStmt *stmt);
static void report_attached(Oid root, const RangeVar *attached);
static void report_affected(const Affected *what);
static void report_root(Oid root);
static void note_reduced(Oid root);
static void forget_reduced(void *arg);
static void note_invalidated(Oid relid);
static void report_replicated(void);

void
ra_untriggered_init(void)
{
	prev_object_access = object_access_hook;
	object_access_hook = object_access;
	ra_on_relcache(note_invalidated);
}

void
ra_untriggered_command(RaCommand *command)
{
	Node	   *stmt = command->pstmt->utilityStmt;
	NodeTag		tag = nodeTag(stmt);
	Affected	what = {NULL, NIL, NIL};
	bool		collect = false;
	RangeVar   *altered = NULL;
	RangeVar   *attached = NULL;
	bool		detached = false;

	/* copy what we need now, since the statement may be freed by the command */
	if (tag == T_AlterTableStmt)
	{
		if (forgets_rows((AlterTableStmt *) stmt) && ra_extension_concerned())
			altered = copyObject(((AlterTableStmt *) stmt)->relation);
		attached = attached_table((AlterTableStmt *) stmt);
		detached = detaches((AlterTableStmt *) stmt);
		collect = what.detaching = detached && altered != NULL;
	}
	else if (tag == T_TruncateStmt || tag == T_DropStmt || tag == T_DropOwnedStmt)
		collect = ra_extension_concerned();

	what.cxt = CurrentMemoryContext;
	run_command(command, collect ? &what : NULL);

	if (collect)
		report_affected(&what);
	if (altered != NULL)
	{
		/* no lock is needed: the command's own lock keeps the table from being renamed */
		Oid			relid = RangeVarGetRelid(altered, NoLock, true);

		if (OidIsValid(relid))
			report_root(ra_root_table(relid));
		if (OidIsValid(relid) && attached != NULL)
			report_attached(ra_root_table(relid), attached);
		if (OidIsValid(relid) && detached)
			note_reduced(ra_root_table(relid));
	}
}

bool
ra_untriggered_reduced(int32 stream_id)
{
	return list_member_int(reduced, stream_id);
}

/*
 * Run the command, noting what it affects if what is not NULL.  Its triggers
 * may run commands of their own meanwhile, which come here again.
 */
static void
run_command(RaCommand *command, Affected *what)
{
	Affected   *outer = affected;

	if (what == NULL && outer == NULL)
	{
		ra_command_run(command);
		return;
	}

	affected = what;
	PG_TRY();
	{
		ra_command_run(command);
	}
	PG_FINALLY();
	{
		affected = outer;
	}
	PG_END_TRY();
}

/* Object access hook: collect the tables and partitions that the current command truncates, drops or detaches */
static void
object_access(ObjectAccessType access, Oid class_id, Oid object_id, int sub_id, void *arg)
{
	if (prev_object_access)
		prev_object_access(access, class_id, object_id, sub_id, arg);

	if (affected != NULL && removes_partition(access, class_id, object_id, sub_id))
		ra_change_log_partition(object_id, access == OAT_POST_ALTER ?
								((ObjectAccessPostAlter *) arg)->auxiliary_id :
								get_partition_parent(object_id, true));
	if (affected != NULL && class_id == RelationRelationId && sub_id == 0 &&
		(access == OAT_TRUNCATE || access == OAT_DROP))
	{
		MemoryContext old = MemoryContextSwitchTo(affected->cxt);

		if (access == OAT_TRUNCATE)
			affected->truncated = list_append_unique_oid(affected->truncated, object_id);
		else if (get_rel_relispartition(object_id) && get_rel_relkind(object_id) != RELKIND_INDEX &&
				 get_rel_relkind(object_id) != RELKIND_PARTITIONED_INDEX)
		{
			/* start at the parent, since a partition whose detach is pending is its own root */
			Oid			root = ra_root_table(get_partition_parent(object_id, true));

			affected->roots = list_append_unique_oid(affected->roots, root);
		}
		MemoryContextSwitchTo(old);
	}
}

/* Is the object a partition whose rows the current command takes out of its table? */
static bool
removes_partition(ObjectAccessType access, Oid class_id, Oid object_id, int sub_id)
{
	if (access == OAT_POST_ALTER)
		return affected->detaching && class_id == InheritsRelationId &&
			get_rel_relkind(object_id) != RELKIND_INDEX &&
			get_rel_relkind(object_id) != RELKIND_PARTITIONED_INDEX;
	if ((access != OAT_DROP && access != OAT_TRUNCATE) || class_id != RelationRelationId ||
		sub_id != 0 || get_rel_relkind(object_id) != RELKIND_RELATION ||
		!get_rel_relispartition(object_id))
		return false;

	/* TRUNCATE reports a table before it checks the privilege, which may be that of a parent */
	return access == OAT_DROP ||
		pg_class_aclcheck(object_id, GetUserId(), ACL_TRUNCATE) == ACLCHECK_OK ||
		list_member_oid(affected->truncated, get_partition_parent(object_id, true));
}

/* Does the command add, remove or change rows that no trigger is told of? */
static bool
forgets_rows(AlterTableStmt *stmt)
{
	ListCell   *lc;

	if (stmt->objtype != OBJECT_TABLE)
		return false;
	foreach(lc, stmt->cmds)
	{
		AlterTableType type = lfirst_node(AlterTableCmd, lc)->subtype;

		switch (type)
		{
			case AT_AttachPartition:
			case AT_DetachPartition:
			case AT_DetachPartitionFinalize:
				/* enabling a trigger counts too, since rows may have changed while it was off */
			case AT_EnableTrig:
			case AT_EnableAlwaysTrig:
			case AT_EnableReplicaTrig:
			case AT_EnableTrigAll:
			case AT_EnableTrigUser:
				return true;
			default:
				if (RA_IS_SET_EXPRESSION(type))
					return true;
				break;
		}
	}
	return false;
}

/* Is the command DETACH PARTITION? That is always the only subcommand. */
static bool
detaches(const AlterTableStmt *stmt)
{
	return stmt->cmds != NIL &&
		linitial_node(AlterTableCmd, stmt->cmds)->subtype == AT_DetachPartition;
}

/* Return a copy of the name of the table that the command attaches, or NULL */
static RangeVar *
attached_table(const AlterTableStmt *stmt)
{
	const AlterTableCmd *cmd = stmt->cmds != NIL ? linitial(stmt->cmds) : NULL;

	return cmd != NULL && cmd->subtype == AT_AttachPartition ?
		copyObject(((PartitionCmd *) cmd->def)->name) : NULL;
}

/* Report the rows of a table that has become a partition, since nothing has scored them */
static void
report_attached(Oid root, const RangeVar *attached)
{
	bool		screened;
	bool		any = false;
	ListCell   *lc;

	if (ra_capture_stream(root, &screened) == 0 || ra_is_restore_session())
		return;
	PushActiveSnapshot(GetLatestSnapshot());
	foreach(lc, find_all_inheritors(RangeVarGetRelid(attached, NoLock, false), NoLock, NULL))
	{
		Relation	rel;
		TupleTableSlot *slot;
		TableScanDesc scan;

		if (any || get_rel_relkind(lfirst_oid(lc)) != RELKIND_RELATION)
			continue;
		rel = table_open(lfirst_oid(lc), AccessShareLock);
		slot = table_slot_create(rel, NULL);
		scan = ra_table_beginscan(rel, GetActiveSnapshot(), 0, NULL);
		any = table_scan_getnextslot(scan, ForwardScanDirection, slot);
		table_endscan(scan);
		ExecDropSingleTupleTableSlot(slot);
		table_close(rel, NoLock);
	}
	if (any)
		ra_missed_report(root, 1);
	PopActiveSnapshot();
}

/* Queue an event that invalidates the windows of each stream whose partitions were truncated or dropped */
static void
report_affected(const Affected *what)
{
	List	   *roots = list_copy(what->roots);
	ListCell   *lc;

	foreach(lc, what->truncated)
	{
		Oid			root = ra_root_table(lfirst_oid(lc));

		ra_later_changes_report(root);

		/* a truncated root has fired its own trigger */
		if (!list_member_oid(what->truncated, root))
			roots = list_append_unique_oid(roots, root);
		else if (root == lfirst_oid(lc))
			note_reduced(root);
	}
	/* check again, since the command may have dropped the extension too */
	if (roots != NIL && ra_extension_concerned())
	{
		foreach(lc, roots)
		{
			report_root(lfirst_oid(lc));
			note_reduced(lfirst_oid(lc));
		}
	}
}

/* Remember until the end of the transaction that the table has lost all rows, or a partition */
static void
note_reduced(Oid root)
{
	static MemoryContextCallback ended = {.func = forget_reduced};
	bool		first = reduced == NIL;
	bool		screened;
	int32		stream_id;
	MemoryContext caller;

	if (!SearchSysCacheExists1(RELOID, ObjectIdGetDatum(root)))
		return;
	stream_id = ra_capture_stream(root, &screened);
	if (stream_id == 0)
		return;
	caller = MemoryContextSwitchTo(TopTransactionContext);
	reduced = list_append_unique_int(reduced, stream_id);
	MemoryContextSwitchTo(caller);
	if (first)
		MemoryContextRegisterResetCallback(TopTransactionContext, &ended);
}

static void
forget_reduced(void *arg)
{
	reduced = NIL;
}

static void
report_root(Oid root)
{
	if (!SearchSysCacheExists1(RELOID, ObjectIdGetDatum(root)))
		return;

	/* an insert needs a snapshot, and there is none after DETACH CONCURRENTLY or before commit */
	PushActiveSnapshot(GetTransactionSnapshot());
	ra_capture_truncate(root);
	ra_later_changes_report(root);
	PopActiveSnapshot();
}

/* Relcache callback: in a logical replication worker, remember the invalidated table */
static void
note_invalidated(Oid relid)
{
	if (IsLogicalWorker() && OidIsValid(relid) && IsTransactionState())
	{
		MemoryContext old = MemoryContextSwitchTo(TopTransactionContext);

		invalidated = lappend_oid(invalidated, relid);
		MemoryContextSwitchTo(old);
	}
}

void
ra_untriggered_xact(XactEvent event)
{
	if (invalidated == NIL)
		return;
	if (event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE)
		report_replicated();
	else
		invalidated = NIL;
}

/* Queue an event that invalidates the windows of each stream whose table the subscription has truncated */
static void
report_replicated(void)
{
	List	   *relids = list_copy(invalidated);
	List	   *roots = NIL;
	ListCell   *lc;

	list_sort(relids, list_oid_cmp);
	list_deduplicate_oid(relids);
	foreach(lc, relids)
	{
		LOCKTAG		tag;

		SET_LOCKTAG_RELATION(tag, MyDatabaseId, lfirst_oid(lc));
		if (ra_lock_held_by_me(&tag, AccessExclusiveLock))
			roots = list_append_unique_oid(roots, ra_root_table(lfirst_oid(lc)));
	}
	if (roots != NIL && ra_extension_concerned())
	{
		PushActiveSnapshot(GetTransactionSnapshot());
		foreach(lc, roots)
			report_root(lfirst_oid(lc));
		PopActiveSnapshot();
	}
}
