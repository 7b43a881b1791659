/*
 * counters.h
 *	  Per-stream counters of screen()'s decisions, for the view stat_screen.
 */
#ifndef RA_COUNTERS_H
#define RA_COUNTERS_H

#include "postgres.h"

#include "portability/instr_time.h"

#include "base/shmem_area.h"

/* The columns of risk_alert_internal._screen_status(), in their order */
typedef enum RaScreenCount
{
	RA_SCREEN_APPROVED,			/* the first four have the values of RaDecision */
	RA_SCREEN_CHALLENGED,
	RA_SCREEN_REVIEW,
	RA_SCREEN_DENIED,
	RA_SCREEN_SKIPPED,			/* denied, and silently not stored */
	RA_SCREEN_REFUSED,			/* denied, and the statement failed */
	RA_SCREEN_FAILED,			/* not scored, or a rule has failed */
	RA_SCREEN_TIMED_OUT,		/* not scored within the timeout */
	RA_SCREEN_UNRECORDED,		/* skipped or refused, but missing in refused_events */
	RA_SCREEN_COUNTS
} RaScreenCount;

extern const RaShmemArea ra_counters_shmem;

/*
 * ra_screen_count() counts an outcome, and ra_screen_time() adds the time that has passed since
 * "since".  ra_screen_error() records the latest error, and "matters" says whether it could have
 * changed the decision.  None of these raises an error.
 */
extern void ra_screen_count(int32 stream_id, RaScreenCount what);
extern void ra_screen_time(int32 stream_id, instr_time since);
extern void ra_screen_error(int32 stream_id, const char *error, int sqlerrcode, bool matters);

/*
 * Count a statement that has read many rows of a table to evaluate "object"; see
 * features/table/large_reads.h.  "version" is that of the rule set.
 */
extern void ra_screen_large_read(int32 stream_id, int64 version, const char *object);

#endif							/* RA_COUNTERS_H */
