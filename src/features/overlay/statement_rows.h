/*
 * statement_rows.h
 *	  Rows that a running statement has scored, until their AFTER trigger fires.
 *
 * Identifiers call such a row "proposed".
 */
#ifndef RA_STATEMENT_ROWS_H
#define RA_STATEMENT_ROWS_H

#include "postgres.h"

#include "access/xact.h"

#include "features/overlay/unapplied.h"

/*
 * Register a scored row that the current statement is about to insert.  "certain" says that it is
 * going to be stored as it is, unless the statement fails; it is then recorded in unapplied.c.
 *
 * ra_proposed_stored() returns tag, and cxt is the statement's memory context.  *found is
 * incremented when the row is known to be in the table.  If a later trigger fires, "unsettled" has the
 * columns of the root table in which the stored row may differ, and must last as long as cxt.
 */
extern void ra_proposed_add(const RaFeatureSet *fs, const RaMeasured *scored, bool certain,
							void *tag, const Bitmapset *unsettled, MemoryContext cxt,
							uint64 *found);

/*
 * ra_proposed_count() returns the number of registered rows.  When a statement ends,
 * ra_proposed_settle() forgets all but the first n, the number when the statement began.
 */
extern int	ra_proposed_count(void);
extern void ra_proposed_settle(int n);

/*
 * Report that the current transaction has inserted the row; false if it was not registered.  *noted
 * tells whether it is already recorded in unapplied.c.
 */
extern bool ra_proposed_stored(const RaFeatureSet *fs, const RaRow *row, void **tag, bool *noted);

/* Return the tag of a registered row, or NULL.  The row stays registered. */
extern void *ra_proposed_tag(const RaFeatureSet *fs, const RaRow *row);

/*
 * A shortcut for rows registered as "certain".  If the next row to be reported is such a row,
 * ra_proposed_next() returns its tag, and sets the time and key of *row.  Otherwise it returns NULL.
 * If the stored row is that one, ra_proposed_take_next() takes the place of ra_proposed_stored().
 */
extern void *ra_proposed_next(const RaFeatureSet *fs, RaRow *row);
extern void ra_proposed_take_next(void);

/*
 * If ra_proposed_stored() has not found a row, a later trigger may have changed its key or time.
 * Return the tag of the statement's next row that agrees in all other columns, or NULL.
 */
extern void *ra_proposed_changed(const RaFeatureSet *fs, const RaRow *row);

/*
 * Record in unapplied.c the rows that running statements have stored so far.  Call this before
 * reading the windows of "lookups".  Unless "all" is set, it does nothing if no registered row
 * belonged to these entities when it was scored.  Must run in a trial, and overwrites fs->row.
 * Returns false if the windows must be read from the table.
 */
extern bool ra_proposed_note(RaFeatureSet *fs, const RaEntityId *lookups, bool all);

/* Forget all rows at the end of the transaction */
extern void ra_proposed_xact(XactEvent event);

/* Has the latest row of the running statements been scored with this feature set? */
extern bool ra_proposed_with(const RaFeatureSet *fs);

#endif							/* RA_STATEMENT_ROWS_H */
