/*
 * row_index.c
 *	  An index in memory that finds the places of the rows that may match an event.
 *
 * It serves matches for which the table has no index: always those by name, and others until
 * somebody creates one.  It holds no rows, only their ctids.  A query then fetches the candidates
 * and applies the whole match and order, so the index may find too much.  In particular it has
 * every row version that some snapshot can see or may come to see, and need not learn of deletions,
 * commits or rollbacks.  Nor does it depend on the columns that rules read.
 *
 * Candidates are fetched from each partition, since a ctid does not name one.
 *
 * An index of names ignores the rest of the match, so references to the same names can share it.
 * It takes long to build, so it can be extended by a supplement: a second index, of the row
 * versions that the first lacks.
 */
#include "postgres.h"

#include "access/sysattr.h"
#include "access/table.h"
#include "access/tableam.h"
#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "base/guc.h"
#include "features/define/name_score.h"
#include "features/eval/trial.h"
#include "features/reference/row_index.h"
#include "features/reference/spans.h"

#define MAX_UNREADABLE 1000

/* A supplement is for new and removed row versions that number at most a fifth of the index's */
#define SUPPLEMENT_DIVISOR 5

/*
 * A stored index consists of this struct, the spans' entries, and the index of names.  With names,
 * the entries stay in the order of the scan, and "low" and "high" are a row's table and xmin.
 */
struct RaRowIndex
{
	RaSpans		spans;			/* RaSpan.row is a ctid */
	RaNameIndex *names;			/* index of the names, which returns positions in "spans"; or NULL */
	int			nunreadable;
	ItemPointerData unreadable[MAX_UNREADABLE]; /* rows for which an expression failed; see add_invisible() */
};

/* State of ra_row_index_build() */
typedef struct Building
{
	RaRowIndex *index;
	RaReference *reference;
	ExprContext *econtext;
	const RaSpans *base;		/* for a supplement, the entries of the main index; else NULL */
	int			behind;			/* number of entries of "base" that the scan has passed */
	int			removed;		/* number of passed entries whose row version no longer exists */
} Building;

static bool add_table(Building *building, Oid relid);
static bool is_in_base(Building *building, const RaSpan *version);
static bool fits(const Building *building);
static void add_invisible(Building *building, const RaSpan *version, ItemPointer tid);
static void add_candidate(Building *building, const RaSpan *version);
static void append_place(ArrayBuildState *tids, const RaSpan *span);


bool
ra_row_index_seek(RaFeatureSet *fs, RaReference *reference, RaSought *sought)
{
	RaShape    *shape = &reference->shape;
	uint32		key_hash;
	bool		nulls[2];
	Datum		name;
	Datum		threshold;

	sought->nothing = !ra_shape_hash(shape, fs->econtext, false, &sought->hash, &key_hash) ||
		!ra_shape_value(shape, fs->econtext, &sought->value);
	if (sought->nothing || shape->row_name == NULL)
		return true;
	name = ExecEvalExpr(shape->event_name, fs->econtext, &nulls[0]);
	threshold = ExecEvalExpr(shape->threshold, fs->econtext, &nulls[1]);
	sought->nothing = nulls[0] || nulls[1];
	if (sought->nothing)
		return true;

	/* with a threshold of 0 every row matches, and a name that is too long must raise its error */
	sought->threshold = DatumGetFloat8(threshold);
	return sought->threshold > 0 && ra_name_of_datum(name, shape->method, &sought->name, false);
}

RaRowIndex *
ra_row_index_build(RaFeatureSet *fs, RaReference *reference, const RaRowIndex *base)
{
	MemoryContext cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert row index",
											  ALLOCSET_DEFAULT_SIZES);
	RaRowIndex *index = MemoryContextAllocZero(cxt, sizeof(RaRowIndex));
	Building	building = {index, reference, fs->econtext, base != NULL ? &base->spans : NULL};
	ListCell   *lc;

	if (reference->shape.row_name != NULL)
		index->names = ra_name_index_begin(cxt, NULL);
	foreach(lc, ra_reference_tables(reference))
	{
		if (add_table(&building, lfirst_oid(lc)))
			continue;
		MemoryContextDelete(cxt);
		return NULL;
	}
	if (index->names != NULL)
		ra_name_index_finish(index->names);
	else
		ra_spans_sort(&index->spans);
	return index;
}

