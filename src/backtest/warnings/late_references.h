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

/* Say which stored row the following lookups are made for.  A pass goes by event time. */
extern void ra_late_references_row(RaDoubts *doubts, const RaArrival *arrival, RaArrivalKind kind);

/* Begin another pass, over the rows of the period */
extern void ra_late_references_rewind(RaDoubts *doubts);

/* Parts of ra_doubts_save() and ra_doubts_restore() */
extern List *ra_late_references_save(const RaDoubts *doubts);
extern void ra_late_references_restore(RaDoubts *doubts, const List *saved);

/* Warn if the reference gave rows that events may not have seen live. */
extern void ra_late_references_report(const RaDoubts *doubts, const RaReference *reference);

#endif							/* RA_LATE_REFERENCES_H */
