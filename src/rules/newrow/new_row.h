/*
 * new_row.h
 *	  What a screen asks about a row that is about to be stored, and what it learns.
 */
#ifndef RA_NEW_ROW_H
#define RA_NEW_ROW_H

#include "postgres.h"

#include "pgtime.h"

#include "features/define/effect.h"
#include "features/define/feature.h"

/* Which rules a screen evaluates; see screen/limits.c */
typedef enum RaLimitsMode
{
	RA_LIMITS_TOO,
	RA_LIMITS_LATER,			/* all but the limits, which are checked once the row is stored */
	RA_LIMITS_ONLY				/* that check; the row is its own "replaced" one */
} RaLimitsMode;

/* How the row is to be scored.  Scoring does not change this. */
typedef struct RaQuestion
{
	RaRow	   *replaced;		/* the stored row that it replaces, or NULL */
	bool		as_new;			/* its unchanged values count as added, too */
	RaLimitsMode limits;
	RaRow	   *overwritten;	/* RA_LIMITS_ONLY: the row before the UPDATE, or NULL */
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
	bool		pending;		/* also count other transactions' uncommitted rows */
	bool		later_too;		/* it must fit the windows of all later rows */
	bool		all_features;	/* compute all features even if the row is approved */
	uint64		stored;			/* rows that the statement has stored, if it may store some
								 * unseen; read the table if fewer are found */
	const uint64 *found;		/* rows found again; see ra_proposed_add() */
	pg_tz	   *zone;			/* the session's time zone, before settings were switched */

	/* for shared entities */
	bool		reserves;		/* their owners must reserve the row, and count open rows */
	SubTransactionId subxact;	/* that is going to store the row */
	bool		combined;		/* a denial can depend on several owners */
} RaQuestion;

/* The part of RaAnswer that comes from the owners of shared entities */
typedef struct RaSharedRow
{
	bool		reserved;		/* they have reserved the row */
	List	   *reserving;		/* names of the nodes whose open rows they have counted ... */
	bool		undecided;		/* ... of which a screen may yet refuse some */
	bool		decisive;		/* the row is denied, but may pass once open rows have ended */
	bool		blocked;		/* open_missing is set, but only until those rows are gone */
	bool		unguarded;		/* it is set because the transaction has too many rows */
	bool		drifted;		/* a window has changed between two answers of its owner */
} RaSharedRow;

/* What scoring finds out besides the score.  It starts zeroed. */
typedef struct RaAnswer
{
	/* indexed like RaFeatureSet.entities: the row's entities, and what it adds to them */
	RaEntityId *ids;
	RaValue   **measures;		/* as other rows count it */
	RaValue   **own_measures;	/* as it counts for itself; these differ only with "marked" */
	RaEffect   *effects;
	RaValue   **before;			/* what the replaced row added, if it has the same time and
								 * entities; an element is NULL if it does not fit a window */

	const bool *used;			/* by feature: the score depends on it */
	struct RaBasis *basis;		/* for the worker; NULL if it must score the row again */
	bool		read;			/* some window was not in memory */
	bool		adds_nothing;	/* see moved.h */
	bool		excused;		/* a window did not count; see RaOpenOutcome.may_excuse */
	bool		open_missing;	/* not all uncommitted rows could be counted */
	TransactionId uncounted;	/* a transaction of this node that has such a row, if any */
	char	   *missing_nodes;	/* see ra_missing_nodes() */
	List	   *statements;		/* running statements whose reservations were counted */
	RaSharedRow shared;
} RaAnswer;

/* How other transactions' uncommitted rows count in one evaluation of the rules; see outcomes.c */
typedef struct RaOpenOutcome
{
	bool		open_too;		/* they count at all */
	const uint64 *least;		/* by entity: the measures to which they add as little as they
								 * can, not as much; or NULL */
	bool		as_committed;	/* instead, they count as if they were committed ... */
	List	   *rolled_back;	/* ... except for those of these transactions, as OIDs */
	bool		may_excuse;		/* a window does not count if it is over its limit anyway;
								 * false for the extremes beside too many transactions */
} RaOpenOutcome;

/* A row while it is being scored */
typedef struct RaNewRow
{
	const RaQuestion *question;
	RaAnswer   *answer;
	RaOpenOutcome	outcome;
} RaNewRow;

/* Do the values that the row adds to an entity fit a window? */
static inline bool
ra_new_row_fits(const RaFeatureSet *fs, const RaNewRow *new, int entity)
{
	return ra_values_fit(&fs->entities[entity], new->answer->measures[entity]) &&
		(new->question->marked == NULL ||
		 ra_values_fit(&fs->entities[entity], new->answer->own_measures[entity]));
}

#endif							/* RA_NEW_ROW_H */
