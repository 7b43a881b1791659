/*
 * options.c
 *	  Checks the entity that a stream or rule names, and a stream's label, before they are stored.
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


/*
 * risk_alert_internal._check_entity(stream_id int, entity text, caller oid) returns name[]: the
 * columns, or NULL for an empty list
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
 * risk_alert_internal._check_label(stream_id int, label text, search_path text, caller oid): the
 * canonical text
 *
 * Other roles will run the label with their own privileges.  So whoever the caller is, it may call
 * only code that superusers own.
 */
Datum
ra_check_label(PG_FUNCTION_ARGS)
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
		Node	   *label = ra_expr_parse(&check.names, source, RA_EXPR_LABEL, caller);

		ra_check_executable(label, source);
		canonical = ra_expr_canonical(&check.names, label, RA_EXPR_LABEL, caller);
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
