/*
 * steps.c
 *	  The owner's side of screening a row: computes its features for several times and outcomes.
 *
 * On one server, a screen reads a window once for each outcome of the open transactions, and again at the time of
 * each later event (rules/newrow).  The rules run on the asking node, so the owner cannot know which of these steps
 * they will need.  It computes the usual ones ahead, which makes one round trip enough for nearly every row.  The
 * asking node's side is in consult.c.
 */
#include "postgres.h"

#include "miscadmin.h"

#include "features/compute/last.h"
#include "features/overlay/open_rows.h"
#include "features/overlay/xact_cache.h"
#include "features/update/feed.h"
#include "rules/newrow/cache_trust.h"
#include "scale/owner/steps.h"
#include "scale/transport/message.h"

/* Maximum number of later events for which steps are computed ahead: in the first reply, and in further replies */
#define FIRST_STEPS 32
#define FURTHER_STEPS 512

/* A request that is being answered */
typedef struct Answering
{
	RaOwnedWindow *window;
	RaRequest  *request;
	RaScreened	asked;
	RaFeatureSet *fs;
	RaEntity   *entity;
	RaWindowAccess look;		/* access to the window for the screened row itself */
	List	   *open;			/* the rows of open transactions, as RaOpenRows */
	RaRecent	own;			/* the changes of the asking transaction */
	const RaRow *marked;		/* RaQuestion.marked; this and "replaced" may be NULL */
	const RaRow *replaced;
	RaFeatureResult *results;
} Answering;

static RaScreened read_note(const char *note);
static void describe_open(Answering *answering);
static Oid	writer_of(const Answering *answering, const RaOpenRow *row);
static bool take_parts(Answering *answering);
static void change_own(RaRecent *own, const RaRow *row, const RaValue *values);
static RaValue *measure(Answering *answering, const RaRow *row);
static bool is_in_buckets(const Answering *answering);
static RaRecent recent_for(const Answering *answering, const RaStep *step);
static bool answer_outcome(Answering *answering, RaStep first);
static List *steps_at_events(const Answering *answering, const RaStep *first);
static bool answer_step(Answering *answering, RaWindowAccess look, const RaStep *step);

/* Append a number to the reply */
static inline void
reply_number(RaRequest *request, int64 number)
{
	request->reply = lappend(request->reply, ra_number_text(number));
}

char *
ra_step_text(const RaStep *step)
{
	char	   *text = psprintf("%c%c%d%d%d%d " INT64_FORMAT, step->outcome, step->version,
								step->order, step->moved, step->restarts, step->counts, step->time);
	ListCell   *lc;

	foreach(lc, step->rolled_back)
		text = psprintf("%s %u", text, lfirst_oid(lc));
	return text;
}

char *
ra_screened_note(const RaScreened *screened)
{
	return psprintf("%s " INT64_FORMAT " %d %s", ra_reservation_note(&screened->reservation),
					screened->until, screened->later_too,
					screened->step != NULL ? ra_step_text(screened->step) : "");
}

/* The reverse of ra_screened_note() */
static RaScreened
read_note(const char *note)
{
	char	   *next;
	RaScreened	screened = {ra_reservation_from_note(note, &next)};
	RaStep	   *step = palloc0(sizeof(RaStep));

	screened.until = strtoi64(next, &next, 10);
	screened.later_too = strtol(next, &next, 10) != 0;
	if (strlen(next) < 8)
		return screened;
	*step = (RaStep) {(RaOutcome) next[1], (RaRequestKind) next[2], 0,
					  (RaPeerOrder) (next[3] - '0'),
	next[4] == '1', next[5] == '1', next[6] == '1'};
	ra_message_require(step->order == RA_AFTER_ALL_PEERS || step->order == RA_BEFORE_EVENT ||
					   step->order == RA_BEFORE_EVENT_SWAPPED);
	step->time = strtoi64(next + 7, &next, 10);
	for (int i = 0; i <= RA_MAX_WRITERS && *next == ' '; i++)
		step->rolled_back = lappend_oid(step->rolled_back, (Oid) strtoul(next, &next, 10));
	screened.step = step;
	return screened;
}

