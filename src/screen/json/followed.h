/*
 * followed.h
 *	  What decide() does besides on a followed table: it waits for the feed, and judges stored rows.
 */
#ifndef RA_SCREEN_FOLLOWED_H
#define RA_SCREEN_FOLLOWED_H

#include "postgres.h"

#include "screen/json/target.h"
#include "screen/score/result.h"

/*
 * Wait until the followed tables that a stream reads have all that their sources have committed, or
 * raise an error with SQLSTATE 40001.  The first argument names the stream.  Call this before
 * locking its table, since the feed may need a lock on it.
 */
extern void ra_followed_catch_up(FunctionCallInfo fcinfo);

/*
 * Have the screen judge a stored row without a decision as a new payment; with "anyway", also one
 * that has a decision.  The caller is connected to SPI.
 */
extern void ra_followed_judge(const RaTarget *target, List *key, bool anyway,
							  RaAwaitedResult *awaited);

/* Have a payment's decision written to the source, after judging it if it has none */
extern void ra_send_decision(int32 stream_id, const char *key);

#endif							/* RA_SCREEN_FOLLOWED_H */
