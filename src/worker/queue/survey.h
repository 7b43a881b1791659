/*
 * survey.h
 *	  Decides in which order the events of a large transaction are processed.
 */
#ifndef RA_SURVEY_H
#define RA_SURVEY_H

#include "postgres.h"

#include "worker/queue/lane.h"

/*
 * Read the unprocessed events of the lane's large transaction, and choose the order in which they
 * are processed.  Their net effects (large/neteffect.c) must be known.  Stops by the time "until",
 * and returns false if there is more to do.  Afterwards:
 *
 * - lane->by_time is NULL if the events are to be processed in order of arrival.  Otherwise it
 *	 returns them, beginning with the first unprocessed one.
 * - lane->tick.pending has the place of each inserted row: its arrival time, or else its number in
 *	 lane->by_time, counted from 1.  It is NULL if the transaction is too large for that.
 */
extern bool ra_survey(RaLane *lane, RaQueueReader *reader, Snapshot snapshot, TimestampTz until);

#endif							/* RA_SURVEY_H */
