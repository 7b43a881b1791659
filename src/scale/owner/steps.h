/*
 * steps.h
 *	  The owner's side of screening a row: computes its features for several times and outcomes.
 */
#ifndef RA_STEPS_H
#define RA_STEPS_H

#include "postgres.h"

#include "scale/owner/owner.h"

/* How the rows of other open transactions count; see RaOpenPolicy */
typedef enum RaOutcome
{
	RA_OUTCOME_MOST = 'm',
	RA_OUTCOME_LEAST = 'l',
	RA_OUTCOME_NONE = 'n',
	RA_OUTCOME_COMMITTED = 'c'	/* as if committed, except for the writers that are rolled back */
} RaOutcome;

/* One computation of a lookup's features: the parts of an RaWindowAccess that a screen varies */
typedef struct RaStep
{
	RaOutcome	outcome;
	RaRequestKind version;		/* RA_SCORE_SCREENED for the row itself, or the kind of a part */
	int64		time;
	RaPeerOrder order;
	bool		moved;			/* true if the row is moved to a later time; see later_windows.c */
	bool		restarts;		/* true if the windows begin after the row's own time */
	bool		counts;			/* true if the row itself is in the window */
	List	   *rolled_back;	/* the writers that are assumed to roll back, stored as OIDs */
} RaStep;

/* Return a step as text.  Equal steps have equal texts. */
extern char *ra_step_text(const RaStep *step);

/* What a request RA_SCORE_SCREENED asks for */
typedef struct RaScreened
{
	RaReservation reservation;	/* the row's reservation; if it has none, all zeros, and no open row counts */
	int64		until;			/* time after which later events need not be found; see RaLaterEvents */
	bool		later_too;		/* true if the row must also fit the windows of all rows with later times */
	const RaStep *step;			/* the step to compute; NULL to learn only whether there are open rows */
} RaScreened;

extern char *ra_screened_note(const RaScreened *screened);

/*
 * The reply begins with these numbers.  The writers follow, and then the steps: the one that was
 * asked for, and those that are likely to be needed next.  Each step has its text, the time of the
 * next event, and two texts for each feature: the value and RA_STEP_EXTRA().
 */
typedef enum RaReplyField
{
	RA_REPLY_OPEN,				/* number of open rows that count */
	RA_REPLY_UNDECIDED,			/* true if a screen still has to decide on one of the open rows */
	RA_REPLY_MAY_RESTART,		/* true if an open row may add or remove a restart of the window */
	RA_REPLY_VERSION,			/* the window's ra_ledger_version() */
	RA_REPLY_WRITERS,			/* number of writers that follow */
	RA_REPLY_FIELDS
} RaReplyField;

/*
 * Pack two results of a feature into one number: RaLast.taken, and whether the feature's bit is set in
 * RaLaterEvents.resets.  A reply has NULL instead of 0.
 */
#define RA_STEP_EXTRA(taken, resets) (2 * (int64) (taken) + (resets))

/* Answer a request RA_SCORE_SCREENED.  Without a usable window, the reply has no steps. */
extern void ra_answer_screened(RaOwnedWindow *window, RaRequest *request);

#endif							/* RA_STEPS_H */
