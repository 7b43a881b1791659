/*
 * shared.c
 *	  Shares one compiled copy of each model among all server processes.
 *
 * A compiled model lives in a DSM segment, which is destroyed when the last process detaches.  It
 * is looked up by its file's digest, so it is never stale and is independent of transactions.  If
 * no slot or shared memory is available, a process keeps a private copy.
 *
 * The lock protects the table of slots ("places"), and is never held while compiling or attaching.
 * A process that does not find a model claims a slot, so that hundreds of sessions do not all
 * compile the same file.  The others wait, but only for CLAIM_MS, because the claimant may be
 * stopped.  Normally the worker is first (worker/jobs/ahead.c).  The worker does not wait for a session's claim, since
 * the session's timeout may be too short for it ever to finish compiling.
 *
 * A rule set is freed before its next version is loaded.  A process therefore keeps unused models
 * until it needs one that it does not have.
 */
#include "postgres.h"

#include "access/xact.h"
#include "common/sha2.h"
#include "miscadmin.h"
#include "storage/dsm.h"
#include "storage/latch.h"
#include "storage/lwlock.h"
#include "utils/memutils.h"
#include "utils/resowner.h"
#include "utils/timestamp.h"
#include "utils/wait_event.h"

#include "features/eval/budget.h"
#include "models/file.h"
#include "models/shared.h"

#define PLACES 128
#define CLAIM_MS 2000

typedef struct Place
{
	char		digest[PG_SHA256_DIGEST_STRING_LENGTH];
	int			users;			/* number of processes that are attached to the segment */
	dsm_handle	handle;			/* the DSM segment that holds the compiled model */
	TimestampTz claimed_at;		/* if "users" is 0, when a process began to compile the model, or 0 */
} Place;

typedef struct Places
{
	LWLock	   *lock;
	Place		places[PLACES];
} Places;

/* A model that this process holds */
typedef struct Held
{
	char		digest[PG_SHA256_DIGEST_STRING_LENGTH];
	RaCompiledModel *model;		/* the compiled model; NULL if loading failed */
	dsm_segment *segment;		/* the segment that holds the model; NULL for a private copy */
	int			uses;			/* number of memory contexts that use it */
} Held;

static Places *shared = NULL;
static List *all_held = NIL;

static Held *find_held(const char *digest);
static void end_use(void *arg);
static void obtain_model(Held *held, char *(*content) (void *arg), void *arg);
static Place *find_place(const char *digest, Place *state, bool *claimed);
static void attach(Held *held, Place *place, dsm_handle handle);
static void publish(Held *held, Place *place, const RaCompiledModel *model);
static dsm_segment *try_segment(Size size);
static void join_place(Held *held, Place *place, dsm_segment *segment, bool first);
static void leave_place(dsm_segment *segment, Datum place);

static void
init_area(void *memory, LWLockPadded *locks)
{
	shared = memory;
	memset(shared, 0, sizeof(Places));
	shared->lock = &locks->lock;
}

const RaShmemArea ra_model_shmem = {
	.name = "risk_alert models", .size = sizeof(Places), .tranche = "risk_alert_models",
	.nlocks = 1, .init = init_area
};

const RaCompiledModel *
ra_model_use(const char *digest, MemoryContext cxt, char *(*content) (void *arg), void *arg)
{
	MemoryContextCallback *callback = MemoryContextAlloc(cxt, sizeof(MemoryContextCallback));
	Held	   *held = find_held(digest);

	if (held->model == NULL)
		obtain_model(held, content, arg);
	held->uses++;
	callback->func = end_use;
	callback->arg = held;
	MemoryContextRegisterResetCallback(cxt, callback);
	return held->model;
}

/* Find this process's entry for a digest.  If there is none, free unused entries and add one. */
static Held *
find_held(const char *digest)
{
	MemoryContext old;
	Held	   *held;
	ListCell   *lc;

	foreach(lc, all_held)
	{
		if (strcmp(((Held *) lfirst(lc))->digest, digest) == 0)
			return lfirst(lc);
	}
	foreach(lc, all_held)
	{
		held = lfirst(lc);
		if (held->uses > 0)
			continue;
		all_held = foreach_delete_current(all_held, lc);
		if (held->segment != NULL)
			dsm_detach(held->segment);
		else if (held->model != NULL)
			pfree(held->model);
		pfree(held);
	}
	old = MemoryContextSwitchTo(TopMemoryContext);
	held = palloc0(sizeof(Held));
	strlcpy(held->digest, digest, sizeof(held->digest));
	all_held = lappend(all_held, held);
	MemoryContextSwitchTo(old);
	return held;
}

static void
end_use(void *arg)
{
	((Held *) arg)->uses--;
}

