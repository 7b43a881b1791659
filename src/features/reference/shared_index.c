/*
 * shared_index.c
 *	  Keeps one index in memory (row_index.c) of a referenced table for all server processes.
 *
 * A short-lived background process, the builder, reads the table and leaves the index in a DSM
 * segment.  The worker requests it ahead of time (worker/jobs/ahead.c).  A lookup that finds no usable
 * index starts a builder too, and waits for it.  If the builder fails, lookups scan the table.
 *
 * An index is never updated.  Instead the table's trigger appends each new row version to a log,
 * and all entries since the builder was started are candidates of every lookup.  A version is
 * stored before its trigger fires, so the builder has seen those that were logged earlier.  The
 * trigger fires before the commit, so a lookup that reads the log after taking its snapshot misses
 * no visible row.  When the log gets long, a new index is built while the old one still serves.
 * For names, the builder replaces only the supplement if that is enough (row_index.c).
 *
 * So that a bulk load does not fill the log, a transaction logs at most LONGEST_RUN consecutive
 * entries, and then one overflow entry for the rest.  A snapshot that sees this transaction needs a
 * new index, while others can use the old one.  The builder also reads uncommitted rows, so a
 * transaction that loads names waits for it before committing, and payments need not.
 *
 * A builder also notes whether ranges are nested, since a B-tree can find those that are not
 * (probe.c).  That is known for as long as the log is empty.  If nothing else is wanted of the index,
 * it is not kept.
 *
 * One lock protects all slots.  Nothing is allocated, attached or freed while it is held.
 */
#include "postgres.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/namespace.h"
#include "catalog/pg_database.h"
#include "catalog/pg_type.h"
#include "commands/dbcommands.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "storage/dsm.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "storage/lwlock.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"
#include "utils/wait_event.h"

#include "base/extension.h"
#include "base/guc.h"
#include "base/stop_point.h"
#include "capture/xidset.h"
#include "features/define/name_score.h"
#include "features/define/owner.h"
#include "features/eval/budget.h"
#include "features/reference/shared_index.h"
#include "runtime/process.h"

#define SLOTS 32

#define LOG_SIZE 2048
#define LONG_LOG 64				/* a log with more entries than this triggers a new index */
#define LONGEST_RUN 1000		/* maximum number of consecutive log entries of one transaction */

#define START_MS 5000			/* a builder that is not running after this time has failed to start */
#define WAIT_MS 60000			/* nobody waits for a builder that has run longer */
#define RETRY_MS 100			/* minimum pause between builders, unless a lookup needs one */
#define PAUSE_FACTOR 10			/* the pause also includes this multiple of the last builder's run time */
#define COMMIT_BUILDS 5			/* maximum number of builders that a commit waits for */
#define UNUSED_MS 300000
#define NESTED_MS 600000		/* interval for rechecking nested ranges, which may be of deleted rows */

/* The parts of an index, each in its own segment */
enum
{
	MAIN, SUPPLEMENT, PARTS
};

typedef struct Change
{
	uint64		xid;
	ItemPointerData tid;
	uint16		run;			/* number of log entries by this transaction directly before this one */
} Change;

typedef struct State
{
	Oid			relid;			/* the referenced table; InvalidOid if the slot is free */
	Oid			dboid;
	int32		stream_id;		/* with reference_id, one of the references that use the index */
	int32		reference_id;
	uint64		key;			/* hash of the definition and the table's files; see index_key() */
	uint64		definition_hash;
	bool		by_name;
	bool		several;		/* true if more than one reference has used the index */
	TimestampTz used_at;
	bool		searched;		/* true if lookups need the index itself, and not only "flat" */
	bool		flat;			/* true if no range of the latest index lies inside another */

	dsm_handle	handles[PARTS]; /* DSM segment of each part; DSM_HANDLE_INVALID if the part is absent */
	uint64		indexed;		/* log position up to which the index has all rows */
	uint64		logged;			/* log position of the next entry */

	/* state of the latest builder */
	uint32		builds;			/* number of builders so far */
	uint64		began;			/* log position at which the builder was started */
	TimestampTz started_at;		/* when the builder was started; 0 if it has ended */
	bool		accepted;		/* true if the builder is running */
	bool		fruitless;		/* true if the builder has left no index */
	bool		failed;			/* true if the builder failed, so that the next will probably fail too */
	bool		too_large;		/* true if the index did not fit in memory */
	bool		quick_next;		/* true if a main index of names was built, so the next builder only adds a
								 * supplement */
	TimestampTz pause_until;
} State;

