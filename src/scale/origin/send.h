/*
 * send.h
 *	  Turns a stream's queued events into changes of shared windows, and sends these to the owners.
 */
#ifndef RA_SEND_H
#define RA_SEND_H

#include "postgres.h"

#include "scale/origin/origin.h"

/*
 * Send the news of reservations, and a list of RaQueueEvents: all of the stream's events that the active snapshot
 * sees and that were not sent before.  Owners that may have missed a change are brought in sync.  Returns false if
 * an owner is still out of sync.  Call in a trial (trial.h).
 */
extern bool ra_send_events(RaFeatureSet *fs, RaRouting *routing, List *events, const RaNews *news);

#endif							/* RA_SEND_H */
