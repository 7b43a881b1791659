/*
 * screened.c
 *	  Finds the rows for which a screen may have seen other events than a backtest does.
 *
 * A screen scores a row at a moment inside its transaction, and that moment is not stored.  A
 * backtest assumes that the transaction inserted its rows all at once, in event-time order, and
 * scores each row as of its own time only.  The screen may have seen something else if a window
 * that the row reads has
 *	- another row of its transaction, and nothing confirms that they were inserted in that order,
 *	- an attempt that was recorded while the transaction was open, or
 *	- an event with a later time that arrived first (see rules/newrow/later_windows.c).
 *
 * Rows of overlapping transactions are checked in order_check.c, and changes of lists in
 * timeline.c.
 */
#include "postgres.h"

#include "access/table.h"
#include "catalog/pg_type.h"
#include "utils/hsearch.h"
#include "utils/rel.h"
#include "utils/timestamp.h"

#include "backtest/windows/screened.h"
#include "features/define/effect.h"

/* Expired entries are removed when the number of entries exceeds this, and has doubled since the last removal */
#define MIN_FORGET 1000

/* The evidence of when a row was inserted.  All fields are zero if there is no row. */
typedef struct Insert
{
	uint64		transaction;	/* the inserting transaction, as in RaInserter.id */
	uint64		step;
	CommandId	command;
	RaArrival	arrival;		/* the row's arrival; its TID is invalid if CLUSTER may have moved the row */
	int64		serial;
	uint64		row;			/* the row's key, as in RaRow.key */
	int64		last_time;		/* latest event time of the rows that this struct stands for */
} Insert;

typedef struct UseKey
{
	uint64		entity;			/* index into fs->entities */
	RaEntityHash hash;
	uint64		transaction;	/* the transaction, as in RaInserter.id; 0 for all transactions */
} UseKey;

/* How one transaction, or all of them, have used a window */
typedef struct Use
{
	UseKey		key;
	uint64		generation;		/* value of RaScreened.generation when this struct was made */
	int64		time;			/* event time of the last use */
	Insert		read;			/* the last inserted row that was scored with the window */
	Insert		added;			/* the last inserted row that entered the window */

	/*
	 * Only in the entry for all transactions: the range of commit positions of the refused
	 * attempts, and the event time of the last one.
	 */
	uint64		lowest_attempt;
	uint64		highest_attempt;
	int64		attempt_time;
} Use;

struct RaScreened
{
	const RaFeatureSet *fs;
	const RaScreenFacts *facts;
	RaFindings *findings;
	HTAB	   *uses;
	long		forget_at;
	uint64		generation;		/* the current generation; Uses of earlier generations can be removed */
};

static bool is_filled_in(Oid relid, AttrNumber attno);
static void read_window(RaScreened *screened, const RaLookup *lookup, const RaVisit *visit,
						const Insert *insert);
static void enter_window(RaScreened *screened, const RaVisit *visit, const Insert *insert);
static void add_attempt(RaScreened *screened, const RaVisit *visit);
static void note_doubt(RaScreened *screened, RaScreenDoubt doubt, const RaVisit *visit);
static bool sees_later_events(const RaScreened *screened, const RaLookup *lookup, int64 time);
static bool is_followed(const RaEntity *entity);
static bool may_follow(const RaScreened *screened, const Insert *a, const Insert *b);
static void keep_last(const RaScreened *screened, Insert *last, const Insert *insert);
static Use *find_use(RaScreened *screened, const RaVisit *visit, uint64 transaction);
static void forget_expired(RaScreened *screened, int64 time);


RaScreenFacts
ra_screen_facts(const RaDoubts *doubts, AttrNumber serial)
{
	const RaFeatureSet *fs = &doubts->history->rs->fs;
	int64		margin = fs->time_type == TIMESTAMPOID ? RA_MAX_ZONE_OFFSET : 0;

	if (doubts->arrivals == NULL || doubts->arrivals->scorer == RA_SCORER_WORKER ||
		fs->nentities == 0)
		return (RaScreenFacts) {.checked = false};
	return (RaScreenFacts) {
		.checked = true, .checks_later = ra_screen_checks_later(fs->relid),
		.has_serial = serial != 0, .has_sequence = serial != 0 && is_filled_in(fs->relid, serial),
		.live_from = doubts->start.watched_at - margin,
		.live_until = GetCurrentTimestamp() + margin
	};
}

/* Is it an identity column, or one with a default? */
static bool
is_filled_in(Oid relid, AttrNumber attno)
{
	Relation	rel = table_open(relid, AccessShareLock);
	Form_pg_attribute att = TupleDescAttr(RelationGetDescr(rel), attno - 1);
	bool		filled_in = att->attidentity != '\0' || att->atthasdef;

	table_close(rel, NoLock);
	return filled_in;
}

