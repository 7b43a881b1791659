/*
 * audit.h
 *	  Records in the audit log who adds, changes, disables or drops a screen.
 */
#ifndef RA_SCREEN_AUDIT_H
#define RA_SCREEN_AUDIT_H

#include "base/command.h"

extern void ra_screen_audit_command(RaCommand *command);

#endif							/* RA_SCREEN_AUDIT_H */
