/*
 * window_columns.c
 *	  Tells check_setup() which columns a covering index must have, and how large windows are.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "fmgr.h"
#include "funcapi.h"
#include "utils/array.h"
#include "utils/builtins.h"

#include "compat.h"
#include "features/load/covering.h"
#include "features/update/apply.h"
#include "rules/load/ruleset.h"

PG_FUNCTION_INFO_V1(ra_list_window_columns);

/* For estimates of memory */
#define ENTRY_BYTES		48		/* what the cache adds to a window */
#define SPARE_EVENTS	4		/* unused room of a small window */
#define MOST_EVENTS		50000	/* a window with buckets is about as large as this many */
#define VALUE_BYTES		24		/* a value of variable length */

static double window_bytes(const RaWindowSpec *spec, uint32 events);
static Datum make_attnum_array(int n, const AttrNumber *attnos);

/*
 * _window_columns(stream_id): a row for each kind of window of stored rows, and for each column
 * that it is built from
 */
Datum
ra_list_window_columns(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *rsinfo = (ReturnSetInfo *) fcinfo->resultinfo;
	RaRuleSet  *rs;

	InitMaterializedSRF(fcinfo, 0);
	rs = ra_ruleset_get(PG_GETARG_INT32(0), RA_COMPLETE);
	for (int i = 0; rs != NULL && i < rs->fs.nentities; i++)
	{
		const RaEntity *entity = &rs->fs.entities[i];
		Datum		values[7];
		bool		nulls[7] = {false};
		Bitmapset  *columns;

		if (!ra_entity_has_windows(entity) || entity->counts == RA_COUNTS_REFUSED)
			continue;
		values[0] = CStringGetTextDatum(ra_instance_label(entity));
		values[1] = make_attnum_array(entity->columns.n, entity->columns.attnos);
		nulls[1] = entity->columns.computed;
		values[3] = Float8GetDatum(-(double) ra_kept_from(entity, 0) / USECS_PER_SEC);
		values[4] = Int32GetDatum(entity->spec.earliest > 0 ? entity->spec.earliest : MOST_EVENTS);
		values[5] = Float8GetDatum(ENTRY_BYTES + window_bytes(&entity->spec, SPARE_EVENTS));
		values[6] = Float8GetDatum((window_bytes(&entity->spec, 2048) -
									window_bytes(&entity->spec, 1024)) / 1024);
		columns = ra_window_columns(&rs->fs, entity);
		for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0;)
		{
			values[2] = Int16GetDatum((int16) attno);
			tuplestore_putvalues(rsinfo->setResult, rsinfo->setDesc, values, nulls);
		}
	}
	return (Datum) 0;
}

/* Estimate the size of a window with room for some events */
static double
window_bytes(const RaWindowSpec *spec, uint32 events)
{
	uint64		bytes = 0;

	for (int m = 0; m < spec->nmeasures; m++)
		bytes += spec->measures[m].kind == RA_MEASURE_BYTES ? (uint64) VALUE_BYTES * events : 0;
	return (double) ra_window_size(spec, NULL, events, bytes);
}

/* Make a value of type int2[] */
static Datum
make_attnum_array(int n, const AttrNumber *attnos)
{
	Datum	   *elements = palloc(n * sizeof(Datum));

	for (int i = 0; i < n; i++)
		elements[i] = Int16GetDatum(attnos[i]);
	return PointerGetDatum(construct_array(elements, n, INT2OID, sizeof(int16), true,
										   TYPALIGN_SHORT));
}