int64
ra_screened_end(const RaWindowJob *job)
{
	int64		span = 0;

	if (!job->screens.checked || (!job->screens.checks_later && job->to <= job->screens.live_from))
		return job->to;
	for (int i = 0; i < job->fs->nentities; i++)
	{
		if (is_followed(&job->fs->entities[i]))
			span = Max(span,
					   job->fs->entities[i].source == NULL ? job->needed.entities[i].span : 0);
	}
	return job->to > PG_INT64_MAX - span ? PG_INT64_MAX : job->to + span;
}

RaScreened *
ra_screened_begin(const RaWindowJob *job, RaFindings *findings)
{
	HASHCTL		ctl = {.keysize = sizeof(UseKey), .entrysize = sizeof(Use),
	.hcxt = CurrentMemoryContext};
	RaScreened *screened;

	if (!job->screens.checked)
		return NULL;
	screened = palloc(sizeof(RaScreened));
	*screened = (RaScreened) {job->fs, &job->screens, findings,
		hash_create("risk_alert uses of windows", MIN_FORGET, &ctl,
					HASH_ELEM | HASH_BLOBS | HASH_CONTEXT),
	MIN_FORGET};
	return screened;
}

void
ra_screened_visit(RaScreened *screened, const RaVisit *visit)
{
	Insert		insert = {
		.transaction = visit->inserter.id, .step = visit->inserter.step,
		.command = visit->inserter.command, .arrival = visit->arrival, .serial = visit->serial,
		.row = visit->key, .last_time = visit->arrival.time
	};

	if (insert.transaction == 0)
		return;
	if ((visit->flags & RA_VISIT_CLUSTERED) != 0)
		ItemPointerSetInvalid(&insert.arrival.place);
	if ((visit->flags & RA_VISIT_REFUSED) != 0)
		add_attempt(screened, visit);
	else if ((visit->flags & RA_VISIT_ENTERS) != 0)
		enter_window(screened, visit, &insert);
	if (visit->lookup >= 0)
		read_window(screened, &screened->fs->lookups[visit->lookup], visit, &insert);
	forget_expired(screened, visit->arrival.time);
}

void
ra_screened_forget(RaScreened *screened)
{
	screened->generation++;
}

/* Check a scored row against the earlier events of a window that it reads */
static void
read_window(RaScreened *screened, const RaLookup *lookup, const RaVisit *visit,
			const Insert *insert)
{
	Use		   *all = find_use(screened, visit, 0);
	const Insert *added = &all->added;
	uint64		opened = visit->inserter.opened;

	/* look for an attempt recorded while the row's transaction was open; that requires another commit in that time */
	if (opened < insert->transaction && all->highest_attempt > opened &&
		all->lowest_attempt < insert->transaction)
		note_doubt(screened, RA_SCREEN_ATTEMPT, visit);
	if (sees_later_events(screened, lookup, visit->arrival.time))
		keep_last(screened, &all->read, insert);

	if (screened->fs->entities[visit->entity].spec.earliest == 0)
	{
		Use		   *own = find_use(screened, visit, insert->transaction);

		keep_last(screened, &own->read, insert);
		added = &own->added;
	}

	/*
	 * Warn if a row of the same transaction may have been inserted after this one.  If their
	 * arrival numbers differ, the backtest follows the screen's order, and only the worker saw both
	 * rows.
	 */
	if (added->transaction == insert->transaction && may_follow(screened, added, insert))
		note_doubt(screened, added->arrival.number == insert->arrival.number ?
				   RA_SCREEN_ORDER : RA_SCREEN_RESCORED, visit);
}

/* Check a row that enters a window against the earlier rows that have read that window */
static void
enter_window(RaScreened *screened, const RaVisit *visit, const Insert *insert)
{
	Use		   *all = find_use(screened, visit, 0);
	Use		   *own;

	/* only the first row matters in a window of the earliest events */
	if (screened->fs->entities[visit->entity].spec.earliest != 0)
	{
		if (all->added.transaction == 0)
			all->added = *insert;
		return;
	}
	if (all->read.arrival.time < visit->arrival.time && may_follow(screened, &all->read, insert))
		note_doubt(screened, RA_SCREEN_LATER, visit);

	own = find_use(screened, visit, insert->transaction);
	if (own->read.last_time == visit->arrival.time && may_follow(screened, &own->read, insert))
		note_doubt(screened, RA_SCREEN_ORDER, visit);
	keep_last(screened, &own->added, insert);
}

