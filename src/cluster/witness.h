/*
 * witness.h
 *	  Without a coordination service: other nodes tell whether another server has our name.
 */
#ifndef RA_WITNESS_H
#define RA_WITNESS_H

#include "postgres.h"

/* For recovery: are they to be asked? */
extern bool ra_witness_wanted(void);

/* Asks them, unless it has just done so.  Within a transaction. */
extern void ra_witness_ask(void);

/* For the launcher, see RaLauncherDuty */
extern long ra_witness_judge(bool all_started);

#endif							/* RA_WITNESS_H */
