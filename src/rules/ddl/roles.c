/*
 * roles.c
 *	  Follows DROP ROLE and REASSIGN OWNED for the owners of rules.
 *
 * A rule that calls a user's function runs as its owner (rules/parse/stored.c), so that role must
 * not be dropped.  DROP ROLE can be typed in any database, and only pg_shdepend is visible in all
 * of them.  So a stream records there that the role has a privilege on a function which exists for
 * this purpose, with the stream's ID in place of a column number.  No privilege is really granted.
 * The record is therefore neither dumped nor removed by DROP OWNED, and a restore makes it again
 * when it refreshes the stream.
 *
 * Each stream also records role risk_alert_monitor in this way, which tells watch() in other databases that this one has
 * streams.  That role cannot write rules, so it is never taken for their author.
 *
 * REASSIGN OWNED gives rules, features, models and references to the new owner, as it does other objects.
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/dependency.h"
#include "catalog/namespace.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/memutils.h"
#include "utils/syscache.h"

#include "base/extension.h"
#include "capture/stream.h"
#include "features/eval/identity.h"
#include "rules/ddl/roles.h"
#include "rules/load/load.h"

PG_FUNCTION_INFO_V1(ra_repin_roles);

static Oid	pinning_function(void);
static Datum role_array(List *specs);
static void run_as_superuser(const char *sql, int nargs, Oid *types, Datum *values);


void
ra_pin_roles(int32 stream_id, const List *roles)
{
	Oid			function = pinning_function();
	Oid			marker = get_role_oid("risk_alert_monitor", true);
	Oid		   *members = palloc((list_length(roles) + 1) * sizeof(Oid));
	int			n = 0;
	ListCell   *lc;

	foreach(lc, roles)
		members[n++] = lfirst_oid(lc);
	if (OidIsValid(marker) && !list_member_oid(roles, marker) && OidIsValid(ra_stream_relation(stream_id)))
		members[n++] = marker;
	qsort(members, n, sizeof(Oid), oid_cmp);
	deleteSharedDependencyRecordsFor(ProcedureRelationId, function, stream_id);
	CommandCounterIncrement();
	updateAclDependencies(ProcedureRelationId, function, stream_id, InvalidOid, 0, NULL, n,
						  members);
	CommandCounterIncrement();
}

/*
 * risk_alert_internal._rules_run_as_this_role(stream_id int): record in pg_shdepend the roles that the stream needs
 * now, so that they cannot be dropped.
 */
Datum
ra_repin_roles(PG_FUNCTION_ARGS)
{
	RaUses		uses;
	RaRuleSet  *rs = ra_ruleset_load_all(PG_GETARG_INT32(0), CurrentMemoryContext, &uses);

	ra_pin_roles(PG_GETARG_INT32(0), uses.roles);
	if (rs != NULL)
		MemoryContextDelete(rs->fs.cxt);
	PG_RETURN_VOID();
}

/* Return the function to which our pg_shdepend rows refer */
static Oid
pinning_function(void)
{
	Oid			type = INT4OID;

	return GetSysCacheOid3(PROCNAMEARGSNSP, Anum_pg_proc_oid,
						   CStringGetDatum("_rules_run_as_this_role"),
						   PointerGetDatum(buildoidvector(&type, 1)),
						   ObjectIdGetDatum(get_namespace_oid("risk_alert_internal", true)));
}

void
ra_roles_command(RaCommand *command)
{
	Node	   *stmt = command->pstmt->utilityStmt;
	Datum		args[3];

	if (!(IsA(stmt, DropRoleStmt) || IsA(stmt, ReassignOwnedStmt)) || !ra_extension_concerned())
	{
		ra_command_run(command);
		return;
	}

	/* refuse to drop a role that rules need; the server would refuse too, but without saying what to do */
	if (IsA(stmt, DropRoleStmt))
	{
		args[0] = role_array(((DropRoleStmt *) stmt)->roles);
		if (has_createrole_privilege(GetUserId()) && !ra_version_differs())
			run_as_superuser("SELECT risk_alert_internal._check_roles_unused($1)", 1,
							 (Oid[]) {OIDARRAYOID}, args);
		ra_command_run(command);
		return;
	}

	ra_check_version();

	/* the command comes first, since it checks the caller's privileges */
	args[0] = role_array(((ReassignOwnedStmt *) stmt)->roles);
	args[1] = ObjectIdGetDatum(get_rolespec_oid(((ReassignOwnedStmt *) stmt)->newrole, true));
	args[2] = ObjectIdGetDatum(GetUserId());
	ra_command_run(command);
	CommandCounterIncrement();
	run_as_superuser("SELECT risk_alert_internal._reassign_owned($1, $2, $3)", 3,
					 (Oid[]) {OIDARRAYOID, OIDOID, REGROLEOID}, args);
}

/* Return the OIDs of a list of RoleSpecs as an array.  A role that does not exist is 0. */
static Datum
role_array(List *specs)
{
	Datum	   *roles = palloc(list_length(specs) * sizeof(Datum));
	ListCell   *lc;

	foreach(lc, specs)
	{
		const RoleSpec *spec = lfirst(lc);

		roles[foreach_current_index(lc)] =
			ObjectIdGetDatum(spec->roletype == ROLESPEC_PUBLIC ? InvalidOid :
							 get_rolespec_oid(spec, true));
	}
	return PointerGetDatum(construct_array(roles, list_length(specs), OIDOID, sizeof(Oid), true,
										   TYPALIGN_INT));
}

/* Run a query on our tables.  Not with ra_become(), which would forbid our deferred triggers. */
static void
run_as_superuser(const char *sql, int nargs, Oid *types, Datum *values)
{
	int			level = ra_settings_enter();
	Oid			user;
	int			context;

	GetUserIdAndSecContext(&user, &context);
	SetUserIdAndSecContext(BOOTSTRAP_SUPERUSERID, context | SECURITY_LOCAL_USERID_CHANGE);
	SPI_connect();
	if (SPI_execute_with_args(sql, nargs, types, values, NULL, false, 0) != SPI_OK_SELECT)
		elog(ERROR, "unexpected result of a statement: %s", sql);
	SPI_finish();
	SetUserIdAndSecContext(user, context);
	ra_settings_leave(level);
}
