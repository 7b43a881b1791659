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
 * Make the window hold exactly the events that had arrived when a row arrived, with the labels that
 * were known at the row's event time.  If the row's arrival number is unknown, the window gets all
 * events.  Calls must come in event-time order.
 *
 * Returns false if the window keeps only an entity's earliest events, and the first of them arrived
 * after the row.
 */
extern bool ra_as_of_move(RaAsOfWindow *as_of, const RaArrival *arrival);

/*
 * Add a visit's event to the window.  If the visit corrects a label, queue the correction instead.
 * The caller must first call ra_as_of_move() for the visit's row.  An event whose arrival is not
 * certain is visible to all following rows, whenever they arrived.
 */
extern void ra_as_of_add(RaAsOfWindow *as_of, const RaVisit *visit);

/*
 * Implement RaWindowMethods.load: return the window, or an empty one if "as_of" is NULL.  Returns
 * NULL if the window is not complete back to the time "needed".
 */
extern RaWindow *ra_as_of_load(RaAsOfWindow *as_of, const RaFeatureSet *fs,
							   const RaWindowAccess *look, int lookup, int64 needed);

/* Have all events of the window expired at this time? */
extern bool ra_as_of_has_expired(const RaAsOfWindow *as_of, int64 time);

#endif							/* RA_AS_OF_H */
