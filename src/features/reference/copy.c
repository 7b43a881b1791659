/*
 * copy.c
 *	  A referenced table in the memory of this process.
 *
 * A lookup in a copy is about twenty times as fast as a query.  That counts where a row is looked
 * up for each event of a window or of a backtest.  But reading the table delays whatever the
 * process is doing, so a payment copies only a table of a few pages, and the worker only a small
 * one.
 *
 * A copy is never updated.  A key that has changed since it was read (changes.c) is looked up in
 * the table.  The table is read, or read again, once the queries have cost about as much as reading
 * it.
 */
#include "postgres.h"

#include "access/transam.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "capture/xidset.h"
#include "compat.h"
#include "features/eval/trial.h"
#include "features/reference/changes.h"
#include "features/reference/copy.h"
#include "features/reference/query.h"
#include "features/reference/spans.h"
#include "guc.h"

/* Cost of reading one page into a copy, in queries */
#define QUERIES_PER_PAGE 8

/* Fewest queries before a table is read */
#define MIN_QUERIES 8

/* Pages of the largest table that the worker copies */
#define WORKER_PAGES (INT64CONST(16) * RA_SMALL_TABLE_PAGES)

/* A session may use this fraction of risk_alert.reference_memory, since sessions are many */
#define SESSION_SHARE 16

typedef struct RaReferenceCopy
{
	double		queries;		/* lookups that the table has answered since the last attempt */
	double		due;			/* no attempt is made before "queries" reaches this number */
	double		failures;		/* attempts in a row that have given no copy */
	MemoryContext cxt;			/* of the rest; NULL if there is no copy */
	uint64		xmin;			/* it has the changes of all earlier transactions */
	RaSpans		spans;			/* RaSpan.row is an index into ... */
	List	   *rows;			/* ... the RaReferenceRows, which are in the reference's order */
} RaReferenceCopy;

/* State of add_row() */
typedef struct Loading
{
	RaFeatureSet *fs;
	RaReference *reference;
	MemoryContext cxt;
	Size		limit;
	bool		too_large;
} Loading;

static bool is_current(const RaReference *reference, uint32 key_hash);
static const RaReferenceRow *search(RaFeatureSet *fs, RaReference *reference, uint32 hash,
									uint64 value);
static bool is_due(const RaReference *reference);
static void try_load(RaFeatureSet *fs, RaReference *reference);
static void load(RaFeatureSet *fs, RaReference *reference);
static bool add_row(TupleTableSlot *slot, void *arg);


bool
ra_reference_copy_find(RaFeatureSet *fs, RaReference *reference, const RaReferenceRow **row)
{
	RaShape    *shape = &reference->shape;
	uint32		hash;
	uint32		key_hash;
	uint64		value;

	if (!shape->ranked || !reference->followed || shape->row_name != NULL ||
		(shape->nkeys == 0 && shape->span == RA_SPAN_NONE) ||
		(ra_references_read_latest() && ra_reference_unreported(reference)))
		return false;
	*row = NULL;
	if (!ra_shape_hash(shape, fs->econtext, false, &hash, &key_hash) ||
		!ra_shape_value(shape, fs->econtext, &value))
		return true;

	if (reference->copy == NULL)
		reference->copy = MemoryContextAllocZero(fs->cxt, sizeof(RaReferenceCopy));
	if (!is_current(reference, key_hash))
	{
		if (!is_due(reference))
			return false;
		try_load(fs, reference);
		if (!is_current(reference, key_hash))
			return false;
	}
	*row = search(fs, reference, hash, value);
	return true;
}

void
ra_reference_copy_forget(RaReference *reference)
{
	if (reference->copy == NULL || reference->copy->cxt == NULL)
		return;
	MemoryContextDelete(reference->copy->cxt);
	reference->copy->cxt = NULL;
}

/* Is there a copy, and does it have the same rows for this key as a query would see? */
static bool
is_current(const RaReference *reference, uint32 key_hash)
{
	const RaReferenceCopy *copy = reference->copy;

	return copy->cxt != NULL && ra_reference_changed(reference, key_hash) < copy->xmin &&
		(!ActiveSnapshotSet() ||
		 TransactionIdFollowsOrEquals(GetActiveSnapshot()->xmin, (TransactionId) copy->xmin) ||
		 ra_references_read_latest());
}

