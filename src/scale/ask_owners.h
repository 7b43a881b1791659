/*
 * ask_owners.h
 *	  Sends requests to the owners of shared entities, until they are answered or cannot be.
 */
#ifndef RA_ASK_OWNERS_H
#define RA_ASK_OWNERS_H

#include "postgres.h"

#include "scale/routing.h"

/* How some requests are sent, and what the owners have said besides their results */
typedef struct RaInquiry
{
	RaFeatureSet *fs;
	bool		apart;			/* the RaSharedGroup of the requests */
	bool		barrier;		/* first have all nodes send their changes; cleared once done */
	bool		load;			/* owners may load windows */
	bool		batch;			/* the worker asks ... */
	bool		careful;		/* ... and needs the barrier only at nodes with reserved rows */
	bool		ahead;			/* nobody needs the answers, so no node counts as missing */
	bool		batch_channel;	/* ask there, so as not to delay screens' questions */
	uint64		reservation;	/* the id of the row's, or 0 */

	List	   *reserving;		/* out: names of nodes whose reserved rows count for an answer */
	bool		confirmed;		/* out: a barrier has found the owners in sync with all nodes ... */
	List	   *unconfirmed;	/* ... except for these */
	bool		all_lagging;	/* out: a node has failed the barrier, so no owner is asked */
} RaInquiry;

/*
 * Send a list of RaRequests, and give each a final status: DONE, UNABLE, FAILED or LATE.  Nodes
 * whose rows an answer lacks are noted as missing.
 */
extern void ra_inquire(RaInquiry *inquiry, List *requests);

/* Run the calls of a barrier with RA_BARRIER flags, at the named nodes or else at all */
extern List *ra_call_barrier(const RaFeatureSet *fs, const RaRouting *routing, List *nodes,
							 int flags);

/*
 * Run a step that converts texts of a reply to values, as the table's owner.  Returns false if a
 * value is not valid on this node yet, such as a new label of an enum.
 */
extern bool ra_decode(const RaFeatureSet *fs, void (*step) (void *arg), void *arg);

#endif							/* RA_ASK_OWNERS_H */
