/*
 * index_scan.c
 *	  Reads rows of a table through an index, without the planner and the executor.
 *
 * Most windows and references have a few rows, and starting a query costs more than reading them.
 * A scan here does what a plan of Index Scan or Index Only Scan nodes below a Merge Append would:
 * it prunes partitions (pruning.c), probes one index of each remaining table, and merges the rows.
 *
 * The index is chosen by its definition and not by statistics, so the choice is as good for a table
 * that has never been analyzed.  It is kept until the table's relcache entry is invalidated.
 *
 * Locks on tables and indexes are held until the end of the transaction, as by a query.  Scans of a
 * SERIALIZABLE transaction would take predicate locks, so it uses queries instead (unlocked.c).
 */
#include "postgres.h"

#include "access/amapi.h"
#include "access/genam.h"
#include "access/htup_details.h"
#include "access/relscan.h"
#include "access/sysattr.h"
#include "access/table.h"
#include "access/tableam.h"
#include "access/visibilitymap.h"
#include "access/xact.h"
#include "catalog/pg_am.h"
#include "catalog/pg_type.h"
#include "lib/binaryheap.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "storage/bufmgr.h"
#include "utils/date.h"
#include "utils/hsearch.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/spccache.h"
#include "utils/timestamp.h"

#include "base/compat.h"
#include "base/invalidate.h"
#include "features/table/covering.h"
#include "features/table/index_scan.h"
#include "features/table/pruning.h"

/* Conditions beyond this number are not given to an index */
#define MAX_KEYS (INDEX_MAX_KEYS + 1)

/* The most rows that are prefetched for a scan from one table */
#define PREFETCH_ROWS 256

/* How often the relcache entries of tables were invalidated, by OID modulo the array's length */
static uint32 invalidations[1024];

#define INVALIDATIONS(relid) invalidations[(relid) % lengthof(invalidations)]

struct RaScanPlan
{
	Oid			root;
	List	   *conditions;
	int			ncolumns;
	AttrNumber *columns;
	int			order;			/* index in "columns" of the column that orders the rows, or -1 */
	bool		descending;
	HTAB	   *choices;
};

/* A condition as an index tests it */
typedef struct Key
{
	int16		condition;		/* index of the condition in RaScanPlan.conditions */
	AttrNumber	column;			/* number of the tested column in the index */
	StrategyNumber strategy;
	Oid			subtype;
	RegProcedure function;
} Key;

/* How one table is read */
typedef struct Choice
{
	Oid			relid;			/* hash key */
	bool		valid;
	uint32		invalidations;	/* count of the table's invalidations before the choice was made */
	Oid			index;			/* the index to scan; InvalidOid if none is suitable */
	bool		unique;			/* true if the keys select at most one row */
	bool		sufficient;		/* true if the index tests a condition that is RA_SCAN_SUFFICIENT */
	bool		ordered;
	bool		covers;			/* true if the index has all of the plan's columns */
	ScanDirection direction;
	int			natts;			/* number of columns of the index */
	int			nkeys;
	Key			keys[MAX_KEYS];

	/*
	 * for each of the plan's columns its number in the table, and then for each that in the index
	 */
	AttrNumber	attnos[FLEXIBLE_ARRAY_MEMBER];
} Choice;

#define CHOICE_SIZE(plan) (offsetof(Choice, attnos) + sizeof(AttrNumber) * 2 * (plan)->ncolumns)

/* The scan of one table */
typedef struct Leaf
{
	Choice	   *choice;			/* a copy of the table's Choice, since a nested scan may replace the plan's */
	Relation	table;
	Relation	index;
	IndexScanDesc scan;			/* the index scan; NULL before the first row and after the last */
	TupleTableSlot *slot;		/* slot for heap tuples; NULL until the heap is read */
	Buffer		map;			/* a page of the visibility map */
	RaScannedRow row;
	int64		time;			/* the row's value in the column that orders the rows */
} Leaf;

struct RaIndexScan
{
	const RaScanPlan *plan;
	MemoryContext cxt;
	Snapshot	snapshot;
	RaScanVersions versions;
	Datum	   *values;
	List	   *leaves;
	binaryheap *merge;			/* heap of the leaves that have a row; NULL before the first row */
};

/* The arguments of translate_columns() */
typedef struct Translation
{
	Oid			from;
	Oid			to;
} Translation;

