/*
 * as_of.h
 *	  A point-in-time window: its contents at the moment an event arrived.
 *
 * "Then" in these names means "as of" that moment.
 */
#ifndef RA_AS_OF_H
#define RA_AS_OF_H

#include "postgres.h"

#include "backtest/windows/job.h"
#include "backtest/windows/visit.h"
#include "features/access.h"

typedef struct RaThen RaThen;

/*
 * Create an empty window, which allocates all its memory in the current context.  Unless
 * "keeps_events" is set, it only knows when its first event arrived.
 */
extern RaThen *ra_then(const RaWindowJob *job, int entity, bool keeps_events);
extern void ra_then_free(RaThen *then);

/*
 * Make the window hold exactly the events that had arrived at a row's arrival, with the labels that
 * were known at its event time.  If the arrival has no number, all events count.  Rows must come in
 * order of time.  Returns false if the window keeps only the earliest events, and the first of them
 * had not arrived.
 */
extern bool ra_then_as_of(RaThen *then, const RaArrival *arrival);

/*
 * After ra_then_as_of() for the visit's row: add its event, or note its later correction.  An event
 * without a certain arrival counts at every point in time.
 */
extern void ra_then_add(RaThen *then, const RaVisit *visit);

/* Serve as RaWindowMethods.load, from this window or from an empty one if "then" is NULL */
extern RaWindow *ra_then_load(RaThen *then, const RaFeatureSet *fs, const RaWindowAccess *look,
							  int lookup, int64 needed);

/* Have all events of the window expired at this time? */
extern bool ra_then_has_expired(const RaThen *then, int64 time);

#endif							/* RA_AS_OF_H */
