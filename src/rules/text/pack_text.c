/*
 * pack_text.c
 *	  Reads the texts of a rule pack with PostgreSQL's grammar, without analysing or running them.
 *
 * A pack was written for another table, so its names cannot be resolved here.  The raw parse tree
 * is enough to tell a column's name from a function, a type, a keyword or the inside of a literal.
 */
#include "postgres.h"

#include "funcapi.h"
#include "nodes/nodeFuncs.h"
#include "nodes/parsenodes.h"
#include "parser/parser.h"
#include "parser/scanner.h"
#include "utils/builtins.h"
#include "utils/tuplestore.h"

#include "base/compat.h"
#include "rules/parse/expr.h"

#define PIECE_COLUMNS 4

PG_FUNCTION_INFO_V1(ra_exported_json);
PG_FUNCTION_INFO_V1(ra_has_several_values);
PG_FUNCTION_INFO_V1(ra_split_expression);

static const char *imported_literal(List *statements);
static bool collect_names(Node *node, List **names);
static int	compare_locations(const ListCell *a, const ListCell *b);
static void put_piece(ReturnSetInfo *result, const char *source, int from, int to,
					  const ColumnRef *name, int name_end);


/* risk_alert_internal._exported_json(statement text): the second argument of import_rules() */
Datum
ra_exported_json(PG_FUNCTION_ARGS)
{
	const char *json = imported_literal(raw_parser(text_to_cstring(PG_GETARG_TEXT_PP(0)),
												   RAW_PARSE_DEFAULT));

	if (json == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("the text is not a pack"),
				 errdetail("A pack is one call of import_rules() with two string literals, or the "
						   "JSON in that call."),
				 errhint("Pass the result of risk_alert.export_rules().")));
	PG_RETURN_TEXT_P(cstring_to_text(json));
}

/* Return the second argument if the statements are just SELECT import_rules('...', '...') */
static const char *
imported_literal(List *statements)
{
	SelectStmt *bare = makeNode(SelectStmt);
	const Node *statement;
	const FuncCall *call;
	ListCell   *lc;

	if (list_length(statements) != 1)
		return NULL;
	statement = linitial_node(RawStmt, statements)->stmt;
	if (!IsA(statement, SelectStmt))
		return NULL;
	bare->targetList = ((const SelectStmt *) statement)->targetList;
	if (!equal(bare, statement) || list_length(bare->targetList) != 1)
		return NULL;
	call = (const FuncCall *) linitial_node(ResTarget, bare->targetList)->val;
	if (!IsA(call, FuncCall) || strcmp(strVal(llast(call->funcname)), "import_rules") != 0 ||
		list_length(call->args) != 2)
		return NULL;
	foreach(lc, call->args)
	{
		const A_Const *argument = lfirst(lc);

		if (!IsA(argument, A_Const) || argument->isnull || !IsA(&argument->val, String))
			return NULL;
	}
	return ((const A_Const *) lsecond(call->args))->val.sval.sval;
}

/* risk_alert_internal._has_several_values(expressions text): true for "a, b" and "(a, b)" */
Datum
ra_has_several_values(PG_FUNCTION_ARGS)
{
	List	   *statements = raw_parser(text_to_cstring(PG_GETARG_TEXT_PP(0)),
										RAW_PARSE_PLPGSQL_EXPR);
	List	   *values = castNode(SelectStmt, linitial_node(RawStmt, statements)->stmt)->targetList;

	PG_RETURN_BOOL(list_length(values) > 1 ||
				   (values != NIL && IsA(linitial_node(ResTarget, values)->val, RowExpr)));
}

/*
 * risk_alert_internal._split_expression(expressions text)
 *
 * Return a row (before, written, qualifier, name) for each name of a column or feature in a list of
 * expressions, and a last one for the text that follows.  Joining "before" and "written" of all
 * rows gives the text again.
 */
Datum
ra_split_expression(PG_FUNCTION_ARGS)
{
	const char *source = text_to_cstring(PG_GETARG_TEXT_PP(0));
	int			length = (int) strlen(source);
	List	   *names = NIL;
	RaTextContext context;
	core_yyscan_t scanner;
	core_yy_extra_type extra;
	core_YYSTYPE value;
	YYLTYPE		location = -1;
	int			token = -1;
	int			copied = 0;
	ListCell   *lc;

	InitMaterializedSRF(fcinfo, 0);
	ra_text_context_push(&context, source);
	(void) collect_names(linitial_node(RawStmt, raw_parser(source, RAW_PARSE_PLPGSQL_EXPR))->stmt,
						 &names);
	list_sort(names, compare_locations);

	/* The tree tells where a name begins.  It ends where the token after its last part begins. */
	scanner = scanner_init(source, &extra, &ScanKeywords, ScanKeywordTokens);
	ra_scanner_no_warnings(&extra);
	foreach(lc, names)
	{
		const ColumnRef *name = lfirst(lc);
		int			end;

		if (name->location < copied)
			continue;
		while (token != 0 && location < name->location)
			token = core_yylex(&value, &location, scanner);
		for (int i = 0; token != 0 && i < 2 * list_length(name->fields) - 1; i++)
			token = core_yylex(&value, &location, scanner);
		end = token != 0 ? location : length;
		put_piece((ReturnSetInfo *) fcinfo->resultinfo, source, copied, name->location, name, end);
		copied = end;
	}
	scanner_finish(scanner);
	put_piece((ReturnSetInfo *) fcinfo->resultinfo, source, copied, length, NULL, length);
	ra_text_context_pop(&context);
	PG_RETURN_NULL();
}

static bool
collect_names(Node *node, List **names)
{
	if (node == NULL)
		return false;
	if (IsA(node, ColumnRef) && IsA(llast(((ColumnRef *) node)->fields), String))
		*names = lappend(*names, node);
	return raw_expression_tree_walker(node, collect_names, (void *) names);
}

static int
compare_locations(const ListCell *a, const ListCell *b)
{
	return lfirst_node(ColumnRef, a)->location - lfirst_node(ColumnRef, b)->location;
}

/* Emit the text from "from" to "to", and the name that follows it up to "name_end", if any */
static void
put_piece(ReturnSetInfo *result, const char *source, int from, int to, const ColumnRef *name,
		  int name_end)
{
	int			parts = name != NULL ? list_length(name->fields) : 0;
	Datum		values[PIECE_COLUMNS] = {0};
	bool		nulls[PIECE_COLUMNS] = {false, false, parts < 2, parts < 1};

	values[0] = PointerGetDatum(cstring_to_text_with_len(source + from, to - from));
	values[1] = PointerGetDatum(cstring_to_text_with_len(source + to, name_end - to));
	if (parts >= 2)
		values[2] = CStringGetTextDatum(strVal(list_nth(name->fields, parts - 2)));
	if (parts >= 1)
		values[3] = CStringGetTextDatum(strVal(llast(name->fields)));
	tuplestore_putvalues(result->setResult, result->setDesc, values, nulls);
}
