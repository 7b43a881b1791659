/*
 * enabled.h
 *	  Keeps our triggers firing for replicated rows after ENABLE TRIGGER ALL.
 */
#ifndef RA_ENABLED_H
#define RA_ENABLED_H

#include "base/command.h"

extern void ra_enabled_command(RaCommand *command);

#endif							/* RA_ENABLED_H */
