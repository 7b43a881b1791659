/*
 * exchange.h
 *	  The process that sends a database's changes to their owners.
 */
#ifndef RA_EXCHANGE_H
#define RA_EXCHANGE_H

#include "postgres.h"

#include "fmgr.h"

#include "base/shmem_area.h"
#include "scale/origin/origin.h"

/*
 * Have the exchange process send all changes that are committed by now; for "verify", see RA_BARRIER_VERIFY.  Waits
 * for a limited time, and returns false if the round has not ended by then.
 */
extern bool ra_exchange_send(RaOrigin *origin, bool verify);

/* For ra_send_changes_hook: like ra_exchange_send(), but a failure is recorded as a gap */
extern void ra_exchange_release(int32 stream_id);

/* Did the latest ra_exchange_release() of the stream in this process succeed? */
extern bool ra_exchange_released(int32 stream_id);

/* Request a round without waiting for it.  Does not throw. */
extern void ra_exchange_wake(void);

/*
 * A screen that reserves rows does not first have all nodes send their changes.  So once
 * ra_exchange_note_reserving() was called, a transaction with changes that were not reserved, such as a DELETE,
 * waits after its commit until they are sent: briefly, unless it is a bulk change.  For a prepared transaction,
 * COMMIT PREPARED waits; ra_exchange_before_prepare() returns whether it will.
 */
extern void ra_exchange_note_reserving(void);
extern void ra_exchange_after_commit(bool bulk);
extern bool ra_exchange_before_prepare(bool bulk);

/* Make sure that the process runs; false if it cannot be started */
extern bool ra_exchange_runs(void);

extern const RaShmemArea ra_exchange_shmem;

extern PGDLLEXPORT void ra_exchange_main(Datum main_arg);

#endif							/* RA_EXCHANGE_H */
