/*
 * copy.c
 *	  A referenced table in the memory of this process.
 *
 * A lookup in a copy is about twenty times as fast as a query.  That counts where a row is looked
 * up for each event of a window or of a backtest.  But reading the table delays whatever the
 * process is doing, so a payment copies only a table of a few pages, and the worker only a small
 * one.
 *
 * A copy is never updated.  A key that has changed since it was read (marks.c) is looked up in
 * the table.  The table is read, or read again, once the queries have cost about as much as reading
 * it.
 *
 * A backtest has one snapshot, so its copies are never outdated, not even on a standby.  They are
 * read at most once, share half of risk_alert.backtest_memory, and end with the backtest.
 */
#include "postgres.h"

#include "access/transam.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "base/compat.h"
#include "base/guc.h"
#include "capture/xidset.h"
#include "features/eval/trial.h"
#include "features/reference/copy.h"
#include "features/reference/marks.h"
#include "features/reference/query.h"
#include "features/reference/spans.h"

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
	const RaReference *of_backtest; /* the reference, if this is a backtest's copy; else NULL */
	double		queries;		/* number of lookups answered by the table since the last attempt to copy it */
	double		due;			/* value of "queries" at which the next attempt is due */
	double		failures;		/* number of consecutive attempts that have produced no copy */
	MemoryContext cxt;			/* holds "spans" and "rows"; NULL if there is no copy */
	uint64		xmin;			/* the copy includes the changes of all transactions before this one */
	RaSpans		spans;			/* search structure; RaSpan.row is an index into "rows" */
	List	   *rows;			/* the RaReferenceRows, in the reference's order */
} RaReferenceCopy;

/* State of add_row() */
typedef struct Loading
{
	RaFeatureSet *fs;
	RaReference *reference;
	RaReferenceCopy *copy;
	MemoryContext cxt;
	Size		limit;
	bool		too_large;
} Loading;

/* The RaReferenceCopy structs of the running backtest */
static List *replayed = NIL;

static void end_replay(void *unused);
static RaReferenceCopy *choose_copy(RaFeatureSet *fs, RaReference *reference);
static void drop_copy(RaReferenceCopy *copy);
static bool is_current(const RaReferenceCopy *copy, const RaReference *reference, uint32 key_hash);
static const RaReferenceRow *search(RaFeatureSet *fs, RaReference *reference,
									const RaReferenceCopy *copy, uint32 hash, uint64 value);
static bool is_due(RaReferenceCopy *copy, const RaReference *reference);
static void try_load(RaFeatureSet *fs, RaReference *reference, RaReferenceCopy *copy);
static void load(RaFeatureSet *fs, RaReference *reference, RaReferenceCopy *copy);
static Size memory_limit(const RaReferenceCopy *copy);
static bool add_row(TupleTableSlot *slot, void *arg);


bool
ra_reference_copy_find(RaFeatureSet *fs, RaReference *reference, const RaReferenceRow **row)
{
	RaShape    *shape = &reference->shape;
	RaReferenceCopy *copy;
	uint32		hash;
	uint32		key_hash;
	uint64		value;

	if (!shape->ranked || shape->row_name != NULL ||
		(shape->nkeys == 0 && shape->span == RA_SPAN_NONE) ||
		(copy = choose_copy(fs, reference)) == NULL)
		return false;
	*row = NULL;
	if (!ra_shape_hash(shape, fs->econtext, false, &hash, &key_hash) ||
		!ra_shape_value(shape, fs->econtext, &value))
		return true;
	if (!is_current(copy, reference, key_hash))
	{
		if (!is_due(copy, reference))
			return false;
		try_load(fs, reference, copy);
		if (!is_current(copy, reference, key_hash))
			return false;
	}
	*row = search(fs, reference, copy, hash, value);
	return true;
}

void
ra_reference_copies_begin(void)
{
	MemoryContextCallback *callback = palloc(sizeof(MemoryContextCallback));

	*callback = (MemoryContextCallback) {end_replay};
	MemoryContextRegisterResetCallback(ra_replay_context, callback);
	replayed = NIL;
}

/* Note that the backtest's memory is gone */
static void
end_replay(void *unused)
{
	replayed = NIL;
}

/* Return the state of the copy that may serve a lookup, or NULL if none may */
static RaReferenceCopy *
choose_copy(RaFeatureSet *fs, RaReference *reference)
{
	bool		latest = ra_references_read_latest();
	MemoryContext caller;
	ListCell   *lc;

	if (ra_replay_context == NULL || latest)
	{
		if (!reference->followed || (latest && ra_reference_unreported(reference)))
			return NULL;
		if (reference->copy == NULL)
			reference->copy = MemoryContextAllocZero(fs->cxt, sizeof(RaReferenceCopy));
		return reference->copy;
	}
	foreach(lc, replayed)
	{
		if (((RaReferenceCopy *) lfirst(lc))->of_backtest == reference)
			return lfirst(lc);
	}
	caller = MemoryContextSwitchTo(ra_replay_context);
	replayed = lappend(replayed, palloc0(sizeof(RaReferenceCopy)));
	MemoryContextSwitchTo(caller);
	((RaReferenceCopy *) llast(replayed))->of_backtest = reference;
	return llast(replayed);
}

void
ra_reference_copy_forget(RaReference *reference)
{
	ListCell   *lc;

	if (reference->copy != NULL)
		drop_copy(reference->copy);
	foreach(lc, replayed)
	{
		if (((RaReferenceCopy *) lfirst(lc))->of_backtest == reference)
			drop_copy(lfirst(lc));
	}
}

