/*
 * lane.c
 *	  The worker's positions in the queue: overall, for streams that are held up, and within large
 *	  transactions.
 *
 * The main lane is stored in risk_alert.queue_position for the first worker, and in queue_share for
 * the others.  Side lanes are stored in queue_lane.  The main lane's position holds for all
 * streams, except that a stream with a held lane is processed only as far as that lane says.  The
 * main lane treats a large transaction as still running until the last of that transaction's lanes
 * is done.  If a stream has no lane left for the transaction, all of its events from that
 * transaction have been processed.
 *
 * We remember the TID of the main lane's row and update the row by TID, because an old snapshot can
 * keep a million versions of it alive.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/pg_database.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "storage/itemptr.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "base/kept_plan.h"
#include "runtime/shmem.h"
#include "worker/queue/lane.h"
#include "worker/queue/tick.h"
#include "worker/state/update_at.h"

RaLane	   *ra_main_lane;
List	   *ra_side_lanes = NIL;

static MemoryContext lanes_cxt;
static ItemPointerData place;	/* TID of the main lane's row */
static ItemPointerData new_place;	/* its TID once the current transaction has committed */
static int	nstored;			/* number of our rows in queue_lane */
static int	nstoring;
static bool side_lanes_changed; /* true if a side lane has changed since they were stored */

static RaLane *make_lane(RaLaneKind kind);
static RaXidSet *begin_copy(void);

void
ra_lanes_load(MemoryContext cxt)
{
	SPITupleTable *rows;
	bool		isnull;
	Datum		d;
	char	   *text;

	lanes_cxt = AllocSetContextCreate(cxt, "risk_alert lanes", ALLOCSET_SMALL_SIZES);
	ra_side_lanes = NIL;
	ra_main_lane = make_lane(RA_LANE_MAIN);
	nstored = 0;
	ItemPointerSetInvalid(&place);

	PushActiveSnapshot(GetTransactionSnapshot());
	SPI_connect();
	if (SPI_execute(ra_my_share == 0 ?
					"SELECT database, low::text FROM risk_alert.queue_position" :
					psprintf("SELECT p.database, s.low::text"
							 " FROM risk_alert.queue_position p, risk_alert.queue_share s"
							 " WHERE s.share = %d", ra_my_share),
					true, 1) != SPI_OK_SELECT || SPI_processed != 1)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("table risk_alert.queue_position has no row"),
				 errhint("Create the extension anew.")));
	rows = SPI_tuptable;
	d = SPI_getbinval(rows->vals[0], rows->tupdesc, 1, &isnull);
	if (DatumGetObjectId(d) == MyDatabaseId)
	{
		ra_main_lane->low = ra_xidset_from_text(SPI_getvalue(rows->vals[0], rows->tupdesc, 2),
												lanes_cxt);
		if (SPI_execute(psprintf("SELECT stream_id, xid::text::int8, low::text, done_through,"
								 " denied, done_by_time FROM risk_alert.queue_lane WHERE share = %d"
								 " ORDER BY done_through NULLS LAST, xid", ra_my_share),
						true, 0) != SPI_OK_SELECT)
			elog(ERROR, "could not read table risk_alert.queue_lane");
		rows = SPI_tuptable;
		for (uint64 i = 0; i < SPI_processed; i++)
		{
			HeapTuple	row = rows->vals[i];
			int32		stream_id = DatumGetInt32(SPI_getbinval(row, rows->tupdesc, 1, &isnull));
			int64		xid = DatumGetInt64(SPI_getbinval(row, rows->tupdesc, 2, &isnull));
			RaLane	   *lane;

			if (isnull)
			{
				lane = ra_lane_hold(stream_id);
				lane->low = ra_xidset_from_text(SPI_getvalue(row, rows->tupdesc, 3), lanes_cxt);
				text = SPI_getvalue(row, rows->tupdesc, 5);
				lane->denied = text != NULL;
				if (lane->denied)
					(void) ra_lane_explain(lane, text, "");
			}
			else
			{
				lane = ra_lane_large(stream_id, xid);
				d = SPI_getbinval(rows->vals[i], rows->tupdesc, 4, &isnull);
				if (!isnull)
					lane->done_through = DatumGetTimestampTz(d);
				lane->done_by_time = DatumGetInt64(SPI_getbinval(row, rows->tupdesc, 6, &isnull));
			}
			nstored++;
		}
		SPI_finish();
	}
	else
	{
		/*
		 * The database was copied from a template.  The copied events belong to the original
		 * database, so start from a position after them.
		 */
		SPI_finish();
		ereport(LOG,
				(errmsg("risk_alert: database is a copy of another one, whose events are left to "
						"that")));
		ra_main_lane->low = begin_copy();
		nstored = 1;
		ra_lanes_store(ra_main_lane, ra_main_lane->low, false);
	}
	PopActiveSnapshot();
}

