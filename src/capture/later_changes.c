/*
 * later_changes.c
 *	  Tells the worker when a transaction changes what the rules of a row that it has screened read.
 *
 * A trigger that fires after the screen may put the card on a list, or update a referenced balance.
 * The worker must then score the row again, but it compares only the stream's own windows
 * (worker/verdicts.c).  So such a change queues an RA_OP_REFERENCE event without data.
 */
#include "postgres.h"

#include "access/xact.h"
#include "utils/memutils.h"
#include "utils/syscache.h"

#include "capture/capture.h"
#include "capture/later_changes.h"

typedef struct Watch
{
	Oid			root;
	Oid			input;
	SubTransactionId reported_in;	/* a rollback of this subtransaction removes the event */
} Watch;

/* The Watches of this transaction, in TopTransactionContext */
static List *watches = NIL;

/* The reset callback of TopTransactionContext */
static void
forget_watches(void *arg)
{
	watches = NIL;
}

void
ra_later_changes_watch(Oid root, Oid input)
{
	static MemoryContextCallback callback = {.func = forget_watches};
	Watch		watch = {root, input, InvalidSubTransactionId};
	MemoryContext caller;
	ListCell   *lc;

	foreach(lc, watches)
	{
		Watch	   *known = lfirst(lc);

		if (known->root == root && known->input == input)
		{
			*known = watch;
			return;
		}
	}
	caller = MemoryContextSwitchTo(TopTransactionContext);
	watches = lappend(watches, memcpy(palloc(sizeof(Watch)), &watch, sizeof(Watch)));
	MemoryContextSwitchTo(caller);
	if (list_length(watches) == 1)
		MemoryContextRegisterResetCallback(TopTransactionContext, &callback);
}

void
ra_later_changes_report(Oid input)
{
	ListCell   *lc;

	foreach(lc, watches)
	{
		Watch	   *watch = lfirst(lc);

		if (watch->input != input || watch->reported_in == GetCurrentSubTransactionId() ||
			!SearchSysCacheExists1(RELOID, ObjectIdGetDatum(watch->root)))
			continue;
		ra_capture_notice(watch->root, RA_OP_REFERENCE, NULL, 0);
		watch->reported_in = GetCurrentSubTransactionId();
	}
}