/* Set held->model: attach to the shared copy, or else compile the model and try to share it */
static void
obtain_model(Held *held, char *(*content) (void *arg), void *arg)
{
	Place	   *volatile place;
	Place		state = {0};
	bool		claimed;
	MemoryContext old;

	while ((place = find_place(held->digest, &state, &claimed)) != NULL && !claimed)
	{
		if (state.users > 0)
			attach(held, place, state.handle);
		if (held->model != NULL)
			return;
		if (state.users == 0 && ra_budget_in_worker())
			break;
		(void) WaitLatch(MyLatch, WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, 1, PG_WAIT_EXTENSION);
		CHECK_FOR_INTERRUPTS();
	}

	old = MemoryContextSwitchTo(AllocSetContextCreate(CurrentMemoryContext, "risk_alert model file",
													  ALLOCSET_DEFAULT_SIZES));
	PG_TRY();
	{
		RaModelFile file;

		ra_model_compile(content(arg), &file);
		if (place != NULL)
			publish(held, place, file.model);

		/* another process may have published it first; join_place() checks these values */
		if (held->model == NULL && place != NULL && place->users > 0)
			attach(held, place, place->handle);
		if (held->model == NULL)
			held->model = memcpy(MemoryContextAllocHuge(TopMemoryContext, file.model->size),
								 file.model, file.model->size);
	}
	PG_FINALLY();
	{
		if (place != NULL)
		{
			LWLockAcquire(shared->lock, LW_EXCLUSIVE);
			if (place->claimed_at == state.claimed_at)
				place->claimed_at = 0;
			LWLockRelease(shared->lock);
		}
	}
	PG_END_TRY();
	MemoryContextDelete(MemoryContextSwitchTo(old));
}

/* Find the model's slot or claim a vacant one, and copy it to *state; NULL if neither exists */
static Place *
find_place(const char *digest, Place *state, bool *claimed)
{
	TimestampTz now = GetCurrentTimestamp();
	Place	   *found = NULL;

	*claimed = true;
	if (shared == NULL)
		return NULL;
	LWLockAcquire(shared->lock, LW_EXCLUSIVE);
	for (Place *place = shared->places; place < shared->places + PLACES; place++)
	{
		/* llabs(), since the clock may have been set back */
		bool		vacant = place->users == 0 && llabs(now - place->claimed_at) / 1000 > CLAIM_MS;

		if (strcmp(place->digest, digest) == 0)
		{
			found = place;
			*claimed = vacant;
			break;
		}
		if (vacant)
			found = place;
	}
	if (found != NULL && *claimed)
	{
		strlcpy(found->digest, digest, sizeof(found->digest));
		found->claimed_at = now;
	}
	if (found != NULL)
		*state = *found;
	LWLockRelease(shared->lock);
	return found;
}

/* Try to attach.  The segment may be gone since the slot was read, and its handle reused. */
static void
attach(Held *held, Place *place, dsm_handle handle)
{
	dsm_segment *segment = dsm_find_mapping(handle) == NULL ? dsm_attach(handle) : NULL;

	if (segment != NULL)
		join_place(held, place, segment, false);
}

static void
publish(Held *held, Place *place, const RaCompiledModel *model)
{
	dsm_segment *segment = try_segment(model->size);

	if (segment == NULL)
		return;
	memcpy(dsm_segment_address(segment), model, model->size);
	join_place(held, place, segment, true);
}

/* Create a DSM segment, or return NULL if there is no space, as in a container's small /dev/shm */
static dsm_segment *
try_segment(Size size)
{
	MemoryContext cxt = CurrentMemoryContext;
	ResourceOwner owner = CurrentResourceOwner;
	dsm_segment *volatile segment = NULL;

	if (IsInParallelMode())
		return dsm_create(size, DSM_CREATE_NULL_IF_MAXSEGMENTS);
	BeginInternalSubTransaction(NULL);
	PG_TRY();
	{
		segment = dsm_create(size, DSM_CREATE_NULL_IF_MAXSEGMENTS);
		if (segment != NULL)
			dsm_pin_mapping(segment);
		ReleaseCurrentSubTransaction();
	}
	PG_CATCH();
	{
		ErrorData  *error;

		MemoryContextSwitchTo(cxt);
		error = CopyErrorData();
		FlushErrorState();
		RollbackAndReleaseCurrentSubTransaction();
		if (ERRCODE_TO_CATEGORY(error->sqlerrcode) == ERRCODE_OPERATOR_INTERVENTION)
			ReThrowError(error);
		ereport(LOG,
				(errmsg("a model cannot be shared, so this process has a copy of its own"),
				 errdetail("%s", error->message)));
	}
	PG_END_TRY();
	MemoryContextSwitchTo(cxt);
	CurrentResourceOwner = owner;
	return segment;
}

/* Register as a user of the slot if it has not changed meanwhile; otherwise detach the segment */
static void
join_place(Held *held, Place *place, dsm_segment *segment, bool first)
{
	bool		same;

	on_dsm_detach(segment, leave_place, PointerGetDatum(place));	/* may fail, so do it first */
	LWLockAcquire(shared->lock, LW_EXCLUSIVE);
	same = strcmp(place->digest, held->digest) == 0 && (place->users == 0) == first &&
		(first || place->handle == dsm_segment_handle(segment));
	if (same)
	{
		place->handle = dsm_segment_handle(segment);
		place->users++;
	}
	LWLockRelease(shared->lock);
	if (!same)
	{
		cancel_on_dsm_detach(segment, leave_place, PointerGetDatum(place));
		dsm_detach(segment);
		return;
	}
	dsm_pin_mapping(segment);
	held->segment = segment;
	held->model = dsm_segment_address(segment);
}

static void
leave_place(dsm_segment *segment, Datum place)
{
	LWLockAcquire(shared->lock, LW_EXCLUSIVE);
	((Place *) DatumGetPointer(place))->users--;
	LWLockRelease(shared->lock);
}