void
ra_answer_screened(RaOwnedWindow *window, RaRequest *request)
{
	RaOwned    *owned = window->owned;
	RaFeatureSet *fs = owned->fs;
	Answering	answering = {window, request, read_note(request->note), fs,
	&fs->entities[fs->lookups[request->lookup].entity]};
	const RaStep *step = answering.asked.step;
	bool		able;
	ListCell   *lc;

	if (answering.asked.reservation.xid != 0)
		answering.open = ra_ledger_open_rows(owned->ledger, window->id, answering.entity,
											 owned->origin, &answering.asked.reservation);
	foreach(lc, answering.open)
	{
		if (((RaOpenRow *) lfirst(lc))->event.time <=
			ra_needed_from(answering.entity, request->row->time))
			answering.open = foreach_delete_current(answering.open, lc);
	}
	describe_open(&answering);
	if (step == NULL)
		window->status = RA_REQUEST_UNABLE;
	if (step == NULL || window->status != RA_REQUEST_DONE)
		return;
	answering.results = ra_feature_results(fs);
	able = take_parts(&answering) && !is_in_buckets(&answering);
	answering.look = ra_shared_look(&window->source, request->row, request->lookup);

	/* read the cached window itself first, so that it gets any missing buckets; steps may use private copies */
	if (able && owned->channel >= RA_CHANNEL_LOAD)
		(void) ra_lookup_from_windows(fs, &answering.look, request->lookup, answering.results);
	able = able && window->status == RA_REQUEST_DONE && answer_outcome(&answering, *step);
	if (able && answering.open != NIL && step->outcome == RA_OUTCOME_MOST && !step->moved)
	{
		RaStep		least = *step;
		RaStep		none = *step;

		least.outcome = RA_OUTCOME_LEAST;
		none.outcome = RA_OUTCOME_NONE;
		able = answer_outcome(&answering, least) && answer_outcome(&answering, none);
	}
	if (!able && window->status == RA_REQUEST_DONE)
		window->status = RA_REQUEST_UNABLE;
}

/* Begin the reply with what it says of the open rows */
static void
describe_open(Answering *answering)
{
	RaOwned    *owned = answering->window->owned;
	RaRequest  *request = answering->request;
	List	   *writers = NIL;
	bool		undecided = false;
	ListCell   *lc;

	foreach(lc, answering->open)
	{
		const RaOpenRow *row = lfirst(lc);
		const RaPeer *origin = list_nth(owned->routing->peers, row->origin);

		if (list_length(writers) <= RA_MAX_WRITERS)
			writers = list_append_unique_oid(writers, writer_of(answering, row));

		/* skip rows of a node that is down, so that the asker does not wait for their outcome */
		if (ra_has_name(owned->down, origin->name))
			continue;
		undecided |= !row->reservation.accepted;
		owned->reserving = bms_add_member(owned->reserving, row->origin);
	}
	reply_number(request, list_length(answering->open));
	reply_number(request, undecided);
	reply_number(request, recent_for(answering, &(RaStep) {RA_OUTCOME_MOST}).may_restart);
	reply_number(request, ra_ledger_version(owned->ledger, answering->window->id));
	reply_number(request, list_length(writers));
	foreach(lc, writers)
		reply_number(request, lfirst_oid(lc));
}

/* Return a number that identifies an open row's transaction.  For the asking node's own rows, it is the xid. */
static Oid
writer_of(const Answering *answering, const RaOpenRow *row)
{
	return (Oid) row->reservation.xid ^
		((Oid) (row->origin ^ answering->window->owned->origin) * 0x9e3779b1);
}

/*
 * Take the rows in RaRequest.parts: the asking transaction's own changes, and the marked and replaced versions of
 * the screened row.  Returns false if a value of an own or open row does not fit a window.
 */
static bool
take_parts(Answering *answering)
{
	List	   *parts = answering->request->parts;
	ListCell   *lc;

	answering->own.rows = palloc(list_length(parts) * sizeof(RaUnappliedRow));
	foreach(lc, parts)
	{
		const RaRequest *part = lfirst(lc);
		const RaValue *values = part->kind == RA_ADD_ROW ? measure(answering, part->row) : NULL;

		if (part->kind == RA_ADD_ROW && values == NULL)
			return false;
		if (part->kind == RA_REPLACED_ROW)
			answering->replaced = part->row;
		if (part->kind == RA_MARKED_ROW)
			answering->marked = part->row;
		else if (part->row->timed)
			change_own(&answering->own, part->row, values);
	}
	foreach(lc, answering->open)
	{
		if (((RaOpenRow *) lfirst(lc))->event.values == NULL)
			return false;
	}
	return true;
}

