/*
 * change_log.c
 *	  Records that stored rows were updated, deleted or moved, for backtests.
 *
 * A backtest reads rows as they are now.  To tell its user what may have been different when the
 * events were scored, it needs two facts that the table does not keep:
 *
 * - Which columns were updated, and whether rows were deleted.  Table row_change has this by day of
 *	 the event time, so its size does not depend on the number of changed rows.
 * - Which rows were moved to another partition, or deleted and inserted again.  Such a row looks
 *	 like a new one that arrived late.  Table row_move has the transactions that wrote such rows.
 *
 * A transaction collects its records in memory and writes them before it commits.  Neither table
 * has a unique index, so writers never wait for each other; two of them may store the same record.
 * Records of a rolled-back subtransaction are kept.  At worst they cause a needless warning.
 *
 * A row counts as moved if the transaction has deleted a row with the same key.  The deleted values
 * are not kept.  Instead, each column has a checksum to which deletions add and from which
 * reinsertions subtract, so it ends as zero unless the column was changed on the way.
 */
#include "postgres.h"

#include "access/detoast.h"
#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/indexing.h"
#include "catalog/partition.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_partitioned_table.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/fmgroids.h"
#include "utils/hsearch.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"
#include "utils/timestamp.h"

#include "base/compat.h"
#include "base/extension.h"
#include "capture/history/change_log.h"
#include "capture/history/commit_order.h"
#include "capture/stream.h"
#include "capture/xidset.h"

/* Columns of tables stream, row_change and row_move */
#define Anum_stream_id			1	/* in all three */
#define Anum_stream_relation	3
#define Anum_stream_key			4
#define Anum_stream_event_time	5
#define Anum_change_first_day	2
#define Anum_change_last_day	3
#define Anum_change_kind		4
#define Anum_change_attnum		5
#define Natts_change			5
#define Anum_move_xid			2
#define Anum_move_last_day		3
#define Natts_move				3

/* The last_day that marks a rewrite in row_move */
#define REWRITE_DAY DATEVAL_NOBEGIN

/* A transaction that deletes more rows than this counts all rows that it then inserts as moved */
#define MAX_DELETED_KEYS 100000

/* What the transaction has done to the rows of one day */
typedef struct Day
{
	DateADT		day;			/* hash key */
	Bitmapset  *updated;		/* columns of the root table; includes 0 after any UPDATE */
	int64		removed;		/* deleted rows, less the reinserted ones */
	bool		received;		/* true if a row was reinserted */
} Day;

/* What the transaction has done to one stream */
typedef struct StreamLog
{
	int32		stream_id;
	Oid			root;
	AttrNumber	time_attno;		/* in the root table */
	Bitmapset  *key;			/* the key's columns in the root table */
	HTAB	   *days;

	/* the table that was changed last */
	Oid			relid;
	int			natts;
	AttrNumber *root_attnos;	/* by its column number - 1; 0 for dropped columns */

	HTAB	   *deleted_keys;	/* hashes of the deleted rows' keys; NULL until a row is deleted */
	Bitmapset  *identity;		/* the columns that are hashed */
	int64		removed;		/* as in Day, for all days */
	uint32	   *checksums;		/* by column number in the root table */
	int			nchecksums;
	List	   *moves;			/* xmins of reinserted rows, as OIDs */
	DateADT		last_moved;		/* the latest day of those rows */
	List	   *rewrites;		/* those of the moves that were rewrites of the table */
	List	   *partitions;		/* RaRowChanges for removed partitions and conversions */
} StreamLog;

/* How long a session relies on having seen a record in row_change, which pruning may remove */
#define REMEMBER_MS 10000

/* The StreamLogs of this transaction, in TopTransactionContext */
static List *logs = NIL;

