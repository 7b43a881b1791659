/*
 * worker.h
 *	  The process that handles one database's events.
 */
#ifndef RA_WORKER_H
#define RA_WORKER_H

#include "postgres.h"

/*
 * For batch.c, at the start of each of its transactions: keep the extension
 * from being dropped or replaced until the transaction ends.  False: it is gone
 * already (the worker ends after this batch); touch none of its tables then.
 */
extern bool ra_worker_lock_extension(void);

/*
 * For long work within a transaction: has somebody asked this worker to get out
 * of its database (DROP DATABASE and the like)?  Ending the batch early is a
 * courtesy; a second later the worker is terminated.
 */
extern bool ra_worker_must_leave(void);

extern PGDLLEXPORT void ra_worker_main(Datum main_arg);

/*
 * Between batches: have the latest alerts counted by rule, if there are enough of them.  True: call
 * it again soon.
 */
extern bool ra_alert_count(void);

/* Between batches: see whether rules that have a breaker fire too often */
extern void ra_breaker_tick(void);

/* And whether rules, columns and lists that have an alarm are as expected */
extern void ra_alarm_tick(void);

/* Between batches: prune the records of commits and savepoints, and kept features */
extern void ra_prune_tick(void);

/* Between batches: observe the subscriptions, and void expired reservations */
extern void ra_feeds_tick(void);

/* Between batches: convert the streams that an earlier version has stored */
extern void ra_migration_tick(void);

/* Between batches: have customers compared with the sanctions lists, if that is due */
extern void ra_customers_tick(void);

/* Between batches: have the reviews ended whose deadlines have passed */
extern void ra_deadlines_tick(void);

/* The worker has nothing to do: may it check a window? */
extern void ra_window_check(void);

#endif							/* RA_WORKER_H */
