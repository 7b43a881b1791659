/*
 * screened.h
 *	  Finds the rows for which a screen may have seen other events than a backtest does.
 */
#ifndef RA_SCREENED_H
#define RA_SCREENED_H

#include "postgres.h"

#include "backtest/windows/job.h"
#include "backtest/windows/visit.h"

typedef struct RaScreened RaScreened;

/*
 * Collect the facts about the stream's screens that the check needs.  The check is turned off if
 * the stream has no screen or no windows, or if the order of arrival is ignored.  "serial" is the
 * attribute number of an integer key column, or 0.
 */
extern RaScreenFacts ra_screen_facts(const RaDoubts *doubts, AttrNumber serial);

/* Return the event time up to which rows must be read.  It can be after the end of the period. */
extern int64 ra_screened_end(const RaWindowJob *job);

/* Begin a check that records its results in *findings.  Returns NULL if no check is needed. */
extern RaScreened *ra_screened_begin(const RaWindowJob *job, RaFindings *findings);

/*
 * Check the next visit of a window, which comes from a stored row or a refused attempt.  For an
 * attempt, visit->inserter.id is the commit position of the transaction that recorded it.
 */
extern void ra_screened_visit(RaScreened *screened, const RaVisit *visit);

/* Declare that the windows seen so far get no more visits, so that their state can be freed */
extern void ra_screened_forget(RaScreened *screened);

#endif							/* RA_SCREENED_H */
