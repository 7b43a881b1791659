/*
 * ahead.h
 *	  Builds what payments will need before they need it: compiled models, and indexes in memory.
 */
#ifndef RA_WORKER_AHEAD_H
#define RA_WORKER_AHEAD_H

#include "postgres.h"

/*
 * Load rule sets and request their indexes, if that is due.  The first worker calls this between
 * batches.
 */
extern void ra_ahead_tick(void);

extern PGDLLEXPORT void ra_index_builder_main(Datum main_arg);

#endif							/* RA_WORKER_AHEAD_H */
