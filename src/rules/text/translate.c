/*
 * translate.c
 *	  Replaces the names of columns and the labels of enums in the text of an expression.
 *
 * The text comes from an earlier version of a rule set, so it cannot be analyzed with the present
 * catalogs.  Its raw parse tree still tells columns from functions, types and keywords, and says
 * where they are.  The rest of the text is kept as it is.
 */
#include "postgres.h"

#include <ctype.h>

#include "catalog/pg_type.h"
#include "nodes/nodeFuncs.h"
#include "parser/parser.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/jsonb.h"

#include "features/define/calendar.h"
#include "features/eval/identity.h"

/* This accepts an expression, a list of expressions, and a sort order */
#define PREFIX "SELECT ORDER BY "

/* A part of the query that gets another text */
typedef struct Replacement
{
	int			start;
	int			end;
	const char *text;
} Replacement;

typedef struct Translation
{
	const char *query;
	JsonbContainer *columns;	/* the new text for each column reference */
	JsonbContainer *labels;		/* for each enum type, the new label for each former one */
	List	   *replacements;
} Translation;

PG_FUNCTION_INFO_V1(ra_translate_expression);

static bool translate_walker(Node *node, Translation *translation);
static void translate_constant(Translation *translation, const TypeCast *cast);
static char *translate_array(JsonbContainer *labels, char *literal);
static void replace_tokens(Translation *translation, int start, int count, const char *text);
static int	skip_token(const char *query, int position);
static char *quoted_name(const List *names);
static char *look_up(JsonbContainer *object, const char *key);
static int	compare_starts(const ListCell *a, const ListCell *b);

/* risk_alert_internal._translate_expression(expression text, columns jsonb, labels jsonb) */
Datum
ra_translate_expression(PG_FUNCTION_ARGS)
{
	char	   *expression = text_to_cstring(PG_GETARG_TEXT_PP(0));
	Translation translation = {psprintf(PREFIX "%s", expression), &PG_GETARG_JSONB_P(1)->root,
	&PG_GETARG_JSONB_P(2)->root};
	int			position = (int) strlen(PREFIX);
	StringInfoData result;
	int			level;
	ListCell   *lc;

	if (!JsonContainerIsObject(translation.columns) || !JsonContainerIsObject(translation.labels))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("columns and labels must be JSON objects")));

	/* a feature's "since" can be a calendar period instead of an expression */
	if (ra_calendar_zone(expression) != NULL)
		PG_RETURN_DATUM(PG_GETARG_DATUM(0));

	level = ra_settings_enter();
	foreach(lc, raw_parser(translation.query, RAW_PARSE_DEFAULT))
	{
		if (IsA(lfirst_node(RawStmt, lc)->stmt, SelectStmt))
			(void) translate_walker(lfirst_node(RawStmt, lc)->stmt, &translation);
	}
	ra_settings_leave(level);

	list_sort(translation.replacements, compare_starts);
	initStringInfo(&result);
	foreach(lc, translation.replacements)
	{
		const Replacement *replacement = lfirst(lc);

		if (replacement->start < position)
			continue;
		appendBinaryStringInfo(&result, translation.query + position,
							   replacement->start - position);
		appendStringInfoString(&result, replacement->text);
		position = replacement->end;
	}
	appendStringInfoString(&result, translation.query + position);
	PG_RETURN_TEXT_P(cstring_to_text(result.data));
}

/* Collect the replacements for a raw tree */
static bool
translate_walker(Node *node, Translation *translation)
{
	if (node == NULL)
		return false;
	if (IsA(node, ColumnRef) && IsA(llast(((ColumnRef *) node)->fields), String))
	{
		const ColumnRef *column = (ColumnRef *) node;

		replace_tokens(translation, column->location, list_length(column->fields),
					   look_up(translation->columns, quoted_name(column->fields)));
	}
	else if (IsA(node, TypeCast))
		translate_constant(translation, (TypeCast *) node);
	return raw_expression_tree_walker(node, translate_walker, (void *) translation);
}

/* Replace a constant such as 'failed'::public.status or '{failed,lost}'::public.status[] */
static void
translate_constant(Translation *translation, const TypeCast *cast)
{
	const A_Const *constant = (A_Const *) cast->arg;
	const char *type = quoted_name(cast->typeName->names);
	JsonbValue *labels = getKeyJsonValueFromContainer(translation->labels, type, (int) strlen(type),
													  NULL);
	char	   *literal;

	if (labels == NULL || labels->type != jbvBinary ||
		!JsonContainerIsObject(labels->val.binary.data) ||
		!IsA(constant, A_Const) || constant->isnull || !IsA(&constant->val, String))
		return;
	literal = cast->typeName->arrayBounds != NIL ?
		translate_array(labels->val.binary.data, constant->val.sval.sval) :
		look_up(labels->val.binary.data, constant->val.sval.sval);
	if (literal != NULL)
		replace_tokens(translation, constant->location, 1, quote_literal_cstr(literal));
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

/*
 * Replace a string, or "count" identifiers with dots between them.  Does nothing if text is NULL.
 */
static void
replace_tokens(Translation *translation, int start, int count, const char *text)
{
	Replacement *replacement;
	int			end;

	if (text == NULL || start < 0)
		return;
	end = skip_token(translation->query, start);
	while (--count > 0 && translation->query[end] == '.')
		end = skip_token(translation->query, end + 1);
	replacement = palloc(sizeof(Replacement));
	*replacement = (Replacement) {start, end, text};
	translation->replacements = lappend(translation->replacements, replacement);
}

/* Return the position after an identifier or a string in canonical form */
static int
skip_token(const char *query, int position)
{
	char		quote = query[position];

	if (quote != '"' && quote != '\'')
	{
		while (isalnum((unsigned char) query[position]) || query[position] == '_')
			position++;
		return position;
	}

	/* a doubled quote ends one quoted part and begins the next */
	while (query[position] == quote && strchr(query + position + 1, quote) != NULL)
		position = (int) (strchr(query + position + 1, quote) - query) + 1;
	return position;
}

/* Return a qualified name as quote_ident() would write its parts */
static char *
quoted_name(const List *names)
{
	StringInfoData name;
	ListCell   *lc;

	initStringInfo(&name);
	foreach(lc, names)
		appendStringInfo(&name, "%s%s", name.len > 0 ? "." : "",
						 quote_identifier(strVal(lfirst(lc))));
	return name.data;
}

/* Return the string that a JSON object has for the key, or NULL */
static char *
look_up(JsonbContainer *object, const char *key)
{
	JsonbValue *value = getKeyJsonValueFromContainer(object, key, (int) strlen(key), NULL);

	return value != NULL && value->type == jbvString ?
		pnstrdup(value->val.string.val, value->val.string.len) : NULL;
}

/* Order replacements by their positions */
static int
compare_starts(const ListCell *a, const ListCell *b)
{
	return ((const Replacement *) lfirst(a))->start - ((const Replacement *) lfirst(b))->start;
}