static StreamLog *find_log(int32 stream_id);
static StreamLog *open_log(int32 stream_id);
static Bitmapset *identifying_columns(const StreamLog *log, Relation rel);
static SysScanDesc scan_stream(Relation rel, Oid index, int32 stream_id);
static void map_columns(StreamLog *log, Relation rel);
static Day *day_of_row(StreamLog *log, TupleTableSlot *row);
static bool day_of_value(Oid type, Datum value, DateADT *day);
static void note_update(StreamLog *log, TupleTableSlot *old, TupleTableSlot *new, bool compare);
static void note_delete(StreamLog *log, Relation rel, TupleTableSlot *row);
static void note_move(StreamLog *log, TransactionId xmin);
static void note_insert(StreamLog *log, TupleTableSlot *row, TransactionId xmin);
static uint32 hash_key(const StreamLog *log, TupleTableSlot *row);
static void add_to_checksums(StreamLog *log, TupleTableSlot *row, int sign);
static uint32 hash_column(TupleTableSlot *row, int i);
static bool is_empty(Oid relid);
static void narrow_to_bound(const StreamLog *log, Oid partition, Oid parent, RaRowChange *change);
static List *pending_changes(const StreamLog *log);
static RaRowChange *make_change(DateADT day, char kind, AttrNumber attnum);
static RaRowChange *change_of_tuple(Relation rel, HeapTuple tuple);
static void write_log(const StreamLog *log);
static bool is_remembered(const StreamLog *log, const RaRowChange *change, bool remember);
static Relation open_records(const char *name);
static bool still_exists(const StreamLog *log);
static bool is_recorded(Relation rel, Oid index, int32 stream_id, const RaRowChange *change);
static void insert_record(Relation rel, Datum *values);


void
ra_change_log_row(int32 stream_id, bool screened, const TriggerData *call)
{
	HeapTupleHeader header = call->tg_trigtuple->t_data;
	StreamLog  *log = find_log(stream_id);
	bool		never_scored;

	if (TRIGGER_FIRED_BY_INSERT(call->tg_event))
	{
		/* COPY FREEZE keeps the raw xmin; a row of a foreign partition has none */
		if (TransactionIdIsCurrentTransactionId(HeapTupleHeaderGetRawXmin(header)))
			ra_commit_order_note(HeapTupleHeaderGetRawXmin(header));
		if (log == NULL || log->deleted_keys == NULL)
			return;
	}
	if (log == NULL && (log = open_log(stream_id)) == NULL)
		return;
	map_columns(log, call->tg_relation);

	/*
	 * The worker sees only the last version of a row that this transaction has inserted.  A row
	 * that it has updated or moved has its xmin too, but was there before.
	 */
	never_scored = !screened && log->moves == NIL && (header->t_infomask & HEAP_UPDATED) == 0 &&
		TransactionIdIsCurrentTransactionId(HeapTupleHeaderGetXmin(header));

	if (TRIGGER_FIRED_BY_INSERT(call->tg_event))
		note_insert(log, call->tg_trigslot, HeapTupleHeaderGetRawXmin(header));
	else if (TRIGGER_FIRED_BY_UPDATE(call->tg_event))
		note_update(log, call->tg_trigslot, call->tg_newslot, !never_scored);
	else if (!never_scored)
		note_delete(log, call->tg_relation, call->tg_trigslot);
}

static StreamLog *
find_log(int32 stream_id)
{
	ListCell   *lc;

	foreach(lc, logs)
	{
		if (((StreamLog *) lfirst(lc))->stream_id == stream_id)
			return lfirst(lc);
	}
	return NULL;
}

