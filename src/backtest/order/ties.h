/*
 * ties.h
 *	  Scores one stored event without the rows of its event time that arrived after it.
 */
#ifndef RA_TIES_H
#define RA_TIES_H

#include "postgres.h"

#include "rules/score/score.h"

/*
 * Like ra_assess(), for a row that was read from the table.  The table must be locked.  "screened"
 * is the row as screen() saw it, or NULL if it equals "row".  If it is given, both versions are
 * scored, and ra_worker_prevails() chooses the result.
 */
extern void ra_assess_stored(RaRuleSet *rs, RaRow *row, RaRow *screened, RaScore *score);

#endif							/* RA_TIES_H */
