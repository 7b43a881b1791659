/*
 * as_of.h
 *	  A point-in-time window: its contents at the moment an event arrived.
 */
#ifndef RA_AS_OF_H
#define RA_AS_OF_H

#include "postgres.h"

#include "backtest/windows/job.h"
#include "backtest/windows/visit.h"
#include "features/compute/access.h"

typedef struct RaAsOfWindow RaAsOfWindow;

/* Create an empty window, which allocates all its memory in the current context */
extern RaAsOfWindow *ra_as_of_window(const RaWindowJob *job, int entity);
extern void ra_as_of_free(RaAsOfWindow *as_of);

/*
 * Make the window hold exactly the events that had arrived at a row's arrival, with the labels that
 * were known at its event time.  If the arrival has no number, all events count.  Rows must come in
 * order of time.  Returns false if the window keeps only the earliest events, and the first of them
 * had not arrived.
 */
extern bool ra_as_of_move(RaAsOfWindow *as_of, const RaArrival *arrival);

/*
 * After ra_as_of_move() for the visit's row: add its event, or note its later correction.  An event
 * without a certain arrival counts at every point in time.
 */
extern void ra_as_of_add(RaAsOfWindow *as_of, const RaVisit *visit);

/* Serve as RaWindowMethods.load, from this window or from an empty one if "as_of" is NULL */
extern RaWindow *ra_as_of_load(RaAsOfWindow *as_of, const RaFeatureSet *fs,
							   const RaWindowAccess *look, int lookup, int64 needed);

/* Have all events of the window expired at this time? */
extern bool ra_as_of_has_expired(const RaAsOfWindow *as_of, int64 time);

#endif							/* RA_AS_OF_H */
