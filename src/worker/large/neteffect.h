/*
 * neteffect.h
 *	  The net effect of a large transaction on each row.
 */
#ifndef RA_NETEFFECT_H
#define RA_NETEFFECT_H

#include "postgres.h"

#include "capture/reader.h"

/* How the other events of the same transaction affect an event */
typedef enum RaNetFate
{
	RA_NET_KEEP,				/* the event counts as it is */
	RA_NET_VOID,				/* other events of the transaction have undone or replaced it */
	RA_NET_REPLACED,			/* an INSERT of a row that existed before the transaction */
	RA_NET_IMAGE				/* an INSERT of a row that a later event has changed */
} RaNetFate;

typedef struct RaNetEffects RaNetEffects;

/* Allocate the state for a transaction in cxt.  *transaction must stay valid while it is used. */
extern RaNetEffects *ra_net_effects(const RaQueueTransaction *transaction, MemoryContext cxt);

/*
 * Compute the net effects, stopping by the time "until".  Returns false if there is more to do; the
 * next call may be in another transaction.
 */
extern bool ra_net_effects_build(RaNetEffects *effects, RaQueueReader *reader, Snapshot snapshot,
								 TimestampTz until);

/*
 * Return the fate of the event with this arrival time.  For RA_NET_IMAGE, *image is set to the
 * event that has the row's final values, and for RA_NET_REPLACED to the row's first event.  Fast if
 * events are asked for in order of arrival.
 */
extern RaNetFate ra_net_effect(RaNetEffects *effects, int64 arrived, RaQueueItem *image);

/* Does any event of the transaction have a fate other than RA_NET_KEEP? */
extern bool ra_net_effects_any(const RaNetEffects *effects);

extern void ra_net_effects_end(RaNetEffects *effects);

#endif							/* RA_NETEFFECT_H */
