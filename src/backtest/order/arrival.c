/*
 * arrival.c
 *	  Determines the order in which stored rows arrived.
 *
 * The worker processes transactions in commit order, so a row's inserting transaction tells which
 * other rows the worker had seen by then.  Commit timestamps give that order if the server keeps
 * them.  Otherwise transaction IDs are used, corrected by the records of
 * capture/history/commit_order.c.
 *
 * Those records also show when the order of commits does not determine what a row saw.  There are
 * three such cases: the worker may have taken two overlapping transactions in one batch, screen()
 * scores a row before its commit, and the commit of a prepared transaction is not recorded.
 * RaInserter.unsure_from and unsure_until give the range of commits that the row may or may not
 * have seen.
 *
 * A row's xmin is not the transaction in which it arrived if
 *	- an UPDATE wrote this row version.  The tuple header shows that.
 *	- the row was moved to another partition, or deleted and inserted again.  The header does not
 *	  show that, so the capture trigger records it (capture/history/change_log.c).
 *	- ALTER TABLE has rewritten the table.  The row then has the xmin of the altered column's
 *	  catalog row, until that is altered again; capture/history/rewrites.c records it as a move too.
 *	  VACUUM FULL and CLUSTER preserve xmin.
 *	- the row existed before the table was watched.  It is then history, which may have been loaded
 *	  in any order, for example from a dump.  Such a row is older than the stream or, after a
 *	  restore, than the capture trigger.  A partition gets its trigger when it is attached.
 *	- the row is frozen and transaction IDs have wrapped around.  The row may then be older than its
 *	  xmin suggests.
 */
#include "postgres.h"

#include "access/commit_ts.h"
#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/transam.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/dependency.h"
#include "catalog/indexing.h"
#include "catalog/namespace.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_language.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_trigger.h"
#include "commands/trigger.h"
#include "nodes/nodeFuncs.h"
#include "replication/origin.h"
#include "rewrite/rewriteHandler.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/syscache.h"

#include "backtest/order/arrival.h"
#include "backtest/replay/hidden.h"
#include "base/compat.h"
#include "base/extension.h"
#include "base/guc.h"
#include "capture/bypass/replicated.h"
#include "capture/history/change_log.h"
#include "capture/xidset.h"
#include "features/define/placement.h"

/*
 * Added to commit timestamps, so that they sort after the positions of transactions without one
 */
#define COMMITTED	(UINT64CONST(1) << 62)

/* Column of table capture_layout */
#define Anum_layout_stream_id 2

/* How many transaction IDs replicated_number() searches backwards for a local transaction */
#define REPLICATED_SEARCH 10000

typedef struct TableNumber
{
	Oid			relid;			/* hash key */
	int			index;			/* in RaArrivals.tables */
} TableNumber;

static RaArrivalKind classify_transaction(RaArrivals *arrivals, int table, TransactionId xmin,
										  uint64 *number);
static uint64 describe_inserter(RaArrivals *arrivals, uint64 xid, bool timed, RaInserter *inserter);
static const RaCommitRecord *find_record(RaArrivals *arrivals, uint64 xid);
static uint64 first_layout(int32 stream_id, uint64 next);
static int	find_table(RaArrivals *arrivals, Oid relid);
static void read_triggers(RaArrivals *arrivals, RaArrivalTable *table);
static TransactionId creator_of_trigger(Oid trigger);
static void read_rewrites(const RaArrivals *arrivals, RaArrivalTable *table);
static void read_reordering(RaArrivals *arrivals, RaArrivalTable *table);
static uint64 number_of_tuple(RaArrivals *arrivals, HeapTuple tuple);
static bool commit_time(const RaArrivals *arrivals, uint64 xid, TimestampTz *time,
						bool *replicated);
static uint64 replicated_number(RaArrivals *arrivals, uint64 xid, TimestampTz time);


bool
ra_uses_arrivals(const RaFeatureSet *fs)
{
	ListCell   *lc;

	foreach(lc, fs->sources)
	{
		if (ra_is_spread(lfirst(lc)))
			return false;
	}
	return !ra_backtest_by_time && !ra_is_spread(fs);
}

