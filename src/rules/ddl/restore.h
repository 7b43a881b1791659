/*
 * restore.h
 *	  Refreshes streams after a restore from a dump or after pg_upgrade.
 */
#ifndef RA_RESTORE_H
#define RA_RESTORE_H

#include "postgres.h"

#include "base/command.h"

/* Refresh a stream after a restore has created its trigger */
extern void ra_restore_command(RaCommand *command);

/* Is a session still connected that has restored timers, or a trigger while there were some? */
extern bool ra_restore_holds_timers(void);

/*
 * Recreate missing dependencies, which keep the objects that rules use from being dropped.  Called
 * by the worker, inside a transaction.  Warns about each stream that cannot be repaired.
 */
extern void ra_restore_dependencies(void);

#endif							/* RA_RESTORE_H */
