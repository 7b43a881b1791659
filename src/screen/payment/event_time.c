/*
 * event_time.c
 *	  Sets and checks event times, so that a client cannot evade a limit by choosing the time.
 *
 * A payment counts towards a limit at its event time.  So a new or raised amount must have the
 * present time, and a row that counts towards a limit must keep its time.  In a stream with a life
 * cycle, the screen writes such a time before it judges the row.  A time that is still wrong is
 * refused once the row is stored.
 *
 * The table's owner may give a new row any time, as when it loads history.  An application's role
 * may give a past time that is still within the window of every limit.  An end user, which is a
 * role under row-level security or the holder of an API key, must give the present time.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/xact.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/rls.h"
#include "utils/timestamp.h"

#include "base/api_key.h"
#include "base/compat.h"
#include "features/load/table_rows.h"
#include "screen/payment/event_time.h"
#include "screen/refusal/outcome.h"
#include "screen/row/errcodes.h"

/* How far a time that counts as the present may be from the server's clock */
#define CLOCK_TOLERANCE (5 * USECS_PER_MINUTE)

/* Card schemes let an authorization be raised for about a month */
#define LONGEST_AUTHORIZATION (31 * USECS_PER_DAY)

static int64 time_within_limits(const RaScreen *screen, RaRow rows[2], int64 time);
static void refuse_if_old(const RaRuleSet *rs, const RaRule *limit, TupleTableSlot *row, int64 time, const char *change);
static void store_time(RaScreen *screen, const int64 *time);
static bool misses_window(const RaRuleSet *rs, const RaRow *row, int64 time);
static bool takes_room(const RaRuleSet *rs, const RaRow *row, int64 time);
static bool read_time(const RaFeatureSet *fs, TupleTableSlot *slot, int64 *time);
static RaRow *read_row(const RaFeatureSet *fs, TupleTableSlot *slot);
static Datum read_column(const RaFeatureSet *fs, TupleTableSlot *slot, int attno, bool *isnull);
static bool is_end_user(const RaFeatureSet *fs);

void
ra_set_event_time(RaScreen *screen, RaRow rows[2])
{
	/* the time given to the last new row, which ON CONFLICT DO UPDATE may copy from EXCLUDED */
	static int64 proposed = DT_NOBEGIN;
	const RaFeatureSet *fs = &screen->rs->fs;
	const RaTransition *transition = &screen->change.transition;
	bool		has_drafts = screen->rs->lifecycle.conditions[RA_IF_DRAFT] != 0;
	bool		begins = transition->action == RA_RELEASE ||
		(transition->from == RA_ABSENT && transition->to == RA_VOID);
	int64		times[2] = {0};
	bool		timed[2] = {false};
	bool		isnull = false;
	int64		time;

	for (int i = screen->replaced != NULL ? 0 : 1; i < 2; i++)
	{
		Datum		value = ra_row_value(fs, &rows[i], fs->time_attno, &isnull);

		timed[i] = !isnull && ra_time_value(fs, value, &times[i]);
	}
	if (transition->from == RA_DRAFT && transition->to == RA_VOID && !isnull)
	{
		store_time(screen, NULL);	/* a voided draft has never been an event */
		return;
	}

	if (begins && (isnull || (has_drafts && timed[0] && times[0] == times[1])))
		time = GetCurrentTimestamp();
	else if (transition->from >= RA_OPEN && transition->to != RA_DRAFT && timed[0] &&
			 (isnull || times[1] == proposed ||
			  (times[1] < times[0] &&
			   (has_drafts || (!transition->forced && takes_room(screen->rs, rows, times[0]))))))
		time = times[0];		/* keep the stored time, since the application may be saving a
								 * stale copy */
	else if (timed[1])
		time = times[1];
	else
		return;

	if (screen->replaced != NULL && ra_is_judged(transition))
		time = time_within_limits(screen, rows, time);
	if (timed[1] && time == times[1])
		return;
	store_time(screen, &time);
	if (screen->replaced == NULL)
		proposed = time;
}

/*
 * Return the event time for a stored row that is judged again.  That is the present if the UPDATE
 * adds money under a limit whose window the row has left, or if an end user reopens a void row.
 * Otherwise it is "time".  The time cannot be changed if it is part of the key in a stream without
 * drafts, or if the row was paid so long ago that the UPDATE must be a correction of history.
 * refuse_if_old() then decides.
 */
