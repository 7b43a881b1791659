/*
 * utility.h
 *	  Reactions of our background processes to users' DDL.
 */
#ifndef RA_UTILITY_H
#define RA_UTILITY_H

#include "postgres.h"

#include "access/xact.h"

#include "base/command.h"

/* Stop, start and wake workers around commands that concern their database or the extension */
extern void ra_utility_command(RaCommand *command);

/* At the end of a transaction, tell the launcher and the workers what its commands have changed */
extern void ra_utility_xact(XactEvent event);

#endif							/* RA_UTILITY_H */
