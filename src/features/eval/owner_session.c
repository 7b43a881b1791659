/*
 * owner_session.c
 *	  Runs a statement on an application's table as a new session of the table's owner would.
 *
 * The statement belongs to the caller's transaction, but the caller and the owner need not trust
 * each other.  So the table's triggers see none of the caller's settings, cached plans or temporary
 * tables, and run in a security-restricted operation, which can leave nothing in the session.
 *
 * PostgreSQL refuses to defer a trigger in such an operation, since the commit would run it as the
 * caller.  If that happens, the statement is rolled back and repeated in three phases:
 *
 * 1. Fire the caller's deferred triggers, as the commit would.
 * 2. Run the statement with deferred constraints.  Only its utility commands are restricted, which
 *	  covers everything else that a security-restricted operation forbids.
 * 3. Fire the deferred triggers, which are now all the statement's, as the owner.
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/namespace.h"
#include "commands/trigger.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/plancache.h"
#include "utils/rel.h"
#include "utils/varlena.h"

#include "features/eval/identity.h"
#include "features/eval/owner_session.h"
#include "features/eval/settings.h"
#include "runtime/shmem.h"

/* "restricting" is true during a restricted attempt, and "deferring" during phases 2 and 3 */
static bool restricting = false;
static bool deferring = false;

static bool try_restricted(Relation rel, void (*step) (void *arg), void *arg);
static void notice_refusal(void *refused);
static void run_step(Relation rel, void (*step) (void *arg), void *arg, bool defer);
static char *path_for_triggers(Relation rel);
static void set_search_path(const char *path);
static void set_restricted(bool restricted);
static void set_constraints(bool deferred);

void
ra_in_owner_session(Relation rel, void (*step) (void *arg), void *arg)
{
	/* the latest transaction in which this function has made all constraints immediate */
	static FullTransactionId immediate = {0};
	RaIdentity	caller;

	/* in a nested call, pending triggers may be another role's; phase 2 needs our utility hook */
	if (deferring || InSecurityRestrictedOperation() || ra_shared == NULL)
		run_step(rel, step, arg, false);
	else if (FullTransactionIdEquals(immediate, GetTopFullTransactionId()) ||
			 !try_restricted(rel, step, arg))
	{
		immediate = GetTopFullTransactionId();
		ra_become(GetOuterUserId(), &caller);
		set_search_path(ra_outer_search_path());
		set_constraints(false);
		ra_unbecome(&caller);
		run_step(rel, step, arg, true);
	}
}

/* Restrict the utility commands of phase 2.  CALL and DO only contain other statements. */
void
ra_owner_session_command(RaCommand *command)
{
	const Node *statement = command->pstmt->utilityStmt;
	bool		restricts = deferring && !InSecurityRestrictedOperation() &&
		!IsA(statement, CallStmt) && !IsA(statement, DoStmt);

	/*
	 * SET CONSTRAINTS could fire the caller's deferred triggers as the owner.  Fail, so that the statement is
	 * repeated after those triggers have been fired (phase 1 in the file header).
	 */
	if (restricting && IsA(statement, ConstraintsSetStmt))
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("cannot execute SET CONSTRAINTS within security-restricted operation")));
	if (restricts)
		set_restricted(true);
	ra_command_run(command);
	if (restricts)
		set_restricted(false);
}

/* Run the step in a subtransaction.  Returns false if it may have failed by deferring a trigger. */
static bool
try_restricted(Relation rel, void (*step) (void *arg), void *arg)
{
	MemoryContext cxt = CurrentMemoryContext;
	ResourceOwner resources = CurrentResourceOwner;
	ErrorData  *volatile error = NULL;
	volatile bool refused = false;
	ErrorContextCallback notice = {error_context_stack, notice_refusal, unvolatize(bool *, &refused)};

	BeginInternalSubTransaction(NULL);
	MemoryContextSwitchTo(cxt);
	PG_TRY();
	{
		error_context_stack = &notice;
		run_step(rel, step, arg, false);
		if (refused)
			RollbackAndReleaseCurrentSubTransaction();
		else
			ReleaseCurrentSubTransaction();
	}
	PG_CATCH();
	{
		MemoryContextSwitchTo(cxt);
		error = CopyErrorData();
		FlushErrorState();
		RollbackAndReleaseCurrentSubTransaction();
	}
	PG_END_TRY();
	MemoryContextSwitchTo(cxt);
	CurrentResourceOwner = resources;
	if (error != NULL && (!refused || error->sqlerrcode == ERRCODE_QUERY_CANCELED))
		ReThrowError(error);
	return !refused;
}

