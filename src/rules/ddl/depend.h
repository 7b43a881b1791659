/*
 * depend.h
 *	  What a stream's configuration depends on, and what follows from changes.
 */
#ifndef RA_DEPEND_H
#define RA_DEPEND_H

#include "postgres.h"

#include "base/command.h"

/* Record deferred dependencies before a command that they may forbid */
extern void ra_depend_command(RaCommand *command);

/*
 * After a change of a stream's configuration: validate it, renew which columns
 * are captured and what the capture trigger depends on, and make all processes
 * reload it.  The current user must be a superuser.
 */
extern void ra_stream_refresh(int32 stream_id);

/* Return the OIDs of a watched table's row-level capture triggers */
extern List *ra_capture_triggers(Oid relid);

/* Make all processes reload the stream when this transaction commits */
extern void ra_stream_invalidate(int32 stream_id);

/* Has our transaction done so?  Others don't know its rules and features yet. */
extern bool ra_stream_invalidated(void);

#endif							/* RA_DEPEND_H */
