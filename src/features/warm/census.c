/*
 * census.c
 *	  Makes sure that every entity with recent rows has a window, so that a missing one is empty.
 *
 * warm.c cannot prove that: it skips old parts of the table, and a row can move to a block that it
 * has passed.  The census walks through the index on the entity and the time instead, in short
 * turns.  There a row keeps its place unless one of these columns changes, and that is an event,
 * which the worker notes by itself (ra_cache_begin_census()).  The heap is not read, so the entry of
 * a deleted row may cause a needless load.
 *
 * The census of an entity is given up if the cache fills, if its indexes are too large, or if a
 * partition is locked or has no such index.  Missing windows are then read from the table.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/nbtree.h"
#include "access/relscan.h"
#include "access/table.h"
#include "catalog/pg_inherits.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "storage/lmgr.h"
#include "utils/datum.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/timestamp.h"

#include "base/citus.h"
#include "base/compat.h"
#include "base/guc.h"
#include "features/define/placement.h"
#include "features/update/missing.h"
#include "features/warm/census.h"
#include "features/warm/preload.h"

/* An entity's indexes may be this many times as large as risk_alert.feature_memory */
#define INDEX_FACTOR 8

/* A step reads this many entries, and more while the index's first column has the value at which it began */
#define STEP_ENTRIES 500

/* The census is given up if one step has to read this many entries */
#define MOST_ENTRIES 1000000

typedef enum Progress
{
	MORE, TABLE_DONE, GIVEN_UP
} Progress;

static Oid	find_table(const RaFeatureSet *fs, Oid from);
static Progress count_table(RaFeed *feed, RaCensus *census);
static Progress count_entries(RaFeed *feed, RaCensus *census, Relation table, Relation index,
							  const AttrNumber *attnos);
static void count_entry(RaFeed *feed, int n, Relation index, const AttrNumber *attnos,
						const Datum *values, const bool *nulls, int64 now);
static void set_resume(RaCensus *census, Relation index, const Datum *value);


/* Rows that bypass the capture trigger would falsify a census, so bypass/missed.c must be able to detect them */
bool
ra_census_applies(const RaFeed *feed, int entity)
{
	return ra_can_preload(feed, entity) && feed->fs->entities[entity].counts == RA_COUNTS_STORED &&
		!ra_is_spread(feed->fs) && pgstat_track_counts && !ra_citus_installed();
}

void
ra_census_reset(RaCensus *census)
{
	set_resume(census, NULL, NULL);
	*census = (RaCensus) {0};
}

bool
ra_census(RaFeed *feed, RaCensus *census, TimestampTz until)
{
	for (int step = 0; census->entity < feed->nentities &&
		 (step == 0 || GetCurrentTimestamp() < until); step++)
	{
		RaInstance	instance = feed->instances[census->entity];
		Progress	progress = GIVEN_UP;

		if (ra_census_applies(feed, census->entity) && ra_cache_has_room())
		{
			if (!OidIsValid(census->table))
				ra_cache_begin_census(instance);
			census->table = find_table(feed->fs, census->table);
			progress = OidIsValid(census->table) ? count_table(feed, census) : TABLE_DONE;
		}
		if (progress == MORE)
			continue;
		set_resume(census, NULL, NULL);
		if (progress == TABLE_DONE && OidIsValid(census->table))
			census->table++;
		else
		{
			if (progress == TABLE_DONE)
				ra_cache_end_census(instance);
			*census = (RaCensus) {census->entity + 1};
		}
	}
	return census->entity < feed->nentities;
}

/* Return the table or partition with the lowest OID from this one on, or InvalidOid */
static Oid
find_table(const RaFeatureSet *fs, Oid from)
{
	Oid			found = InvalidOid;
	ListCell   *lc;

	foreach(lc, find_all_inheritors(fs->relid, NoLock, NULL))
	{
		if (lfirst_oid(lc) >= from && (!OidIsValid(found) || lfirst_oid(lc) < found) &&
			get_rel_relkind(lfirst_oid(lc)) != RELKIND_PARTITIONED_TABLE)
			found = lfirst_oid(lc);
	}
	return found;
}

/* Scan the next part of the current table's index, and load the windows that turn out to be missing */
static Progress
count_table(RaFeed *feed, RaCensus *census)
{
	const RaFeatureSet *fs = feed->fs;
	const RaColumns *columns = &fs->entities[census->entity].columns;
	AttrNumber *attnos = palloc((columns->n + 1) * sizeof(AttrNumber));
	Progress	progress = GIVEN_UP;
	Relation	table;
	Oid			indexid;

	if (!ConditionalLockRelationOid(census->table, AccessShareLock) ||
		(table = try_table_open(census->table, NoLock)) == NULL)
		return GIVEN_UP;
	for (int i = 0; i <= columns->n; i++)
		attnos[i] = get_attnum(census->table,
							   get_attname(fs->relid, i < columns->n ? columns->attnos[i] :
										   fs->time_attno, false));
	indexid = ra_find_entity_index(table, columns->n, attnos, attnos[columns->n]);
	feed->missing = NULL;

	/* a position is of no use in another index */
	if (census->resume != NULL && indexid != census->index)
		indexid = InvalidOid;
	if (OidIsValid(indexid) && ConditionalLockRelationOid(indexid, AccessShareLock))
	{
		Relation	index = index_open(indexid, AccessShareLock);

		census->index = indexid;
		census->pages += census->resume == NULL ? RelationGetNumberOfBlocks(index) : 0;
		if (census->pages * (BLCKSZ / 1024) <= (uint64) ra_feature_memory * INDEX_FACTOR)
			progress = count_entries(feed, census, table, index, attnos);
		index_close(index, AccessShareLock);
		UnlockRelationOid(indexid, AccessShareLock);
	}
	table_close(table, AccessShareLock);
	ra_missing_read(feed);
	return progress;
}

