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
	int			ngroups;		/* of measures that take their smallest or largest value together */
	uint64	   *groups[RA_MAX_VARIED];	/* each is a set of measures, by entity */
	const List *writers;		/* see RaCacheTrust */
	bool		restarts;
	int			extreme;		/* the last one returned; bit g is set if group g is smallest */
	int			nvaried;		/* leading writers whose combinations are tried; -1: unknown */
	int			combination;	/* the next one; bit i is set if writer i rolls back */
} RaOutcomes;

/*
 * Begin with the outcomes after the first, in which all uncommitted rows add as much as they can.
 * "trust" is what scoring that one has left.
 */
extern RaOutcomes ra_outcomes(RaRuleSet *rs, const RaCacheTrust *trust);

/*
 * Set *outcome to the next one, or return false.  The flags say whether a window has been excused,
 * and whether the row has been denied, in any outcome so far.
 */
extern bool ra_outcomes_next(RaOutcomes *outcomes, bool excused, bool denied,
							 RaOpenOutcome *outcome);

#endif							/* RA_OUTCOMES_H */