static void note_invalidation(Oid relid);
static bool add_leaf(RaIndexScan *scan, RaScanPlan *plan, Relation table);
static void choose_index(const RaScanPlan *plan, Relation table, Choice *best);
static Node *translate_columns(Node *node, Translation *translation);
static bool examine_index(const RaScanPlan *plan, const List *operands, Relation table,
						  Relation index, Choice *choice);
static bool add_keys(const RaScanPlan *plan, const List *operands, Relation index, int column,
					 const Node *expression, Choice *choice);
static bool is_served(const RaScanPlan *plan, Choice *choice);
static bool is_better(const Choice *a, const Choice *b);
static void start_leaf(const RaIndexScan *scan, Leaf *leaf);
static bool needs_heap(const RaIndexScan *scan, Leaf *leaf, ItemPointer tid);
static bool fetch_row(const RaIndexScan *scan, Leaf *leaf);
static void take_from_heap(const RaIndexScan *scan, Leaf *leaf);
static void stop_leaf(Leaf *leaf);
static int	compare_leaves(Datum a, Datum b, void *arg);


RaScanCondition *
ra_scan_condition(Node *operand, Oid opno, Oid collation, Oid type, RaScanNeed need)
{
	RaScanCondition *condition = palloc(sizeof(RaScanCondition));

	*condition = (RaScanCondition) {ra_uncast(operand), opno, collation, need,
	.is_varlena = get_typlen(type) == -1};
	return condition;
}

RaScanCondition *
ra_scan_any(Node *operand, Oid opno)
{
	RaScanCondition *condition = ra_scan_condition(operand, opno, exprCollation(operand),
												   ANYARRAYOID, RA_SCAN_REQUIRED);

	condition->any = true;
	return condition;
}

RaScanPlan *
ra_scan_plan(Oid root, List *conditions, const Bitmapset *columns, AttrNumber order,
			 bool descending)
{
	static bool listening = false;
	RaScanPlan *plan = palloc0(sizeof(RaScanPlan));
	HASHCTL		ctl = {.keysize = sizeof(Oid), .hcxt = CurrentMemoryContext};

	if (!listening)
		ra_on_relcache(note_invalidation);
	listening = true;

	*plan = (RaScanPlan) {.root = root, .conditions = conditions, .order = -1,
	.descending = descending};
	plan->columns = palloc(bms_num_members(columns) * sizeof(AttrNumber));
	for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0;)
	{
		if (attno == order)
			plan->order = plan->ncolumns;
		plan->columns[plan->ncolumns++] = (AttrNumber) attno;
	}
	ctl.entrysize = CHOICE_SIZE(plan);
	plan->choices = hash_create("risk_alert index choices", 4, &ctl,
								HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	return plan;
}

/* The listener to relcache invalidations; InvalidOid stands for all tables */
static void
note_invalidation(Oid relid)
{
	if (OidIsValid(relid))
		INVALIDATIONS(relid)++;
	for (int i = 0; !OidIsValid(relid) && i < (int) lengthof(invalidations); i++)
		invalidations[i]++;
}

RaIndexScan *
ra_scan_begin(RaScanPlan *plan, Oid relid, const Datum *values, Snapshot snapshot,
			  RaScanVersions versions)
{
	RaIndexScan *scan;
	List	   *tables = NIL;
	bool		served;
	ListCell   *lc;

	if (IsolationIsSerializable())
		return NULL;
	scan = palloc(sizeof(RaIndexScan));
	*scan = (RaIndexScan) {plan, CurrentMemoryContext, RegisterSnapshot(snapshot), versions,
	palloc(list_length(plan->conditions) * sizeof(Datum))};

	/* detoast first, since an index compares the values while it has a page locked */
	foreach(lc, plan->conditions)
	{
		const RaScanCondition *condition = lfirst(lc);
		int			i = foreach_current_index(lc);

		scan->values[i] = condition->is_varlena ?
			PointerGetDatum(PG_DETOAST_DATUM_PACKED(values[i])) : values[i];
	}

	served = ra_open_partitions(plan->root, relid, plan->conditions, scan->values, scan->snapshot,
								&tables);
	foreach(lc, tables)
	{
		served = served && add_leaf(scan, plan, lfirst(lc));
		if (!served)
			table_close(lfirst(lc), NoLock);
	}
	if (served)
		return scan;
	ra_scan_end(scan);
	return NULL;
}

