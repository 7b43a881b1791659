/*
 * invalidate.h
 *	  Dispatches cache invalidations to the modules of this extension.
 */
#ifndef RA_INVALIDATE_H
#define RA_INVALIDATE_H

#include "postgres.h"

/*
 * Register a listener for relcache invalidations.  relid is InvalidOid if all relations are
 * affected.  The listener can be called at any time and must not access catalogs.
 */
typedef void (*RaRelcacheListener) (Oid relid);
extern void ra_on_relcache(RaRelcacheListener listener);

/* Register a listener for invalidations of a syscache.  hash is 0 if all entries are affected. */
typedef void (*RaSyscacheListener) (int cacheid, uint32 hash);
extern void ra_on_syscache(int cacheid, RaSyscacheListener listener);

/* Register our relcache callback with the server.  Called when the library is loaded. */
extern void ra_invalidate_init(void);

#endif							/* RA_INVALIDATE_H */
