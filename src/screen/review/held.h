/*
 * held.h
 *	  Reviews of payments that cannot wait in their rows.
 */
#ifndef RA_SCREEN_HELD_H
#define RA_SCREEN_HELD_H

#include "postgres.h"

#include "screen/row/state.h"

/* Has the stored row an approval, and has its analyst seen all hits that the screen has found now? */
extern bool ra_approval_covers(const RaScreen *screen);

/* If an earlier attempt with the row's terms, or to update the same row, has a review, let that decide */
extern void ra_held_apply_review(RaScreen *screen);

/* Call when using up another node's approval or pass, so that this transaction commits together with that branch */
extern void ra_held_note_branch(void);

/* In the worker: has an analyst approved what this alert would say, when the payment was held? */
extern bool ra_held_was_approved(const RaAlertDraft *draft);

/*
 * In the worker, open the review of a held refusal whose alert is about to be written.  Returns
 * false if an earlier attempt has one.
 */
extern bool ra_held_open_review(RaAlertDraft *draft, const char *terms, int len, TimestampTz refused_at);

#endif							/* RA_SCREEN_HELD_H */
