/*
 * replay.c
 *	  Replays unapplied changes on a cached window, or on a copy of it.
 *
 * The window may have any of the changes already.  So each row is simply given its latest state,
 * which is idempotent.  The aggregates of buckets need more care: see ra_past_replay().
 *
 * Copying a large window takes longer than scoring a payment.  So a few changes are lent to the
 * shared window: they are made under its lock, and taken back before anybody else sees them.  That
 * is done only for changes whose undoing restores the same events in the same order.
 */
#include "postgres.h"

#include "features/cache/invariants.h"
#include "features/load/rebuild.h"
#include "features/overlay/open_rows.h"
#include "features/overlay/replay.h"
#include "features/overlay/xact_cache.h"

/* More changes than this would hold the window's lock for too long */
#define MAX_LENT 64

struct RaLoan
{
	const RaEntity *entity;
	const RaRecent *recent;
	int			nrows;			/* number of committed changes that matter */
	int			nopen;			/* number of uncommitted rows that matter */
	RaValue    *room;			/* storage for the values of "held" */
	int			nlent;
	RaEvent		held[MAX_LENT]; /* what the window had for each lent row; without values if none */
};

static int	count_needed(const RaEntity *entity, const RaRecent *recent, int64 time, int *nopen);
static bool lend_row(RaWindow *window, RaLoan *loan, const RaEvent *event, bool inserted);
static bool can_put_back(const RaWindow *window, const RaWindowSpec *spec, uint32 at);
static void replay_open(RaWindow *window, const RaEntity *entity, const RaRecent *recent, int i);


RaLoan *
ra_overlay_loan(const RaEntity *entity, const RaRecent *recent, int64 time)
{
	int			nopen;
	int			nrows = count_needed(entity, recent, time, &nopen);
	RaLoan	   *loan;

	if (nrows + nopen == 0)
		return NULL;
	loan = palloc(sizeof(RaLoan));
	loan->entity = entity;
	loan->recent = recent;
	loan->nrows = nrows;
	loan->nopen = nopen;
	loan->room = palloc(sizeof(RaValue) * Min(nrows, MAX_LENT) * entity->spec.nmeasures);
	loan->nlent = 0;
	return loan;
}

/*
 * Return how many of the committed changes matter to a row of this time, and set *nopen to the same
 * for uncommitted rows.  A window with a delay ends before the latest ones.
 */
static int
count_needed(const RaEntity *entity, const RaRecent *recent, int64 time, int *nopen)
{
	int64		end = entity->delay > 0 ? ra_time_before(time, entity->delay) : PG_INT64_MAX;
	int			nrows = recent->nrows;

	Assert(ra_recent_is_ready(recent));
	while (nrows > 0 && recent->rows[nrows - 1].change.time > end)
		nrows--;
	*nopen = recent->nopen;
	while (*nopen > 0 && recent->open[*nopen - 1].time > end)
		(*nopen)--;
	return nrows;
}

bool
ra_overlay_lend(RaWindow *window, RaLoan *loan)
{
	const RaRecent *recent = loan->recent;
	bool		lent = loan->nrows + loan->nopen <= MAX_LENT && loan->entity->spec.earliest == 0 &&
		(loan->nopen == 0 || !recent->open_stored);

	Assert(ra_window_is_locked(window, LW_EXCLUSIVE));
	Assert(loan->nlent == 0 && !recent->unknown);
	for (const RaUnappliedRow *row = recent->rows; lent && row < recent->rows + loan->nrows; row++)
		lent = lend_row(window, loan,
						&(RaEvent) {row->change.time, row->change.key, row->change.after},
						row->inserted);
	for (int i = 0; lent && i < loan->nopen; i++)
		lent = lend_row(window, loan, &recent->open[i], true);
	return lent;
}

