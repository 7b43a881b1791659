/*
 * versions.c
 *	  Notices that rows of a table with valid_from were replaced by later versions.
 *
 * Triggers cannot detect this: a DELETE may only purge old versions, and TRUNCATE fires no trigger
 * of ours.  So the worker remembers the range of valid_from for each key, and reads the table again
 * after it has changed.  Rows were replaced if a key had a version in force, and all of its present
 * versions are later than all of its previous ones.  A purge keeps the latest version, so it does
 * not count.
 *
 * The key is RaShape.key_attno; without one, all rows count as versions of one key.  Reading delays
 * scoring, so larger tables are read less often, and very large ones not at all.
 */
#include "postgres.h"

#include "access/relation.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "utils/datum.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

#include "base/compat.h"
#include "worker/protection/versions.h"

/* Size of the largest table that is read */
#define MAX_BLOCKS (4 * 1024 * 1024 / BLCKSZ)

/* With more remembered keys than this, those that have no row are forgotten at once */
#define MAX_KEYS 200000

/* Pause after reading a table, for each 1,000 rows or remembered keys */
#define PAUSE_MS 100

/* A key that has had no row for this long is forgotten; if it comes back, it is a new one */
#define ABSENT_US USECS_PER_DAY

/* The least and the greatest valid_from of a key */
typedef struct Range
{
	uint32		key;			/* hash of the key's value */
	int64		first;
	int64		last;
	TimestampTz absent_since;	/* 0 if the key had a row at the latest reading */
} Range;

static HTAB *create_ranges(MemoryContext cxt);
static bool merge_ranges(HTAB *known, HTAB *present, TimestampTz now);
static int64 read_table(const RaReference *reference, HTAB *ranges);
static int64 read_rows(const RaReference *reference, Relation rel, Snapshot snapshot,
					   HTAB *ranges);

bool
ra_versions_replaced(RaVersions *versions, const RaReference *reference)
{
	TimestampTz now = GetCurrentTransactionStartTimestamp();
	bool		known = versions->relid == reference->relid &&
		versions->key_attno == reference->shape.key_attno &&
		versions->time_attno == reference->time_attno;
	bool		replaced;
	HTAB	   *present;
	int64		nrows;
	int64		work;

	if (known && (!versions->changed || now <= versions->pause_until))
		return false;
	present = create_ranges(CurrentMemoryContext);
	nrows = read_table(reference, present);

	/* start afresh: without a complete earlier reading, a purge could look like a replacement */
	if (!known || nrows < 0 || hash_get_num_entries(versions->keys) > MAX_KEYS)
	{
		HTAB	   *empty = create_ranges(TopMemoryContext);

		hash_destroy(versions->keys);
		*versions = (RaVersions) {reference->relid, reference->shape.key_attno,
		reference->time_attno, .keys = empty};
	}
	versions->changed = false;
	work = Max(nrows, hash_get_num_entries(versions->keys));
	versions->pause_until = TimestampTzPlusMilliseconds(now, work / 1000 * PAUSE_MS);
	replaced = nrows >= 0 && merge_ranges(versions->keys, present, now);
	hash_destroy(present);
	return replaced;
}

/*
 * Update the known ranges from the present ones.  Returns true if all versions of some key have
 * been replaced by later ones.
 */
static bool
merge_ranges(HTAB *known, HTAB *present, TimestampTz now)
{
	bool		replaced = false;
	HASH_SEQ_STATUS seq;
	Range	   *range;

	hash_seq_init(&seq, known);
	while ((range = hash_seq_search(&seq)) != NULL)
	{
		if (range->absent_since == 0)
			range->absent_since = now;	/* reset below if it is present */
		else if (now - range->absent_since > ABSENT_US)
			(void) hash_search(known, &range->key, HASH_REMOVE, NULL);
	}
	hash_seq_init(&seq, present);
	while ((range = hash_seq_search(&seq)) != NULL)
	{
		bool		found;
		Range	   *before = hash_search(known, &range->key, HASH_ENTER, &found);

		replaced |= found && before->first <= now && before->last < range->first;
		*before = (Range) {range->key, range->first, range->last};
	}
	return replaced;
}

/* Create a hash table of Ranges */
static HTAB *
create_ranges(MemoryContext cxt)
{
	HASHCTL		ctl = {.keysize = sizeof(uint32), .entrysize = sizeof(Range), .hcxt = cxt};

	return hash_create("risk_alert versions", 64, &ctl, HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
}

/*
 * Collect the ranges of the table and its partitions.  Returns the number of rows, or -1 if there
 * are too many or a partition is locked.
 */
static int64
read_table(const RaReference *reference, HTAB *ranges)
{
	List	   *tables = NIL;
	uint64		blocks = 0;
	int64		nrows = 0;
	Snapshot	snapshot;
	ListCell   *lc;

	foreach(lc, reference->relids)
	{
		Relation	rel;

		if (!ConditionalLockRelationOid(lfirst_oid(lc), AccessShareLock))
			return -1;
		if (get_rel_relkind(lfirst_oid(lc)) != RELKIND_RELATION)
			continue;
		rel = relation_open(lfirst_oid(lc), NoLock);
		blocks += RelationGetNumberOfBlocks(rel);
		relation_close(rel, NoLock);
		if (blocks > MAX_BLOCKS)
			return -1;
		tables = lappend_oid(tables, lfirst_oid(lc));
	}

	/* the snapshot is new, since an older one misses rows after TRUNCATE */
	snapshot = RegisterSnapshot(GetLatestSnapshot());
	foreach(lc, tables)
	{
		Relation	rel = relation_open(lfirst_oid(lc), NoLock);

		nrows += read_rows(reference, rel, snapshot, ranges);
		relation_close(rel, NoLock);
	}
	UnregisterSnapshot(snapshot);
	return nrows;
}

/* Add the rows of a table or partition to the ranges, and return their number */
static int64
read_rows(const RaReference *reference, Relation rel, Snapshot snapshot, HTAB *ranges)
{
	Form_pg_attribute time = TupleDescAttr(reference->desc, reference->time_attno - 1);
	Form_pg_attribute key = reference->shape.key_attno != 0 ?
		TupleDescAttr(reference->desc, reference->shape.key_attno - 1) : NULL;
	AttrNumber	time_attno = get_attnum(RelationGetRelid(rel), NameStr(time->attname));
	AttrNumber	key_attno = key != NULL ?
		get_attnum(RelationGetRelid(rel), NameStr(key->attname)) : 0;
	Oid			time_type = getBaseType(time->atttypid);
	TupleTableSlot *slot = table_slot_create(rel, NULL);
	TableScanDesc scan = ra_table_beginscan(rel, snapshot, 0, NULL);
	int64		nrows = 0;

	while (time_attno != 0 && table_scan_getnextslot(scan, ForwardScanDirection, slot))
	{
		uint32		hash = 0;
		bool		found;
		int64		from;
		Range	   *range;

		nrows++;
		slot_getsomeattrs(slot, Max(time_attno, key_attno));
		if (slot->tts_isnull[time_attno - 1] || (key_attno != 0 && slot->tts_isnull[key_attno - 1]))
			continue;
		if (key_attno != 0)
			hash = datum_image_hash(slot->tts_values[key_attno - 1], key->attbyval, key->attlen);
		from = ra_shape_time(slot->tts_values[time_attno - 1], time_type);
		range = hash_search(ranges, &hash, HASH_ENTER, &found);
		range->first = found ? Min(range->first, from) : from;
		range->last = found ? Max(range->last, from) : from;
	}
	table_endscan(scan);
	ExecDropSingleTupleTableSlot(slot);
	return nrows;
}
