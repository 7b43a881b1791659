/*
 * uses.c
 *	  Table reference_use: which columns of referenced tables are in use, and for what.
 *
 * The table is derived from a stream's configuration whenever that changes.  It lets the trigger of
 * a referenced table (overlay/reference_changes.c) and DDL commands
 * (rules/ddl/referenced.c) do without rule sets.
 * It also has the tables that the stream reads for features over other streams.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "storage/lmgr.h"
#include "utils/array.h"
#include "utils/rel.h"

#include "base/extension.h"
#include "features/reference/reference.h"
#include "features/reference/uses.h"

/* Columns of the table; see sql/install/rules/references.sql */
enum
{
	USE_REFERENCE, USE_STREAM, USE_RELATION, USE_ATTNUMS, USE_IN_WINDOWS, USE_KEY, USE_TIME,
	USE_COLUMNS
};

static List *array_members(Datum array);
static Datum members_array(const Bitmapset *set);
static void store_use(const RaFeatureSet *fs, const RaReference *reference, bool own);
static bool is_reported(const List *uses, int32 stream_id, const RaReference *reference);

List *
ra_reference_uses(Oid relid)
{
	Oid			table = ra_extension_relid("reference_use");
	List	   *uses = NIL;
	Relation	rel;
	SysScanDesc scan;
	HeapTuple	tuple;

	if (!OidIsValid(table))
		return NIL;
	rel = table_open(table, AccessShareLock);
	if (RelationGetDescr(rel)->natts != USE_COLUMNS)
		elog(ERROR, "table risk_alert.reference_use does not fit the library");
	scan = systable_beginscan(rel, InvalidOid, false, NULL, 0, NULL);
	while ((tuple = systable_getnext(scan)) != NULL)
	{
		Datum		values[USE_COLUMNS];
		bool		nulls[USE_COLUMNS];
		RaReferenceUse *use;

		heap_deform_tuple(tuple, RelationGetDescr(rel), values, nulls);
		if (OidIsValid(relid) && DatumGetObjectId(values[USE_RELATION]) != relid)
			continue;
		use = palloc(sizeof(RaReferenceUse));
		use->reference_id = DatumGetInt32(values[USE_REFERENCE]);
		use->stream_id = DatumGetInt32(values[USE_STREAM]);
		use->relid = DatumGetObjectId(values[USE_RELATION]);
		use->attnos = array_members(values[USE_ATTNUMS]);
		use->in_windows = array_members(values[USE_IN_WINDOWS]);
		use->key_attno = DatumGetInt16(values[USE_KEY]);
		use->time_attno = DatumGetInt16(values[USE_TIME]);
		uses = lappend(uses, use);
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return uses;
}

static List *
array_members(Datum array)
{
	List	   *members = NIL;
	Datum	   *elements;
	int			n;

	deconstruct_array(DatumGetArrayTypeP(array), INT2OID, 2, true, TYPALIGN_SHORT, &elements, NULL,
					  &n);
	for (int i = 0; i < n; i++)
		members = lappend_int(members, DatumGetInt16(elements[i]));
	return members;
}

void
ra_reference_uses_store(const RaFeatureSet *fs)
{
	List	   *before = ra_reference_uses(InvalidOid);
	List	   *ids = NIL;
	ListCell   *lc;

	if (before == NIL && fs->nreferences == 0 && fs->sources == NIL)
		return;
	SPI_connect();
	for (const RaReference *r = fs->references; r < fs->references + fs->nreferences; r++)
	{
		/* wait for transactions whose triggers have not reported what is needed from now on */
		foreach(lc, r->error == NULL && !is_reported(before, fs->stream_id, r) ? r->relids : NIL)
			LockRelationOid(lfirst_oid(lc), ShareLock);
		store_use(fs, r, true);
		ids = lappend_int(ids, r->id);
	}
	foreach(lc, fs->sources)
	{
		const RaFeatureSet *source = lfirst(lc);
		RaReference table = {.id = -source->stream_id, .relid = source->relid};

		for (int i = 0; i < source->ncaptured; i++)
			table.columns = bms_add_member(table.columns, source->captured[i]);
		store_use(fs, &table, false);
		ids = lappend_int(ids, table.id);
		for (int i = 0; i < source->nreferences; i++)
		{
			if (source->references[i].in_windows == NULL && source->references[i].shown == NULL)
				continue;
			store_use(fs, &source->references[i], false);
			ids = lappend_int(ids, source->references[i].id);
		}
	}
	foreach(lc, before)
	{
		const RaReferenceUse *use = lfirst(lc);

		if (use->stream_id == fs->stream_id && !list_member_int(ids, use->reference_id) &&
			SPI_execute(psprintf("DELETE FROM risk_alert.reference_use WHERE reference_id = %d"
								 " AND stream_id = %d", use->reference_id, use->stream_id),
						false, 0) != SPI_OK_DELETE)
			elog(ERROR, "could not delete the use of reference %d", use->reference_id);
	}
	SPI_finish();
}

/*
 * Store a reference's row of reference_use.  "own" is false for a reference of a source.  Its in_windows stays
 * empty: a source's windows are not cached if they use a reference, so they need no notice of changes.
 */
static void
store_use(const RaFeatureSet *fs, const RaReference *reference, bool own)
{
	Oid			types[USE_COLUMNS] =
	{INT4OID, INT4OID, OIDOID, INT2ARRAYOID, INT2ARRAYOID, INT2OID, INT2OID};
	Datum		values[USE_COLUMNS] = {
		Int32GetDatum(reference->id), Int32GetDatum(fs->stream_id),
		ObjectIdGetDatum(reference->relid), members_array(reference->columns),
		members_array(own ? reference->in_windows : NULL),
		Int16GetDatum(reference->shape.key_attno), Int16GetDatum(reference->time_attno)
	};

	/* leave a broken reference's stored row as it is; it applies again once the reference is repaired */
	if (reference->error != NULL)
		return;
	if (SPI_execute_with_args("INSERT INTO risk_alert.reference_use AS u"
							  " VALUES ($1, $2, $3, $4, $5, $6, $7)"
							  " ON CONFLICT (reference_id, stream_id)"
							  " DO UPDATE SET (relation, attnums, in_windows, key_attnum,"
							  " time_attnum) = ($3, $4, $5, $6, $7) WHERE u <> EXCLUDED",
							  USE_COLUMNS, types, values, NULL, false, 0) != SPI_OK_INSERT)
		elog(ERROR, "could not store the use of reference %d", reference->id);
}

static Datum
members_array(const Bitmapset *set)
{
	Datum	   *elements = palloc((bms_num_members(set) + 1) * sizeof(Datum));
	int			n = 0;

	for (int attno = -1; (attno = bms_next_member(set, attno)) >= 0;)
		elements[n++] = Int16GetDatum(attno);
	return PointerGetDatum(construct_array(elements, n, INT2OID, 2, true, TYPALIGN_SHORT));
}

/* Does the trigger already report all changes that matter for the reference? */
static bool
is_reported(const List *uses, int32 stream_id, const RaReference *reference)
{
	ListCell   *lc;

	foreach(lc, uses)
	{
		const RaReferenceUse *use = lfirst(lc);
		int			attno = -1;

		if (use->reference_id != reference->id || use->stream_id != stream_id ||
			use->key_attno != reference->shape.key_attno)
			continue;
		while ((attno = bms_next_member(reference->in_windows, attno)) >= 0)
		{
			if (!list_member_int(use->in_windows, attno))
				return false;
		}
		return true;
	}
	return false;
}
