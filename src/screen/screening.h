/*
 * screening.h
 *	  The state of the trigger screen() for one statement and table.
 */
#ifndef RA_SCREENING_H
#define RA_SCREENING_H

#include "postgres.h"

#include "screen/row/state.h"

/* State of the trigger for one statement and table */
typedef struct RaScreening
{
	RaScreen	screen;			/* the initial state of each row */
	RaStatementTarget target;
	MemoryContextCallback ended;	/* runs when the statement's memory is freed */
	int			proposals;		/* ra_proposed_count() when the statement began */
	bool		nested;			/* true if it runs inside a statement that had already reserved rows */
	int			patience;		/* what RaScreen.patience points to */
	bool		restoring;		/* true if it loads the rows of a dump, which are not screened */
	bool		told_unguarded; /* true once it has warned that concurrent rows may be missed */
	bool		later_triggers; /* true if other BEFORE INSERT triggers fire after this one */
	Bitmapset  *unsettled;		/* with later_triggers: the result of unsettled_columns(); NULL until
								 * needed */
	bool		guarded;		/* true once ra_retry_guard() has been called */
	HeapTuple	upserted;		/* the latest update of an upsert that was screened, with the stored
								 * row's TID; or NULL */
} RaScreening;

/*
 * Set up the state at the trigger's first call, and store it in fn_extra.  Its memory is freed with
 * the statement, after all row triggers have fired.
 */
extern RaScreening *ra_screening_begin(FunctionCallInfo fcinfo);

/* Is this a row trigger with the function capture()?  The lookup can free rel->trigdesc. */
extern bool ra_is_capture_trigger(const Trigger *trigger);

/* Return the milliseconds that a statement may wait for reserved rows */
extern int	ra_screening_patience(const RaScreenOptions *options);

/* Do other BEFORE ROW triggers for this event fire after this one?  They may change the row. */
extern bool ra_has_later_triggers(const TriggerData *call, int16 event);

/*
 * Make sure that no later trigger turns a duplicate into a new row that should have been refused.
 * Returns false if that would go unnoticed.
 */
extern bool ra_screening_guard(RaScreening *statement);

/* Register a new row that is going to be stored, until the end of the statement */
extern void ra_screening_propose(RaScreening *statement, RaScreen *screen);

#endif							/* RA_SCREENING_H */