/*
 * Return the starting position of a copied database: all transactions before the one that created
 * it.  That ID is the xmin of its row in pg_database, unless the row has been updated since.
 */
static RaXidSet *
begin_copy(void)
{
	Relation	rel = table_open(DatabaseRelationId, AccessShareLock);
	SysScanDesc scan;
	ScanKeyData key;
	HeapTuple	tuple;
	uint64		xid;

	ScanKeyInit(&key, Anum_pg_database_oid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(MyDatabaseId));
	scan = systable_beginscan(rel, DatabaseOidIndexId, true, NULL, 1, &key);
	tuple = systable_getnext(scan);
	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "could not find database %u", MyDatabaseId);
	xid = ra_widen_xid(HeapTupleHeaderGetRawXmin(tuple->t_data));
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return ra_xidset_before(xid, lanes_cxt);
}

void
ra_lanes_store(const RaLane *lane, const RaXidSet *low, bool gone)
{
	static SPIPlanPtr by_place = NULL;
	static SPIPlanPtr update = NULL;
	static SPIPlanPtr clear = NULL;
	static SPIPlanPtr insert = NULL;
	Oid			types[3] = {OIDOID, TEXTOID, TIDOID};
	const char *sql = ra_my_share == 0 ?
		"UPDATE risk_alert.queue_position SET database = $1, low = $2::pg_snapshot WHERE true" :
		psprintf("UPDATE risk_alert.queue_share SET low = $2::pg_snapshot WHERE share = %d",
				 ra_my_share);
	RaXidSet   *reached = ra_xidset_copy(lane->kind == RA_LANE_MAIN ? low : ra_main_lane->low,
										 CurrentMemoryContext);
	Datum		values[3];
	bool		found = false;
	ListCell   *lc;

	if (gone && lane->kind == RA_LANE_LARGE && ra_lane_is_last(lane))
		ra_xidset_include(reached, lane->xid);
	values[0] = ObjectIdGetDatum(MyDatabaseId);
	values[1] = CStringGetTextDatum(ra_xidset_to_text(reached));
	values[2] = PointerGetDatum(&place);

	SPI_connect();
	new_place = place;
	if (ItemPointerIsValid(&place))
		found = ra_update_at(&new_place,
							 ra_kept_plan(&by_place,
										  psprintf("%s AND ctid = $3 RETURNING ctid", sql),
										  3, types), values, NULL);

	/*
	 * The row is not at the remembered TID, perhaps after VACUUM FULL, so update it without the
	 * TID.
	 */
	if (!found && !ra_update_at(&new_place,
								ra_kept_plan(&update, psprintf("%s RETURNING ctid", sql), 2, types),
								values, NULL))
		elog(ERROR, "could not store the queue position");

	/* the side lanes rarely change when the main lane advances, so rewrite them only if one has */
	nstoring = nstored;
	if (lane->kind == RA_LANE_MAIN && !side_lanes_changed)
	{
		SPI_finish();
		return;
	}
	side_lanes_changed = true;
	if (nstored > 0 &&
		SPI_execute_plan(ra_kept_plan(&clear, psprintf("DELETE FROM risk_alert.queue_lane"
													   " WHERE share = %d", ra_my_share), 0, NULL),
						 NULL, NULL, false, 0) != SPI_OK_DELETE)
		elog(ERROR, "could not store the lanes of the queue");
	nstoring = 0;
	foreach(lc, ra_side_lanes)
	{
		Oid			lane_types[] = {INT4OID, INT8OID, TEXTOID, TIMESTAMPTZOID, TEXTOID, INT8OID,
		TIMESTAMPTZOID, TEXTOID, TEXTOID};
		RaLane	   *side = lfirst(lc);
		Datum		lane_values[lengthof(lane_types)];
		char		lane_nulls[] = "    n nnn";

		if (side == lane && gone)
			continue;
		lane_values[0] = Int32GetDatum(side->stream_id);
		lane_values[5] = Int64GetDatum(side == lane ? ra_tick_by_time(side) : side->done_by_time);
		if (side->waiting_since != 0)
		{
			lane_values[6] = TimestampTzGetDatum(side->waiting_since);
			lane_values[7] = CStringGetTextDatum(side->reason);
			lane_values[8] = CStringGetTextDatum(side->plain);
			memset(lane_nulls + 6, ' ', 3);
		}
		if (side->kind == RA_LANE_HELD)
		{
			RaXidSet   *done = ra_xidset_copy(side == lane ? low : side->low, CurrentMemoryContext);

			/*
			 * The large transaction is finished for all streams, so mark it as processed in this
			 * held lane too.
			 */
			if (gone && lane->kind == RA_LANE_LARGE && ra_lane_is_last(lane))
				ra_xidset_include(done, lane->xid);
			lane_values[2] = CStringGetTextDatum(ra_xidset_to_text(done));
			lane_nulls[1] = lane_nulls[3] = 'n';
			if (side->denied)
			{
				lane_values[4] = CStringGetTextDatum(side->reason);
				lane_nulls[4] = ' ';
			}
		}
		else
		{
			lane_values[1] = Int64GetDatum((int64) side->xid);
			lane_values[3] = TimestampTzGetDatum(side == lane ? ra_tick_through(side) :
												 side->done_through);
			lane_nulls[2] = 'n';
			if (DatumGetTimestampTz(lane_values[3]) == PG_INT64_MIN)
				lane_nulls[3] = 'n';
		}
		if (SPI_execute_plan(ra_kept_plan(&insert,
										  psprintf("INSERT INTO risk_alert.queue_lane"
												   " (stream_id, xid, low, done_through, denied,"
												   " done_by_time, waiting_since, reason,"
												   " reason_plain, share) VALUES ($1,"
												   " $2::text::xid8, $3::pg_snapshot, $4, $5, $6,"
												   " $7, $8, $9, %d)", ra_my_share),
										  lengthof(lane_types), lane_types),
							 lane_values, lane_nulls, false, 0) != SPI_OK_INSERT)
			elog(ERROR, "could not store a lane of the queue");
		nstoring++;
	}
	SPI_finish();
}