/* Free the rows of a copy, if it has any */
static void
drop_copy(RaReferenceCopy *copy)
{
	if (copy->cxt != NULL)
		MemoryContextDelete(copy->cxt);
	copy->cxt = NULL;
}

/* Is there a copy, and does it have the same rows for this key as a query would see? */
static bool
is_current(const RaReferenceCopy *copy, const RaReference *reference, uint32 key_hash)
{
	if (copy->of_backtest != NULL)
		return copy->cxt != NULL;
	return copy->cxt != NULL && ra_reference_changed(reference, key_hash) < copy->xmin &&
		(!ActiveSnapshotSet() ||
		 TransactionIdFollowsOrEquals(GetActiveSnapshot()->xmin, (TransactionId) copy->xmin) ||
		 ra_references_read_latest());
}

/* Return the copy's first row in the reference's order that matches the event, or NULL */
static const RaReferenceRow *
search(RaFeatureSet *fs, RaReference *reference, const RaReferenceCopy *copy, uint32 hash,
	   uint64 value)
{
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
 * Count a query, and return whether the table should be read now.  The table's size is measured, since
 * statistics may be missing.
 */
static bool
is_due(RaReferenceCopy *copy, const RaReference *reference)
{
	int64		pages;

	if (++copy->queries < Max(copy->due, MIN_QUERIES) ||
		(copy->of_backtest != NULL && copy->failures > 0))
		return false;
	pages = ra_reference_pages(reference);
	copy->due = MIN_QUERIES + (double) pages * QUERIES_PER_PAGE;
	if (copy->queries < copy->due)
		return false;
	copy->queries = 0;

	/* no trigger fires on a standby, and a parallel worker cannot recover from an error */
	return !IsInParallelMode() &&
		(copy->of_backtest != NULL ||
		 (!RecoveryInProgress() &&
		  pages <= (ra_budget_in_worker() ? WORKER_PAGES : RA_SMALL_TABLE_PAGES)));
}

/*
 * Read the table.  If that fails, as when an expression fails for one of the rows, queries go on
 * answering, and the next attempt comes much later.
 */
static void
try_load(RaFeatureSet *fs, RaReference *reference, RaReferenceCopy *copy)
{
	RaExpression *culprit = ra_culprit;
	RaTrial		trial;

	copy->due *= 4 * ++copy->failures;
	drop_copy(copy);
	ra_budget_pause();
	ra_trial_begin(&trial);
	PG_TRY();
	{
		load(fs, reference, copy);
		ra_trial_end(&trial);
	}
	PG_CATCH();
	{
		(void) ra_trial_dismiss(&trial);
	}
	PG_END_TRY();
	ra_culprit = culprit;
	ra_budget_resume();
}

/* Read the table into the reference's copy, unless it needs too much memory */
static void
load(RaFeatureSet *fs, RaReference *reference, RaReferenceCopy *copy)
{
	Loading		loading = {fs, reference, copy, .limit = memory_limit(copy)};
	uint64		since = copy->of_backtest != NULL ? 0 : ra_reference_changes_since();
	Snapshot	snapshot;

	/* until the copy is complete, an error frees it with the transaction's memory */
	loading.cxt = GenerationContextCreate(CurTransactionContext, "risk_alert reference copy",
										  ALLOCSET_DEFAULT_SIZES);
	copy->spans = (RaSpans) {0};
	copy->rows = NIL;
	snapshot = ra_reference_scan(reference, add_row, &loading);
	copy->xmin = ra_widen_xid(snapshot->xmin);
	UnregisterSnapshot(snapshot);

	if (loading.too_large && copy->of_backtest != NULL)
		ereport(NOTICE,
				(errmsg("a backtest of stream \"%s\" goes on more slowly, to stay within "
						"risk_alert.backtest_memory", fs->name),
				 errdetail("It reads reference \"%s\" from its table for each event.",
						   reference->name)));

	/* discard a copy that is too large, or that may miss writers that began before changes were marked (marks.c) */
	if (loading.too_large || copy->xmin < since)
	{
		MemoryContextDelete(loading.cxt);
		return;
	}
	ra_spans_sort(&copy->spans);
	MemoryContextSetParent(loading.cxt, copy->of_backtest != NULL ? ra_replay_context : fs->cxt);
	copy->cxt = loading.cxt;
	copy->due = copy->failures = 0;
}

/* Return the number of bytes that a copy may take */
static Size
memory_limit(const RaReferenceCopy *copy)
{
	Size		left = (Size) ra_backtest_memory * 1024 / 2;
	ListCell   *lc;

	if (copy->of_backtest == NULL)
		return (Size) ra_reference_memory * 1024 / (ra_budget_in_worker() ? 1 : SESSION_SHARE);
	foreach(lc, replayed)
	{
		MemoryContext cxt = ((RaReferenceCopy *) lfirst(lc))->cxt;

		left -= cxt != NULL ? Min(MemoryContextMemAllocated(cxt, true), left) : 0;
	}
	return left;
}

/* Add a row to the copy; an RaReferenceReceiver */
static bool
add_row(TupleTableSlot *slot, void *arg)
{
	Loading    *loading = arg;
	RaReference *reference = loading->reference;
	RaReferenceCopy *copy = loading->copy;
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