static int64
time_within_limits(const RaScreen *screen, RaRow rows[2], int64 time)
{
	const RaRuleSet *rs = screen->rs;
	bool		is_paid = ra_may_be_paid(screen->change.transition.from);
	TimestampTz now = GetCurrentTimestamp();
	bool		in_key = false;
	bool		is_retry = screen->change.transition.from == RA_VOID &&
		time < now - CLOCK_TOLERANCE && is_end_user(&rs->fs);

	for (int k = 0; k < rs->fs.key.n; k++)
		in_key |= rs->fs.key.attnos[k] == rs->fs.time_attno;
	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (!ra_limit_has_window(rule) || !(is_retry || ra_has_left_window(rule, &rows[1], time)) ||
			(is_paid && !ra_rises_under_limit(rs, rule, &rows[0], &rows[1])))
			continue;
		if ((!in_key || rs->lifecycle.conditions[RA_IF_DRAFT] != 0) && !(is_paid && time <= now - LONGEST_AUTHORIZATION))
			return now;

		refuse_if_old(rs, rule, screen->replaced, time,
					  screen->change.transition.new_terms ? "has new terms" : "was void");
	}
	return time;
}

void
ra_check_old_rise(const RaRuleSet *rs, const RaRule *limit, TupleTableSlot *row, int64 time)
{
	if (time > GetCurrentTimestamp() - LONGEST_AUTHORIZATION || is_end_user(&rs->fs))
		refuse_if_old(rs, limit, row, time, "has a larger amount");
}

/*
 * Refuse an UPDATE that adds money to a row which has left a limit's window.  Rows of the last day
 * are accepted, since a limit per minute would otherwise refuse most retries.
 */
static void
refuse_if_old(const RaRuleSet *rs, const RaRule *limit, TupleTableSlot *row, int64 time, const char *change)
{
	if (time <= GetCurrentTimestamp() - USECS_PER_DAY)
		ereport(ERROR,
				(errcode(RA_ERRCODE_REFUSED),
				 errmsg("a row of table \"%s\" is refused", get_rel_name(rs->fs.relid)),
				 errdetail("It %s, and its event time lies before the window of limit \"%s\".%s", change,
						   limit->expr.name, ra_name_row(rs->fs.stream_id, row, true)),
				 errhint("Set its event time to now() in the same UPDATE, or insert a new payment."),
				 err_generic_string(PG_DIAG_CONSTRAINT_NAME, limit->expr.name)));
}

/* Write the event time, or NULL, into the screened row */
static void
store_time(RaScreen *screen, const int64 *time)
{
	const RaFeatureSet *fs = &screen->rs->fs;
	int			attno = get_attnum(RelationGetRelid(screen->rel), get_attname(fs->relid, fs->time_attno, false));
	Datum		value = time != NULL ? ra_time_datum(fs, *time) : (Datum) 0;

	screen->tuple = heap_modify_tuple_by_cols(screen->tuple, RelationGetDescr(screen->rel), 1, &attno,
											  &value, &(bool) {time == NULL});
	screen->slot = ra_screen_slot(screen->rel, screen->tuple);
}

bool
ra_rises_too_late(const RaRuleSet *rs, RaRow rows[2])
{
	int64		time;

	if (!ra_row_time(&rs->fs, &rows[1], &time))
		return false;
	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (rule->is_limit && ra_has_left_window(rule, &rows[1], time) &&
			ra_rises_under_limit(rs, rule, &rows[0], &rows[1]))
			return true;
	}
	return false;
}

