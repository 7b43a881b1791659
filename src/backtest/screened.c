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
 * Rows of overlapping transactions are checked in as_of.c, and changes of lists in timeline.c.
 */
#include "postgres.h"

#include "access/table.h"
#include "catalog/pg_type.h"
#include "utils/hsearch.h"
#include "utils/rel.h"
#include "utils/timestamp.h"

#include "backtest/screened.h"
#include "features/effect.h"

/* Expired entries are removed when there are more than this, and twice as many as last time */
#define MIN_FORGET 1000

/* What tells when a row was inserted.  It is all zero if there is no row. */
typedef struct Insert
{
	uint64		transaction;	/* RaInserter.id */
	uint64		step;
	CommandId	command;
	RaArrival	arrival;		/* its place is invalid if CLUSTER may have moved the row */
	int64		serial;
	uint64		row;			/* RaRow.key */
	int64		last_time;		/* latest event time of the rows that it stands for */
} Insert;

typedef struct UseKey
{
	uint64		entity;			/* index into fs->entities */
	RaEntityHash hash;
	uint64		transaction;	/* 0 for all transactions */
} UseKey;

/* How one transaction, or all of them, have used a window */
typedef struct Use
{
	UseKey		key;
	int64		time;			/* event time of the last use */
	Insert		read;			/* the last inserted row that was scored with the window ... */
	Insert		added;			/* ... and the last one that entered it */

	/* for all transactions: the range of positions of the attempts, and the last one's time */
	uint64		lowest_attempt;
	uint64		highest_attempt;
	int64		attempt_time;
} Use;

struct RaScreened
{
	RaDoubts   *doubts;
	const RaFeatureSet *fs;
	bool		checks_later;	/* a screen has concurrency pending or serial */
	bool		has_serial;		/* the key has an integer column ... */
	bool		has_sequence;	/* ... that the database fills in */
	int64		live_from;		/* a row with an event time in this range may have been ... */
	int64		live_until;		/* ... stamped during its transaction */
	HTAB	   *uses;
	long		forget_at;
};

static bool is_filled_in(Oid relid, AttrNumber attno);
static void read_window(RaScreened *screened, const RaLookup *lookup, RaEntityHash hash,
						const RaRow *row, const Insert *insert, uint64 opened);
static void enter_window(RaScreened *screened, int entity, RaEntityHash hash, const RaRow *row,
						 const Insert *insert);
static bool sees_later_events(const RaScreened *screened, const RaLookup *lookup, int64 time);
static bool is_followed(const RaEntity *entity);
static bool may_follow(const RaScreened *screened, const Insert *a, const Insert *b);
static void keep_last(const RaScreened *screened, Insert *last, const Insert *insert);
static Use *find_use(RaScreened *screened, int entity, RaEntityHash hash, uint64 transaction,
					 int64 time);
static void forget_expired(RaScreened *screened, int64 time);


