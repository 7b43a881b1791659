/*
 * shmem.h
 *	  What the processes of a server share about risk_alert: one slot per
 *	  database that has (or may have) the extension.
 */
#ifndef RA_SHMEM_H
#define RA_SHMEM_H

#include "postgres.h"

#include "port/atomics.h"
#include "storage/condition_variable.h"
#include "storage/latch.h"
#include "storage/lwlock.h"
#include "utils/timestamp.h"

#include "base/shmem_area.h"

#ifndef RA_MAX_DATABASES		/* (a test has fewer) */
#define RA_MAX_DATABASES 128
#endif

/*
 * The streams of a database are divided among its workers, by their ids: so many groups there are,
 * each of which belongs to one worker.  The first one is 0, and starts the others (worker/queue/share.c).
 */
#define RA_MAX_WORKERS 16

/* Notes of blocks of a queue table: blocks whose numbers are equal modulo this share one */
#define RA_QUEUE_NOTES 1024
#define RA_STREAM_GROUPS 64

typedef enum RaWorkerState
{
	RA_WORKER_NONE,				/* nothing runs; the launcher may start one */
	RA_WORKER_STARTING,			/* registered, not attached yet */
	RA_WORKER_RUNNING,
	RA_WORKER_NO_EXTENSION,		/* looked: database lacks the extension */
	RA_WORKER_FAILED			/* ended with an error; retried after a pause */
} RaWorkerState;

/* Transactions that are about to commit changed configuration, see announce.c */
#define RA_MAX_CHANGING 16

/*
 * Does features/overlay/unapplied.c know what transactions did that were prepared before the
 * server's start?
 */
typedef enum RaPreparedNoted
{
	RA_PREPARED_UNKNOWN,		/* the worker will see to it soon */
	RA_PREPARED_NOTED,
	RA_PREPARED_GIVEN_UP		/* somebody has waited for it in vain */
} RaPreparedNoted;

/* What belongs to one worker of a database; but for pid, free of locks */
typedef struct RaShare
{
	pid_t		pid;			/* under RaShared->lock; 0: none runs */
	bool		failing;		/* likewise: its latest batch or the process ended with an error */

	/* set by the worker while it runs, NULL else */
	Latch	   *volatile latch;

	/* by queue table: which blocks were written to since the worker looked last, see queue.c */
	pg_atomic_uint64 queue_notes[3][RA_QUEUE_NOTES / 64];
	pg_atomic_uint32 queue_noted[3];	/* 1: there are notes */
	pg_atomic_uint32 queue_unsettled;	/* 0: it left no row whose transaction was open */
	pg_atomic_uint64 drain_done;	/* all drain() calls up to this one are answered */
	pg_atomic_uint64 refused;	/* rows that screen() has refused, see screen/refusal/refused.c */
	pg_atomic_uint64 refused_written;	/* so many of them are in the table */
	pg_atomic_uint64 wakes_at;	/* TimestampTz when it wakes by itself; 0: it does not sleep */
	pg_atomic_uint32 look_soon; /* 1: it must not sleep for long */
	pg_atomic_uint32 soon_ms;	/* what that means: RA_SOON_MS or RA_SOON_SPREAD_MS */
	pg_atomic_uint32 look_now;	/* 1: it must not sleep, even if a wait has reset its latch */
	pg_atomic_uint32 look_later;	/* 1: it must not sleep for more than RA_LATER_MS */
	pg_atomic_uint64 alive_at;	/* TimestampTz when it last woke up or began a batch */
	pg_atomic_uint64 caught_up_at;	/* TimestampTz when it last had nothing left to do */
} RaShare;

typedef struct RaDatabase
{
	/* under RaShared->lock */
	Oid			dboid;			/* InvalidOid: free slot */
	RaWorkerState state;
	pid_t		worker_pid;		/* of the first worker, as in shares */
	int			holds;			/* > 0: worker must not run (DROP DATABASE ...) */
	int			failures;		/* failed starts in a row */
	TimestampTz next_start;		/* not before */
	TimestampTz started_at;
	char		last_error[256];
	int			last_errcode;	/* its code; 0: it has no values, see readers.h */

	/* free of locks */
	pg_atomic_uint32 queue_current; /* which of the queue tables takes events */
	pg_atomic_uint32 empty_queue;	/* 1: another one should, so that it can be emptied */
	pg_atomic_uint32 changing[RA_MAX_CHANGING]; /* transaction ids, 0: free */
	pg_atomic_uint64 prepared[RA_MAX_CHANGING]; /* with epoch, since they may stay for long */
	pg_atomic_uint64 quiet_events[RA_STREAM_GROUPS];	/* see capture/waking.c */
	pg_atomic_uint64 drain_requested;	/* number of the latest drain() call */
	pg_atomic_uint64 refused_changes;	/* how often refused rows were written */
	pg_atomic_uint64 rules_written; /* and statistics of rules */
	pg_atomic_uint64 caught_up; /* the session in which publications were caught up with, see catchup.c */
	pg_atomic_uint64 members_asked; /* a hash of who was a member when they were asked last */
	pg_atomic_uint64 catching_up;	/* TimestampTz since which events wait for that, 0: they don't */
	pg_atomic_uint64 complete_in;	/* the session in which no publication is lacking, or 0 */
	pg_atomic_uint64 stale_since;	/* these two are an RaStalePeriod */
	pg_atomic_uint64 stale_until;
	pg_atomic_uint32 rebuilding;	/* 1: the worker reads windows from a table */
	pg_atomic_uint32 syncs;		/* how often owners have discarded their windows for this node */
	pg_atomic_uint32 prepared_noted;	/* RaPreparedNoted */
	pg_atomic_uint32 misfit;	/* 1: it waits, since the extension has not the library's version */
	pg_atomic_uint64 batches;	/* statistics since server start */
	pg_atomic_uint64 events;
	pg_atomic_uint64 wakeups;
	pg_atomic_uint64 last_batch_at; /* TimestampTz */
	pg_atomic_uint64 reloaded_at;	/* TimestampTz at which a session last loaded rules again */
	pg_atomic_uint64 next_round;	/* TimestampTz, see worker/protection/rounds.c */
	pg_atomic_uint64 next_inspector;	/* TimestampTz, see worker/protection/inspector.c */
	ConditionVariable drain_cv;		/* a share's drain_done has grown */
	ConditionVariable worker_cv;	/* a worker has left the database */

	/* How streams are divided; the first worker changes it while no other one runs */
	pg_atomic_uint32 nshares;	/* 0: not known yet, one */
	pg_atomic_uint32 divisions; /* how often that was changed */
	pg_atomic_uint32 most;		/* there is no room for more workers; 0: it is not known */
	pg_atomic_uint32 crowded_out;	/* how often that was found */
	pg_atomic_uint32 held;		/* 1: no worker may process events now */
	volatile uint8 share_of[RA_STREAM_GROUPS];
	RaShare		shares[RA_MAX_WORKERS];

	RaShare		exchange;		/* pid, latch and notes of scale/origin/exchange.c, a further reader */
	RaShare		relay;			/* pid and latch of scale/transport/relay.c */
} RaDatabase;

