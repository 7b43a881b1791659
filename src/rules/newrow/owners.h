/*
 * owners.h
 *	  What a screen needs from the owners of shared entities.
 *
 * The module scale provides these functions, and risk_alert.c registers them.
 */
#ifndef RA_NEWROW_OWNERS_H
#define RA_NEWROW_OWNERS_H

#include "postgres.h"

#include "features/compute/access.h"
#include "rules/newrow/cache_trust.h"

typedef struct RaOwnerHooks
{
	/*
	 * Ask the owners about a new row, and reserve it there if RaQuestion.reserves is set.  The
	 * result serves all outcomes and times for which the row is scored.
	 */
	const RaKnownFeatures *(*consult) (RaFeatureSet *fs, const RaWindowAccess *look, RaNewRow *new,
									   const RaCacheTrust *trust);

	/* Report whether the row that was reserved last is accepted, and so is going to be stored */
	void		(*settle) (bool accepted);

	/* Reserve a stored row for the entities that are present in "ids", unless a screen has done so */
	void		(*announce) (RaFeatureSet *fs, const RaRow *row, const RaEntityId *ids,
							 bool replaces, SubTransactionId subxact);

	/* Sleep for "pause" ms, then have these nodes tell the owners the state of their reservations */
	void		(*catch_up) (RaFeatureSet *fs, List *nodes, int pause);
} RaOwnerHooks;

extern const RaOwnerHooks *ra_owner_hooks;

#endif							/* RA_NEWROW_OWNERS_H */
