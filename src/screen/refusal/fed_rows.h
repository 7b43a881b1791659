/*
 * fed_rows.h
 *	  Lets reservations and reviews follow what the source does with a payment.
 */
#ifndef RA_SCREEN_FED_ROWS_H
#define RA_SCREEN_FED_ROWS_H

#include "postgres.h"

#include "capture/bypass/replicated.h"

/* What the change that is being applied calls for */
typedef struct RaFedChange
{
	const char *reason;			/* of an alert, or NULL */
	bool		new_terms;		/* the row must be scored again */
} RaFedChange;

/* The function for ra_replicated_change_hook */
extern void ra_fed_row_changes(RaReplicatedChange *change);

/* Return what the latest call has found, once */
extern RaFedChange ra_fed_change_take(void);

#endif							/* RA_SCREEN_FED_ROWS_H */
