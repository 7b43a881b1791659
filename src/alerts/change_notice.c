/*
 * change_notice.c
 *	  Notifies the channel risk_alert_changes of analysts' actions.
 *
 * A transaction that has executed NOTIFY cannot be prepared, but resolve() and the like must work
 * in two-phase commit.  So payloads are collected here, and sent only by an ordinary commit.
 */
#include "postgres.h"

#include "commands/async.h"
#include "fmgr.h"
#include "nodes/pg_list.h"
#include "utils/builtins.h"
#include "utils/memutils.h"

#include "alerts/change_notice.h"

typedef struct Notice
{
	SubTransactionId subid;
	char	   *payload;
} Notice;

/* The transaction's Notices, oldest first, in TopTransactionContext */
static List *notices = NIL;

PG_FUNCTION_INFO_V1(ra_notify_at_commit);

/* risk_alert_internal._notify_at_commit(payload text) */
Datum
ra_notify_at_commit(PG_FUNCTION_ARGS)
{
	MemoryContext caller = MemoryContextSwitchTo(TopTransactionContext);
	Notice	   *notice = palloc(sizeof(Notice));

	notice->subid = GetCurrentSubTransactionId();
	notice->payload = text_to_cstring(PG_GETARG_TEXT_PP(0));
	notices = lappend(notices, notice);
	MemoryContextSwitchTo(caller);
	PG_RETURN_VOID();
}

void
ra_change_notice_xact(XactEvent event)
{
	List	   *pending = notices;
	ListCell   *lc;

	notices = NIL;
	if (event != XACT_EVENT_PRE_COMMIT)
		return;
	foreach(lc, pending)
		Async_Notify("risk_alert_changes", ((Notice *) lfirst(lc))->payload);
}

/* Forget the notices of an aborted subtransaction, and of its children, whose IDs are higher */
void
ra_change_notice_subxact(SubXactEvent event, SubTransactionId subid)
{
	while (event == SUBXACT_EVENT_ABORT_SUB && notices != NIL &&
		   ((Notice *) llast(notices))->subid >= subid)
		notices = list_delete_last(notices);
}
