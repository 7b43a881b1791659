/*
 * sources.c
 *	  Tells a backtest which rows of other streams had arrived before an event.
 *
 * Arrival numbers come from the order of commits, so those of different streams can be compared.
 * The arrival number of a row that was updated or rewritten is lost, so such a row is visible from
 * its event time on.
 */
#include "postgres.h"

#include "catalog/pg_authid.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "utils/lsyscache.h"

#include "backtest/order/timeline.h"
#include "backtest/replay/sources.h"
#include "base/guc.h"
#include "features/eval/identity.h"
#include "features/load/table_rows.h"
#include "features/overlay/xact_cache.h"
#include "rules/load/catalog/version.h"
#include "rules/text/scanner.h"

typedef struct Source
{
	const RaFeatureSet *fs;
	RaArrivals *arrivals;		/* the order of arrival of the source's rows; NULL if it is ignored */
	bool		written_again;	/* true if a row that was read has been written again since it arrived */
} Source;

static uint64 arrival_of(RaSourceWindows *windows, const RaFeatureSet *fs, const RaTableRows *rows);
static bool has_lost_rows(const RaFeatureSet *fs, int64 from, int64 to);
static void report_label(const RaFeatureSet *fs);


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
	windows->replays = true;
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

RaArrivals *
ra_source_arrivals(const RaSourceWindows *windows, const RaFeatureSet *fs)
{
	ListCell   *lc;

	foreach(lc, (List *) windows->arg)
	{
		if (((Source *) lfirst(lc))->fs == fs)
			return ((Source *) lfirst(lc))->arrivals;
	}
	return NULL;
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

void
ra_sources_report(const RaSourceWindows *windows, const RaFeatureSet *fs, const bool *needed,
				  int64 from, int64 to)
{
	ListCell   *lc;

	foreach(lc, (List *) windows->arg)
	{
		const Source *source = lfirst(lc);
		bool		is_read = false;

		for (int f = 0; f < fs->nfeatures; f++)
			is_read |= needed[f] &&
				fs->entities[fs->lookups[fs->features[f].lookup].entity].source == source->fs;
		if (!is_read)
			continue;
		report_label(source->fs);
		if (source->fs->confirmed ||
			(!source->written_again && !has_lost_rows(source->fs, from, to)))
			continue;
		ereport(WARNING,
				(errmsg("rows of stream \"%s\" have been updated, rewritten or deleted",
						source->fs->name),
				 errdetail("Features over that stream see its present rows, and count a changed row "
						   "from its event time on.")));
	}
}

/* Were any of the source's rows deleted that an event in this period would have had in its window? */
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

/*
 * Warn if a feature reads the label of a source stream before it would have been known.  A backtest hides only the
 * label of the stream being tested.
 */
static void
report_label(const RaFeatureSet *fs)
{
	Bitmapset  *columns = NULL;
	RaIdentity	caller;
	char	   *label;
	double		delay;			/* in microseconds */
	bool		isnull;
	ListCell   *lc;

	ra_become(BOOTSTRAP_SUPERUSERID, &caller);
	(void) ra_settings_enter();		/* safe search_path, until ra_unbecome() */
	if (SPI_execute_with_args("SELECT label,"
							  " GREATEST(pg_catalog.date_part('epoch', label_delay) * 1e6, 1)"
							  " FROM risk_alert.stream_option"
							  " WHERE stream_id = $1 AND label IS NOT NULL",
							  1, (Oid[]) {INT4OID}, (Datum[]) {Int32GetDatum(fs->stream_id)},
							  NULL, true, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not read the label of stream \"%s\"", fs->name);
	ra_unbecome(&caller);
	if (SPI_processed == 0)
		return;
	label = SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1);
	delay = DatumGetFloat8(SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 2, &isnull));
	foreach(lc, ra_scan_terms(label))
	{
		const RaTerm *term = lfirst(lc);
		AttrNumber	attno = term->kind == RA_TERM_COLUMN ? get_attnum(fs->relid, term->name) : 0;

		columns = attno > 0 ? bms_add_member(columns, attno) : columns;
	}
	for (const RaFeature *feature = fs->features; feature < fs->features + fs->nfeatures; feature++)
	{
		const RaEntity *entity = &fs->entities[fs->lookups[feature->lookup].entity];
		const RaMeasure *measure = &entity->measures[feature->measure];
		Bitmapset  *read = bms_union(measure->columns, measure->packs);

		if (feature->since >= 0)
			read = bms_add_members(read, entity->measures[feature->since].columns);
		if ((double) entity->delay < delay && bms_overlap(read, columns))
			ereport(WARNING,
					(errmsg("feature \"%s\" reads the label of stream \"%s\" before it is known",
							feature->name, fs->name),
					 errdetail("A backtest does not hide the label of a source, so its results "
							   "may be far too good."),
					 errhint("Give the feature a delay that is as long as that stream's "
							 "label_delay.")));
	}
}
