/*
 * bypassing.h
 *	  Refuses the changes of a schema after which rows would get past a stream's rules.
 */
#ifndef RA_BYPASSING_H
#define RA_BYPASSING_H

#include "base/command.h"

extern void ra_bypassing_command(RaCommand *command);

#endif							/* RA_BYPASSING_H */
