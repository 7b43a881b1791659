/*
 * expired.c
 *	  Remembers that a stream's screen has timed out in this transaction.
 *
 * Whatever has delayed the screen would probably also delay the work on the stored row.  So for the
 * rest of the transaction, that work runs under the screen's timeout or does not wait for locks.
 */
#include "postgres.h"

#include "screen/timeout/expired.h"

/* The stream whose screen has timed out last in this transaction, or 0, and its timeout in ms */
static int32 limited_stream = 0;
static int	limit_ms;

void
ra_timeout_note(int32 stream_id, int ms)
{
	limited_stream = stream_id;
	limit_ms = ms;
}

bool
ra_timeout_has_expired(int32 stream_id)
{
	return stream_id == limited_stream;
}

int
ra_timeout_expired_ms(int32 stream_id)
{
	return stream_id == limited_stream ? limit_ms : 0;
}

void
ra_timeout_forget(void)
{
	limited_stream = 0;
}