/* Record the latest state of a row among the changes, which stay in order of time */
static void
change_own(RaRecent *own, const RaRow *row, const RaValue *values)
{
	int			at = own->nrows;

	while (at > 0 && own->rows[at - 1].change.time > row->time)
		at--;
	for (int i = at - 1; i >= 0 && own->rows[i].change.time == row->time; i--)
	{
		if (own->rows[i].change.key == row->key)
		{
			own->rows[i].change.after = values;
			return;
		}
	}
	memmove(own->rows + at + 1, own->rows + at, (own->nrows++ - at) * sizeof(RaUnappliedRow));
	own->rows[at] = (RaUnappliedRow) {{.time = row->time, .key = row->key, .after = values}};
}

/* Return what a row adds to the window, or NULL if that does not fit */
static RaValue *
measure(Answering *answering, const RaRow *row)
{
	RaValue    *values = palloc(answering->entity->spec.nmeasures * sizeof(RaValue));

	ra_row_store(answering->fs, row);
	return ra_measure_row(answering->fs, answering->entity, values) ? values : NULL;
}

/*
 * Does a change that we cannot apply fall into a bucket of the window?  The request then cannot be answered.
 * Reading a bucket never adds the asker's own changes to it, and adds open rows only if the window has no delay
 * (source_range() in compute/shared.c).
 */
static bool
is_in_buckets(const Answering *answering)
{
	const RaOwnedWindow *owned = answering->window;
	RaInstance	instance = owned->source.instances[answering->entity - answering->fs->entities];
	int64		oldest = answering->own.nrows > 0 ?
		answering->own.rows[0].change.time : PG_INT64_MAX;
	const RaWindow *window;
	bool		found;
	bool		wide;
	ListCell   *lc;

	foreach(lc, answering->entity->delay > 0 ? answering->open : NIL)
		oldest = Min(oldest, ((RaOpenRow *) lfirst(lc))->event.time);
	if (oldest == PG_INT64_MAX)
		return false;
	window = ra_cache_lock(instance, owned->id.hash, RA_CACHE_PEEK, &wide);
	found = window != NULL && window->past != 0 && oldest <= window->complete_from;
	ra_cache_unlock(instance, owned->id.hash);
	return found;
}

/* Return the changes that the window lacks in a step's outcome */
static RaRecent
recent_for(const Answering *answering, const RaStep *step)
{
	RaRecent	recent = answering->own;
	Size		size = answering->entity->spec.nmeasures * sizeof(RaValue);
	uint64		least = step->outcome == RA_OUTCOME_LEAST ? PG_UINT64_MAX : 0;
	char	   *values;

	if (answering->open == NIL || step->outcome == RA_OUTCOME_NONE)
		return recent;
	recent.open = palloc(list_length(answering->open) * sizeof(RaEvent));
	values = palloc(list_length(answering->open) * size);

	/* copy the values latest first, since open_rows.c orders the versions of a row by their addresses */
	for (int i = list_length(answering->open) - 1; i >= 0; i--, values += size)
	{
		const RaOpenRow *row = list_nth(answering->open, i);

		if (row->event.values == NULL ||
			list_member_oid(step->rolled_back, writer_of(answering, row)))
			continue;
		recent.open[recent.nopen++] = (RaEvent) {row->event.time, row->event.key,
		memcpy(values, row->event.values, size)};
		recent.open_updates = recent.open_stored |= row->reservation.replaces;
	}
	ra_open_rows_prepare(answering->fs, answering->entity,
						 (RaOpenPolicy) {least, least, step->outcome == RA_OUTCOME_COMMITTED},
						 &recent);
	return recent;
}