typedef struct Shared
{
	LWLock	   *lock;
	State		slots[SLOTS];
	Change		logs[SLOTS][LOG_SIZE];
} Shared;

/* A copy of a slot, with the entries that its index lacks and the active snapshot may see */
typedef struct View
{
	int			slot;
	State		state;
	int			n;
	Change		log[LOG_SIZE];
} View;

/* A part of an index that this process has mapped */
typedef struct Attached
{
	dsm_segment *segment;
	MemoryContext cxt;
	RaRowIndex *index;
} Attached;

static Shared *shared = NULL;
static Attached attached[SLOTS][PARTS];
static uint64 missed_key = 0;	/* key of the latest index that this process has waited for in vain */
static uint32 overflowed = 0;	/* bitmap of the slots with an overflow entry of this transaction */
static State *my_slot = NULL;	/* in a builder, the slot whose index it builds */

static bool await_index(const RaFeatureSet *fs, const RaReference *reference, View *view);
static uint64 index_key(const RaReference *reference);
static bool look(const RaFeatureSet *fs, const RaReference *reference, bool searched, View *view);
static void drop_invisible(View *view);
static bool is_usable(const View *view);
static bool start_builder(View *view, bool usable);
static bool attach(int slot, int part, dsm_handle handle);
static void detach_unless(Attached *mapped, dsm_handle handle);
static void take_back_entries(int slot);
static void copy_state(View *view);
static void await_own_rows(View *view);
static void free_slots(Oid dboid, const RaReference *replaced);
static void unpin(dsm_handle handle);
static void end_build(int code, Datum slot);

static inline bool
is_building(const State *state, TimestampTz now)
{
	return state->accepted || llabs(now - state->started_at) / 1000 < START_MS;
}

/* Does the builder seem to hang? */
static inline bool
is_overdue(const State *state)
{
	return state->accepted &&
		TimestampDifferenceExceeds(state->started_at, GetCurrentTimestamp(), WAIT_MS);
}


static void
init_area(void *memory, LWLockPadded *locks)
{
	shared = memory;
	memset(shared, 0, offsetof(Shared, logs));
	shared->lock = &locks->lock;
}

const RaShmemArea ra_shared_index_shmem = {
	.name = "risk_alert reference indexes", .size = sizeof(Shared),
	.tranche = "risk_alert_reference_indexes", .nlocks = 1, .init = init_area
};

bool
ra_shared_index_search(RaFeatureSet *fs, RaReference *reference, const RaSought *sought,
					   ArrayBuildState *tids)
{
	static View view;
	volatile bool found = false;

	PG_TRY();
	{
		found = await_index(fs, reference, &view);
	}
	PG_FINALLY();
	{
		ra_names_prepared |= ra_names_preparing;
		ra_names_preparing = false;
	}
	PG_END_TRY();
	if (!found)
	{
		missed_key = view.state.key;
		return false;
	}
	for (int part = MAIN; part < PARTS && attached[view.slot][part].index != NULL; part++)
		ra_row_index_search(attached[view.slot][part].index, sought, tids);
	for (int i = 0; i < view.n; i++)
		(void) accumArrayResult(tids, PointerGetDatum(&view.log[i].tid), false, TIDOID,
								tids->mcontext);
	return true;
}

