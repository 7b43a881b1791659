/*
 * timeline.h
 *	  Estimates the wall-clock time at which a stored row arrived.
 */
#ifndef RA_TIMELINE_H
#define RA_TIMELINE_H

#include "postgres.h"

#include "backtest/order/arrival.h"

typedef struct RaTimeline RaTimeline;

/* The exact or estimated wall-clock time at which a row arrived */
typedef struct RaMoment
{
	TimestampTz clock;			/* the time that now() returns for the row */
	TimestampTz lists;			/* time for list lookups: "clock", moved to the correct side of each list change */
	TimestampTz earliest;		/* lower bound of the true value of "lists"; "latest" is the upper bound */
	TimestampTz latest;
	bool		exact;			/* true if "clock" is exact, not an estimate */
	bool		misleading;		/* true if the row's event time is not its time of arrival */
	bool		unknown;		/* true if the row was updated or rewritten, so nothing confirms its
								 * time of arrival */
} RaMoment;

/* When and how the stream was created */
typedef struct RaStreamStart
{
	TimestampTz watched_at;
	uint64		xid;			/* the transaction that called watch() */
	bool		restored;		/* true if the stream was restored from a dump of another server */
} RaStreamStart;

extern RaStreamStart ra_stream_start(int32 stream_id);

extern RaTimeline *ra_timeline(RaArrivals *arrivals, int32 stream_id);
extern RaMoment ra_timeline_moment(const RaTimeline *timeline, const RaArrival *arrival,
								   RaArrivalKind kind, const RaInserter *inserter);

#endif							/* RA_TIMELINE_H */
