/*
 * stepwise.h
 *	  Short-lived processes for the jobs that the worker must not wait for.
 */
#ifndef RA_STEPWISE_H
#define RA_STEPWISE_H

#include "postgres.h"

/*
 * Start the process that compares stored customers with the sanctions lists, unless it is already
 * running.
 */
extern void ra_customers_start(void);

/*
 * Start the process that writes verdicts to the sources of followed tables, unless it is already
 * running.
 */
extern void ra_write_back_start(void);

/* Start the process that ends reviews at their deadlines, unless it is already running */
extern void ra_deadlines_start(void);

/*
 * Start the process that retries the reviews that could not be ended in time at the first attempt,
 * unless it is already running.
 */
extern void ra_slow_deadlines_start(void);

/* Return true, and set *pid, if the process of ra_slow_deadlines_start() is running */
extern bool ra_slow_deadlines_run(pid_t *pid);

extern PGDLLEXPORT void ra_customers_main(Datum main_arg);
extern PGDLLEXPORT void ra_write_back_main(Datum main_arg);
extern PGDLLEXPORT void ra_deadlines_main(Datum main_arg);

#endif							/* RA_STEPWISE_H */