/* Map a usable index, or return false.  If that takes a wait, ra_names_preparing is left set. */
static bool
await_index(const RaFeatureSet *fs, const RaReference *reference, View *view)
{
	for (uint32 first = 0; look(fs, reference, true, view);)
	{
		bool		usable = is_usable(view);

		/* give up after a few builds, since concurrent changes may make each new index unusable before it is ready */
		first = first != 0 ? first : view->state.builds + 1;
		if (!usable && (view->state.builds > first + 1 || is_overdue(&view->state)))
			break;
		if (!start_builder(view, usable) && !usable)
			break;
		if (usable && attach(view->slot, MAIN, view->state.handles[MAIN]) &&
			attach(view->slot, SUPPLEMENT, view->state.handles[SUPPLEMENT]))
			return true;
		ra_names_preparing = true;
		ra_budget_pause();
		(void) WaitLatch(MyLatch, WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, 2, PG_WAIT_EXTENSION);
		ra_budget_resume();
		CHECK_FOR_INTERRUPTS();
	}
	return false;
}

bool
ra_shared_index_request(const RaFeatureSet *fs, const RaReference *reference)
{
	View	   *view = palloc(sizeof(View));

	if (!look(fs, reference, true, view))
		return false;
	(void) start_builder(view, is_usable(view));
	return !view->state.failed && !is_overdue(&view->state);
}

void
ra_shared_index_check(const RaFeatureSet *fs, const RaReference *reference)
{
	View	   *view = palloc(sizeof(View));
	const State *state = &view->state;

	if (look(fs, reference, false, view) && GetCurrentTimestamp() >= state->pause_until &&
		(state->logged != state->indexed ||
		 (!state->flat && (state->fruitless || TimestampDifferenceExceeds(state->pause_until,
																		 state->used_at,
																		 NESTED_MS)))))
		(void) start_builder(view, false);
}

bool
ra_shared_index_is_flat(const RaReference *reference)
{
	uint64		key = index_key(reference);
	bool		flat = false;

	if (shared == NULL)
		return false;
	LWLockAcquire(shared->lock, LW_SHARED);
	for (const State *slot = shared->slots; slot < shared->slots + SLOTS; slot++)
	{
		if (slot->relid == reference->relid && slot->dboid == MyDatabaseId && slot->key == key)
			flat = slot->flat && slot->logged == slot->indexed;
	}
	LWLockRelease(shared->lock);
	return flat;
}

/*
 * Return a hash of everything that an index depends on.  The table's files are looked up afresh: the table may have
 * been rewritten while we waited for its lock, and our rule set does not know yet.
 */
static uint64
index_key(const RaReference *reference)
{
	uint64		key = reference->definition_hash;
	ListCell   *lc;

	foreach(lc, ra_reference_tables(reference))
	{
		Relation	rel = RelationIdGetRelation(lfirst_oid(lc));

		key = hash_bytes_uint32_extended(rel->rd_rel->relfilenode, key);
		RelationClose(rel);
	}
	return key;
}

/* Find the reference's slot or take a free one, and copy it.  Returns false if there is none. */
static bool
look(const RaFeatureSet *fs, const RaReference *reference, bool searched, View *view)
{
	uint64		key = index_key(reference);
	TimestampTz now = GetCurrentTimestamp();
	State	   *state = NULL;

	/* no trigger fires on a standby */
	if (shared == NULL || RecoveryInProgress())
		return false;
	LWLockAcquire(shared->lock, LW_EXCLUSIVE);
	for (State *slot = shared->slots; slot < shared->slots + SLOTS; slot++)
	{
		if (slot->relid == reference->relid && slot->dboid == MyDatabaseId && slot->key == key)
		{
			state = slot;
			break;
		}
		if (!OidIsValid(slot->relid))
			state = slot;
	}
	if (state != NULL)
	{
		if (!OidIsValid(state->relid))
			*state = (State) {
				reference->relid, MyDatabaseId, fs->stream_id, reference->id, key,
				reference->definition_hash, reference->shape.row_name != NULL
			};
		state->several |= state->reference_id != reference->id;

		/* name our reference for the next builder, since the one that first took the slot may have been dropped */
		if (!is_building(state, now))
		{
			state->stream_id = fs->stream_id;
			state->reference_id = reference->id;
		}
		if (state->started_at != 0 && !is_building(state, now))
		{
			/* the postmaster has not started the builder */
			state->fruitless = state->failed = true;
			state->pause_until = TimestampTzPlusMilliseconds(now, (int64) PAUSE_FACTOR * START_MS);
			state->started_at = 0;
		}
		state->used_at = now;
		state->searched |= searched;
		view->slot = (int) (state - shared->slots);
		view->state = *state;
		view->n = (int) Min(state->logged - state->indexed, LOG_SIZE);
		for (int i = 0; i < view->n; i++)
			view->log[i] = shared->logs[view->slot][(state->indexed + i) % LOG_SIZE];
	}
	LWLockRelease(shared->lock);
	if (state != NULL && view->n > 0)
		drop_invisible(view);
	return state != NULL;
}