/* Answer step "first", and the steps at the window's next events.  Returns false if "first" cannot be answered. */
static bool
answer_outcome(Answering *answering, RaStep first)
{
	const RaFeatureSet *fs = answering->fs;
	int			l = answering->request->lookup;
	int64		time = answering->request->row->time;
	RaRecent   *recent = palloc0(fs->nlookups * sizeof(RaRecent));
	RaLaterEvents later = {answering->asked.until, palloc(fs->nlookups * sizeof(int64)),
		palloc(fs->nlookups * sizeof(uint64)),
	(RaWindow **) palloc0(fs->nlookups * sizeof(RaWindow *))};
	RaWindowAccess look = answering->look;
	int			ahead = first.moved ? FURTHER_STEPS : FIRST_STEPS;
	ListCell   *lc;

	recent[l] = recent_for(answering, &first);
	look.recent = recent;
	look.later = later.until > time || first.moved ? &later : NULL;
	if (!answer_step(answering, look, &first))
		return false;
	for (int i = 0; i < ahead && look.later != NULL && answering->entity->delay == 0; i++)
	{
		int64		next = later.next[l];

		if (next > later.until || ra_time_before(next, answering->entity->max_span) > time)
			break;
		foreach(lc, steps_at_events(answering, &first))
		{
			((RaStep *) lfirst(lc))->time = next;
			if (!answer_step(answering, look, lfirst(lc)))
				return answering->window->status == RA_REQUEST_DONE;
		}
	}
	return true;
}

/* Return the kinds of RaSteps that later_windows.c is likely to take at events after a step */
static List *
steps_at_events(const Answering *answering, const RaStep *first)
{
	const RaLookup *lookup = &answering->fs->lookups[answering->request->lookup];
	RaStep	   *limits = memcpy(palloc(sizeof(RaStep)), first, sizeof(RaStep));
	RaStep	   *others = memcpy(palloc(sizeof(RaStep)), first, sizeof(RaStep));
	bool		only_limits = true;

	others->moved = limits->moved = true;
	if (first->moved || !answering->asked.later_too)
		return list_make1(others);
	limits->order = RA_BEFORE_EVENT;
	limits->version = answering->marked != NULL ? RA_MARKED_ROW : RA_SCORE_SCREENED;
	for (int i = 0; i < lookup->nfeatures; i++)
	{
		const RaFeature *feature = &answering->fs->features[lookup->features[i]];
		const RaValue *own = answering->look.measures[lookup->entity];

		only_limits &= ra_is_cumulative(feature) && own != NULL &&
			ra_value_counts(&own[feature->measure]);
	}
	return only_limits ? list_make1(limits) : list_make2(limits, others);
}

/* Compute the features of a step, and append them to the reply.  Returns false if that fails. */
static bool
answer_step(Answering *answering, RaWindowAccess look, const RaStep *step)
{
	RaFeatureSet *fs = answering->fs;
	RaRequest  *request = answering->request;
	RaRouting  *routing = answering->window->owned->routing;
	int			l = request->lookup;
	const RaRow *version = step->version == RA_MARKED_ROW ? answering->marked :
		step->version == RA_REPLACED_ROW ? answering->replaced : request->row;
	RaRow		row;
	ListCell   *lc;

	CHECK_FOR_INTERRUPTS();
	ra_message_require(version != NULL && (look.later != NULL || step->order < RA_BEFORE_EVENT));
	row = *version;
	row.time = step->time;
	row.key = step->moved ? ~row.key : row.key;
	look.row = &row;
	look.order = step->order;
	look.restart = step->restarts ? &request->row->time : NULL;
	look.ids = step->counts ? look.ids : NULL;
	if (version != request->row)
	{
		look.measures = (RaValue **) palloc0(fs->nentities * sizeof(RaValue *));
		look.measures[fs->lookups[l].entity] = measure(answering, version);
	}
	if (look.later != NULL)
	{
		look.later->next[l] = PG_INT64_MAX;
		look.later->resets[l] = 0;
	}
	ra_row_store(fs, request->row);
	if (!ra_lookup_from_windows(fs, &look, l, answering->results))
		return false;

	request->reply = lappend(request->reply, ra_step_text(step));
	reply_number(request, look.later != NULL ? look.later->next[l] : PG_INT64_MAX);
	foreach(lc, routing->features[l])
	{
		int			f = lfirst_int(lc);
		const RaFeature *feature = &fs->features[f];
		int64		extra = RA_STEP_EXTRA(feature->last != NULL ? feature->last->taken : 0,
										  feature->since >= 0 && look.later != NULL &&
										  (look.later->resets[l] >> feature->since & 1) != 0);

		request->reply = lappend(request->reply,
								 ra_codec_write(&routing->feature_codecs[f],
												fs->values->tts_values[f],
												fs->values->tts_isnull[f]));
		request->reply = lappend(request->reply, extra != 0 ? ra_number_text(extra) : NULL);
	}
	return true;
}
