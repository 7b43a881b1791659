/*
 * inspector.h
 *	  A short-lived process that runs the checks of view "protection" if a database's worker fails
 *	  to run them.
 */
#ifndef RA_PROTECTION_INSPECTOR_H
#define RA_PROTECTION_INSPECTOR_H

#include "postgres.h"

#include "fmgr.h"

/*
 * Start the inspectors that are needed; called by the launcher.  Returns the milliseconds until the
 * next call.
 */
extern long ra_inspectors_start(void);

extern PGDLLEXPORT void ra_inspector_main(Datum main_arg);

#endif							/* RA_PROTECTION_INSPECTOR_H */
