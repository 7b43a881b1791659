/*
 * updates.h
 *	  Decisions about updated rows, until the rows are captured.
 */
#ifndef RA_SCREEN_UPDATES_H
#define RA_SCREEN_UPDATES_H

#include "postgres.h"

#include "capture/ruling.h"
#include "screen/row/row.h"

/*
 * Remember the decision about a row's new version.  "decided" is NULL if the worker must score it.
 */
extern void ra_updates_remember(const RaFeatureSet *fs, const RaRow *row, const RaDecided *decided);

/* Are there remembered decisions that ra_updates_take() has not taken yet? */
extern bool ra_updates_waiting(void);

/*
 * Remove the remembered decision about a stored row, and turn it into *ruling.  Returns false if
 * there is none, or if its subtransaction was rolled back.
 */
extern bool ra_updates_take(const RaFeatureSet *fs, const RaRow *row, RaRuling *ruling);

#endif							/* RA_SCREEN_UPDATES_H */
