/*
 * upsert.h
 *	  Tells the retry of an INSERT ... ON CONFLICT from a new payment.
 */
#ifndef RA_UPSERT_H
#define RA_UPSERT_H

#include "postgres.h"

#include "screen/row/state.h"
#include "screen/stored/retry.h"

/*
 * Find out, before a row is scored, whether ON CONFLICT applies to it.  Scoring a duplicate would
 * take time, and would lock entities that the statement does not change.  If later triggers can
 * change the key, this returns RA_RETRY_NONE, so that even a likely duplicate is scored.
 */
extern RaRetryKind ra_upsert_find_duplicate(RaScreen *screen, const RaScreening *statement,
											RaRetry *retry);

/* Has an earlier trigger screened this update of an upsert, so that nothing is left to do? */
extern bool ra_upsert_is_screened(RaScreen *screen, const RaScreening *statement,
								  const TriggerData *call);

/* Keep the screened update of an upsert for ra_upsert_is_screened() of later triggers */
extern void ra_upsert_remember(RaScreening *statement, const TriggerData *call, HeapTuple tuple);

/*
 * Return true if the update of an upsert keeps all values that active rules read.  If only the event
 * time or the key changes, set RaQuestion.check_move and return false.
 */
extern bool ra_upsert_is_unchanged(RaScreen *screen, const TriggerData *call);

/*
 * Might a scored UPDATE that is not approved be no worse than the stored row?  That requires that
 * it adds nothing to the rules that count against it.
 */
extern bool ra_update_may_be_no_worse(const RaScreen *screen);

/*
 * Is the result of an UPDATE no worse than that of the stored row?  Rules that read only refused
 * attempts are ignored, since the retry of a stored payment is not another attempt.
 */
extern bool ra_upsert_is_no_worse(const RaScreen *screen, const RaScreen *stored);

/* Return the row to store for a retry.  The worker scores it if a later trigger changes it. */
extern HeapTuple ra_upsert_admit_retry(RaScreen *screen, const RaScreening *statement,
									   const TriggerData *call);

#endif							/* RA_UPSERT_H */
