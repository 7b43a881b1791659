/*
 * held.h
 *	  Reviews of payments that are not stored while they wait for a verdict.
 */
#ifndef RA_SCREEN_HELD_H
#define RA_SCREEN_HELD_H

#include "postgres.h"

#include "screen/row/state.h"

/* Is the stored row approved, and did the analyst see all list hits that the screen finds now? */
extern bool ra_approval_covers(const RaScreen *screen);

/*
 * Apply the review of an earlier attempt to the row's decision.  The attempt must have had the same
 * terms, or have updated the same row.
 */
extern void ra_held_apply_review(RaScreen *screen);

/*
 * Call this when using up an approval or a pass on another node.  It makes this transaction commit
 * atomically with its branch on that node.
 */
extern void ra_held_note_branch(void);

/*
 * Did an analyst already approve the findings of this alert while the payment was held?  Called in
 * the worker.
 */
extern bool ra_held_was_approved(const RaAlertDraft *draft);

/*
 * In the worker, open the review of a held refusal whose alert is about to be written.  Returns
 * false if an earlier attempt has one.
 */
extern bool ra_held_open_review(RaAlertDraft *draft, const char *terms, int len, TimestampTz refused_at);

#endif							/* RA_SCREEN_HELD_H */
