/*
 * shared.c
 *	  One compiled copy of a model for all processes of the server.
 *
 * A compiled model lies in a segment of dynamic shared memory, which ends when the last process
 * lets go of it.  It is found by its file's digest, so it is never out of date, and transactions
 * make no difference to it.  Where there is no room, a process has a copy of its own.
 *
 * The lock protects the table of places.  Nobody compiles or attaches under it.  Who doesn't find a
 * model claims a place, so that hundreds of sessions don't compile the same.  Others wait for him,
 * but only for a while: he may have been stopped.
 *
 * A rule set is freed before its next version is loaded.  So a process keeps the models that it
 * doesn't use, until it needs one that it doesn't have.
 */
#include "postgres.h"

#include "access/xact.h"
#include "common/sha2.h"
#include "miscadmin.h"
#include "storage/dsm.h"
#include "storage/latch.h"
#include "storage/lwlock.h"
#include "storage/shmem.h"
#include "utils/memutils.h"
#include "utils/resowner.h"
#include "utils/timestamp.h"
#include "utils/wait_event.h"

#include "models/file.h"
#include "models/shared.h"

#define TRANCHE "risk_alert_models"
#define PLACES 128
#define CLAIM_MS 2000

typedef struct Place
{
	char		digest[PG_SHA256_DIGEST_STRING_LENGTH];
	int			users;			/* processes that are attached to ... */
	dsm_handle	handle;			/* ... this segment */
	TimestampTz claimed_at;		/* without users: since when somebody compiles it; or 0 */
} Place;

typedef struct Places
{
	LWLock	   *lock;
	Place		places[PLACES];
} Places;

/* A model that this process has */
typedef struct Held
{
	char		digest[PG_SHA256_DIGEST_STRING_LENGTH];
	RaCompiledModel *model;		/* NULL: an error came in between */
	dsm_segment *segment;		/* NULL: the copy is its own */
	int			uses;			/* memory contexts */
} Held;

static Places *shared = NULL;
static List *all_held = NIL;

static Held *find_held(const char *digest);
static void end_use(void *arg);
static void obtain(Held *held, char *(*content) (void *arg), void *arg);
static Place *find_place(const char *digest, Place *state, bool *claimed);
static void attach(Held *held, Place *place, dsm_handle handle);
static void publish(Held *held, Place *place, const RaCompiledModel *model);
static dsm_segment *try_segment(Size size);
static void join(Held *held, Place *place, dsm_segment *segment, bool first);
static void leave(dsm_segment *segment, Datum place);

void
ra_model_shmem_request(void)
{
	RequestAddinShmemSpace(MAXALIGN(sizeof(Places)));
	RequestNamedLWLockTranche(TRANCHE, 1);
}

void
ra_model_shmem_startup(void)
{
	bool		found;

	shared = ShmemInitStruct("risk_alert models", sizeof(Places), &found);
	if (!found)
	{
		memset(shared, 0, sizeof(Places));
		shared->lock = &GetNamedLWLockTranche(TRANCHE)->lock;
	}
}

const RaCompiledModel *
ra_model_use(const char *digest, MemoryContext cxt, char *(*content) (void *arg), void *arg)
{
	MemoryContextCallback *callback = MemoryContextAlloc(cxt, sizeof(MemoryContextCallback));
	Held	   *held = find_held(digest);

	if (held->model == NULL)
		obtain(held, content, arg);
	held->uses++;
	callback->func = end_use;
	callback->arg = held;
	MemoryContextRegisterResetCallback(cxt, callback);
	return held->model;
}

/* If there is none, an empty one takes the place of all that are not used */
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

static void
obtain(Held *held, char *(*content) (void *arg), void *arg)
{
	Place	   *volatile place;
	Place		state;
	bool		claimed;
	MemoryContext old;

	while ((place = find_place(held->digest, &state, &claimed)) != NULL && !claimed)
	{
		if (state.users > 0)
			attach(held, place, state.handle);
		if (held->model != NULL)
			return;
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

/* The model's place, or a free one that is ours now; NULL: there is neither */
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
		/* the clock may have been set back */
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

/* The segment may have ended since we looked, and its number be that of another one */
static void
attach(Held *held, Place *place, dsm_handle handle)
{
	dsm_segment *segment = dsm_find_mapping(handle) == NULL ? dsm_attach(handle) : NULL;

	if (segment != NULL)
		join(held, place, segment, false);
}

static void
publish(Held *held, Place *place, const RaCompiledModel *model)
{
	dsm_segment *segment = try_segment(model->size);

	if (segment == NULL)
		return;
	memcpy(dsm_segment_address(segment), model, model->size);
	join(held, place, segment, true);
}

/* NULL: there is no room, as in the small /dev/shm of a container */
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

/* Becomes a user of the place, if that is still as we saw it; else lets go of the segment */
static void
join(Held *held, Place *place, dsm_segment *segment, bool first)
{
	bool		same;

	on_dsm_detach(segment, leave, PointerGetDatum(place));	/* may fail, so before we count */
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
		cancel_on_dsm_detach(segment, leave, PointerGetDatum(place));
		dsm_detach(segment);
		return;
	}
	dsm_pin_mapping(segment);
	held->segment = segment;
	held->model = dsm_segment_address(segment);
}

static void
leave(dsm_segment *segment, Datum place)
{
	LWLockAcquire(shared->lock, LW_EXCLUSIVE);
	((Place *) DatumGetPointer(place))->users--;
	LWLockRelease(shared->lock);
}
