/*
 * covering.h
 *	  Lets windows be read by index-only scans.
 */
#ifndef RA_COVERING_H
#define RA_COVERING_H

#include "postgres.h"

#include "executor/spi.h"

#include "features/define/featureset.h"

/* Return the numbers of the columns that an entity's windows are built from; all are captured */
extern Bitmapset *ra_window_columns(const RaFeatureSet *fs, const RaEntity *entity);

/* Which index a query should use */
typedef struct RaIndexUse
{
	const RaColumns *columns;	/* the columns that the index starts with, in any order */
	const char *time;			/* name of the column that follows them in the index, or NULL */
	bool		index_only;		/* true to prefer an index that has all selected columns */
} RaIndexUse;

/* Open a read-only cursor, without NULL arguments.  If the query must be planned, "use" applies. */
extern Portal ra_open_by_index(SPIPlanPtr plan, Datum *args, const RaIndexUse *use);

/*
 * Are all rows of this heap page visible, and older than the bound of ra_note_processed_before()?
 * *map keeps a page of the visibility map pinned, as for visibilitymap_get_status().
 */
extern bool ra_page_is_processed(Relation rel, BlockNumber block, Buffer *map);

/*
 * Called by the worker with each RaSkipEvent that it creates: the callback treats rows of
 * transactions before this one like frozen rows.
 */
extern void ra_note_processed_before(uint64 xid);

#endif							/* RA_COVERING_H */
