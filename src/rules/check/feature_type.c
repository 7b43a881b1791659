/*
 * feature_type.c
 *	  Limits the types of features that analysts propose.
 *
 * A rule is parsed again when one of its features changes, and runs with its own author's
 * privileges.  The owner of a type can add implicit casts to it, and so choose code that such a
 * rule calls.  Therefore only administrators can choose any type.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/syscache.h"

#include "features/define/owner.h"
#include "rules/check/feature_type.h"

void
ra_check_feature_type(Oid author, Oid type, Oid relid)
{
	HeapTuple	tuple = SearchSysCache1(TYPEOID, ObjectIdGetDatum(type));
	Oid			owner;

	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "cache lookup failed for type %u", type);
	owner = ((Form_pg_type) GETSTRUCT(tuple))->typowner;
	ReleaseSysCache(tuple);

	if (superuser_arg(owner) || owner == ra_owner_of(relid) ||
		has_privs_of_role(author, get_role_oid("risk_alert_admin", false)))
		return;
	ereport(ERROR,
			(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
			 errmsg("only administrators can make a feature of type %s", format_type_be(type)),
			 errdetail("The type belongs neither to a superuser nor to the table's owner, and its "
					   "casts would run with the privileges of the rules' authors."),
			 errhint("Cast the aggregate's argument to a built-in type, such as text.")));
}
