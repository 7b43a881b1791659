/*
 * reserve.h
 *	  Reserves room under a limit for a row that concurrency=pending has accepted.
 */
#ifndef RA_RESERVE_H
#define RA_RESERVE_H

#include "postgres.h"

#include "access/xact.h"

#include "rules/newrow/session_windows.h"

/*
 * Make other transactions count a scored row from now on.  "replaces" is true for an UPDATE.
 * "recorded" is true if the capture trigger will record the row when the statement ends.
 */
extern void ra_reserve(const RaFeatureSet *fs, const RaRow *row, const RaAnswer *answer,
					   bool replaces, bool recorded);

/*
 * At the end of a transaction, end the reservations of a statement that has not ended them itself
 */
extern void ra_reserve_xact(XactEvent event);

#endif							/* RA_RESERVE_H */
