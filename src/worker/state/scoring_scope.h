/*
 * scoring_scope.h
 *	  Prepares the worker for evaluating users' expressions, and cleans up afterwards.
 */
#ifndef RA_WORKER_SCORING_SCOPE_H
#define RA_WORKER_SCORING_SCOPE_H

#include "postgres.h"

/* Switch to the settings for scoring, enable the time budget, and begin to collect failures */
extern void ra_scoring_begin(void);

/* Restore the settings, and disable the time budget.  This is not called after an error. */
extern void ra_scoring_end(void);

#endif							/* RA_WORKER_SCORING_SCOPE_H */
