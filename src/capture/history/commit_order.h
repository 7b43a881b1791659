/*
 * commit_order.h
 *	  Records the transactions whose IDs do not tell when their rows arrived, for backtests.
 */
#ifndef RA_COMMIT_ORDER_H
#define RA_COMMIT_ORDER_H

#include "postgres.h"

#include "access/xact.h"

#include "base/shmem_area.h"

/* A row of table commit_order.  All but the first two fields describe the whole transaction. */
typedef struct RaCommitRecord
{
	uint64		first_xid;		/* a range of consecutive IDs of the transaction and its
								 * subtransactions */
	uint64		last_xid;
	uint64		began;			/* position of its first insert */
	uint64		position;		/* position of its commit or PREPARE; 0 if it was pruned */
	uint64		preceding;		/* position of the commit before it */
	uint64		taken;			/* last position that a worker had taken from the queue at the commit */
	bool		in_order;		/* true if no row has a lower xmin than one inserted before it */
	bool		prepared;
} RaCommitRecord;

/* Return the position of a transaction that has no record.  The shift leaves room for those that have one. */
static inline uint64
ra_commit_position(uint64 xid)
{
	return xid << 8;
}

extern const RaShmemArea ra_commit_order_shmem;

/* Note that the current transaction has inserted a row with this xmin into a watched table */
extern void ra_commit_order_note(TransactionId xmin);

/* A worker calls these before its snapshot, and when it has taken all that the snapshot sees */
extern void ra_commit_order_before_snapshot(void);
extern void ra_commit_order_taken(void);

/* Give the transaction its position before it commits or is prepared, and record it if necessary */
extern void ra_commit_order_xact(XactEvent event);

/* Return the last transaction whose record may have been pruned or omitted, or 0 */
extern uint64 ra_commit_order_pruned_until(void);

/* Find the first record with last_xid >= xid.  Returns false if there is none. */
extern bool ra_commit_order_next(uint64 xid, RaCommitRecord *record);

#endif							/* RA_COMMIT_ORDER_H */
