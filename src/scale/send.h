/*
 * send.h
 *	  Turns a stream's queued events into changes of shared windows, and sends these to the owners.
 */
#ifndef RA_SEND_H
#define RA_SEND_H

#include "postgres.h"

#include "scale/routing.h"

/*
 * Send a list of RaQueueEvents: all of the stream that the active snapshot sees and that were not
 * sent before.  Returns false if the owners' windows may be wrong afterwards.  Call in a trial.
 */
extern bool ra_send_events(RaFeatureSet *fs, RaRouting *routing, List *events);

#endif							/* RA_SEND_H */
