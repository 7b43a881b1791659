/*
 * state.h
 *	  What the trigger screen() knows about the row that it has fired for.
 */
#ifndef RA_SCREEN_STATE_H
#define RA_SCREEN_STATE_H

#include "postgres.h"

#include "rules/newrow/session_windows.h"
#include "screen/row/change.h"
#include "screen/row/entities.h"
#include "screen/row/options.h"
#include "screen/row/row.h"
#include "screen/row/statements.h"

/*
 * The state of screening one row.  The fields are grouped by when they are set.  Each row begins
 * with a copy of the first three groups from RaScreening.screen.
 */
typedef struct RaScreen
{
	/* The trigger and its table */
	RaScreenOptions options;	/* as the user has set them */
	int32		stream_id;
	Relation	rel;
	bool		has_limits;		/* true if the stream has limits; valid even without the rules */
	bool		noted;			/* true if the capture trigger records each change of the table
								 * in shared memory (features/overlay/unapplied.c) */

	/* The statement */
	MemoryContext cxt;			/* lasts as long as the statement */
	SubTransactionId subxact;	/* the subtransaction that runs it */
	int		   *patience;		/* milliseconds that the statement may still wait for reserved
								 * rows */
	RaStatementRows *rows;		/* counters of its rows, over all partitions */
	List	   *detached;		/* former partitions that the transaction uses */
	bool		partial;		/* true if the statement may store rows that were not scored, or
								 * that change after scoring */
	bool		cascade;		/* true if it is the action of a foreign key, so no row may be
								 * skipped */

	/* What applies to this row.  These begin as the options of the same names. */
	RaOnDeny	on_deny;		/* becomes RA_DENY_ERROR if a mark would not stop the payment */
	RaConcurrency concurrency;	/* limits raise it, and the payout check lowers it */
	RaOnFailure on_failure;		/* RA_FAIL_OPEN while only limits are checked */

	/* The row, and what kind of row it is; set before it is evaluated */
	HeapTuple	tuple;
	TupleTableSlot *slot;		/* the same row */
	TupleTableSlot *replaced;	/* the old row of an UPDATE, or NULL */
	TupleTableSlot *overwritten;	/* the old row, if limits are checked after an UPDATE */
	const List *sources;		/* tables that a deleted or detached row may come back from */
	RaRowChange change;			/* how it is treated; see row/change.c */
	bool		takes_deleted;	/* true if the row may have the key of a row from "sources" */
	bool		likely_duplicate;	/* true if ON CONFLICT will apply, unless a later trigger
									 * changes the row */
	bool		baseline;		/* true for a stored row, scored only for comparison with its
								 * update */
	const List *altered;		/* ids of the rules that may refuse a stored row, or NIL for all;
								 * see score/altered.c */
	bool		dry_run;		/* true in payable(), which records no refusal */
	const char *changed_detail; /* name of a changed column that an approval covers, or NULL; see
								 * review/details.c */
	bool		would_mark;		/* true if on_deny=mark cannot apply because the new row is
								 * already stored.  A denial then refuses the row and raises an
								 * alert. */

	/* The rules, and the row's columns in the form that they read */
	RaRuleSet  *rs;				/* NULL if the rules could not be loaded */
	RaRow		row;
	RaRow		old_row;		/* from "replaced" */
	RaRow		overwritten_row;	/* from "overwritten" */
	RaRow		marked_row;		/* "row" with the assumed result; see RaQuestion.marked */
	RaDecision	assumed_decision;
	int			assumed_score;
	uint32		stamp;			/* ra_outdated_stamp() before the row was measured */
	bool		readable;		/* true if the rules are loaded, and "row" is complete */
	bool		identified;		/* in an UPDATE: true if row.key is set */

	/* Locks and waits */
	RaScreenEntities entities;	/* the entities to lock */
	bool		locking;		/* true while waiting for these locks; stays set after a timeout */
	bool		no_wait;		/* true if a rule must fail rather than wait for a locked table */
	bool		unguarded;		/* true if the score may have missed concurrent rows */

	/* The evaluation */
	RaQuestion	question;
	RaAnswer	answer;
	RaScore		score;
	bool		scored;			/* true if "score" is valid; it may be partial */

	/* What has gone wrong */
	char	   *failure;		/* why scoring or a rule failed, or NULL */
	int			errcode;		/* SQLSTATE of the failure */
	bool		timed_out;		/* true if the failure is the screen's timeout */
	bool		checked_later;	/* true if the AFTER trigger will check the limits despite the
								 * failure */
	bool		overdue;		/* true if on_failure decided, since this node's rules may be
								 * outdated */

	/* The decision, and what follows from it */
	RaDecision	decision;
	RaRulingAlert excuse;		/* RA_RULING_APPROVED or _PASSED if the row is approved despite
								 * its score */
	bool		held;			/* true if it needs a review, but cannot be stored while it waits */
	char	   *review_key;		/* the key of the earlier attempt whose review decides, or NULL */
	RaAlertDraft *draft;		/* its alert, or NULL */
	Jsonb	   *logged_reasons; /* the reasons as recorded with its refusal, or NULL */
	char	   *reasons;		/* the reasons as text, for the error message */
	char	   *result;			/* the final decision as JSON; see result.c */
} RaScreen;

/* State of the trigger for one statement and table */
typedef struct RaScreening
{
	RaScreen	screen;			/* the initial state of each row */
	RaStatementTarget target;
	MemoryContextCallback ended;	/* runs when the statement's memory is freed */
	int			proposals;		/* ra_proposed_count() when the statement began */
	bool		nested;			/* true if it runs inside a statement that had already reserved
								 * rows */
	int			patience;		/* what RaScreen.patience points to */
	bool		restoring;		/* true if it loads the rows of a dump, which are not screened */
	bool		told_unguarded; /* true once it has warned that concurrent rows may be missed */
	bool		later_triggers; /* true if other BEFORE INSERT triggers fire after this one */
	Bitmapset  *unsettled;		/* columns that later triggers may change, from
								 * unsettled_columns(); NULL until needed */
	bool		guarded;		/* true once ra_retry_guard() has been called */
	HeapTuple	upserted;		/* the latest screened update of an upsert, with the stored row's
								 * TID; or NULL */
} RaScreening;

/* Parse the trigger's options, and make them apply to the row.  screen->rel must be set. */
static inline void
ra_screen_configure(RaScreen *screen, const Trigger *trigger)
{
	ra_screen_options(screen->rel, trigger, &screen->options);
	screen->on_deny = screen->options.on_deny;
	screen->concurrency = screen->options.concurrency;
	screen->on_failure = screen->options.on_failure;
}

/* Has the row been scored in the normal way, so that all of RaScreen.answer is filled in? */
static inline bool
ra_screen_is_complete(const RaScreen *screen)
{
	return screen->scored && !screen->score.partial;
}

/* Is the row denied, and does on_deny keep it from being stored? */
static inline bool
ra_screen_refuses(const RaScreen *screen)
{
	return screen->decision == RA_DENY && screen->on_deny != RA_DENY_MARK;
}

#ifdef USE_ASSERT_CHECKING
/*
 * Does the session hold the locks that screen->concurrency calls for, or is the row flagged as
 * "unguarded"?
 */
static inline bool
ra_screen_locks_suffice(const RaScreen *screen)
{
	return screen->concurrency == RA_CONCURRENCY_COMMITTED || screen->unguarded ||
		ra_screen_is_locked(&screen->entities);
}
#endif

#endif							/* RA_SCREEN_STATE_H */
