/*
 * reference_changes.c
 *	  The trigger that reports changes of referenced tables.
 *
 * Copies of a table learn of changes through marks in shared memory (reference/marks.c).  Indexes
 * in memory are told the place of each new row version (reference/shared_index.c).
 *
 * Windows whose values come from the table learn of changes through the queue of their stream, in the writer's
 * transaction.  The worker then recomputes the rows that the change affects (worker/windows/referenced.c).  Until then,
 * screens read those rows from the table (overlay/outdated.c).
 *
 * TRUNCATE and changes of partitions need no trigger: they invalidate the rule set, and change
 * RaReference.identity.
 */
#include "postgres.h"

#include "access/sysattr.h"
#include "access/table.h"
#include "access/xact.h"
#include "commands/trigger.h"
#include "miscadmin.h"
#include "utils/datum.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/timestamp.h"
#include "utils/typcache.h"

#include "base/citus.h"
#include "base/compat.h"
#include "capture/capture.h"
#include "capture/history/commit_order.h"
#include "capture/later_changes.h"
#include "capture/stream.h"
#include "features/overlay/outdated.h"
#include "features/overlay/own_rows.h"
#include "features/overlay/reference_changes.h"
#include "features/overlay/xact_cache.h"
#include "features/reference/marks.h"
#include "features/reference/reference.h"
#include "features/reference/shared_index.h"
#include "features/reference/uses.h"

/* A statement that changes more rows than this invalidates all windows that use the reference */
#define MANY_CHANGES 10000

/* A use of the table, with the column numbers of the partition that the trigger fires on */
typedef struct Use
{
	const RaReferenceUse *root;
	Oid			stream_relid;
	List	   *in_windows;
	AttrNumber	key_attno;
	AttrNumber	time_attno;
	int			nchanges;		/* number of changes that this statement has queued */
	bool		replaced;		/* true if this statement has reported a replaced row version */
	bool		changed;		/* true if this statement has reported any change of the row versions */
} Use;

/* What the trigger keeps for a statement */
typedef struct Statement
{
	Oid			root;
	List	   *key;			/* the primary key, which breaks ties; if NIL, a row's place does */
	int			nuses;
	Use			uses[FLEXIBLE_ARRAY_MEMBER];
} Statement;

PG_FUNCTION_INFO_V1(ra_follow_reference);

static Statement *begin_statement(Relation rel);
static List *primary_key(Oid root, Relation rel);
static AttrNumber local_attno(Oid root, Relation rel, AttrNumber attno);
static void mark_row(Oid root, const Use *use, TupleTableSlot *row);
static bool differ(TupleTableSlot *a, TupleTableSlot *b, const List *attnos);
static void report_replaced(Use *use, TupleTableSlot *row, TupleTableSlot *updated);
static void report_changed(Use *use);
static int64 valid_from(const Use *use, TupleTableSlot *row);
static void queue_change(Use *use, TupleTableSlot *row);
static void report_to_windows(const Use *use, const RaReferenceChange *change, bool byval,
							  int length);
static void send_change(const Use *use, const RaReferenceChange *change, bool byval, int length);

/* risk_alert.follow_reference(): AFTER INSERT OR UPDATE OR DELETE FOR EACH ROW */
Datum
ra_follow_reference(PG_FUNCTION_ARGS)
{
	TriggerData *trigger = (TriggerData *) fcinfo->context;
	TupleTableSlot *row;
	TupleTableSlot *updated;
	Statement  *statement;

	if (!CALLED_AS_TRIGGER(fcinfo) || !TRIGGER_FIRED_AFTER(trigger->tg_event) ||
		!TRIGGER_FIRED_FOR_ROW(trigger->tg_event))
		ereport(ERROR,
				(errcode(ERRCODE_E_R_I_E_TRIGGER_PROTOCOL_VIOLATED),
				 errmsg("function \"%s\" must be called by an AFTER trigger for each row",
						"follow_reference")));
	if (fcinfo->flinfo->fn_extra == NULL)
	{
		MemoryContext old = MemoryContextSwitchTo(fcinfo->flinfo->fn_mcxt);

		fcinfo->flinfo->fn_extra = begin_statement(trigger->tg_relation);
		MemoryContextSwitchTo(old);
	}
	statement = fcinfo->flinfo->fn_extra;
	row = trigger->tg_trigslot;
	updated = TRIGGER_FIRED_BY_UPDATE(trigger->tg_event) ? trigger->tg_newslot : NULL;

	ra_later_changes_report(statement->root);
	ra_reference_mark(statement->root, 0, 0);
	if (!TRIGGER_FIRED_BY_DELETE(trigger->tg_event))
		ra_shared_indexes_note(statement->root, &(updated != NULL ? updated : row)->tts_tid);
	for (Use *use = statement->uses; use < statement->uses + statement->nuses; use++)
	{
		/* a backtest asks whether the row was committed before an event */
		if (use->time_attno != 0)
			ra_commit_order_note(GetCurrentTransactionId());
		mark_row(statement->root, use, row);
		if (updated != NULL)
		{
			mark_row(statement->root, use, updated);
			report_replaced(use, row, updated);
		}
		report_changed(use);
		if (use->in_windows == NIL ||
			(updated != NULL && statement->key != NIL && !differ(row, updated, statement->key) &&
			 !differ(row, updated, use->in_windows)))
			continue;
		queue_change(use, row);
		if (updated != NULL && differ(row, updated, list_make2_int(use->key_attno, use->time_attno)))
			queue_change(use, updated);
	}
	return PointerGetDatum(NULL);
}

