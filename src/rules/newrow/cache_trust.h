/*
 * cache_trust.h
 *	  Decides whether screen() may use a cached window or must read the table.
 */
#ifndef RA_CACHE_TRUST_H
#define RA_CACHE_TRUST_H

#include "postgres.h"

#include "features/overlay/unapplied.h"
#include "rules/newrow/session_windows.h"

/* Maximum number of open transactions whose combinations are all tried; see outcomes.c */
#define RA_MAX_WRITERS 6

/* Where the windows of one row come from */
typedef struct RaCacheTrust
{
	const RaInstance *instances;	/* by entity: its cached windows; serial 0 if they must not be
									 * used */
	RaWindow  **kept;			/* by lookup: the transaction's own window, or NULL; the array
								 * itself is NULL if none may be used */
	const RaRecent *recent;		/* by lookup: changes that the cached window lacks */
	bool		recorded;		/* true if all changes of our own running statement are known */
	bool		all_noted;		/* true if changes are also known for entities without an instance */
	uint64	   *uncertain;		/* by entity: the measures that RaOpenOutcome.least affects; NULL if
								 * no window has uncommitted rows */
	List	   *writers;		/* the (sub)transactions of those rows, as OIDs; at most
								 * RA_MAX_WRITERS + 1 */
	bool		restarts;		/* true if the start of such a window depends on these rows or the new row */
} RaCacheTrust;

/*
 * Choose the source of each window for a row that is about to be stored.  "instances" are those
 * that the worker maintains, "lookups" the entities that the row reads.  Call this before reading
 * a window and before taking a snapshot.  It may read the table, and leaves the row in fs->row.
 */
extern RaCacheTrust ra_cache_trust(RaFeatureSet *fs, const RaRow *row, RaNewRow *new,
								   const RaInstance *instances, const RaEntityId *lookups);

/* Add to "trust" what depends on the outcome of a window's uncommitted rows */
extern void ra_add_uncertainty(const RaFeatureSet *fs, const RaNewRow *new, int entity,
							   const RaRecent *recent, RaCacheTrust *trust);

#endif							/* RA_CACHE_TRUST_H */
