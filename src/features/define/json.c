/*
 * json.c
 *	  Conversion of rows and values to and from jsonb.
 *
 * Alerts and refused_event store rows as jsonb, because the table's columns may have changed by the
 * time the rows are read.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/datetime.h"
#include "utils/fmgrprotos.h"
#include "utils/json.h"
#include "utils/lsyscache.h"
#include "utils/numeric.h"

#include "base/compat.h"
#include "features/define/currency.h"
#include "features/define/json.h"
#include "features/define/owner.h"
#include "features/eval/identity.h"

/* Arguments and progress of read_rows() */
typedef struct Reading
{
	const RaFeatureSet *fs;
	int			n;
	Jsonb	   *const *jsons;
	RaRow	   *const *rows;
	FmgrInfo   *input;			/* by column, the input function; "params" and "typmods" are its arguments */
	Oid		   *params;
	int32	   *typmods;
	int			row;
	int			column;			/* index in fs->captured of the column that is being read */
} Reading;

static void read_rows(void *arg);
static void read_value(Reading *reading);
static char *value_text(const JsonbValue *value);

void
ra_clip(StringInfo buf, const char *text, int max)
{
	int			len = strlen(text);

	if (len <= max)
		appendBinaryStringInfo(buf, text, len);
	else
	{
		appendBinaryStringInfo(buf, text, pg_mbcliplen(text, len, max));
		appendStringInfoString(buf, "...");
	}
}

void
ra_json_string(JsonbParseState **json, JsonbIteratorToken token, const char *text)
{
	JsonbValue	v = {.type = jbvString};

	v.val.string.val = unconstify(char *, text);
	v.val.string.len = strlen(text);
	ra_jsonb_push(json, token, &v);
}

void
ra_json_null(JsonbParseState **json)
{
	JsonbValue	v = {.type = jbvNull};

	ra_jsonb_push(json, WJB_VALUE, &v);
}

void
ra_json_value(JsonbParseState **json, Datum value, Oid type, Oid output, int max)
{
	JsonbValue	v = {.type = jbvNumeric};
	char		datetime[MAXDATELEN + 1];
	StringInfoData clipped;
	char	   *text;

	switch (type)
	{
		case BOOLOID:
			v.type = jbvBool;
			v.val.boolean = DatumGetBool(value);
			break;
		case INT2OID:
			v.val.numeric = int64_to_numeric(DatumGetInt16(value));
			break;
		case INT4OID:
			v.val.numeric = int64_to_numeric(DatumGetInt32(value));
			break;
		case INT8OID:
			v.val.numeric = int64_to_numeric(DatumGetInt64(value));
			break;
		case NUMERICOID:
			v.val.numeric = DatumGetNumeric(value);
			/* JSON has no numbers for NaN and infinity */
			if (numeric_is_nan(v.val.numeric) || numeric_is_inf(v.val.numeric))
			{
				ra_json_string(json, WJB_VALUE, OidOutputFunctionCall(output, value));
				return;
			}
			break;
		case FLOAT4OID:
		case FLOAT8OID:
			text = OidOutputFunctionCall(output, value);
			if (strpbrk(text, "NnIi") != NULL)
			{
				ra_json_string(json, WJB_VALUE, text);
				return;
			}
			v.val.numeric = DatumGetNumeric(DirectFunctionCall3(numeric_in, CStringGetDatum(text),
																ObjectIdGetDatum(InvalidOid),
																Int32GetDatum(-1)));
			break;
		case DATEOID:
		case TIMESTAMPOID:
		case TIMESTAMPTZOID:
			JsonEncodeDateTime(datetime, value, type, NULL);
			ra_json_string(json, WJB_VALUE, pstrdup(datetime));
			return;
		default:
			text = OidOutputFunctionCall(output, value);
			if (strlen(text) > max)
			{
				initStringInfo(&clipped);
				ra_clip(&clipped, text, max);
				pfree(text);
				text = clipped.data;
			}
			ra_json_string(json, WJB_VALUE, text);
			return;
	}
	ra_jsonb_push(json, WJB_VALUE, &v);
}

Jsonb *
ra_row_json(const RaFeatureSet *fs, const RaRow *row, int max)
{
	JsonbParseState *json = NULL;

	ra_jsonb_push(&json, WJB_BEGIN_OBJECT, NULL);
	for (int i = 0; i < fs->ncaptured; i++)
	{
		AttrNumber	attno = fs->captured[i];
		Oid			type = get_atttype(fs->relid, attno);
		Oid			output;
		bool		is_varlena;

		ra_json_string(&json, WJB_KEY, get_attname(fs->relid, attno, false));
		if (row->nulls[i])
		{
			ra_json_null(&json);
			continue;
		}
		getTypeOutputInfo(type, &output, &is_varlena);
		ra_json_value(&json, row->values[i], getBaseType(type), output, max);
	}
	return JsonbValueToJsonb(ra_jsonb_push(&json, WJB_END_OBJECT, NULL));
}

