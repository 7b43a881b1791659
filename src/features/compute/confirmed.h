/*
 * confirmed.h
 *	  Events that analysts have confirmed as fraud.
 */
#ifndef RA_CONFIRMED_H
#define RA_CONFIRMED_H

#include "postgres.h"

#include "features/compute/look.h"

/* Which verdicts count: those that the snapshot sees, and that were in force at a time */
typedef struct RaConfirmations
{
	RaFeatureSet *fs;
	Snapshot	snapshot;
	TimestampTz as_of;			/* DT_NOEND: now */
} RaConfirmations;

/* Return true if the row with this event time is a confirmed fraud.  If "row" is NULL, the stored row is meant. */
extern bool ra_is_confirmed(const RaConfirmations *confirmations, const RaRow *row, int64 time);

/*
 * Read a window of the confirmed frauds after "lower", up to look->row's time.  Returns NULL if
 * the numbers do not fit a window.
 */
extern RaWindow *ra_confirmed_window(RaConfirmations *confirmations, const RaWindowAccess *look,
									 int lookup, int64 lower);

#endif							/* RA_CONFIRMED_H */
