/*
 * own_rows.h
 *	  The current transaction's changes of shared entities.
 */
#ifndef RA_OWN_ROWS_H
#define RA_OWN_ROWS_H

#include "postgres.h"

#include "features/overlay/unapplied.h"

/* The most changes of one entity that a transaction sends along with a question */
#define RA_MOST_OWN_ROWS 1000

/* Remember a change, as passed to ra_recent_note() */
extern void ra_own_rows_note(const RaFeatureSet *fs, const RaMeasured *old, const RaMeasured *new,
							 TransactionId xid);

/* Report changes that cannot be listed: of the stream's table, or else of a referenced one */
extern void ra_own_rows_lose(int32 stream_id, bool referenced);

/* Count the row versions added or removed by the transaction; INT_MAX if some are not listed */
extern int	ra_own_rows_count(void);

typedef enum RaOwnRows
{
	RA_OWN_LISTED,
	RA_OWN_UNKNOWN,
	RA_OWN_TOO_MANY
} RaOwnRows;

/* Set *changes to the changes of the window that a lookup reads, as RaRequests in their order */
extern RaOwnRows ra_own_rows(const RaFeatureSet *fs, int lookup, RaEntityHash hash, List **changes);

#endif							/* RA_OWN_ROWS_H */