RaScreened *
ra_screened_begin(RaDoubts *doubts, AttrNumber serial)
{
	const RaFeatureSet *fs = &doubts->history->rs->fs;
	HASHCTL		ctl = {.keysize = sizeof(UseKey), .entrysize = sizeof(Use)};
	int64		margin = fs->time_type == TIMESTAMPOID ? RA_MAX_ZONE_OFFSET : 0;
	RaScreened *screened;

	if (doubts->arrivals == NULL || doubts->arrivals->scorer == RA_SCORER_WORKER ||
		fs->nentities == 0)
		return NULL;
	screened = palloc(sizeof(RaScreened));
	ctl.hcxt = CurrentMemoryContext;
	*screened = (RaScreened) {
		.doubts = doubts, .fs = fs, .checks_later = ra_screen_checks_later(fs->relid),
		.has_serial = serial != 0, .has_sequence = serial != 0 && is_filled_in(fs->relid, serial),
		.live_from = doubts->start.watched_at - margin,
		.live_until = GetCurrentTimestamp() + margin,
		.uses = hash_create("risk_alert uses of windows", MIN_FORGET, &ctl,
							HASH_ELEM | HASH_BLOBS | HASH_CONTEXT),
		.forget_at = MIN_FORGET
	};
	return screened;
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
ra_screened_end(const RaScreened *screened)
{
	int64		to = screened->doubts->history->to;
	int64		span = 0;

	for (int i = 0; i < screened->fs->nentities; i++)
	{
		if (is_followed(&screened->fs->entities[i]))
			span = Max(span, screened->fs->entities[i].max_span);
	}
	if (!screened->checks_later && to <= screened->live_from)
		return to;
	return to > PG_INT64_MAX - span ? PG_INT64_MAX : to + span;
}

void
ra_screened_row(RaScreened *screened, const RaStoredRow *stored, const RaRow *row, int64 serial)
{
	const RaFeatureSet *fs = screened->fs;
	const RaHistory *history = screened->doubts->history;
	bool		scored = row->time >= history->from && row->time < history->to;
	Insert		insert = {
		.transaction = stored->inserter.id, .step = stored->inserter.step,
		.command = stored->inserter.command,
		.arrival = stored->arrival, .serial = serial, .row = row->key, .last_time = row->time
	};

	if (insert.transaction == 0)
		return;
	if (insert.arrival.number < screened->doubts->arrivals->tables[insert.arrival.table].clustered)
		ItemPointerSetInvalid(&insert.arrival.place);

	for (int i = 0; i < fs->nentities; i++)
	{
		RaEntityId	id = ra_own_id(fs, &fs->entities[i], row, false);

		if (id.present)
			enter_window(screened, i, id.hash, row, &insert);
	}
	for (int l = 0; scored && l < fs->nlookups; l++)
	{
		RaEntityId	id = ra_entity_id(fs, &fs->lookups[l].columns, row);

		if (id.present)
			read_window(screened, &fs->lookups[l], id.hash, row, &insert, stored->inserter.opened);
	}
	forget_expired(screened, row->time);
}

/* Check a scored row against the earlier events of a window that it reads */
static void
read_window(RaScreened *screened, const RaLookup *lookup, RaEntityHash hash, const RaRow *row,
			const Insert *insert, uint64 opened)
{
	const RaEntity *entity = &screened->fs->entities[lookup->entity];
	Use		   *all = find_use(screened, lookup->entity, hash, 0, row->time);
	const Insert *added = &all->added;

	/* the positions differ only if something else may have committed during the transaction */
	if (opened < insert->transaction && all->highest_attempt > opened &&
		all->lowest_attempt < insert->transaction)
		ra_doubts_screened(screened->doubts, RA_SCREEN_ATTEMPT, row);
	if (sees_later_events(screened, lookup, row->time))
		keep_last(screened, &all->read, insert);

	if (entity->spec.earliest == 0)
	{
		Use		   *own = find_use(screened, lookup->entity, hash, insert->transaction, row->time);

		keep_last(screened, &own->read, insert);
		added = &own->added;
	}

	/* if the arrival numbers differ, the backtest has the screen's order, unlike the worker */
	if (added->transaction == insert->transaction && may_follow(screened, added, insert))
		ra_doubts_screened(screened->doubts, added->arrival.number == insert->arrival.number ?
						   RA_SCREEN_ORDER : RA_SCREEN_RESCORED, row);
}

/* Check a row against the earlier rows that read a window which it enters */
static void
enter_window(RaScreened *screened, int entity, RaEntityHash hash, const RaRow *row,
			 const Insert *insert)
{
	Use		   *all = find_use(screened, entity, hash, 0, row->time);
	Use		   *own;

	/* only the first row matters in a window of the earliest events */
	if (screened->fs->entities[entity].spec.earliest != 0)
	{
		if (all->added.transaction == 0)
			all->added = *insert;
		return;
	}
	if (all->read.arrival.time < row->time && may_follow(screened, &all->read, insert))
		ra_doubts_screened(screened->doubts, RA_SCREEN_LATER, NULL);

	own = find_use(screened, entity, hash, insert->transaction, row->time);
	if (own->read.last_time == row->time && may_follow(screened, &own->read, insert))
		ra_doubts_screened(screened->doubts, RA_SCREEN_ORDER, row);
	keep_last(screened, &own->added, insert);
}

void
ra_screened_attempt(RaScreened *screened, const RaRow *row, uint64 position)
{
	const RaFeatureSet *fs = screened->fs;

	for (int i = 0; i < fs->nentities; i++)
	{
		RaEntityId	id = ra_own_id(fs, &fs->entities[i], row, true);
		Use		   *all;

		if (!id.present)
			continue;
		all = find_use(screened, i, id.hash, 0, row->time);
		if (all->read.transaction > position)
			ra_doubts_screened(screened->doubts, RA_SCREEN_LATER, NULL);
		all->lowest_attempt = all->highest_attempt == 0 ? position :
			Min(all->lowest_attempt, position);
		all->highest_attempt = Max(all->highest_attempt, position);
		all->attempt_time = row->time;
	}
	forget_expired(screened, row->time);
}

/* May the screen have scored a row with this event time as of the window's later events too? */
static bool
sees_later_events(const RaScreened *screened, const RaLookup *lookup, int64 time)
{
	if (!is_followed(&screened->fs->entities[lookup->entity]))
		return false;
	for (int i = 0; screened->checks_later && i < lookup->nfeatures; i++)
	{
		if (ra_is_limit(&screened->fs->features[lookup->features[i]]))
			return true;
	}
	return time >= screened->live_from && time <= screened->live_until;
}

/* Does a screen ever look at the later events of these windows? */
static bool
is_followed(const RaEntity *entity)
{
	return entity->delay == 0 && entity->spec.earliest == 0;
}

/*
 * May row a have been inserted after row b?  Within a transaction, savepoints and the places on one
 * page give the answer, and so does a key from a sequence.  Other integer keys and the order of
 * pages are less reliable: the answer is no if at least one is available, and none says yes.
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
	if (placed && !screened->has_sequence &&
		ItemPointerGetBlockNumberNoCheck(x) > ItemPointerGetBlockNumberNoCheck(y))
		return true;
	if (screened->has_serial)
		return a->serial > b->serial;
	return !placed && a->row != b->row;
}

/* Keep the one of two rows that was inserted last, for as long as either is in the window */
static void
keep_last(const RaScreened *screened, Insert *last, const Insert *insert)
{
	if (may_follow(screened, last, insert))
		last->last_time = insert->last_time;
	else
		*last = *insert;
}

/* Find or create an entry, and clear what has left the window at "time" */
static Use *
find_use(RaScreened *screened, int entity, RaEntityHash hash, uint64 transaction, int64 time)
{
	UseKey		key = {entity, hash, transaction};
	int64		expired = time - screened->fs->entities[entity].max_span;
	bool		found;
	Use		   *use = hash_search(screened->uses, &key, HASH_ENTER, &found);

	if (!found)
		*use = (Use) {.key = key};
	use->time = time;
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
		if (use->time <= time - screened->fs->entities[use->key.entity].max_span)
			(void) hash_search(screened->uses, &use->key, HASH_REMOVE, NULL);
	}
	screened->forget_at = Max(2 * hash_get_num_entries(screened->uses), MIN_FORGET);
}
