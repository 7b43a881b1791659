/*
 * extension_lock.c
 *	  Keeps the extension from being dropped during a transaction of the worker.
 *
 * The extension is locked by its OID, so one that was dropped and created again is not mistaken for
 * the old one.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_extension.h"
#include "storage/lmgr.h"
#include "utils/fmgroids.h"

#include "worker/state/extension_lock.h"

Oid			ra_worker_extension = InvalidOid;
bool		ra_worker_extension_stale = true;

bool
ra_worker_lock_extension(void)
{
	Assert(IsTransactionState());

	if (!OidIsValid(ra_worker_extension))
		return false;

	/* taking the lock processes invalidations, so the flag is up to date afterwards */
	LockDatabaseObject(ExtensionRelationId, ra_worker_extension, 0, AccessShareLock);
	if (ra_worker_extension_stale)
	{
		Relation	rel = table_open(ExtensionRelationId, AccessShareLock);
		SysScanDesc scan;
		ScanKeyData key;
		bool		found;

		/* ra_worker_extension_stale stays set, so that worker.c looks the extension up again */
		ScanKeyInit(&key, Anum_pg_extension_oid, BTEqualStrategyNumber, F_OIDEQ,
					ObjectIdGetDatum(ra_worker_extension));
		scan = systable_beginscan(rel, ExtensionOidIndexId, true, NULL, 1, &key);
		found = HeapTupleIsValid(systable_getnext(scan));
		systable_endscan(scan);
		table_close(rel, AccessShareLock);
		return found;
	}
	return true;
}