RaArrivals *
ra_arrivals(int32 stream_id, Oid root, uint64 watched)
{
	HASHCTL		ctl = {.keysize = sizeof(Oid), .entrysize = sizeof(TableNumber)};
	RaArrivals *arrivals = palloc0(sizeof(RaArrivals));
	Oid			schema = get_namespace_oid(RA_EXTENSION, false);

	arrivals->cxt = ctl.hcxt = CurrentMemoryContext;
	arrivals->numbers = hash_create("risk_alert tables of a stream", 16, &ctl,
									HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	arrivals->next = U64FromFullTransactionId(ReadNextFullTransactionId());
	arrivals->capture = GetSysCacheOid3(PROCNAMEARGSNSP, Anum_pg_proc_oid,
										CStringGetDatum("capture"),
										PointerGetDatum(buildoidvector(NULL, 0)),
										ObjectIdGetDatum(schema));
	arrivals->moves = ra_change_log_moves(stream_id, &arrivals->nmoves);
	arrivals->watched = watched;
	if (watched == PG_UINT64_MAX)
		arrivals->ready = first_layout(stream_id, arrivals->next);
	arrivals->scorer = ra_scorer_of(root);
	arrivals->record_from = PG_UINT64_MAX;
	arrivals->pruned_until = ra_commit_order_pruned_until();
	(void) find_table(arrivals, root);
	return arrivals;
}

RaArrivalKind
ra_arrival_of(RaArrivals *arrivals, Oid relid, ItemPointer place, TransactionId xmin,
			  RaArrival *arrival, RaInserter *inserter)
{
	CommandId	command;

	/*
	 * Reuse the last result, as rows of one transaction are often adjacent.  The arrival stays
	 * unknown for partitions whose index does not fit into 16 bits.
	 */
	if (relid != arrivals->relid || xmin != arrivals->xmin)
	{
		int			table = find_table(arrivals, relid);

		arrivals->relid = relid;
		arrivals->xmin = xmin;
		arrivals->latest = (RaArrival) {0};
		arrivals->kind = RA_ARRIVAL_HISTORY;
		if (table <= PG_UINT16_MAX)
		{
			arrivals->latest.table = (uint16) table;
			arrivals->kind = classify_transaction(arrivals, table, xmin, &arrivals->latest.number);
		}
	}
	*arrival = arrivals->latest;
	arrival->place = *place;
	*inserter = (RaInserter) {0};
	if (!ra_arrival_is_certain(arrivals->kind))
		return arrivals->kind;
	switch (ra_row_origin_cached(&arrivals->page, relid, *place, &command))
	{
		case RA_ROW_UPDATED:
			return RA_ARRIVAL_UPDATED;
		case RA_ROW_FROZEN:
			return RA_ARRIVAL_FROZEN;
		default:
			*inserter = arrivals->inserter;
			inserter->command = command;
			return arrivals->kind;
	}
}

/*
 * Return how the rows that transaction xmin wrote to a table have arrived.  Sets *number to their arrival number,
 * unless they were written before the table was watched.  Sets arrivals->inserter if the arrival is certain.
 */
static RaArrivalKind
classify_transaction(RaArrivals *arrivals, int table, TransactionId xmin, uint64 *number)
{
	const RaArrivalTable *in = &arrivals->tables[table];
	uint64		xid = ra_widen_xid_at(xmin, arrivals->next);
	TimestampTz time;
	bool		replicated;

	if (xid < in->watched)
		return in->watched > arrivals->tables[0].watched && in->watched != PG_UINT64_MAX ?
			RA_ARRIVAL_ATTACHED : RA_ARRIVAL_HISTORY;
	*number = ra_arrival_number(arrivals, xid);
	if (list_member_oid(in->rewrites, xmin))
		return RA_ARRIVAL_REWRITTEN;
	if (bsearch(&xid, arrivals->moves, arrivals->nmoves, sizeof(uint64), ra_compare_xids) != NULL)
		return RA_ARRIVAL_MOVED;
	if (*number < COMMITTED)
	{
		*number = describe_inserter(arrivals, xid, false, &arrivals->inserter);
		return RA_ARRIVAL_ORDERED;
	}
	(void) describe_inserter(arrivals, xid, true, &arrivals->inserter);
	return commit_time(arrivals, xid, &time, &replicated) && !replicated ? RA_ARRIVAL_TIMED :
		RA_ARRIVAL_ORDERED;
}

/*
 * Fill in *inserter for the rows of transaction xid, and return their most likely position in the
 * order of arrival.  "timed" is true if the arrival number is a commit timestamp instead of a
 * position.
 */
static uint64
describe_inserter(RaArrivals *arrivals, uint64 xid, bool timed, RaInserter *inserter)
{
	const RaCommitRecord *record = find_record(arrivals, xid);
	bool		screened = arrivals->scorer != RA_SCORER_WORKER;
	uint64		from;
	uint64		until;

	*inserter = (RaInserter) {.id = ra_commit_position(xid)};
	inserter->opened = screened ? inserter->id : 0;
	arrivals->pruned |= !timed && xid <= arrivals->pruned_until;
	if (record == NULL)
		return inserter->id;
	inserter->id = record->position;
	inserter->step = record->in_order ? xid : 0;
	inserter->prepared = record->prepared && (screened || !timed);

	/*
	 * The row may or may not have seen the transactions that committed while its own was open.  If
	 * the worker scored the row, it certainly saw those that it had already taken from the queue.
	 */
	from = screened ? record->began : Max(record->began, record->taken + 1);
	until = inserter->prepared ? PG_UINT64_MAX : record->preceding;
	if (!timed)
	{
		inserter->scored_from = screened ? from : record->position;
		inserter->scored_until = inserter->prepared && !screened ? until : record->position;
	}

	if (from > until)
		return screened && record->in_order ? Max(ra_commit_position(xid), from) : record->position;
	if (arrivals->scorer == RA_SCORER_SERIAL_SCREEN)
		return record->position;
	inserter->unsure_from = from;
	inserter->unsure_until = until;
	return from;
}

/*
 * Return a transaction's record in table commit_order, or NULL if it has none.  The result of the
 * lookup is cached, and also answers for all IDs up to the next record.
 */
static const RaCommitRecord *
find_record(RaArrivals *arrivals, uint64 xid)
{
	RaCommitRecord *record = &arrivals->record;

	if (xid < arrivals->record_from || xid > record->last_xid)
	{
		if (!ra_commit_order_next(xid, record))
			record->first_xid = record->last_xid = PG_UINT64_MAX;
		arrivals->record_from = xid;
	}
	return xid >= record->first_xid && record->position != 0 ? record : NULL;
}

/* A refused payment counts as having arrived when the worker wrote it to refused_event */
uint64
ra_arrival_of_refusal(RaArrivals *arrivals, ItemPointer place, TransactionId xmin)
{
	uint64		xid = ra_widen_xid_at(xmin, arrivals->next);

	if (xid < arrivals->tables[0].watched ||
		!ra_row_inserted_by_xmin(ra_extension_relid("refused_event"), *place))
		return 0;
	return ra_arrival_number(arrivals, xid);
}

bool
ra_arrival_inserted_before(const RaArrival *a, const RaArrival *b, bool clustered)
{
	return a->time == b->time && a->number == b->number && a->table == b->table &&
		(clustered || (BlockIdEquals(&a->place.ip_blkid, &b->place.ip_blkid) &&
					   a->place.ip_posid < b->place.ip_posid));
}

bool
ra_arrival_on_earlier_page(const RaArrival *a, const RaArrival *b)
{
	return a->time == b->time && a->number == b->number && a->table == b->table &&
		ItemPointerGetBlockNumberNoCheck(&a->place) < ItemPointerGetBlockNumberNoCheck(&b->place);
}

bool
ra_place_confirms(const RaArrival *a, const RaArrival *b, RaTieOrder ties)
{
	return ties == RA_TIES_BY_PLACE && ra_arrival_inserted_before(a, b, false);
}

bool
ra_column_has_sequence(Oid relid, AttrNumber attno)
{
	Relation	rel = table_open(relid, AccessShareLock);
	Node	   *value = strip_implicit_coercions(build_column_default(rel, attno));

	table_close(rel, AccessShareLock);
	return value != NULL &&
		(IsA(value, NextValueExpr) ||
		 (IsA(value, FuncExpr) && ((FuncExpr *) value)->funcid == F_NEXTVAL));
}

bool
ra_arrived_by(uint64 number, TimestampTz time)
{
	return number >= COMMITTED && number != PG_UINT64_MAX &&
		(TimestampTz) (number - COMMITTED) <= time;
}

TimestampTz
ra_arrival_time(const RaArrival *arrival)
{
	return (TimestampTz) (arrival->number - COMMITTED);
}


/*
 * Tables
 */

/*
 * Return the transaction that stored the stream's first layout, or 0.  A restore stores the layout once both the stream
 * and its trigger exist, so rows of the dump may have been loaded until then.
 */
static uint64
first_layout(int32 stream_id, uint64 next)
{
	Relation	rel = table_open(ra_extension_relid("capture_layout"), AccessShareLock);
	uint64		first = 0;
	SysScanDesc scan;
	ScanKeyData key;
	HeapTuple	tuple;

	ScanKeyInit(&key, Anum_layout_stream_id, BTEqualStrategyNumber, F_INT4EQ,
				Int32GetDatum(stream_id));
	scan = systable_beginscan(rel, InvalidOid, false, NULL, 1, &key);
	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		uint64		xid = ra_widen_xid_at(HeapTupleHeaderGetRawXmin(tuple->t_data), next);

		first = first == 0 ? xid : Min(first, xid);
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return first;
}

/* Return the table's index in arrivals->tables, adding the table if it is new */
static int
find_table(RaArrivals *arrivals, Oid relid)
{
	bool		found;
	TableNumber *number = hash_search(arrivals->numbers, &relid, HASH_ENTER, &found);
	int			n = arrivals->ntables;

	if (found)
		return number->index;
	number->index = n;
	if ((n & (n - 1)) == 0)
	{
		Size		size = Max(2 * n, 1) * sizeof(RaArrivalTable);

		arrivals->tables = n == 0 ? MemoryContextAlloc(arrivals->cxt, size) :
			repalloc(arrivals->tables, size);
	}
	arrivals->tables[n] = (RaArrivalTable) {.relid = relid};
	read_triggers(arrivals, &arrivals->tables[n]);

	/*
	 * The capture trigger may have been dropped and recreated on all partitions at once, so its age
	 * need not show when capturing began.  Unless this table got its trigger after the root table,
	 * use the creation of the stream, or the end of the restore.
	 */
	if (n == 0)
		arrivals->triggered = arrivals->tables[0].watched;
	if (arrivals->tables[n].watched <= arrivals->triggered)
	{
		uint64	   *watched = &arrivals->tables[n].watched;

		if (arrivals->watched != PG_UINT64_MAX)
			*watched = Min(*watched, arrivals->watched);
		else if (*watched != PG_UINT64_MAX)
			*watched = Max(*watched, arrivals->ready) + 1;	/* that transaction may also have loaded
															 * rows */
	}
	read_rewrites(arrivals, &arrivals->tables[n]);
	read_reordering(arrivals, &arrivals->tables[n]);
	arrivals->ntables++;
	return n;
}

/*
 * Find the transaction that created the table's capture trigger for INSERT, and whether the trigger
 * misses replicated rows.  After wraparound the ID may be too high, and more rows than necessary
 * count as history.
 */
static void
read_triggers(RaArrivals *arrivals, RaArrivalTable *table)
{
	Relation	triggers = table_open(TriggerRelationId, AccessShareLock);
	bool		on_replica = false;
	SysScanDesc scan;
	ScanKeyData key;
	HeapTuple	tuple;

	table->watched = PG_UINT64_MAX;
	ScanKeyInit(&key, Anum_pg_trigger_tgrelid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(table->relid));
	scan = systable_beginscan(triggers, TriggerRelidNameIndexId, true, NULL, 1, &key);
	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		Form_pg_trigger trigger = (Form_pg_trigger) GETSTRUCT(tuple);
		TransactionId xmin;

		if (trigger->tgfoid != arrivals->capture || !TRIGGER_FOR_ROW(trigger->tgtype) ||
			!TRIGGER_FOR_INSERT(trigger->tgtype))
			continue;
		on_replica |= trigger->tgenabled == TRIGGER_FIRES_ALWAYS ||
			trigger->tgenabled == TRIGGER_FIRES_ON_REPLICA;
		if (table == &arrivals->tables[0])
			arrivals->trigger = trigger->oid;
		xmin = creator_of_trigger(trigger->oid);
		if (TransactionIdIsNormal(xmin))
			table->watched = Min(table->watched, ra_widen_xid_at(xmin, arrivals->next));
	}
	systable_endscan(scan);
	table_close(triggers, AccessShareLock);
	table->uncaptured = !on_replica && ra_is_subscribed(table->relid);
}

