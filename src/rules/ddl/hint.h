/*
 * hint.h
 *	  Adds the remedy to PostgreSQL's errors about objects that a stream uses.
 */
#ifndef RA_HINT_H
#define RA_HINT_H

#include "postgres.h"

#include "base/command.h"

/* Run the command, and replace the hint if it fails because of a capture trigger's dependencies */
extern void ra_hint_command(RaCommand *command);

#endif							/* RA_HINT_H */