void
ra_lanes_stored(void)
{
	place = new_place;
	nstored = nstoring;
	side_lanes_changed = false;
}

static RaLane *
make_lane(RaLaneKind kind)
{
	RaLane	   *lane = MemoryContextAllocZero(lanes_cxt, sizeof(RaLane));

	side_lanes_changed = true;
	lane->kind = kind;
	lane->done_through = PG_INT64_MIN;
	lane->tick.cxt = AllocSetContextCreate(lanes_cxt, "risk_alert tick", ALLOCSET_DEFAULT_SIZES);
	return lane;
}

void
ra_lanes_moved(void)
{
	side_lanes_changed = true;
}

void
ra_lane_turn(RaLane *lane)
{
	MemoryContext old = MemoryContextSwitchTo(lanes_cxt);

	ra_side_lanes = lappend(list_delete_ptr(ra_side_lanes, lane), lane);
	MemoryContextSwitchTo(old);
}

bool
ra_lane_explain(RaLane *lane, const char *reason, const char *plain)
{
	if (lane->waiting_since == 0)
		lane->waiting_since = GetCurrentTimestamp();
	else if (strcmp(lane->reason, reason) == 0)
		return false;
	side_lanes_changed = true;
	strlcpy(lane->plain, plain, sizeof(lane->plain));
	if (lane->reason)
		pfree(lane->reason);
	lane->reason = MemoryContextStrdup(lanes_cxt, reason);
	return true;
}

