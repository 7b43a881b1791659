/*
 * window_columns.c
 *	  Tells check_setup() which columns a covering index must have.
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

static Datum make_attnum_array(int n, const AttrNumber *attnos);

/*
 * _window_columns(stream_id): a row for each kind of window that is read by an index, and for each
 * column that it is built from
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
		Datum		values[3];
		bool		nulls[3] = {false};
		Bitmapset  *columns;

		if (!entity->has_index || entity->columns.computed || !ra_entity_has_windows(entity) ||
			entity->counts == RA_COUNTS_REFUSED)
			continue;
		values[0] = CStringGetTextDatum(ra_instance_label(entity));
		values[1] = make_attnum_array(entity->columns.n, entity->columns.attnos);
		columns = ra_window_columns(&rs->fs, entity);
		for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0;)
		{
			values[2] = Int16GetDatum((int16) attno);
			tuplestore_putvalues(rsinfo->setResult, rsinfo->setDesc, values, nulls);
		}
	}
	return (Datum) 0;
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
