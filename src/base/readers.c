/*
 * readers.c
 *	  Decides which roles may see table values in statistics, and redacts errors for others.
 *
 * Monitoring roles may read statistics, but not the watched tables or the rules.  Error messages
 * can quote both: 'invalid input syntax for type integer: "4711"'.  So code that stores a message
 * for a view also stores a redacted ("plain") text with only names and the SQLSTATE, and the view
 * shows the one that the reader may see.
 */
#include "postgres.h"

#include "catalog/pg_class.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/rls.h"

#include "base/compat.h"
#include "base/readers.h"

PG_FUNCTION_INFO_V1(ra_sees_values_fn);

static bool
has_role(Oid reader, const char *name)
{
	Oid			role = get_role_oid(name, true);

	return OidIsValid(role) && has_privs_of_role(reader, role);
}

bool
ra_sees_values(Oid relid, Oid reader)
{
	bool		missing = false;

	if (!OidIsValid(reader))
		return false;
	if (superuser_arg(reader) || has_role(reader, "risk_alert_admin") ||
		has_role(reader, "risk_alert_analyst") || has_role(reader, "risk_alert_reader"))
		return true;

	/* a role restricted by row-level security could see values of rows hidden from it */
	return OidIsValid(relid) &&
		pg_class_aclcheck_ext(relid, reader, ACL_SELECT, &missing) == ACLCHECK_OK && !missing &&
		ra_may_use_schema(get_rel_namespace(relid), reader) &&
		check_enable_rls(relid, reader, true) != RLS_ENABLED;
}

/* risk_alert_internal._sees_values(relation, reader), for views */
Datum
ra_sees_values_fn(PG_FUNCTION_ARGS)
{
	PG_RETURN_BOOL(ra_sees_values(PG_GETARG_OID(0),
								  get_role_oid(NameStr(*PG_GETARG_NAME(1)), true)));
}

Oid
ra_reader(FunctionCallInfo fcinfo)
{
	return PG_NARGS() == 0 ? GetUserId() : get_role_oid(NameStr(*PG_GETARG_NAME(0)), true);
}

const char *
ra_plain_error(int sqlerrcode)
{
	static char text[sizeof("SQLSTATE 22P02")];

	snprintf(text, sizeof(text), "SQLSTATE %s", unpack_sql_state(sqlerrcode));
	return text;
}

void
ra_throw_plain(const char *what, MemoryContext cxt)
{
	ErrorData  *error;

	MemoryContextSwitchTo(cxt);
	error = CopyErrorData();
	FlushErrorState();
	ereport(ERROR,
			(errcode(error->sqlerrcode),
			 errmsg("%s failed in a parallel query: %s", what, ra_plain_error(error->sqlerrcode)),
			 errdetail_log("%s", error->message),
			 errhint("SET max_parallel_workers_per_gather = 0")));
}
