/*
 * api_key.c
 *	  Runs a transaction as the role of an API key, and cleans the session afterwards.
 *
 * begin_api_request() changes the current user as a SECURITY DEFINER function does, but until the
 * end of the transaction.  In that state the server refuses SET ROLE, RESET ROLE and SET SESSION
 * AUTHORIZATION, so no trigger or function can leave the key's role.  Deferred triggers and held
 * cursors run before the transaction ends, and therefore also as that role.
 *
 * session_user remains the login, and some functions trust it.  So the login must have no rights
 * that a request could borrow.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/namespace.h"
#include "catalog/pg_auth_members.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_type.h"
#include "commands/async.h"
#include "commands/prepare.h"
#include "commands/sequence.h"
#include "miscadmin.h"
#include "storage/lock.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/catcache.h"
#include "utils/guc.h"
#include "utils/portal.h"
#include "utils/syscache.h"

#include "base/api_key.h"
#include "base/extension.h"
#include "base/kept_plan.h"

PG_FUNCTION_INFO_V1(ra_begin_api_request);
PG_FUNCTION_INFO_V1(ra_end_api_request);

static Oid	login = InvalidOid; /* the login role; valid while a request's transaction runs */
static bool needs_cleaning = false;

static void check_login(void);
static Oid	find_key_role(Datum digest);
static void clean_session(void);

/* risk_alert.begin_api_request(digest bytea) */
Datum
ra_begin_api_request(PG_FUNCTION_ARGS)
{
	Oid			role;

	check_login();

	/* a connection pooler may have sent the last end_api_request() to another session */
	if (needs_cleaning)
		clean_session();
	role = find_key_role(PG_ARGISNULL(0) ? CStringGetTextDatum("") : PG_GETARG_DATUM(0));

	login = GetUserId();
	needs_cleaning = true;
	SetUserIdAndSecContext(role, SECURITY_LOCAL_USERID_CHANGE);
	PG_RETURN_VOID();
}

/* risk_alert.end_api_request() */
Datum
ra_end_api_request(PG_FUNCTION_ARGS)
{
	check_login();
	clean_session();
	PG_RETURN_VOID();
}

bool
ra_serves_api_request(void)
{
	return OidIsValid(login);
}

void
ra_api_key_xact(XactEvent event)
{
	if (OidIsValid(login) &&
		(event == XACT_EVENT_COMMIT || event == XACT_EVENT_PREPARE || event == XACT_EVENT_ABORT))
	{
		SetUserIdAndSecContext(login, 0);
		login = InvalidOid;
	}
}

/* Refuse a caller that is not the plain login of an API server, between two requests */
static void
check_login(void)
{
	Oid			user;
	int			context;
	CatCList   *memberships;
	bool		has_rights = superuser();

	/* refuse a subtransaction or SECURITY DEFINER function, since its end would undo the change of user */
	GetUserIdAndSecContext(&user, &context);
	if (context != 0 || user != GetSessionUserId() || IsSubTransaction())
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("an API request cannot begin or end inside another request, another role "
						"or a subtransaction")));

	memberships = SearchSysCacheList1(AUTHMEMMEMROLE, ObjectIdGetDatum(user));
	for (int i = 0; i < memberships->n_members; i++)
		has_rights |= ((Form_pg_auth_members) GETSTRUCT(&memberships->members[i]->tuple))->roleid !=
			get_role_oid("risk_alert_api", true);
	ReleaseSysCacheList(memberships);
	if (has_rights)
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("role \"%s\" has too many rights to serve the API",
						GetUserNameFromId(user, false)),
				 errdetail("It must not be a superuser, nor a member of any role but "
						   "risk_alert_api."),
				 errhint("CREATE ROLE api_server LOGIN IN ROLE risk_alert_api")));
	ra_check_version();
}

/* Return the role of the key that has this digest.  Raises an error if the key is not valid. */
static Oid
find_key_role(Datum digest)
{
	static SPIPlanPtr plan = NULL;
	Oid			user = GetUserId();
	Oid			role = InvalidOid;
	const char *state = "unknown";
	bool		isnull;

	SetUserIdAndSecContext(BOOTSTRAP_SUPERUSERID, SECURITY_LOCAL_USERID_CHANGE);
	SPI_connect();
	ra_kept_plan(&plan, "SELECT role, state FROM risk_alert.api_keys "
				 "WHERE hash OPERATOR(pg_catalog.=) pg_catalog.sha256($1)",
				 1, (Oid[]) {BYTEAOID});
	if (SPI_execute_plan(plan, &digest, NULL, true, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not look up an API key");
	if (SPI_processed > 0)
	{
		HeapTuple	row = SPI_tuptable->vals[0];

		role = DatumGetObjectId(SPI_getbinval(row, SPI_tuptable->tupdesc, 1, &isnull));
		state = SPI_getvalue(row, SPI_tuptable->tupdesc, 2);
	}
	if (strcmp(state, "valid") != 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_AUTHORIZATION_SPECIFICATION),
				 errmsg("the API key is %s", state),
				 errhint("An administrator sees the keys with SELECT * FROM risk_alert.api_keys")));
	SPI_finish();
	SetUserIdAndSecContext(user, 0);
	return role;
}

/*
 * Do what DISCARD ALL does, but keep the cached plans: they hold no data, and planning again would
 * cost more than a decision.
 */
static void
clean_session(void)
{
	PortalHashTableDeleteAll();
	ResetAllOptions();
	DropAllPreparedStatements();
	Async_UnlistenAll();
	LockReleaseSession(USER_LOCKMETHOD);
	ResetTempTableNamespace();
	ResetSequenceCaches();
	needs_cleaning = false;
}