/* An error context callback that sees the refusal to defer a trigger, even if a function catches it */
static void
notice_refusal(void *refused)
{
	*(bool *) refused |= geterrcode() == ERRCODE_INSUFFICIENT_PRIVILEGE;
}

/* Run the step as the owner: restricted, or with "defer" as phases 2 and 3 */
static void
run_step(Relation rel, void (*step) (void *arg), void *arg, bool defer)
{
	bool		was_restricting = restricting;
	bool		was_deferring = deferring;
	bool		replans = MyBgworkerEntry == NULL || ra_has_own_code(rel);
	RaIdentity	caller;

	ra_become(rel->rd_rel->relowner, &caller);
	ra_settings_of_login(GetUserId());
	set_search_path(path_for_triggers(rel));

	/*
	 * A plan keeps the effects of settings, such as the time zone of a literal.  Planning again takes
	 * half the time of a deadline, so our own processes do it only for the table's code.
	 */
	if (replans)
		ResetPlanCache();
	PG_TRY();
	{
		restricting = !defer;
		deferring |= defer;
		if (defer)
			set_constraints(true);
		set_restricted(!defer);
		step(arg);
		set_restricted(true);
		if (defer)
			set_constraints(false);
	}
	PG_FINALLY();
	{
		restricting = was_restricting;
		deferring = was_deferring;
		if (replans)
			ResetPlanCache();
	}
	PG_END_TRY();
	ra_unbecome(&caller);
}

bool
ra_has_own_code(Relation rel)
{
	Oid			ours = get_namespace_oid("risk_alert", false);

	for (int i = 0; rel->trigdesc != NULL && i < rel->trigdesc->numtriggers; i++)
	{
		const Trigger *trigger = &rel->trigdesc->triggers[i];

		if (!trigger->tgisinternal && get_func_namespace(trigger->tgfoid) != ours)
			return true;
	}
	return rel->rd_rel->relhassubclass || rel->rd_rel->relhasrules || rel->rd_rel->relrowsecurity;
}

/*
 * Return the present search_path with the caller's temporary tables last.  The table's schema is
 * added for applications that set the path after connecting.
 */
static char *
path_for_triggers(Relation rel)
{
	const char *schema = quote_identifier(get_namespace_name(RelationGetNamespace(rel)));
	const char *path = "";
	List	   *names;
	ListCell   *lc;

	if (strcmp(namespace_search_path, "\"$user\", public") == 0)
		return psprintf("\"$user\", %s, public, pg_temp", schema);
	(void) SplitIdentifierString(pstrdup(namespace_search_path), ',', &names);
	foreach(lc, names)
	{
		if (strcmp(lfirst(lc), "pg_temp") != 0)
			path = psprintf("%s%s, ", path, quote_identifier(lfirst(lc)));
	}
	return psprintf("%s%s, pg_temp", path, schema);
}

static void
set_search_path(const char *path)
{
	(void) set_config_option("search_path", path, PGC_USERSET, PGC_S_SESSION, GUC_ACTION_SAVE, true,
							 0, false);
}

/* Enter or leave the security-restricted operation.  Forced row-level security applies in both. */
static void
set_restricted(bool restricted)
{
	SetUserIdAndSecContext(GetUserId(), SECURITY_LOCAL_USERID_CHANGE |
						   (restricted ? SECURITY_RESTRICTED_OPERATION : 0));
}

/* SET CONSTRAINTS ALL */
static void
set_constraints(bool deferred)
{
	CommandCounterIncrement();
	AfterTriggerSetState(&(ConstraintsSetStmt) {.type = T_ConstraintsSetStmt, .deferred = deferred});
}
