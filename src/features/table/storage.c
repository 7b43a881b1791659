/*
 * storage.c
 *	  A stamp of the files and partitions that hold a table's rows.
 *
 * The stamp is part of the layout of a stream's windows.  So a window is not used once a file has
 * been replaced or a partition is no longer visible, whichever command or tool has done that.
 * It also shows a reader that a partition was rewritten while it waited for a lock.
 *
 * Partitions that still have their first file are left out, so that creating tomorrow's partition
 * does not empty the cache.  A completed ATTACH, DETACH or DROP needs a place among the stream's
 * events, and is reported by capture/bypass/untriggered.c.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/pg_class.h"
#include "catalog/pg_inherits.h"
#include "common/hashfn.h"
#include "utils/fmgroids.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

#include "features/table/rewritten.h"
#include "features/table/storage.h"

static void add_table(RaStorage *storage, Oid relid);
static void add_partitions(RaStorage *storage, Oid parent);

RaStorage *
ra_storage_read(Oid relid)
{
	RaStorage  *storage = palloc(sizeof(RaStorage));

	*storage = (RaStorage) {relid};
	add_table(storage, relid);
	list_sort(storage->partitions, list_oid_cmp);
	return storage;
}

/* Add a table or partition.  The stamp is a sum, so the order does not matter. */
static void
add_table(RaStorage *storage, Oid relid)
{
	HeapTuple	tuple = SearchSysCache1(RELOID, ObjectIdGetDatum(relid));
	Oid			file;
	char		kind;

	if (!HeapTupleIsValid(tuple))
		return;
	file = ((Form_pg_class) GETSTRUCT(tuple))->relfilenode;
	kind = ((Form_pg_class) GETSTRUCT(tuple))->relkind;
	ReleaseSysCache(tuple);
	if (kind == RELKIND_PARTITIONED_TABLE)
		add_partitions(storage, relid);
	else if (file != relid)
		storage->stamp += hash_bytes_uint32_extended(relid, file);
}

/* Add a table's partitions.  The server's own lists of them depend on the active snapshot. */
static void
add_partitions(RaStorage *storage, Oid parent)
{
	Relation	inherits = table_open(InheritsRelationId, AccessShareLock);
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	tuple;

	ScanKeyInit(&key, Anum_pg_inherits_inhparent, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(parent));
	scan = systable_beginscan(inherits, InheritsParentIndexId, true, NULL, 1, &key);
	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		Form_pg_inherits row = (Form_pg_inherits) GETSTRUCT(tuple);

		if (!row->inhdetachpending)
		{
			storage->partitions = lappend_oid(storage->partitions, row->inhrelid);
			add_table(storage, row->inhrelid);
			continue;
		}
		storage->stamp += hash_bytes_uint32_extended(row->inhrelid, parent);
		storage->detachers = lappend_oid(storage->detachers, HeapTupleHeaderGetXmin(tuple->t_data));
	}
	systable_endscan(scan);
	table_close(inherits, AccessShareLock);
}

bool
ra_storage_has_changed(const RaStorage *storage)
{
	RaStorage  *now = ra_storage_read(storage->relid);
	bool		changed = now->stamp != storage->stamp || !equal(now->partitions, storage->partitions);

	list_free(now->partitions);
	list_free(now->detachers);
	pfree(now);
	return changed;
}

bool
ra_storage_is_newer(const RaStorage *storage, Snapshot snapshot)
{
	ListCell   *lc;

	foreach(lc, storage->detachers)
	{
		if (XidInMVCCSnapshot(lfirst_oid(lc), snapshot))
			return true;
	}
	return storage->stamp != 0 && ra_rewritten_after(storage->relid, snapshot);
}
