/*
 * process.h
 *	  Code shared by the background processes that connect to a database.
 *
 * These processes run for long:
 *
 * - The launcher (launcher.c) starts the first worker of each database.  It is connected to none.
 * - A worker (worker/worker.c) processes the events of its share of the streams, and is the only
 *   writer of their windows.  The first one starts the others (worker/queue/share.c).
 * - The broker (cluster/broker/) talks to ZooKeeper or Redis, and alone loads a provider.
 * - Recovery (cluster/recovery/) finishes the branches of global transactions that a crash has
 *   left.
 * - The exchange (scale/origin/exchange.c) sends the changes of shared entities to their owners.
 * - The relay (scale/transport/relay.c) calls other nodes for sessions, workers and the exchange.
 *
 * These do one job and end:
 *
 * - The inspector (worker/protection/inspector.c) runs the checks of view protection if the worker
 *   does not.
 * - The publication check, the customer check, review deadlines and the index builder
 *   (worker/jobs/) do what a worker must not wait for.
 * - The owner census (scale/owner/owner_census.c) loads this node's share of the shared entities.
 */
#ifndef RA_PROCESS_H
#define RA_PROCESS_H

#include "postgres.h"

#include "postmaster/bgworker.h"

#include "runtime/shmem.h"

/* Return the definition of a background worker that connects to this database and is never restarted */
extern BackgroundWorker ra_describe_process(const char *name, const char *function, Oid dboid);

/*
 * Start a background worker for the current database, unless the process in *handle is still running.  Returns
 * false if the server has no free worker slot.
 */
extern bool ra_start_once(const char *name, const char *function, BackgroundWorkerHandle **handle);

/* Connect to the database, with the fixed settings of our processes */
extern void ra_process_connect(Oid dboid, const char *application_name);

/*
 * A short-lived process calls ra_job_start() once, and ra_job_begin() and ra_job_commit() around each transaction.
 * The process exits on SIGTERM, or in ra_job_begin() if the extension is gone or has another version.  It is not
 * restarted automatically.
 */
extern void ra_job_start(Datum database);
extern void ra_job_begin(void);
extern void ra_job_commit(void);

/* Keep this process's queries, except DDL, out of pgaudit's session log.  For processes that poll our tables. */
extern void ra_process_skip_audit(void);

/* Return how many of max_worker_processes are free, or used only by parallel queries */
extern int	ra_spare_processes(void);

/* Ask the C library to retain up to this many bytes of freed memory, where that is supported */
extern void ra_keep_freed_memory(int bytes);

/*
 * Additional tasks that a database's workers perform between batches.  risk_alert.c registers those
 * of the cluster and screening code, so that the worker does not depend on these modules.  Each
 * callback may be NULL.
 */
typedef struct RaWorkerDuties
{
	bool		(*hold) (RaDatabase *db);	/* returns true if event processing must pause */
	void		(*tick) (void); /* called frequently, outside any transaction */
	void		(*leave) (void);	/* called when the worker leaves its database; must not throw */
	bool		everyone;		/* true if every worker calls these, not only the first worker */
	const struct RaWorkerDuties *next;
} RaWorkerDuties;

extern const RaWorkerDuties *ra_worker_duties;

#endif							/* RA_PROCESS_H */