/* Drop the log entries of transactions that the active snapshot cannot see */
static void
drop_invisible(View *view)
{
	uint64		own = U64FromFullTransactionId(GetTopFullTransactionIdIfAny());
	RaXidSet   *ended = ra_xidset_from_snapshot(GetActiveSnapshot(), CurrentMemoryContext);
	int			n = view->n;

	view->n = 0;
	for (const Change *change = view->log; change < view->log + n; change++)
	{
		if (change->xid == own || ra_xidset_ended(ended, change->xid))
			view->log[view->n++] = *change;
	}
}

/* Do the index and the log have all rows that the active snapshot sees? */
static bool
is_usable(const View *view)
{
	if (view->state.handles[MAIN] == DSM_HANDLE_INVALID ||
		view->state.logged - view->state.indexed > LOG_SIZE)
		return false;
	for (int i = 0; i < view->n; i++)
	{
		if (view->log[i].run == LONGEST_RUN)
			return false;
	}
	return true;
}

/*
 * Start a builder if one is due.  Returns true if it is worth looking at the slot again, because a
 * builder is at work or the slot has changed since the view was taken.
 */
static bool
start_builder(View *view, bool usable)
{
	State	   *state = &shared->slots[view->slot];
	TimestampTz now = GetCurrentTimestamp();
	uint64		pending = view->state.logged - view->state.indexed;
	bool		unchanged;
	BackgroundWorker builder =
		ra_describe_process("risk_alert index builder", "ra_index_builder_main", MyDatabaseId);

	if (is_building(&view->state, now))
		return true;
	if (usable && view->n <= LONG_LOG && pending <= LOG_SIZE / 2)
		return false;

	/*
	 * Skip the pause if the log is half full or a lookup needs the index.  In the second case, a
	 * builder that has merely met a lock is worth another try at once.
	 */
	if (now < view->state.pause_until &&
		(usable ? pending <= LOG_SIZE / 2 || view->state.fruitless :
		 view->state.failed || (view->state.fruitless && view->state.key == missed_key)))
		return false;

	LWLockAcquire(shared->lock, LW_EXCLUSIVE);
	unchanged = OidIsValid(state->relid) && state->key == view->state.key &&
		state->builds == view->state.builds && !state->accepted;
	if (unchanged)
	{
		state->builds++;
		state->began = state->logged;
		state->started_at = now;
		state->too_large = false;
	}
	LWLockRelease(shared->lock);
	memcpy(builder.bgw_extra, &view->state.key, sizeof(uint64));
	if (!unchanged || RegisterDynamicBackgroundWorker(&builder, NULL))
		return true;
	state->fruitless = state->failed = view->state.failed = true;
	end_build(0, PointerGetDatum(state));
	return false;
}

