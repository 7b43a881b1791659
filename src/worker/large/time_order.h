/*
 * time_order.h
 *	  Sorts the events of a large transaction by event time.
 */
#ifndef RA_TIME_ORDER_H
#define RA_TIME_ORDER_H

#include "postgres.h"

#include "capture/reader.h"

/*
 * Sort keys of events that are not scored.  Changes to existing rows come first.  Events that have
 * no effect or no event time come last.
 */
#define RA_TIME_FIRST	PG_INT64_MIN
#define RA_TIME_LAST	PG_INT64_MAX

/* The fields of an event that are needed to sort it and to find it again */
typedef struct RaTimedEvent
{
	int64		time;			/* sort key: the event time of an inserted row */
	int64		arrived;		/* arrival time, which breaks ties */
	uint64		row;			/* hash of the stream and the inserted row's key */
	ItemPointerData tid;		/* location in the queue */
	uint8		table;			/* which of the queue's tables holds the event */
	bool		inserts;		/* true for an INSERT, in which case "row" is valid */
} RaTimedEvent;

typedef struct RaTimeOrder RaTimeOrder;

/* Begin a sort.  Resetting the context ends it and removes its temporary file. */
extern RaTimeOrder *ra_time_order_create(MemoryContext cxt);

extern void ra_time_order_add(RaTimeOrder *order, const RaTimedEvent *event);

/* Go to the first event in sorted order.  No event can be added afterwards. */
extern void ra_time_order_rewind(RaTimeOrder *order);

/* Fetch the next event; false at the end */
extern bool ra_time_order_next(RaTimeOrder *order, RaTimedEvent *event);

/* Return the number of events in all, and of those fetched since the last rewind */
extern uint64 ra_time_order_total(const RaTimeOrder *order);
extern uint64 ra_time_order_fetched(const RaTimeOrder *order);

#endif							/* RA_TIME_ORDER_H */
