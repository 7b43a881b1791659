/*
 * unrecorded.h
 *	  Open transactions whose new rows are not recorded in unapplied.c.
 */
#ifndef RA_UNRECORDED_H
#define RA_UNRECORDED_H

#include "postgres.h"

#include "base/shmem_area.h"
#include "features/define/feature.h"

extern const RaShmemArea ra_unrecorded_shmem;

/* Note that a transaction has an unrecorded row of an entity, whose kind is "identity" */
extern void ra_unrecorded_add(uint64 xid, int32 stream_id, uint64 identity, RaEntityHash hash);

/* Return another open transaction that may have an unrecorded row of the entity, or InvalidTransactionId */
extern TransactionId ra_unrecorded_writer(int32 stream_id, uint64 identity, RaEntityHash hash);

/*
 * For a transaction that was prepared before the server started: set the streams, as RA_STREAM_BITs,
 * whose rows the worker has yet to read (worker/windows/prepared.c).  Their entities are not known.
 */
extern void ra_unrecorded_set_unread(uint64 xid, uint64 streams);

/* Return the database's next prepared transaction with unread rows, or 0, and set *streams. *position starts at 0. */
extern uint64 ra_unrecorded_next_unread(int *position, uint64 *streams);

/* May the stream have rows of prepared transactions that the worker has not read yet? */
extern bool ra_unrecorded_is_unread(int32 stream_id);

/* Is the top-level transaction still running or prepared? */
extern bool ra_transaction_is_open(uint64 xid);

#endif							/* RA_UNRECORDED_H */
