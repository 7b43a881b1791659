/*
 * hooks.c
 *	  Calls the modules, in a fixed order, around utility commands and at the end of transactions.
 *
 * No other file installs a ProcessUtility hook or a transaction callback, except
 * cluster/twophase/xact.c: its callback decides global transactions, so it must run after those of
 * all other libraries, and after the one here.
 *
 * The functions listed here run in every process for every transaction or command, also in
 * databases without the extension.  Each must return quickly when it has nothing to do.
 */
#include "postgres.h"

#include "access/xact.h"

#include "alerts/change_notice.h"
#include "base/api_key.h"
#include "base/command.h"
#include "capture/bypass/missed.h"
#include "capture/bypass/restoring.h"
#include "capture/bypass/untriggered.h"
#include "capture/capture.h"
#include "capture/history/change_log.h"
#include "capture/history/commit_order.h"
#include "capture/history/rewrites.h"
#include "capture/later_changes.h"
#include "capture/waking.h"
#include "cluster/recovery/part.h"
#include "cluster/twophase/xact.h"
#include "features/eval/budget.h"
#include "features/eval/owner_session.h"
#include "features/eval/trial.h"
#include "features/overlay/outdated.h"
#include "features/overlay/statement_rows.h"
#include "features/overlay/xact_cache.h"
#include "features/reference/shared_index.h"
#include "features/update/disorder.h"
#include "features/update/older.h"
#include "hooks.h"
#include "rules/api/assess.h"
#include "rules/ddl/bypassing.h"
#include "rules/ddl/depend.h"
#include "rules/ddl/dropped.h"
#include "rules/ddl/enabled.h"
#include "rules/ddl/former_names.h"
#include "rules/ddl/hint.h"
#include "rules/ddl/maintenance.h"
#include "rules/ddl/referenced.h"
#include "rules/ddl/rename.h"
#include "rules/ddl/repack.h"
#include "rules/ddl/restore.h"
#include "rules/ddl/roles.h"
#include "rules/load/ruleset.h"
#include "runtime/replication.h"
#include "runtime/utility.h"
#include "runtime/warm_start.h"
#include "scale/scale.h"
#include "screen/after_row.h"
#include "screen/ddl/audit.h"
#include "screen/ddl/follow.h"
#include "screen/row/entities.h"
#include "screen/row/statements.h"
#include "screen/score/reserve.h"
#include "screen/timeout/deadline.h"

static void process_utility(PlannedStmt *pstmt, const char *query, bool read_only_tree,
							ProcessUtilityContext context, ParamListInfo params,
							QueryEnvironment *env, DestReceiver *dest, QueryCompletion *qc);
static void execute_command(RaCommand *command);
static void xact_callback(XactEvent event, void *arg);
static void subxact_callback(SubXactEvent event, SubTransactionId subid, SubTransactionId parent,
							 void *arg);

/*
 * Each handler wraps those below it: work before the command is done from top to bottom, work
 * after it from bottom to top.
 */
