/*
 * stored_event.c
 *	  Finds a stored event by the key recorded in an alert.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/pg_type.h"
#include "funcapi.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/snapmgr.h"
#include "utils/typcache.h"

#include "base/compat.h"
#include "features/eval/identity.h"
#include "features/load/rebuild.h"
#include "features/load/table_rows.h"
#include "rules/api/stored_event.h"
#include "rules/load/catalog/version.h"


bool
ra_stored_event(RaFeatureSet *fs, char *key, RaRow *row)
{
	TupleDesc	desc = CreateTemplateTupleDesc(fs->key.n);
	Datum	   *values = palloc(fs->key.n * sizeof(Datum));
	bool	   *nulls = palloc0(fs->key.n * sizeof(bool));
	Oid			input;
	Oid			param;

	for (int k = 0; k < fs->key.n; k++)
		TupleDescInitEntry(desc, (AttrNumber) (k + 1), fs->key.names[k], fs->key.types[k], -1, 0);
	ra_finish_desc(desc);
	if (fs->key.n == 1)
	{
		getTypeInputInfo(fs->key.types[0], &input, &param);
		values[0] = OidInputFunctionCall(input, key, param, -1);
	}
	else
	{
		HeapTupleHeader header;
		HeapTupleData tuple;

		desc = BlessTupleDesc(desc);
		header = DatumGetHeapTupleHeader(OidInputFunctionCall(F_RECORD_IN, key, RECORDOID,
															  desc->tdtypmod));
		tuple.t_len = HeapTupleHeaderGetDatumLength(header);
		tuple.t_data = header;
		heap_deform_tuple(&tuple, desc, values, nulls);
	}

	row->values = palloc0(fs->ncaptured * sizeof(Datum));
	row->nulls = palloc(fs->ncaptured * sizeof(bool));
	memset(row->nulls, true, fs->ncaptured * sizeof(bool));
	for (int c = 0; c < fs->ncaptured; c++)
	{
		for (int k = 0; k < fs->key.n; k++)
		{
			if (fs->key.attnos[k] != fs->captured[c])
				continue;
			row->values[c] = values[k];
			row->nulls[c] = nulls[k];
		}
	}
	return ra_reread_row(fs, row, GetActiveSnapshot());
}
