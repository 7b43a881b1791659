/*
 * alert_text.c
 *	  Checks the expressions in a rule's entity and reason before they are stored.
 *
 * These expressions are evaluated as the rule's owner, who need not be their author: the owner is
 * whoever wrote the condition last.  So that nobody can have code run with another role's
 * privileges, they may use only immutable code that superusers own, whoever writes them.
 */
#include "postgres.h"

#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "utils/builtins.h"

#include "features/define/columns.h"
#include "rules/check/alert_text.h"
#include "rules/check/checks.h"
#include "rules/check/entity.h"
#include "rules/parse/reason.h"
#include "rules/parse/references.h"
#include "rules/trust/trust.h"

/* A function that checks a rule's entity or an expression of its reason, and returns the canonical text or NULL */
typedef char *(*Check) (const RaNames *names, const char *text, Oid author);

PG_FUNCTION_INFO_V1(ra_entity_expressions);

static char *check_restricted(Check check, int32 stream_id, const char *text,
							  const char *search_path, Oid author);
static char *check_entity(const RaNames *names, const char *text, Oid author);
static char *check_reason_expression(const RaNames *names, const char *text, Oid author);


/*
 * risk_alert_internal._entity_expressions(stream_id int, entity text, search_path text,
 * author oid): the canonical text, or NULL if the entity has only columns
 */
Datum
ra_entity_expressions(PG_FUNCTION_ARGS)
{
	char	   *canonical = check_restricted(check_entity, PG_GETARG_INT32(0),
											 text_to_cstring(PG_GETARG_TEXT_PP(1)),
											 text_to_cstring(PG_GETARG_TEXT_PP(2)),
											 PG_GETARG_OID(3));

	if (canonical == NULL)
		PG_RETURN_NULL();
	PG_RETURN_TEXT_P(cstring_to_text(canonical));
}

void
ra_check_reason_expressions(int32 stream_id, List *pieces, const char *search_path, Oid author)
{
	ListCell   *lc;

	foreach(lc, pieces)
	{
		RaReasonPiece *piece = lfirst(lc);

		if (piece->source != NULL)
			piece->source = check_restricted(check_reason_expression, stream_id, piece->source,
											 search_path, author);
	}
}

/* Run a check as the expression's author, allowing only code that superusers own */
static char *
check_restricted(Check check, int32 stream_id, const char *text, const char *search_path,
				 Oid author)
{
	Oid			stand_in = ra_trust_stand_in;
	char	   *volatile canonical = NULL;
	RaChecking	checking;

	ra_check_begin(&checking, stream_id, search_path, author);
	ra_trust_stand_in = author;
	ra_trust_alert_text = true;
	PG_TRY();
	{
		canonical = check(&checking.names, text, author);
	}
	PG_FINALLY();
	{
		ra_trust_stand_in = stand_in;
		ra_trust_alert_text = false;
	}
	PG_END_TRY();
	ra_check_end(&checking);
	return canonical;
}

/* A Check of the expressions in an entity */
static char *
check_entity(const RaNames *names, const char *text, Oid author)
{
	List	   *parts = ra_entity_parse(names, text, "entity", author);
	ListCell   *lc;

	foreach(lc, parts)
	{
		Node	   *part = lfirst(lc);

		if (!contain_var_clause(part) && ra_reference_params(part, NIL) == NIL)
			ereport(ERROR,
					(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
					 errmsg("each part of a rule's entity must read a column"),
					 errdetail("The entity is \"%s\".", text),
					 errhint("Leave out the constant.")));
		ra_check_entity_type(ra_entity_label(names, part), exprType(part));
		ra_check_executable(part, text);
	}
	return ra_entity_canonical(names, parts, author);
}

/* A Check of one expression in a reason */
static char *
check_reason_expression(const RaNames *names, const char *text, Oid author)
{
	Node	   *expr = ra_expr_parse(names, text, RA_EXPR_REASON, author);

	ra_check_executable(expr, text);
	return ra_expr_canonical(names, expr, RA_EXPR_REASON, author);
}
