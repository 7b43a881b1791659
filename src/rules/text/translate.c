/*
 * translate.c
 *	  Replaces the names of columns and the labels of enums in the text of an expression.
 *
 * The text comes from an earlier version of a rule set, so it cannot be analyzed with the present
 * catalogs.  The scanner still tells columns from functions, types and keywords, and says where
 * they are.  The rest of the text is kept as it is.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/jsonb.h"

#include "features/eval/identity.h"
#include "rules/text/scanner.h"

PG_FUNCTION_INFO_V1(ra_translate_expression);

static char *translate_constant(JsonbContainer *types, const RaTerm *string, const RaTerm *cast);
static char *translate_array(JsonbContainer *labels, char *literal);
static char *look_up(JsonbContainer *object, const char *key);

/* risk_alert_internal._translate_expression(expression text, columns jsonb, labels jsonb) */
Datum
ra_translate_expression(PG_FUNCTION_ARGS)
{
	char	   *expression = text_to_cstring(PG_GETARG_TEXT_PP(0));
	JsonbContainer *columns = &PG_GETARG_JSONB_P(1)->root;
	JsonbContainer *labels = &PG_GETARG_JSONB_P(2)->root;
	List	   *terms = ra_scan_terms(expression);
	int			copied = 0;
	StringInfoData result;
	int			level;
	ListCell   *lc;

	if (!JsonContainerIsObject(columns) || !JsonContainerIsObject(labels))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("columns and labels must be JSON objects")));

	initStringInfo(&result);
	level = ra_settings_enter();
	foreach(lc, terms)
	{
		const RaTerm *term = lfirst(lc);
		const char *replacement = NULL;

		if (term->kind == RA_TERM_COLUMN)
			replacement = look_up(columns, quote_qualified_identifier(term->qualifier, term->name));
		else if (term->kind == RA_TERM_STRING && term->last->next->code == RA_TOKEN_CAST)
			replacement = translate_constant(labels, term, lfirst(lnext(terms, lc)));
		if (replacement == NULL)
			continue;
		appendBinaryStringInfo(&result, expression + copied, term->first->start - copied);
		appendStringInfoString(&result, replacement);
		copied = term->last->end;
	}
	ra_settings_leave(level);
	appendStringInfoString(&result, expression + copied);
	PG_RETURN_TEXT_P(cstring_to_text(result.data));
}

/*
 * Return the new literal for 'failed'::public.status or '{failed,lost}'::public.status[], or NULL.
 * "types" has, for each enum type, the new label for each former one.
 */
static char *
translate_constant(JsonbContainer *types, const RaTerm *string, const RaTerm *cast)
{
	const char *type = quote_qualified_identifier(cast->qualifier, cast->name);
	JsonbValue *labels = getKeyJsonValueFromContainer(types, type, (int) strlen(type), NULL);
	char	   *literal;

	if (labels == NULL || labels->type != jbvBinary ||
		!JsonContainerIsObject(labels->val.binary.data))
		return NULL;
	literal = cast->last->next->code == '[' ?
		translate_array(labels->val.binary.data, pstrdup(string->name)) :
		look_up(labels->val.binary.data, string->name);
	return literal != NULL ? quote_literal_cstr(literal) : NULL;
}

/* Return an array literal with the new labels */
static char *
translate_array(JsonbContainer *labels, char *literal)
{
	ArrayType  *array = DatumGetArrayTypeP(OidInputFunctionCall(F_ARRAY_IN, literal, TEXTOID, -1));
	Datum	   *elements;
	bool	   *nulls;
	int			n;

	deconstruct_array(array, TEXTOID, -1, false, TYPALIGN_INT, &elements, &nulls, &n);
	for (int i = 0; i < n; i++)
	{
		const char *label = nulls[i] ? NULL : look_up(labels, TextDatumGetCString(elements[i]));

		if (label != NULL)
			elements[i] = CStringGetTextDatum(label);
	}
	array = construct_md_array(elements, nulls, ARR_NDIM(array), ARR_DIMS(array), ARR_LBOUND(array),
							   TEXTOID, -1, false, TYPALIGN_INT);
	return OidOutputFunctionCall(F_ARRAY_OUT, PointerGetDatum(array));
}

/* Return the string that a JSON object has for the key, or NULL */
static char *
look_up(JsonbContainer *object, const char *key)
{
	JsonbValue *value = getKeyJsonValueFromContainer(object, key, (int) strlen(key), NULL);

	return value != NULL && value->type == jbvString ?
		pnstrdup(value->val.string.val, value->val.string.len) : NULL;
}
