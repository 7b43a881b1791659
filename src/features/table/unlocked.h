/*
 * unlocked.h
 *	  Keeps a query out of the conflict detection of a SERIALIZABLE transaction.
 */
#ifndef RA_UNLOCKED_H
#define RA_UNLOCKED_H

#include "postgres.h"

#include "executor/execdesc.h"

/*
 * Make the query's sequential and index scans take no predicate locks.  Call it after the executor
 * has started, and before the first row is fetched.
 */
extern void ra_scan_unlocked(QueryDesc *query);

#endif							/* RA_UNLOCKED_H */
