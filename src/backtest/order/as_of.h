/*
 * as_of.h
 *	  Point-in-time windows: their contents at the moment an event arrived.
 *
 * "Then" in these names means "as of": the point in time that ra_then_at() has set.
 */
#ifndef RA_AS_OF_H
#define RA_AS_OF_H

#include "postgres.h"

#include "backtest/needed.h"
#include "backtest/order/arrival.h"
#include "features/feature.h"

typedef struct RaThen RaThen;

/* Information that determines the current row's position in the order of arrival */
typedef struct RaOrderedRow
{
	RaArrivalKind kind;
	const RaInserter *inserter;
	bool		lost;			/* its arrival is unknown */
	bool		clustered;		/* CLUSTER may have moved it */
	int64		serial;			/* grows with arrival; without such a column, it keeps falling */
	bool		has_sequence;	/* "serial" comes from a sequence */
} RaOrderedRow;

/* Why it is not known whether the current row and another one have counted each other */
typedef struct RaOrderDoubt
{
	int			blame;			/* the RaArrivalKind that hides their order, or -1 */
	bool		overlaps;		/* their transactions overlapped ... */
	bool		prepared;		/* ... and one of them was prepared */
} RaOrderDoubt;

/*
 * Callback that reads a stored row again and returns its event as the entity's windows hold it,
 * allocated in the current memory context.
 */
typedef void (*RaThenRead) (const RaArrival *arrival, int entity, RaEvent *event, void *arg);

/* Windows that this process does not need keep no events, but the order of their rows is checked */
extern RaThen *ra_then(const RaFeatureSet *fs, const RaNeeded *needed, RaThenRead read, void *arg);

/* The number of rows whose windows are prefetched together */
#define RA_THEN_GROUP 16

/* Prefetch the windows of up to that many rows into the CPU cache.  "ids" is by row and entity. */
extern void ra_then_prefetch(const RaThen *past, const RaEntityId *ids, int nrows);

/*
 * Set the point in time for the following calls to a row's arrival.  If the arrival is NULL or has
 * no number, all events added so far count as arrived.  Events that are added without a certain
 * arrival count at every point in time.
 */
extern void ra_then_at(RaThen *past, const RaArrival *arrival, bool certain);

/*
 * Make the window hold exactly the events that had arrived at that point in time.  Returns false if
 * it keeps only the earliest events, and the first of them had not arrived.
 */
extern bool ra_then_as_of(RaThen *past, int entity, RaEntityHash hash);

/*
 * Add an event to a window that ra_then_as_of() has adjusted, or remove one. event->values is NULL
 * if the values do not fit into a window.  "refused" means that the event cannot be read again.
 */
extern void ra_then_add(RaThen *past, int entity, RaEntityHash hash, const RaEvent *event,
						bool refused);

extern void ra_then_remove(RaThen *past, int entity, RaEntityHash hash, int64 time, uint64 key);

/*
 * After ra_then_add() of a stored row: compare its arrival with that of the window's other rows,
 * and of the rows that have read the window.
 */
extern RaOrderDoubt ra_then_check_added(RaThen *past, int entity, RaEntityHash hash,
										const RaOrderedRow *row);

/* The same for a scored row that reads a window through a lookup, but does not enter it */
extern RaOrderDoubt ra_then_check_read(RaThen *past, int entity, RaEntityHash hash,
									   const RaOrderedRow *row);

/* Return the entity's window, or NULL if it has none */
extern RaWindow *ra_then_find(const RaThen *past, int entity, RaEntityHash hash);

/*
 * Allow freeing the windows whose events have all expired at "time".  No earlier event may follow.
 */
extern void ra_then_forget(RaThen *past, int64 time);

#endif							/* RA_AS_OF_H */
