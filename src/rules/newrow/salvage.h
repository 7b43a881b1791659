/*
 * salvage.h
 *	  Evaluates as many rules as possible for a new row whose scoring has failed or timed out.
 */
#ifndef RA_SALVAGE_H
#define RA_SALVAGE_H

#include "postgres.h"

#include "rules/newrow/session_windows.h"

typedef struct RaSalvage RaSalvage;

/*
 * Prepare to salvage a row.  *score is what the failed attempt has left, or zeroed, and is reset.
 * "slow" is the expression that was running when time ran out, or NULL.
 */
extern RaSalvage *ra_salvage_begin(RaRuleSet *rs, RaRow *row, const RaQuestion *question,
								   RaAnswer *answer, RaScore *score, bool timed_out,
								   const RaExpression *slow);

/* Evaluate the rules one by one.  This may be cancelled at any point without losing results. */
extern void ra_salvage_run(void *salvage);

/*
 * Complete the score; the rules that were not evaluated are unknown because of this error.  Returns
 * false if no rule was evaluated.
 */
extern bool ra_salvage_end(RaSalvage *salvage, int errcode, const char *error);

#endif							/* RA_SALVAGE_H */