/* Begin the transaction's log of a stream.  Returns NULL if the stream no longer exists. */
static StreamLog *
open_log(int32 stream_id)
{
	Relation	rel = table_open(ra_extension_relid("stream"), AccessShareLock);
	TupleDesc	desc = RelationGetDescr(rel);
	SysScanDesc scan = scan_stream(rel, InvalidOid, stream_id);
	HeapTuple	tuple = systable_getnext(scan);
	StreamLog  *log = NULL;

	if (HeapTupleIsValid(tuple))
	{
		MemoryContext caller = MemoryContextSwitchTo(TopTransactionContext);
		HASHCTL		ctl = {.keysize = sizeof(DateADT), .entrysize = sizeof(Day)};
		bool		isnull;
		Datum		time = heap_getattr(tuple, Anum_stream_event_time, desc, &isnull);
		Datum		key = heap_getattr(tuple, Anum_stream_key, desc, &isnull);
		Datum	   *names;
		int			n;

		log = palloc0(sizeof(StreamLog));
		log->stream_id = stream_id;
		log->last_moved = DATEVAL_NOBEGIN;
		log->root = DatumGetObjectId(heap_getattr(tuple, Anum_stream_relation, desc, &isnull));
		log->time_attno = get_attnum(log->root, NameStr(*DatumGetName(time)));
		deconstruct_array(DatumGetArrayTypeP(key), NAMEOID, NAMEDATALEN, false, TYPALIGN_CHAR,
						  &names, NULL, &n);
		for (int k = 0; k < n; k++)
		{
			AttrNumber	attno = get_attnum(log->root, NameStr(*DatumGetName(names[k])));

			if (attno > 0)
				log->key = bms_add_member(log->key, attno);
		}
		ctl.hcxt = TopTransactionContext;
		log->days = hash_create("risk_alert changed days", 8, &ctl,
								HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
		logs = lappend(logs, log);
		MemoryContextSwitchTo(caller);
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return log;
}

/*
 * Return the key's columns that stay the same when a row moves.  A primary key must include the
 * partition key, as (id, state) does, and an UPDATE moves a row by changing that.
 */
static Bitmapset *
identifying_columns(const StreamLog *log, Relation rel)
{
	Bitmapset  *rest = bms_copy(log->key);
	List	   *ancestors = rel->rd_rel->relispartition ?
		get_partition_ancestors(RelationGetRelid(rel)) : NIL;
	ListCell   *lc;

	foreach(lc, ancestors)
	{
		HeapTuple	tuple = SearchSysCacheCopy1(PARTRELID, ObjectIdGetDatum(lfirst_oid(lc)));
		Form_pg_partitioned_table form = (Form_pg_partitioned_table) GETSTRUCT(tuple);

		for (int i = 0; i < form->partnatts; i++)
		{
			char	   *name = get_attname(lfirst_oid(lc), form->partattrs.values[i], true);

			if (name != NULL)
				rest = bms_del_member(rest, get_attnum(log->root, name));
		}
	}
	return bms_is_empty(rest) ? log->key : rest;
}

/* Scan a table for the committed rows of a stream, whatever the transaction's snapshot */
static SysScanDesc
scan_stream(Relation rel, Oid index, int32 stream_id)
{
	ScanKeyData key;

	ScanKeyInit(&key, Anum_stream_id, BTEqualStrategyNumber, F_INT4EQ, Int32GetDatum(stream_id));
	return systable_beginscan(rel, index, OidIsValid(index), NULL, 1, &key);
}

/* Find the root table's number for each column of rel, which may be a partition */
static void
map_columns(StreamLog *log, Relation rel)
{
	TupleDesc	desc = RelationGetDescr(rel);
	AttrNumber *attnos;

	if (log->relid == RelationGetRelid(rel) && log->natts == desc->natts)
		return;
	attnos = MemoryContextAllocZero(TopTransactionContext, desc->natts * sizeof(AttrNumber));
	for (int i = 0; i < desc->natts; i++)
	{
		Form_pg_attribute att = TupleDescAttr(desc, i);

		if (!att->attisdropped)
			attnos[i] = RelationGetRelid(rel) == log->root ? att->attnum :
				get_attnum(log->root, NameStr(att->attname));
	}
	if (log->root_attnos != NULL)
		pfree(log->root_attnos);
	log->root_attnos = attnos;
	log->relid = RelationGetRelid(rel);
	log->natts = desc->natts;
}

/* Return the entry for the day of a row's event time, or NULL if the row has no finite time */
static Day *
day_of_row(StreamLog *log, TupleTableSlot *row)
{
	slot_getallattrs(row);
	for (int i = 0; i < log->natts; i++)
	{
		DateADT		number;
		Day		   *day;
		bool		found;

		if (log->root_attnos[i] != log->time_attno || row->tts_isnull[i] ||
			!day_of_value(TupleDescAttr(row->tts_tupleDescriptor, i)->atttypid,
						  row->tts_values[i], &number))
			continue;
		day = hash_search(log->days, &number, HASH_ENTER, &found);
		if (!found)
			*day = (Day) {.day = number};
		return day;
	}
	return NULL;
}

/* Find the day of a value.  Returns false unless it is a finite date or timestamp. */
static bool
day_of_value(Oid type, Datum value, DateADT *day)
{
	if (type >= FirstNormalObjectId)
		type = getBaseType(type);
	if (type == DATEOID)
	{
		*day = DatumGetDateADT(value);
		return !DATE_NOT_FINITE(*day);
	}
	if (type != TIMESTAMPOID && type != TIMESTAMPTZOID)
		return false;
	*day = ra_day_of(DatumGetTimestamp(value));
	return !TIMESTAMP_NOT_FINITE(DatumGetTimestamp(value));
}

/* Note an UPDATE and, if "compare" is set, the columns whose values it has changed */
static void
note_update(StreamLog *log, TupleTableSlot *old, TupleTableSlot *new, bool compare)
{
	Day		   *old_day = day_of_row(log, old);
	Day		   *day = day_of_row(log, new);
	Bitmapset  *changed = bms_make_singleton(0);
	MemoryContext caller;

	for (int i = 0; compare && i < log->natts; i++)
	{
		Form_pg_attribute att = TupleDescAttr(new->tts_tupleDescriptor, i);
		Datum		a = old->tts_values[i];
		Datum		b = new->tts_values[i];

		if (log->root_attnos[i] <= 0 || (old->tts_isnull[i] && new->tts_isnull[i]))
			continue;

		/* an ORM writes long values back unchanged, which gives them other TOAST pointers */
		if (old->tts_isnull[i] || new->tts_isnull[i] ||
			!(datumIsEqual(a, b, att->attbyval, att->attlen) ||
			  datum_image_eq(a, b, att->attbyval, att->attlen)))
			changed = bms_add_member(changed, log->root_attnos[i]);
	}
	caller = MemoryContextSwitchTo(TopTransactionContext);
	if (day != NULL)
		day->updated = bms_add_members(day->updated, changed);
	if (old_day != NULL && old_day != day)
		old_day->updated = bms_add_members(old_day->updated, changed);
	MemoryContextSwitchTo(caller);
	bms_free(changed);
}

static void
note_delete(StreamLog *log, Relation rel, TupleTableSlot *row)
{
	Day		   *day = day_of_row(log, row);
	uint32		key;

	if (log->deleted_keys == NULL)
	{
		HASHCTL		ctl = {.keysize = sizeof(uint32), .entrysize = sizeof(uint32)};
		MemoryContext caller = MemoryContextSwitchTo(TopTransactionContext);

		log->identity = identifying_columns(log, rel);
		ctl.hcxt = TopTransactionContext;
		log->deleted_keys = hash_create("risk_alert deleted keys", 8, &ctl,
										HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
		MemoryContextSwitchTo(caller);
	}
	key = hash_key(log, row);
	if (hash_get_num_entries(log->deleted_keys) < MAX_DELETED_KEYS)
		(void) hash_search(log->deleted_keys, &key, HASH_ENTER, NULL);
	if (day != NULL)
		day->removed++;
	log->removed++;
	add_to_checksums(log, row, 1);
}

/* Note an inserted row if it takes the place of a deleted one */
static void
note_insert(StreamLog *log, TupleTableSlot *row, TransactionId xmin)
{
	uint32		key = hash_key(log, row);
	Day		   *day;

	if (hash_get_num_entries(log->deleted_keys) < MAX_DELETED_KEYS &&
		hash_search(log->deleted_keys, &key, HASH_FIND, NULL) == NULL)
		return;
	day = day_of_row(log, row);
	if (day != NULL)
	{
		day->removed--;
		day->received = true;
		log->last_moved = Max(log->last_moved, day->day);
	}
	log->removed--;
	add_to_checksums(log, row, -1);
	note_move(log, xmin);
}

static void
note_move(StreamLog *log, TransactionId xmin)
{
	MemoryContext caller = MemoryContextSwitchTo(TopTransactionContext);

	if (log->moves == NIL || llast_oid(log->moves) != xmin)
		log->moves = lappend_oid(log->moves, xmin);
	MemoryContextSwitchTo(caller);
}

/* Hash the columns that identify a row wherever it is stored */
static uint32
hash_key(const StreamLog *log, TupleTableSlot *row)
{
	uint32		hash = 0;

	slot_getallattrs(row);
	for (int i = 0; i < log->natts; i++)
	{
		/* a sum, because partitions may have their columns in different orders */
		if (log->root_attnos[i] > 0 && bms_is_member(log->root_attnos[i], log->identity))
			hash += murmurhash32(hash_column(row, i) + log->root_attnos[i]);
	}
	return hash;
}

static void
add_to_checksums(StreamLog *log, TupleTableSlot *row, int sign)
{
	for (int i = 0; i < log->natts; i++)
	{
		AttrNumber	attno = log->root_attnos[i];

		if (attno <= 0)
			continue;
		if (attno >= log->nchecksums)
		{
			int			n = attno + log->natts;
			uint32	   *larger = MemoryContextAllocZero(TopTransactionContext, n * sizeof(uint32));

			if (log->nchecksums > 0)
				memcpy(larger, log->checksums, log->nchecksums * sizeof(uint32));
			log->checksums = larger;
			log->nchecksums = n;
		}
		log->checksums[attno] += (uint32) sign * hash_column(row, i);
	}
}

/* Hash a value.  Of a toasted one only the size counts, so that a DELETE need not read it. */
static uint32
hash_column(TupleTableSlot *row, int i)
{
	Form_pg_attribute att = TupleDescAttr(row->tts_tupleDescriptor, i);
	Datum		value = row->tts_values[i];

	if (row->tts_isnull[i])
		return 1;
	if (att->attlen == -1 && (VARATT_IS_EXTERNAL(DatumGetPointer(value)) ||
							  VARATT_IS_COMPRESSED(DatumGetPointer(value))))
		return murmurhash32((uint32) toast_raw_datum_size(value));
	return datum_image_hash(value, att->attbyval, att->attlen);
}


/*
 * Removed partitions
 */

void
ra_change_log_partition(Oid partition, Oid parent)
{
	int32		stream_id = ra_stream_by_relid(parent);
	StreamLog  *log = find_log(stream_id);
	RaRowChange *change;
	MemoryContext caller;

	if (stream_id == 0 || is_empty(partition))
		return;
	if (log == NULL && (log = open_log(stream_id)) == NULL)
		return;
	caller = MemoryContextSwitchTo(TopTransactionContext);
	change = make_change(ra_day_of(GetCurrentTimestamp()), RA_CHANGE_PARTITION, 0);
	change->first_day = DATEVAL_NOBEGIN;
	log->partitions = lappend(log->partitions, change);
	MemoryContextSwitchTo(caller);
	narrow_to_bound(log, partition, parent, change);
}

/* Is this known to be a table without pages?  TRUNCATE has not locked it yet. */
static bool
is_empty(Oid relid)
{
	Relation	rel;
	bool		empty;

	if (get_rel_relkind(relid) != RELKIND_RELATION ||
		!ConditionalLockRelationOid(relid, AccessShareLock))
		return false;
	rel = try_table_open(relid, NoLock);
	empty = rel != NULL && RelationGetNumberOfBlocks(rel) == 0;
	if (rel != NULL)
		table_close(rel, NoLock);
	UnlockRelationOid(relid, AccessShareLock);
	return empty;
}

/* If the partition holds a range of event times, set the days of the change to that range */
static void
narrow_to_bound(const StreamLog *log, Oid partition, Oid parent, RaRowChange *change)
{
	HeapTuple	key = SearchSysCacheCopy1(PARTRELID, ObjectIdGetDatum(parent));
	HeapTuple	class = SearchSysCacheCopy1(RELOID, ObjectIdGetDatum(partition));
	Form_pg_partitioned_table form;
	PartitionBoundSpec *bound;
	Const	   *lower;
	Const	   *upper;
	Datum		stored;
	DateADT		day;
	bool		isnull;

	if (!HeapTupleIsValid(key) || !HeapTupleIsValid(class))
		return;
	form = (Form_pg_partitioned_table) GETSTRUCT(key);
	stored = SysCacheGetAttr(RELOID, class, Anum_pg_class_relpartbound, &isnull);
	if (isnull || form->partstrat != PARTITION_STRATEGY_RANGE || form->partnatts != 1 ||
		form->partattrs.values[0] == 0 ||
		get_attnum(log->root, get_attname(parent, form->partattrs.values[0], false)) !=
		log->time_attno)
		return;
	bound = stringToNode(TextDatumGetCString(stored));
	if (bound->is_default)
		return;
	lower = (Const *) linitial_node(PartitionRangeDatum, bound->lowerdatums)->value;
	upper = (Const *) linitial_node(PartitionRangeDatum, bound->upperdatums)->value;
	if (lower != NULL && day_of_value(lower->consttype, lower->constvalue, &day))
		change->first_day = day;

	/* the upper bound is exclusive */
	if (upper != NULL && day_of_value(upper->consttype, upper->constvalue, &day))
		change->last_day = getBaseType(upper->consttype) == DATEOID ? day - 1 :
			ra_day_of(DatumGetTimestamp(upper->constvalue) - 1);
}


/*
 * Writing and reading the records
 */

/* Return the RaRowChanges that the transaction has made so far */
static List *
pending_changes(const StreamLog *log)
{
	List	   *changes = list_copy(log->partitions);
	Bitmapset  *changed_in_moves = NULL;
	HASH_SEQ_STATUS seq;
	Day		   *day;

	/* the checksums say nothing if some rows were not inserted again */
	for (int attno = 1; log->removed == 0 && attno < log->nchecksums; attno++)
	{
		if (log->checksums[attno] != 0)
			changed_in_moves = bms_add_member(changed_in_moves, attno);
	}
	hash_seq_init(&seq, log->days);
	while ((day = hash_seq_search(&seq)) != NULL)
	{
		Bitmapset  *updated = day->received ? bms_union(day->updated, changed_in_moves) :
			day->updated;

		for (int attno = -1; (attno = bms_next_member(updated, attno)) >= 0;)
			changes = lappend(changes, make_change(day->day, RA_CHANGE_UPDATE, attno));

		/* a new event time also changes the day that the row has left */
		if (!day->received && day->removed > 0 && log->time_attno > 0 &&
			bms_is_member(log->time_attno, changed_in_moves))
			changes = lappend(changes, make_change(day->day, RA_CHANGE_UPDATE, log->time_attno));

		/* rows may just have moved to another day, unless there were too many to recognize them */
		if (day->removed > 0 &&
			(log->removed > 0 || hash_get_num_entries(log->deleted_keys) == MAX_DELETED_KEYS))
			changes = lappend(changes, make_change(day->day, RA_CHANGE_DELETE, 0));
	}
	return changes;
}

static RaRowChange *
make_change(DateADT day, char kind, AttrNumber attnum)
{
	RaRowChange *change = palloc(sizeof(RaRowChange));

	*change = (RaRowChange) {day, day, kind, attnum};
	return change;
}

static RaRowChange *
change_of_tuple(Relation rel, HeapTuple tuple)
{
	Datum		values[Natts_change];
	bool		nulls[Natts_change];
	RaRowChange *change;

	heap_deform_tuple(tuple, RelationGetDescr(rel), values, nulls);
	change = make_change(DatumGetDateADT(values[Anum_change_first_day - 1]),
						 DatumGetChar(values[Anum_change_kind - 1]),
						 DatumGetInt16(values[Anum_change_attnum - 1]));
	change->last_day = DatumGetDateADT(values[Anum_change_last_day - 1]);
	return change;
}

void
ra_change_log_xact(XactEvent event)
{
	List	   *ended = logs;
	ListCell   *lc;

	logs = NIL;
	if (event != XACT_EVENT_PRE_COMMIT && event != XACT_EVENT_PRE_PREPARE)
		return;

	/* capture also runs while the versions differ, and the extension may have been dropped */
	if (ended == NIL || !OidIsValid(ra_extension_relid("row_change")))
		return;
	foreach(lc, ended)
		write_log(lfirst(lc));
}

static void
write_log(const StreamLog *log)
{
	Datum		stream_id = Int32GetDatum(log->stream_id);
	Relation	rel = NULL;
	ListCell   *lc;

	foreach(lc, pending_changes(log))
	{
		const RaRowChange *change = lfirst(lc);

		if (is_remembered(log, change, false))
			continue;
		if (rel == NULL && (rel = open_records("row_change")) == NULL)
			return;
		if (is_recorded(rel, ra_extension_relid("row_change_day"), log->stream_id, change))
			(void) is_remembered(log, change, change->kind == RA_CHANGE_UPDATE);
		else if (still_exists(log))
			insert_record(rel, (Datum[]) {stream_id, DateADTGetDatum(change->first_day),
					DateADTGetDatum(change->last_day), CharGetDatum(change->kind),
					Int16GetDatum(change->attnum)});
	}
	if (rel != NULL)
		table_close(rel, NoLock);
	if (log->moves == NIL || !still_exists(log) || (rel = open_records("row_move")) == NULL)
		return;
	foreach(lc, log->moves)
		insert_record(rel, (Datum[]) {stream_id, UInt64GetDatum(ra_widen_xid(lfirst_oid(lc))),
				DateADTGetDatum(list_member_oid(log->rewrites, lfirst_oid(lc)) ?
								REWRITE_DAY : log->last_moved)});
	table_close(rel, NoLock);
}

/*
 * Has this session recently found this record of an update in row_change?  With "remember", first note that it has just
 * been found.  A transaction writes each record only once, so one that it finds is committed.
 */
static bool
is_remembered(const StreamLog *log, const RaRowChange *change, bool remember)
{
	static struct
	{
		Oid			root;
		int32		stream_id;
		RaRowChange change;
		TimestampTz at;
	}			records[16], *record;
	TimestampTz now = GetCurrentTransactionStartTimestamp();

	record = &records[((uint32) log->stream_id * 7 + change->attnum) % lengthof(records)];
	if (remember)
	{
		record->root = log->root;
		record->stream_id = log->stream_id;
		record->change = *change;
		record->at = now;
	}
	return record->root == log->root && record->stream_id == log->stream_id &&
		record->change.kind == change->kind && record->change.attnum == change->attnum &&
		record->change.first_day == change->first_day &&
		!TimestampDifferenceExceeds(record->at, now, REMEMBER_MS);
}

/*
 * Open one of the two tables for writing.  Returns NULL if that would have to wait, as beside DROP
 * EXTENSION or VACUUM FULL: a backtest's warning is not worth delaying or failing a commit.
 */
static Relation
open_records(const char *name)
{
	Oid			relid = ra_extension_relid(name);

	if (!ConditionalLockRelationOid(relid, RowExclusiveLock))
		return NULL;
	return try_table_open(relid, NoLock);
}

/* Does the stream still exist?  The transaction may have dropped it, or its table, after changing the rows. */
static bool
still_exists(const StreamLog *log)
{
	return OidIsValid(ra_stream_relation(log->stream_id));
}

/* Does row_change have this record?  SnapshotSelf takes no predicate locks. */
static bool
is_recorded(Relation rel, Oid index, int32 stream_id, const RaRowChange *change)
{
	ScanKeyData keys[3];
	SysScanDesc scan;
	HeapTuple	tuple;
	bool		found = false;

	ScanKeyInit(&keys[0], Anum_stream_id, BTEqualStrategyNumber, F_INT4EQ,
				Int32GetDatum(stream_id));
	ScanKeyInit(&keys[1], Anum_change_first_day, BTEqualStrategyNumber, F_DATE_EQ,
				DateADTGetDatum(change->first_day));
	ScanKeyInit(&keys[2], Anum_change_attnum, BTEqualStrategyNumber, F_INT2EQ,
				Int16GetDatum(change->attnum));
	scan = systable_beginscan(rel, index, OidIsValid(index), SnapshotSelf, lengthof(keys), keys);
	while (!found && HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		const RaRowChange *stored = change_of_tuple(rel, tuple);

		found = stored->kind == change->kind && stored->last_day == change->last_day;
	}
	systable_endscan(scan);
	return found;
}

static void
insert_record(Relation rel, Datum *values)
{
	bool		nulls[Max(Natts_change, Natts_move)] = {false};

	CatalogTupleInsert(rel, heap_form_tuple(RelationGetDescr(rel), values, nulls));
}

void
ra_change_log_rewritten(int32 stream_id, const List *converted)
{
	StreamLog  *log = find_log(stream_id);
	MemoryContext caller;
	ListCell   *lc;

	if (log == NULL && (log = open_log(stream_id)) == NULL)
		return;

	/* the worker relies on this record, so open_records() must not fail at commit */
	LockRelationOid(ra_extension_relid("row_change"), RowExclusiveLock);
	LockRelationOid(ra_extension_relid("row_move"), RowExclusiveLock);
	note_move(log, GetCurrentTransactionId());
	caller = MemoryContextSwitchTo(TopTransactionContext);
	log->rewrites = lappend_oid(log->rewrites, GetCurrentTransactionId());
	foreach(lc, converted)
	{
		AttrNumber	attnum = get_attnum(log->root, lfirst(lc));
		RaRowChange *change = make_change(ra_day_of(GetCurrentTimestamp()), RA_CHANGE_CONVERT,
										  attnum);

		change->first_day = DATEVAL_NOBEGIN;
		log->partitions = lappend(log->partitions, change);
	}
	MemoryContextSwitchTo(caller);
}

List *
ra_change_log_rewrites(int32 stream_id, uint64 since)
{
	Relation	rel = table_open(ra_extension_relid("row_move"), AccessShareLock);
	Oid			index = ra_extension_relid("row_move_day");
	List	   *xids = NIL;
	ScanKeyData keys[3];
	SysScanDesc scan;
	HeapTuple	tuple;

	ScanKeyInit(&keys[0], Anum_stream_id, BTEqualStrategyNumber, F_INT4EQ,
				Int32GetDatum(stream_id));
	ScanKeyInit(&keys[1], Anum_move_last_day, BTEqualStrategyNumber, F_DATE_EQ,
				DateADTGetDatum(REWRITE_DAY));
	ScanKeyInit(&keys[2], Anum_move_xid, BTGreaterEqualStrategyNumber, F_XID8GE,
				UInt64GetDatum(since));
	scan = systable_beginscan(rel, index, OidIsValid(index), SnapshotSelf, lengthof(keys), keys);
	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		bool		isnull;
		Datum		xid = heap_getattr(tuple, Anum_move_xid, RelationGetDescr(rel), &isnull);

		xids = lappend_oid(xids, (TransactionId) DatumGetUInt64(xid));
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return xids;
}

List *
ra_change_log_changes(int32 stream_id)
{
	const StreamLog *log = find_log(stream_id);
	List	   *changes = log != NULL ? pending_changes(log) : NIL;
	Relation	rel = table_open(ra_extension_relid("row_change"), AccessShareLock);
	SysScanDesc scan = scan_stream(rel, ra_extension_relid("row_change_day"), stream_id);
	HeapTuple	tuple;

	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
		changes = lappend(changes, change_of_tuple(rel, tuple));
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return changes;
}

uint64 *
ra_change_log_moves(int32 stream_id, Size *n)
{
	const StreamLog *log = find_log(stream_id);
	List	   *pending = log != NULL ? log->moves : NIL;
	Size		room = list_length(pending) + 16;
	uint64	   *xids = palloc(room * sizeof(uint64));
	Relation	rel = table_open(ra_extension_relid("row_move"), AccessShareLock);
	SysScanDesc scan = scan_stream(rel, InvalidOid, stream_id);
	HeapTuple	tuple;
	ListCell   *lc;

	*n = 0;
	foreach(lc, pending)
		xids[(*n)++] = ra_widen_xid(lfirst_oid(lc));
	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		bool		isnull;

		if (*n == room)
		{
			room *= 2;
			xids = repalloc_huge(xids, room * sizeof(uint64));
		}
		xids[(*n)++] = DatumGetUInt64(heap_getattr(tuple, Anum_move_xid, RelationGetDescr(rel),
												   &isnull));
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	qsort(xids, *n, sizeof(uint64), ra_compare_xids);
	return xids;
}

int
ra_compare_xids(const void *a, const void *b)
{
	uint64		x = *(const uint64 *) a;
	uint64		y = *(const uint64 *) b;

	return (x > y) - (x < y);
}
