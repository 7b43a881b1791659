/*
 * replicated.h
 *	  Rows that a subscription brings: history, new events, and payments that were decided before.
 */
#ifndef RA_REPLICATED_H
#define RA_REPLICATED_H

#include "postgres.h"

#include "datatype/timestamp.h"
#include "executor/tuptable.h"
#include "utils/relcache.h"

/* A replicated change of a row in a table with reservations */
typedef struct RaReplicatedChange
{
	Relation	rel;
	HeapTuple	old;
	HeapTuple	new;			/* the new row, as it would be if its reservation ended */
	const char *decision;		/* the row's decision here, or NULL; the hook may replace it */
	const char *claimed;		/* the decision that the source's row has, or NULL */
	bool		is_insert;		/* true if there is no old row; "old" is then the new one */
	bool		is_reserved;	/* true if the old row is a reservation */
	TimestampTz now;			/* the time to which the event time may advance; 0 if that is a date,
								 * or part of the key */

	/* Results of the hook */
	bool		stays_reserved; /* true if the source has only a draft, so the reservation stays */
	Bitmapset  *draft_columns;	/* with stays_reserved: the columns that make it a draft, numbered as
								 * in the stream's table */
	bool		has_review;		/* true if the row has a review; its event time then stays, since the review's alert
								 * is found by it */
	bool		is_new_payment; /* true if the row is released or has new terms, so its event time advances to "now" */
} RaReplicatedChange;

extern void (*ra_replicated_change_hook) (RaReplicatedChange *change);

/* Set while the worker ends reservations */
extern bool ra_ending_reservations;

/* Set while rows that the feed has missed are copied from the source */
extern bool ra_repairing_feed;

/* Is this process writing what the source has committed?  No screen judges that. */
extern bool ra_replicated_is_settled(void);

/* Is this a row of the initial copy of a followed table, from before it was followed? */
extern bool ra_replicated_is_history(Oid root, TupleTableSlot *row);

/* Does the row come from a change at the source, rather than from a copy of its table? */
extern bool ra_replicated_is_streamed(void);

/* Does a subscription write to the table? */
extern bool ra_is_subscribed(Oid relid);

/* Is confirm() replacing a reservation in this table? */
extern bool ra_replicated_confirms(Oid relid);

/* Is this the trigger function risk_alert.confirm()? */
extern bool ra_replicated_is_confirm(Oid function);

#endif							/* RA_REPLICATED_H */
