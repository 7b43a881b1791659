/*
 * reservations.h
 *	  The rows that the current transaction has reserved at owners.
 */
#ifndef RA_RESERVATIONS_H
#define RA_RESERVATIONS_H

#include "postgres.h"

#include "scale/origin/origin.h"

/*
 * Register a row that is being screened, or find it if it is scored once more.  The reservation
 * ends if the subtransaction aborts.  Returns NULL if there is no room.
 */
extern const RaReservation *ra_reserve_screened(const RaFeatureSet *fs, const RaRow *row,
												bool replaces, SubTransactionId subxact);

/* See RaOwnerHooks.settle */
extern void ra_reservations_settle(bool accepted);

/*
 * Register a row that is stored.  Returns NULL if the row is reserved already, if there is no room, or if the
 * transaction has stored too many unscreened rows.
 */
extern const RaReservation *ra_reserve_stored(const RaFeatureSet *fs, const RaRow *row,
											  bool replaces, SubTransactionId subxact);

#endif							/* RA_RESERVATIONS_H */
