/*
 * stored.c
 *	  Parses stored expressions, whose privileges were checked when they were written.
 *
 * As with a constraint or a trigger, an author needs privileges to write a rule, feature, model or
 * reference, but not for it to keep working.  So a stored text is parsed without checking who may
 * read its columns.
 *
 * Most expressions do not need a role to run either.  They call only functions that compute a
 * result from their arguments, so it makes no difference who calls them.  If the owner of such an
 * expression is gone or cannot resolve its names any more, a superuser stands in for parsing, under
 * the restrictions of trust.c, and it is evaluated as risk_alert_reader.
 *
 * Any other expression "needs its role".  It always runs as its owner, since it could otherwise
 * use privileges that its author never had.  rules/ddl/roles.c keeps that role from being dropped.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/transam.h"
#include "catalog/namespace.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_language.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/regproc.h"
#include "utils/syscache.h"

#include "base/compat.h"
#include "base/extension.h"
#include "features/eval/identity.h"
#include "rules/parse/stored.h"
#include "rules/trust/trust.h"

static char *attempt_as_stand_in(RaStored *stored, void (*step) (void *arg), void *arg);
static bool may_call_ours(Oid role);
static bool is_same_for_all_roles(Oid function);
static bool depends_only_on_settings(Oid function, Form_pg_proc proc);
static bool is_time_type(Oid type);
static void require_role(RaStored *stored, const char *what);

static inline bool
role_exists(Oid role)
{
	return SearchSysCacheExists1(AUTHOID, ObjectIdGetDatum(role));
}

static inline Oid
reader_role(void)
{
	return get_role_oid("risk_alert_reader", true);
}

char *
ra_attempt_stored(RaStored *stored, Oid owner, void (*step) (void *arg), void *arg)
{
	char	   *error;

	*stored = (RaStored) {owner};
	if (!role_exists(owner))
		return attempt_as_stand_in(stored, step, arg);
	error = ra_attempt(owner, step, arg);
	if (error == NULL || stored->needs_role ||
		ra_attempt_errcode() != ERRCODE_INSUFFICIENT_PRIVILEGE)
		return error;
	if (attempt_as_stand_in(stored, step, arg) == NULL)
		return NULL;

	/* try again as the owner, to get the error that tells which privilege is missing */
	*stored = (RaStored) {owner};
	return ra_attempt(owner, step, arg);
}

/* Run the step as a superuser, and refuse any expression that must run as its own owner */
static char *
attempt_as_stand_in(RaStored *stored, void (*step) (void *arg), void *arg)
{
	bool		restricted = ra_trust_nobody;
	char	   *volatile error = NULL;

	stored->stand_in = ra_trust_nobody = true;
	PG_TRY();
	{
		error = ra_attempt(BOOTSTRAP_SUPERUSERID, step, arg);
	}
	PG_FINALLY();
	{
		ra_trust_nobody = restricted;
	}
	PG_END_TRY();
	return error;
}

Oid
ra_stored_role(const RaStored *stored)
{
	if (stored->needs_role || (!stored->stand_in && may_call_ours(stored->owner)))
		return stored->owner;

	/* use risk_alert_reader; if it was dropped, use pg_checkpoint, which may read nothing */
	return OidIsValid(reader_role()) ? reader_role() : ROLE_PG_CHECKPOINT;
}

/*
 * May the role call the extension's functions for conditions?  It may if it has one of our roles.
 */
static bool
may_call_ours(Oid role)
{
	Oid			types[] = {TEXTOID, TEXTOID};
	Oid			in_list = GetSysCacheOid3(PROCNAMEARGSNSP, Anum_pg_proc_oid,
										  CStringGetDatum("in_list"),
										  PointerGetDatum(buildoidvector(types, lengthof(types))),
										  ObjectIdGetDatum(get_namespace_oid(RA_EXTENSION, true)));

	return OidIsValid(in_list) && ra_may_execute(in_list, role);
}

bool
ra_stored_calls(RaStored *stored, Oid function)
{
	if (is_same_for_all_roles(function))
		return false;
	require_role(stored, psprintf("calls function %s", format_procedure(function)));
	return true;
}

