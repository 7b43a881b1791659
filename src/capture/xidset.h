/*
 * xidset.h
 *	  Sets of ended transactions, and the widening of transaction IDs to 64 bits.
 */
#ifndef RA_XIDSET_H
#define RA_XIDSET_H

#include "postgres.h"

#include "access/transam.h"
#include "utils/snapshot.h"

/*
 * The transactions that had ended at some moment, in the form of a snapshot.  It holds top-level
 * transactions only, by their 64-bit IDs, so it stays valid for any length of time.
 */
typedef struct RaXidSet
{
	uint64		xmin;			/* all IDs below this have ended */
	uint64		xmax;			/* no ID from this one on has ended */
	int			n;
	uint64	   *running;		/* sorted IDs in between that have not ended */
} RaXidSet;

/*
 * The latest 64-bit transaction ID up to "next" that has these low 32 bits; 0 if there is none.
 *
 * The result is exact for a transaction that is less than 2^32 IDs old, which includes every ID in
 * a snapshot and the xmin of every row that is not frozen.  For a frozen row it is an upper bound:
 * see capture/history/row_origin.h.  Always widen the xmin of a stored row before comparing it,
 * because comparisons modulo 2^32, age() among them, go wrong after 2^31 transactions.
 */
static inline uint64
ra_widen_xid_at(TransactionId xid, uint64 next)
{
	uint32		age = (uint32) next - xid;

	return TransactionIdIsNormal(xid) && age <= next ? next - age : 0;
}

/* ra_widen_xid_at() with the server's current next ID; takes XidGenLock */
extern uint64 ra_widen_xid(TransactionId xid);

/* These constructors allocate their result in the given context */
extern RaXidSet *ra_xidset_from_snapshot(Snapshot snapshot, MemoryContext cxt);
extern RaXidSet *ra_xidset_from_text(const char *text, MemoryContext cxt);
extern RaXidSet *ra_xidset_copy(const RaXidSet *set, MemoryContext cxt);

/* The set of all transactions before xid */
extern RaXidSet *ra_xidset_before(uint64 xid, MemoryContext cxt);

/* The text form of type pg_snapshot */
extern char *ra_xidset_to_text(const RaXidSet *set);

extern bool ra_xidset_ended(const RaXidSet *set, uint64 xid);

/* Do the two sets contain the same transactions? */
extern bool ra_xidset_equal(const RaXidSet *a, const RaXidSet *b);

/*
 * Remove a transaction from the set, as if it were still running, or add it, as if it had ended.
 * Both change the set in place; cxt is the context of its array.  Of the IDs from xmax on, only
 * xmax itself can be added.
 */
extern void ra_xidset_exclude(RaXidSet *set, uint64 xid, MemoryContext cxt);
extern void ra_xidset_include(RaXidSet *set, uint64 xid);

/* Return the union of low and those transactions of high that are before cut */
extern RaXidSet *ra_xidset_advance(const RaXidSet *low, const RaXidSet *high, uint64 cut,
								   MemoryContext cxt);

#endif							/* RA_XIDSET_H */