/* Return the copy's first row in the reference's order that matches the event, or NULL */
static const RaReferenceRow *
search(RaFeatureSet *fs, RaReference *reference, uint32 hash, uint64 value)
{
	const RaReferenceCopy *copy = reference->copy;
	const RaSpan *best = NULL;

	for (const RaSpan *span = NULL;
		 (span = ra_spans_next(&copy->spans, hash, value, span)) != NULL;)
	{
		if ((best != NULL && span->row > best->row) ||
			!ra_reference_matches(fs, reference, list_nth(copy->rows, (int) span->row)))
			continue;
		best = span;

		/* in these cases the entries are visited in the reference's order */
		if (reference->shape.span == RA_SPAN_NONE || reference->shape.latest_first)
			break;
	}
	return best != NULL ? list_nth(copy->rows, (int) best->row) : NULL;
}

/*
 * Count a query, and return whether the table should be read now.  Its size is measured, since
 * statistics may be missing.
 */
static bool
is_due(const RaReference *reference)
{
	RaReferenceCopy *copy = reference->copy;
	int64		pages;

	if (++copy->queries < Max(copy->due, MIN_QUERIES))
		return false;
	pages = ra_reference_pages(reference);
	copy->due = MIN_QUERIES + (double) pages * QUERIES_PER_PAGE;
	if (copy->queries < copy->due)
		return false;
	copy->queries = 0;

	/* no trigger fires on a standby, and a parallel worker cannot recover from an error */
	return !RecoveryInProgress() && !IsInParallelMode() &&
		(ra_replay_context != NULL ||
		 pages <= (ra_budget_in_worker() ? WORKER_PAGES : RA_SMALL_TABLE_PAGES));
}

/*
 * Read the table.  If that fails, as when an expression fails for one of the rows, queries go on
 * answering, and the next attempt comes much later.
 */
static void
try_load(RaFeatureSet *fs, RaReference *reference)
{
	RaReferenceCopy *copy = reference->copy;
	RaExpression *culprit = ra_culprit;
	RaTrial		trial;

	copy->due *= 4 * ++copy->failures;
	ra_reference_copy_forget(reference);
	ra_budget_pause();
	ra_trial_begin(&trial);
	PG_TRY();
	{
		load(fs, reference);
		ra_trial_end(&trial);
	}
	PG_CATCH();
	{
		int			errcode;

		(void) ra_trial_caught(&trial, &errcode);
	}
	PG_END_TRY();
	ra_culprit = culprit;
	ra_budget_resume();
}

/* Read the table into the reference's copy, unless it needs too much memory */
static void
load(RaFeatureSet *fs, RaReference *reference)
{
	RaReferenceCopy *copy = reference->copy;
	Loading		loading = {fs, reference};
	uint64		since = ra_reference_changes_since();
	Snapshot	snapshot;

	/* until it is complete, it goes away with an error */
	loading.cxt = GenerationContextCreate(CurTransactionContext, "risk_alert reference copy",
										  ALLOCSET_DEFAULT_SIZES);
	loading.limit = (Size) ra_reference_memory * 1024 / (ra_budget_in_worker() ? 1 : SESSION_SHARE);
	copy->spans = (RaSpans) {0};
	copy->rows = NIL;
	snapshot = ra_reference_scan(reference, add_row, &loading);
	copy->xmin = ra_widen_xid(snapshot->xmin);
	UnregisterSnapshot(snapshot);

	/* writers from before changes were tracked have left no mark */
	if (loading.too_large || copy->xmin < since)
	{
		MemoryContextDelete(loading.cxt);
		return;
	}
	ra_spans_sort(&copy->spans);
	MemoryContextSetParent(loading.cxt, fs->cxt);
	copy->cxt = loading.cxt;
	copy->due = copy->failures = 0;
}

/* Add a row to the copy; an RaReferenceReceiver */
static bool
add_row(TupleTableSlot *slot, void *arg)
{
	Loading    *loading = arg;
	RaReference *reference = loading->reference;
	RaReferenceCopy *copy = reference->copy;
	RaReferenceRow *row = ra_reference_row(reference, slot, loading->cxt);

	reference->candidate = row;
	if (ra_spans_add(&copy->spans, &reference->shape, loading->fs->econtext,
					 list_length(copy->rows), loading->cxt))
	{
		MemoryContext old = MemoryContextSwitchTo(loading->cxt);

		copy->rows = lappend(copy->rows, row);
		MemoryContextSwitchTo(old);
	}
	loading->too_large = MemoryContextMemAllocated(loading->cxt, true) > loading->limit;
	return !loading->too_large;
}
