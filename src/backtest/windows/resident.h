/*
 * resident.h
 *	  Resident windows, which stay in memory while the rows of a backtest are scored.
 */
#ifndef RA_RESIDENT_H
#define RA_RESIDENT_H

#include "postgres.h"

#include "backtest/spill/spool.h"
#include "backtest/windows/as_of.h"

typedef struct RaResident RaResident;

/* Prepare to build windows from a spool of visits, in the current memory context */
extern RaResident *ra_resident(const RaWindowJob *job, RaSpool *visits);

/*
 * Apply the visits of the rows before the given row number to the windows.  Returns false if it has
 * stopped early so that the caller can check memory use; the caller must then call it again.
 */
extern bool ra_resident_advance(RaResident *resident, uint64 row);

/* Return an entity's window, or NULL if it has no events */
extern RaAsOfWindow *ra_resident_find(const RaResident *resident, int entity, RaEntityHash hash);

#endif							/* RA_RESIDENT_H */