/* Map a part of a slot's index, if it has that part.  Returns false if it is gone by now. */
static bool
attach(int slot, int part, dsm_handle handle)
{
	Attached   *mine = &attached[slot][part];

	detach_unless(mine, handle);
	if (handle == DSM_HANDLE_INVALID)
		return true;
	if (mine->cxt == NULL)
		mine->cxt = AllocSetContextCreate(TopMemoryContext, "risk_alert shared index",
										  ALLOCSET_SMALL_SIZES);
	if (mine->segment == NULL && (mine->segment = dsm_attach(handle)) != NULL)
		dsm_pin_mapping(mine->segment);
	if (mine->segment != NULL && mine->index == NULL)
		mine->index = ra_row_index_open(dsm_segment_address(mine->segment), mine->cxt);
	return mine->index != NULL;
}

/* Unmap a mapped part of an index, unless its segment has the given handle */
static void
detach_unless(Attached *mapped, dsm_handle handle)
{
	if (mapped->segment == NULL || dsm_segment_handle(mapped->segment) == handle)
		return;
	dsm_detach(mapped->segment);
	mapped->segment = NULL;
	mapped->index = NULL;
	MemoryContextReset(mapped->cxt);
}

void
ra_shared_indexes_xact(XactEvent event)
{
	bool		before = event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE;
	bool		done = event == XACT_EVENT_COMMIT || event == XACT_EVENT_PREPARE;
	View		view;

	if (shared == NULL || !(before ? overflowed != 0 : done || event == XACT_EVENT_ABORT))
		return;
	for (view.slot = 0; view.slot < SLOTS; view.slot++)
	{
		for (int part = MAIN; part < PARTS && attached[view.slot][MAIN].cxt != NULL; part++)
			detach_unless(&attached[view.slot][part], shared->slots[view.slot].handles[part]);
		if ((overflowed & 1U << view.slot) == 0)
			continue;
		copy_state(&view);
		if (view.state.dboid != MyDatabaseId || view.state.logged == view.state.indexed)
			continue;
		if (event == XACT_EVENT_ABORT)
			take_back_entries(view.slot);
		else if (done)
			(void) start_builder(&view, false);
		else if (view.state.by_name)
			await_own_rows(&view);
	}
	if (!before)
		overflowed = 0;
}

/* Remove an aborted transaction's entries from the end of a log, so that the index stays usable */
static void
take_back_entries(int slot)
{
	State	   *state = &shared->slots[slot];
	uint64		own = U64FromFullTransactionId(GetTopFullTransactionIdIfAny());

	LWLockAcquire(shared->lock, LW_EXCLUSIVE);
	while (state->logged > (state->started_at != 0 ? state->began : state->indexed) &&
		   state->logged - state->indexed <= LOG_SIZE &&
		   shared->logs[slot][(state->logged - 1) % LOG_SIZE].xid == own)
		state->logged--;
	LWLockRelease(shared->lock);
}

/* Copy the state of the view's slot, without the log */
static void
copy_state(View *view)
{
	LWLockAcquire(shared->lock, LW_SHARED);
	view->state = shared->slots[view->slot];
	LWLockRelease(shared->lock);
}

/*
 * Wait until the index has all rows that are logged now.  A builder gives up if it meets a lock, so
 * a few are tried.  If all fail, as when we have locked the table, the next lookup starts another.
 *
 * A load of our own sanctions lists is refused if their index would be lost.  Users' tables only
 * get a warning, since their applications expect to be able to write them.
 */
static void
await_own_rows(View *view)
{
	State		first = view->state;

	while (view->state.key == first.key && view->state.indexed < first.logged &&
		   !is_overdue(&view->state))
	{
		uint32		tried = view->state.builds - first.builds;

		/* ignore the pause after an earlier builder's failure, whose cause may have been removed since */
		view->state.pause_until = 0;
		if (!is_building(&view->state, GetCurrentTimestamp()) &&
			(tried >= COMMIT_BUILDS || (tried > 0 && view->state.failed) ||
			 !start_builder(view, false)))
			break;
		(void) WaitLatch(MyLatch, WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, 2, PG_WAIT_EXTENSION);
		CHECK_FOR_INTERRUPTS();
		copy_state(view);
	}
	if (view->state.too_large && first.handles[MAIN] != DSM_HANDLE_INVALID)
		ereport(get_rel_namespace(first.relid) == get_namespace_oid("risk_alert", true) ?
				ERROR : WARNING,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("the index of the names in \"%s\" no longer fits in memory",
						get_rel_name(first.relid)),
				 errdetail("Without it, each payment reads the whole list."),
				 errhint("ALTER SYSTEM SET risk_alert.reference_memory = '%dMB' "
						 "-- then SELECT pg_reload_conf()", ra_reference_memory / 512 + 1)));
}

