/*
 * warm_start.h
 *	  Delays new connections after a restart until the workers have loaded their large windows.
 */
#ifndef RA_WARM_START_H
#define RA_WARM_START_H

#include "postgres.h"

#include "access/xact.h"

/* Called whenever shared memory is created, which includes a restart after a crash */
extern void ra_warm_start_shmem_request(void);
extern void ra_warm_start_shmem_startup(void);

/* Wait, if this is a client's first transaction and the workers of its database are loading */
extern void ra_warm_start_xact(XactEvent event);

/* In a worker's transaction: does it have large windows, and has it finished loading them? */
extern void ra_warm_start_report(int share, bool large, bool done);

#endif							/* RA_WARM_START_H */
