/*
 * stalls.h
 *	  Shows which sessions are screening a row, and since when.
 */
#ifndef RA_STALLS_H
#define RA_STALLS_H

#include "postgres.h"

/* Set up shared memory; startup is called with AddinShmemInitLock held */
extern void ra_stalls_shmem_request(void);
extern void ra_stalls_shmem_startup(void);

/* Bracket the screening of a row.  ra_stall_end() must also be called after an error. */
extern void ra_stall_begin(int32 stream_id);
extern void ra_stall_end(void);

#endif							/* RA_STALLS_H */
