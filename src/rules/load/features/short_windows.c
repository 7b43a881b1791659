/*
 * short_windows.c
 *	  Chooses the features that get short windows of their own.
 *
 * A window keeps every measure of an event for as long as its longest feature needs any of them.
 * Beside a feature over 30 days, the position of a card's previous payment would be kept for 30
 * days too.  So an entity that has long features gets a second window for its short ones.
 *
 * That window costs a lookup and a few hundred bytes, so it is made only if the long window then stores one value less
 * for each event.  Moving a count saves little, and moving a value that a long feature also needs saves nothing.
 *
 * The choice is made from the stored texts, before a screen's rule set is reduced to what it needs.
 */
#include "postgres.h"

#include "datatype/timestamp.h"

#include "rules/load/loader.h"

#define SHORT_SPAN	USECS_PER_DAY
#define LONG_SPAN	(7 * USECS_PER_DAY)

static bool can_move(const RaFeatureRow *row, const List *rows, bool by_screened);
static bool same_entity(const RaFeatureRow *a, const RaFeatureRow *b, bool by_screened);

static inline bool
same_text(const char *a, const char *b)
{
	return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

static inline int64
span_of(const RaFeatureRow *row)
{
	return (row->within.month * INT64CONST(31) + row->within.day) * USECS_PER_DAY +
		row->within.time;
}

/* Is the feature computed from a plain window, which ends with the event? */
static inline bool
has_plain_window(const RaFeatureRow *row)
{
	return row->source_id == 0 && row->delay.day == 0 && row->delay.time == 0 &&
		strcmp(row->function, "first_seen") != 0 && strncmp(row->function, "hops", 4) != 0;
}

void
ra_mark_short(List *rows, bool by_screened)
{
	List	   *movable = NIL;
	ListCell   *lc;

	foreach(lc, rows)
	{
		((RaFeatureRow *) lfirst(lc))->is_short = false;
		if (can_move(lfirst(lc), rows, by_screened))
			movable = lappend(movable, lfirst(lc));
	}
	foreach(lc, movable)
	{
		RaFeatureRow *row = lfirst(lc);

		for (int i = 0; i < list_length(movable) && !row->is_short; i++)
		{
			const RaFeatureRow *other = list_nth(movable, i);

			row->is_short = other->value != NULL && strcmp(other->function, "count") != 0 &&
				same_entity(row, other, by_screened);
		}
	}
}

/*
 * Can the feature move to a short window?  It must be short and share its entity with a long feature, and its measure
 * must not be needed by a feature with a longer window.
 */
static bool
can_move(const RaFeatureRow *row, const List *rows, bool by_screened)
{
	bool		beside_long = false;
	ListCell   *lc;

	if (span_of(row) > SHORT_SPAN || !has_plain_window(row))
		return false;
	foreach(lc, rows)
	{
		const RaFeatureRow *other = lfirst(lc);

		if (span_of(other) <= SHORT_SPAN || !has_plain_window(other) ||
			!same_entity(row, other, by_screened))
			continue;
		if (same_text(row->value, other->value) && same_text(row->filter, other->filter))
			return false;
		beside_long |= span_of(other) >= LONG_SPAN;
	}
	return beside_long;
}

/* Would the two features share their windows, if neither were moved to a short window? */
static bool
same_entity(const RaFeatureRow *a, const RaFeatureRow *b, bool by_screened)
{
	ListCell   *x;
	ListCell   *y;

	if ((by_screened && a->screened != b->screened) || strcmp(a->counts, b->counts) != 0 ||
		list_length(a->entity) != list_length(b->entity) || !same_text(a->entity_sql, b->entity_sql))
		return false;
	forboth(x, a->entity, y, b->entity)
	{
		if (strcmp(lfirst(x), lfirst(y)) != 0)
			return false;
	}
	return true;
}