/*
 * Return the transaction that created a trigger.  Its row in pg_trigger is updated whenever it is
 * enabled, disabled or renamed, but its dependencies are not.
 */
static TransactionId
creator_of_trigger(Oid trigger)
{
	Relation	depend = table_open(DependRelationId, AccessShareLock);
	TransactionId xmin = InvalidTransactionId;
	ScanKeyData keys[2];
	SysScanDesc scan;
	HeapTuple	tuple;

	ScanKeyInit(&keys[0], Anum_pg_depend_classid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(TriggerRelationId));
	ScanKeyInit(&keys[1], Anum_pg_depend_objid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(trigger));
	scan = systable_beginscan(depend, DependDependerIndexId, true, NULL, 2, keys);
	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		/*
		 * Use only the dependency on the table, since the dependencies on objects that the rules
		 * use are rewritten with each version of the rule set.
		 */
		if (((Form_pg_depend) GETSTRUCT(tuple))->deptype == DEPENDENCY_AUTO &&
			((Form_pg_depend) GETSTRUCT(tuple))->refclassid == RelationRelationId &&
			((Form_pg_depend) GETSTRUCT(tuple))->refobjsubid == 0)
			xmin = HeapTupleHeaderGetRawXmin(tuple->t_data);
	}
	systable_endscan(scan);
	table_close(depend, AccessShareLock);
	return xmin;
}