/* Add the row versions of a table or partition.  Returns false if the index has grown too large. */
static bool
add_table(Building *building, Oid relid)
{
	RaReference *reference = building->reference;
	Relation	rel = table_open(relid, NoLock);
	TupleTableSlot *slot = table_slot_create(rel, NULL);
	int			n = reference->ncolumns;
	RaReferenceRow *row = palloc(offsetof(RaReferenceRow, values) + n * (sizeof(Datum) + 1));
	bool	   *nulls = memset(row->values + n, true, n * sizeof(bool));
	AttrNumber *attnos = palloc0(n * sizeof(AttrNumber));
	MemoryContext row_cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert indexed row",
												  ALLOCSET_DEFAULT_SIZES);
	SnapshotData not_dead;
	TableScanDesc scan;
	MemoryContext old;

	row->n = n;
	for (int attno = -1; (attno = bms_next_member(reference->columns, attno)) >= 0;)
	{
		Form_pg_attribute att = TupleDescAttr(reference->desc, attno - 1);

		if (bms_is_member(attno, reference->deciding))
			attnos[reference->place[attno]] = get_attnum(relid, NameStr(att->attname));
	}
	InitNonVacuumableSnapshot(not_dead, GlobalVisTestFor(rel));
	scan = table_beginscan_strat(rel, &not_dead, 0, NULL, true, false);
	while (table_scan_getnextslot(scan, ForwardScanDirection, slot))
	{
		ItemPointer tid = &slot->tts_tid;
		RaSpan		version = {.low = relid};
		bool		isnull;

		CHECK_FOR_INTERRUPTS();
		version.row = (uint64) ItemPointerGetBlockNumber(tid) << 16 | tid->ip_posid;
		if (TTS_IS_BUFFERTUPLE(slot))
			version.high = slot_getsysattr(slot, MinTransactionIdAttributeNumber, &isnull);
		if (building->base != NULL && is_in_base(building, &version))
			continue;
		for (int i = 0; i < n; i++)
			row->values[i] = attnos[i] != 0 ? slot_getattr(slot, attnos[i], &nulls[i]) : 0;
		reference->candidate = row;
		old = MemoryContextSwitchTo(row_cxt);
		if (table_tuple_satisfies_snapshot(rel, slot, GetActiveSnapshot()))
			add_candidate(building, &version);
		else
			add_invisible(building, &version, tid);
		MemoryContextSwitchTo(old);
		MemoryContextReset(row_cxt);
		if (!fits(building))
			break;
	}
	if (building->base != NULL)
		(void) is_in_base(building, &(RaSpan) {.low = relid, .row = PG_UINT64_MAX});
	table_endscan(scan);
	ExecDropSingleTupleTableSlot(slot);
	table_close(rel, NoLock);
	MemoryContextDelete(row_cxt);
	return fits(building);
}

/*
 * Advance through the main index's entries up to a row version, and return whether it has that one.
 * VACUUM may have given the place to another row, which has another xmin then.
 */
static bool
is_in_base(Building *building, const RaSpan *version)
{
	while (building->behind < building->base->n)
	{
		const RaSpan *entry = &building->base->entries[building->behind];

		if (entry->low != version->low || entry->row > version->row)
			break;
		building->behind++;
		if (entry->row == version->row && entry->high == version->high && version->high != 0)
			return true;
		building->removed++;
	}
	return false;
}

/* Is the index within its memory, and a supplement still small enough to be worth it? */
static bool
fits(const Building *building)
{
	MemoryContext cxt = GetMemoryChunkContext(building->index);

	if (building->base != NULL &&
		building->index->spans.n + building->removed > building->base->n / SUPPLEMENT_DIVISOR)
		return false;
	return MemoryContextMemAllocated(cxt, true) / 1024 <= (Size) ra_reference_memory;
}

/*
 * Add a row that is deleted or not committed.  If an expression fails for it, it becomes a
 * candidate of every lookup.  Then only the lookups that see the row can fail.
 */
