/*
 * failure.h
 *	  Collects failures of rules and features for table failed_evaluation.
 */
#ifndef RA_FAILURE_H
#define RA_FAILURE_H

#include "postgres.h"

#include "worker/state/streams.h"

/* Begin a batch, discarding the failures of an earlier batch that did not commit */
extern void ra_failure_begin(void);

/* Attribute the following failures to this stream's events */
extern void ra_failure_stream(RaStream *stream);

/* Write the collected failures in the current transaction */
extern void ra_failure_write(void);

/*
 * Call after the batch has committed.  If "written" is false, the collected failures are kept for a
 * later batch to write.
 */
extern void ra_failure_written(bool written);

#endif							/* RA_FAILURE_H */
