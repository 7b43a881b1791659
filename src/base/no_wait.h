/*
 * no_wait.h
 *	  Runs code that must not wait for a lock.
 */
#ifndef RA_NO_WAIT_H
#define RA_NO_WAIT_H

#include "postgres.h"

/* True within ra_without_waiting(), for code that has a better answer to a lock than an error */
extern bool ra_must_not_wait;

/* Run a step with the shortest possible lock_timeout.  Errors are rethrown. */
extern void ra_without_waiting(void (*step) (void *arg), void *arg);

#endif							/* RA_NO_WAIT_H */
