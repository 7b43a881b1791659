/*
 * resume.h
 *	  Loads windows after the worker has started, and after the rules have changed.
 */
#ifndef RA_WORKER_RESUME_H
#define RA_WORKER_RESUME_H

#include "postgres.h"

#include "worker/state/streams.h"

/* Initialize this process.  Long-lived data is allocated in the given context. */
extern void ra_resume_init(MemoryContext cxt);

/* Note that the stream has small windows for ra_warm() to load */
extern void ra_resume_note_cold(int32 stream_id);

/* Does any stream wait for its turn to load windows? */
extern bool ra_resume_waiting(void);

/* Is it time to load more of the windows that screens need? */
extern bool ra_resume_is_urgent(void);

/* Return the stream whose turn it is, or 0.  Call at the end of a batch of the main lane. */
extern int32 ra_resume_next(void);

/*
 * Load the stream's windows for a short time.  None of its events may be waiting in a side lane.
 * "any_event" is true if the current batch had events of any stream.
 */
extern void ra_resume(RaStream *stream, Snapshot snapshot, bool any_event);

#endif							/* RA_WORKER_RESUME_H */
