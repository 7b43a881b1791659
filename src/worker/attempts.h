/*
 * attempts.h
 *	  Adds refused rows to the cached windows.
 */
#ifndef RA_ATTEMPTS_H
#define RA_ATTEMPTS_H

#include "postgres.h"

#include "features/load/refused_rows.h"

/* Add refused rows, already stored in their table, to the windows.  Call outside a transaction. */
extern void ra_attempts_apply(const RaRefusedEvent *refused, int n);

/*
 * Evaluate the shadow rules for the refused rows that ra_attempts_apply() could not process, as
 * when a table was locked.  Call outside a transaction.
 */
extern void ra_attempts_tick(void);

#endif							/* RA_ATTEMPTS_H */
