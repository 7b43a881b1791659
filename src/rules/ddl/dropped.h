/*
 * dropped.h
 *	  Keeps the stream of a dropped table from naming another table.
 */
#ifndef RA_DROPPED_H
#define RA_DROPPED_H

#include "postgres.h"

#include "base/command.h"

/* After a DROP command, detach the streams whose tables are gone */
extern void ra_dropped_command(RaCommand *command);

#endif							/* RA_DROPPED_H */
