/*
 * maintenance.h
 *	  Limits how long VACUUM FULL, CLUSTER, REPACK and REINDEX wait for the extension's tables.
 */
#ifndef RA_MAINTENANCE_H
#define RA_MAINTENANCE_H

#include "base/command.h"

extern void ra_maintenance_command(RaCommand *command);

#endif							/* RA_MAINTENANCE_H */
