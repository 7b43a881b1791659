/*
 * sources.c
 *	  Tells a backtest which rows of other streams had arrived before an event.
 *
 * Arrival numbers come from the order of commits, so those of different streams can be compared.  A
 * row that was written again has lost its number, and counts from its event time on.
 */
#include "postgres.h"

#include "catalog/pg_authid.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"

#include "backtest/sources.h"
#include "backtest/order/timeline.h"
#include "features/eval/identity.h"
#include "features/load/table_rows.h"
#include "features/overlay/xact_cache.h"
#include "guc.h"
#include "rules/load/version.h"

typedef struct Source
{
	const RaFeatureSet *fs;
	RaArrivals *arrivals;		/* NULL if arrival order is ignored */
	bool		written_again;	/* a row that was read is not as it arrived */
} Source;

static uint64 arrival_of(RaSourceWindows *windows, const RaFeatureSet *fs, const RaTableRows *rows);
static bool has_lost_rows(const RaFeatureSet *fs, int64 from, int64 to);


RaSourceWindows *
ra_sources_begin(const RaFeatureSet *fs)
{
	RaSourceWindows *windows = ra_source_windows();
	List	   *sources = NIL;
	ListCell   *lc;

	foreach(lc, fs->sources)
	{
		Source	   *source = palloc0(sizeof(Source));

		source->fs = lfirst(lc);
		ra_check_row_security(source->fs->relid);
		if (ra_uses_arrivals(fs))
		{
			RaStreamStart start = ra_stream_start(source->fs->stream_id);

			source->arrivals = ra_arrivals(source->fs->stream_id, source->fs->relid,
										   start.restored ? PG_UINT64_MAX : start.xid);
		}
		sources = lappend(sources, source);
	}
	windows->arrival_of = ra_uses_arrivals(fs) ? arrival_of : NULL;
	windows->arg = sources;
	return windows;
}

static uint64
arrival_of(RaSourceWindows *windows, const RaFeatureSet *fs, const RaTableRows *rows)
{
	ListCell   *lc;

	foreach(lc, (List *) windows->arg)
	{
		Source	   *source = lfirst(lc);
		RaRowVersion version = ra_table_rows_version(rows);
		RaArrival	arrival;
		RaInserter	inserter;
		RaArrivalKind kind;

		if (source->fs != fs)
			continue;
		kind = ra_arrival_of(source->arrivals, version.table, &version.ctid, version.xmin, &arrival,
							 &inserter);
		source->written_again |= kind >= RA_ARRIVAL_UPDATED;
		return ra_arrival_is_certain(kind) ? arrival.number : 0;
	}
	return 0;
}

List *
ra_sources_changed(const RaSourceWindows *windows)
{
	List	   *stream_ids = NIL;
	ListCell   *lc;

	foreach(lc, (List *) windows->arg)
	{
		if (((Source *) lfirst(lc))->written_again)
			stream_ids = lappend_int(stream_ids, ((Source *) lfirst(lc))->fs->stream_id);
	}
	return stream_ids;
}

void
ra_sources_note_changed(RaSourceWindows *windows, const List *stream_ids)
{
	ListCell   *lc;

	foreach(lc, (List *) windows->arg)
	{
		Source	   *source = lfirst(lc);

		source->written_again |= list_member_int(stream_ids, source->fs->stream_id);
	}
}

bool
ra_sources_report(const RaSourceWindows *windows, int64 from, int64 to)
{
	bool		warned = false;
	ListCell   *lc;

	foreach(lc, (List *) windows->arg)
	{
		const Source *source = lfirst(lc);

		if (!source->written_again && !has_lost_rows(source->fs, from, to))
			continue;
		ereport(WARNING,
				(errmsg("rows of stream \"%s\" have been updated, rewritten or deleted",
						source->fs->name),
				 errdetail("Features over that stream see its present rows, and count a changed row "
						   "from its event time on.")));
		warned = true;
	}
	return warned;
}

/* Were rows deleted that lay in a window of an event in this period? */
static bool
has_lost_rows(const RaFeatureSet *fs, int64 from, int64 to)
{
	Oid			types[3] = {INT4OID, TIMESTAMPTZOID, TIMESTAMPTZOID};
	int64		first = from;
	RaIdentity	caller;

	for (int i = 0; i < fs->nentities; i++)
		first = Min(first, ra_time_before(from, fs->entities[i].max_span));
	ra_become(BOOTSTRAP_SUPERUSERID, &caller);
	if (SPI_execute_with_args("SELECT FROM risk_alert.row_change WHERE stream_id = $1"
							  " AND kind IN ('D', 'P') AND last_day >= $2::date AND first_day <= $3",
							  3, types, (Datum[]) {Int32GetDatum(fs->stream_id),
							  TimestampTzGetDatum(first < MIN_TIMESTAMP ? DT_NOBEGIN : first),
							  TimestampTzGetDatum(to)}, NULL, true, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not read the changes of stream \"%s\"", fs->name);
	ra_unbecome(&caller);
	return SPI_processed > 0;
}
