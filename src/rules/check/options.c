/*
 * options.c
 *	  Checks the entity that a stream or rule names, and a stream's expressions, before they are stored.
 *
 * As in checks.c, these functions are called by SECURITY DEFINER functions, and are told who the
 * caller is.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "nodes/nodeFuncs.h"
#include "utils/array.h"
#include "utils/builtins.h"

#include "features/define/columns.h"
#include "rules/check/checks.h"
#include "rules/check/entity.h"
#include "rules/trust/trust.h"

PG_FUNCTION_INFO_V1(ra_check_entity);
PG_FUNCTION_INFO_V1(ra_check_label);
PG_FUNCTION_INFO_V1(ra_check_option);

static Datum check_trusted(FunctionCallInfo fcinfo, RaExprKind kind);
static void check_state(Node *condition, const char *source);
static void check_party(Node *list, const char *source);


/*
 * risk_alert_internal._check_entity(stream_id int, entity text, caller oid): check an entity, and return its
 * columns as name[], or NULL for an empty list.
 */
Datum
ra_check_entity(PG_FUNCTION_ARGS)
{
	char	   *list = text_to_cstring(PG_GETARG_TEXT_PP(1));
	Oid			caller = PG_GETARG_OID(2);
	RaChecking	check;
	List	   *parts;
	Datum	   *names;
	ListCell   *lc;

	ra_check_begin(&check, PG_GETARG_INT32(0), "pg_catalog", caller);
	parts = ra_entity_parse(&check.names, list, "entity", caller);
	names = palloc((list_length(parts) + 1) * sizeof(Datum));
	foreach(lc, parts)
	{
		Node	   *part = lfirst(lc);
		char	   *name;

		if (!IsA(part, Var))
			ereport(ERROR,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("the entity of a stream must consist of columns"),
					 errdetail("It is \"%s\".", list),
					 errhint("Give the expression to the rules as their entity, or store it in a "
							 "generated column.")));
		name = ra_entity_label(&check.names, part);
		ra_check_entity_type(name, exprType(part));
		names[foreach_current_index(lc)] = DirectFunctionCall1(namein, CStringGetDatum(name));
	}
	ra_check_end(&check);
	if (parts == NIL)
		PG_RETURN_NULL();
	PG_RETURN_ARRAYTYPE_P(construct_array(names, list_length(parts), NAMEOID, NAMEDATALEN, false,
										  TYPALIGN_CHAR));
}

/*
 * risk_alert_internal._check_label(stream_id int, label text, search_path text, caller oid): check a label, and
 * return its canonical text.
 */
Datum
ra_check_label(PG_FUNCTION_ARGS)
{
	return check_trusted(fcinfo, RA_EXPR_LABEL);
}

/* risk_alert_internal._check_option(): like _check_label(), with a fifth argument "amount", "party" or "state" */
Datum
ra_check_option(PG_FUNCTION_ARGS)
{
	const char *what = text_to_cstring(PG_GETARG_TEXT_PP(4));

	return check_trusted(fcinfo, strcmp(what, "amount") == 0 ? RA_EXPR_AMOUNT :
						 strcmp(what, "party") == 0 ? RA_EXPR_ENTITY : RA_EXPR_FILTER);
}

/*
 * Check a stream's expression, and return its canonical text.  Other roles will run the expression with their own
 * privileges, so it may call only code that superusers own, whoever the caller is.
 */
static Datum
check_trusted(FunctionCallInfo fcinfo, RaExprKind kind)
{
	char	   *source = text_to_cstring(PG_GETARG_TEXT_PP(1));
	Oid			caller = PG_GETARG_OID(3);
	Oid			stand_in = ra_trust_stand_in;
	char	   *volatile canonical = NULL;
	RaChecking	check;

	ra_check_begin(&check, PG_GETARG_INT32(0), text_to_cstring(PG_GETARG_TEXT_PP(2)), caller);
	ra_trust_stand_in = caller;
	ra_trust_label = true;
	PG_TRY();
	{
		Node	   *expr = ra_expr_parse(&check.names, source, kind, caller);

		if (kind == RA_EXPR_ENTITY)
			check_party(expr, source);
		else
			ra_check_executable(expr, source);
		if (kind == RA_EXPR_FILTER)
			check_state(expr, source);
		canonical = ra_expr_canonical(&check.names, expr, kind, caller);
	}
	PG_FINALLY();
	{
		ra_trust_stand_in = stand_in;
		ra_trust_label = false;
	}
	PG_END_TRY();
	ra_check_end(&check);
	PG_RETURN_TEXT_P(cstring_to_text(canonical));
}

/* Refuse a state's condition that reads a reference.  Its value could change without an UPDATE that we see. */
static void
check_state(Node *condition, const char *source)
{
	if (ra_reference_params(condition, NIL) != NIL)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("the state of a payment must depend only on its own row"),
				 errdetail("The condition \"%s\" reads a reference.", source),
				 errhint("Watch the table that has the status.")));
}

/* Refuse a party that is not one column */
static void
check_party(Node *list, const char *source)
{
	Node	   *party = (Node *) linitial_node(TargetEntry, (List *) list)->expr;

	if (list_length((List *) list) != 1 || !(IsA(party, Var) || ra_is_reference_param(party)))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("a party must be a column of the table or of a reference"),
				 errdetail("It is \"%s\".", source),
				 errhint("Store the expression in a generated column, and name that column.")));
	ra_check_entity_type(source, exprType(party));
}
