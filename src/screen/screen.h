/*
 * screen.h
 *	  Checks a stored row against the limits of its table's screen.
 */
#ifndef RA_SCREEN_H
#define RA_SCREEN_H

#include "postgres.h"

#include "executor/tuptable.h"
#include "utils/hsearch.h"
#include "utils/reltrigger.h"
#include "utils/relcache.h"

#include "rules/score/lifecycle.h"

/*
 * Raise an error if a row that was just stored is over a limit, or cannot be checked.  "old" is the
 * version that an UPDATE has overwritten, or NULL, and "transition" is NULL without a life cycle.  A forced row raises no error, and the result
 * is the reason for an alert instead.  In all other cases the result is NULL.
 */
extern const char *ra_screen_stored(int32 stream_id, Relation rel, const Trigger *trigger,
									TupleTableSlot *old, TupleTableSlot *stored, const RaTransition *transition);

/* Raise an error unless the other rules approve a payment that was stored without being judged */
extern void ra_screen_judge_stored(int32 stream_id, Relation rel, const Trigger *trigger,
								   TupleTableSlot *stored, const RaTransition *transition);

/*
 * Raise the error that an UPDATE from "old" to "new" would get, without storing or recording anything.  If there is none,
 * add the new row to "assumed" (rules/newrow/assumed.h).  The caller must roll back a subtransaction afterwards, since the
 * row may have used an approval or a pass.
 */
extern void ra_screen_try_update(int32 stream_id, Relation rel, const Trigger *trigger, TupleTableSlot *old,
								 TupleTableSlot *new, HTAB *assumed);

#endif							/* RA_SCREEN_H */
