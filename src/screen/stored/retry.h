/*
 * retry.h
 *	  Recognizes new rows that are duplicates in a unique index.
 */
#ifndef RA_RETRY_H
#define RA_RETRY_H

#include "postgres.h"

#include "commands/trigger.h"

#include "screen/row/statements.h"
#include "screen/stored/unique.h"

/* What an INSERT would do with a row */
typedef enum RaRetryKind
{
	RA_RETRY_NONE,				/* store it */
	RA_RETRY_UNDECIDED,			/* that depends on another transaction: see ra_retry_wait() */
	RA_RETRY_VIOLATION,			/* fail with unique_violation */
	RA_RETRY_IGNORED,			/* ON CONFLICT DO NOTHING */
	RA_RETRY_UPDATE				/* ON CONFLICT DO UPDATE or DO SELECT */
} RaRetryKind;

typedef struct RaRetry
{
	/* in */
	const TriggerData *call;
	RaStatementTarget target;
	HeapTuple	tuple;			/* the row as it would be stored if approved */

	/* out */
	TupleTableSlot *row;		/* "tuple" with its generated columns computed */
	RaConflict	conflict;
} RaRetry;

/* Does the INSERT have an ON CONFLICT clause? */
extern bool ra_retry_is_expected(const RaRetry *retry);

/*
 * Find out what the INSERT would do.  With "lock", a row that DO UPDATE would update is locked.  A
 * row that a row-level security policy forbids is never a duplicate.
 */
extern RaRetryKind ra_retry_examine(RaRetry *retry, bool lock);

/*
 * Check NOT NULL and CHECK constraints, as the server does even for a row that DO NOTHING leaves
 * out
 */
extern void ra_retry_check_constraints(const RaRetry *retry);

/* Wait for the transaction on which an undecided row depends */
extern void ra_retry_wait(RaRetry *retry);

/*
 * ra_retry_guard() forbids the stream to store a row that was not scored as a new row, until the
 * statement whose memory context is cxt ends.  ra_retry_check_stored() is called for each such row,
 * and raises an error if a guard is in place.
 */
extern void ra_retry_guard(int32 stream_id, MemoryContext cxt);
extern void ra_retry_check_stored(int32 stream_id, Relation rel);

#endif							/* RA_RETRY_H */
