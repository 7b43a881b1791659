/*
 * rounds.h
 *	  Runs the checks of view protection periodically, and tracks the progress of workers.
 */
#ifndef RA_PROTECTION_ROUNDS_H
#define RA_PROTECTION_ROUNDS_H

#include "postgres.h"

#include "runtime/shmem.h"

/* Least milliseconds between two regular rounds; LONG_MAX if they are disabled */
extern long ra_protection_period(void);

/* Milliseconds that an idle worker may sleep without delaying the next round */
extern long ra_protection_sleep_ms(void);

/* Run a round if one is due.  The first worker calls this between batches. */
extern void ra_protection_tick(void);

/* Has the first worker missed its rounds, so that another process should run one? */
extern bool ra_protection_overdue(RaDatabase *db);

/*
 * Run a round, in a transaction that has a snapshot and has locked the extension.  Returns when the
 * next alert is due, or DT_NOEND.
 */
extern TimestampTz ra_protection_round(void);

#endif							/* RA_PROTECTION_ROUNDS_H */
