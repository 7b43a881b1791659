/*
 * growing.c
 *	  Windows in the memory of this process, which grow as events are added.
 */
#include "postgres.h"

#include "features/cache/growing.h"
#include "features/cache/invariants.h"

RaWindow *
ra_window_empty(const RaWindowSpec *spec, int64 complete_from)
{
	return ra_window_init(palloc(ra_window_size(spec, NULL, 0, 0)), spec, NULL, 0, 0,
						  complete_from);
}

RaWindow *
ra_window_append(RaWindow *window, const RaWindowSpec *spec, const RaEvent *event)
{
	Assert(ra_window_is_private(window));
	return ra_window_append_folding(window, spec, event, NULL);
}

RaWindow *
ra_window_append_folding(RaWindow *window, const RaWindowSpec *spec, const RaEvent *event,
						 const RaFolding *folding)
{
	RaGrowth	growth;
	RaWindow   *next;
	RaWindowResult result;

	switch (ra_window_add(window, spec, event))
	{
		case RA_WINDOW_RANGE:
			return NULL;
		case RA_WINDOW_FULL:
			break;
		default:
			return window;
	}

	/* A window that is meant for the cache grows by only an eighth, because its unused room would be cached too. */
	if (ra_past_grow(window, spec, folding, event, folding != NULL && window->past == 0 ? 8 : 2,
					 PG_INT64_MIN, &growth) == 0)
		return NULL;
	next = ra_past_move(palloc_extended(growth.size, MCXT_ALLOC_HUGE), window, spec, &growth);
	result = ra_window_add(next, spec, event);
	if (result == RA_WINDOW_RANGE || result == RA_WINDOW_FULL)
	{
		pfree(next);
		return NULL;
	}
	pfree(window);
	return next;
}
