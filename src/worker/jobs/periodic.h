/*
 * periodic.h
 *	  The worker's periodic jobs.
 */
#ifndef RA_WORKER_PERIODIC_H
#define RA_WORKER_PERIODIC_H

#include "postgres.h"

/*
 * The first worker calls each of these functions between batches.  A function does nothing unless
 * its job is due.
 */

/* Check whether rules that have a circuit breaker fire too often */
extern void ra_breaker_tick(void);

/* Check the alarms that are set on rules, columns and lists */
extern void ra_alarm_tick(void);

/* Delete the expired records of commits and savepoints, and expired kept features */
extern void ra_prune_tick(void);

/*
 * Record the progress of subscriptions, and void expired reservations.  Also start the processes
 * that write verdicts back to the sources and check their publications.
 */
extern void ra_feeds_tick(void);

/* End the expired reservations of gates */
extern void ra_gates_tick(void);

/* Call _migrate(), which converts data that is stored in an old format */
extern void ra_migration_tick(void);

/* Start the process that compares customers with the sanctions lists */
extern void ra_customers_tick(void);

/* Start the processes that end reviews whose deadlines have passed, and call _file_verdicts() */
extern void ra_deadlines_tick(void);

#endif							/* RA_WORKER_PERIODIC_H */