/* Add an open table to the scan, which then has to close it.  Returns false if no index serves. */
static bool
add_leaf(RaIndexScan *scan, RaScanPlan *plan, Relation table)
{
	Oid			relid = RelationGetRelid(table);
	bool		found;
	Choice	   *kept = hash_search(plan->choices, &relid, HASH_ENTER, &found);
	Leaf	   *leaf;

	kept->valid = found && kept->valid && kept->invalidations == INVALIDATIONS(relid);
	if (!kept->valid)
		choose_index(plan, table, kept);
	if (!OidIsValid(kept->index))
		return false;
	leaf = palloc0(sizeof(Leaf));
	leaf->choice = memcpy(palloc(CHOICE_SIZE(plan)), kept, CHOICE_SIZE(plan));
	leaf->table = table;
	leaf->index = index_open(kept->index, AccessShareLock);
	scan->leaves = lappend(scan->leaves, leaf);
	return true;
}


/*
 * Choosing an index
 */

/* Fill in the plan's entry for a table */
static void
choose_index(const RaScanPlan *plan, Relation table, Choice *best)
{
	Translation translation = {plan->root, RelationGetRelid(table)};
	Choice	   *choice = palloc0(CHOICE_SIZE(plan));
	bool		readable = table->rd_rel->relkind == RELKIND_RELATION;
	bool		lasting = true;
	List	   *operands = NIL;
	ListCell   *lc;

	choice->relid = translation.to;
	choice->invalidations = INVALIDATIONS(choice->relid);
	for (int c = 0; c < plan->ncolumns; c++)
	{
		AttrNumber	attno = get_attnum(choice->relid,
									   get_attname(plan->root, plan->columns[c], false));

		/* only the executor computes a virtual generated column */
		readable &= attno > 0 && TupleDescAttr(table->rd_att, attno - 1)->attgenerated != 'v';
		choice->attnos[c] = attno;
	}
	foreach(lc, plan->conditions)
		operands = lappend(operands, translate_columns(((RaScanCondition *) lfirst(lc))->operand,
													   &translation));

	memcpy(best, choice, CHOICE_SIZE(plan));
	foreach(lc, readable ? RelationGetIndexList(table) : NIL)
	{
		Relation	index = index_open(lfirst_oid(lc), AccessShareLock);

		/* as in get_relation_info(): a new index may lack rows that an old snapshot sees */
		if (index->rd_index->indcheckxmin &&
			!TransactionIdPrecedes(HeapTupleHeaderGetXmin(index->rd_indextuple->t_data),
								   TransactionXmin))
			lasting = false;
		else if (examine_index(plan, operands, table, index, choice) && is_better(choice, best))
			memcpy(best, choice, CHOICE_SIZE(plan));
		index_close(index, AccessShareLock);
	}
	best->valid = lasting;
}

/* Copy an operand, giving its columns the numbers that they have in another table */
static Node *
translate_columns(Node *node, Translation *translation)
{
	Var		   *var;

	if (node == NULL || !IsA(node, Var))
		return expression_tree_mutator(node, translate_columns, (void *) translation);
	var = copyObject((Var *) node);
	var->varattno = get_attnum(translation->to,
							   get_attname(translation->from, var->varattno, false));
	return (Node *) var;
}

