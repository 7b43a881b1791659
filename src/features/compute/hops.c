/*
 * hops.c
 *	  The aggregate hops(): the shortest chain of rows between two accounts.
 *
 * Each row of a chain starts at the account where the previous one ended, and is strictly later.
 * So all that matters about an account is the earliest time at which a chain arrives there.  The
 * search is breadth-first: round n reads the rows of the accounts whose earliest arrival improved
 * in round n - 1, with one query.  Rows after an account's previous arrival time were followed in
 * an earlier round, with fewer hops, so only those between the two times are read.  Thus a search
 * visits no row twice.
 *
 * A round is finished even if it has found the target.  The visited rows are therefore a set that
 * does not depend on the order of reading, and neither does whether they exceed the budget.  Rows
 * that fail the filter count only towards a larger limit, so that a few thousand tiny transfers
 * cannot hide a chain.
 *
 * There are no windows.  Rows are read from the table with the caller's snapshot, unless the caller
 * has them in memory, as a backtest does.
 */
#include "postgres.h"

#include "executor/executor.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/hsearch.h"
#include "utils/memutils.h"

#include "features/compute/hops.h"
#include "features/eval/identity.h"
#include "features/load/table_rows.h"

typedef struct Account
{
	RaEntityHash hash;			/* hash key */
	Datum		value;
	int64		arrival;		/* earliest time at which a chain ends here */
	int64		unread;			/* its rows after this time have been read, or are too late */
	bool		queued;			/* true if it is in Search.improved */
} Account;

typedef struct Search
{
	RaFeatureSet *fs;
	const RaWindowAccess *look;
	int			entity_no;
	const RaEntity *entity;
	RaEntityHash target;
	MemoryContext cxt;			/* holds the accounts */

	HTAB	   *accounts;
	List	   *improved;		/* accounts whose rows the next round reads */
	bool		is_last;		/* true if no round follows the current one */
	int			read;			/* number of rows read */
	int			matched;			/* those of them that passed the filter */
	bool		found;
} Search;

static int	find_chain(Search *search, Datum start, int64 lower);
static void store_event(const RaFeatureSet *fs, const RaRow *row, TupleTableSlot *slot);
static void run_round(Search *search, Snapshot snapshot);
static void follow_table(Search *search, const RaRebuild *ranges, int n, Snapshot snapshot);
static bool follow_row(const RaRow *row, void *arg);
static bool is_over_budget(const Search *search);
static bool matches(Search *search, RaMeasure *test, const RaRow *row);
static void arrive(Search *search, RaEntityHash hash, Datum value, int64 time);


void
ra_hops_compute(RaFeatureSet *fs, const RaWindowAccess *look, int lookup_no)
{
	const RaLookup *lookup = &fs->lookups[lookup_no];
	int			f = lookup->features[0];
	Search		search = {fs, look, lookup->entity, &fs->entities[lookup->entity]};
	bool		no_start;
	bool		no_target;
	Datum		start = ra_row_value(fs, look->row, lookup->columns.attnos[0], &no_start);
	Datum		target = ra_row_value(fs, look->row, search.entity->hops->target, &no_target);
	int			hops = 0;

	if (!ra_look_wants(look, f))
		return;
	if (!no_start && !no_target)
	{
		search.target = ra_entity_id_of(&search.entity->columns, &target).hash;
		hops = find_chain(&search, start, ra_look_lower(look, &fs->features[f], look->row->time));
	}
	fs->values->tts_values[f] = Int32GetDatum(hops);
	fs->values->tts_isnull[f] = hops == 0;
}

