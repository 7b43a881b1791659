/*
 * division.c
 *	  The stored assignment of streams to workers, and the position of each worker.
 *
 * The first worker keeps its position in risk_alert.queue_position, and processes all streams that
 * are not assigned to another worker.  Each other worker has a row in queue_share with its position
 * and its streams, given as remainders of the stream ID modulo RA_STREAM_GROUPS.  A worker's
 * position says nothing about other workers' streams, because it skips their events.
 *
 * To divide the streams again, we first determine each stream's own position.  All workers then
 * start from one common position.  A stream whose position differs gets a lane (lane.c) that takes
 * it to the common position, as if it had been held up.  Progress within a large transaction is
 * known for each stream that the transaction wrote to, and moves with the stream.  A worker that
 * had not reached that transaction, or that did not treat it as large, has not processed it for any
 * of its streams.
 */
#include "postgres.h"

#include "executor/spi.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/timestamp.h"

#include "capture/xidset.h"
#include "worker/queue/division.h"

/* A row of queue_lane */
typedef struct StoredLane
{
	int			share;
	int32		stream_id;
	uint64		xid;			/* the large transaction; 0 for the lane of a stream that was held
								 * up */
	RaXidSet   *low;
	int64		done_through;	/* as in RaLane; PG_INT64_MIN if no event is processed */
	int64		done_by_time;
	char	   *denied;
} StoredLane;

typedef struct Stored
{
	RaDivision	division;
	RaXidSet   *low[RA_MAX_WORKERS];
	List	   *lanes;
	List	   *streams;		/* IDs of all streams, in ascending order */
} Stored;

static bool read_positions(Stored *stored);
static void read_lanes(Stored *stored);
static void read_streams(Stored *stored);
static void assign_streams(const List *streams, int nshares, RaDivision *division);
static int	spread(const List *streams, const RaDivision *division);
static void divide_anew(const Stored *stored, const RaDivision *division);
static const StoredLane *held_lane(const Stored *stored, int32 stream_id);
static bool is_pending(const Stored *stored, int32 stream_id, uint64 xid, int64 *done_through,
					   int64 *done_by_time);
static void execute(const char *sql, int expected);

void
ra_divide(int wanted, RaDivision *division)
{
	Stored		stored;
	RaDivision	fair;

	SPI_connect();
	if (!read_positions(&stored))
		memset(division, 0, sizeof(RaDivision));
	else
	{
		read_streams(&stored);
		assign_streams(stored.streams, wanted, &fair);
		*division = stored.division;
		if (wanted != stored.division.nshares ||
			spread(stored.streams, &stored.division) > Max(spread(stored.streams, &fair), 1))
		{
			read_lanes(&stored);
			divide_anew(&stored, &fair);
			*division = fair;
		}
	}
	division->nshares = Max(division->nshares, 1);
	SPI_finish();
}

/*
 * Read the stored positions.  Returns false if the streams cannot be divided yet, so that a single
 * worker must process them all: the position may belong to the database that this one was copied
 * from.  One scan of the queue resolves that.
 */
