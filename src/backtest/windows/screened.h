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
 * Find out how the stream's screens work.  They cause no doubts if the stream has no windows, or
 * the order of arrival is ignored.  "serial" is an integer column of the key, or 0.
 */
extern RaScreenFacts ra_screen_facts(const RaDoubts *doubts, AttrNumber serial);

/* Return the event time up to which rows must be read.  It can be after the end of the period. */
extern int64 ra_screened_end(const RaWindowJob *job);

/* Begin to add to *findings.  Returns NULL if there can be none. */
extern RaScreened *ra_screened_begin(const RaWindowJob *job, RaFindings *findings);

/*
 * Check the next visit of a window, by a stored row or a refused attempt.  For an attempt,
 * inserter.id is the position of the commit that recorded it.
 */
extern void ra_screened_visit(RaScreened *screened, const RaVisit *visit);

/* Allow forgetting all windows so far, since they will not be visited again */
extern void ra_screened_forget(RaScreened *screened);

#endif							/* RA_SCREENED_H */
