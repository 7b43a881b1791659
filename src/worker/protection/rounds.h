/*
 * rounds.h
 *	  Runs the checks of view protection periodically, and tracks the progress of workers.
 */
#ifndef RA_PROTECTION_ROUNDS_H
#define RA_PROTECTION_ROUNDS_H

#include "postgres.h"

#include "runtime/shmem.h"

/* Return the minimum milliseconds between two rounds of checks, or LONG_MAX if they are disabled */
extern long ra_protection_period(void);

/*
 * Return the milliseconds that an idle worker may sleep without delaying the next round of checks.
 */
extern long ra_protection_sleep_ms(void);

/* Run a round of checks if one is due.  The first worker calls this between batches. */
extern void ra_protection_tick(void);

/* Has the first worker missed its rounds, so that another process should run one? */
extern bool ra_protection_overdue(RaDatabase *db);

/*
 * Run a round of checks.  The caller's transaction must have a snapshot and a lock on the
 * extension.  Returns the time at which the next alert is due, or DT_NOEND.
 */
extern TimestampTz ra_protection_round(void);

#endif							/* RA_PROTECTION_ROUNDS_H */
