/*
 * worker.h
 *	  The process that handles one database's events.
 */
#ifndef RA_WORKER_H
#define RA_WORKER_H

#include "postgres.h"

/*
 * For long work within a transaction: has somebody asked this worker to get out
 * of its database (DROP DATABASE and the like)?  Ending the batch early is a
 * courtesy; a second later the worker is terminated.
 */
extern bool ra_worker_must_leave(void);

extern PGDLLEXPORT void ra_worker_main(Datum main_arg);

#endif							/* RA_WORKER_H */
