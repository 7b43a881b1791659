/*
 * alert.c
 *	  Raising alerts, exactly once per event.
 *
 * While events are scored, alerts are drafted in memory.  Afterwards those of a batch are
 * written together:
 *	 1. one query finds out which events have had their alert already, and which open
 *		alerts take the others in;
 *	 2. here in memory, events are folded into these, or into those that the batch is about
 *		to raise, in the order in which they arrived;
 *	 3. alerts are changed, new ones are inserted, and it is noted which event is in which.
 * Constraints, defaults, triggers and rewrite rules that somebody has added to the tables do what
 * they should.
 *
 * risk_alert.alert_event has one row per event that led to an alert, written in the transaction
 * that also moves the queue position: an event that is seen again finds its row there.  It is
 * the same event if key and event time are the same: keys may begin anew.  Rules that wait give the
 * event one more row for each length of wait.
 *
 * A screened row is scored more than once: by the screen, by the worker, and when it is updated.  So
 * is a row of a stream with "rescore".  A stricter decision, or a higher score with the same one,
 * then revises the event's alert, or raises a new one if that alert is resolved.  So does a further
 * rule with the same decision and score, since scores end at 100.  For "rescore", a new alert
 * requires a stricter decision.  rescan() can score an event with only some of the rules, so there
 * any further rule counts, and the event keeps its earlier ones.
 *
 * An event with hits (hits.c) joins only an alert that has all of them, so an alert's hits never
 * change while an analyst reads them.  If an event is scored again and has a hit that it has not
 * had before, it leaves its alert, and is treated like a new event.  So does a payment that takes
 * a second entity over a limit, because a referenced row has changed.
 *
 * The worker must not wait for an analyst who keeps an alert locked: such an alert is passed
 * over (SKIP LOCKED), and the event raises one of its own.
 *
 * Keys, entities and times come from the user's rows, whoever filled these in: no value that a
 * table can hold may keep an alert from being written.  Indexes take only short values, so
 * keys are told apart by ra_event_id() and entities are found by a hash.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/table.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_type.h"
#include "commands/sequence.h"
#include "common/hashfn.h"
#include "common/int.h"
#include "executor/spi.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/fmgroids.h"
#include "utils/fmgrprotos.h"
#include "utils/hsearch.h"
#include "utils/jsonb.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"
#include "utils/uuid.h"

#include "alerts/amount.h"
#include "alerts/draft.h"
#include "alerts/insert.h"
#include "alerts/rows.h"
#include "alerts/snooze.h"
#include "alerts/spelling.h"
#include "alerts/stopped.h"
#include "base/compat.h"
#include "base/extension.h"

/* keys up to this many bytes are their own event_id; digests are longer */
#define EVENT_ID_MAX_PLAIN 63

/* Drafts are written when they take so many bytes, and at the end of the batch */
#define DRAFTS_MAX_BYTES ((Size) 16 * 1024 * 1024)

/* More events are looked up by a statement */
#define FEW_DRAFTS 8

typedef RaAlertDraft Draft;
typedef RaAlertTarget Target;

/* What a batch's drafts are found by: an event, or an alert that is raised */
typedef struct DraftKey
{
	uint64		hash;			/* of event_id, or of entity and lead rule */
	TimestampTz time;			/* of an event; 0: it is an alert */
	int64		stream_id;
} DraftKey;

typedef struct DraftEntry
{
	DraftKey	key;
	Draft	   *latest;
} DraftEntry;

PG_FUNCTION_INFO_V1(ra_event_id_fn);
PG_FUNCTION_INFO_V1(ra_alert_fits_fn);

static MemoryContext drafts_cxt = NULL;
static Draft **drafts;
static int	ndrafts;
static int	ndrafts_alloc;
static List *postponed;			/* drafts that are written after the others */

static int	write_drafts(bool search, bool notify);
static void drop_duplicates(void);
static bool is_worse(const Draft *draft, const Draft *other);
static bool look_up_directly(bool may_fold);
static Relation open_index(const char *name, int nkeys);
static void index_key(ScanKey key, Relation index, int n, StrategyNumber strategy,
					  RegProcedure function, Datum value);
static bool finds(Relation table, Relation index, Snapshot snapshot, ScanKey keys, int nkeys,
				  Draft *folding);
static bool take_open_alert(Draft *draft, Relation alerts, Snapshot snapshot, TupleTableSlot *slot);
static Datum column_of(HeapTuple tuple, TupleDesc desc, const char *name);
static void look_up_pairs(void);
static void look_up_entities(void);
static void look_up(void);
static void take_back_revised(void);
static void read_open_alert(Draft *draft, HeapTuple tuple, TupleDesc desc);
static void choose_targets(HTAB *targets);
static Draft *raised_for(const Draft *draft, DraftEntry *entry);
static void add_event(Target *target, const Draft *draft);
static int	number_of(Datum name, const char *const *names);
static void insert_alerts(void);
static void insert_events(void);
static Datum replica_id(const Draft *draft);
static Datum event_id(Datum key);
static TimestampTz moved(TimestampTz time, const Interval *by, int sign);
static uint64 text_hash(Datum text);

static inline int
rank_of(const Draft *draft)
{
	return ra_rank(draft->level.decision, draft->level.score);
}

void
ra_alert_begin(void)
{
	if (drafts_cxt == NULL)
		drafts_cxt = AllocSetContextCreate(TopMemoryContext, "risk_alert drafts",
										   ALLOCSET_DEFAULT_SIZES);
	else
		MemoryContextReset(drafts_cxt);
	drafts = NULL;
	ndrafts = ndrafts_alloc = 0;
	postponed = NIL;
}

MemoryContext
ra_alert_context(void)
{
	return drafts_cxt;
}

