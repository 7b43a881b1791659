/*
 * state.h
 *	  What the trigger screen() knows about the row that it has fired for.
 */
#ifndef RA_SCREEN_STATE_H
#define RA_SCREEN_STATE_H

#include "postgres.h"

#include "rules/newrow/session_windows.h"
#include "rules/score/lifecycle.h"
#include "screen/entities.h"
#include "screen/options.h"
#include "screen/row.h"
#include "screen/stored/statements.h"

typedef struct RaScreen
{
	RaScreenOptions options;

	/* the table */
	int32		stream_id;
	Relation	rel;
	bool		has_limits;		/* even if the rules cannot be loaded */
	bool		noted;			/* all its changes are recorded in unapplied.c */

	/* the statement */
	MemoryContext cxt;
	SubTransactionId subxact;
	int		   *patience;		/* ms that its refusals may still wait for reservations */
	bool		partial;		/* it may store rows that we don't see, or that change later */
	RaStatementRows *rows;
	bool		cascade;		/* a foreign key's action runs it */
	List	   *detached;		/* former partitions that the transaction uses */

	/* the row */
	HeapTuple	tuple;
	TupleTableSlot *slot;		/* the same row */
	TupleTableSlot *replaced;	/* the old row of an UPDATE, or NULL */
	TupleTableSlot *overwritten;	/* see RaQuestion */
	const List *sources;		/* tables that a stored row may come back from */
	bool		takes_deleted;	/* it may have the key of one of those rows */
	bool		likely_duplicate;	/* ON CONFLICT applies, unless a later trigger changes it */
	bool		baseline;		/* it is a stored row, scored for comparison with its update */
	bool		has_lifecycle;	/* its stream has one, so "transition" is set */
	RaTransition transition;

	/* the result */
	RaRuleSet  *rs;
	RaRow		row;
	RaRow		old_row;
	RaRow		overwritten_row;
	RaRow		marked_row;		/* see RaQuestion.marked */
	bool		readable;		/* the rules are loaded, and "row" is complete */
	bool		identified;		/* UPDATE: row.key is set */
	RaDecision	assumed_decision;	/* the result that marked_row has */
	int			assumed_score;
	uint32		stamp;			/* ra_outdated_stamp() before the row was measured */
	RaQuestion	question;
	RaAnswer	answer;
	RaScreenEntities entities;
	RaScore		score;
	RaAlertDraft *draft;
	char	   *failure;		/* why scoring or a rule failed, or NULL */
	int			errcode;		/* SQLSTATE of the failure */
	bool		timed_out;		/* the failure is the screen's timeout */
	bool		locking;		/* it is waiting for the locks of its entities */
	bool		no_wait;		/* the rules must not wait for a table */
	bool		checked_later;	/* after a failure: limits are checked again once it is stored */
	bool		would_mark;		/* a denial comes too late to mark the new row, and refuses it */
	bool		unguarded;		/* concurrent rows may have been missed */
	bool		overdue;		/* on_failure has decided, since the rules may be outdated */
	bool		scored;			/* "score" is valid, but may be partial */
	RaDecision	decision;
	RaRulingAlert excuse;		/* RA_RULING_APPROVED or _PASSED if it passes despite its score */
	bool		held;			/* it needs a review, and cannot wait in its row */
	char	   *review_key;		/* the key of the earlier attempt whose review decides, or NULL */
	Jsonb	   *logged_reasons; /* see ra_refused_note() */
	char	   *reasons;
	char	   *result;			/* as JSON, once the decision is final; see result.c */
} RaScreen;

/* Has the row been scored in the normal way, so that all of RaScreen.answer is filled in? */
static inline bool
ra_screen_is_complete(const RaScreen *screen)
{
	return screen->scored && !screen->score.partial;
}

/* Is the row denied, and is it then not stored? */
static inline bool
ra_screen_refuses(const RaScreen *screen)
{
	return screen->decision == RA_DENY && screen->options.on_deny != RA_DENY_MARK;
}

#ifdef USE_ASSERT_CHECKING
/* Does the row hold the locks that its option concurrency calls for, or is it known not to? */
static inline bool
ra_screen_locks_suffice(const RaScreen *screen)
{
	return screen->options.concurrency == RA_CONCURRENCY_COMMITTED || screen->unguarded ||
		ra_screen_is_locked(&screen->entities);
}
#endif

#endif							/* RA_SCREEN_STATE_H */
