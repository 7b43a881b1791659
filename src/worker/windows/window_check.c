/*
 * window_check.c
 *	  Lets an idle worker verify its cached windows.
 *
 * Every risk_alert.window_check_interval the worker picks a recently stored row, and compares the
 * features of its entity with what SQL computes from the table (features/compute/cache_check.c).  A
 * window that differs is dropped, to be rebuilt when it is needed, and a warning is logged.
 *
 * A difference may be due to events that are still queued.  So it is confirmed later, once the
 * worker has processed everything that was committed at the time of the check.  To learn when that
 * is, we make a request as drain() does, but do not wait.
 *
 * Events have priority.  A check ends after MAX_MS, does not wait for locks, and is followed by a
 * pause a hundred times as long as it took.  So checks use at most 1% of a processor.
 */
#include "postgres.h"

#include "access/xact.h"
#include "common/pg_prng.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "storage/latch.h"
#include "storage/proc.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/timeout.h"
#include "utils/timestamp.h"

#include "base/guc.h"
#include "features/compute/cache_check.h"
#include "features/load/latest.h"
#include "rules/load/catalog/config.h"
#include "runtime/shmem.h"
#include "worker/state/streams.h"
#include "worker/state/transaction.h"
#include "worker/windows/window_check.h"

#define MAX_MS			50
#define PAUSE_FACTOR	100
#define TRIES			20		/* maximum number of rows tried to find one with a cached window */

#define NOT_CHECKED		"a window was not checked: %s"

/* A difference that is not confirmed yet; its strings are in suspect_cxt */
static struct
{
	uint64		drain;			/* confirm it when this drain() request is answered; 0 if there is
								 * none */
	RaCheck		check;
	char	   *stream;
	char	   *feature;
	char	   *event_key;
}			suspect;

static MemoryContext suspect_cxt = NULL;

static void confirm_suspect(void);
static void check_some(void);
static bool check_row(RaRuleSet *rs, RaRow *row);

void
ra_window_check(void)
{
	static TimestampTz next = 0;
	TimestampTz began = GetCurrentTimestamp();
	MemoryContext cxt = CurrentMemoryContext;
	int64		pause;

	if (suspect.drain != 0)
	{
		if (pg_atomic_read_u64(&ra_my_database()->shares[ra_my_share].drain_done) >= suspect.drain)
			confirm_suspect();
		return;
	}

	/* wait for the next check, unless it is so far ahead that the clock must have been set back */
	if (ra_window_check_interval == 0 || MyLatch->is_set ||
		(began < next && next < TimestampTzPlusMilliseconds(began, 2 * PAUSE_FACTOR * MAX_MS +
															ra_window_check_interval)))
		return;

	PG_TRY();
	{
		LockTimeout = 1;
		enable_timeout_after(STATEMENT_TIMEOUT, MAX_MS);
		check_some();
	}
	PG_CATCH();
	{
		ErrorData  *error;

		/* the check is optional, so abort it and log the error only for debugging */
		HOLD_INTERRUPTS();
		error_context_stack = NULL;
		MemoryContextSwitchTo(cxt);
		error = CopyErrorData();
		FlushErrorState();
		AbortOutOfAnyTransaction();
		MemoryContextSwitchTo(cxt);
		ereport(DEBUG1, (errmsg_internal(NOT_CHECKED, error->message)));
		FreeErrorData(error);
		RESUME_INTERRUPTS();
	}
	PG_END_TRY();
	disable_timeout(STATEMENT_TIMEOUT, false);
	QueryCancelPending = false;
	LockTimeout = 0;
	MemoryContextSwitchTo(cxt);

	pause = (GetCurrentTimestamp() - began) * PAUSE_FACTOR;
	next = began + Max(pause, ra_window_check_interval * INT64CONST(1000));
}

/*
 * Drop the window that differed from the table, unless it has changed since.  Call once our drain()
 * request is answered.
 */
