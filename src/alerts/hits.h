/*
 * hits.h
 *	  Hits: the pairs of an event's name and a listed entry, and their clearances.
 */
#ifndef RA_HITS_H
#define RA_HITS_H

#include "postgres.h"

#include "features/reference/reference.h"
#include "rules/score/score.h"

/* The maximum number of entries that an alert shows for each reference */
#define RA_MAX_HITS 50

/* An event's hits; all is 0 if it has none */
typedef struct RaHits
{
	Datum		lines;			/* jsonb: an array of the objects that view "hits" shows */
	Datum		pairs;			/* text[]: a digest that identifies each line */
	bool		alone;			/* true if every rule that speaks against the event has a hit */
} RaHits;

/* Return the hits of the stored row, with up to "limit" entries for each reference */
extern RaHits ra_hits(RaRuleSet *rs, const RaScore *score, int limit);

/* Does "all" have each of these pairs?  Both are like RaHits.pairs. */
extern bool ra_pairs_within(Datum pairs, Datum all);

/* For ra_reference_clearing_hook */
extern const RaReferenceRow *ra_skip_cleared(RaFeatureSet *fs, RaReference *reference);

#endif							/* RA_HITS_H */