Jsonb *
ra_with_currency(const RaFeatureSet *fs, Jsonb *event, TupleTableSlot *slot)
{
	Form_pg_attribute found = slot == NULL ? NULL :
		ra_currency_column(slot->tts_tupleDescriptor, NameStr(fs->currency));
	JsonbParseState *json = NULL;
	Datum		value;
	Oid			output;
	bool		is_varlena;
	bool		isnull;

	if (found == NULL || found->attgenerated)
		return event;
	value = slot_getattr(slot, found->attnum, &isnull);
	if (isnull)
		return event;
	getTypeOutputInfo(found->atttypid, &output, &is_varlena);
	ra_jsonb_push(&json, WJB_BEGIN_OBJECT, NULL);
	ra_json_string(&json, WJB_KEY, NameStr(found->attname));
	ra_json_value(&json, value, getBaseType(found->atttypid), output, NAMEDATALEN);
	value = JsonbPGetDatum(JsonbValueToJsonb(ra_jsonb_push(&json, WJB_END_OBJECT, NULL)));
	return DatumGetJsonbP(DirectFunctionCall2(jsonb_concat, value, JsonbPGetDatum(event)));
}

Bitmapset *
ra_clipped_columns(const RaFeatureSet *fs, Jsonb *json, int max)
{
	Bitmapset  *columns = NULL;

	for (int i = 0; i < fs->ncaptured; i++)
	{
		const char *name = NameStr(TupleDescAttr(fs->row->tts_tupleDescriptor,
												 fs->captured[i] - 1)->attname);
		JsonbValue	v;

		/*
		 * A clipped string ends in "..." and has at least "max" bytes: clipping at a character boundary drops at
		 * most as many bytes as the dots add.
		 */
		if (getKeyJsonValueFromContainer(&json->root, name, strlen(name), &v) == NULL ||
			(v.type == jbvString && v.val.string.len >= Max(max, 3) &&
			 memcmp(v.val.string.val + v.val.string.len - 3, "...", 3) == 0))
			columns = bms_add_member(columns, fs->captured[i]);
	}
	return columns;
}

void
ra_json_rows(const RaFeatureSet *fs, int n, Jsonb *const *jsons, RaRow *const *rows)
{
	Reading		reading = {fs, n, jsons, rows};
	int			level = ra_settings_enter();

	reading.input = palloc(Max(fs->ncaptured, 1) * sizeof(FmgrInfo));
	reading.params = palloc(Max(fs->ncaptured, 1) * sizeof(Oid));
	reading.typmods = palloc(Max(fs->ncaptured, 1) * sizeof(int32));
	for (int c = 0; c < fs->ncaptured; c++)
	{
		Form_pg_attribute att = TupleDescAttr(fs->row->tts_tupleDescriptor, fs->captured[c] - 1);
		Oid			input;

		/* use the base type: a domain's input function would run its constraints */
		reading.typmods[c] = att->atttypmod;
		getTypeInputInfo(getBaseTypeAndTypmod(att->atttypid, &reading.typmods[c]), &input,
						 &reading.params[c]);
		fmgr_info(input, &reading.input[c]);
	}
	for (int i = 0; i < n; i++)
	{
		rows[i]->values = palloc0(Max(fs->ncaptured, 1) * sizeof(Datum));
		rows[i]->nulls = palloc(Max(fs->ncaptured, 1) * sizeof(bool));
	}

	/* Nested domains still run their constraints, so read as the table's owner. */
	while (ra_attempt(ra_owner_of(fs->relid), read_rows, &reading) != NULL)
	{
		if (reading.row == n || reading.column == fs->ncaptured)
			elog(ERROR, "could not read rows of stream \"%s\"", fs->name);
		rows[reading.row]->nulls[reading.column++] = true;
	}
	ra_settings_leave(level);
}

/* Convert the remaining values.  After an error the caller skips one column and calls again. */
static void
read_rows(void *arg)
{
	Reading    *reading = arg;

	for (; reading->row < reading->n; reading->row++)
	{
		CHECK_FOR_INTERRUPTS();
		for (; reading->column < reading->fs->ncaptured; reading->column++)
			read_value(reading);
		reading->column = 0;
	}
}

static void
read_value(Reading *reading)
{
	const RaFeatureSet *fs = reading->fs;
	RaRow	   *row = reading->rows[reading->row];
	int			c = reading->column;
	const char *name = NameStr(TupleDescAttr(fs->row->tts_tupleDescriptor,
											 fs->captured[c] - 1)->attname);
	JsonbValue	value;

	row->nulls[c] = getKeyJsonValueFromContainer(&reading->jsons[reading->row]->root, name,
												 strlen(name), &value) == NULL ||
		value.type == jbvNull;
	if (!row->nulls[c])
		row->values[c] = InputFunctionCall(&reading->input[c], value_text(&value),
										   reading->params[c], reading->typmods[c]);
}

static char *
value_text(const JsonbValue *value)
{
	switch (value->type)
	{
		case jbvString:
			return pnstrdup(value->val.string.val, value->val.string.len);
		case jbvNumeric:
			return DatumGetCString(DirectFunctionCall1(numeric_out,
													   NumericGetDatum(value->val.numeric)));
		case jbvBool:
			return value->val.boolean ? "true" : "false";
		default:
			elog(ERROR, "a row's value is no scalar");
	}
}
