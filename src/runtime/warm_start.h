/*
 * warm_start.h
 *	  Delays new connections after a restart until their database is ready for payments.
 */
#ifndef RA_WARM_START_H
#define RA_WARM_START_H

#include "postgres.h"

#include "access/xact.h"

#include "base/shmem_area.h"

extern const RaShmemArea ra_warm_start_shmem;

/* In a client's first transaction, wait for the extension's update and for large windows */
extern void ra_warm_start_xact(XactEvent event);

/* Before a payment reads any of our tables, wait for the extension's update if that is under way */
extern void ra_await_update(void);

/* In a worker's transaction: does it have large windows, and has it finished loading them? */
extern void ra_warm_start_report(int share, bool large, bool done);

#endif							/* RA_WARM_START_H */