typedef struct RaShared
{
	LWLock	   *lock;			/* protects the slots' first part */
	Latch	   *volatile launcher_latch;
	bool		check_databases;	/* launcher: look at pg_database again */
	pg_atomic_uint64 arrived;	/* latest arrival handed out, see ra_arrival() */
	RaDatabase	databases[RA_MAX_DATABASES];
} RaShared;

/* NULL when the library was not preloaded */
extern RaShared *ra_shared;

extern const RaShmemArea ra_main_shmem;

/* This database's slot, made if need be; NULL: not preloaded, or no slot is left */
extern RaDatabase *ra_my_database(void);

/* Wake this database's workers, if they run.  Cheap; callable after commit. */
extern void ra_wake_worker(void);

extern void ra_wake_first_worker(void);

/* Only those of some streams; a set has a bit for each group */
#define RA_STREAM_GROUP(stream_id) ((uint32) (stream_id) % RA_STREAM_GROUPS)
#define RA_STREAM_BIT(stream_id) (UINT64CONST(1) << RA_STREAM_GROUP(stream_id))
extern void ra_wake_workers_of(uint64 streams);

/*
 * The same for events that can wait RA_SOON_MS.  Once a worker has called the owners of shared
 * entities, it waits RA_SOON_SPREAD_MS instead, since larger batches need fewer calls.
 */
#define RA_SOON_MS 5
#define RA_SOON_SPREAD_MS 100
extern void ra_wake_workers_soon(uint64 streams);

/* The same for events that cannot raise an alert */
#define RA_LATER_MS 100
extern void ra_wake_workers_later(uint64 streams);

/* Wake the workers at once if no batch has ended in the last RA_LATER_MS, and otherwise later */
extern void ra_wake_idle_workers(uint64 streams);

/* The stream's share, which one worker processes */
static inline int
ra_share_of(const RaDatabase *db, int32 stream_id)
{
	return db->share_of[RA_STREAM_GROUP(stream_id)];
}

static inline int
ra_share_count(RaDatabase *db)
{
	return Max((int) pg_atomic_read_u32(&db->nshares), 1);
}

/* Which share this process works on, and whether the stream is in it; sessions have 0 */
extern int	ra_my_share;

static inline bool
ra_share_is_mine(int32 stream_id)
{
	return ra_share_of(ra_my_database(), stream_id) == ra_my_share;
}

#ifdef USE_ASSERT_CHECKING
/* Is this process a worker of its database, or the worker of this stream?  These take no lock. */
extern bool ra_is_worker(void);
extern bool ra_is_worker_of(int32 stream_id);
#endif

/*
 * May there be rows that the worker has not seen as those of an ended transaction?  False once
 * it has, if nothing was written since.
 */
extern bool ra_queue_unsettled(void);

/*
 * A number for the event at hand, larger than any given before: microseconds
 * as in timestamptz, made unique.  Works without shared memory (not unique
 * across sessions then).
 */
extern int64 ra_arrival(void);

/* ERROR with a hint unless the library was preloaded */
extern void ra_require_preload(void);

/*
 * For launcher, worker and utility.c: slots by database.  The caller holds
 * ra_shared->lock, exclusively to make or free one.  NULL: there is none, or
 * no room for another one.
 */
extern RaDatabase *ra_slot_find(Oid dboid);
extern RaDatabase *ra_slot_make(Oid dboid);
extern void ra_slot_free(RaDatabase *db);

/* Under the same lock: is any worker in the database?  Signal all of them, or wake them. */
extern bool ra_slot_in_use(const RaDatabase *db);
extern void ra_slot_kill(const RaDatabase *db, int signal);
extern void ra_slot_wake(const RaDatabase *db);

/* Wake the launcher, if it runs; check: pg_database may have changed.  Takes the lock. */
extern void ra_wake_launcher(bool check);

#endif							/* RA_SHMEM_H */
