/*
 * later_changes.c
 *	  Tells the worker when a transaction changes what the rules of a row that it has screened read.
 *
 * A trigger that fires after the screen may put the card on a list, or update a referenced balance.
 * The worker must then score the row again, but it compares only the stream's own windows
 * (worker/score/rulings.c).  So such a change queues an RA_OP_REFERENCE event without data.
 *
 * Changes by other transactions are not tracked.  Those that commit within moments of the screen
 * are a race that the worker could lose as well.  A transaction that stays open for longer, or is
 * prepared, queues the event even if it has changed nothing.
 */
#include "postgres.h"

#include "access/xact.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"
#include "utils/timestamp.h"

#include "capture/capture.h"
#include "capture/later_changes.h"

/* A COMMIT that comes this long after the first screened row has the rows scored again */
#define LONG_OPEN_MS 50

typedef struct Watch
{
	Oid			root;
	Oid			input;
	SubTransactionId reported_in;	/* a rollback of this subtransaction removes the event */
} Watch;

/* The Watches of this transaction, in TopTransactionContext */
static List *watches = NIL;

/* When the first of them was made */
static TimestampTz watched_at;

/* Forget the Watches when TopTransactionContext is reset */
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

	if (watches == NIL)
		watched_at = GetCurrentTimestamp();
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

void
ra_later_changes_xact(XactEvent event)
{
	ListCell   *lc;

	if (watches == NIL || (event != XACT_EVENT_PRE_COMMIT && event != XACT_EVENT_PRE_PREPARE))
		return;
	if (event == XACT_EVENT_PRE_COMMIT &&
		!TimestampDifferenceExceeds(watched_at, GetCurrentTimestamp(), LONG_OPEN_MS))
		return;

	/* there is no snapshot during COMMIT, and the server requires one for a table with TOAST */
	PushActiveSnapshot(GetTransactionSnapshot());
	foreach(lc, watches)
		ra_later_changes_report(((Watch *) lfirst(lc))->input);
	PopActiveSnapshot();
}
