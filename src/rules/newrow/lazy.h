/*
 * lazy.h
 *	  Scores a new row, computing only the features that its rules need.
 */
#ifndef RA_LAZY_H
#define RA_LAZY_H

#include "postgres.h"

#include "features/compute/look.h"
#include "rules/newrow/new_row.h"
#include "rules/score/score.h"

/*
 * Like ra_features_compute() followed by ra_score_rules(), except that features on which the score
 * does not depend may be left NULL if nothing shows them.  This sets RaAnswer.used and, for a new
 * row, RaAnswer.basis.
 */
extern void ra_run_rules_lazily(RaRuleSet *rs, const RaWindowAccess *look, const RaNewRow *new,
								RaScore *score);

#endif							/* RA_LAZY_H */
