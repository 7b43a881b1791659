/*
 * reloaded.h
 *	  Fails an expression whose function reads a table that was reloaded after its snapshot.
 */
#ifndef RA_RELOADED_H
#define RA_RELOADED_H

/* Install the executor hook */
extern void ra_reloaded_init(void);

#endif							/* RA_RELOADED_H */
