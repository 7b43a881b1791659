/*
 * session_windows.h
 *	  Computes the features and score of a row in a user's session.
 */
#ifndef RA_SESSION_WINDOWS_H
#define RA_SESSION_WINDOWS_H

#include "postgres.h"

#include "pgtime.h"

#include "features/effect.h"
#include "features/eval/trial.h"
#include "features/feature.h"
#include "rules/score/score.h"
#include "utils/snapshot.h"

/* The part of RaNewRow that concerns shared entities */
typedef struct RaSharedRow
{
	bool		reserves;		/* their owners must reserve the row, and count open rows */
	SubTransactionId subxact;	/* that is going to store the row */
	bool		combined;		/* a denial can depend on several owners */

	bool		reserved;		/* out: they have */
	List	   *reserving;		/* out: names of the nodes whose open rows they have counted ... */
	bool		undecided;		/* out: ... of which a screen may yet refuse some */
	bool		decisive;		/* out: the row is denied, but may pass once open rows have ended */
	bool		blocked;		/* out: open_missing is set, but only until those rows are gone */
	bool		unguarded;		/* out: it is set because the transaction has too many rows */
	bool		drifted;		/* out: a window has changed between two answers of its owner */
} RaSharedRow;

/* Options and results for scoring a row that is about to be stored */
typedef struct RaNewRow
{
	RaRow	   *replaced;		/* the stored row that it replaces, or NULL */
	bool		as_new;			/* its unchanged values count as added, too */
	bool		check_move;		/* compare it with the stored row, and set adds_nothing ... */
	RaRow		given;			/* ... with these values, which have the stored decision */

	/*
	 * The row with its score and decision filled in, as other rows are going to count it; NULL if
	 * nothing reads these columns.  Only values and nulls need to be set.
	 */
	const RaRow *marked;

	/*
	 * All changes to the table are recorded in unapplied.c.  False if capture does not record
	 * them, a running statement may have changed the table in another way, or this transaction has
	 * invalidated the stream's windows.
	 */
	bool		noted;
	bool		open_too;		/* also count other transactions' uncommitted rows */
	const uint64 *least;		/* by entity: the measures to which they add as little as they
								 * can, not as much; or NULL */
	bool		as_committed;	/* instead, they count as if they were committed ... */
	List	   *rolled_back;	/* ... except for those of these transactions, as OIDs */
	bool		may_excuse;		/* a window does not count if it is over its limit anyway;
								 * false for the extremes beside too many transactions */
	bool		excused;		/* out: that has happened */
	bool		later_too;		/* it must fit the windows of all later rows */
	bool		all_features;	/* compute all features even if the row is approved */
	uint64		stored;			/* rows that the statement has stored, if it may store some
								 * unseen; read the table if fewer are found */
	const uint64 *found;		/* rows found again; see ra_proposed_add() */
	pg_tz *zone;			/* the session's time zone, before settings were switched */
	RaSharedRow shared;

	/* out, indexed like RaFeatureSet.entities: the row's entities, and what it adds to them */
	RaEntityId *ids;
	RaValue   **measures;		/* as other rows count it */
	RaValue   **own_measures;	/* as it counts for itself; these differ only with "marked" */
	RaEffect   *effects;
	RaValue   **before;			/* what the replaced row added, if it has the same time and
								 * entities; an element is NULL if it does not fit a window */

	bool		read;			/* out: some window was not in memory */
	bool		adds_nothing;	/* out: see moved.h */
	bool		open_missing;	/* out: not all uncommitted rows could be counted */
	char	   *missing_nodes;	/* out: see ra_missing_nodes() */
	List	   *statements;		/* out: running statements whose reservations were counted */
} RaNewRow;

/* Do the values that the row adds to an entity fit a window? */
static inline bool
ra_new_row_fits(const RaFeatureSet *fs, const RaNewRow *new, int entity)
{
	return ra_values_fit(&fs->entities[entity], new->measures[entity]) &&
		(new->marked == NULL || ra_values_fit(&fs->entities[entity], new->own_measures[entity]));
}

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
	bool		trying;			/* the trial has begun */
	RaTrial		trial;
} RaReading;

/* Begin the trial, unless it has already begun */
extern void ra_reading_try(RaReading *reading);

/*
 * Compute the features and score of a row that has been through ra_row_identify().  "new" is NULL
 * if the row is already stored or will never be; windows then reflect what the worker has processed
 * so far.  The caller must have begun a trial if any expression may fail.
 */
extern void ra_session_score(RaRuleSet *rs, RaRow *row, RaNewRow *new, RaReading *reading,
							 RaScore *score);

/*
 * Compute only the features of one lookup for a new row, as of the row's own time.  No expression
 * of another entity is evaluated, and none of the measures in the bitmap left_out.  The features
 * that depend on these get meaningless values.  The caller must have begun a trial.
 */
extern void ra_session_lookup(RaRuleSet *rs, RaRow *row, const RaNewRow *options,
							  RaReading *reading, int lookup, uint64 left_out);

/*
 * Compute all features of a row from the log of refused rows, as a screen would have: the row
 * counts as if it were stored, and not as an attempt.  The caller must have begun a trial.
 */
extern void ra_session_refused(RaRuleSet *rs, RaRow *row, RaReading *reading);

/* Forget the cached window instances.  Call before and after using a temporary rule set. */
extern void ra_session_windows_forget(void);

#endif							/* RA_SESSION_WINDOWS_H */
