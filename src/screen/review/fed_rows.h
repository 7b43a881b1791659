/*
 * fed_rows.h
 *	  Updates the reservation and the review of a payment that replication changes.
 */
#ifndef RA_SCREEN_FED_ROWS_H
#define RA_SCREEN_FED_ROWS_H

#include "postgres.h"

#include "capture/bypass/replicated.h"

/* What review.c must do after a replicated change has been stored */
typedef struct RaFedChange
{
	const char *reason;			/* reason of the alert to raise, or NULL */
	bool		new_terms;		/* true if the row must be scored again */
} RaFedChange;

/*
 * Adjust the decision, reservation and review of a row that replication changes
 * (ra_replicated_change_hook)
 */
extern void ra_fed_row_changes(RaReplicatedChange *change);

/* Return and clear the result of the latest ra_fed_row_changes() */
extern RaFedChange ra_fed_change_take(void);

#endif							/* RA_SCREEN_FED_ROWS_H */
