/*
 * stream.c
 *	  Looks up streams by table, name or ID.
 *
 * This is all that capture needs of the configuration.  rules/load/catalog/config.c reads the rest, and
 * explains why plain scans with the catalog snapshot are used.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/stratnum.h"
#include "access/table.h"
#include "catalog/partition.h"
#include "catalog/pg_collation.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "base/extension.h"
#include "capture/stream.h"

/* columns of the table, see sql/install/base/tables.sql */
#define STREAM_ID			1
#define STREAM_NAME			2
#define STREAM_RELATION		3
#define STREAM_VERSION		9
#define STREAM_LAYOUT_ID	10
#define RULE_STREAM_ID		2
#define RULE_CONDITION		4
#define RULE_STATUS			8

/* How the stored condition of a limit begins.  Every version has that, but not column "kind". */
#define LIMIT_CONDITION "risk_alert.over_limit("

static int32 read_stream_column(ScanKey key, AttrNumber column);


int32
ra_stream_by_relid(Oid relid)
{
	List	   *candidates = list_make1_oid(relid);
	ListCell   *lc;

	if (get_rel_relispartition(relid))
		candidates = list_concat(candidates, get_partition_ancestors(relid));

	foreach(lc, candidates)
	{
		ScanKeyData key;
		int32		stream_id;

		ScanKeyInit(&key, STREAM_RELATION, BTEqualStrategyNumber, F_OIDEQ,
					ObjectIdGetDatum(lfirst_oid(lc)));
		stream_id = read_stream_column(&key, STREAM_ID);
		if (stream_id != 0)
			return stream_id;
	}
	return 0;
}

int32
ra_stream_by_name(const char *name)
{
	ScanKeyData key;

	/* names are equal if their bytes are, so any collation will do */
	ScanKeyEntryInitialize(&key, 0, STREAM_NAME, BTEqualStrategyNumber, InvalidOid,
						   C_COLLATION_OID, F_TEXTEQ, CStringGetTextDatum(name));
	return read_stream_column(&key, STREAM_ID);
}

int32
ra_stream_layout(int32 stream_id)
{
	ScanKeyData key;

	ScanKeyInit(&key, STREAM_ID, BTEqualStrategyNumber, F_INT4EQ, Int32GetDatum(stream_id));
	return read_stream_column(&key, STREAM_LAYOUT_ID);
}

int32
ra_stream_version(int32 stream_id)
{
	ScanKeyData key;

	ScanKeyInit(&key, STREAM_ID, BTEqualStrategyNumber, F_INT4EQ, Int32GetDatum(stream_id));
	return read_stream_column(&key, STREAM_VERSION);
}

Oid
ra_stream_relation(int32 stream_id)
{
	ScanKeyData key;

	ScanKeyInit(&key, STREAM_ID, BTEqualStrategyNumber, F_INT4EQ, Int32GetDatum(stream_id));
	return (Oid) read_stream_column(&key, STREAM_RELATION);
}

bool
ra_stream_has_limits(int32 stream_id)
{
	Relation	rel = table_open(ra_extension_relid("rule"), AccessShareLock);
	ScanKeyData keys[3];
	SysScanDesc scan;
	bool		found;

	ScanKeyInit(&keys[0], RULE_STREAM_ID, BTEqualStrategyNumber, F_INT4EQ, Int32GetDatum(stream_id));
	ScanKeyInit(&keys[1], RULE_STATUS, BTEqualStrategyNumber, F_TEXTEQ,
				CStringGetTextDatum("active"));
	ScanKeyInit(&keys[2], RULE_CONDITION, InvalidStrategy, F_STARTS_WITH,
				CStringGetTextDatum(LIMIT_CONDITION));
	scan = systable_beginscan(rel, InvalidOid, false, NULL, lengthof(keys), keys);
	found = HeapTupleIsValid(systable_getnext(scan));
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return found;
}

/* An integer column of the stream that matches the key, or 0 */
static int32
read_stream_column(ScanKey key, AttrNumber column)
{
	Oid			relid = ra_extension_relid("stream");
	Relation	rel;
	SysScanDesc scan;
	HeapTuple	tuple;
	int32		result = 0;

	if (!OidIsValid(relid))
		return 0;
	rel = table_open(relid, AccessShareLock);
	scan = systable_beginscan(rel, InvalidOid, false, NULL, 1, key);
	tuple = systable_getnext(scan);
	if (HeapTupleIsValid(tuple))
	{
		bool		isnull;
		Datum		d = heap_getattr(tuple, column, RelationGetDescr(rel), &isnull);

		if (!isnull)
			result = DatumGetInt32(d);
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return result;
}
