/*
 * literal_calls.c
 *	  Runs the statements of an analyst's proposal.
 *
 * Analysts may not call the functions that change rules, but a proposal has to try its statements.
 * So the extension's owner runs them in the analyst's name, and rolls them back.  The analyst's
 * text is never executed: it may hold only calls of some functions with literal arguments, and each
 * call is rebuilt from its parse tree.
 */
#include "postgres.h"

#include "executor/spi.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "nodes/parsenodes.h"
#include "parser/parser.h"
#include "utils/builtins.h"
#include "utils/guc.h"

#include "base/compat.h"
#include "rules/trust/caller.h"

static const char *const functions[] = {
	"create_rule", "alter_rule", "drop_rule", "create_feature", "alter_feature", "drop_feature",
	"create_limit", "alter_limit", "drop_limit", "alter_stream", "restore_rule_set", "import_rules",
	"set_lifecycle"
};

PG_FUNCTION_INFO_V1(ra_run_literal_calls);

static List *rewrite_statements(const char *change);
static bool is_bare_select(const Node *statement);
static char *rewrite_call(const Node *node);
static const char *function_name(const FuncCall *call);
static const char *literal_text(const Node *node);
pg_noreturn static void refuse(const char *detail);


/* risk_alert_internal._run_literal_calls(change text, analyst oid, search_path text) */
Datum
ra_run_literal_calls(PG_FUNCTION_ARGS)
{
	List	   *volatile calls = rewrite_statements(text_to_cstring(PG_GETARG_TEXT_PP(0)));
	RaProxy		before = ra_ticket_proxy;
	int			level = NewGUCNestLevel();

	/* the called functions resolve the names in conditions by this search_path; the calls themselves are qualified */
	(void) set_config_option("search_path", text_to_cstring(PG_GETARG_TEXT_PP(2)), PGC_USERSET,
							 PGC_S_SESSION, GUC_ACTION_SAVE, true, 0, false);
	SPI_connect();
	PG_TRY();
	{
		ListCell   *lc;

		ra_ticket_proxy = (RaProxy) {GetUserId(), PG_GETARG_OID(1)};
		foreach(lc, calls)
		{
			if (SPI_execute(lfirst(lc), false, 0) != SPI_OK_SELECT)
				elog(ERROR, "could not run a proposed statement");
		}
	}
	PG_FINALLY();
	{
		ra_ticket_proxy = before;
	}
	PG_END_TRY();
	SPI_finish();
	AtEOXact_GUC(true, level);
	PG_RETURN_VOID();
}

/* Return one statement for each call in the text */
static List *
rewrite_statements(const char *change)
{
	List	   *statements = raw_parser(change, RAW_PARSE_DEFAULT);
	List	   *calls = NIL;
	ListCell   *statement;

	foreach(statement, statements)
	{
		const Node *select = lfirst_node(RawStmt, statement)->stmt;
		ListCell   *target;

		if (!is_bare_select(select))
			refuse("A statement is not a SELECT without further clauses.");
		foreach(target, ((const SelectStmt *) select)->targetList)
			calls = lappend(calls, rewrite_call(lfirst_node(ResTarget, target)->val));
	}
	return calls;
}

static bool
is_bare_select(const Node *statement)
{
	SelectStmt *bare = makeNode(SelectStmt);

	if (!IsA(statement, SelectStmt))
		return false;
	bare->targetList = ((const SelectStmt *) statement)->targetList;
	return equal(bare, statement);
}

static char *
rewrite_call(const Node *node)
{
	const FuncCall *call = (const FuncCall *) node;
	StringInfoData sql;
	ListCell   *lc;

	if (!IsA(node, FuncCall) || call->agg_order != NIL || call->agg_filter != NULL ||
		call->over != NULL || call->func_variadic)
		refuse("A statement selects something other than a function call.");
	initStringInfo(&sql);
	appendStringInfo(&sql, "SELECT risk_alert.%s(", function_name(call));
	foreach(lc, call->args)
	{
		const Node *argument = lfirst(lc);

		if (foreach_current_index(lc) > 0)
			appendStringInfoString(&sql, ", ");
		if (IsA(argument, NamedArgExpr))
		{
			const NamedArgExpr *named = (const NamedArgExpr *) argument;

			appendStringInfo(&sql, "%s => ", quote_identifier(named->name));
			argument = (const Node *) named->arg;
		}
		appendStringInfoString(&sql, literal_text(argument));
	}
	appendStringInfoChar(&sql, ')');
	return sql.data;
}

static const char *
function_name(const FuncCall *call)
{
	const char *name = strVal(llast(call->funcname));
	bool		ours = list_length(call->funcname) == 1 ||
		(list_length(call->funcname) == 2 &&
		 strcmp(strVal(linitial(call->funcname)), "risk_alert") == 0);

	for (int i = 0; i < lengthof(functions) && ours; i++)
	{
		if (strcmp(name, functions[i]) == 0)
			return functions[i];
	}
	refuse(psprintf("It calls function %s.", quote_identifier(name)));
}

/* Return a literal of unknown type.  A cast is dropped, since the parameter has the type. */
static const char *
literal_text(const Node *node)
{
	const A_Const *constant;

	if (IsA(node, TypeCast) && ((const TypeCast *) node)->typeName->typmods == NIL)
		node = ((const TypeCast *) node)->arg;
	if (!IsA(node, A_Const))
		refuse("An argument is not a literal.");
	constant = (const A_Const *) node;
	if (constant->isnull)
		return "NULL";
	switch (nodeTag(&constant->val))
	{
		case T_Integer:
			return psprintf("'%d'", constant->val.ival.ival);
		case T_Float:
			return quote_literal_cstr(constant->val.fval.fval);
		case T_Boolean:
			return constant->val.boolval.boolval ? "'true'" : "'false'";
		case T_String:
			return quote_literal_cstr(constant->val.sval.sval);
		default:
			refuse("An argument is a bit string.");
	}
}

static void
refuse(const char *detail)
{
	ereport(ERROR,
			(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
			 errmsg("only administrators can propose these statements"),
			 errdetail("%s", detail),
			 errhint("Write each as SELECT risk_alert.f(literals), where f creates, alters or "
					 "drops a rule, feature or limit, or is alter_stream, set_lifecycle, restore_rule_set or "
					 "import_rules.")));
}
