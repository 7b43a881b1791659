/*
 * late_references.h
 *	  Notices when a backtest uses a referenced row that was stored after the event.
 */
#ifndef RA_LATE_REFERENCES_H
#define RA_LATE_REFERENCES_H

#include "postgres.h"

#include "backtest/warnings/doubts.h"
#include "features/reference/reference.h"

/* Watch the lookups of references until the current memory context is deleted */
extern void ra_late_references_begin(RaDoubts *doubts);

/*
 * Set the stored row for which the following reference lookups are made.  Within one pass, rows
 * must come in event-time order.
 */
extern void ra_late_references_row(RaDoubts *doubts, const RaArrival *arrival, RaArrivalKind kind);

/* Prepare for another pass over the rows, which starts at the beginning of the period */
extern void ra_late_references_rewind(RaDoubts *doubts);

/* Save and restore this file's findings, for ra_doubts_save() and ra_doubts_restore() */
extern List *ra_late_references_save(const RaDoubts *doubts);
extern void ra_late_references_restore(RaDoubts *doubts, const List *saved);

/* Warn if the reference returned rows that the events may not have seen live */
extern void ra_late_references_report(const RaDoubts *doubts, const RaReference *reference);

#endif							/* RA_LATE_REFERENCES_H */
