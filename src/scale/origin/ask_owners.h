/*
 * ask_owners.h
 *	  Sends requests to the owners of shared entities, until they are answered or cannot be.
 */
#ifndef RA_ASK_OWNERS_H
#define RA_ASK_OWNERS_H

#include "postgres.h"

#include "scale/transport/routing.h"

/* How some requests are sent, and what the owners have said besides their results */
typedef struct RaInquiry
{
	RaFeatureSet *fs;
	bool		apart;			/* true if the requests are for entities that screens do not use (RaEntity.apart) */
	bool		barrier;		/* true if all nodes must first send their changes; cleared once they have */
	bool		load;			/* true if owners may load windows */
	bool		batch;			/* true if the worker is asking */
	bool		careful;		/* true if the worker needs the barrier only at nodes with reserved rows */
	bool		ahead;			/* true if nobody needs the answers, so that no node counts as missing */
	bool		batch_channel;	/* true to ask on RA_CHANNEL_BATCH, so as not to delay screens' questions */
	uint64		reservation;	/* ID of the row's reservation, or 0 */

	List	   *reserving;		/* out: names of nodes whose reserved rows count for an answer */
	bool		confirmed;		/* out: true if a barrier found the owners in sync with all but "unconfirmed" */
	List	   *unconfirmed;	/* out: the nodes with which the barrier did not find the owners in sync */
	bool		all_lagging;	/* out: true if a node has failed the barrier, so that no owner is asked */
} RaInquiry;

/*
 * Send a list of RaRequests, and give each a final status: DONE, UNABLE, FAILED or LATE.  Nodes
 * whose rows an answer lacks are noted as missing.
 */
extern void ra_inquire(RaInquiry *inquiry, List *requests);

/* Run the calls of a barrier with RA_BARRIER flags, at the named nodes, or at all nodes if "nodes" is NIL */
extern List *ra_call_barrier(const RaFeatureSet *fs, const RaRouting *routing, List *nodes,
							 int flags);

/*
 * As the role that owns the table, run a step that converts the texts of a reply to values.  Returns false if a
 * value is not valid on this node yet, such as a new label of an enum.
 */
extern bool ra_decode(const RaFeatureSet *fs, void (*step) (void *arg), void *arg);

#endif							/* RA_ASK_OWNERS_H */
