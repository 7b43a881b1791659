/*
 * setup.h
 *	  Tells which triggers a screened table has, and which options its stream has.
 */
#ifndef RA_SCREEN_SETUP_H
#define RA_SCREEN_SETUP_H

#include "postgres.h"

#include "commands/trigger.h"
#include "utils/relcache.h"

/* Is the trigger enabled in this session? */
static inline bool
ra_trigger_fires(const Trigger *trigger)
{
	return trigger->tgenabled != TRIGGER_DISABLED &&
		trigger->tgenabled != (SessionReplicationRole == SESSION_REPLICATION_ROLE_REPLICA ?
							   TRIGGER_FIRES_ON_ORIGIN : TRIGGER_FIRES_ON_REPLICA);
}

/*
 * Return the trigger that screens the table's new rows in this session, or NULL.  It is a copy in
 * the current memory context, since any lock or catalog lookup can free rel->trigdesc.
 */
extern const Trigger *ra_screen_trigger(Relation rel);

/* Do other BEFORE ROW triggers for this event fire after this one?  They may change the row. */
extern bool ra_has_later_triggers(Relation rel, const Trigger *trigger, int16 event);

/* Is this a row trigger with the function capture()?  The lookup can free rel->trigdesc. */
extern bool ra_is_capture_trigger(const Trigger *trigger);

/* Does the stream have a life cycle, declared with set_lifecycle()? */
extern bool ra_has_lifecycle(int32 stream_id);

/* Are reviews switched on, so that a row that is marked for review waits for a verdict? */
extern bool ra_has_reviews(int32 stream_id);

#endif							/* RA_SCREEN_SETUP_H */
