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

/* Which rules a screen evaluates; see screen/score/limits.c */
typedef enum RaLimitsMode
{
	RA_LIMITS_TOO,				/* all rules */
	RA_LIMITS_LATER,			/* all but the limits, which are checked once the row is stored */
	RA_LIMITS_ONLY				/* that later check; the stored row counts as replacing itself */
} RaLimitsMode;

/* How the row is to be scored.  Scoring does not change this. */
typedef struct RaQuestion
{
	/* Other versions of the row */
	RaRow	   *replaced;		/* the stored row that it replaces, or NULL */
	RaRow	   *overwritten;	/* with RA_LIMITS_ONLY: the row before the UPDATE, or NULL */
	RaRow		given;			/* with check_move: the row as the statement gave it, before its
								 * score and decision were reset */

	/*
	 * The row with its score and decision filled in, as other rows are going to count it; NULL if
	 * nothing reads these columns.  Only values and nulls need to be set.
	 */
	const RaRow *marked;

	/* What to evaluate */
	RaLimitsMode limits;
	bool		at_payout;		/* true if the row becomes paid with its terms unchanged; see ra_idle_reset() */
	pg_tz	   *zone;			/* the session's time zone, before settings were switched */
	bool		as_new;			/* true to judge all its values as added, even those that "replaced" has */
	bool		later_too;		/* true if it must also fit the windows of all rows with later times */
	bool		all_features;	/* true to compute all features even if the row is approved */
	bool		check_move;		/* true if an upsert has changed only its time or key; set adds_nothing */

	/*
	 * Whether the cached windows may be used.  "noted" says that all changes to the table are
	 * recorded in unapplied.c.  It is false if capture does not record them, a running statement may
	 * have changed the table in another way, or this transaction has invalidated the stream's
	 * windows.  The table is also read if *found is less than "stored".
	 */
	bool		noted;
	uint64		stored;			/* rows that the statement has stored; 0 if the screen saw them all */
	const uint64 *found;		/* how many of them are accounted for; see ra_proposed_add() */

	/* Rows that count as if they were stored, in windows that are read from the table; see assumed.h */
	struct HTAB *assumed;

	/* Concurrent rows */
	bool		pending;		/* true to count other transactions' uncommitted rows too */
	bool		reserves;		/* true if the owners of its shared entities must reserve the row */
	bool		combined;		/* true if a denial can depend on several owners together */
	SubTransactionId subxact;	/* the subtransaction that is going to store the reserved row */
} RaQuestion;

/*
 * The part of RaAnswer that comes from the nodes that own shared entities.  An "open" row is one that
 * another transaction has reserved there, and not yet committed.
 */
typedef struct RaSharedRow
{
	bool		reserved;		/* true if the owners have reserved this row */
	bool		drifted;		/* true if a window has changed between two answers of its owner */

	/* Whether to wait for open rows, and then to score this one again */
	List	   *reserving;		/* names of the nodes whose open rows were counted */
	bool		undecided;		/* true if some of these rows may yet be refused by their screens */
	bool		decisive;		/* true if this row is denied, but may pass once they have ended */

	/* Why RaAnswer.open_missing is set */
	bool		blocked;		/* true if an owner cannot answer until the open rows have ended */
	bool		unguarded;		/* true if this transaction has too many rows to send to an owner */
} RaSharedRow;

/* What scoring finds out besides the score.  It starts zeroed. */
typedef struct RaAnswer
{
	/* The row's entities, and what it adds to them; indexed like RaFeatureSet.entities */
	RaEntityId *ids;
	RaValue   **measures;		/* its values as other rows count them */
	RaValue   **own_measures;	/* as it counts them itself; these differ only with "marked" */
	RaEffect   *effects;		/* how it changes the entity's windows */
	RaValue   **before;			/* what the replaced row added, if it has the same time and
								 * entities; an element is NULL if it does not fit a window */

	/* What the score rests on */
	const bool *used;			/* by feature: true if the score depends on it */
	struct RaBasis *basis;		/* lets the worker confirm the score; NULL if it must score again */
	bool		read;			/* true if a window was read from the table */
	bool		excused;		/* true if a window was ignored; see RaOpenOutcome.may_excuse */
	bool		adds_nothing;	/* with check_move: true if the update adds to no sum or count (moved.h) */
	Bitmapset  *aggravated;		/* indexes of the rules for which an update raises a number or a total */

	/* Concurrent rows, and rows of other nodes */
	bool		open_missing;	/* true if not all uncommitted rows could be counted */
	TransactionId uncounted;	/* a transaction of this node that has such a row, if any */
	List	   *statements;		/* running statements whose reserved rows were counted */
	char	   *missing_nodes;	/* names of the nodes that did not answer, or NULL */
	RaSharedRow shared;
} RaAnswer;

/* How other transactions' uncommitted rows count in one evaluation of the rules; see outcomes.c */
typedef struct RaOpenOutcome
{
	bool		open_too;		/* true if uncommitted rows count at all */

	/* Either each sum and count is taken at one of its extremes ... */
	const uint64 *least;		/* by entity: a bitmap of the measures that get their smallest
								 * possible value instead of their largest; or NULL */

	/* ... or certain transactions are assumed to commit */
	bool		as_committed;
	List	   *rolled_back;	/* the transactions that are not, as OIDs */

	bool		may_excuse;		/* true to ignore a window that is over its limit even without the row; false for an
								 * extreme if there are too many transactions to try */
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
