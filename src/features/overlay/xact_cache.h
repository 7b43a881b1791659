/*
 * xact_cache.h
 *	  Windows that a transaction caches locally for its own later rows.
 *
 * Identifiers call such a window "kept".
 */
#ifndef RA_XACT_CACHE_H
#define RA_XACT_CACHE_H

#include "postgres.h"

#include "access/xact.h"
#include "common/int.h"

#include "features/define/feature.h"
#include "features/overlay/unapplied.h"

/* Subtract a span from a time without overflow */
static inline int64
ra_time_before(int64 time, int64 span)
{
	int64		result;

	return pg_sub_s64_overflow(time, span, &result) ? PG_INT64_MIN : result;
}

/*
 * Return the entity's window, which includes our transaction's rows, all committed ones and, if
 * open_too, uncommitted ones as they count under this policy.  has_open and applicable are then set
 * in *recent.  NULL if no such window is kept, or if another session has changed the entity since.
 * The pointer is valid until the next change is recorded.
 */
extern RaWindow *ra_kept_window(const RaEntity *entity, RaEntityHash hash, bool open_too,
								RaOpenPolicy policy, RaRecent *recent);

/*
 * Keep a copy of a window that was read from the table after "recent" was collected, and has its
 * uncommitted events.  level is the nesting level of the innermost subtransaction that may have
 * stored any of its rows.
 */
extern void ra_kept_keep(const RaEntity *entity, RaEntityHash hash, const RaRecent *recent,
						 const RaWindow *window, int level);

/* Put a row that our transaction has inserted or updated at this nesting level into its window */
extern void ra_kept_add(const RaEntity *entity, RaEntityHash hash, const RaEvent *event,
						bool updated, int level);

/* Drop the window of one entity, or all windows, after a change that cannot be added to them */
extern void ra_kept_drop(const RaEntity *entity, RaEntityHash hash);
extern void ra_kept_drop_all(void);

/* Drop the windows when the transaction ends; undo the changes of a subtransaction that aborts */
extern void ra_kept_xact(XactEvent event);
extern void ra_kept_subxact(SubXactEvent event);

#endif							/* RA_XACT_CACHE_H */