static bool
read_positions(Stored *stored)
{
	SPITupleTable *rows;
	bool		isnull;
	bool		is_copy;
	int			share = 0;

	memset(stored, 0, sizeof(Stored));
	if (SPI_execute("SELECT database, low::text FROM risk_alert.queue_position",
					false, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not read table risk_alert.queue_position");
	if (SPI_processed != 1)
		return false;			/* ra_lanes_load() reports the missing row */
	rows = SPI_tuptable;
	is_copy = DatumGetObjectId(SPI_getbinval(rows->vals[0], rows->tupdesc, 1, &isnull)) !=
		MyDatabaseId;
	if (is_copy)
	{
		execute("DELETE FROM risk_alert.queue_share", SPI_OK_DELETE);
		execute("DELETE FROM risk_alert.queue_lane WHERE share > 0", SPI_OK_DELETE);
		return false;
	}
	stored->low[0] = ra_xidset_from_text(SPI_getvalue(rows->vals[0], rows->tupdesc, 2),
										 CurrentMemoryContext);

	if (SPI_execute("SELECT streams, low::text FROM risk_alert.queue_share ORDER BY share", false,
					RA_MAX_WORKERS - 1) != SPI_OK_SELECT)
		elog(ERROR, "could not read table risk_alert.queue_share");
	rows = SPI_tuptable;
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		uint64		groups = DatumGetInt64(SPI_getbinval(rows->vals[i], rows->tupdesc, 1, &isnull));

		stored->low[++share] = ra_xidset_from_text(SPI_getvalue(rows->vals[i], rows->tupdesc, 2),
												   CurrentMemoryContext);
		for (int g = 0; g < RA_STREAM_GROUPS; g++)
		{
			if (groups & (UINT64CONST(1) << g))
				stored->division.share_of[g] = share;
		}
	}
	stored->division.nshares = share + 1;
	return true;
}

static void
read_lanes(Stored *stored)
{
	SPITupleTable *rows;

	if (SPI_execute("SELECT share, stream_id, xid::text::int8, low::text, done_through, denied,"
					" done_by_time FROM risk_alert.queue_lane", false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read table risk_alert.queue_lane");
	rows = SPI_tuptable;
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		StoredLane *lane = palloc0(sizeof(StoredLane));
		bool		isnull;
		Datum		d;

		lane->share = DatumGetInt32(SPI_getbinval(rows->vals[i], rows->tupdesc, 1, &isnull));
		lane->stream_id = DatumGetInt32(SPI_getbinval(rows->vals[i], rows->tupdesc, 2, &isnull));
		d = SPI_getbinval(rows->vals[i], rows->tupdesc, 3, &isnull);
		if (isnull)
			lane->low = ra_xidset_from_text(SPI_getvalue(rows->vals[i], rows->tupdesc, 4),
											CurrentMemoryContext);
		else
			lane->xid = DatumGetInt64(d);
		d = SPI_getbinval(rows->vals[i], rows->tupdesc, 5, &isnull);
		lane->done_through = isnull ? PG_INT64_MIN : DatumGetTimestampTz(d);
		lane->denied = SPI_getvalue(rows->vals[i], rows->tupdesc, 6);
		lane->done_by_time = DatumGetInt64(SPI_getbinval(rows->vals[i], rows->tupdesc, 7, &isnull));
		stored->lanes = lappend(stored->lanes, lane);
	}
}

static void
read_streams(Stored *stored)
{
	if (SPI_execute("SELECT stream_id FROM risk_alert.stream ORDER BY stream_id", false, 0) !=
		SPI_OK_SELECT)
		elog(ERROR, "could not read table risk_alert.stream");
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		bool		isnull;
		Datum		d = SPI_getbinval(SPI_tuptable->vals[i], SPI_tuptable->tupdesc, 1, &isnull);

		stored->streams = lappend_int(stored->streams, DatumGetInt32(d));
	}
}

/* Return the index of the smallest of n counts */

static int
least_loaded(const int *counts, int n)
{
	int			found = 0;

	for (int k = 1; k < n; k++)
		if (counts[k] < counts[found])
			found = k;
	return found;
}

/*
 * Assign the streams evenly to the shares, and also the groups that future streams will fall into.
 */
static void
assign_streams(const List *streams, int nshares, RaDivision *division)
{
	int			counts[RA_MAX_WORKERS] = {0};
	bool		assigned[RA_STREAM_GROUPS] = {false};
	uint32		latest = 0;
	ListCell   *lc;

	memset(division, 0, sizeof(RaDivision));
	division->nshares = nshares;
	foreach(lc, streams)
	{
		int			g = RA_STREAM_GROUP(lfirst_int(lc));

		if (!assigned[g])
			division->share_of[g] = least_loaded(counts, nshares);
		assigned[g] = true;
		counts[division->share_of[g]]++;
		latest = lfirst_int(lc);
	}
	for (uint32 i = 1; i <= RA_STREAM_GROUPS; i++)
	{
		int			g = RA_STREAM_GROUP(latest + i);

		if (assigned[g])
			continue;
		division->share_of[g] = least_loaded(counts, nshares);
		counts[division->share_of[g]]++;
	}
}

/* Return the largest difference between two workers' numbers of streams */
static int
spread(const List *streams, const RaDivision *division)
{
	int			counts[RA_MAX_WORKERS] = {0};
	int			most = 0;
	ListCell   *lc;

	foreach(lc, streams)
		counts[division->share_of[RA_STREAM_GROUP(lfirst_int(lc))]]++;
	for (int k = 0; k < division->nshares; k++)
		most = Max(most, counts[k]);
	return most - counts[least_loaded(counts, division->nshares)];
}

/*
 * Store a new division of the streams, with a common position and a lane for each stream that
 * differs from it.
 */

static void
divide_anew(const Stored *stored, const RaDivision *division)
{
	MemoryContext cxt = CurrentMemoryContext;
	const RaXidSet *common = stored->low[0];
	RaXidSet   *low[RA_MAX_WORKERS];
	List	   *large = NIL;	/* of StoredLane: one for each large transaction */
	bool	   *pending;		/* for each large transaction and share: true if the share has
								 * unprocessed events of it */
	ListCell   *lc;
	ListCell   *other;

	/*
	 * Start all workers from the most advanced position.  A worker that has begun a large
	 * transaction is positioned beyond it; large transactions beyond the common position need no
	 * lane, since the workers will find them.
	 */
	for (int k = 1; k < stored->division.nshares; k++)
		if (stored->low[k]->xmax > common->xmax)
			common = stored->low[k];
	foreach(lc, stored->lanes)
	{
		StoredLane *lane = lfirst(lc);
		bool		known = lane->xid == 0 || lane->xid >= common->xmax;

		foreach(other, large)
			known = known || ((StoredLane *) lfirst(other))->xid == lane->xid;
		if (!known)
			large = lappend(large, lane);
	}

	execute("DELETE FROM risk_alert.queue_share", SPI_OK_DELETE);
	execute("DELETE FROM risk_alert.queue_lane", SPI_OK_DELETE);
	for (int k = 0; k < division->nshares; k++)
		low[k] = ra_xidset_copy(common, cxt);
	pending = palloc0(Max(list_length(large), 1) * RA_MAX_WORKERS * sizeof(bool));
	foreach(other, large)
	{
		uint64		xid = ((StoredLane *) lfirst(other))->xid;
		bool	   *of_share = pending + (Size) foreach_current_index(other) * RA_MAX_WORKERS;

		foreach(lc, stored->streams)
		{
			int			share = division->share_of[RA_STREAM_GROUP(lfirst_int(lc))];
			int64		through;
			int64		by_time;

			if (!is_pending(stored, lfirst_int(lc), xid, &through, &by_time))
				continue;
			of_share[share] = true;
			execute(psprintf("INSERT INTO risk_alert.queue_lane"
							 " (share, stream_id, xid, done_by_time, done_through)"
							 " VALUES (%d, %d, '" UINT64_FORMAT "', " INT64_FORMAT ", %s)",
							 share, lfirst_int(lc), xid, by_time,
							 through == PG_INT64_MIN ? "NULL" :
							 quote_literal_cstr(timestamptz_to_str(through))), SPI_OK_INSERT);
		}
		for (int k = 0; k < division->nshares; k++)
		{
			if (of_share[k])
				ra_xidset_exclude(low[k], xid, cxt);
			else
				ra_xidset_include(low[k], xid);
		}
	}

	foreach(lc, stored->streams)
	{
		int32		stream_id = lfirst_int(lc);
		int			share = division->share_of[RA_STREAM_GROUP(stream_id)];
		int			before = stored->division.share_of[RA_STREAM_GROUP(stream_id)];
		const StoredLane *held = held_lane(stored, stream_id);
		RaXidSet   *own = ra_xidset_copy(held != NULL ? held->low : stored->low[before], cxt);

		foreach(other, large)
		{
			uint64		xid = ((StoredLane *) lfirst(other))->xid;

			if (pending[foreach_current_index(other) * RA_MAX_WORKERS + share])
				ra_xidset_exclude(own, xid, cxt);
			else
				ra_xidset_include(own, xid);
		}
		if (held == NULL && ra_xidset_equal(own, low[share]))
			continue;
		execute(psprintf("INSERT INTO risk_alert.queue_lane (share, stream_id, low, denied)"
						 " VALUES (%d, %d, '%s', %s)", share, stream_id, ra_xidset_to_text(own),
						 held != NULL && held->denied != NULL ? quote_literal_cstr(held->denied) :
						 "NULL"), SPI_OK_INSERT);
	}

	elog(DEBUG1, "%d workers share the streams instead of %d; %d lanes, %d large transactions",
		 division->nshares, stored->division.nshares, list_length(stored->lanes),
		 list_length(large));
	execute(psprintf("UPDATE risk_alert.queue_position SET low = '%s'", ra_xidset_to_text(low[0])),
			SPI_OK_UPDATE);
	for (int k = 1; k < division->nshares; k++)
	{
		uint64		groups = 0;

		for (int g = 0; g < RA_STREAM_GROUPS; g++)
		{
			if (division->share_of[g] == k)
				groups |= UINT64CONST(1) << g;
		}
		execute(psprintf("INSERT INTO risk_alert.queue_share (share, streams, low)"
						 " VALUES (%d, '" INT64_FORMAT "', '%s')", k, (int64) groups,
						 ra_xidset_to_text(low[k])), SPI_OK_INSERT);
	}
}

static const StoredLane *
held_lane(const Stored *stored, int32 stream_id)
{
	ListCell   *lc;

	foreach(lc, stored->lanes)
	{
		const StoredLane *lane = lfirst(lc);

		if (lane->xid == 0 && lane->stream_id == stream_id)
			return lane;
	}
	return NULL;
}

/* Does the large transaction have unprocessed events of the stream? */
static bool
is_pending(const Stored *stored, int32 stream_id, uint64 xid, int64 *done_through,
		   int64 *done_by_time)
{
	int			share = stored->division.share_of[RA_STREAM_GROUP(stream_id)];
	const StoredLane *held = held_lane(stored, stream_id);
	bool		is_large = false;
	ListCell   *lc;

	*done_through = PG_INT64_MIN;
	*done_by_time = 0;
	foreach(lc, stored->lanes)
	{
		const StoredLane *lane = lfirst(lc);

		if (lane->share != share || lane->xid != xid)
			continue;
		is_large = true;
		if (lane->stream_id == stream_id)
		{
			*done_through = lane->done_through;
			*done_by_time = lane->done_by_time;
		}
		if (lane->stream_id == stream_id || lane->stream_id == 0)
			return true;
	}

	/*
	 * If the transaction has lanes but none for this stream, the stream has no unprocessed events
	 * in it.
	 */
	return !is_large && !ra_xidset_ended(held != NULL ? held->low : stored->low[share], xid);
}

static void
execute(const char *sql, int expected)
{
	int			result = SPI_execute(sql, false, 0);

	if (result != expected)
		elog(ERROR, "could not divide the queue: %s", SPI_result_code_string(result));
}