/* Fill in how an index would serve the plan.  Returns false if it does not. */
static bool
examine_index(const RaScanPlan *plan, const List *operands, Relation table, Relation index,
			  Choice *choice)
{
	const Form_pg_index form = index->rd_index;
	bool		is_btree = index->rd_rel->relam == BTREE_AM_OID;
	List	   *expressions = RelationGetIndexExpressions(index);
	int			nexpressions = 0;
	bool		equal = true;	/* all columns so far have a condition with one value */

	if (!form->indisvalid || index->rd_indam->amgettuple == NULL ||
		RelationGetIndexPredicate(index) != NIL)
		return false;
	choice->index = RelationGetRelid(index);
	choice->natts = form->indnatts;
	choice->nkeys = 0;
	choice->ordered = false;
	choice->direction = ForwardScanDirection;

	/* only leading columns narrow the search */
	for (int k = 0; k < form->indnkeyatts && equal; k++)
	{
		AttrNumber	attno = form->indkey.values[k];
		int			before = choice->nkeys;

		equal = add_keys(plan, operands, index, k,
						 attno == 0 ? list_nth(expressions, nexpressions++) : NULL, choice);
		if (is_btree && plan->order >= 0 && attno == choice->attnos[plan->order] &&
			choice->nkeys > before && index->rd_opfamily[k] < FirstNormalObjectId)
		{
			choice->ordered = true;
			if (plan->descending != ((index->rd_indoption[k] & INDOPTION_DESC) != 0))
				choice->direction = BackwardScanDirection;
		}
		equal |= !is_btree && choice->nkeys > before;
	}
	choice->unique = is_btree && form->indisunique && equal;

	/* an index on a column of type name stores another type */
	choice->covers = is_btree;
	for (int c = 0; c < plan->ncolumns; c++)
	{
		int			k = 0;

		while (k < form->indnatts && form->indkey.values[k] != choice->attnos[c])
			k++;
		choice->covers &= k < form->indnatts && TupleDescAttr(index->rd_att, k)->atttypid ==
			TupleDescAttr(table->rd_att, choice->attnos[c] - 1)->atttypid;
		choice->attnos[plan->ncolumns + c] = (AttrNumber) (k + 1);
	}
	return is_served(plan, choice);
}

/*
 * Add a key for each condition that a column of an index can test.  "expression" is NULL if that is
 * a column of the table.  Returns true if one of them is a B-tree's equality with one value, or
 * with a required array in a scan without order.
 */
static bool
add_keys(const RaScanPlan *plan, const List *operands, Relation index, int column,
		 const Node *expression, Choice *choice)
{
	Oid			family = index->rd_opfamily[column];
	Oid			collation = index->rd_indcollation[column];
	bool		has_equality = false;

	for (int i = 0; i < list_length(operands) && choice->nkeys < MAX_KEYS; i++)
	{
		const RaScanCondition *condition = list_nth(plan->conditions, i);
		const Node *operand = list_nth(operands, i);
		int			strategy;
		Oid			left;
		Oid			right;

		if (!(expression != NULL ? equal(operand, ra_uncast((Node *) expression)) :
			  IsA(operand, Var) &&
			  ((const Var *) operand)->varattno == index->rd_index->indkey.values[column]) ||
			(OidIsValid(collation) && collation != condition->collation) ||
			(condition->any && !index->rd_indam->amsearcharray) ||
			!op_in_opfamily(condition->opno, family))
			continue;
		get_op_opfamily_properties(condition->opno, family, false, &strategy, &left, &right);
		choice->keys[choice->nkeys++] = (Key) {(int16) i, (AttrNumber) (column + 1),
		(StrategyNumber) strategy, right, get_opcode(condition->opno)};
		has_equality |= index->rd_rel->relam == BTREE_AM_OID &&
			strategy == BTEqualStrategyNumber &&
			(!condition->any || (condition->need == RA_SCAN_REQUIRED && plan->order < 0));
	}
	return has_equality;
}

/* Does the index test the conditions that the plan needs?  Also sets choice->sufficient. */
static bool
is_served(const RaScanPlan *plan, Choice *choice)
{
	bool		any = false;
	bool		sufficient = false;
	bool		whole_key = true;

	for (int i = 0; i < list_length(plan->conditions); i++)
	{
		RaScanNeed	need = ((const RaScanCondition *) list_nth(plan->conditions, i))->need;
		bool		tested = false;

		for (int k = 0; k < choice->nkeys; k++)
			tested |= choice->keys[k].condition == i;
		if (!tested && need == RA_SCAN_REQUIRED)
			return false;
		any |= tested && need != RA_SCAN_OPTIONAL;
		sufficient |= tested && need == RA_SCAN_SUFFICIENT;
		whole_key &= tested || need != RA_SCAN_PART_OF_KEY;
	}
	choice->sufficient = sufficient;
	return any && (whole_key || sufficient || choice->unique);
}

/* Prefer the index that returns fewer rows, then one that spares the heap, then a narrow one */
static bool
is_better(const Choice *a, const Choice *b)
{
	if (!OidIsValid(b->index) || a->unique != b->unique)
		return !OidIsValid(b->index) || a->unique;
	if (a->sufficient != b->sufficient)
		return a->sufficient;
	if (a->nkeys != b->nkeys)
		return a->nkeys > b->nkeys;
	if (a->ordered != b->ordered)
		return a->ordered;
	return a->covers != b->covers ? a->covers : a->natts < b->natts;
}


