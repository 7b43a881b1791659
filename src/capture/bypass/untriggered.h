/*
 * untriggered.h
 *	  Detects rows that enter or leave a watched table without firing a trigger.
 */
#ifndef RA_UNTRIGGERED_H
#define RA_UNTRIGGERED_H

#include "postgres.h"

#include "access/xact.h"

#include "base/command.h"

/* Install the object access hook, when the library is loaded */
extern void ra_untriggered_init(void);

/* Report commands that add or remove rows without firing triggers */
extern void ra_untriggered_command(RaCommand *command);

/* Has the current transaction truncated the stream's table, or lost one of its partitions? */
extern bool ra_untriggered_reduced(int32 stream_id);

/* Before commit, report the tables that logical replication has truncated */
extern void ra_untriggered_xact(XactEvent event);

#endif							/* RA_UNTRIGGERED_H */
