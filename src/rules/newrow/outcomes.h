/*
 * outcomes.h
 *	  The outcomes of open transactions for which a row is scored with concurrency=pending.
 */
#ifndef RA_OUTCOMES_H
#define RA_OUTCOMES_H

#include "postgres.h"

#include "rules/newrow/cache_trust.h"

/* This many sums and counts are varied independently; the manual states the number */
#define RA_MAX_VARIED 4

/* An iterator over outcomes; its fields are private */
typedef struct RaOutcomes
{
	int			nentities;
	int			ngroups;		/* number of groups, whose measures take their smallest or largest
								 * value together */
	uint64	   *groups[RA_MAX_VARIED];	/* for each group, by entity: a bitmap of measures */
	const List *writers;		/* see RaCacheTrust */
	bool		restarts;
	int			extreme;		/* the extreme returned last; bit g is set if group g is smallest */
	int			nvaried;		/* number of writers, from the first on, whose combinations are
								 * tried; -1 until known */
	int			combination;	/* the combination to return next; bit i is set if writer i rolls
								 * back */
} RaOutcomes;

/*
 * Return an iterator over the outcomes after the first one, in which all uncommitted rows add as much as they can.
 * "trust" is the result of ra_cache_trust() for that first outcome.
 */
extern RaOutcomes ra_outcomes(RaRuleSet *rs, const RaCacheTrust *trust);

/*
 * Set *outcome to the next one, or return false.  The flags say whether a window has been excused,
 * and whether the row has been denied, in any outcome so far.
 */
extern bool ra_outcomes_next(RaOutcomes *outcomes, bool excused, bool denied,
							 RaOpenOutcome *outcome);

#endif							/* RA_OUTCOMES_H */
