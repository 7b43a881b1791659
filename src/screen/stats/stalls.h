/*
 * stalls.h
 *	  Shows which sessions are screening a row, and since when.
 */
#ifndef RA_STALLS_H
#define RA_STALLS_H

#include "postgres.h"

#include "base/shmem_area.h"

extern const RaShmemArea ra_stalls_shmem;

/*
 * Run a step in the screening of a row, and let other sessions see how long it is taking.  Returns
 * false if it exceeded "ms" and was rolled back (deadline.h); 0 means no limit.  A lock timeout
 * fails the rule or feature that it occurs in, even if a function catches it.
 */
extern bool ra_run_watched(int32 stream_id, int ms, void (*step) (void *arg), void *arg);

/* Is any session of the server screening a row right now? */
extern bool ra_any_screening(void);

#endif							/* RA_STALLS_H */
