/*
 * replicated.h
 *	  Rows that a subscription brings: history, new events, and payments that were decided before.
 */
#ifndef RA_REPLICATED_H
#define RA_REPLICATED_H

#include "postgres.h"

#include "executor/tuptable.h"
#include "utils/relcache.h"

/* A replicated change of a row that has a decision */
typedef struct RaReplicatedChange
{
	Relation	rel;
	HeapTuple	old;
	HeapTuple	new;			/* as if its reservation had ended */
	const char *decision;		/* ours */
	const char *claimed;		/* the one that the source's row has, or NULL */
	bool		arrives;		/* the source has inserted the row */
	bool		is_reserved;

	/* Results of the hook */
	bool		is_draft;		/* so a reservation stays */
	bool		has_review;		/* so it keeps its time, by which its alert and verdict know it */
	bool		counts;			/* it was paid despite a denial, which is then erased */
} RaReplicatedChange;

extern void (*ra_replicated_change_hook) (RaReplicatedChange *change);

/* Set while the worker ends reservations */
extern bool ra_ending_reservations;

/* Is this process writing what the source has committed?  No screen judges that. */
extern bool ra_replicated_is_settled(void);

/* Is this a row of the initial copy of a followed table, from before it was followed? */
extern bool ra_replicated_is_history(Oid root, TupleTableSlot *row);

/* Is confirm() replacing a reservation in this table? */
extern bool ra_replicated_confirms(Oid relid);

/* Is this the trigger function risk_alert.confirm()? */
extern bool ra_replicated_is_confirm(Oid function);

#endif							/* RA_REPLICATED_H */