/* Find the transactions that have added or altered columns since the table is watched */
static void
read_rewrites(const RaArrivals *arrivals, RaArrivalTable *table)
{
	Relation	attributes = table_open(AttributeRelationId, AccessShareLock);
	SysScanDesc scan;
	ScanKeyData key;
	HeapTuple	tuple;

	ScanKeyInit(&key, Anum_pg_attribute_attrelid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(table->relid));
	scan = systable_beginscan(attributes, AttributeRelidNumIndexId, true, NULL, 1, &key);
	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		TransactionId xmin = HeapTupleHeaderGetRawXmin(tuple->t_data);
		MemoryContext caller = MemoryContextSwitchTo(arrivals->cxt);

		if (ra_widen_xid_at(xmin, arrivals->next) > table->watched)
			table->rewrites = list_append_unique_oid(table->rewrites, xmin);
		MemoryContextSwitchTo(caller);
	}
	systable_endscan(scan);
	table_close(attributes, AccessShareLock);
}

/*
 * Set table->clustered and table->repacked to upper bounds for the arrival numbers of the table's last CLUSTER and
 * VACUUM FULL, if it had any.
 */
static void
read_reordering(RaArrivals *arrivals, RaArrivalTable *table)
{
	Relation	rel = table_open(table->relid, AccessShareLock);
	List	   *indexes = RelationGetIndexList(rel);
	HeapTuple	class = SearchSysCacheCopy1(RELOID, ObjectIdGetDatum(table->relid));
	uint64		number = number_of_tuple(arrivals, class);
	ListCell   *lc;

	if (rel->rd_rel->relfilenode != table->relid)
		table->repacked = number;
	foreach(lc, indexes)
	{
		HeapTuple	index = SearchSysCacheCopy1(INDEXRELID, ObjectIdGetDatum(lfirst_oid(lc)));

		if (HeapTupleIsValid(index) && ((Form_pg_index) GETSTRUCT(index))->indisclustered)
			table->clustered = number;
	}
	table_close(rel, NoLock);
}


