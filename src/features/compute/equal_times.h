/*
 * equal_times.h
 *	  Places the row among its peers, the rows of a window that have its event time.
 */
#ifndef RA_EQUAL_TIMES_H
#define RA_EQUAL_TIMES_H

#include "postgres.h"

#include "features/compute/access.h"

/* The row's position in a window: it follows the events before index hi */
typedef struct RaPlace
{
	RaWindow   *window;			/* the entity's window, or the events of one bucket */
	uint32		hi;
	bool		held;			/* true if the window contains the row itself at index hi */
	uint32		before;			/* only events before this index can restart the window */
} RaPlace;

/* Does the row count for the feature, provided that it belongs to the window? */
static inline bool
ra_look_counts_row(const RaWindowAccess *look, const RaFeature *feature)
{
	return feature->include_current || look->order == RA_BEFORE_EVENT;
}

/* Does the stored event count towards its own feature? */
static inline bool
ra_look_counts_event(const RaWindowAccess *look, const RaFeature *feature)
{
	return feature->include_current || look->order != RA_BEFORE_EVENT;
}

/* Return the index after the latest event from lo on that restarts the window, or else lo */
static inline uint32
ra_after_restart(const RaEntity *entity, const RaFeature *feature, const RaPlace *place, uint32 lo)
{
	return feature->since < 0 ? lo :
		ra_window_since(place->window, &entity->spec, feature->since, lo, place->before);
}

/*
 * Find the row's position in a window of a lookup.  "own" says that the window may hold the row,
 * and "note" that hints may be stored in it.  Returns false if all peers count, but the window
 * holds the row before some of them.  Does not throw.
 */
extern bool ra_find_place(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
						  RaWindow *window, bool own, bool note, RaPlace *place);

/*
 * For RA_BEFORE_EVENT and RA_BEFORE_EVENT_SWAPPED, move the row's position to that of the stored
 * event for which a feature is computed.  Does not throw.
 */
extern void ra_place_at_event(const RaWindowAccess *look, const RaEntity *entity,
							  const RaFeature *feature, RaPlace *place);

/* Does the window hold the row, and a peer after it?  Does not throw. */
extern bool ra_is_among_peers(const RaWindow *window, const RaRow *row);

/*
 * Take the row out of a private window that it belongs to, so that all peers precede it.  Returns
 * false if the window did not hold it.
 */
extern bool ra_remove_own_row(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							  RaWindow *window);

/*
 * Return true if the cached window of a lookup may hold the row's peers (events of the same time) in an order
 * other than the one that the row needs.  No position in such a window separates the peers that arrived earlier
 * from the later ones.
 */
extern bool ra_has_sorted_peers(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup);

/* Does a cached window show that the row has no peers? */
extern bool ra_has_no_peers(RaInstance instance, RaEntityHash hash, const RaRow *row);

#endif							/* RA_EQUAL_TIMES_H */