void
ra_shared_indexes_expire(void)
{
	free_slots(InvalidOid, NULL);
}

void
ra_shared_indexes_command(RaCommand *command)
{
	const Node *stmt = command->pstmt->utilityStmt;
	Oid			dboid = IsA(stmt, DropdbStmt) ?
		get_database_oid(((const DropdbStmt *) stmt)->dbname, true) : InvalidOid;
	bool		extension = IsA(stmt, DropOwnedStmt) ||
		(IsA(stmt, DropStmt) && ((const DropStmt *) stmt)->removeType == OBJECT_EXTENSION);

	ra_command_run(command);
	if (extension && !OidIsValid(ra_extension_oid(NULL)))
		dboid = MyDatabaseId;
	if (OidIsValid(dboid))
		free_slots(dboid, NULL);
}

/*
 * Free the slots that are unused or outdated, except during a build.  If "replaced" is NULL, all slots of the
 * database count as outdated; otherwise those for that reference's earlier files and definitions do.
 */
static void
free_slots(Oid dboid, const RaReference *replaced)
{
	TimestampTz now = GetCurrentTimestamp();

	for (State *state = shared->slots; state < shared->slots + SLOTS; state++)
	{
		State		freed = {0};
		bool		outdated;

		LWLockAcquire(shared->lock, LW_EXCLUSIVE);
		outdated = replaced == NULL || state->definition_hash == replaced->definition_hash ||
			(state->reference_id == replaced->id && !state->several);
		if (!is_building(state, now) &&
			(TimestampDifferenceExceeds(state->used_at, now, UNUSED_MS) ||
			 (state->dboid == dboid && outdated)))
		{
			freed = *state;
			*state = (State) {0};
		}
		LWLockRelease(shared->lock);
		unpin(freed.handles[MAIN]);
		unpin(freed.handles[SUPPLEMENT]);
	}
}

/* Unpin a segment, if there is one, so that it is destroyed when no process has it mapped */
static void
unpin(dsm_handle handle)
{
	if (handle != DSM_HANDLE_INVALID)
		dsm_unpin_segment(handle);
}

void
ra_shared_indexes_note(Oid relid, ItemPointer tid)
{
	for (int i = 0; shared != NULL && i < SLOTS; i++)
	{
		State	   *state = &shared->slots[i];
		Change		change;
		const Change *last;

		/* no lock is needed for this test: if the slot is taken for our table later, its builder will see the row */
		if (state->relid != relid || state->dboid != MyDatabaseId)
			continue;
		change = (Change) {U64FromFullTransactionId(GetTopFullTransactionId()), *tid};
		LWLockAcquire(shared->lock, LW_EXCLUSIVE);
		last = &shared->logs[i][(state->logged - 1) % LOG_SIZE];
		if (state->logged > state->indexed && last->xid == change.xid)
			change.run = Min(last->run + 1, LONGEST_RUN);
		if (change.run == LONGEST_RUN)
			overflowed |= 1U << i;

		/*
		 * One overflow entry is enough, unless a builder was started right after it.  That index
		 * will replace the entry but may lack this row, so another entry is needed.
		 */
		if (change.run < LONGEST_RUN || last->run < LONGEST_RUN || state->logged == state->began)
			shared->logs[i][state->logged++ % LOG_SIZE] = change;
		LWLockRelease(shared->lock);
	}
}


/*
 * The builder
 */

