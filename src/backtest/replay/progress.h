/*
 * progress.h
 *	  Progress reporting for backtests (view stat_progress).
 */
#ifndef RA_PROGRESS_H
#define RA_PROGRESS_H

#include "postgres.h"

#include "base/shmem_area.h"

/* A running backtest's entry in shared memory */
typedef struct RaProgress RaProgress;

typedef enum RaPhase
{
	RA_PHASE_READING, RA_PHASE_FEATURES, RA_PHASE_SCORING
} RaPhase;

extern const RaShmemArea ra_progress_shmem;

/*
 * Start reporting a backtest.  The caller must pass the result to ra_progress_end(), even after an
 * error.  It is NULL if there is no room; the other functions then do nothing.
 */
extern RaProgress *ra_progress_begin(int32 stream_id);
extern void ra_progress_end(RaProgress *progress);

/*
 * Begin a phase.  "steps" is its estimated number of steps, and "share" its estimated fraction of
 * the remaining time.  In the first phase, each step is one event.
 */
extern void ra_progress_phase(RaProgress *progress, RaPhase phase, double steps, double share);

/* Count steps of the current phase */
extern void ra_progress_add(RaProgress *progress, uint64 steps);

#endif							/* RA_PROGRESS_H */