Draft *
ra_alert_draft(MemoryContext cxt, RaRuleSet *rs, RaStreamCounters *counters, const RaRow *row,
			   const RaScore *score, bool plain)
{
	RaRule	   *lead = score->lead >= 0 ? &rs->rules[score->lead] : NULL;
	const RaColumns *columns;
	char	   *entity = ra_score_entity(rs, score, row, &columns);
	int64		entity_hash = entity != NULL ? ra_entity_hash(&rs->fs, columns, row) : 0;
	RaHits		hits = ra_hits(rs, score, RA_MAX_HITS);
	bool		snoozed = ra_snoozed(rs, score, row, entity != NULL ? columns : NULL, plain,
									 hits.pairs);
	Datum		amount = ra_amount(rs, row);
	char	   *key = ra_key_text(&rs->fs, row);
	Datum		reasons = JsonbPGetDatum(ra_score_reasons(rs, score, plain));
	Datum		features = JsonbPGetDatum(ra_score_features(rs, plain || score->partial));
	Datum	   *names = palloc(score->nfired * sizeof(Datum));
	ArrayType  *rules;
	MemoryContext old;
	Draft	   *draft;

	for (int i = 0; i < score->nfired; i++)
		names[i] = CStringGetTextDatum(rs->rules[score->fired[i]].expr.name);
	rules = construct_array(names, score->nfired, TEXTOID, -1, false, TYPALIGN_INT);

	old = MemoryContextSwitchTo(cxt);
	draft = palloc0(sizeof(Draft));
	draft->counters = counters;
	draft->stream_id = rs->fs.stream_id;
	draft->stream = pstrdup(rs->fs.name);
	draft->version = rs->fs.version;
	draft->epoch = rs->epoch;
	draft->time = row->time;
	draft->wait = score->wait;
	draft->fold_after = moved(row->time, &rs->suppress, -1);
	draft->fold_before = moved(row->time, &rs->suppress, 1);
	draft->level = (RaAlertLevel) {score->score, score->decision, score->severity};
	draft->key = CStringGetTextDatum(key);
	draft->id = event_id(draft->key);
	draft->entity = entity ? CStringGetTextDatum(entity) : (Datum) 0;
	draft->entity_hash = entity_hash;
	draft->amount = amount != (Datum) 0 ? datumCopy(amount, false, -1) : amount;
	draft->sample = lead == NULL;
	if (draft->sample)
		draft->fold_after = draft->fold_before = row->time; /* each is judged on its own */
	draft->snoozed = snoozed;
	draft->lead_rule = CStringGetTextDatum(lead != NULL ? lead->expr.name : "audit_sample");
	draft->rules = datumCopy(PointerGetDatum(rules), false, -1);
	draft->reasons = datumCopy(reasons, false, -1);
	draft->features = datumCopy(features, false, -1);
	if (hits.pairs != (Datum) 0)
		draft->hits = (RaHits) {
			datumCopy(hits.lines, false, -1), datumCopy(hits.pairs, false, -1), hits.alone
		};
	MemoryContextSwitchTo(old);
	return draft;
}

void
ra_alert_add(Draft *draft)
{
	MemoryContext old;

	if (draft->snoozed)
	{
		draft->counters->snoozed++;
		return;
	}
	old = MemoryContextSwitchTo(drafts_cxt);
	if (ndrafts == ndrafts_alloc)
	{
		ndrafts_alloc = Max(ndrafts_alloc * 2, 16);
		drafts = drafts ? repalloc(drafts, ndrafts_alloc * sizeof(Draft *))
			: palloc(ndrafts_alloc * sizeof(Draft *));
	}
	drafts[ndrafts++] = draft;
	MemoryContextSwitchTo(old);
}

bool
ra_alert_many(void)
{
	return MemoryContextMemAllocated(drafts_cxt, false) > DRAFTS_MAX_BYTES;
}

void
ra_alert_may_revise(Draft *draft)
{
	draft->revises = !draft->sample;
}

void
ra_alert_may_escalate(Draft *draft)
{
	ra_alert_may_revise(draft);
	draft->stays = true;
}

void
ra_alert_may_add_rules(Draft *draft)
{
	ra_alert_may_escalate(draft);
	draft->partial = true;
}

void
ra_alert_follow_entity(Draft *draft)
{
	draft->follows = true;
}

void
ra_alert_identify(Draft *draft, const RaRuleSet *rs, const RaRow *row)
{
	char	   *key = ra_key_text(&rs->fs, row);
	MemoryContext old = MemoryContextSwitchTo(GetMemoryChunkContext(draft));

	draft->key = CStringGetTextDatum(key);
	draft->id = event_id(draft->key);
	draft->time = row->time;
	draft->fold_after = moved(row->time, &rs->suppress, -1);
	draft->fold_before = moved(row->time, &rs->suppress, 1);
	MemoryContextSwitchTo(old);
}

int
ra_alert_write(bool notify)
{
	int			written;

	ra_alerts_respell(drafts, ndrafts);
	written = ndrafts > 0 ? write_drafts(!look_up_directly(true), notify) : 0;
	while (postponed != NIL)
	{
		for (ndrafts = 0; ndrafts < list_length(postponed); ndrafts++)
			drafts[ndrafts] = list_nth(postponed, ndrafts);
		postponed = NIL;
		written += write_drafts(true, notify);
	}
	return written;
}

bool
ra_alert_write_if_new(void)
{
	ra_alerts_respell(drafts, ndrafts);
	return look_up_directly(false) && write_drafts(false, false) > 0;
}

/* Write the drafts.  "search" says that their events or open alerts for them may exist. */
static int
write_drafts(bool search, bool notify)
{
	MemoryContext old;
	HASHCTL		ctl;
	HTAB	   *targets;
	int			written = 0;

	old = MemoryContextSwitchTo(drafts_cxt);
	memset(&ctl, 0, sizeof(ctl));
	ctl.keysize = sizeof(int64);
	ctl.entrysize = sizeof(Target);
	ctl.hcxt = drafts_cxt;
	targets = hash_create("risk_alert alerts of a batch", ndrafts, &ctl,
						  HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);

	drop_duplicates();
	SPI_connect();
	if (search)
	{
		look_up_pairs();
		look_up_entities();
		look_up();
		take_back_revised();
	}
	choose_targets(targets);
	ra_alerts_change(drafts, ndrafts);
	insert_alerts();
	insert_events();
	SPI_finish();

	for (int i = 0; i < ndrafts; i++)
	{
		Draft	   *draft = drafts[i];

		if (draft->known)
			draft->counters->repeated++;
		else if (draft->raises && !draft->sample)
		{
			draft->counters->alerts++;
		}
		else if (!draft->sample && !draft->counted)
			draft->counters->folded++;
		written += !draft->known;
		if (notify && !draft->known && !draft->sample &&
			(draft->raises || draft->target->escalates == draft))
			ra_alert_notify(ra_alert_notification(draft));
	}
	MemoryContextSwitchTo(old);
	return written;
}

