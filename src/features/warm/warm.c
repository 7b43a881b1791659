/*
 * warm.c
 *	  Loads the windows of all recently active entities in the background.
 *
 * Without this, each card's first payment after a restart would read its windows from the table.  The worker
 * reads the table backwards, a block at a time, and loads the windows that these rows are still in.  It stops
 * when the rows get too old, or when the cache is two thirds full, so that no window that a payment has used is
 * evicted.  It starts over when the stream's instances change.  If all windows have fitted, census.c finds the
 * entities that this scan has missed.
 */
#include "postgres.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "storage/latch.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "base/guc.h"
#include "features/load/latest.h"
#include "features/update/missing.h"
#include "features/warm/census.h"
#include "features/warm/preload.h"
#include "features/warm/warm.h"

/* The rest of a table or partition is skipped after this many consecutive old rows */
#define OLD_ROWS 5000

/* A census that has failed or has lost its result is repeated after this time */
#define AGAIN_MS (10 * 60 * 1000)

static void finish(RaFeed *feed, bool full);
static bool note_windows(RaFeed *feed, const RaRow *row, int64 now);


bool
ra_warm(RaFeed *feed, TimestampTz until)
{
	RaWarming  *warming = &feed->warming;
	TimestampTz now = GetCurrentTimestamp();
	RaLatestRows *latest;
	RaRow		row;
	bool		full;
	bool		done;

	if (warming->instances != ra_feed_generation(feed))
	{
		ra_census_reset(&warming->census);
		*warming = (RaWarming) {ra_feed_generation(feed)};
	}
	if (warming->done || !ra_warm_cache)
		return false;

	/* set "done" in advance: an error here also fails the batch, so the loading must not be retried after one */
	warming->done = true;
	warming->ended_at = DT_NOEND;
	if (warming->loaded)
	{
		warming->done = !ra_census(feed, &warming->census, until);
		if (warming->done)
			finish(feed, false);
		return !warming->done;
	}
	latest = ra_latest_begin(feed->fs, feed->snapshot);
	ra_latest_seek(latest, &warming->position);
	do
	{
		feed->missing = NULL;
		full = ra_cache_fullness() > 2.0 / 3;
		done = full || !ra_latest_next_block(latest);
		while (!done && ra_latest_next_in_block(latest, &row))
			warming->old_rows = note_windows(feed, &row, now) ? 0 : warming->old_rows + 1;
		ra_missing_read(feed);
		ra_latest_tell(latest, &warming->position);
		if (warming->old_rows >= OLD_ROWS)
		{
			warming->old_rows = 0;
			warming->position.blocks = 0;
			break;
		}
	} while (!done && !MyLatch->is_set && GetCurrentTimestamp() < until);
	ra_latest_end(latest);
	warming->loaded = done;
	warming->done = full;
	if (full)
		finish(feed, true);
	return !full;
}

bool
ra_warm_again(RaFeed *feed)
{
	RaWarming  *warming = &feed->warming;
	TimestampTz now = GetCurrentTransactionStartTimestamp();
	bool		is_lost = false;

	if (!warming->done || !TimestampDifferenceExceeds(warming->ended_at, now, AGAIN_MS) ||
		!ra_cache_has_room())
		return false;
	warming->ended_at = now;
	for (int n = 0; n < feed->nentities; n++)
		is_lost |= ra_census_applies(feed, n) &&
			ra_cache_latest_uncached(feed->instances[n]) == PG_INT64_MAX;
	if (is_lost)
	{
		ra_census_reset(&warming->census);
		warming->done = false;
		warming->repeated = true;
	}
	return is_lost;
}

static void
finish(RaFeed *feed, bool full)
{
	feed->warming.ended_at = GetCurrentTimestamp();
	ereport(feed->warming.repeated ? DEBUG1 : LOG,
			errmsg("finished loading the windows of stream \"%s\"", feed->fs->name),
			full ? errdetail("They take as much of risk_alert.feature_memory as may be loaded in "
							 "advance.") : 0);
}

/* Note the missing windows that the row is still in.  Returns false if it is too old for all. */
static bool
note_windows(RaFeed *feed, const RaRow *row, int64 now)
{
	bool		recent = false;

	for (int n = 0; n < feed->nentities && row->timed; n++)
	{
		const RaEntity *entity = &feed->fs->entities[n];
		RaEntityId	id;

		if (!ra_can_preload(feed, n) || entity->shared || row->time < ra_needed_from(entity, now))
			continue;
		recent = true;
		id = ra_entity_id(feed->fs, &entity->columns, row);
		if (id.present && !ra_cache_has(feed->instances[n], id.hash))
			ra_missing_note(feed, n, id.hash, &entity->columns, row, now);
	}
	return recent;
}