RaLane *
ra_lane_hold(int32 stream_id)
{
	RaLane	   *lane = ra_lane_of(stream_id);
	MemoryContext old;

	if (lane == NULL)
	{
		lane = make_lane(RA_LANE_HELD);
		lane->stream_id = stream_id;
		if (ra_main_lane->low)
			lane->low = ra_xidset_copy(ra_main_lane->low, lanes_cxt);
		old = MemoryContextSwitchTo(lanes_cxt);
		ra_side_lanes = lappend(ra_side_lanes, lane);
		MemoryContextSwitchTo(old);
	}
	return lane;
}

RaLane *
ra_lane_large(int32 stream_id, uint64 xid)
{
	RaLane	   *lane = make_lane(RA_LANE_LARGE);
	MemoryContext old = MemoryContextSwitchTo(lanes_cxt);

	lane->stream_id = stream_id;
	lane->xid = xid;
	ra_side_lanes = lappend(ra_side_lanes, lane);
	MemoryContextSwitchTo(old);
	return lane;
}

RaLane *
ra_lane_of(int32 stream_id)
{
	ListCell   *lc;

	foreach(lc, ra_side_lanes)
	{
		RaLane	   *lane = lfirst(lc);

		if (lane->stream_id == stream_id && lane->kind == RA_LANE_HELD)
			return lane;
	}
	return NULL;
}

void
ra_lane_remove(RaLane *lane)
{
	side_lanes_changed = true;
	ra_side_lanes = list_delete_ptr(ra_side_lanes, lane);
	if (lane->effects)
		ra_net_effects_end(lane->effects);
	MemoryContextDelete(lane->tick.cxt);
	if (lane->low)
	{
		if (lane->low->running)
			pfree(lane->low->running);
		pfree(lane->low);
	}
	if (lane->reason)
		pfree(lane->reason);
	pfree(lane);
}

/*
 * Return the lane of the stream's current or next large transaction, or NULL. They are processed
 * one at a time: first the one that was begun, then the one with the lowest ID. A transaction that
 * the main lane has not reached must wait, because the main lane could not record it as processed.
 */
RaLane *
ra_lane_active(int32 stream_id)
{
	RaLane	   *next = NULL;
	ListCell   *lc;

	foreach(lc, ra_side_lanes)
	{
		RaLane	   *lane = lfirst(lc);

		if (lane->kind != RA_LANE_LARGE || lane->stream_id != stream_id ||
			lane->xid >= ra_main_lane->low->xmax)
			continue;
		if (ra_lane_begun(lane) || lane->tick.state == RA_TICK_OPEN)
			return lane;
		if (next == NULL || lane->xid < next->xid)
			next = lane;
	}
	return next;
}

bool
ra_lane_interrupted(const RaLane *lane)
{
	return ra_lane_begun(lane) && lane->tick.state != RA_TICK_OPEN;
}

bool
ra_lane_has(uint64 xid, int32 stream_id)
{
	ListCell   *lc;

	foreach(lc, ra_side_lanes)
	{
		const RaLane *lane = lfirst(lc);

		if (lane->xid == xid && (lane->stream_id == stream_id || lane->stream_id == 0))
			return true;
	}
	return false;
}

bool
ra_lane_is_last(const RaLane *lane)
{
	ListCell   *lc;

	foreach(lc, ra_side_lanes)
	{
		const RaLane *other = lfirst(lc);

		if (other != lane && other->xid == lane->xid)
			return false;
	}
	return true;
}