/*
 * Keep one draft per event: the first, unless a later one revises it.  A row may also have been
 * deleted and inserted again as it was.  A later draft with other hits is postponed.
 */
static void
drop_duplicates(void)
{
	HASHCTL		ctl = {.keysize = sizeof(DraftKey), .entrysize = sizeof(DraftEntry),
					   .hcxt = drafts_cxt};
	HTAB	   *events;
	int			n = ndrafts;

	if (ndrafts == 1)
		return;
	events = hash_create("risk_alert events of a batch", ndrafts, &ctl,
						 HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	ndrafts = 0;
	for (int i = 0; i < n; i++)
	{
		Draft	   *draft = drafts[i];
		DraftKey	key = {text_hash(draft->id) + draft->wait, draft->time, draft->stream_id};
		bool		found;
		DraftEntry *entry = hash_search(events, &key, HASH_ENTER, &found);

		if (found && (draft->new_pair ||
					  !ra_pairs_within(draft->hits.pairs, entry->latest->hits.pairs) ||
					  !ra_pairs_within(entry->latest->hits.pairs, draft->hits.pairs)))
		{
			postponed = lappend(postponed, draft);
			continue;
		}
		drafts[ndrafts++] = draft;
		if (found && !(draft->revises && is_worse(draft, entry->latest)))
		{
			draft->known = true;
			draft->revises = false;
			continue;
		}
		if (found)
		{
			entry->latest->known = true;
			entry->latest->revises = false;
		}
		entry->latest = draft;
	}
}

/* Is the draft's result worse than the other's?  take_back_revised() has the same test in SQL. */
static bool
is_worse(const Draft *draft, const Draft *other)
{
	if (rank_of(draft) != rank_of(other))
		return rank_of(draft) > rank_of(other);
	return !DatumGetBool(OidFunctionCall2Coll(F_ARRAYCONTAINED, C_COLLATION_OID, draft->rules,
											  other->rules));
}

/*
 * Settle the usual cases with two index look-ups, which take less time than the statement in
 * look_up() takes to start: the events are new and no open alert takes them in, or, with may_fold,
 * a single event joins its entity's latest alert.  Returns false if the statement is needed.
 *
 * A scan with SnapshotSelf takes no predicate locks.  It can miss an alert that is being updated,
 * which costs a second alert.
 */
static bool
look_up_directly(bool may_fold)
{
	Relation	events;
	Relation	alerts;
	Relation	by_id;
	Relation	by_entity;
	Snapshot	snapshot;
	bool		found;

	if (ndrafts > FEW_DRAFTS)
		return false;
	events = table_open(ra_extension_relid("alert_event"), AccessShareLock);
	alerts = table_open(ra_extension_relid("alert"), RowShareLock);
	by_id = open_index("alert_event_pkey", 4);
	by_entity = open_index("alert_fold", 4);
	snapshot = IsolationIsSerializable() ? SnapshotSelf : RegisterSnapshot(GetLatestSnapshot());
	found = by_id == NULL || by_entity == NULL;

	for (int i = 0; i < ndrafts && !found; i++)
	{
		Draft	   *draft = drafts[i];
		Datum		stream_id = Int32GetDatum(draft->stream_id);
		ScanKeyData keys[5];

		index_key(&keys[0], by_id, 1, BTEqualStrategyNumber, F_INT4EQ, stream_id);
		index_key(&keys[1], by_id, 2, BTEqualStrategyNumber, F_TEXTEQ, draft->id);
		index_key(&keys[2], by_id, 3, BTEqualStrategyNumber, F_TIMESTAMPTZ_EQ,
				  TimestampTzGetDatum(draft->time));
		found = finds(events, by_id, snapshot, keys, 3, NULL);
		if (found || draft->entity == (Datum) 0)
			continue;

		index_key(&keys[0], by_entity, 1, BTEqualStrategyNumber, F_INT4EQ, stream_id);
		index_key(&keys[1], by_entity, 2, BTEqualStrategyNumber, F_INT8EQ,
				  DirectFunctionCall2Coll(hashtextextended, DEFAULT_COLLATION_OID, draft->entity,
										  Int64GetDatum(0)));
		index_key(&keys[2], by_entity, 3, BTEqualStrategyNumber, F_TEXTEQ, draft->lead_rule);
		index_key(&keys[3], by_entity, 4, BTGreaterStrategyNumber, F_TIMESTAMPTZ_GT,
				  TimestampTzGetDatum(draft->fold_after));
		index_key(&keys[4], by_entity, 4, BTLessStrategyNumber, F_TIMESTAMPTZ_LT,
				  TimestampTzGetDatum(draft->fold_before));
		found = finds(alerts, by_entity, snapshot, keys, 5,
					  may_fold && ndrafts == 1 && draft->hits.pairs == (Datum) 0 ? draft : NULL);
	}

	if (snapshot != SnapshotSelf)
		UnregisterSnapshot(snapshot);
	if (by_entity != NULL)
		index_close(by_entity, NoLock);
	if (by_id != NULL)
		index_close(by_id, NoLock);
	table_close(alerts, NoLock);
	table_close(events, NoLock);
	return !found;
}

/*
 * An index of ours, whose table is locked.  NULL if somebody has dropped it, or is making it anew,
 * perhaps of other columns.
 */
static Relation
open_index(const char *name, int nkeys)
{
	Oid			relid = ra_extension_relid(name);
	Relation	index = OidIsValid(relid) ? index_open(relid, AccessShareLock) : NULL;

	if (index != NULL && (!index->rd_index->indisvalid || index->rd_index->indnkeyatts != nkeys))
	{
		index_close(index, NoLock);
		index = NULL;
	}
	return index;
}

static void
index_key(ScanKey key, Relation index, int n, StrategyNumber strategy, RegProcedure function,
		  Datum value)
{
	ScanKeyEntryInitialize(key, 0, n, strategy, InvalidOid, index->rd_indcollation[n - 1], function,
						   value);
}

/* Does the index have such a row?  Returns false too if the draft "folding" joins the last one. */
static bool
finds(Relation table, Relation index, Snapshot snapshot, ScanKey keys, int nkeys, Draft *folding)
{
	TupleTableSlot *slot = table_slot_create(table, NULL);
	IndexScanDesc scan = ra_index_beginscan(table, index, snapshot, nkeys, 0);
	bool		found;

	index_rescan(scan, keys, nkeys, NULL, 0);
	found = index_getnext_slot(scan, BackwardScanDirection, slot) &&
		!(folding != NULL && take_open_alert(folding, table, snapshot, slot));
	index_endscan(scan);
	ExecDropSingleTupleTableSlot(slot);
	return found;
}

/*
 * Lock the alert in the slot, and note it in the draft as look_up() would.  Returns false if it is
 * of another entity, or if somebody has locked or changed it.
 */
static bool
take_open_alert(Draft *draft, Relation alerts, Snapshot snapshot, TupleTableSlot *slot)
{
	MemoryContext old = MemoryContextSwitchTo(drafts_cxt);
	HeapTuple	row = ExecCopySlotHeapTuple(slot);
	TupleDesc	desc = RelationGetDescr(alerts);
	TM_FailureData failure;

	MemoryContextSwitchTo(old);
	if (!datum_image_eq(column_of(row, desc, "entity"), draft->entity, false, -1) ||
		table_tuple_lock(alerts, &row->t_self, snapshot, slot, GetCurrentCommandId(true),
						 LockTupleNoKeyExclusive, LockWaitSkip, 0, &failure) != TM_Ok)
		return false;
	read_open_alert(draft, row, desc);
	draft->open_row = row;
	draft->open_count = (RaAlertCount) {
		DatumGetInt64(column_of(row, desc, "events")), column_of(row, desc, "amount"),
		DatumGetTimestampTz(column_of(row, desc, "last_event_time"))
	};
	return true;
}

/* Return the value of a column, or 0 if it is NULL */
static Datum
column_of(HeapTuple tuple, TupleDesc desc, const char *name)
{
	bool		isnull;
	Datum		value = SPI_getbinval(tuple, desc, SPI_fnumber(desc, name), &isnull);

	return isnull ? (Datum) 0 : value;
}

/*
 * Find the events that have a hit which they have not had before.  Each review by rescan() has
 * another wait.  So if every accusing rule has a hit, the hits of all waits count as known.
 */
static void
look_up_pairs(void)
{
	static SPIPlanPtr plan = NULL;
	static TupleDesc columns = NULL;
	RaRows		rows;

	ra_rows_begin(&rows, &columns, ndrafts, 7,
				  (Oid[]) {INT4OID, INT4OID, TEXTOID, TIMESTAMPTZOID, INT8OID, TEXTARRAYOID,
				  TEXTARRAYOID});
	for (int i = 0; i < ndrafts; i++)
	{
		const Draft *draft = drafts[i];

		if (!draft->known && draft->hits.pairs != (Datum) 0)
			ra_rows_add(&rows, (Datum[]) {Int32GetDatum(i), Int32GetDatum(draft->stream_id),
						draft->id, TimestampTzGetDatum(draft->time), Int64GetDatum(draft->wait),
						draft->hits.pairs, draft->hits.alone ? draft->rules : (Datum) 0});
	}
	if (rows.n == 0)
		return;
	ra_rows_by_index(&rows, &plan, "SELECT d.n, e.* FROM unnest($1) AS d (n int, stream_id int,"
					 " event_id text, event_time timestamptz, wait bigint, pairs text[],"
					 " rules text[]), LATERAL (SELECT count(*) FILTER (WHERE e.wait <> d.wait"
					 " AND NOT " RA_IS_REFUSED_SQL("LEAST(e.wait, d.wait)")
					 " AND d.pairs <@ e.pairs AND d.rules <@ e.rules) > 0, count(*) FILTER"
					 " (WHERE e.wait = d.wait AND (d.pairs <@ e.pairs) IS NOT TRUE) > 0"
					 " FROM risk_alert.alert_event e WHERE e.stream_id = d.stream_id"
					 " AND e.event_id = d.event_id AND e.event_time = d.event_time) e",
					 SPI_OK_SELECT);
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		Datum		values[3];
		bool		nulls[3];
		Draft	   *draft;

		heap_deform_tuple(SPI_tuptable->vals[i], SPI_tuptable->tupdesc, values, nulls);
		draft = drafts[DatumGetInt32(values[0])];
		draft->known = !draft->new_pair && DatumGetBool(values[1]);
		draft->new_pair |= !draft->known && DatumGetBool(values[2]);
	}
}

