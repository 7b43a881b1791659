/*
 * former_names.h
 *	  Records the former names of enum labels and of the columns of referenced tables.
 */
#ifndef RA_FORMER_NAMES_H
#define RA_FORMER_NAMES_H

#include "postgres.h"

#include "base/command.h"

/* Run a command, and record what it has renamed */
extern void ra_former_names_command(RaCommand *command);

#endif							/* RA_FORMER_NAMES_H */
