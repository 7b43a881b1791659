/*
 * outdated.h
 *	  Ranges of event time in which cached windows may differ from the table.
 */
#ifndef RA_OUTDATED_H
#define RA_OUTDATED_H

#include "postgres.h"

#include "access/xact.h"

#include "base/shmem_area.h"
#include "features/overlay/unapplied.h"

/* Rows of a stream that have changed without being recorded */
typedef struct RaOutdated
{
	int32		stream_id;
	int32		reference_id;	/* the reference whose table has changed; 0 if the stream's own rows have */
	int64		from;			/* range of the rows' event times; both ends are inclusive */
	int64		to;
} RaOutdated;

extern const RaShmemArea ra_outdated_shmem;

/* Report a range in which the current transaction has changed rows without recording them */
extern void ra_outdate(RaOutdated range);

/*
 * Report a range for transactions that have ended.  The range applies only to the entities whose
 * ra_outdated_entity_bit() is set in "entities".
 */
extern void ra_outdate_ended(Oid dboid, const RaOutdated *range, uint64 entities);

static inline uint64
ra_outdated_entity_bit(RaEntityHash hash)
{
	return UINT64CONST(1) << hash.h[0] % 64;
}

/* Publish the transaction's ranges before it commits, and forget them when it has ended */
extern void ra_outdated_xact(XactEvent event);

/*
 * Return the time from which an entity's cached windows are outdated for an event at "time", or
 * PG_INT64_MAX.  Sets *by_others if another transaction that may still be open has a range,
 * whichever times it covers.
 */
extern int64 ra_outdated_from(const RaFeatureSet *fs, const RaEntity *entity, RaEntityHash hash,
							  int64 time, bool *by_others);

/*
 * Return a copy of a cached window without the events from RaRecent.outdated_from on, and set
 * *until to the time up to which it is complete.  Returns NULL if it is of no use from "needed" on.
 */
extern RaWindow *ra_outdated_valid_part(const RaEntity *entity, RaInstance instance,
										RaEntityHash hash, const RaRecent *recent, int64 needed,
										int64 *until);

/* Return a counter that changes whenever a range is published */
extern uint32 ra_outdated_count(void);

/* Read and advance a stream's stamp, which counts the committed changes of its references that the worker has seen */
extern uint32 ra_outdated_stamp(int32 stream_id);
extern void ra_outdated_advance_stamp(int32 stream_id);

/* In the worker: remove this database's ranges for which gone() is true.  gone() runs under a lock. */
extern void ra_outdated_forget(bool (*gone) (int32 stream_id, uint64 xid, void *arg), void *arg);

#ifdef USE_ASSERT_CHECKING
/* Does this process hold the lock of the ranges? */
extern bool ra_outdated_holds_lock(void);
#endif

#endif							/* RA_OUTDATED_H */