/* Let the events that follow their entity leave an alert that is about a former one */
static void
look_up_entities(void)
{
	static SPIPlanPtr plan = NULL;
	static TupleDesc columns = NULL;
	RaRows		rows;

	ra_rows_begin(&rows, &columns, ndrafts, 7,
				  (Oid[]) {INT4OID, INT4OID, TEXTOID, TIMESTAMPTZOID, TEXTOID, TEXTOID, INT8OID});
	for (int i = 0; i < ndrafts; i++)
	{
		const Draft *draft = drafts[i];

		if (!draft->known && draft->follows)
			ra_rows_add(&rows, (Datum[]) {Int32GetDatum(i), Int32GetDatum(draft->stream_id),
						draft->id, TimestampTzGetDatum(draft->time), draft->lead_rule,
						draft->entity, Int64GetDatum(draft->entity_hash)});
	}
	if (rows.n == 0)
		return;
	ra_rows_by_index(&rows, &plan, "SELECT d.n FROM unnest($1) AS d (n int, stream_id int,"
					 " event_id text, event_time timestamptz, lead_rule text, entity text,"
					 " hash bigint) JOIN risk_alert.alert_event e"
					 " USING (stream_id, event_id, event_time)"
					 " JOIN risk_alert.alert a USING (alert_id, lead_rule) WHERE e.wait = 0"
					 " AND a.entity <> d.entity AND (a.entity_hash = d.hash) IS NOT TRUE",
					 SPI_OK_SELECT);
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		bool		isnull;
		Datum		n = SPI_getbinval(SPI_tuptable->vals[i], SPI_tuptable->tupdesc, 1, &isnull);

		drafts[DatumGetInt32(n)]->new_pair = true;
	}
}

