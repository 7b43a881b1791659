/*
 * running.h
 *	  Tells other sessions whether a statement that has reserved rows is still running.
 */
#ifndef RA_RUNNING_H
#define RA_RUNNING_H

#include "postgres.h"

#include "nodes/pg_list.h"

#include "base/shmem_area.h"

/* Identifies a statement among all sessions; never 0 */
typedef uint64 RaStatementId;

extern const RaShmemArea ra_running_shmem;

/*
 * ra_running_begin() returns the ID of this session's statement, which lasts until
 * ra_running_end().  Statements that are nested in it share the ID.
 */
extern RaStatementId ra_running_begin(void);
extern bool ra_running_has_begun(void);
extern void ra_running_end(void);

/* Is the statement still running?  Takes no lock. */
extern bool ra_running(RaStatementId statement);

/*
 * Wait for these statements to end, a list of pointers to RaStatementId.  They may be waiting for
 * this session, so the wait is limited to *budget milliseconds, which is reduced accordingly.
 */
extern void ra_running_wait(const List *statements, int *budget);

#endif							/* RA_RUNNING_H */