static void
confirm_suspect(void)
{
	suspect.drain = 0;
	if (!ra_check_stands(&suspect.check))
		return;
	ra_cache_note_check(suspect.check.instance, true);
	ra_cache_drop(suspect.check.instance, suspect.check.hash);
	ereport(WARNING,
			(errmsg("feature \"%s\" of stream \"%s\" was wrong in memory for event %s",
					suspect.feature, suspect.stream, suspect.event_key),
			 errdetail("It was %s, and the table says %s. The window is read anew.",
					   suspect.check.value ? suspect.check.value : "null",
					   suspect.check.expected ? suspect.check.expected : "null"),
			 errhint("Perhaps rows were changed while triggers were switched off. "
					 "risk_alert.check_feature() compares more entities.")));
}

static void
check_some(void)
{
	Snapshot	snapshot = ra_batch_begin();
	List	   *streams = NIL;
	ListCell   *lc;
	RaStream   *stream = NULL;
	RaRow		row;

	if (snapshot == NULL)
		return;
	ra_batch_forget_events();

	/* choose among our streams whose rule sets are loaded, since only they have windows */
	foreach(lc, ra_read_streams())
	{
		int32		stream_id = ((RaStreamRow *) lfirst(lc))->stream_id;

		if (ra_share_is_mine(stream_id) && ra_ruleset_known(stream_id, RA_COMPLETE) != NULL)
			streams = lappend_int(streams, stream_id);
	}
	if (streams != NIL)
		stream = ra_stream(list_nth_int(streams,
										pg_prng_uint64_range(&pg_global_prng_state, 0,
															 list_length(streams) - 1)));
	if (stream != NULL && stream->rs != NULL && !stream->rs->broken && stream->rs->fs.nfeatures > 0)
	{
		for (int i = 0; i < TRIES && ra_latest_pick(&stream->rs->fs, snapshot, &row); i++)
		{
			if (check_row(stream->rs, &row))
				break;
		}
	}
	PopActiveSnapshot();
	CommitTransactionCommand();
}

/* Check one row.  Returns false if that is impossible, for example if its window is not cached. */
static bool
check_row(RaRuleSet *rs, RaRow *row)
{
	int			feature = pg_prng_uint64_range(&pg_global_prng_state, 0, rs->fs.nfeatures - 1);
	RaCheck		check;
	MemoryContext old;

	/*
	 * Half of the time, check all features that read the window.  Otherwise check just one, since
	 * an error in any feature prevents the comparison of all.
	 */
	switch (ra_check_event(&rs->fs, row, rs->fs.features[feature].lookup,
						   pg_prng_bool(&pg_global_prng_state) ? feature : -1, &check))
	{
		case RA_CHECK_IMPOSSIBLE:
			if (check.error != NULL)
				ereport(DEBUG1, (errmsg_internal(NOT_CHECKED, check.error)));
			return check.error != NULL;
		case RA_CHECK_SAME:
			ra_cache_note_check(check.instance, false);
			return true;
		case RA_CHECK_DIFFERS:
			break;
	}

	if (suspect_cxt == NULL)
		suspect_cxt = AllocSetContextCreate(TopMemoryContext, "risk_alert suspect window",
											ALLOCSET_SMALL_SIZES);
	MemoryContextReset(suspect_cxt);
	old = MemoryContextSwitchTo(suspect_cxt);
	suspect.check = check;
	suspect.check.value = check.value ? pstrdup(check.value) : NULL;
	suspect.check.expected = check.expected ? pstrdup(check.expected) : NULL;
	suspect.stream = pstrdup(rs->fs.name);
	suspect.feature = pstrdup(rs->fs.features[check.feature].name);
	suspect.event_key = ra_key_text(&rs->fs, row);
	MemoryContextSwitchTo(old);
	suspect.drain = pg_atomic_fetch_add_u64(&ra_my_database()->drain_requested, 1) + 1;
	return true;
}
