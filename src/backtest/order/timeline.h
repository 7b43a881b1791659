/*
 * timeline.h
 *	  Estimates the wall-clock time at which a stored row arrived.
 */
#ifndef RA_TIMELINE_H
#define RA_TIMELINE_H

#include "postgres.h"

#include "backtest/order/arrival.h"

typedef struct RaTimeline RaTimeline;

/* When a row arrived */
typedef struct RaMoment
{
	TimestampTz clock;			/* what now() returned */
	TimestampTz lists;			/* the same, on the right side of each change of a list */
	TimestampTz earliest;		/* bounds of the true value of "lists" */
	TimestampTz latest;
	bool		exact;			/* "clock" is no estimate */
	bool		misleading;		/* the row's event time is not its time of arrival */
	bool		unknown;		/* the row was written again, so nothing confirms that time */
} RaMoment;

/* The stream's beginning */
typedef struct RaStreamStart
{
	TimestampTz watched_at;
	uint64		xid;			/* of the transaction that called watch() */
	bool		restored;		/* it was on another server, and came here in a dump */
} RaStreamStart;

extern RaStreamStart ra_stream_start(int32 stream_id);

extern RaTimeline *ra_timeline(RaArrivals *arrivals, int32 stream_id);
extern RaMoment ra_timeline_moment(const RaTimeline *timeline, const RaArrival *arrival,
								   RaArrivalKind kind, const RaInserter *inserter);

#endif							/* RA_TIMELINE_H */
