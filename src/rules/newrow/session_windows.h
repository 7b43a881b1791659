/*
 * session_windows.h
 *	  Computes the features and score of a row in a user's session.
 */
#ifndef RA_SESSION_WINDOWS_H
#define RA_SESSION_WINDOWS_H

#include "postgres.h"

#include "utils/snapshot.h"

#include "features/eval/trial.h"
#include "rules/newrow/new_row.h"
#include "rules/score/score.h"

/*
 * State for reading tables.  Reading needs a trial (features/eval/trial.h), like anything else that
 * may fail.  Most rows need no snapshot and no trial, so both are set up on demand.
 */
typedef struct RaReading
{
	Snapshot	snapshot;		/* if NULL, the latest is registered on demand, and the caller
								 * must unregister it */
	ResourceOwner owner;		/* owner of that snapshot */
	MemoryContext cxt;			/* context to return to when the trial ends */
	int			level;			/* transaction nest level outside the trial */
	bool		trying;			/* true once the trial has begun */
	RaTrial		trial;
	bool		missed_cache;	/* true if a window of the stream itself was read from the table */
} RaReading;

/* Begin the trial, unless it has already begun */
extern void ra_reading_try(RaReading *reading);

/*
 * Compute all features and the score of a row that is already stored or will never be.  Windows
 * reflect what the worker has processed so far.  The row must have been through ra_row_identify(),
 * and the caller must have begun a trial if any expression may fail.
 */
extern void ra_session_assess(RaRuleSet *rs, RaRow *row, RaReading *reading, RaScore *score);

/*
 * Answer a screen's question about a row that is about to be stored: set *score and new->answer.
 * Windows include the changes that the worker has not processed yet.  The preconditions are the same.
 */
extern void ra_session_answer(RaRuleSet *rs, RaRow *row, RaNewRow *new, RaReading *reading,
							  RaScore *score);

/*
 * Compute only the features of one lookup for a new row, as of the row's own time.  No expression
 * of another entity is evaluated, and none of the measures in the bitmap left_out.  The features
 * that depend on these get meaningless values.  The caller must have begun a trial.
 */
extern void ra_session_lookup(RaRuleSet *rs, RaRow *row, const RaQuestion *question,
							  RaReading *reading, int lookup, uint64 left_out);

/*
 * Compute all features of a row from the log of refused rows, as a screen would have: the row
 * counts as if it were stored, and not as an attempt.  The caller must have begun a trial.
 */
extern void ra_session_refused(RaRuleSet *rs, RaRow *row, RaReading *reading);

/* Forget the cached window instances.  Call before and after using a temporary rule set. */
extern void ra_session_windows_forget(void);

#endif							/* RA_SESSION_WINDOWS_H */
