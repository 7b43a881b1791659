/*
 * extension_lock.h
 *	  Keeps the extension from being dropped during a transaction of the worker.
 */
#ifndef RA_WORKER_EXTENSION_LOCK_H
#define RA_WORKER_EXTENSION_LOCK_H

#include "postgres.h"

/* The extension's OID when worker.c last looked it up; InvalidOid if there was no extension */
extern Oid	ra_worker_extension;

/* True if the extension may have changed since then, so that worker.c must look it up again */
extern bool ra_worker_extension_stale;

/*
 * Lock the extension, so that it cannot be dropped or replaced until the transaction ends.  Call at
 * the start of each of the worker's transactions.  Returns false if the extension is already gone.
 * The caller must then touch none of its tables, and the worker exits soon.
 */
extern bool ra_worker_lock_extension(void);

#endif							/* RA_WORKER_EXTENSION_LOCK_H */
