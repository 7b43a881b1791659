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

/* Return what a stored row shows as its decision, in a column of the trigger's screen; or NULL */
extern char *ra_stored_mark(Relation rel, const Trigger *trigger, TupleTableSlot *row);

/* Does a stored row show this decision in the screen's columns? */
extern bool ra_is_marked(Relation rel, const Trigger *trigger, TupleTableSlot *row,
						 RaDecision decision);

/* Is the text of a decision column this decision, perhaps padded with spaces? */
extern bool ra_names_decision(const char *text, RaDecision decision);

/*
 * Compute the generated columns of an updated row, which may depend on the decision.  The server
 * does that itself if the catalog has a trigger for the update.
 */
extern HeapTuple ra_mark_generated(const RaScreen *screen, HeapTuple tuple);

/*
 * Return the row with the screen's columns set to approve and a score of 0. This form is looked up in unique indexes,
 * whose predicates may read the decision.
 */
extern HeapTuple ra_mark_as_approved(const RaScreen *screen);

/*
 * Give the row the score and decision of a stored one, which may be of another partition.  A
 * restored row keeps them that way, and so does a retry whose DO UPDATE writes them back.
 */
extern HeapTuple ra_mark_as_stored(const RaScreen *screen, TupleTableSlot *stored);

/*
 * Return the row to be scored.  If it brings the result of an earlier screening along, that is
 * replaced by approval with a score of 0.  Otherwise a feature that leaves out denied rows would
 * leave out this one, and let it pass.
 */
extern TupleTableSlot *ra_mark_reset(const RaScreen *screen);

/* Return what was skipped in scoring the row, as for skipped_column; NULL if nothing was */
extern char *ra_screen_skipped(const RaScreen *screen);

/* The columns that the screen fills in */
extern Bitmapset *ra_marked_columns(const RaScreen *screen);

#endif							/* RA_SCREEN_MARK_H */
