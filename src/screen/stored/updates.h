/*
 * updates.h
 *	  Decisions about updated rows, until the rows are captured.
 */
#ifndef RA_SCREEN_UPDATES_H
#define RA_SCREEN_UPDATES_H

#include "postgres.h"

#include "capture/ruling.h"
#include "screen/row/row.h"

/* Remember the decision about the new version of a row; NULL if the worker must score it */
extern void ra_updates_remember(const RaFeatureSet *fs, const RaRow *row, const RaDecided *decided);

/* Are there remembered decisions that ra_updates_take() has not taken yet? */
extern bool ra_updates_waiting(void);

/*
 * Take the decision about a row that has been stored, and make a ruling of it.  Returns false if
 * there is none, or nothing for the worker to do.
 */
extern bool ra_updates_take(const RaFeatureSet *fs, const RaRow *row, RaRuling *ruling);

#endif							/* RA_SCREEN_UPDATES_H */
