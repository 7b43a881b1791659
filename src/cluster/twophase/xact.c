/*
 * xact.c
 *	  What the cluster does when (sub)transactions end, in order.
 *
 * There is one callback, and the order stands here:
 *
 *	- Before commit: is a lock lost?  Then branches prepare, and are decided (with
 *	  another look at the locks in between).  Last, changes of configuration are announced: workers
 *	  wait for a transaction that has been.
 *	- After commit or abort: the branches end.  Only then are their connections anybody's,
 *	  and only then the locks that have protected what they did.
 *
 * What is decided here can't be undone, so our callback must come after those of all other
 * libraries: a distributed write of Citus, say, may still fail in its callback, or write to this
 * node.  PostgreSQL calls the latest registered callback first.  So libraries that sessions load
 * later (postgres_fdw) come before us by themselves.  Libraries that stand before this one in
 * shared_preload_libraries would come after it, and Citus insists on standing first.
 * Therefore we move our callback to the end of PostgreSQL's list (register_last()).
 */
#include "postgres.h"

#include "access/xact.h"
#include "utils/memutils.h"

#include "cluster/lock/lock.h"
#include "cluster/net/connection.h"
#include "cluster/twophase/global.h"
#include "cluster/twophase/xact.h"
#include "runtime/announce.h"

/* An entry of PostgreSQL's list of callbacks, XactCallbackItem in its xact.c */
typedef struct Item
{
	struct Item *next;
	XactCallback callback;
	void	   *arg;
} Item;

static void register_last(void);
static Item *register_item(void *arg);
static void xact_callback(XactEvent event, void *arg);
static void subxact_callback(SubXactEvent event, SubTransactionId subid,
							 SubTransactionId parent, void *arg);

void
ra_xact_register(void)
{
	register_last();
	RegisterSubXactCallback(subxact_callback, NULL);
}

/*
 * There is no function that adds to the end of the list.  But whoever has one entry can follow the
 * list from there.  Two entries of ours prove that it looks as we expect: the second one must
 * point to the first.  If it does not, we are where RegisterXactCallback() puts us.
 */
static void
register_last(void)
{
	static int	marks[2];
	Item	   *first = register_item(&marks[0]);
	Item	   *second = register_item(&marks[1]);

	if (second->callback == xact_callback && second->arg == &marks[1] && second->next == first &&
		first->callback == xact_callback && first->arg == &marks[0])
	{
		Item	   *item = MemoryContextAllocZero(TopMemoryContext, sizeof(Item));
		Item	   *last = first;

		while (last->next)
			last = last->next;
		item->callback = xact_callback;
		last->next = item;
	}
	else
		RegisterXactCallback(xact_callback, NULL);
	UnregisterXactCallback(xact_callback, &marks[0]);
	UnregisterXactCallback(xact_callback, &marks[1]);
}

/*
 * Registers our callback, and returns its entry: a memory context gives the piece that was freed
 * last to whoever next asks for that size.  The caller checks whether it is the entry.
 */
static Item *
register_item(void *arg)
{
	Item	   *item = MemoryContextAlloc(TopMemoryContext, sizeof(Item));

	pfree(item);
	RegisterXactCallback(xact_callback, arg);
	return item;
}

static void
xact_callback(XactEvent event, void *arg)
{
	switch (event)
	{
		case XACT_EVENT_PRE_COMMIT:
		case XACT_EVENT_PRE_PREPARE:
			ra_lock_xact(event);
			ra_global_xact(event);
			ra_announce_xact(event);
			break;
		default:
			ra_global_xact(event);
			ra_conn_xact(event);
			ra_lock_xact(event);
			break;
	}
}

static void
subxact_callback(SubXactEvent event, SubTransactionId subid, SubTransactionId parent, void *arg)
{
	ra_global_subxact(event);
	ra_conn_subxact(event);
	ra_lock_subxact(event, subid, parent);
}