static Statement *
begin_statement(Relation rel)
{
	Oid			root = ra_root_table(RelationGetRelid(rel));
	List	   *uses = ra_reference_uses(root);
	Statement  *statement = palloc0(offsetof(Statement, uses) + list_length(uses) * sizeof(Use));
	ListCell   *lc;

	statement->root = root;
	statement->key = primary_key(root, rel);
	foreach(lc, uses)
	{
		Use		   *use = &statement->uses[statement->nuses++];
		ListCell   *attno;

		use->root = lfirst(lc);
		use->stream_relid = ra_stream_relation(use->root->stream_id);
		use->key_attno = local_attno(root, rel, use->root->key_attno);
		use->time_attno = local_attno(root, rel, use->root->time_attno);
		foreach(attno, get_rel_name(use->stream_relid) != NULL ? use->root->in_windows : NIL)
			use->in_windows = lappend_int(use->in_windows, local_attno(root, rel, lfirst_int(attno)));
	}
	return statement;
}

/* The root's present primary key, which may be newer than reference_use, as columns of "rel" */
static List *
primary_key(Oid root, Relation rel)
{
	Relation	table = table_open(root, AccessShareLock);
	Bitmapset  *columns = RelationGetIndexAttrBitmap(table, INDEX_ATTR_BITMAP_PRIMARY_KEY);
	List	   *key = NIL;

	table_close(table, AccessShareLock);
	for (int i = -1; (i = bms_next_member(columns, i)) >= 0;)
		key = lappend_int(key, local_attno(root, rel,
										   (AttrNumber) (i + FirstLowInvalidHeapAttributeNumber)));
	return key;
}

/* The number that a column of the root table has in a partition; 0 if it is 0 or was dropped */
static AttrNumber
local_attno(Oid root, Relation rel, AttrNumber attno)
{
	const char *name = attno != 0 ? get_attname(root, attno, true) : NULL;

	return name != NULL ? get_attnum(RelationGetRelid(rel), name) : 0;
}

static void
mark_row(Oid root, const Use *use, TupleTableSlot *row)
{
	Form_pg_attribute att;
	TypeCacheEntry *type;
	bool		isnull = true;
	Datum		key = use->key_attno != 0 ? slot_getattr(row, use->key_attno, &isnull) : (Datum) 0;

	if (isnull)
		return;
	att = TupleDescAttr(row->tts_tupleDescriptor, use->key_attno - 1);
	type = lookup_type_cache(att->atttypid, TYPECACHE_HASH_PROC_FINFO);
	ra_reference_mark(root, use->root->key_attno,
					  DatumGetUInt32(FunctionCall1Coll(&type->hash_proc_finfo, att->attcollation,
													   key)));
}

/* Do two versions of a row differ in one of these columns?  Number 0 is ignored. */
static bool
differ(TupleTableSlot *a, TupleTableSlot *b, const List *attnos)
{
	ListCell   *lc;

	foreach(lc, attnos)
	{
		Form_pg_attribute att;
		bool		nulls[2];
		Datum		values[2];

		if (lfirst_int(lc) == 0)
			continue;
		att = TupleDescAttr(a->tts_tupleDescriptor, lfirst_int(lc) - 1);
		values[0] = slot_getattr(a, lfirst_int(lc), &nulls[0]);
		values[1] = slot_getattr(b, lfirst_int(lc), &nulls[1]);
		if (nulls[0] != nulls[1] ||
			(!nulls[0] && !datumIsEqual(values[0], values[1], att->attbyval, att->attlen)))
			return true;
	}
	return false;
}

