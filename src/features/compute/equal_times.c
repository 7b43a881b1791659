/*
 * equal_times.c
 *	  Places the row among its peers, the rows of a window that have its event time.
 *
 * Two orders apply to peers.  The order of arrival decides which of them count: an event counts the
 * peers that arrived before it.  The order of the stream's key (key_order.c) decides which of these
 * is the first or the last one, for lag(), first() and "since".  A window that serves such a
 * feature keeps its peers in key order, and any other window keeps them in order of arrival.
 *
 * Features are computed from the events before one position in a window, and this file finds that
 * position from the caller's RaPeerOrder.  A caller contributes only what it knows about arrivals:
 *
 * - The worker knows the order of its batch (update/peers.c), whose events are all in the windows
 *   already.  With RA_AS_ARRIVED, the position is that of the row itself, or is before the peers
 *   that the worker counts as later.
 * - The owner of a shared entity knows the order of its requests (compute/shared.c), and a backtest
 *   reconstructs the order of commits (backtest/order/).  They load windows without the later
 *   peers, and use RA_AFTER_ALL_PEERS.
 * - A session and a rule that waits count every peer, which is RA_AFTER_ALL_PEERS too.
 *
 * Where there is no window, compute/exact.c follows the same orders row by row.
 */
#include "postgres.h"

#include "features/compute/equal_times.h"

static uint32 count_at(const RaWindow *window, int64 time);

bool
ra_find_place(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup, RaWindow *window,
			  bool own, bool note, RaPlace *place)
{
	const RaEntity *entity = &fs->entities[fs->lookups[lookup].entity];
	const RaRow *row = look->row;
	uint32		hi = ra_window_begin(window, &entity->spec, RA_WINDOW_NOW,
									 row->time - entity->delay);
	int64		pos = own ? ra_window_find_before(window, hi, row->time, row->key) : -1;

	/* with a delay, the range ends before the row and its peers */
	Assert(!own || entity->delay == 0);
	if (note)
		ra_window_note_begin(window, &entity->spec, RA_WINDOW_NOW, hi);
	place->window = window;
	place->held = pos >= 0;
	if (pos >= 0)
	{
		if (look->order != RA_AS_ARRIVED && pos != (int64) hi - 1)
			return false;
		hi = (uint32) pos;
	}
	else if (look->order == RA_AS_ARRIVED && entity->delay == 0)
	{
		uint32		later = look->methods->count_later(look, lookup, window);

		hi -= Min(later, hi);
	}
	place->hi = place->before = hi;
	return true;
}

void
ra_place_at_event(const RaWindowAccess *look, const RaEntity *entity, const RaFeature *feature,
				  RaPlace *place)
{
	uint32		first = ra_window_bound(place->window, look->row->time - 1);
	uint32		after;

	Assert(look->order >= RA_BEFORE_EVENT);
	if (first >= place->hi)
		return;
	place->before = place->hi - 1;
	while ((after = ra_after_restart(entity, feature, place, first)) > first)
		place->before = after - 1;
	place->hi = place->before + ra_look_counts_event(look, feature);
}

bool
ra_is_among_peers(const RaWindow *window, const RaRow *row)
{
	uint32		after = ra_window_bound(window, row->time);
	int64		index = ra_window_find_before(window, after, row->time, row->key);

	return index >= 0 && index + 1 < after;
}

bool
ra_remove_own_row(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup, RaWindow *window)
{
	const RaRow *row = look->row;

	/* usually the row is later than all events of its window, and so cannot be in it */
	if (window->count == 0 || ra_window_time(window, window->count - 1) < row->time)
		return false;
	return ra_look_is_own(fs, look, lookup) &&
		ra_window_remove(window, &fs->entities[fs->lookups[lookup].entity].spec, row->time,
						 row->key);
}

bool
ra_has_sorted_peers(const RaFeatureSet *fs, const RaWindowAccess *look, int lookup)
{
	int			entity = fs->lookups[lookup].entity;
	RaInstance	instance = ra_look_instance(look, entity);
	RaEntityHash hash = look->lookups[lookup].hash;
	int64		time = look->row->time;
	RaWindow   *window;
	bool		wide;
	bool		found;

	if (look->order != RA_AS_ARRIVED || !fs->entities[entity].spec.ordered)
		return false;
	window = ra_cache_lock(instance, hash, RA_CACHE_READ, &wide);
	found = window != NULL && !wide &&
		(time <= window->complete_from || count_at(window, time) > 1);
	ra_cache_unlock(instance, hash);
	return found;
}

bool
ra_has_no_peers(RaInstance instance, RaEntityHash hash, const RaRow *row)
{
	bool		wide;
	RaWindow   *window = ra_cache_lock(instance, hash, RA_CACHE_READ, &wide);
	bool		alone = window != NULL && !wide && window->complete_from < row->time &&
		count_at(window, row->time) == (ra_window_find(window, row->time, row->key) >= 0 ? 1 : 0);

	ra_cache_unlock(instance, hash);
	return alone;
}

/* Count a window's individual events that have this time */
static uint32
count_at(const RaWindow *window, int64 time)
{
	return ra_window_bound(window, time) - ra_window_bound(window, time - 1);
}