static void
add_invisible(Building *building, const RaSpan *version, ItemPointer tid)
{
	RaRowIndex *index = building->index;
	RaExpression *culprit = ra_culprit;
	int			n = index->spans.n;
	RaTrial		trial;

	ra_trial_begin(&trial);
	PG_TRY();
	{
		add_candidate(building, version);
		ra_trial_end(&trial);
	}
	PG_CATCH();
	{
		if (index->nunreadable == MAX_UNREADABLE)
			ra_trial_abandon(&trial);
		(void) ra_trial_dismiss(&trial);
		ra_culprit = culprit;
		index->spans.n = n;
		index->unreadable[index->nunreadable++] = *tid;
	}
	PG_END_TRY();
}

/* Add the reference's candidate row, unless it can match no event */
static void
add_candidate(Building *building, const RaSpan *version)
{
	RaRowIndex *index = building->index;
	RaShape    *shape = &building->reference->shape;
	MemoryContext cxt = GetMemoryChunkContext(index);
	bool		isnull;
	Datum		value;
	RaName		name;

	if (index->names == NULL)
	{
		(void) ra_spans_add(&index->spans, shape, building->econtext, version->row, cxt);
		return;
	}
	value = ExecEvalExpr(shape->row_name, building->econtext, &isnull);
	if (isnull)
		return;
	ra_spans_append(&index->spans, *version, cxt);
	(void) ra_name_of_datum(value, ra_indexed_method(shape->method), &name, true);
	ra_name_index_add(index->names, &name);
}

bool
ra_row_index_is_flat(const RaRowIndex *index)
{
	const RaSpan *entries = index->spans.entries;

	for (int i = 1; i < index->spans.n; i++)
	{
		if (entries[i].low == entries[i - 1].low ? entries[i].high != entries[i - 1].high :
			entries[i].high < entries[i - 1].high)
			return false;
	}
	return index->names == NULL && index->nunreadable == 0;
}

Size
ra_row_index_store(const RaRowIndex *index, char *to)
{
	Size		header = MAXALIGN(sizeof(RaRowIndex));
	Size		size = header + index->spans.n * sizeof(RaSpan);

	if (to != NULL)
		memcpy(to, index, sizeof(RaRowIndex));
	if (to != NULL && index->spans.n > 0)
		memcpy(to + header, index->spans.entries, size - header);
	if (index->names != NULL)
		size += ra_name_index_store(index->names, to != NULL ? to + size : NULL);
	return size;
}

RaRowIndex *
ra_row_index_open(char *stored, MemoryContext cxt)
{
	RaRowIndex *index = memcpy(MemoryContextAlloc(cxt, sizeof(RaRowIndex)), stored,
							   sizeof(RaRowIndex));

	index->spans.entries = (RaSpan *) (stored + MAXALIGN(sizeof(RaRowIndex)));
	if (index->names != NULL)
		index->names = ra_name_index_begin(cxt, (char *) (index->spans.entries + index->spans.n));
	return index;
}

void
ra_row_index_search(RaRowIndex *index, const RaSought *sought, ArrayBuildState *tids)
{
	const RaSpan *span = NULL;
	const uint32_t *found;

	for (int i = 0; i < index->nunreadable; i++)
		(void) accumArrayResult(tids, PointerGetDatum(&index->unreadable[i]), false, TIDOID,
								tids->mcontext);
	if (index->names == NULL)
	{
		while ((span = ra_spans_next(&index->spans, sought->hash, sought->value, span)) != NULL)
			append_place(tids, span);
		return;
	}
	for (uint32 n = ra_name_index_search(index->names, &sought->name, sought->threshold, &found);
		 n-- > 0;)
		append_place(tids, &index->spans.entries[found[n]]);
}

/* Append an entry's ctid to an array */
static void
append_place(ArrayBuildState *tids, const RaSpan *span)
{
	ItemPointerData tid;

	ItemPointerSet(&tid, (BlockNumber) (span->row >> 16), (OffsetNumber) span->row);
	(void) accumArrayResult(tids, PointerGetDatum(&tid), false, TIDOID, tids->mcontext);
}
