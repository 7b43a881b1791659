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

#include "screen/row/change.h"

/*
 * Raise an error if a row that was just stored exceeds a limit, or cannot be checked.  "old" is the
 * version that an UPDATE has overwritten, or NULL.  For a forced row, this returns the reason for
 * an alert instead of raising the error.  In all other cases it returns NULL.
 */
extern const char *ra_screen_stored(int32 stream_id, Relation rel, const Trigger *trigger,
									TupleTableSlot *old, TupleTableSlot *stored, const RaTransition *transition);

/*
 * Judge a stored payment that the screen has not judged in this form, and raise an error if the
 * rules stop it.  Limits are left to ra_screen_stored().
 */
extern void ra_screen_judge_stored(int32 stream_id, Relation rel, const Trigger *trigger,
								   TupleTableSlot *stored, const RaRowChange *change);

/*
 * Raise an error if a stored row is denied because of one of these rules; see score/altered.c.
 * With "compare", those that also fire for the old version are left out.
 */
extern void ra_screen_judge_altered(int32 stream_id, Relation rel, TupleTableSlot *old,
									TupleTableSlot *stored, const List *rule_ids, bool compare);

/*
 * Raise the error that an UPDATE from "old" to "new" would get, without storing or recording
 * anything.  If there is none, add the new row to "assumed" (rules/newrow/assumed.h).  The caller
 * must roll back a subtransaction afterwards, since the row may have used an approval or a pass.
 */
extern void ra_screen_try_update(int32 stream_id, Relation rel, const Trigger *trigger, TupleTableSlot *old,
								 TupleTableSlot *new, HTAB *assumed);

#endif							/* RA_SCREEN_H */
