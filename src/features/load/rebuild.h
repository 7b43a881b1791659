/*
 * rebuild.h
 *	  Windows made from the watched table.
 */
#ifndef RA_REBUILD_H
#define RA_REBUILD_H

#include "postgres.h"

#include "utils/snapshot.h"

#include "core/bucket/window_past.h"
#include "features/cache/growing.h"
#include "features/define/feature.h"

struct RaTableRows;

/* Does the current row of a reader (table_rows.h) count? */
typedef bool (*RaRowFilter) (const struct RaTableRows *rows, const RaRow *row, void *arg);

/* An entity to rebuild, and what came of it */
typedef struct RaRebuild
{
	Datum	   *values;			/* in: of the entity's columns, none NULL */
	int64		lower;			/* in: events later than this are wanted; out, if wide:
								 * the time of one that doesn't fit */
	int64		upper;			/* in, only for hops(): the latest time that is wanted */
	bool		fold;			/* in: old ones of many may become aggregates */
	uint32		events;			/* in: about so many there are; 0: not known */
	RaRowFilter filter;			/* in: NULL, or called for each row in order of time ... */
	void	   *arg;			/* ... with this */
	RaWindow   *window;			/* out: in the caller's context.  In: NULL, or one that is
								 * complete up to "lower", and gets the later events */
	bool		wide;			/* out: more than a window can hold */
	bool		unread;			/* out: see RaPlacement.only_small; the window is empty */
	bool		distant;		/* out: that is since it reaches over too many partitions */
} RaRebuild;

/* Should a row that the snapshot sees be left out? */
typedef enum RaSkipVerdict
{
	RA_KEEP,
	RA_SKIP,
	RA_SKIP_IF_INSERTED			/* if ra_row_inserted_by_xmin() says so */
} RaSkipVerdict;

typedef RaSkipVerdict (*RaSkipEvent) (int32 stream_id, uint64 key, TransactionId xmin);

/*
 * Read the events of an entity with time <= upper under the given snapshot, but for those that skip
 * (may be NULL) tells to leave out.
 */
extern void ra_rebuild(RaFeatureSet *fs, int entity, RaRebuild *rebuild, int64 upper,
					   Snapshot snapshot, RaSkipEvent skip);

/*
 * The same for the first ones of n entities, until their windows take more than "room" bytes.
 * Returns how many: one at least.  All are read from the smallest lower bound on.
 */
extern int	ra_rebuild_some(RaFeatureSet *fs, int entity, int n, RaRebuild *rebuilds, int64 upper,
							Snapshot snapshot, RaSkipEvent skip, Size room);

/* Which transactions rows reflect that are read under the snapshot */
extern RaAsOf ra_as_of(Snapshot snapshot);

/* What of an entity's window may be folded when the latest event is of that time; see RaFolding */
extern RaFolding ra_folding(const RaEntity *entity, int64 time, int64 kept_from, RaAsOf as_of);

#endif							/* RA_REBUILD_H */
