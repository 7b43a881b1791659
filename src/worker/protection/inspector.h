/*
 * inspector.h
 *	  A short-lived process that checks the protection of a database whose worker does not.
 */
#ifndef RA_PROTECTION_INSPECTOR_H
#define RA_PROTECTION_INSPECTOR_H

#include "postgres.h"

#include "fmgr.h"

/*
 * A duty of the launcher: start the inspectors that are needed.  Returns when to call it again, in
 * ms.
 */
extern long ra_inspectors_start(void);

extern PGDLLEXPORT void ra_inspector_main(Datum main_arg);

#endif							/* RA_PROTECTION_INSPECTOR_H */