/* Check an attempt against the earlier rows that read its window, and remember it */
static void
add_attempt(RaScreened *screened, const RaVisit *visit)
{
	Use		   *all = find_use(screened, visit, 0);
	uint64		position = visit->inserter.id;

	if (all->read.transaction > position)
		note_doubt(screened, RA_SCREEN_LATER, visit);
	all->lowest_attempt = all->highest_attempt == 0 ? position : Min(all->lowest_attempt, position);
	all->highest_attempt = Max(all->highest_attempt, position);
	all->attempt_time = visit->arrival.time;
}

/* Record a cause for a warning, keeping the lowest row number to which it applies */
static void
note_doubt(RaScreened *screened, RaScreenDoubt doubt, const RaVisit *visit)
{
	screened->findings->screened[doubt] = Min(screened->findings->screened[doubt], visit->row);
}

/*
 * Could the screen also have checked a row with this event time against later events of the
 * lookup's window?
 */
static bool
sees_later_events(const RaScreened *screened, const RaLookup *lookup, int64 time)
{
	if (!is_followed(&screened->fs->entities[lookup->entity]))
		return false;
	for (int i = 0; screened->facts->checks_later && i < lookup->nfeatures; i++)
	{
		if (ra_is_cumulative(&screened->fs->features[lookup->features[i]]))
			return true;
	}
	return time >= screened->facts->live_from && time <= screened->facts->live_until;
}

/* Does a screen ever look at the later events of these windows? */
static bool
is_followed(const RaEntity *entity)
{
	return entity->delay == 0 && entity->spec.earliest == 0;
}

/*
 * Could row a have been inserted after row b?  Within a transaction, the subtransactions, the
 * command IDs and the TIDs on one page give the answer, and so does a key from a sequence.  Other
 * integer keys and the order of pages are less reliable, so the answer is no only if at least one
 * of them is available and none suggests yes.
 */
static bool
may_follow(const RaScreened *screened, const Insert *a, const Insert *b)
{
	const ItemPointerData *x = &a->arrival.place;
	const ItemPointerData *y = &b->arrival.place;
	bool		placed = a->arrival.table == b->arrival.table && ItemPointerIsValid(x) &&
		ItemPointerIsValid(y);

	if (a->transaction != b->transaction)
		return a->transaction > b->transaction;
	if (a->step != b->step)
		return a->step > b->step;
	if (a->arrival.time == b->arrival.time && a->command != b->command)
		return a->command > b->command;
	if (placed && ItemPointerGetBlockNumberNoCheck(x) == ItemPointerGetBlockNumberNoCheck(y))
		return x->ip_posid > y->ip_posid;
	if (placed && !screened->facts->has_sequence &&
		ItemPointerGetBlockNumberNoCheck(x) > ItemPointerGetBlockNumberNoCheck(y))
		return true;
	if (screened->facts->has_serial)
		return a->serial > b->serial;
	return !placed && a->row != b->row;
}

/* Keep in *last whichever of the two rows was inserted last, for as long as either row is in the window */
static void
keep_last(const RaScreened *screened, Insert *last, const Insert *insert)
{
	if (may_follow(screened, last, insert))
		last->last_time = insert->last_time;
	else
		*last = *insert;
}

/* Find or create the Use of a visit's window by a transaction, and clear its expired parts */
static Use *
find_use(RaScreened *screened, const RaVisit *visit, uint64 transaction)
{
	UseKey		key = {visit->entity, visit->hash, transaction};
	int64		expired = visit->arrival.time - screened->fs->entities[visit->entity].max_span;
	bool		found;
	Use		   *use = hash_search(screened->uses, &key, HASH_ENTER, &found);

	if (!found)
		*use = (Use) {key, screened->generation};
	use->time = visit->arrival.time;
	if (use->read.last_time <= expired)
		use->read = (Insert) {0};
	if (use->added.last_time <= expired)
		use->added = (Insert) {0};
	if (use->attempt_time <= expired)
		use->highest_attempt = 0;
	return use;
}

static void
forget_expired(RaScreened *screened, int64 time)
{
	HASH_SEQ_STATUS seq;
	Use		   *use;

	if (hash_get_num_entries(screened->uses) <= screened->forget_at)
		return;
	hash_seq_init(&seq, screened->uses);
	while ((use = hash_seq_search(&seq)) != NULL)
	{
		if (use->generation != screened->generation ||
			use->time <= time - screened->fs->entities[use->key.entity].max_span)
			(void) hash_search(screened->uses, &use->key, HASH_REMOVE, NULL);
	}
	screened->forget_at = Max(2 * hash_get_num_entries(screened->uses), MIN_FORGET);
}