/* Which events are known, and which open alerts take the others in?  These are locked. */
static void
look_up(void)
{
	static SPIPlanPtr plan = NULL;
	static TupleDesc columns = NULL;
	RaRows		rows;

	ra_rows_begin(&rows, &columns, ndrafts, 11,
				  (Oid[]) {INT4OID, INT4OID, TEXTOID, TIMESTAMPTZOID, TEXTOID,
				  TEXTOID, TIMESTAMPTZOID, TIMESTAMPTZOID, INT8OID, TEXTARRAYOID, BOOLOID});
	for (int i = 0; i < ndrafts; i++)
	{
		if (drafts[i]->known)
			continue;
		ra_rows_add(&rows, (Datum[]) {Int32GetDatum(i),
					Int32GetDatum(drafts[i]->stream_id),
					drafts[i]->id,
					TimestampTzGetDatum(drafts[i]->time),
					drafts[i]->entity,
					drafts[i]->lead_rule,
					TimestampTzGetDatum(drafts[i]->fold_after),
					TimestampTzGetDatum(drafts[i]->fold_before),
					Int64GetDatum(drafts[i]->wait),
					drafts[i]->hits.pairs,
					BoolGetDatum(drafts[i]->new_pair)});
	}

	ra_rows_by_index(&rows, &plan, "SELECT d.n, a.alert_id, a.event_time, a.score, a.decision,"
					" a.severity, a.status"
					" FROM unnest($1) AS d (n int, stream_id int, event_id text, event_time timestamptz,"
					" entity text, lead_rule text, fold_after timestamptz, fold_before timestamptz,"
					" wait bigint, pairs text[], new_pair bool)"
					" LEFT JOIN LATERAL (SELECT true AS known FROM risk_alert.alert_event e"
					" WHERE e.stream_id = d.stream_id AND e.event_id = d.event_id"
					" AND e.event_time = d.event_time AND e.wait = d.wait AND NOT d.new_pair"
					" LIMIT 1) k ON true"
					" LEFT JOIN LATERAL (SELECT a.alert_id, a.event_time, a.score, a.decision,"
					" a.severity, a.status FROM risk_alert.alert a"
					" WHERE k.known IS NULL AND a.stream_id = d.stream_id"
					" AND hashtextextended(a.entity, 0) = hashtextextended(d.entity, 0)"
					" AND a.entity = d.entity AND a.lead_rule = d.lead_rule AND a.status <> 'resolved'"
					" AND a.event_time > d.fold_after AND a.event_time < d.fold_before"
					" AND (d.pairs IS NULL OR d.pairs <@ a.pairs)"
					" ORDER BY a.event_time DESC LIMIT 1 FOR NO KEY UPDATE SKIP LOCKED) a ON true"
					" WHERE k.known OR a.alert_id IS NOT NULL",
					SPI_OK_SELECT);
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		HeapTuple	tuple = SPI_tuptable->vals[i];
		TupleDesc	desc = SPI_tuptable->tupdesc;
		bool		isnull;
		Draft	   *draft = drafts[DatumGetInt32(SPI_getbinval(tuple, desc, 1, &isnull))];

		(void) SPI_getbinval(tuple, desc, 2, &draft->known);
		if (!draft->known)
			read_open_alert(draft, tuple, desc);
	}
}

/*
 * Delete the rows of alert_event that drafts revise, so that these events are written again.  An
 * event stays with its alert, which is locked, unless that is resolved or an audit sample, or the
 * event has a new pair.
 */
