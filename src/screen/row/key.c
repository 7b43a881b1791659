/*
 * key.c
 *	  Formats the key of a row as alerts show it.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "funcapi.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"

#include "base/compat.h"
#include "features/eval/identity.h"
#include "rules/score/lifecycle.h"
#include "screen/row/key.h"

char *
ra_stored_key(const RaStreamRow *stream, TupleTableSlot *row)
{
	TupleDesc	desc = CreateTemplateTupleDesc(list_length(stream->key));
	Datum	   *values = palloc0(desc->natts * sizeof(Datum));
	bool	   *nulls = palloc(desc->natts * sizeof(bool));

	for (int k = 0; k < desc->natts; k++)
	{
		int			attno = SPI_fnumber(row->tts_tupleDescriptor, list_nth(stream->key, k));

		TupleDescInitEntry(desc, (AttrNumber) (k + 1), "key", attno <= 0 ? TEXTOID :
						   getBaseType(SPI_gettypeid(row->tts_tupleDescriptor, attno)), -1, 0);
		nulls[k] = attno <= 0;
		if (attno > 0)
			values[k] = slot_getattr(row, attno, &nulls[k]);
	}
	ra_finish_desc(desc);
	return ra_format_key(BlessTupleDesc(desc), values, nulls);
}

char *
ra_format_key(TupleDesc desc, Datum *values, bool *nulls)
{
	Oid			type = TupleDescAttr(desc, 0)->atttypid;
	int			level = desc->natts == 1 && ra_is_plain_type(type) ? -1 : ra_settings_enter();
	char	   *text = "";
	Oid			output;
	bool		varlena;

	getTypeOutputInfo(type, &output, &varlena);
	if (desc->natts > 1)
		text = OidOutputFunctionCall(F_RECORD_OUT,
									 HeapTupleGetDatum(heap_form_tuple(desc, values, nulls)));
	else if (!nulls[0])
		text = OidOutputFunctionCall(output, values[0]);
	ra_settings_leave(level);
	return text;
}