int32
ra_shared_index_accept(Oid *relid)
{
	TimestampTz now = GetCurrentTimestamp();
	uint64		key;

	memcpy(&key, MyBgworkerEntry->bgw_extra, sizeof(key));
	LWLockAcquire(shared->lock, LW_EXCLUSIVE);
	for (State *state = shared->slots; state < shared->slots + SLOTS && my_slot == NULL; state++)
	{
		if (state->dboid != DatumGetObjectId(MyBgworkerEntry->bgw_main_arg) || state->key != key ||
			state->accepted || !is_building(state, now))
			continue;
		state->accepted = state->fruitless = true;
		my_slot = state;
	}
	LWLockRelease(shared->lock);
	if (my_slot == NULL)
		return 0;
	on_shmem_exit(end_build, PointerGetDatum(my_slot));
	*relid = my_slot->relid;
	return my_slot->stream_id;
}

void
ra_shared_index_build(RaFeatureSet *fs)
{
	RaReference *reference = fs->references;
	RaIdentity	caller;
	int			slot = (int) (my_slot - shared->slots);
	RaRowIndex *index = NULL;
	int			part;
	dsm_segment *segment = NULL;
	bool		flat;
	State		former;

	/* the request may come from an earlier version of the rule set, or from an uncommitted one */
	while (reference < fs->references + fs->nreferences && reference->id != my_slot->reference_id)
		reference++;
	if (reference == fs->references + fs->nreferences || reference->error != NULL ||
		index_key(reference) != my_slot->key)
		return;
	free_slots(MyDatabaseId, reference);

	ra_owner_become(reference->owner, &caller);
	if (my_slot->by_name && my_slot->handles[MAIN] != DSM_HANDLE_INVALID &&
		attach(slot, MAIN, my_slot->handles[MAIN]))
		index = ra_row_index_build(fs, reference, attached[slot][MAIN].index);
	part = index != NULL ? SUPPLEMENT : MAIN;
	if (part == MAIN)
		index = ra_row_index_build(fs, reference, NULL);
	ra_unbecome(&caller);
	my_slot->too_large = index == NULL;
	if (index == NULL && my_slot->searched)
		ereport(ERROR,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("the index of reference \"%s\" does not fit in memory", reference->name),
				 errhint("Increase \"risk_alert.reference_memory\".")));
	flat = index != NULL && ra_row_index_is_flat(index);
	if (index != NULL && my_slot->searched)
	{
		segment = dsm_create(ra_row_index_store(index, NULL), 0);
		(void) ra_row_index_store(index, dsm_segment_address(segment));
		ra_stop_point("index_built");
		dsm_pin_segment(segment);
	}

	LWLockAcquire(shared->lock, LW_EXCLUSIVE);
	former = *my_slot;
	my_slot->handles[SUPPLEMENT] = DSM_HANDLE_INVALID;
	my_slot->handles[part] = segment != NULL ? dsm_segment_handle(segment) : DSM_HANDLE_INVALID;
	my_slot->flat = flat;
	my_slot->indexed = my_slot->began;
	my_slot->quick_next = my_slot->by_name && part == MAIN;
	my_slot->fruitless = my_slot->failed = false;
	LWLockRelease(shared->lock);
	if (segment != NULL)
		dsm_detach(segment);
	for (; part < PARTS; part++)
		unpin(former.handles[part]);
}

/* Record that a slot's builder has ended with this exit code, or could not be started */
static void
end_build(int code, Datum slot)
{
	State	   *state = (State *) DatumGetPointer(slot);
	TimestampTz now = GetCurrentTimestamp();

	LWLockAcquire(shared->lock, LW_EXCLUSIVE);
	state->failed |= code != 0;
	state->pause_until = TimestampTzPlusMilliseconds(now, RETRY_MS) +
		(state->quick_next ? 0 : PAUSE_FACTOR * (now - state->started_at));
	state->quick_next = false;
	state->started_at = 0;
	state->accepted = false;
	LWLockRelease(shared->lock);
}