static void
take_back_revised(void)
{
	static SPIPlanPtr plan = NULL;
	static TupleDesc columns = NULL;
	static TupleDesc left_columns = NULL;
	RaRows		rows;
	RaRows		left;

	ra_rows_begin(&rows, &columns, ndrafts, 12,
				  (Oid[]) {INT4OID, INT4OID, TEXTOID, TIMESTAMPTZOID, INT4OID, BOOLOID,
				  TEXTARRAYOID, BOOLOID, BOOLOID, INT8OID, TEXTARRAYOID, BOOLOID});
	for (int i = 0; i < ndrafts; i++)
	{
		if ((drafts[i]->known && drafts[i]->revises) || drafts[i]->new_pair)
			ra_rows_add(&rows, (Datum[]) {Int32GetDatum(i),
						Int32GetDatum(drafts[i]->stream_id),
						drafts[i]->id,
						TimestampTzGetDatum(drafts[i]->time),
						Int32GetDatum(drafts[i]->level.score),
						BoolGetDatum(drafts[i]->level.decision == RA_DENY),
						drafts[i]->rules,
						BoolGetDatum(drafts[i]->stays),
						BoolGetDatum(drafts[i]->partial),
						Int64GetDatum(drafts[i]->wait),
						drafts[i]->hits.pairs,
						BoolGetDatum(drafts[i]->new_pair)});
	}
	if (rows.n == 0)
		return;

	ra_rows_begin(&left, &left_columns, ndrafts, 2, (Oid[]) {INT8OID, NUMERICOID});
	ra_rows_by_index(&rows, &plan, "WITH gone AS (DELETE FROM risk_alert.alert_event e"
					 " USING unnest($1) AS d (n int, stream_id int, event_id text,"
					 " event_time timestamptz, score int, denied bool, rules text[], stays bool,"
					 " partial bool, wait bigint, pairs text[], new_pair bool)"
					 " WHERE e.stream_id = d.stream_id AND e.event_id = d.event_id"
					 " AND e.event_time = d.event_time AND e.wait = d.wait"
					 " AND (d.new_pair OR d.partial AND NOT d.rules <@ e.rules"
					 " OR (COALESCE(e.decision = 'deny', d.denied), e.decision IS DISTINCT FROM"
					 " 'approve', e.score, d.rules <@ e.rules) < (d.denied, true, d.score, true)"
					 " AND (NOT d.stays OR e.decision = 'approve'"
					 " OR (d.denied AND e.decision = 'review')"
					 " OR EXISTS (SELECT FROM risk_alert.alert a WHERE a.alert_id = e.alert_id"
					 " AND a.status <> 'resolved' FOR NO KEY UPDATE SKIP LOCKED)))"
					 " RETURNING d.n, e.alert_id, d.rules, e.rules AS former, e.amount, e.score,"
					 " e.decision, d.new_pair, e.pairs, d.pairs AS more, e.reasons)"
					 " SELECT g.n, a.*, g.alert_id, g.amount, g.former || ARRAY(SELECT r"
					 " FROM unnest(g.rules) r WHERE r <> ALL (g.former)), g.score,"
					 " g.decision = 'deny', CASE WHEN g.pairs IS NOT NULL"
					 " THEN ARRAY(SELECT DISTINCT unnest(g.pairs || g.more)) END,"
					 " (SELECT jsonb_agg(r) FROM jsonb_array_elements(g.reasons) r"
					 " WHERE r ->> 'rule' <> ALL (g.rules))"
					 " FROM gone g LEFT JOIN LATERAL (SELECT a.alert_id,"
					 " a.event_time, a.score, a.decision, a.severity, a.status,"
					 " (a.rules <@ g.rules OR a.rules = g.former) AND NOT g.rules <@ a.rules"
					 " FROM risk_alert.alert a WHERE a.alert_id = g.alert_id"
					 " AND a.status <> 'resolved' AND a.decision <> 'approve' AND NOT g.new_pair"
					 " FOR NO KEY UPDATE SKIP LOCKED) a ON true",
					 SPI_OK_SELECT);
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		HeapTuple	tuple = SPI_tuptable->vals[i];
		TupleDesc	desc = SPI_tuptable->tupdesc;
		bool		isnull;
		Draft	   *draft = drafts[DatumGetInt32(SPI_getbinval(tuple, desc, 1, &isnull))];
		Datum		amount = SPI_getbinval(tuple, desc, 10, &isnull);

		if (isnull)
			amount = (Datum) 0;
		if (draft->partial)
		{
			draft->all_rules = SPI_getbinval(tuple, desc, 11, &isnull);
			draft->former_score = DatumGetInt32(SPI_getbinval(tuple, desc, 12, &isnull));
			draft->was_denied = DatumGetBool(SPI_getbinval(tuple, desc, 13, &isnull)) && !isnull;
			draft->former_reasons = SPI_getbinval(tuple, desc, 15, &isnull);
			if (isnull)
				draft->former_reasons = (Datum) 0;
		}
		draft->all_pairs = SPI_getbinval(tuple, desc, 14, &isnull);
		if (isnull)
			draft->all_pairs = (Datum) 0;
		(void) SPI_getbinval(tuple, desc, 2, &isnull);
		draft->known = false;
		draft->counted = !isnull;
		if (draft->counted)
		{
			read_open_alert(draft, tuple, desc);
			draft->counted_amount = amount;
			draft->extends = DatumGetBool(SPI_getbinval(tuple, desc, 8, &isnull));
		}
		else
			ra_rows_add(&left, (Datum[]) {SPI_getbinval(tuple, desc, 9, &isnull), amount});
	}
	if (left.n > 0)
		ra_alerts_uncount(&left);
}

/* Copy an alert into the draft.  Columns are found by name, and the first match counts. */
static void
read_open_alert(Draft *draft, HeapTuple tuple, TupleDesc desc)
{
	draft->open_id = DatumGetInt64(column_of(tuple, desc, "alert_id"));
	draft->open_time = DatumGetTimestampTz(column_of(tuple, desc, "event_time"));
	draft->open_level = (RaAlertLevel) {
		DatumGetInt32(column_of(tuple, desc, "score")),
		(RaDecision) number_of(column_of(tuple, desc, "decision"), ra_decision_names),
		(RaSeverity) number_of(column_of(tuple, desc, "severity"), ra_severity_names)
	};
	draft->open_status = column_of(tuple, desc, "status");
}

/*
 * In order of arrival: the latest alert that takes the event in, be it of the tables or of
 * this batch; else a new one.
 */