/* Read a step's entries of an index.  "attnos" has the entity's columns, and then the time. */
static Progress
count_entries(RaFeed *feed, RaCensus *census, Relation table, Relation index,
			  const AttrNumber *attnos)
{
	Oid			type = index->rd_opcintype[0];
	Oid			collation = index->rd_indcollation[0];
	ScanDirection direction = (index->rd_indoption[0] & INDOPTION_DESC) != 0 ?
		BackwardScanDirection : ForwardScanDirection;
	int64		now = GetCurrentTimestamp();
	char	   *resume = census->resume;
	Datum		start = (Datum) 0;
	Progress	progress = TABLE_DONE;
	ScanKeyData key;
	IndexScanDesc scan;
	bool		isnull;

	/* an index on a column of type name stores another type */
	for (int k = 0; k <= feed->fs->entities[census->entity].columns.n; k++)
	{
		if (TupleDescAttr(index->rd_att, k)->atttypid !=
			TupleDescAttr(table->rd_att, index->rd_index->indkey.values[k] - 1)->atttypid)
			return GIVEN_UP;
	}
	if (resume == NULL)
		ScanKeyEntryInitialize(&key, SK_ISNULL | SK_SEARCHNOTNULL, 1, InvalidStrategy, InvalidOid,
							   InvalidOid, InvalidOid, (Datum) 0);
	else
	{
		start = datumRestore(&resume, &isnull);
		ScanKeyEntryInitialize(&key, 0, 1, BTGreaterEqualStrategyNumber, InvalidOid, collation,
							   get_opcode(get_opfamily_member(index->rd_opfamily[0], type, type,
															  BTGreaterEqualStrategyNumber)), start);
	}
	scan = ra_index_beginscan(table, index, SnapshotAny, 1, 0);
	scan->xs_want_itup = true;
	index_rescan(scan, &key, 1, NULL, 0);
	for (int n = 0; progress == TABLE_DONE && index_getnext_tid(scan, direction) != NULL; n++)
	{
		Datum		values[INDEX_MAX_KEYS];
		bool		nulls[INDEX_MAX_KEYS];

		CHECK_FOR_INTERRUPTS();
		index_deform_tuple(scan->xs_itup, scan->xs_itupdesc, values, nulls);
		count_entry(feed, census->entity, index, attnos, values, nulls, now);
		if (n == MOST_ENTRIES)
			progress = GIVEN_UP;
		else if (n >= STEP_ENTRIES &&
				 (resume == NULL ||
				  DatumGetInt32(FunctionCall2Coll(index_getprocinfo(index, 1, BTORDER_PROC),
												  collation, values[0], start)) != 0))
		{
			set_resume(census, index, &values[0]);
			progress = MORE;
		}
	}
	index_endscan(scan);
	return progress;
}

/* For an index entry: request its window if the entry is recent, or else note its time as uncached */
static void
count_entry(RaFeed *feed, int n, Relation index, const AttrNumber *attnos, const Datum *values,
			const bool *nulls, int64 now)
{
	const RaFeatureSet *fs = feed->fs;
	const RaEntity *entity = &fs->entities[n];
	int			ncolumns = entity->columns.n;
	Datum		key[INDEX_MAX_KEYS];
	RaEntityHash hash;
	int64		time;

	if (nulls[ncolumns] || !ra_time_value(fs, values[ncolumns], &time))
		return;
	if (time <= ra_needed_from(entity, now))
	{
		ra_cache_note_uncached(feed->instances[n], time);
		return;
	}
	for (int i = 0; i < ncolumns; i++)
	{
		int			k = 0;

		while (index->rd_index->indkey.values[k] != attnos[i])
			k++;
		if (nulls[k])
			return;
		key[i] = values[k];
	}
	hash = ra_entity_id_of(&entity->columns, key).hash;
	if (!ra_cache_has(feed->instances[n], hash))
		ra_missing_note_values(feed, n, hash, key, now);
}

/* Set where the next step begins; at the start of an index if value is NULL */
static void
set_resume(RaCensus *census, Relation index, const Datum *value)
{
	Form_pg_attribute att = value != NULL ? TupleDescAttr(index->rd_att, 0) : NULL;
	char	   *end;

	if (census->resume != NULL)
		pfree(census->resume);
	census->resume = NULL;
	if (value == NULL)
		return;
	census->resume = end = MemoryContextAlloc(TopMemoryContext,
											  datumEstimateSpace(*value, false, att->attbyval,
																 att->attlen));
	datumSerialize(*value, false, att->attbyval, att->attlen, &end);
}