/*
 * Reading
 */

bool
ra_scan_is_ordered(const RaIndexScan *scan)
{
	ListCell   *lc;

	foreach(lc, scan->leaves)
	{
		if (!((const Leaf *) lfirst(lc))->choice->ordered)
			return false;
	}
	return true;
}

/* An index scan waits for one heap page after the other, although storage can serve many at once */
void
ra_scan_prefetch(RaIndexScan *scan)
{
	ListCell   *lc;

	Assert(scan->merge == NULL);
	foreach(lc, scan->leaves)
	{
		Leaf	   *leaf = lfirst(lc);
		BlockNumber previous = InvalidBlockNumber;
		ItemPointer tid;

		if (get_tablespace_io_concurrency(leaf->table->rd_rel->reltablespace) == 0)
			continue;
		start_leaf(scan, leaf);
		for (int n = 0; n < PREFETCH_ROWS &&
			 (tid = index_getnext_tid(leaf->scan, leaf->choice->direction)) != NULL; n++)
		{
			if (ItemPointerGetBlockNumber(tid) != previous && needs_heap(scan, leaf, tid))
				(void) PrefetchBuffer(leaf->table, MAIN_FORKNUM, ItemPointerGetBlockNumber(tid));
			previous = ItemPointerGetBlockNumber(tid);
		}
		stop_leaf(leaf);
	}
}

const RaScannedRow *
ra_scan_next(RaIndexScan *scan)
{
	MemoryContext caller = MemoryContextSwitchTo(scan->cxt);
	binaryheap *merge = scan->merge;
	ListCell   *lc;

	if (merge == NULL)
	{
		merge = scan->merge = binaryheap_allocate(list_length(scan->leaves), compare_leaves, scan);
		foreach(lc, scan->leaves)
		{
			start_leaf(scan, lfirst(lc));
			if (fetch_row(scan, lfirst(lc)))
				binaryheap_add(merge, PointerGetDatum(lfirst(lc)));
		}
	}
	else if (!binaryheap_empty(merge))
	{
		if (fetch_row(scan, (Leaf *) DatumGetPointer(binaryheap_first(merge))))
			binaryheap_replace_first(merge, binaryheap_first(merge));
		else
			(void) binaryheap_remove_first(merge);
	}
	MemoryContextSwitchTo(caller);
	return binaryheap_empty(merge) ? NULL :
		&((Leaf *) DatumGetPointer(binaryheap_first(merge)))->row;
}

/* The comparator of RaIndexScan.merge, which puts the largest first */
static int
compare_leaves(Datum a, Datum b, void *arg)
{
	int64		x = ((const Leaf *) DatumGetPointer(a))->time;
	int64		y = ((const Leaf *) DatumGetPointer(b))->time;

	return ((const RaIndexScan *) arg)->plan->descending ? (x > y) - (x < y) : (x < y) - (x > y);
}

/* Begin the index scan of a table */
static void
start_leaf(const RaIndexScan *scan, Leaf *leaf)
{
	const Choice *choice = leaf->choice;
	int			ncolumns = scan->plan->ncolumns;
	ScanKeyData keys[MAX_KEYS];

	for (int k = 0; k < choice->nkeys; k++)
	{
		const Key  *key = &choice->keys[k];
		const RaScanCondition *condition = list_nth(scan->plan->conditions, key->condition);

		ScanKeyEntryInitialize(&keys[k], condition->any ? SK_SEARCHARRAY : 0, key->column,
							   key->strategy, key->subtype, condition->collation, key->function,
							   scan->values[key->condition]);
	}
	leaf->scan = ra_index_beginscan(leaf->table, leaf->index, scan->snapshot, choice->nkeys, 0);
	leaf->scan->xs_want_itup = choice->covers && scan->versions != RA_ALL_VERSIONS;
	index_rescan(leaf->scan, keys, choice->nkeys, NULL, 0);
	leaf->row.values = palloc(ncolumns * (sizeof(Datum) + sizeof(bool)));
	leaf->row.nulls = (bool *) (leaf->row.values + ncolumns);
}

