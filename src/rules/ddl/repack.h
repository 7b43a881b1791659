/*
 * repack.h
 *	  Refuses REPACK (CONCURRENTLY) for the tables that scoring depends on.
 */
#ifndef RA_REPACK_H
#define RA_REPACK_H

#include "base/command.h"

extern void ra_repack_command(RaCommand *command);

#endif							/* RA_REPACK_H */
