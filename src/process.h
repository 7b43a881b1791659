/*
 * process.h
 *	  What our background processes in databases have in common.
 */
#ifndef RA_PROCESS_H
#define RA_PROCESS_H

#include "postgres.h"

#include "shmem.h"

/* The settings that they all run with; after connecting to the database */
extern void ra_process_settings(const char *application_name);

/* Keep up to so many bytes of freed memory, if the C library can be told to */
extern void ra_keep_freed_memory(int bytes);

/*
 * What else the workers of a database look after between their batches.  The cluster and screening
 * register here (risk_alert.c), so that the worker need not know them.  Each function may be NULL.
 */
typedef struct RaWorkerDuties
{
	bool		(*hold) (RaDatabase *db);	/* must events wait for now? */
	void		(*tick) (void); /* called often; outside of transactions */
	void		(*leave) (void);	/* the worker leaves its database; must not throw */
	bool		everyone;		/* each worker does it for its streams, else the first one alone */
	const struct RaWorkerDuties *next;
} RaWorkerDuties;

extern const RaWorkerDuties *ra_worker_duties;

#endif							/* RA_PROCESS_H */
