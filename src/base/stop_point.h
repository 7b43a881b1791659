/*
 * stop_point.h
 *	  Named points at which a test can stop a process.
 */
#ifndef RA_STOP_POINT_H
#define RA_STOP_POINT_H

#include "postgres.h"

/*
 * With risk_alert.debug_stop_points, wait here while the data directory has a file named
 * "risk_alert.stop." and the point's name.  The caller must hold no lightweight lock.
 */
extern void ra_stop_point(const char *point);

/* Log that this process has reached the point, and wait until the file is gone */
extern void ra_stop_while_exists(const char *point, const char *file);

#endif							/* RA_STOP_POINT_H */
