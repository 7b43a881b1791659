/*
 * expired.h
 *	  Remembers that a stream's screen has timed out in this transaction.
 */
#ifndef RA_SCREEN_EXPIRED_H
#define RA_SCREEN_EXPIRED_H

#include "postgres.h"

/* Record that the stream's screen has exceeded its timeout of "ms" */
extern void ra_timeout_note(int32 stream_id, int ms);

/* Was the latest timeout in this transaction one of the stream's screen? */
extern bool ra_timeout_has_expired(int32 stream_id);

/* Return the screen's timeout if ra_timeout_has_expired(), and otherwise 0, for no limit */
extern int	ra_timeout_expired_ms(int32 stream_id);

/* Forget the timeout, at the end of the transaction */
extern void ra_timeout_forget(void);

#endif							/* RA_SCREEN_EXPIRED_H */
