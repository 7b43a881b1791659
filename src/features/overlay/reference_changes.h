/*
 * reference_changes.h
 *	  The trigger that reports changes of referenced tables.
 */
#ifndef RA_REFERENCE_CHANGES_H
#define RA_REFERENCE_CHANGES_H

#include "postgres.h"

/* What the worker is told about a version of a row that windows may depend on */
typedef struct RaReferenceChange
{
	int32		reference_id;
	Oid			key_type;		/* base type of "key"; InvalidOid if the reference has none */
	int64		from;			/* earliest time of an event that can match the row */
	Datum		key;			/* the row's key; the queue stores the fields up to this one */
	uint64		xid;			/* the transaction that made the change; set by the worker */
} RaReferenceChange;

/* Decode the data of a queued event of kind RA_OP_REFERENCE, in the current memory context */
extern RaReferenceChange *ra_reference_change_unpack(const char *data, Size length);

#endif							/* RA_REFERENCE_CHANGES_H */
