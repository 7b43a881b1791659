/*
 * detached.c
 *	  Tables that were partitions of a screened table.
 *
 * The usual way to empty a default partition is to detach it and to insert its rows into the parent
 * again, often in another transaction.  These rows are not new (reinsert.c).  The catalog does not
 * tell a former partition from a staging table, whose rows must be screened, so DETACH PARTITION is
 * recorded in the table detached_partition.
 *
 * Old partitions may be kept for years.  Only those that the transaction has locked can be the
 * source of its rows, so the others cost an INSERT next to nothing.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/namespace.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"

#include "base/compat.h"
#include "base/extension.h"
#include "base/invalidate.h"
#include "capture/capture.h"
#include "features/define/owner.h"
#include "features/eval/identity.h"
#include "screen/stored/detached.h"

/* A row of detached_partition */
typedef struct Detached
{
	Oid			relid;
	int32		stream_id;
} Detached;

/* All rows, in TopMemoryContext.  DETACH PARTITION invalidates the parent, and so this list. */
static List *detached = NIL;
static bool valid = false;
static uint64 invalidations = 0;

static void insert_detached(void *arg);
static void load_detached(void);
static void invalidate(Oid relid);
static bool is_locked(Oid relid, LOCKMODE mode);


void
ra_detached_note(const AlterTableStmt *stmt)
{
	const AlterTableCmd *cmd = linitial_node(AlterTableCmd, stmt->cmds);
	Oid			table = ra_extension_relid("detached_partition");
	Oid			parent = RangeVarGetRelid(stmt->relation, NoLock, true);
	Detached	row = {RangeVarGetRelid(castNode(PartitionCmd, cmd->def)->name, NoLock, true)};
	bool		screened;

	if (!OidIsValid(parent) || !OidIsValid(row.relid))
		return;
	row.stream_id = ra_capture_stream(parent, &screened);
	if (!screened)
		return;
	ra_check_version();

	/* there is no snapshot after DETACH CONCURRENTLY */
	PushActiveSnapshot(GetTransactionSnapshot());
	(void) ra_attempt(ra_owner_of(table), insert_detached, &row);
	PopActiveSnapshot();
	invalidate(InvalidOid);
}

static void
insert_detached(void *arg)
{
	const Detached *row = arg;
	int			level = ra_settings_enter();

	SPI_connect();
	if (SPI_execute_with_args("SELECT risk_alert_internal._note_detached($1, $2)", 2,
							  (Oid[]) {INT4OID, REGCLASSOID},
							  (Datum[]) {Int32GetDatum(row->stream_id),
							  ObjectIdGetDatum(row->relid)}, NULL, false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not record a detached partition");
	SPI_finish();
	ra_settings_leave(level);
}

List *
ra_detached_in_use(int32 stream_id)
{
	List	   *relids = NIL;
	ListCell   *lc;

	if (!valid)
		load_detached();
	foreach(lc, detached)
	{
		const Detached *row = lfirst(lc);
		bool		screened;

		if (row->stream_id != stream_id ||
			!(is_locked(row->relid, AccessShareLock) || is_locked(row->relid, RowExclusiveLock)))
			continue;

		/* it may have been attached again */
		if (get_rel_relispartition(row->relid) && ra_capture_stream(row->relid, &screened) != 0)
			continue;
		relids = lappend_oid(relids, row->relid);
	}
	return relids;
}

static void
load_detached(void)
{
	static bool registered = false;
	uint64		before = invalidations;
	Relation	rel;
	SysScanDesc scan;
	HeapTuple	tuple;

	if (!registered)
		ra_on_relcache(invalidate);
	registered = true;
	list_free_deep(detached);
	detached = NIL;

	rel = table_open(ra_extension_relid("detached_partition"), AccessShareLock);
	scan = systable_beginscan(rel, InvalidOid, false, NULL, 0, NULL);
	while ((tuple = systable_getnext(scan)) != NULL)
	{
		MemoryContext caller = MemoryContextSwitchTo(TopMemoryContext);

		detached = lappend(detached, memcpy(palloc(sizeof(Detached)), GETSTRUCT(tuple),
											sizeof(Detached)));
		MemoryContextSwitchTo(caller);
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	valid = invalidations == before;
}

static void
invalidate(Oid relid)
{
	valid = false;
	invalidations++;
}

static bool
is_locked(Oid relid, LOCKMODE mode)
{
	LOCKTAG		tag;

	SET_LOCKTAG_RELATION(tag, MyDatabaseId, relid);
	return ra_lock_held_by_me(&tag, mode);
}
