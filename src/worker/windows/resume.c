/*
 * resume.c
 *	  Loads windows after the worker has started, and after the rules have changed.
 *
 * The worker does not wait for a window's next event, because sessions that screen rows need the
 * window earlier.  It first loads the largest windows of screened streams
 * (features/warm/preload.c), and then their small ones (features/warm/warm.c).  Both steps run at
 * the end of a batch of the main lane, with that batch's snapshot, for a short time each.
 */
#include "postgres.h"

#include "executor/spi.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "features/warm/preload.h"
#include "features/warm/warm.h"
#include "runtime/shmem.h"
#include "runtime/warm_start.h"
#include "worker/queue/tick.h"
#include "worker/state/failure.h"
#include "worker/state/scoring_scope.h"
#include "worker/state/streams.h"
#include "worker/windows/resume.h"

/*
 * Target duration of a turn of loading, and the pause after it as a multiple of its actual
 * duration.
 */
#define TURN_MS			10
#define PAUSE_FACTOR	9

/*
 * Duration of a turn of ra_preload().  Payments are slow until it is done, so its turns are longer
 * and have no pause.
 */
#define PRELOAD_MS		100

/* Pause before the next turn if one fails, or cannot begin */
#define RETRY_MS		1000

/* Small windows are loaded without pauses if no event has come for this long */
#define IDLE_MS			1000

#define LONGEST_PAUSE_MS 60000

static MemoryContext resume_cxt;
static List *untended;			/* IDs of the streams that wait for a turn, the next one first */
static List *unloaded;			/* those of them that ra_preload() has not finished with */
static List *cold;				/* those that ra_warm() has not finished with */
static bool any_large;			/* true if ra_preload() has found a large window */
static TimestampTz next_turn;
static uint64 known_generation; /* configuration generation at the latest note_streams() */
static uint32 known_syncs;		/* RaDatabase.syncs at that time */

static void enqueue_stream(int32 stream_id);
static void note_streams(void);

void
ra_resume_init(MemoryContext cxt)
{
	resume_cxt = cxt;
	untended = unloaded = cold = NIL;
	next_turn = 0;
	known_generation = ra_config_generation - 1;
}

/* Give the stream a turn, after those that already wait */
static void
enqueue_stream(int32 stream_id)
{
	MemoryContext old = MemoryContextSwitchTo(resume_cxt);

	untended = list_append_unique_int(untended, stream_id);
	MemoryContextSwitchTo(old);
}

void
ra_resume_note_cold(int32 stream_id)
{
	MemoryContext old = MemoryContextSwitchTo(resume_cxt);

	cold = list_append_unique_int(cold, stream_id);
	enqueue_stream(stream_id);
	MemoryContextSwitchTo(old);
}

bool
ra_resume_waiting(void)
{
	return untended != NIL;
}

bool
ra_resume_is_urgent(void)
{
	return (unloaded != NIL || cold != NIL) && next_turn <= GetCurrentTimestamp();
}

int32
ra_resume_next(void)
{
	TimestampTz now;
	int32		stream_id;

	if (known_generation != ra_config_generation ||
		known_syncs != pg_atomic_read_u32(&ra_my_database()->syncs))
		note_streams();
	ra_warm_start_report(ra_my_share, any_large, unloaded == NIL);
	if (untended == NIL)
		return 0;

	/* wait for the next turn, unless it is so far ahead that the clock must have been set back */
	now = GetCurrentTimestamp();
	if (now < next_turn && next_turn < TimestampTzPlusMilliseconds(now, LONGEST_PAUSE_MS))
		return 0;
	next_turn = TimestampTzPlusMilliseconds(now, unloaded != NIL ? PRELOAD_MS : RETRY_MS);
	stream_id = linitial_int(untended);
	untended = list_delete_first(untended);
	enqueue_stream(stream_id);
	return stream_id;
}

/*
 * Queue the streams that have a screen for preloading.  Other streams with large tables get a turn
 * too, only to load their rule sets.  Once a rule set is loaded, adding a screen changes
 * ra_config_generation, so that we notice it.
 */
static void
note_streams(void)
{
	uint64		generation = ra_config_generation;
	uint32		syncs = pg_atomic_read_u32(&ra_my_database()->syncs);

	ra_ruleset_listen();
	SPI_connect();
	if (SPI_execute("SELECT s.stream_id, screened"
					" FROM risk_alert.stream s JOIN pg_class c ON c.oid = s.relation,"
					" LATERAL (SELECT EXISTS (SELECT FROM pg_trigger t"
					" WHERE t.tgrelid = c.oid"
					" AND t.tgfoid = 'risk_alert.screen()'::regprocedure)) x (screened)"
					" WHERE c.reltuples > 10000 OR screened", true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not find the streams to load");
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		HeapTuple	row = SPI_tuptable->vals[i];
		TupleDesc	desc = SPI_tuptable->tupdesc;
		bool		isnull;
		int32		stream_id = DatumGetInt32(SPI_getbinval(row, desc, 1, &isnull));
		MemoryContext caller;

		if (!ra_share_is_mine(stream_id))
			continue;
		enqueue_stream(stream_id);
		if (!DatumGetBool(SPI_getbinval(row, desc, 2, &isnull)))
			continue;
		caller = MemoryContextSwitchTo(resume_cxt);
		unloaded = list_append_unique_int(unloaded, stream_id);
		MemoryContextSwitchTo(caller);
		ra_resume_note_cold(stream_id);
		next_turn = 0;
	}
	SPI_finish();
	known_generation = generation;
	known_syncs = syncs;
}

void
ra_resume(RaStream *stream, Snapshot snapshot, bool any_event)
{
	TimestampTz began = GetCurrentTimestamp();
	TimestampTz last_event;
	RaFeed	   *feed = &stream->feed;
	bool		preloading = false;
	bool		warming = false;

	if (stream->rs != NULL && !stream->rs->broken)
	{
		/*
		 * If the batch had events, only start the time budget, since their failures are yet to be
		 * written.
		 */
		if (any_event)
			ra_budget_begin();
		else
			ra_scoring_begin();
		ra_failure_stream(stream);
		if (feed->nevents == 0)
			ra_apply(feed, snapshot, ra_tick_skip(ra_main_lane, stream->stream_id));
		else
			feed->skip = ra_tick_skip(ra_main_lane, stream->stream_id);

		if (list_member_int(unloaded, stream->stream_id))
			preloading = ra_preload(feed, TimestampTzPlusMilliseconds(began, PRELOAD_MS),
									&any_large);
		if (list_member_int(cold, stream->stream_id))
			warming = preloading || ra_warm(feed, TimestampTzPlusMilliseconds(began, TURN_MS));
		ra_scoring_end();
	}
	if (!preloading)
		unloaded = list_delete_int(unloaded, stream->stream_id);
	if (!warming)
		cold = list_delete_int(cold, stream->stream_id);
	if (!preloading && !warming)
		untended = list_delete_int(untended, stream->stream_id);
	ra_warm_start_report(ra_my_share, any_large, unloaded == NIL);
	next_turn = GetCurrentTimestamp();
	last_event = (TimestampTz) pg_atomic_read_u64(&ra_my_database()->last_batch_at);
	if (unloaded == NIL && (!warming || !TimestampDifferenceExceeds(last_event, began, IDLE_MS)))
		next_turn += (next_turn - began) * PAUSE_FACTOR;
}