/* Is the function's result independent of the caller, and may risk_alert_reader execute it? */
static bool
is_same_for_all_roles(Oid function)
{
	HeapTuple	tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(function));
	Form_pg_proc proc;
	bool		same;

	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "cache lookup failed for function %u", function);
	proc = (Form_pg_proc) GETSTRUCT(tuple);
	if (function < FirstNormalObjectId)
		same = proc->provolatile == PROVOLATILE_IMMUTABLE ||
			depends_only_on_settings(function, proc);
	else
		same = superuser_arg(proc->proowner) &&
			(proc->pronamespace == get_namespace_oid(RA_EXTENSION, true) ||
			 (proc->provolatile == PROVOLATILE_IMMUTABLE &&
			  (proc->prolang == ClanguageId || proc->prolang == INTERNALlanguageId)));
	ReleaseSysCache(tuple);
	return same && ra_may_execute(function, reader_role());
}

/*
 * Is this built-in function stable only because of settings, such as the time zone, or the clock?
 * Others read catalogs or tables, like table_to_xml(), or convert text to any type, like
 * record_in().
 */
static bool
depends_only_on_settings(Oid function, Form_pg_proc proc)
{
	switch (function)
	{
		case F_ANYTEXTCAT:
		case F_ARRAY_TO_STRING_ANYARRAY_TEXT:
		case F_ARRAY_TO_STRING_ANYARRAY_TEXT_TEXT:
		case F_CONCAT:
		case F_CONCAT_WS:
		case F_ENUM_IN:
		case F_ENUM_OUT:
		case F_FORMAT_TEXT_ANY:
		case F_NOW:
		case F_STATEMENT_TIMESTAMP:
		case F_TEXTANYCAT:
		case F_TO_NUMBER:
		case F_TRANSACTION_TIMESTAMP:
			return true;
		default:
			break;
	}
	if (strcmp(NameStr(proc->proname), "to_char") == 0 ||
		(is_time_type(proc->prorettype) && strncmp(NameStr(proc->proname), "pg_", 3) != 0))
		return true;
	for (int i = 0; i < proc->pronargs; i++)
	{
		if (is_time_type(proc->proargtypes.values[i]))
			return true;
	}
	return false;
}

/* Is it a date, a time, a timestamp or an interval? */
static bool
is_time_type(Oid type)
{
	char		category;
	bool		preferred;

	get_type_category_preferred(type, &category, &preferred);
	return category == TYPCATEGORY_DATETIME || category == TYPCATEGORY_TIMESPAN;
}

/*
 * A conversion to a user's domain, composite type or range must run as the expression's owner, because the type's owner
 * can attach code to the conversion at any time.
 */
void
ra_stored_converts_to(RaStored *stored, Oid type)
{
	Oid			element = get_element_type(type);
	char		kind = get_typtype(OidIsValid(element) ? element : type);

	if (type >= FirstNormalObjectId && kind != TYPTYPE_BASE && kind != TYPTYPE_ENUM)
		require_role(stored, psprintf("makes a value of type %s", format_type_be(type)));
}

/*
 * An expression with an ordinary role's operator must run as the expression's owner.  The planner may replace the
 * operator by its negator or commutator, and the operator's owner chooses those.
 */
void
ra_stored_has_node(RaStored *stored, const Node *node, Oid opno)
{
	if (opno >= FirstNormalObjectId && !ra_superuser_owns_operator(opno))
		require_role(stored, psprintf("uses operator %s", format_operator(opno)));
	if (IsA(node, SQLValueFunction) && exprType(node) == NAMEOID)
		require_role(stored, "asks for the current role");
#if PG_VERSION_NUM >= 160000
	if (IsA(node, JsonConstructorExpr))
		require_role(stored, "may call a cast to json");
#endif
#if PG_VERSION_NUM >= 170000
	if (IsA(node, JsonExpr))
		ra_stored_converts_to(stored, exprType(node));
#endif
}

/*
 * Record that the expression must run as its owner; "what" gives the reason.  Raises an error if a superuser is
 * standing in for the owner.
 */
static void
require_role(RaStored *stored, const char *what)
{
	if (stored->stand_in)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("it %s, and its owner no longer exists", what)));
	stored->needs_role = true;
}
