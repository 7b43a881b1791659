/*
 * unpack.h
 *	  Unpacks the rows of queued events into the columns that a rule set uses.
 */
#ifndef RA_WORKER_UNPACK_H
#define RA_WORKER_UNPACK_H

#include "postgres.h"

#include "capture/layout.h"
#include "capture/reader.h"
#include "worker/state/streams.h"

/* Where the columns that a rule set uses are found in the events of one layout */
typedef struct RaLayoutMap
{
	int32		layout_id;		/* hash key */
	RaLayout   *layout;			/* NULL if the layout is unknown */
	RaRuleSet  *rs;				/* the rule set that the map was built for */
	uint64		generation;		/* ra_config_generation at that time */
	int		   *map;			/* for each column of the rule set, its index in the layout; -1 if
								 * it is missing or has another type there */
	int		   *other_type;		/* the index of a column that has another type there, or -1 */
	bool		complete;		/* true if "map" has no -1 */
	bool		identical;		/* true if both have the same columns in the same order */
} RaLayoutMap;

/* Create the cache of layouts in the given context */
extern void ra_unpack_init(MemoryContext cxt);

/* Return the map from a layout to the rule set, building it if necessary */
extern RaLayoutMap *ra_layout_map(int32 layout_id, RaRuleSet *rs);

/*
 * Unpack the row at *data, and advance *data past it.  Columns that the event does not carry are
 * set to NULL, and the result then says that the row is not complete.
 */
extern RaImage ra_unpack_row(RaStream *stream, RaLayoutMap *map, const char **data,
							 const char *end, RaRow *row);

/*
 * Compute the hashes of the row's key before and after a queued event.  Returns false if the event
 * has no row, if its stream is locked, broken or gone, or if its layout is unknown.
 */
extern bool ra_events_keys(const RaQueueEvent *queued, uint64 *before, uint64 *after);

/*
 * Unpack the new row of an INSERT or UPDATE for the present rule set.  Returns false if the event
 * lacks values, which are then NULL.  row->timed is false if the row cannot be read at all.
 */
extern bool ra_events_new_row(const RaQueueEvent *queued, RaRow *row);

#endif							/* RA_WORKER_UNPACK_H */
