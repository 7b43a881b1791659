/*
 * overtaken.h
 *	  Handles events that are processed after a later event of the same row.
 */
#ifndef RA_OVERTAKEN_H
#define RA_OVERTAKEN_H

#include "postgres.h"

#include "utils/snapshot.h"

#include "features/update/feed.h"

/* The latest arrival times among a stream's processed events; 0 if there is no such event */
typedef struct RaLastCame
{
	int64		any;
	int64		change;			/* the latest among events other than INSERT */
} RaLastCame;

/* What is known about the order in which a stream's events were processed; initially zeros */
typedef struct RaOrder
{
	RaLastCame	ours;			/* for the events that this worker has processed; stored in stream_stat */
	RaLastCame	earlier;		/* for the events that earlier workers have processed */
	uint64		earlier_before; /* their transactions precede this ID; 0 until "earlier" is read */
	uint64		earlier_horizon;	/* the horizon that they have left, or 0; see unchecked.c */
	int64		forgotten;		/* arrival of the latest event that may have changed any row */
	uint64		detached_before;	/* earlier transactions may have rows in a partition whose
									 * detach is pending */
} RaOrder;

/* Read what earlier workers have stored in stream_stat.  Further calls do nothing. */
extern void ra_overtaken_begin(RaOrder *order, int32 stream_id);

/* Record an event that may have changed any row: a TRUNCATE, or an event that was skipped */
extern void ra_overtaken_all(RaOrder *order, int64 came);

/*
 * Append events to the batch that bring overtaken rows into line with the table.  Call after the
 * net effects of the batch's events are settled.
 */
extern void ra_overtaken_mend(RaOrder *order, RaFeed *feed, Snapshot snapshot);

#endif							/* RA_OVERTAKEN_H */
