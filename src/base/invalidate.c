/*
 * invalidate.c
 *	  Dispatches cache invalidations to the modules of this extension.
 *
 * A process has 10 slots for relcache callbacks and 64 for syscache callbacks, shared by all
 * libraries; exceeding either limit is FATAL.  So we register a single relcache callback, at
 * library load while slots are still free, and one callback per syscache.
 */
#include "postgres.h"

#include "utils/inval.h"

#include "base/compat.h"
#include "base/invalidate.h"

/* Must be at least the number of call sites of ra_on_relcache() and of ra_on_syscache() */
#define MAX_LISTENERS 32

typedef struct SyscacheListener
{
	int			cacheid;
	RaSyscacheListener listener;
} SyscacheListener;

static RaRelcacheListener relcache_listeners[MAX_LISTENERS];
static int	nrelcache = 0;
static SyscacheListener syscache_listeners[MAX_LISTENERS];
static int	nsyscache = 0;

static void relcache_callback(Datum arg, Oid relid);
static void syscache_callback(Datum arg, SysCacheIdentifier cacheid, uint32 hash);


void
ra_invalidate_init(void)
{
	static bool registered = false;

	if (!registered)
		CacheRegisterRelcacheCallback(relcache_callback, (Datum) 0);
	registered = true;
}

void
ra_on_relcache(RaRelcacheListener listener)
{
	if (nrelcache == MAX_LISTENERS)
		elog(ERROR, "too many listeners to relcache invalidations");
	ra_invalidate_init();
	relcache_listeners[nrelcache++] = listener;
}

void
ra_on_syscache(int cacheid, RaSyscacheListener listener)
{
	bool		known = false;

	if (nsyscache == MAX_LISTENERS)
		elog(ERROR, "too many listeners to syscache invalidations");
	for (int i = 0; i < nsyscache; i++)
		known = known || syscache_listeners[i].cacheid == cacheid;
	if (!known)
		CacheRegisterSyscacheCallback(cacheid, syscache_callback, (Datum) 0);
	syscache_listeners[nsyscache].cacheid = cacheid;
	syscache_listeners[nsyscache++].listener = listener;
}

static void
relcache_callback(Datum arg, Oid relid)
{
	for (int i = 0; i < nrelcache; i++)
		relcache_listeners[i] (relid);
}

static void
syscache_callback(Datum arg, SysCacheIdentifier cacheid, uint32 hash)
{
	for (int i = 0; i < nsyscache; i++)
	{
		if (syscache_listeners[i].cacheid == cacheid)
			syscache_listeners[i].listener(cacheid, hash);
	}
}
