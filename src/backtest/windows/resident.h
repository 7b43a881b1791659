/*
 * resident.h
 *	  The windows that the session itself keeps while it scores the rows of a backtest.
 */
#ifndef RA_RESIDENT_H
#define RA_RESIDENT_H

#include "postgres.h"

#include "backtest/spill/spool.h"
#include "backtest/windows/as_of.h"

typedef struct RaResident RaResident;

/* Begin to follow a spool of visits.  All windows are allocated in the current memory context. */
extern RaResident *ra_resident(const RaWindowJob *job, RaSpool *visits);

/*
 * Carry out the visits of the rows before the one with this number.  Returns false after many of
 * them if there are more, so that the caller can check the memory.
 */
extern bool ra_resident_advance(RaResident *resident, uint64 row);

/* Return an entity's window, or NULL if it has no events */
extern RaAsOfWindow *ra_resident_find(const RaResident *resident, int entity, RaEntityHash hash);

#endif							/* RA_RESIDENT_H */
