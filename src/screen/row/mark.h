/*
 * mark.h
 *	  Writes the score and the decision into the columns of a screened row.
 */
#ifndef RA_SCREEN_MARK_H
#define RA_SCREEN_MARK_H

#include "postgres.h"

#include "screen/row/state.h"

/* Return the row with the screen's columns filled in */
extern HeapTuple ra_mark(const RaScreen *screen);

/* Return the decision that a stored row has in the screen's decision or result column, or NULL */
extern char *ra_stored_mark(Relation rel, const Trigger *trigger, TupleTableSlot *row);

/* Does a stored row show this decision in the screen's columns? */
extern bool ra_is_marked(Relation rel, const Trigger *trigger, TupleTableSlot *row,
						 RaDecision decision);

/* Does the text of a decision column name this decision?  Trailing spaces are ignored. */
extern bool ra_names_decision(const char *text, RaDecision decision);

/*
 * Compute the generated columns of an updated row, since they may depend on the decision.  If the
 * catalog has a BEFORE UPDATE trigger for the table, the server does that, and the tuple is
 * returned unchanged.
 */
extern HeapTuple ra_mark_generated(const RaScreen *screen, HeapTuple tuple);

/*
 * Return the row with the screen's columns set to approve and a score of 0. This form is looked up
 * in unique indexes, whose predicates may read the decision.
 */
extern HeapTuple ra_mark_as_approved(const RaScreen *screen);

/*
 * Return the row with the score and decision of a stored row, which may be in another partition.
 * This lets a row keep its decision when it is deleted and put back, or when an UPDATE is not
 * judged.
 */
extern HeapTuple ra_mark_as_stored(const RaScreen *screen, TupleTableSlot *stored);

/*
 * Return the row to be scored.  If the statement has supplied the result of an earlier screening,
 * that is replaced by approve with a score of 0.  Otherwise a feature that excludes denied rows
 * would exclude this one too, and the row would pass.
 */
extern TupleTableSlot *ra_mark_reset(const RaScreen *screen);

/*
 * Return the value for skipped_column, which names the rules that were not evaluated.  Returns NULL
 * if nothing was skipped.
 */
extern char *ra_screen_skipped(const RaScreen *screen);

/* The columns that the screen fills in */
extern Bitmapset *ra_marked_columns(const RaScreen *screen);

#endif							/* RA_SCREEN_MARK_H */
