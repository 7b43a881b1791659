/*
 * stalls.c
 *	  Shows which sessions are screening a row, and since when.
 *
 * A screen without a timeout waits as long as a lock is held or a function runs.  Counters would
 * show that only afterwards, so each session also announces the row that it is working on, and the
 * view protection reports the rows that take long.
 *
 * Each backend writes only its own entry, and readers take no lock.  A reader that races with the
 * writer can pair a stream with the start time of the next row, which is too recent to be reported.
 */
#include "postgres.h"

#include "fmgr.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "port/atomics.h"
#include "storage/ipc.h"
#include "storage/proc.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"

#include "features/eval/budget.h"
#include "screen/stats/stalls.h"
#include "screen/timeout/deadline.h"

/* What a backend is screening; one cache line each, since it is written for every row */
typedef struct Entry
{
	pg_atomic_uint64 since;		/* TimestampTz; 0 between rows */
	int32		stream_id;
	char		padding[PG_CACHE_LINE_SIZE - sizeof(uint64) - sizeof(int32)];
} Entry;

/* Indexed like ProcGlobal->allProcs; NULL if the library is not preloaded */
static Entry *entries = NULL;

/* This backend's entry; NULL before its first row */
static Entry *mine = NULL;

PG_FUNCTION_INFO_V1(ra_screening_now);

static void clear_at_exit(int code, Datum arg);

static Size
area_size(void)
{
	return mul_size(MaxBackends, sizeof(Entry));
}

static void
init_area(void *memory, LWLockPadded *locks)
{
	entries = memory;
	for (int i = 0; i < MaxBackends; i++)
		pg_atomic_init_u64(&entries[i].since, 0);
}

const RaShmemArea ra_stalls_shmem = {
	.name = "risk_alert stalls", .compute_size = area_size, .init = init_area
};

bool
ra_run_watched(int32 stream_id, int ms, void (*step) (void *arg), void *arg)
{
	ErrorContextCallback notice = {error_context_stack, ra_notice_lock_timeout};
	volatile bool in_time = true;

	if (entries != NULL && mine == NULL)
	{
		on_shmem_exit(clear_at_exit, 0);
		mine = &entries[MyProc - ProcGlobal->allProcs];
	}
	if (mine != NULL)
	{
		pg_atomic_write_u64(&mine->since, GetCurrentTimestamp());
		pg_write_barrier();
		mine->stream_id = stream_id;
	}
	PG_TRY();
	{
		error_context_stack = &notice;
		if (ms > 0)
			in_time = ra_within_time(ms, step, arg);
		else
			step(arg);
	}
	PG_FINALLY();
	{
		if (mine != NULL)
			pg_atomic_write_u64(&mine->since, 0);
	}
	PG_END_TRY();
	return in_time;
}

bool
ra_any_screening(void)
{
	for (int i = 0; entries != NULL && i < MaxBackends; i++)
	{
		if (pg_atomic_read_u64(&entries[i].since) != 0)
			return true;
	}
	return false;
}

/* Clear the entry of a backend that is terminated while it screens a row */
static void
clear_at_exit(int code, Datum arg)
{
	pg_atomic_write_u64(&mine->since, 0);
}

/*
 * risk_alert_internal._screening_now(): the rows that this database's sessions are screening
 */
Datum
ra_screening_now(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *rsinfo = (ReturnSetInfo *) fcinfo->resultinfo;

	InitMaterializedSRF(fcinfo, 0);
	for (int i = 0; entries != NULL && i < MaxBackends; i++)
	{
		Datum		values[2] = {Int32GetDatum(entries[i].stream_id)};
		bool		nulls[2] = {false};
		TimestampTz since;

		pg_read_barrier();
		since = (TimestampTz) pg_atomic_read_u64(&entries[i].since);
		if (since == 0 || ProcGlobal->allProcs[i].databaseId != MyDatabaseId)
			continue;
		values[1] = TimestampTzGetDatum(since);
		tuplestore_putvalues(rsinfo->setResult, rsinfo->setDesc, values, nulls);
	}
	PG_RETURN_NULL();
}
