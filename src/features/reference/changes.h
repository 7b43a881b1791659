/*
 * changes.h
 *	  The trigger that reports changes of referenced tables.
 */
#ifndef RA_REFERENCE_CHANGES_H
#define RA_REFERENCE_CHANGES_H

#include "postgres.h"

struct RaFeatureSet;
struct RaReference;

/* Set up shared memory */
extern Size ra_reference_shmem_size(void);
extern void ra_reference_shmem_startup(void);

/*
 * Return the latest transaction that may have changed rows whose first key has this hash.  It need
 * not have committed.
 */
extern uint64 ra_reference_changed(const struct RaReference *reference, uint32 key_hash);

/* May a running statement of ours have changed the table, with the trigger yet to fire? */
extern bool ra_reference_unreported(const struct RaReference *reference);

/* The same for any reference that windows depend on */
extern bool ra_references_unreported(const struct RaFeatureSet *fs);

/* Changes of transactions before this one may be unknown. */
extern uint64 ra_reference_changes_since(void);

/* What the worker is told about a version of a row that windows may depend on */
typedef struct RaReferenceChange
{
	int32		reference_id;
	Oid			key_type;		/* base type of "key"; InvalidOid if the reference has none */
	int64		from;			/* only events from this time on can match the row */
	Datum		key;			/* the queue holds the fields up to this one */
	uint64		xid;			/* of the change; set by the worker */
} RaReferenceChange;

/* Decode the data of a queued event of kind RA_OP_REFERENCE, in the current memory context */
extern RaReferenceChange *ra_reference_change_unpack(const char *data, Size length);

#endif							/* RA_REFERENCE_CHANGES_H */
