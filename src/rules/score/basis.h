/*
 * basis.h
 *	  What a screen has read to decide a row, so that the worker need not score the row again.
 */
#ifndef RA_BASIS_H
#define RA_BASIS_H

#include "postgres.h"

#include "features/compute/access.h"
#include "rules/load/ruleset.h"

typedef enum RaBasisKind
{
	RA_BASIS_ROW,				/* reference "id" has found a row */
	RA_BASIS_NULL,				/* column "value" of that row is NULL */
	RA_BASIS_NO_ROW,			/* reference "id" has found none */
	RA_BASIS_TIME				/* a timing sample: rule "id" took "value" microseconds */
} RaBasisKind;

/* An observation of the screen for the worker's statistics, which would miss it if the ruling stands */
typedef struct RaBasisNote
{
	int32		kind;
	int32		id;
	int32		value;
} RaBasisNote;

/* This is stored in the queue as part of a ruling, so a new layout needs a new flag in capture/ruling.c */
typedef struct RaBasis
{
	uint32		size;			/* total size in bytes, including what follows the notes */
	int32		nnotes;
	int64		version;		/* version of the rule set */
	uint64		own;			/* hash of what the row itself contributes; see ra_basis_own() */
	TransactionId xmin;			/* xmin and xmax of a snapshot taken before the screen read anything */
	TransactionId xmax;
	int32		nwindows;

	/*
	 * These are followed by a uint32 for each window, which is a hash of its used features' values,
	 * and by a bit for each of the screen's features, which says whether it was used.
	 */
	RaBasisNote	notes[FLEXIBLE_ARRAY_MEMBER];
} RaBasis;

/*
 * Build the basis of the row that a screen has just scored, in the current memory context.  "used" is true for each
 * feature on which the score depends, and "timed" if the rules were timed.  The references' lookups after row_serial
 * "since" were for this row.
 */
extern RaBasis *ra_basis_make(RaRuleSet *rs, const RaWindowAccess *look, const bool *used,
							  bool timed, uint64 since);

/* In the worker: return, by feature of its own rule set, whether the screen has used it */
extern bool *ra_basis_used(const RaFeatureSet *fs, const RaBasis *basis);

/*
 * Hash what a row itself brings to the used features: which windows it reads, and what it adds to
 * them.  The last three arguments are as in RaWindowAccess.
 */
extern uint64 ra_basis_own(const RaFeatureSet *fs, const bool *used, const RaEntityId *ids,
						   const RaEntityId *lookups, RaValue *const *measures);

/*
 * Do the used features, as stored in fs->values, have the values that the screen saw?  "compared"
 * selects the lookups to check.
 */
extern bool ra_basis_matches(const RaFeatureSet *fs, const RaBasis *basis, const bool *compared);

/* Return the columns whose effect on the score ra_basis_matches() cannot see */
extern Bitmapset *ra_basis_omits(const RaRuleSet *rs);

#endif							/* RA_BASIS_H */
