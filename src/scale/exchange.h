/*
 * exchange.h
 *	  The process that sends a database's changes to their owners, and loads the windows it owns.
 */
#ifndef RA_EXCHANGE_H
#define RA_EXCHANGE_H

#include "postgres.h"

#include "fmgr.h"

/* These two wait for a limited time, and return false if the work was not done by then. */

/* Have all changes of the stream sent that are committed by now */
extern bool ra_exchange_send(int32 stream_id);

/* Have the windows loaded that a message with questions needs (message.h) */
extern bool ra_exchange_load(int32 stream_id, uint64 signature, const char *message);

/* For ra_send_changes_hook: like ra_exchange_send(), but a failure is recorded as a gap */
extern void ra_exchange_release(int32 stream_id);

/* A number that changes whenever changes of the stream have not reached their owner */
extern uint64 ra_exchange_gaps(int32 stream_id);

extern Size ra_exchange_shmem_size(void);
extern void ra_exchange_shmem_startup(void);
extern PGDLLEXPORT void ra_exchange_main(Datum main_arg);

#endif							/* RA_EXCHANGE_H */
