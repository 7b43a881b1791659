/*
 * identity.h
 *	  Decides whether this server is the node that risk_alert.node_name names.
 */
#ifndef RA_IDENTITY_H
#define RA_IDENTITY_H

#include "postgres.h"

#include "cluster/member/place.h"

/* For the postmaster, when it creates shared memory: must the server start passive? */
extern bool ra_identity_in_doubt(void);

/*
 * The remaining functions are for the one process that decides, the broker or the launcher.  That process first
 * calls ra_identity_begin(), which returns true if local information says that the server is the node.
 */
extern bool ra_identity_begin(void);

/* Record whether another server has the name; return true if this is new information */
extern bool ra_identity_heard(bool taken);

/* Record that no information about the name has been available until now */
extern void ra_identity_unheard(void);

/*
 * Called while the server is not the node: update its state, and return true if it becomes the node
 * now. session_ms is how long the service keeps an unresponsive session.
 */
extern bool ra_identity_may_be_node(int session_ms);

/* Is this server a copy, which will never become the node? */
extern bool ra_identity_is_copy(void);

/* Step down because a copy of this server has become the member: see ra_member_leaves_us() */
extern void ra_identity_give_way(RaPlace to);

#endif							/* RA_IDENTITY_H */