static const RaCommandHandler command_handlers[] = {
	ra_owner_session_command,	/* restrict the commands of a verdict's triggers */
	ra_part_command,			/* record a branch of a global transaction before PREPARE */
	ra_screen_follow_command,	/* keep column names in screen() triggers up to date */
	ra_screen_audit_command,	/* record changes of screens in the audit log */
	ra_untriggered_command,		/* report rows that come or go without firing triggers */
	ra_enabled_command,			/* undo what ENABLE TRIGGER ALL does to our triggers */
	ra_repack_command,			/* refuse REPACK (CONCURRENTLY) of tables in use */
	ra_maintenance_command,		/* limit the wait of VACUUM FULL for our tables */
	ra_rewrites_command,		/* record rewrites of watched tables for backtests */
	ra_depend_command,			/* record deferred dependencies before DROP and ALTER TABLE */
	ra_bypassing_command,		/* refuse changes that would let rows past the rules */
	ra_roles_command,			/* refuse to drop, and reassign, the owners of rules */
	ra_hint_command,			/* say what to do if these dependencies block the command */
	ra_referenced_command,		/* guard and follow what references and sources use */
	ra_dropped_command,			/* detach the streams of dropped tables */
	ra_citus_command,			/* follow a table that Citus replaces */
	ra_restoring_command,		/* neither screen nor score the rows of a dump */
	ra_restore_command,			/* refresh a stream when a restore creates its trigger */
	ra_former_names_command,	/* record renamed enum labels and referenced columns */
	ra_rename_command,			/* rewrite rules and features after a rename or type change */
	ra_shared_indexes_command,	/* free the indexes of a dropped database or extension */
	ra_statements_command,		/* note which tables COPY is writing */
	ra_exchange_command,		/* have owners told of a prepared transaction's changes */
	ra_utility_command,			/* start, stop and wake workers */
	execute_command,
};

static ProcessUtility_hook_type prev_process_utility = NULL;

void
ra_hooks_init(bool preloaded)
{
	/* PostgreSQL calls the callback that was registered last first */
	if (preloaded)
		ra_xact_register();
	RegisterXactCallback(xact_callback, NULL);
	RegisterSubXactCallback(subxact_callback, NULL);

	if (preloaded)
	{
		prev_process_utility = ProcessUtility_hook;
		ProcessUtility_hook = process_utility;
	}
}

static void
process_utility(PlannedStmt *pstmt, const char *query, bool read_only_tree,
				ProcessUtilityContext context, ParamListInfo params,
				QueryEnvironment *env, DestReceiver *dest, QueryCompletion *qc)
{
	RaCommand	command = {
		.pstmt = pstmt, .query = query, .read_only_tree = read_only_tree, .context = context,
		.params = params, .env = env, .dest = dest, .qc = qc, .next = command_handlers
	};

	ra_command_run(&command);
}

/* Hand the command to the hooks of libraries that were loaded earlier, or to the server */
static void
execute_command(RaCommand *command)
{
	ProcessUtility_hook_type run = prev_process_utility ? prev_process_utility :
		standard_ProcessUtility;

	run(command->pstmt, command->query, command->read_only_tree, command->context,
		command->params, command->env, command->dest, command->qc);
}

static void
xact_callback(XactEvent event, void *arg)
{
	/* This runs queries, so it must precede what cleans up after them */
	ra_citus_xact(event);

	/* State of this process.  Rule sets are freed last, since the rest may refer to them. */
	ra_screen_entities_xact(event);
	ra_after_row_xact(event);
	ra_reserve_xact(event);
	ra_proposed_xact(event);
	ra_kept_xact(event);
	ra_older_xact(event);
	ra_disorder_xact(event);
	ra_assess_xact(event);
	ra_trial_xact(event);
	ra_waking_xact(event);
	ra_shared_indexes_xact(event);
	ra_ruleset_xact(event);

	/* Work before commit, which may write or fail */
	ra_replication_xact(event);
	ra_untriggered_xact(event);
	ra_missed_xact(event);
	ra_later_changes_xact(event);
	ra_change_log_xact(event);
	ra_commit_order_xact(event);
	ra_warm_start_xact(event);
	ra_part_xact(event);
	ra_change_notice_xact(event);
	ra_outdated_xact(event);

	/* Tell the background processes what has been committed */
	ra_reservations_xact(event);
	ra_utility_xact(event);

	ra_api_key_xact(event);
}

static void
subxact_callback(SubXactEvent event, SubTransactionId subid, SubTransactionId parent, void *arg)
{
	ra_screen_entities_subxact(event);
	ra_missed_subxact(event);
	ra_reservations_subxact(event, subid);
	ra_kept_subxact(event);
	ra_change_notice_subxact(event, subid);
	ra_budget_subxact(event);
	ra_deadline_subxact(event);
}