/*
 * Altered definitions
 */

/*
 * The type of a captured column can only be changed while the capture trigger is dropped.  ALTER
 * TABLE may also write the catalog rows of other columns, so the result can include too many.
 */
Bitmapset *
ra_arrival_altered_columns(RaArrivals *arrivals, uint64 number, const Bitmapset *columns,
						   const Bitmapset *uncaptured)
{
	Bitmapset  *altered = NULL;

	if (arrivals->triggered != PG_UINT64_MAX &&
		ra_arrival_number(arrivals, arrivals->triggered) < number)
		columns = bms_intersect(columns, uncaptured);
	for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0;)
	{
		HeapTuple	tuple = SearchSysCacheCopyAttNum(arrivals->tables[0].relid, (int16) attno);

		if (number_of_tuple(arrivals, tuple) == number)
			altered = bms_add_member(altered, attno);
	}
	return altered;
}

/*
 * The functions are found through pg_depend, because compiled expressions no longer show those that
 * were inlined or constant-folded.  The capture trigger depends on each function that the rules
 * use, and those dependencies are rewritten with each version of the rule set.  Functions in C and
 * risk_alert's own functions are left out, since they change only with their extension.
 */
List *
ra_arrival_altered_functions(RaArrivals *arrivals, uint64 number)
{
	Relation	depend = table_open(DependRelationId, AccessShareLock);
	Oid			schema = get_namespace_oid(RA_EXTENSION, false);
	List	   *functions = NIL;
	ScanKeyData keys[2];
	SysScanDesc scan;
	HeapTuple	tuple;

	ScanKeyInit(&keys[0], Anum_pg_depend_classid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(TriggerRelationId));
	ScanKeyInit(&keys[1], Anum_pg_depend_objid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(arrivals->trigger));
	scan = systable_beginscan(depend, DependDependerIndexId, true, NULL, 2, keys);
	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		Form_pg_depend dependency = (Form_pg_depend) GETSTRUCT(tuple);
		HeapTuple	function;
		Form_pg_proc proc;

		if (dependency->refclassid != ProcedureRelationId)
			continue;
		function = SearchSysCacheCopy1(PROCOID, ObjectIdGetDatum(dependency->refobjid));
		if (!HeapTupleIsValid(function))
			continue;
		proc = (Form_pg_proc) GETSTRUCT(function);
		if (proc->pronamespace != schema && proc->prolang != ClanguageId &&
			number_of_tuple(arrivals, function) > Max(number, number_of_tuple(arrivals, tuple)))
			functions = list_append_unique_oid(functions, proc->oid);
	}
	systable_endscan(scan);
	table_close(depend, AccessShareLock);
	return functions;
}


