/*
 * list_scan.c
 *	  A scan of a list's entries that can be continued later.
 *
 * Entries are read in the order of an index, so the last value that was read is enough to continue.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/relscan.h"
#include "fmgr.h"
#include "utils/fmgroids.h"
#include "utils/rel.h"

#include "base/extension.h"
#include "rules/list/list_scan.h"

/* columns of risk_alert.list_entry */
#define Anum_entry_list		1
#define Anum_entry_value	2

SysScanDesc
ra_list_scan_begin(Relation rel, const char *index_name, int32 list_id,
				   const RaListProgress *progress)
{
	Oid			index = ra_extension_relid(index_name);
	ScanKeyData keys[2];

	ScanKeyInit(&keys[0], Anum_entry_list, BTEqualStrategyNumber, F_INT4EQ, Int32GetDatum(list_id));
	ScanKeyEntryInitialize(&keys[1], 0, Anum_entry_value, BTGreaterStrategyNumber, InvalidOid,
						   TupleDescAttr(RelationGetDescr(rel), Anum_entry_value - 1)->attcollation,
						   F_TEXT_GT, PointerGetDatum(progress->last));
	return systable_beginscan(rel, index, OidIsValid(index), NULL, progress->last != NULL ? 2 : 1,
							  keys);
}

void
ra_list_scan_save(SysScanDesc scan, HeapTuple tuple, RaListProgress *progress, MemoryContext cxt)
{
	bool		isnull;
	MemoryContext old;

	/* without the index, entries come in no order, so the scan cannot be continued from a value */
	if (scan->irel == NULL)
		return;

	/* the previous value is not freed, because the scan's key may point to it */
	old = MemoryContextSwitchTo(cxt);
	progress->last = DatumGetTextPCopy(heap_getattr(tuple, Anum_entry_value,
													RelationGetDescr(scan->heap_rel), &isnull));
	MemoryContextSwitchTo(old);
}