/* Must the row of an index entry be read from the heap? */
static bool
needs_heap(const RaIndexScan *scan, Leaf *leaf, ItemPointer tid)
{
	if (!leaf->scan->xs_want_itup)
		return true;
	if (scan->versions == RA_RECENT_VERSIONS)
		return !ra_page_is_processed(leaf->table, ItemPointerGetBlockNumber(tid), &leaf->map);
	return !VM_ALL_VISIBLE(leaf->table, ItemPointerGetBlockNumber(tid), &leaf->map);
}

/* Set leaf->row to the table's next visible row.  At the end, stop its scan and return false. */
static bool
fetch_row(const RaIndexScan *scan, Leaf *leaf)
{
	const RaScanPlan *plan = scan->plan;
	const Choice *choice = leaf->choice;

	for (;;)
	{
		ItemPointer tid = index_getnext_tid(leaf->scan, choice->direction);

		CHECK_FOR_INTERRUPTS();
		if (tid == NULL)
		{
			stop_leaf(leaf);
			return false;
		}
		if (!needs_heap(scan, leaf, tid))
		{
			Datum		values[INDEX_MAX_KEYS];
			bool		nulls[INDEX_MAX_KEYS];

			index_deform_tuple(leaf->scan->xs_itup, leaf->scan->xs_itupdesc, values, nulls);
			for (int c = 0; c < plan->ncolumns; c++)
			{
				leaf->row.values[c] = values[choice->attnos[plan->ncolumns + c] - 1];
				leaf->row.nulls[c] = nulls[choice->attnos[plan->ncolumns + c] - 1];
			}
			leaf->row.version = (RaRowVersion) {FrozenTransactionId};
			break;
		}
		if (leaf->slot == NULL)
			leaf->slot = table_slot_create(leaf->table, NULL);
		if (index_fetch_heap(leaf->scan, leaf->slot))
		{
			take_from_heap(scan, leaf);
			break;
		}
	}
	if (choice->ordered && list_length(scan->leaves) > 1)
	{
		Datum		time = leaf->row.values[plan->order];

		leaf->time = TupleDescAttr(leaf->table->rd_att, choice->attnos[plan->order] - 1)->attlen ==
			sizeof(DateADT) ? DatumGetDateADT(time) : DatumGetTimestamp(time);
	}
	return true;
}

/* Fill in leaf->row from the row in its slot */
static void
take_from_heap(const RaIndexScan *scan, Leaf *leaf)
{
	TupleTableSlot *slot = leaf->slot;
	RaRowVersion *version = &leaf->row.version;
	bool		isnull;

	/* backwards, since the last column usually deforms all the others */
	for (int c = scan->plan->ncolumns - 1; c >= 0; c--)
		leaf->row.values[c] = slot_getattr(slot, leaf->choice->attnos[c], &leaf->row.nulls[c]);
	*version = (RaRowVersion) {FrozenTransactionId};
	if (scan->versions == RA_NO_VERSIONS)
		return;
	version->xmin = DatumGetTransactionId(slot_getsysattr(slot, MinTransactionIdAttributeNumber,
														  &isnull));
	version->table = RelationGetRelid(leaf->table);
	version->ctid = slot->tts_tid;

	/* note now whether an INSERT wrote this version, which saves a second fetch for most rows of a long backlog */
	if (TTS_IS_BUFFERTUPLE(slot))
	{
		HeapTupleHeader header = ExecFetchSlotHeapTuple(slot, false, NULL)->t_data;

		version->inserted = (header->t_infomask & HEAP_UPDATED) == 0 &&
			!HeapTupleHeaderXminFrozen(header);
	}
}

/* End the index scan of a table, if it has one, and release its buffers */
static void
stop_leaf(Leaf *leaf)
{
	if (leaf->scan != NULL)
		index_endscan(leaf->scan);
	if (leaf->slot != NULL)
		ExecDropSingleTupleTableSlot(leaf->slot);
	if (BufferIsValid(leaf->map))
		ReleaseBuffer(leaf->map);
	leaf->scan = NULL;
	leaf->slot = NULL;
	leaf->map = InvalidBuffer;
}

void
ra_scan_end(RaIndexScan *scan)
{
	ListCell   *lc;

	foreach(lc, scan->leaves)
	{
		Leaf	   *leaf = lfirst(lc);

		stop_leaf(leaf);
		index_close(leaf->index, NoLock);
		table_close(leaf->table, NoLock);
	}
	UnregisterSnapshot(scan->snapshot);
}