/* Return the length of the shortest chain, 0 if there is none, or RA_HOPS_UNKNOWN */
static int
find_chain(Search *search, Datum start, int64 lower)
{
	RaHops	   *hops = search->entity->hops;
	const RaWindowAccess *look = search->look;

	/* this may start a subtransaction, so it must precede the change of settings */
	Snapshot	snapshot = ra_look_snapshot(look);
	int			level = ra_settings_enter();
	MemoryContext caller = CurrentMemoryContext;
	HASHCTL		ctl = {.keysize = sizeof(RaEntityHash), .entrysize = sizeof(Account)};
	int			n = 0;

	if (hops->test.filter != NULL)
		store_event(search->fs, look->row, hops->event);

	/* if the event alone makes the filter fail, no row can pass it */
	if (matches(search, &hops->event_test, look->row))
	{
		search->cxt = ctl.hcxt = AllocSetContextCreate(caller, "risk_alert hops",
													   ALLOCSET_DEFAULT_SIZES);
		MemoryContextSwitchTo(search->cxt);
		search->accounts = hash_create("risk_alert accounts", 32, &ctl,
									   HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
		arrive(search, ra_entity_id_of(&search->entity->columns, &start).hash, start, lower);
		while (search->improved != NIL && !search->found && !is_over_budget(search))
		{
			search->is_last = ++n == hops->limits.hops;
			run_round(search, snapshot);
		}
		MemoryContextSwitchTo(caller);
		MemoryContextDelete(search->cxt);
	}
	ra_settings_leave(level);
	if (hops->test.filter != NULL)
		ra_row_store(search->fs, look->row);
	if (is_over_budget(search))
		return RA_HOPS_UNKNOWN;
	return search->found ? n : 0;
}

static void
store_event(const RaFeatureSet *fs, const RaRow *row, TupleTableSlot *slot)
{
	ExecStoreAllNullTuple(slot);
	for (int i = 0; i < fs->ncaptured; i++)
	{
		slot->tts_values[fs->captured[i] - 1] = row->values[i];
		slot->tts_isnull[fs->captured[i] - 1] = row->nulls[i];
	}
}

/* Follow the unread rows of the improved accounts.  Stops early only if the budget is exceeded. */
static void
run_round(Search *search, Snapshot snapshot)
{
	const RaWindowAccess *look = search->look;
	List	   *accounts = search->improved;
	int			n = list_length(accounts);
	RaRebuild  *ranges = palloc(n * sizeof(RaRebuild));
	bool		in_memory = look->methods->follow != NULL;

	for (int i = 0; i < n; i++)
	{
		Account    *account = list_nth(accounts, i);

		ranges[i] = (RaRebuild) {
			.values = &account->value, .lower = account->arrival, .upper = account->unread
		};
		account->unread = account->arrival;
		account->queued = false;
	}
	search->improved = NIL;

	for (int i = 0; i < n && in_memory && !is_over_budget(search); i++)
		in_memory = look->methods->follow(look, search->entity_no,
										  ((Account *) list_nth(accounts, i))->hash,
										  ranges[i].lower, ranges[i].upper, follow_row, search);
	if (!in_memory)
		follow_table(search, ranges, n, snapshot);
}

/* Follow the table's visible rows in these ranges of n accounts */
static void
follow_table(Search *search, const RaRebuild *ranges, int n, Snapshot snapshot)
{
	RaTableRows *rows = ra_table_rows_open(search->fs, search->entity_no, n, ranges,
										   search->look->row->time - 1, snapshot);
	const RaRow *row;
	int			which;

	while ((row = ra_table_rows_next(rows, &which)) != NULL)
	{
		CHECK_FOR_INTERRUPTS();
		row = ra_look_visible(search->look, rows, row);
		if (row != NULL && !follow_row(row, search))
			break;
	}
	ra_table_rows_close(rows);
}

/* Extend the chains by a row, if it passes the filter; see RaFollowRow */
static bool
follow_row(const RaRow *row, void *arg)
{
	Search	   *search = arg;
	RaHops	   *hops = search->entity->hops;
	bool		isnull = true;
	Datum		next = (Datum) 0;

	CHECK_FOR_INTERRUPTS();
	search->read++;
	if (matches(search, &hops->test, row))
	{
		search->matched++;
		next = ra_row_value(search->fs, row, hops->next, &isnull);
	}
	if (!isnull)
	{
		RaEntityHash hash = ra_entity_id_of(&search->entity->columns, &next).hash;

		if (ra_same_entity(hash, search->target))
			search->found = true;
		else if (!search->is_last)
			arrive(search, hash, next, row->time);
	}
	return !is_over_budget(search);
}

static bool
is_over_budget(const Search *search)
{
	int			budget = search->entity->hops->limits.budget;

	return search->matched > budget || search->read > RA_HOPS_READ_FACTOR * budget;
}

/* Evaluate the filter, or a part of it, for a row.  An error counts as false. */
static bool
matches(Search *search, RaMeasure *test, const RaRow *row)
{
	Datum		unused;
	bool		isnull;

	if (test->filter == NULL)
		return true;
	ResetExprContext(search->fs->econtext);
	ra_row_store(search->fs, row);
	search->fs->econtext->ecxt_innertuple = search->entity->hops->event;
	return ra_measure_evaluate(search->fs, test, &unused, &isnull);
}

/* Note that a chain ends at an account, and queue the account if no chain got there as early */
static void
arrive(Search *search, RaEntityHash hash, Datum value, int64 time)
{
	const RaColumns *columns = &search->entity->columns;
	MemoryContext caller = MemoryContextSwitchTo(search->cxt);
	bool		known;
	Account    *account = hash_search(search->accounts, &hash, HASH_ENTER, &known);

	if (!known)
	{
		account->value = datumCopy(value, columns->typbyvals[0], columns->typlens[0]);
		account->arrival = account->unread = search->look->row->time - 1;
		account->queued = false;
	}
	if (time < account->arrival)
	{
		account->arrival = time;
		if (!account->queued)
			search->improved = lappend(search->improved, account);
		account->queued = true;
	}
	MemoryContextSwitchTo(caller);
}

int
ra_hops_unknown(const RaFeatureSet *fs, const Bitmapset *features)
{
	for (int f = -1; (f = bms_next_member(fs->hops, f)) >= 0;)
	{
		if (bms_is_member(f, features) && ra_hops_is_unknown(fs, f))
			return f;
	}
	return -1;
}

void
ra_hops_require(const RaFeatureSet *fs, const Bitmapset *features)
{
	int			f = ra_hops_unknown(fs, features);
	int			budget;

	if (f < 0)
		return;
	budget = fs->entities[fs->lookups[fs->features[f].lookup].entity].hops->limits.budget;

	/* check_setup() recognizes this message, so do not change its wording */
	ereport(ERROR,
			(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
			 errmsg_plural("feature \"%s\" exceeded its budget of %d row",
						   "feature \"%s\" exceeded its budget of %d rows",
						   budget, fs->features[f].name, budget),
			 errdetail("It is not known whether there is a chain. A search may read %d rows, of "
					   "which %d may pass the filter.", RA_HOPS_READ_FACTOR * budget, budget),
			 errhint(RA_HOPS_BUDGET_HINT)));
}
