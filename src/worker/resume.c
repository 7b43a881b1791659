/*
 * resume.c
 *	  Restores large windows from their checkpoints after the worker starts.
 *
 * The worker does not wait for a window's next event, because sessions that screen rows need the
 * window earlier.  Afterwards it verifies the windows against the table
 * (features/checkpoint/summary.c).  Both steps run at the end of a batch of the main lane, with
 * that batch's snapshot, for a few milliseconds at a time.
 */
#include "postgres.h"

#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "features/checkpoint/summary.h"
#include "features/checkpoint/summary_table.h"
#include "worker/batch.h"
#include "worker/share.h"
#include "worker/stats/failure.h"
#include "worker/tick.h"

/* A turn lasts about so long, and the pause after it so many times as long as it has lasted */
#define TURN_MS			10
#define PAUSE_FACTOR	9

/* If a turn fails, or can't be taken */
#define RETRY_MS		1000

#define LONGEST_PAUSE_MS 60000

static MemoryContext resume_cxt;
static List *untended;			/* ids of streams; the first one is next */
static bool listed;				/* those are among them that had summaries at our start */
static TimestampTz next_turn;

void
ra_resume_init(MemoryContext cxt)
{
	resume_cxt = cxt;
	untended = NIL;
	listed = false;
	next_turn = 0;
}

void
ra_resume_note(int32 stream_id)
{
	MemoryContext old = MemoryContextSwitchTo(resume_cxt);

	untended = list_append_unique_int(untended, stream_id);
	MemoryContextSwitchTo(old);
}

bool
ra_resume_waiting(void)
{
	return untended != NIL;
}

int32
ra_resume_next(void)
{
	TimestampTz now;
	int32		stream_id;
	ListCell   *lc;

	if (!listed)
	{
		foreach(lc, ra_summary_streams())
		{
			if (ra_share_is_mine(lfirst_int(lc)))
				ra_resume_note(lfirst_int(lc));
		}
		listed = true;
	}
	if (untended == NIL)
		return 0;

	/* a time that is too far away comes of a clock that was set back */
	now = GetCurrentTimestamp();
	if (now < next_turn && next_turn < TimestampTzPlusMilliseconds(now, LONGEST_PAUSE_MS))
		return 0;
	next_turn = TimestampTzPlusMilliseconds(now, RETRY_MS);
	stream_id = linitial_int(untended);
	untended = list_delete_first(untended);
	ra_resume_note(stream_id);
	return stream_id;
}

void
ra_resume(RaStream *stream, Snapshot snapshot, bool any_event)
{
	TimestampTz began = GetCurrentTimestamp();
	RaFeed	   *feed = &stream->feed;
	bool		more = false;

	if (stream->rs != NULL && !stream->rs->broken)
	{
		/* what has failed in the batch is yet to be written */
		if (any_event)
			ra_budget_begin();
		else
			ra_scoring_begin();
		ra_failure_stream(stream);
		if (feed->nevents == 0)
			ra_apply(feed, snapshot, ra_tick_skip(ra_main_lane, stream->stream_id));
		else
			feed->skip = ra_tick_skip(ra_main_lane, stream->stream_id);
		more = ra_summaries_tend(feed, TimestampTzPlusMilliseconds(began, TURN_MS));
		ra_scoring_end();
	}
	if (!more)
		untended = list_delete_int(untended, stream->stream_id);
	next_turn = GetCurrentTimestamp();
	next_turn += (next_turn - began) * PAUSE_FACTOR;
}