/*
 * Transactions
 */

/* Return the arrival number of the transaction that wrote a catalog tuple, or 0 if there is none */
static uint64
number_of_tuple(RaArrivals *arrivals, HeapTuple tuple)
{
	if (!HeapTupleIsValid(tuple) ||
		!TransactionIdIsNormal(HeapTupleHeaderGetRawXmin(tuple->t_data)))
		return 0;
	return ra_arrival_number(arrivals, ra_widen_xid_at(HeapTupleHeaderGetRawXmin(tuple->t_data),
													   arrivals->next));
}

uint64
ra_arrival_number(RaArrivals *arrivals, uint64 xid)
{
	TimestampTz time;
	bool		replicated;

	if (arrivals->next - xid <= PG_INT32_MAX &&
		TransactionIdIsCurrentTransactionId((TransactionId) xid))
		return PG_UINT64_MAX;
	if (commit_time(arrivals, xid, &time, &replicated))
		return replicated ? replicated_number(arrivals, xid, time) : COMMITTED + (uint64) time;
	return ra_arrival_position(arrivals, xid);
}

uint64
ra_arrival_position(RaArrivals *arrivals, uint64 xid)
{
	const RaCommitRecord *record = find_record(arrivals, xid);

	return record != NULL ? record->position : ra_commit_position(xid);
}

uint64
ra_arrival_number_of_start(RaArrivals *arrivals, uint64 xid)
{
	uint64		number = ra_arrival_number(arrivals, xid);

	return number >= COMMITTED ? number : ra_commit_position(xid);
}

/* Look up a transaction's commit timestamp.  Returns false if the server does not have it. */
static bool
commit_time(const RaArrivals *arrivals, uint64 xid, TimestampTz *time, bool *replicated)
{
	ReplOriginId origin;

	if (!track_commit_timestamp || RecoveryInProgress() || arrivals->next - xid > PG_INT32_MAX ||
		!TransactionIdIsNormal((TransactionId) xid) ||
		!TransactionIdGetCommitTsData((TransactionId) xid, time, &origin))
		return false;
	*replicated = origin != InvalidReplOriginId;
	return true;
}

/*
 * Return the arrival number of a transaction that logical replication has applied.  Its timestamp
 * is that of the publisher's commit, which may be hours before the rows arrived here.  It is
 * therefore placed directly after the preceding local transaction, which is usually a batch of the
 * worker.
 */
static uint64
replicated_number(RaArrivals *arrivals, uint64 xid, TimestampTz time)
{
	uint64		number = COMMITTED + (uint64) time;

	for (uint64 back = 0; back < Min(xid, REPLICATED_SEARCH); back++)
	{
		bool		replicated;

		if (xid - back == arrivals->replicated)
			number = arrivals->replicated_number + back;
		else if (commit_time(arrivals, xid - back, &time, &replicated) && !replicated)
			number = COMMITTED + (uint64) time + back;
		else
			continue;
		break;
	}
	arrivals->replicated = xid;
	arrivals->replicated_number = number;
	return number;
}