void
ra_check_event_time(const RaRuleSet *rs, TupleTableSlot *old, TupleTableSlot *row, bool may_move)
{
	const RaFeatureSet *fs = &rs->fs;
	int64		ahead = fs->time_type == DATEOID ? RA_MAX_ZONE_OFFSET : CLOCK_TOLERANCE;
	int64		behind = fs->time_type == DATEOID ? ahead + USECS_PER_DAY : ahead;
	int64		time = DT_NOEND;
	int64		before;
	bool		is_future;
	const char *rule;

	if (!read_time(fs, row, &time) && old == NULL)
		return;
	is_future = time > GetCurrentStatementStartTimestamp() + ahead && time > GetCurrentTimestamp() + ahead;
	if (old != NULL && read_time(fs, old, &before))
	{
		if (ra_keeps_time(before, time))
			return;
		if (!may_move && (time < before || is_future) && takes_room(rs, read_row(fs, old), before))
			ereport(ERROR,
					(errcode(ERRCODE_DATETIME_VALUE_OUT_OF_RANGE),
					 errmsg("the event time of a row of table \"%s\" cannot be moved", get_rel_name(fs->relid)),
					 errdetail("The payment counts towards a limit, and would make room for others."),
					 errhint("Leave column \"%s\" out of the UPDATE.", get_attname(fs->relid, fs->time_attno, false))));
	}
	if (!is_future && time >= GetCurrentTransactionStartTimestamp() - behind)
		return;
	if (is_end_user(fs))
		rule = "An API key or a role under row-level security must give a time "
			"within five minutes of the server's clock.";
	else if (!(ra_owns_relation(fs->relid, GetUserId()) &&
			   ra_owns_relation(fs->relid, GetOuterUserId())) &&
			 misses_window(rs, read_row(fs, row), time) &&
			 ra_read_options(fs->stream_id, NULL).payload == NULL)
		rule = "Only the table's owner may date a payment in the future, "
			"or before the present window of a limit.";
	else
		return;
	ereport(ERROR,
			(errcode(ERRCODE_DATETIME_VALUE_OUT_OF_RANGE),
			 errmsg("the event time of a row of table \"%s\" is not the present", get_rel_name(fs->relid)),
			 errdetail("The time chooses the window of a limit.  %s", rule),
			 errhint("Leave the time to the column's default.  Report what has already happened as a forced row."),
			 err_generic_string(PG_DIAG_COLUMN_NAME, get_attname(fs->relid, fs->time_attno, false))));
}

/*
 * Does a past or future time lie outside the present window of an active limit?  A column without
 * a time zone may hold local times, so the present of any zone is accepted.
 */
static bool
misses_window(const RaRuleSet *rs, const RaRow *row, int64 time)
{
	TimestampTz now = GetCurrentTimestamp();

	if (rs->fs.time_type == TIMESTAMPOID &&
		time >= now - RA_MAX_ZONE_OFFSET && time <= now + RA_MAX_ZONE_OFFSET)
		return false;
	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (ra_limit_has_window(rule) && rule->status == RA_RULE_ACTIVE &&
			(time > now || ra_has_left_window(rule, row, time)))
			return true;
	}
	return false;
}

/* Is a row of this time in the present window of a limit? */
static bool
takes_room(const RaRuleSet *rs, const RaRow *row, int64 time)
{
	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (ra_limit_has_window(rule) && !ra_has_left_window(rule, row, time))
			return time <= GetCurrentTimestamp() + CLOCK_TOLERANCE;
	}
	return false;
}

/* Set *time to the event time of a stored row.  Returns false if it has none. */
static bool
read_time(const RaFeatureSet *fs, TupleTableSlot *slot, int64 *time)
{
	bool		isnull;
	Datum		value = read_column(fs, slot, fs->time_attno, &isnull);

	return !isnull && ra_time_value(fs, value, time);
}

/* Return the captured columns of a stored row */
static RaRow *
read_row(const RaFeatureSet *fs, TupleTableSlot *slot)
{
	RaRow	   *row = palloc0(sizeof(RaRow));

	row->values = palloc(fs->ncaptured * sizeof(Datum));
	row->nulls = palloc(fs->ncaptured * sizeof(bool));
	for (int i = 0; i < fs->ncaptured; i++)
		row->values[i] = read_column(fs, slot, fs->captured[i], &row->nulls[i]);
	return row;
}

/* Return a column of the root table from a stored row, which may be in a partition */
static Datum
read_column(const RaFeatureSet *fs, TupleTableSlot *slot, int attno, bool *isnull)
{
	Form_pg_attribute att = TupleDescAttr(fs->row->tts_tupleDescriptor, attno - 1);

	if (slot->tts_tableOid != fs->relid)
		attno = SPI_fnumber(slot->tts_tupleDescriptor, NameStr(att->attname));
	*isnull = true;
	return attno > 0 ? slot_getattr(slot, attno, isnull) : 0;
}

/*
 * Does the statement come from an end user?  An API request to a stream with a payload column does
 * not count as one, since the payment provider has set the time in the payload.
 */
static bool
is_end_user(const RaFeatureSet *fs)
{
	if (ra_serves_api_request())
		return ra_read_options(fs->stream_id, NULL).payload == NULL;
	return check_enable_rls(fs->relid, InvalidOid, true) == RLS_ENABLED ||
		check_enable_rls(fs->relid, GetOuterUserId(), true) == RLS_ENABLED;
}
