/*
 * window_check.h
 *	  Lets an idle worker verify its cached windows.
 */
#ifndef RA_WORKER_WINDOW_CHECK_H
#define RA_WORKER_WINDOW_CHECK_H

#include "postgres.h"

/* Compare a cached window with the table, if a check is due.  Call when the worker is idle. */
extern void ra_window_check(void);

#endif							/* RA_WORKER_WINDOW_CHECK_H */