static void
choose_targets(HTAB *targets)
{
	Oid			sequence = ra_extension_relid("alert_alert_id_seq");
	HASHCTL		ctl;
	HTAB	   *batch;

	memset(&ctl, 0, sizeof(ctl));
	ctl.keysize = sizeof(DraftKey);
	ctl.entrysize = sizeof(DraftEntry);
	ctl.hcxt = drafts_cxt;
	batch = hash_create("risk_alert drafts of a batch", ndrafts, &ctl,
						HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	for (int i = 0; i < ndrafts; i++)
	{
		Draft	   *draft = drafts[i];
		DraftEntry *entry = NULL;
		Draft	   *raised = NULL;
		int64		alert_id;
		bool		found;

		if (draft->known)
			continue;

		if (draft->entity != (Datum) 0 && !draft->counted)
		{
			DraftKey	alert = {hash_combine64(text_hash(draft->entity),
												text_hash(draft->lead_rule)),
			0, draft->stream_id};

			entry = hash_search(batch, &alert, HASH_ENTER, &found);
			if (!found)
				entry->latest = NULL;
			raised = raised_for(draft, entry);
		}
		if (raised != NULL && (draft->open_id == 0 || raised->time >= draft->open_time))
			alert_id = raised->target->alert_id;
		else if (draft->open_id != 0)
			alert_id = draft->open_id;
		else
		{
			alert_id = nextval_internal(sequence, false);
			draft->raises = true;
			if (entry != NULL)
			{
				draft->raised_before = entry->latest;
				entry->latest = draft;
			}
		}
		draft->target = hash_search(targets, &alert_id, HASH_ENTER, &found);
		if (!found)
		{
			const RaAlertLevel *level = draft->raises ? &draft->level : &draft->open_level;

			*draft->target = (Target) {
				.alert_id = alert_id,
				.raised = draft->raises,
				.last_event_time = draft->time,
				.before = *level,
				.level = *level,
				.worst = draft->raises ? draft : NULL,
				.status = draft->open_status
			};
		}
		add_event(draft->target, draft);
	}
}

/* The latest alert of this batch that takes the event in, or NULL */
static Draft *
raised_for(const Draft *draft, DraftEntry *entry)
{
	Draft	   *latest = NULL;

	for (Draft *d = entry->latest; d != NULL; d = d->raised_before)
	{
		if (d->time > draft->fold_after && d->time < draft->fold_before &&
			(latest == NULL || d->time > latest->time) &&
			datumIsEqual(d->entity, draft->entity, false, -1) &&
			datumIsEqual(d->lead_rule, draft->lead_rule, false, -1) &&
			ra_pairs_within(draft->hits.pairs, d->hits.pairs))
			latest = d;
	}
	return latest;
}

/* Add an event to an alert, which shows the event with the worst decision and then the highest score */
static void
add_event(Target *target, const Draft *draft)
{
	RaAlertLevel *level = &target->level;

	target->events += !draft->counted;
	target->amount = ra_amount_add(ra_amount_add(target->amount, draft->amount),
								   ra_amount_negate(draft->counted_amount));
	target->last_event_time = Max(target->last_event_time, draft->time);
	if (draft->level.score <= level->score && draft->level.decision <= level->decision &&
		draft->level.severity <= level->severity)
	{
		/* that is no escalation, but the alert should name a further rule */
		if (draft->extends && target->worst == NULL &&
			rank_of(draft) == ra_rank(level->decision, level->score))
			target->worst = draft;
		return;
	}
	if (!target->raised)
		target->escalates = draft;
	if (draft->level.decision > level->decision ||
		(draft->level.decision == level->decision && draft->level.score >= level->score))
		target->worst = draft;
	level->score = Max(level->score, draft->level.score);
	level->decision = Max(level->decision, draft->level.decision);
	level->severity = Max(level->severity, draft->level.severity);
}

/* That a name of a decision or severity has among all; the table has no others */
static int
number_of(Datum name, const char *const *names)
{
	char	   *wanted = TextDatumGetCString(name);
	int			i = 0;

	while (strcmp(names[i], wanted) != 0)
		i++;
	return i;
}

static void
insert_alerts(void)
{
	static const RaInsertColumn columns[] = {
		{"alert_id", INT8OID}, {"stream_id", INT4OID}, {"stream", TEXTOID}, {"event_key", TEXTOID},
		{"entity", TEXTOID}, {"lead_rule", TEXTOID}, {"event_time", TIMESTAMPTZOID},
		{"score", INT4OID}, {"decision", TEXTOID}, {"severity", TEXTOID}, {"rules", TEXTARRAYOID},
		{"reasons", JSONBOID}, {"features", JSONBOID}, {"rule_set_version", INT8OID},
		{"epoch", INT8OID, .zero_is_null = true}, {"events", INT8OID}, {"magnitude", INT4OID},
		{"last_event_time", TIMESTAMPTZOID}, {"first_rules", TEXTARRAYOID}, {"amount", NUMERICOID},
		{"entity_hash", INT8OID, .zero_is_null = true}, {"hits", JSONBOID}, {"pairs", TEXTARRAYOID}
	};
	static RaInsert insert = {"alert", columns, lengthof(columns)};
	bool		begun = false;

	for (int i = 0; i < ndrafts; i++)
	{
		const Draft *draft = drafts[i];
		const Target *target = draft->target;

		if (!draft->raises)
			continue;
		if (!begun)
			ra_insert_begin(&insert, ndrafts);
		begun = true;
		ra_insert_row(&insert, (Datum[]) {Int64GetDatum(target->alert_id),
					Int32GetDatum(draft->stream_id),
					CStringGetTextDatum(draft->stream),
					draft->key,
					draft->entity,
					draft->lead_rule,
					TimestampTzGetDatum(draft->time),
					Int32GetDatum(target->level.score),
					CStringGetTextDatum(ra_decision_names[target->level.decision]),
					CStringGetTextDatum(ra_severity_names[target->level.severity]),
					target->worst->rules,
					target->worst->reasons,
					target->worst->features,
					Int64GetDatum(target->worst->version),
					Int64GetDatum(target->worst->epoch),
					Int64GetDatum(target->events),
					Int32GetDatum(ra_alert_magnitude(target->events)),
					TimestampTzGetDatum(target->last_event_time),
					target->worst != draft ? draft->rules : (Datum) 0,
					target->amount,
					Int64GetDatum(draft->entity_hash),
					draft->hits.lines,
					draft->hits.pairs});
	}
	if (begun)
		ra_insert_end(&insert);
}

bool
ra_alert_snoozed(const Draft *draft)
{
	return draft->snoozed;
}

bool
ra_alert_raised(const Draft *draft)
{
	return draft->raises;
}

/* Note which event is in which alert */
static void
insert_events(void)
{
	static const RaInsertColumn columns[] = {
		{"stream_id", INT4OID}, {"event_key", TEXTOID}, {"alert_id", INT8OID},
		{"event_time", TIMESTAMPTZOID}, {"score", INT4OID}, {"rules", TEXTARRAYOID},
		{"replica_id", UUIDOID}, {"wait", INT8OID}, {"decision", TEXTOID}, {"amount", NUMERICOID},
		{"pairs", TEXTARRAYOID}, {"reasons", JSONBOID}, {"rule_set_version", INT8OID}
	};
	static RaInsert insert = {"alert_event", columns, lengthof(columns)};
	bool		begun = false;

	for (int i = 0; i < ndrafts; i++)
	{
		Draft	   *draft = drafts[i];

		if (draft->known)
			continue;
		if (!begun)
			ra_insert_begin(&insert, ndrafts);
		begun = true;
		ra_insert_row(&insert, (Datum[]) {Int32GetDatum(draft->stream_id),
					draft->key,
					Int64GetDatum(draft->target->alert_id),
					TimestampTzGetDatum(draft->time),
					Int32GetDatum(Max(draft->level.score, draft->former_score)),
					draft->all_rules != (Datum) 0 ? draft->all_rules : draft->rules,
					replica_id(draft),
					Int64GetDatum(draft->wait),
					CStringGetTextDatum(ra_decision_names[draft->was_denied ? RA_DENY :
														  draft->level.decision]),
					draft->amount,
					draft->all_pairs != (Datum) 0 ? draft->all_pairs : draft->hits.pairs,
					draft->former_reasons == (Datum) 0 ? draft->reasons :
					DirectFunctionCall2(jsonb_concat, draft->former_reasons, draft->reasons),
					Int64GetDatum(draft->version)});
	}
	if (begun)
		ra_insert_end(&insert);
}

/* Different for all events of an alert; a hash takes less time than a random number */
static Datum
replica_id(const Draft *draft)
{
	const unsigned char *id = (const unsigned char *) VARDATA_ANY(DatumGetPointer(draft->id));
	int			len = VARSIZE_ANY_EXHDR(DatumGetPointer(draft->id));
	pg_uuid_t  *uuid = palloc(sizeof(pg_uuid_t));
	uint64		halves[2] = {
		hash_bytes_extended(id, len, draft->time) + draft->wait,
		hash_bytes_extended(id, len, ~draft->time)
	};

	memcpy(uuid->data, halves, sizeof(uuid->data));
	return UUIDPGetDatum(uuid);
}

static uint64
text_hash(Datum text)
{
	return hash_bytes_extended((const unsigned char *) VARDATA_ANY(DatumGetPointer(text)),
							   VARSIZE_ANY_EXHDR(DatumGetPointer(text)), 0);
}

static Datum
event_id(Datum key)
{
	Datum		digest;

	if (VARSIZE_ANY_EXHDR(DatumGetPointer(key)) <= EVENT_ID_MAX_PLAIN)
		return key;
	digest = DirectFunctionCall1(sha256_bytea, key);
	return DirectFunctionCall2(binary_encode, digest, CStringGetTextDatum("hex"));
}

/*
 * risk_alert_internal._event_id(event_key text)
 */
Datum
ra_event_id_fn(PG_FUNCTION_ARGS)
{
	PG_RETURN_DATUM(event_id(PointerGetDatum(PG_GETARG_TEXT_PP(0))));
}

static bool
is_one_of(FunctionCallInfo fcinfo, int arg, const char *const *names, int n)
{
	text	   *value = PG_GETARG_TEXT_PP(arg);

	for (int i = 0; i < n; i++)
	{
		if (VARSIZE_ANY_EXHDR(value) == strlen(names[i]) &&
			memcmp(VARDATA_ANY(value), names[i], strlen(names[i])) == 0)
			return true;
	}
	return false;
}

/*
 * risk_alert_internal._alert_fits(decision text, severity text, status text, outcome text): what
 * the table's CHECK asks.  Columns that must not be null see to that themselves.
 */
Datum
ra_alert_fits_fn(PG_FUNCTION_ARGS)
{
	static const char *const statuses[] = {"open", "acknowledged", "investigating", "resolved"};
	static const char *const outcomes[] = {"true_positive", "false_positive", "inconclusive"};
	bool		resolved;

	if (PG_ARGISNULL(0) || PG_ARGISNULL(1) || PG_ARGISNULL(2))
		PG_RETURN_NULL();
	if (!is_one_of(fcinfo, 0, ra_decision_names, RA_DENY + 1) ||
		is_one_of(fcinfo, 0, &ra_decision_names[RA_CHALLENGE], 1) ||
		!is_one_of(fcinfo, 1, ra_severity_names, RA_SEVERITY_CRITICAL + 1) ||
		!is_one_of(fcinfo, 2, statuses, lengthof(statuses)))
		PG_RETURN_BOOL(false);
	resolved = is_one_of(fcinfo, 2, &statuses[lengthof(statuses) - 1], 1);
	PG_RETURN_BOOL(resolved ? !PG_ARGISNULL(3) && is_one_of(fcinfo, 3, outcomes, lengthof(outcomes)) :
				   PG_ARGISNULL(3));
}

/*
 * time plus (sign 1) or minus (-1) an interval; infinity if that is no time
 */
static TimestampTz
moved(TimestampTz time, const Interval *by, int sign)
{
	TimestampTz beyond = sign > 0 ? DT_NOEND : DT_NOBEGIN;
	int64		result = time;
	int64		days = by->day + by->time / USECS_PER_DAY;
	int64		span;

	if (by->month == PG_INT32_MIN)
		return beyond;
	if (by->month != 0)
	{
		Interval	months = {0, 0, sign * by->month};
		int64		room = (by->month > 0 ? by->month : -(int64) by->month) * 31;

		/* compared in days, which don't overflow */
		if (result / USECS_PER_DAY > END_TIMESTAMP / USECS_PER_DAY - room ||
			result / USECS_PER_DAY < MIN_TIMESTAMP / USECS_PER_DAY + room)
			return beyond;
		result = DatumGetTimestamp(DirectFunctionCall2(timestamp_pl_interval,
													   TimestampGetDatum(result),
													   IntervalPGetDatum(&months)));
	}
	/* days and time may be of opposite signs: only their sum has to fit */
	if (pg_mul_s64_overflow(days, USECS_PER_DAY, &span) ||
		pg_add_s64_overflow(span, by->time % USECS_PER_DAY, &span) ||
		pg_mul_s64_overflow(span, sign, &span) ||
		pg_add_s64_overflow(result, span, &result) ||
		!IS_VALID_TIMESTAMP(result))
		return beyond;
	return result;
}
