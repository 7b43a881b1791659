/*
 * reinsert.h
 *	  Rows that a transaction deletes and inserts again.
 */
#ifndef RA_REINSERT_H
#define RA_REINSERT_H

#include "postgres.h"

#include "commands/trigger.h"

#include "features/define/feature.h"

/* Where a row that is being inserted comes from */
typedef enum RaOrigin
{
	RA_ORIGIN_NEW,				/* the transaction has deleted no row with its key */
	RA_ORIGIN_RESTORED,			/* it is a deleted row, and needs no screening */
	RA_ORIGIN_REPLACEMENT		/* it has the key of a deleted row, but must be screened */
} RaOrigin;

/*
 * Find the origin of the trigger's row; sources has the results of ra_statements_deleted_from() and
 * ra_detached_in_use().  For RA_ORIGIN_RESTORED, *original is the earlier row.  If several versions
 * match, one that also agrees in the columns "outputs" is preferred.
 */
extern RaOrigin ra_reinsert_origin(const TriggerData *call, const List *sources,
								   const RaFeatureSet *fs, const RaRow *row,
								   const Bitmapset *outputs, TupleTableSlot **original);

/*
 * Record that a row has passed the screen after the transaction deleted other rows.  Deleted rows
 * of the same entities must then be screened if they are put back.  "ids" is indexed by entity.
 */
extern void ra_reinsert_admitted(const RaFeatureSet *fs, const RaEntityId *ids);

#endif							/* RA_REINSERT_H */
