/*
 * read_rows.c
 *	  Runs another node's query of a watched table; see gather.c.
 *
 * The caller gains no privilege.  The function exists to apply the fixed settings, to cache the plans of queries
 * over many shards, and to prevent the table owner's code from running as a superuser.
 */
#include "postgres.h"

#include "catalog/pg_class.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/tuplestore.h"

#include "base/arguments.h"
#include "base/compat.h"
#include "base/kept_plan.h"
#include "features/define/owner.h"
#include "features/load/partitions.h"
#include "features/load/table_rows.h"
#include "scale/transport/message.h"

/* Number of rows fetched at a time */
#define PORTION 1000

PG_FUNCTION_INFO_V1(ra_read_rows);

static SPIPlanPtr find_plan(const char *sql, int nargs, Oid *types, Oid relid);
static void return_rows(Portal portal, ReturnSetInfo *result);

static inline void
set_option(const char *name, const char *value)
{
	(void) set_config_option(name, value, PGC_USERSET, PGC_S_SESSION, GUC_ACTION_SAVE, true, 0,
							 false);
}

/* _read_rows(query, relation, types, args, by_index, lock_timeout): all columns as text */
Datum
ra_read_rows(PG_FUNCTION_ARGS)
{
	char	   *sql = text_to_cstring(PG_GETARG_TEXT_PP(0));
	Oid			relid = PG_GETARG_OID(1);
	bool		by_index = PG_GETARG_BOOL(4);
	int			nargs;
	int			ntypes;
	char	  **type_names = ra_texts(PG_GETARG_ARRAYTYPE_P(2), "types", &ntypes);
	char	  **texts = ra_texts(PG_GETARG_ARRAYTYPE_P(3), "args", &nargs);
	Oid		   *types = palloc(nargs * sizeof(Oid));
	Datum	   *args = palloc(nargs * sizeof(Datum));
	int			level;
	RaIdentity	caller;

	if (ntypes != nargs || get_rel_name(relid) == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("the query needs a table, and a type for each argument")));
	InitMaterializedSRF(fcinfo, 0);
	level = ra_settings_enter();
	if (superuser() || GetUserId() == ra_owner_of(relid))
		ra_owner_become(ra_owner_of(relid), &caller);
	else
		ra_become(GetUserId(), &caller);

	/* ra_unbecome() restores these settings */
	set_option("row_security", "off");
	set_option("jit", "off");
	set_option("lock_timeout", psprintf("%d", PG_GETARG_INT32(5)));
	if (by_index)
		(void) ra_plan_settings(true);

	for (int i = 0; i < nargs; i++)
	{
		RaCodec		codec;
		bool		isnull;

		types[i] = DatumGetObjectId(DirectFunctionCall1(regtypein, CStringGetDatum(type_names[i])));
		ra_codec_init(&codec, types[i]);
		args[i] = ra_codec_read(&codec, texts[i], &isnull);
	}
	SPI_connect();
	return_rows(by_index ?
				SPI_cursor_open(NULL, find_plan(sql, nargs, types, relid), args, NULL, true) :
				SPI_cursor_open_with_args(NULL, sql, nargs, types, args, NULL, true,
										  CURSOR_OPT_NO_SCROLL),
				(ReturnSetInfo *) fcinfo->resultinfo);
	SPI_finish();
	ra_unbecome(&caller);
	ra_settings_leave(level);
	PG_RETURN_NULL();
}

/* Return the kept plan of a query of a table */
static SPIPlanPtr
find_plan(const char *sql, int nargs, Oid *types, Oid relid)
{
	return ra_plan_of_text(sql, nargs, types,
						   ra_partitions_plan(&(RaFeatureSet) {.relid = relid}, PG_INT64_MIN,
											  false).options);
}

/* Put the portal's rows into the function's result, and close the portal */
static void
return_rows(Portal portal, ReturnSetInfo *result)
{
	int			n = portal->tupDesc->natts;
	RaCodec    *codecs = palloc(n * sizeof(RaCodec));
	Datum	   *values = palloc(n * sizeof(Datum));
	bool	   *nulls = palloc(n * sizeof(bool));
	MemoryContext cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert rows",
											  ALLOCSET_DEFAULT_SIZES);

	for (int c = 0; c < Max(n, result->setDesc->natts); c++)
	{
		if (result->setDesc->natts != n || TupleDescAttr(result->setDesc, c)->atttypid != TEXTOID)
			ereport(ERROR,
					(errcode(ERRCODE_DATATYPE_MISMATCH),
					 errmsg("the call must name %d columns of type text", n)));
		ra_codec_init(&codecs[c], TupleDescAttr(portal->tupDesc, c)->atttypid);
	}
	for (uint64 fetched = PORTION; fetched == PORTION; MemoryContextReset(cxt))
	{
		SPITupleTable *table;
		MemoryContext caller;

		SPI_cursor_fetch(portal, true, PORTION);
		table = SPI_tuptable;
		caller = MemoryContextSwitchTo(cxt);
		for (fetched = 0; fetched < table->numvals; fetched++)
		{
			heap_deform_tuple(table->vals[fetched], table->tupdesc, values, nulls);
			for (int c = 0; c < n; c++)
			{
				if (!nulls[c])
					values[c] = CStringGetTextDatum(ra_codec_write(&codecs[c], values[c], false));
			}
			tuplestore_putvalues(result->setResult, result->setDesc, values, nulls);
		}
		MemoryContextSwitchTo(caller);
		SPI_freetuptable(table);
	}
	SPI_cursor_close(portal);
}