/* Give a row the event's values, or remove it if there are none.  False if that needs a copy. */
static bool
lend_row(RaWindow *window, RaLoan *loan, const RaEvent *event, bool inserted)
{
	const RaWindowSpec *spec = &loan->entity->spec;
	RaEvent    *held = &loan->held[loan->nlent];
	int64		at;

	if (event->time <= window->complete_from)
		return event->time <= ra_past_from(window);
	at = ra_window_find(window, event->time, event->key);
	if (at >= 0 ? inserted : event->values == NULL)
		return true;
	if (at >= 0 && !can_put_back(window, spec, (uint32) at))
		return false;
	*held = (RaEvent) {event->time, event->key, NULL};
	if (at >= 0)
		held->values = ra_window_event(window, spec, (uint32) at,
									   loan->room + (Size) loan->nlent * spec->nmeasures).values;
	if (event->values == NULL)
		(void) ra_window_remove(window, spec, event->time, event->key);
	else if (ra_window_add(window, spec, event) != (at >= 0 ? RA_WINDOW_REPLACED : RA_WINDOW_OK))
		return false;
	loan->nlent++;
	return true;
}

/*
 * Can the event at this index be restored after it was changed?  Its bytes would need new room, and
 * it would lose its place among events that are in order of arrival, on which the worker relies.
 */
static bool
can_put_back(const RaWindow *window, const RaWindowSpec *spec, uint32 at)
{
	return window->bytes_capacity == 0 &&
		(spec->ordered || at + 1 == window->count ||
		 ra_window_time(window, at + 1) > ra_window_time(window, at));
}

void
ra_overlay_take_back(RaWindow *window, RaLoan *loan)
{
	const RaWindowSpec *spec = &loan->entity->spec;

	Assert(ra_window_is_locked(window, LW_EXCLUSIVE));
	while (loan->nlent > 0)
	{
		const RaEvent *held = &loan->held[--loan->nlent];
		RaWindowResult result = RA_WINDOW_OK;

		if (held->values == NULL)
			(void) ra_window_remove(window, spec, held->time, held->key);
		else
			result = ra_window_add(window, spec, held);

		/* if the window has changed its form and cannot take the event back, empty it; the worker reads it again */
		if (result != RA_WINDOW_OK && result != RA_WINDOW_REPLACED)
			(void) ra_window_trim(window, spec, PG_INT64_MAX);
	}
}

RaWindow *
ra_overlay_replay(RaWindow *window, const RaEntity *entity, const RaRecent *recent, int64 time)
{
	const RaWindowSpec *spec = &entity->spec;
	RaRecent	needed = *recent;

	Assert(ra_window_is_private(window));
	needed.nrows = count_needed(entity, recent, time, &needed.nopen);
	for (int i = 0; i < needed.nrows && window != NULL; i++)
	{
		const RaPastChange *change = &recent->rows[i].change;

		if (change->time <= window->complete_from)
			ra_past_replay(window, spec, change);
		else if (change->after == NULL)
			(void) ra_window_remove(window, spec, change->time, change->key);
		else if (!recent->rows[i].inserted || ra_window_find(window, change->time, change->key) < 0)
			window = ra_window_append(window, spec,
									  &(RaEvent) {change->time, change->key, change->after});
	}

	if (window == NULL)
		return NULL;
	for (int i = 0; i < needed.nopen && recent->open[i].time <= window->complete_from; i++)
		replay_open(window, entity, recent, i);
	return ra_open_rows_add(window, entity, &needed);
}

/* Count an uncommitted row in its bucket, or leave that to the caller, who then reads the bucket */
static void
replay_open(RaWindow *window, const RaEntity *entity, const RaRecent *recent, int i)
{
	const RaEvent *event = &recent->open[i];
	RaPastChange change = i < recent->nupdated ? recent->updated[i].change : (RaPastChange) {0};
	RaValue		values[RA_MAX_MEASURES];
	bool		known = change.xid != 0 && change.before != NULL;

	for (int m = 0; known && m < entity->spec.nmeasures; m++)
		known = ra_open_row_alternatives(entity, recent, event, change.before, m) == NIL;
	if (!known)
	{
		ra_past_doubt(window, event->time);
		return;
	}
	ra_open_row_values(entity, recent, event, change.before, values);
	change.after = values;
	ra_past_replay(window, &entity->spec, &change);
}
