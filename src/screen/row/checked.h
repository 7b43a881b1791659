/*
 * checked.h
 *	  Remembers what the screen has checked, so that a stored row needs no second check.
 */
#ifndef RA_SCREEN_CHECKED_H
#define RA_SCREEN_CHECKED_H

#include "postgres.h"

/* The checks that are repeated for a row that is stored with other values than the screen saw */
typedef enum RaRowCheck
{
	RA_CHECKED_LIMITS,			/* see score/limits.c */
	RA_CHECKED_PAYMENT,			/* see payment/payment.c */
	RA_CHECKED_RULE				/* see score/altered.c */
} RaRowCheck;

/*
 * Remember the hash of the values that a check has accepted, until "lifetime" is reset.  If other
 * triggers run before the row is stored, and rows that they store would outdate the check, then
 * exposed_stream is the row's stream.  Otherwise it is 0.
 */
extern void ra_checked_remember(RaRowCheck check, MemoryContext lifetime, uint64 hash,
								int32 exposed_stream);

/* Has the check accepted this hash of a stored row?  If so, the remembered hash is used up. */
extern bool ra_checked_take(RaRowCheck check, int32 stream_id, uint64 hash);

#endif							/* RA_SCREEN_CHECKED_H */