/*
 * Tell the worker if an UPDATE raises the valid_from of a row that is in force, since earlier events
 * lose that row.  The notice is for view protection, and has the negated ID of the reference.
 */
static void
report_replaced(Use *use, TupleTableSlot *row, TupleTableSlot *updated)
{
	RaReferenceChange change = {-use->root->reference_id, InvalidOid, PG_INT64_MIN};
	int64		before;

	if (use->time_attno == 0 || use->replaced)
		return;
	before = valid_from(use, row);
	if (before >= valid_from(use, updated) || before > GetCurrentTimestamp() ||
		get_rel_name(use->stream_relid) == NULL)
		return;
	use->replaced = true;
	send_change(use, &change, true, sizeof(Datum));
}

/*
 * Tell the worker that a table with valid_from has changed, so that it looks for lost versions.
 * The notice is that of report_replaced(), but with the greatest time.
 */
static void
report_changed(Use *use)
{
	RaReferenceChange change = {-use->root->reference_id, InvalidOid, PG_INT64_MAX};

	if (use->time_attno == 0 || use->changed || get_rel_name(use->stream_relid) == NULL)
		return;
	use->changed = true;
	send_change(use, &change, true, sizeof(Datum));
}

/* Return the time from which a version of a row applies.  With NULL it never does. */
static int64
valid_from(const Use *use, TupleTableSlot *row)
{
	Oid			type = TupleDescAttr(row->tts_tupleDescriptor, use->time_attno - 1)->atttypid;
	bool		isnull;
	Datum		time = slot_getattr(row, use->time_attno, &isnull);

	return isnull ? PG_INT64_MAX : ra_shape_time(time, getBaseType(type));
}

/* Queue an RaReferenceChange for a version of a row, unless no event can match it */
static void
queue_change(Use *use, TupleTableSlot *row)
{
	RaReferenceChange change = {use->root->reference_id, InvalidOid, PG_INT64_MIN};
	TupleDesc	desc = row->tts_tupleDescriptor;
	bool		isnull = false;
	bool		byval = true;
	int			length = sizeof(Datum);

	if (use->nchanges++ >= MANY_CHANGES)
	{
		if (use->nchanges == MANY_CHANGES + 1)
			report_to_windows(use, &change, byval, length); /* of any key and time */
		return;
	}
	if (use->time_attno != 0)
	{
		if (slot_attisnull(row, use->time_attno))
			return;
		change.from = valid_from(use, row);
	}
	if (use->key_attno != 0)
	{
		Form_pg_attribute att = TupleDescAttr(desc, use->key_attno - 1);

		change.key = slot_getattr(row, use->key_attno, &isnull);
		if (isnull)
			return;
		change.key_type = getBaseType(att->atttypid);
		byval = att->attbyval;
		length = att->attlen;
		if (length == -1)
			change.key = PointerGetDatum(PG_DETOAST_DATUM(change.key));
	}
	report_to_windows(use, &change, byval, length);
}

/*
 * Send a change to the worker, and have screens distrust the windows until it is applied.  A stream
 * without a screen may get one before we commit.
 */
static void
report_to_windows(const Use *use, const RaReferenceChange *change, bool byval, int length)
{
	bool		screened;
	int32		stream_id = ra_capture_stream(use->stream_relid, &screened);

	send_change(use, change, byval, length);
	if (stream_id == 0)
		return;
	ra_kept_drop_all();
	ra_own_rows_lose(stream_id, true);
	ra_outdate((RaOutdated) {stream_id, change->reference_id, change->from, PG_INT64_MAX});
}

/* Append a change to the stream's queue; "byval" and "length" describe the type of its key */
static void
send_change(const Use *use, const RaReferenceChange *change, bool byval, int length)
{
	Size		size = offsetof(RaReferenceChange, key) + datumEstimateSpace(change->key, false, byval, length);
	char	   *data = memcpy(palloc(size), change, offsetof(RaReferenceChange, key));
	char	   *end = data + offsetof(RaReferenceChange, key);

	datumSerialize(change->key, false, byval, length, &end);
	ra_capture_notice(use->stream_relid, RA_OP_REFERENCE, data, size);
}

RaReferenceChange *
ra_reference_change_unpack(const char *data, Size length)
{
	RaReferenceChange *change = palloc(sizeof(RaReferenceChange));
	char	   *key = unconstify(char *, data) + offsetof(RaReferenceChange, key);
	bool		isnull;

	if (length < offsetof(RaReferenceChange, key) + sizeof(int))
		elog(ERROR, "malformed event in the queue");
	memcpy(change, data, offsetof(RaReferenceChange, key));
	change->key = datumRestore(&key, &isnull);
	return change;
}
