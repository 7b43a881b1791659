/*
 * summary.c
 *	  Checkpoints of large windows, stored so that a restart need not read all their events.
 *
 * A checkpoint is a window's bucketed history (core/bucket/window_past.h): aggregates of its events
 * up to some time.  To restore the window, only the later events are read from the table.
 *
 * Events before that time may be added, changed or removed after the checkpoint was stored.  A
 * change that the cached window can apply without reading the table goes to the checkpoint's change
 * log (journal.h), and is replayed on restore.  When the log has grown as large as its checkpoint,
 * a new checkpoint replaces both.
 *
 * For other changes only the time is known.  So the checkpoint's time range is divided into slices,
 * and each such change marks its slice.  Marked slices are read from the table again.
 *
 * Whatever the cached window had to read again, a restored window would have to read too.  When
 * those rows and the later events become many, a new checkpoint is stored.  So storing never takes
 * long compared with the work that led to it.
 *
 * All of this is written in the batch's transaction, together with the position in the queue,
 * because a change must not be applied to aggregates twice.
 *
 * Rows that no trigger has seen mark no slice.  So a restored window is verified against the table,
 * bucket by bucket: some buckets at once, the rest when the worker has time.  That needs a snapshot
 * that sees no unprocessed event.
 *
 * The state kept in memory here mirrors table window_summary, and is reloaded after a rollback.
 */
#include "postgres.h"

#include "common/hashfn.h"
#include "common/pg_prng.h"
#include "utils/datum.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "base/guc.h"
#include "features/update/journal.h"
#include "features/update/summary.h"
#include "features/update/summary_table.h"

/* A summary is stored when it saves reading so many rows, and ROW_BYTES of it for each of them */
#define WORTH_ROWS		65536
#define ROW_BYTES		16

/* So often it is tried to read for a summary, if that fails */
#define MAX_TRIES		10

typedef struct Summary
{
	RaSummaryRow row;			/* first: its key is the hash table's */
	bool		stored;			/* else the row has its key only */
	bool		marked;			/* the row in the table lacks some marks */
	bool		wrong;			/* it has to go */
	bool		listed;			/* among those that the batch's end looks at */
	StringInfo	changes;		/* of the batch, for its journal; or NULL */
	Datum	   *read_by;		/* the entity's values, if the batch has read its window */
	uint64		reread;			/* rows that its window has had to read again since */
	bool		wanted;			/* its window is to be put into the cache */
	Datum	   *values;			/* not NULL: of the entity, whose window is to be compared ... */
	int64		compared;		/* ... from this time on */
	MemoryContext cxt;			/* of the values */
	int			tries;			/* of either that have not ended */
} Summary;

typedef struct RaSummaries
{
	MemoryContext cxt;
	HTAB	   *all;			/* NULL: none so far */
	uint64		rollbacks;		/* ra_summary_rollbacks when the table was read */
	int64		version;		/* of the rule set that they are known to fit; -1: none */
	uint64		layouts;		/* a hash of its layouts */
	int64		until;			/* no summary has a later event */
	List	   *listed;			/* for the batch's end */
	List	   *wanted;			/* those that may be */
	List	   *comparing;		/* those that may have values */
} RaSummaries;

static RaSummaries *summaries_of(RaFeed *feed);
static void read_rows(RaFeed *feed, bool first_time);
static Summary *find_summary(RaSummaries *summaries, uint64 layout_hash, RaEntityHash hash,
							 bool create);
static void enlist(RaSummaries *summaries, List **list, Summary *summary);
static void look_at_later(RaSummaries *summaries, Summary *summary);
static void discard_summary(const RaFeed *feed, Summary *summary);
static int	entity_of(const RaFeed *feed, const Summary *summary);
static int64 features_of(const RaFeatureSet *fs, int entity);
static Summary *affected_summary(RaFeed *feed, int entity, RaEntityId id, int64 time);
static void mark_slice(Summary *summary, int64 time);
static bool store_summary(RaFeed *feed, Summary *summary);
static bool is_due(const Summary *summary, const RaWindow *window, Size size);
static Datum *values_in_batch(const RaFeed *feed, int entity, RaEntityHash hash);
static void discard_old(const RaFeed *feed);
static RaWindow *resume_window(RaFeed *feed, int entity, Summary *summary, int64 lower);
static RaWindow *read_summary(RaFeed *feed, int entity_no, Summary *summary, int64 lower,
							  Datum **values);
static void bring_back(RaFeed *feed, Summary *summary);
static bool may_try(RaFeed *feed, Summary *summary);
static void begin_comparing(RaFeed *feed, int entity, Summary *summary, const Datum *values);
static void end_comparing(Summary *summary);
static bool compare_some(RaFeed *feed, int entity, Summary *summary, const RaWindow *window);
static RaWindow *read_span(RaFeed *feed, int entity, const Summary *summary, RaSpanExtent span);
static void compare_next(RaFeed *feed, int entity, Summary *summary);
static void report_wrong(RaFeed *feed, int entity, Summary *summary);

/*
 * Slices
 */

static inline uint64
slice_length(const RaSummaryRow *row)
{
	return ((uint64) row->until - (uint64) row->first) / (RA_SLICES - 1) + 1;
}

/* Return the slice of a time, which must not be later than row->until */
static inline int
slice_of(const RaSummaryRow *row, int64 time)
{
	if (time <= row->first)
		return 0;
	return (int) (((uint64) time - (uint64) row->first - 1) / slice_length(row)) + 1;
}

static inline bool
is_marked(const RaSummaryRow *row, int slice)
{
	return (row->changed[slice / 8] >> (slice % 8) & 1) != 0;
}

/* Is the stored checkpoint known to be incomplete for this bucket? */
static bool
lacks(const RaSummaryRow *row, RaSpanExtent span)
{
	if (span.to > row->until)
		return true;
	for (int slice = slice_of(row, span.from + 1); slice <= slice_of(row, span.to); slice++)
	{
		if (is_marked(row, slice))
			return true;
	}
	return false;
}

/*
 * Which summaries there are
 */

void
ra_summaries_begin(RaFeed *feed)
{
	RaSummaries *summaries = summaries_of(feed);
	uint64		layouts = 0;
	HASH_SEQ_STATUS seq;
	Summary    *summary;
	ListCell   *lc;

	/* what is left here is of a batch that has failed, and comes again */
	foreach(lc, summaries->listed)
	{
		summary = lfirst(lc);
		summary->changes = NULL;
		summary->read_by = NULL;
	}
	for (int i = 0; i < feed->nentities; i++)
		layouts += feed->layout_hashes[i];
	if (summaries->until != PG_INT64_MIN &&
		(summaries->version != feed->fs->version || summaries->layouts != layouts))
	{
		hash_seq_init(&seq, summaries->all);
		while ((summary = hash_seq_search(&seq)) != NULL)
		{
			int			n = entity_of(feed, summary);

			if (n < 0 || summary->row.features != features_of(feed->fs, n))
				discard_summary(feed, summary);
		}
	}
	summaries->version = feed->fs->version;
	summaries->layouts = layouts;
}

void
ra_summaries_forget(RaFeed *feed)
{
	RaSummaries *summaries = summaries_of(feed);
	HASH_SEQ_STATUS seq;
	Summary    *summary;

	if (summaries->until == PG_INT64_MIN)
		return;
	hash_seq_init(&seq, summaries->all);
	while ((summary = hash_seq_search(&seq)) != NULL)
		discard_summary(feed, summary);
	summaries->until = PG_INT64_MIN;
}

void
ra_summary_is_wrong(RaFeed *feed, uint64 layout_hash, RaEntityHash hash)
{
	Summary    *summary = feed != NULL && feed->summaries != NULL
		? find_summary(feed->summaries, layout_hash, hash, false) : NULL;

	if (summary == NULL)
		return;
	summary->wrong = true;
	look_at_later(feed->summaries, summary);
	end_comparing(summary);
}

static RaSummaries *
summaries_of(RaFeed *feed)
{
	if (feed->summaries == NULL)
	{
		feed->summaries = MemoryContextAllocZero(TopMemoryContext, sizeof(RaSummaries));
		feed->summaries->rollbacks = PG_UINT64_MAX;
	}
	if (feed->summaries->rollbacks != ra_summary_rollbacks)
		read_rows(feed, feed->summaries->rollbacks == PG_UINT64_MAX);
	return feed->summaries;
}

static void
read_rows(RaFeed *feed, bool first_time)
{
	RaSummaries *summaries = feed->summaries;
	List	   *rows = ra_summary_rows(feed->stream_id);
	HASH_SEQ_STATUS seq;
	Summary    *summary;
	ListCell   *lc;

	if (summaries->all != NULL)
	{
		hash_seq_init(&seq, summaries->all);
		while ((summary = hash_seq_search(&seq)) != NULL)
			summary->stored = summary->marked = false;
	}
	summaries->version = -1;
	summaries->until = PG_INT64_MIN;
	foreach(lc, rows)
	{
		const RaSummaryRow *row = lfirst(lc);

		summary = find_summary(summaries, row->key.layout_hash, row->key.hash, true);
		summary->row = *row;
		summary->stored = true;
		summaries->until = Max(summaries->until, row->until);
		if (summary->wrong)
			look_at_later(summaries, summary);
		if (first_time && !summary->wanted)
		{
			summary->wanted = true;
			enlist(summaries, &summaries->wanted, summary);
		}
	}
	summaries->rollbacks = ra_summary_rollbacks;
}

static Summary *
find_summary(RaSummaries *summaries, uint64 layout_hash, RaEntityHash hash, bool create)
{
	RaSummaryKey key = {layout_hash, hash};
	Summary    *summary;
	bool		found;

	if (summaries->all == NULL && !create)
		return NULL;
	if (summaries->all == NULL)
	{
		HASHCTL		ctl = {.keysize = sizeof(RaSummaryKey), .entrysize = sizeof(Summary)};

		ctl.hcxt = summaries->cxt = AllocSetContextCreate(TopMemoryContext, "risk_alert summaries",
														  ALLOCSET_SMALL_SIZES);
		summaries->all = hash_create("risk_alert summaries", 16, &ctl,
									 HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	}
	summary = hash_search(summaries->all, &key, create ? HASH_ENTER : HASH_FIND, &found);
	if (create && !found)
		*summary = (Summary) {.row.key = key};
	return summary;
}

static void
enlist(RaSummaries *summaries, List **list, Summary *summary)
{
	MemoryContext old = MemoryContextSwitchTo(summaries->cxt);

	*list = lappend(*list, summary);
	MemoryContextSwitchTo(old);
}

/* List the checkpoint for ra_summaries_store() at the end of the batch */
static void
look_at_later(RaSummaries *summaries, Summary *summary)
{
	if (!summary->listed)
		enlist(summaries, &summaries->listed, summary);
	summary->listed = true;
}

static void
discard_summary(const RaFeed *feed, Summary *summary)
{
	if (summary->stored)
		ra_summary_delete(feed->stream_id, &summary->row.key);
	summary->stored = summary->marked = summary->wanted = false;
	summary->changes = NULL;
	end_comparing(summary);
}

/* Return the index of the checkpoint's entity definition, or -1 if that no longer exists */
static int
entity_of(const RaFeed *feed, const Summary *summary)
{
	for (int i = 0; i < feed->nentities; i++)
	{
		if (feed->layout_hashes[i] == summary->row.key.layout_hash)
			return i;
	}
	return -1;
}

/*
 * Hash the stamps of the entity's features.  A checkpoint is invalid once they change: while a
 * feature had another definition, an UPDATE of its column may not have been captured.
 */
static int64
features_of(const RaFeatureSet *fs, int entity)
{
	uint64		sum = 0;

	for (const RaFeature *feature = fs->features; feature < fs->features + fs->nfeatures; feature++)
	{
		if (fs->lookups[feature->lookup].entity == entity)
			sum += hash_bytes_extended((const unsigned char *) &feature->stamp, sizeof(uint64), 0);
	}
	return (int64) sum;
}

/*
 * Keeping them true
 */

void
ra_summary_note(RaFeed *feed, int entity, RaEntityId id, int64 time)
{
	Summary    *summary = affected_summary(feed, entity, id, time);

	if (summary != NULL)
		mark_slice(summary, time);
}

void
ra_summary_change(RaFeed *feed, int entity, RaEntityId id, const RaPastChange *change)
{
	Summary    *summary = affected_summary(feed, entity, id, change->time);
	MemoryContext old;

	if (summary == NULL)
		return;

	/* a journal grows beyond its summary only if that can't be stored anew */
	if (summary->row.journal_size > 2 * summary->row.size)
	{
		mark_slice(summary, change->time);
		return;
	}
	old = MemoryContextSwitchTo(feed->cxt);
	if (summary->changes == NULL)
		summary->changes = makeStringInfo();
	MemoryContextSwitchTo(old);
	ra_journal_add(summary->changes, &feed->fs->entities[entity].spec, change);
}

/* Return the checkpoint that must be told of a change at this time, or NULL */
static Summary *
affected_summary(RaFeed *feed, int entity, RaEntityId id, int64 time)
{
	Summary    *summary = id.present && time <= feed->summaries->until
		? find_summary(feed->summaries, feed->layout_hashes[entity], id.hash, false) : NULL;

	if (summary == NULL || !summary->stored || time > summary->row.until ||
		is_marked(&summary->row, slice_of(&summary->row, time)))
		return NULL;
	look_at_later(feed->summaries, summary);
	return summary;
}

static void
mark_slice(Summary *summary, int64 time)
{
	int			slice = slice_of(&summary->row, time);

	summary->row.changed[slice / 8] |= 1 << (slice % 8);
	summary->marked = true;
}

void
ra_summary_consider(RaFeed *feed, int entity, RaEntityHash hash, uint32 rows)
{
	Summary    *summary;

	/* refused rows don't pass the queue */
	if (feed->fs->entities[entity].counts != RA_COUNTS_STORED)
		return;
	summary = find_summary(feed->summaries, feed->layout_hashes[entity], hash, true);
	summary->reread += rows;
	look_at_later(feed->summaries, summary);
}

void
ra_summary_consider_read(RaFeed *feed, int entity, RaEntityHash hash, const RaRebuild *rebuild)
{
	Summary    *summary;

	ra_summary_consider(feed, entity, hash, rebuild->resumed ? 0 : PG_UINT32_MAX);
	summary = find_summary(feed->summaries, feed->layout_hashes[entity], hash, false);
	if (summary != NULL)
		summary->read_by = rebuild->values;
}

void
ra_summaries_store(RaFeed *feed)
{
	RaSummaries *summaries = feed->summaries;
	bool		any = false;

	while (summaries->listed != NIL)
	{
		Summary    *summary = llast(summaries->listed);

		if (summary->wrong)
			discard_summary(feed, summary);

		/* bring_back() must not read what a rollback may take away */
		if (summary->changes != NULL)
			summary->wanted = false;
		any |= store_summary(feed, summary);
		if (summary->changes != NULL && summary->changes->len > 0)
			ra_summary_append(feed->stream_id, &summary->row, summary->changes);
		summary->changes = NULL;
		summary->read_by = NULL;
		if (summary->marked)
			ra_summary_update(feed->stream_id, &summary->row);
		summary->marked = summary->listed = false;
		summaries->listed = list_delete_last(summaries->listed);
	}
	if (any)
		discard_old(feed);
}

/* Store the window's checkpoint if it is due.  Returns true if it was stored. */
static bool
store_summary(RaFeed *feed, Summary *summary)
{
	int			n = entity_of(feed, summary);
	RaSummaryRow row = {summary->row.key};
	RaWindow   *window;
	RaWindow   *made = NULL;
	Datum	   *values;
	Size		size = 0;
	void	   *room;
	bool		wide;

	if (n < 0)
		return false;
	window = ra_cache_lock(feed->instances[n], row.key.hash, RA_CACHE_PEEK, &wide);
	if (window != NULL && !wide)
		size = ra_past_summary_size(window, &feed->fs->entities[n].spec);
	if (size > 0 && !is_due(summary, window, size))
		size = 0;
	ra_cache_unlock(feed->instances[n], row.key.hash);
	if (size == 0 || size >= MaxAllocSize / 2)
		return false;
	values = summary->read_by != NULL ? summary->read_by : values_in_batch(feed, n, row.key.hash);
	if (values == NULL)
		return false;

	/* nobody else changes the past, but anybody may evict the window */
	room = palloc(size);
	window = ra_cache_lock(feed->instances[n], row.key.hash, RA_CACHE_PEEK, &wide);
	if (window != NULL)
		made = ra_past_summarize(room, window, &feed->fs->entities[n].spec);
	ra_cache_unlock(feed->instances[n], row.key.hash);
	if (made != NULL)
	{
		row.features = features_of(feed->fs, n);
		row.first = ra_past_span(made, 0).to;
		row.until = made->complete_from;
		ra_summary_write(feed->fs, &feed->fs->entities[n], &row, values, made);
		summary->row = row;
		summary->stored = true;
		summary->marked = summary->wrong = summary->wanted = false;
		summary->changes = NULL;
		summary->reread = 0;
		feed->summaries->until = Max(feed->summaries->until, row.until);
	}
	pfree(room);
	return made != NULL;
}

/* Is a new checkpoint worth storing?  Does not throw. */
static bool
is_due(const Summary *summary, const RaWindow *window, Size size)
{
	const RaSummaryRow *row = &summary->row;
	uint64		saved = summary->stored ? summary->reread : 0;

	if (summary->changes != NULL && row->journal_size + summary->changes->len >= row->size)
		return true;
	for (uint32 i = summary->stored ? ra_past_span_after(window, row->until) : 0;
		 i < ra_past_spans(window); i++)
	{
		RaSpanExtent span = ra_past_span(window, i);

		saved += span.stale ? 0 : span.events;
	}
	if (ra_debug_fold_events > 0)
		return saved >= (uint64) ra_debug_fold_events;
	return saved >= WORTH_ROWS && saved * ROW_BYTES >= size;
}

/* Return the entity's column values from one of the batch's events, or NULL if none has them */
static Datum *
values_in_batch(const RaFeed *feed, int entity, RaEntityHash hash)
{
	const RaFeatureSet *fs = feed->fs;

	for (int e = feed->nevents - 1; e >= 0; e--)
	{
		const RaBatchEvent *event = &feed->events[e];

		if (event->usable && event->ids[entity].present &&
			ra_same_entity(event->ids[entity].hash, hash))
			return ra_entity_values(fs, &fs->entities[entity].columns, &event->row);
	}
	return NULL;
}

/* Discard checkpoints that hold no event that a feature still needs */
static void
discard_old(const RaFeed *feed)
{
	int64		now = Min(feed->oldest_scored, GetCurrentTimestamp());
	HASH_SEQ_STATUS seq;
	Summary    *summary;

	if (feed->oldest_scored == PG_INT64_MAX)
		return;
	hash_seq_init(&seq, feed->summaries->all);
	while ((summary = hash_seq_search(&seq)) != NULL)
	{
		int			n = entity_of(feed, summary);

		if (n >= 0 && summary->stored &&
			summary->row.until < ra_kept_from(&feed->fs->entities[n], now))
			discard_summary(feed, summary);
	}
}

/*
 * Windows from summaries
 */

RaWindow *
ra_summary_resume(RaFeed *feed, int entity, RaEntityHash hash, int64 lower)
{
	Summary    *summary = find_summary(feed->summaries, feed->layout_hashes[entity], hash, false);

	/* that has what a window keeps for late events; without it, the summary serves as well */
	if (lower > PG_INT64_MIN)
		lower += feed->fs->entities[entity].max_span / 16;
	return summary != NULL ? resume_window(feed, entity, summary, lower) : NULL;
}

static RaWindow *
resume_window(RaFeed *feed, int entity, Summary *summary, int64 lower)
{
	const RaSummaryRow *row = &summary->row;
	RaRebuild	rebuild = {.lower = row->until, .fold = true, .resumed = true};

	if (!summary->stored || summary->wrong || row->until <= lower)
		return NULL;
	rebuild.window = read_summary(feed, entity, summary, lower, &rebuild.values);
	if (rebuild.window == NULL)
		return NULL;
	begin_comparing(feed, entity, summary, rebuild.values);
	if (feed->skip == NULL && !compare_some(feed, entity, summary, rebuild.window))
	{
		report_wrong(feed, entity, summary);
		pfree(rebuild.window);
		return NULL;
	}
	ra_past_resume(rebuild.window, ra_as_of(feed->snapshot).next);
	ra_rebuild(feed->fs, entity, &rebuild, PG_INT64_MAX, feed->snapshot, feed->skip);
	return rebuild.wide ? NULL : rebuild.window;
}

/*
 * Read a checkpoint, and apply the later changes or mark their buckets stale.  Returns NULL if it
 * is of no use from "lower" on.
 */
static RaWindow *
read_summary(RaFeed *feed, int entity_no, Summary *summary, int64 lower, Datum **values)
{
	const RaEntity *entity = &feed->fs->entities[entity_no];
	const RaSummaryRow *row = &summary->row;
	StringInfoData journal;
	RaWindow   *window;
	int64		time;

	/* the window was evicted during this batch, whose changes come again if it fails */
	while (summary->changes != NULL && ra_journal_next_time(summary->changes, &time))
		mark_slice(summary, time);
	summary->changes = NULL;

	window = ra_summary_read(feed->fs, entity, row, values, &journal);
	if (window == NULL)
		ra_summary_is_wrong(feed, row->key.layout_hash, row->key.hash);
	else if (lower > PG_INT64_MIN && ra_past_from(window) > lower)
	{
		pfree(window);
		window = NULL;
	}
	else
	{
		for (uint32 i = 0; i < ra_past_spans(window); i++)
		{
			RaSpanExtent span = ra_past_span(window, i);

			if (lacks(row, span))
				ra_past_doubt(window, span.to);
		}
		window = ra_journal_replay(&journal, &entity->spec, window);
	}
	pfree(journal.data);
	return window;
}

bool
ra_summaries_untended(const RaFeed *feed)
{
	return feed->summaries != NULL &&
		(feed->summaries->wanted != NIL || feed->summaries->comparing != NIL);
}

bool
ra_summaries_tend(RaFeed *feed, TimestampTz until)
{
	RaSummaries *summaries = feed->summaries;

	while (summaries->wanted != NIL && GetCurrentTimestamp() < until)
	{
		bring_back(feed, linitial(summaries->wanted));
		summaries->wanted = list_delete_first(summaries->wanted);
	}
	while (summaries->comparing != NIL && feed->skip == NULL && GetCurrentTimestamp() < until)
	{
		Summary    *summary = linitial(summaries->comparing);
		int			n = entity_of(feed, summary);

		if (n >= 0 && summary->values != NULL && may_try(feed, summary))
			compare_next(feed, n, summary);
		else
		{
			end_comparing(summary);
			summaries->comparing = list_delete_first(summaries->comparing);
		}
		summary->tries = 0;
	}
	ra_summaries_store(feed);
	return ra_summaries_untended(feed);
}

/* Put the window into the cache, if that is still wanted */
static void
bring_back(RaFeed *feed, Summary *summary)
{
	int			n = entity_of(feed, summary);
	RaWindow   *window;
	bool		wide;

	if (n < 0 || !summary->wanted || !may_try(feed, summary))
		return;
	window = ra_cache_lock(feed->instances[n], summary->row.key.hash, RA_CACHE_PEEK, &wide);
	ra_cache_unlock(feed->instances[n], summary->row.key.hash);
	window = window == NULL ? resume_window(feed, n, summary, PG_INT64_MIN) : NULL;
	if (window != NULL)
	{
		(void) ra_cache_put(feed->instances[n], summary->row.key.hash, window, false);
		pfree(window);
	}
	summary->wanted = false;
	summary->tries = 0;
}

/*
 * Count an attempt.  An error aborts the batch, so after MAX_TRIES attempts drop the checkpoint and
 * its window, and return false.
 */
static bool
may_try(RaFeed *feed, Summary *summary)
{
	if (summary->tries++ < MAX_TRIES)
		return true;
	ra_cache_drop(feed->instances[entity_of(feed, summary)], summary->row.key.hash);
	ra_summary_is_wrong(feed, summary->row.key.layout_hash, summary->row.key.hash);
	summary->tries = 0;
	return false;
}

/*
 * Comparing them with the table
 */

static void
begin_comparing(RaFeed *feed, int entity, Summary *summary, const Datum *values)
{
	const RaColumns *columns = &feed->fs->entities[entity].columns;
	MemoryContext old;
	Datum	   *copy;

	if (summary->values != NULL)
		return;
	summary->cxt = AllocSetContextCreate(feed->summaries->cxt, "risk_alert entity",
										 ALLOCSET_SMALL_SIZES);
	old = MemoryContextSwitchTo(summary->cxt);
	copy = palloc(columns->n * sizeof(Datum));
	for (int i = 0; i < columns->n; i++)
		copy[i] = datumCopy(values[i], columns->typbyvals[i], columns->typlens[i]);
	MemoryContextSwitchTo(old);
	enlist(feed->summaries, &feed->summaries->comparing, summary);
	summary->values = copy;
	summary->compared = PG_INT64_MIN;
}

static void
end_comparing(Summary *summary)
{
	if (summary->values != NULL)
		MemoryContextDelete(summary->cxt);
	summary->values = NULL;
}

/* Do the last span, and one more, agree with the table? */
static bool
compare_some(RaFeed *feed, int entity, Summary *summary, const RaWindow *window)
{
	uint32		last = ra_past_spans(window) - 1;
	uint32		some[] = {last, (uint32) pg_prng_uint64_range(&pg_global_prng_state, 0, last)};

	for (int k = 0; k < lengthof(some); k++)
	{
		RaSpanExtent span = ra_past_span(window, some[k]);
		RaWindow   *events = span.stale ? NULL : read_span(feed, entity, summary, span);
		bool		agrees = span.stale ||
			(events != NULL &&
			 ra_past_agrees(window, &feed->fs->entities[entity].spec, some[k], events));

		if (events != NULL)
			pfree(events);
		if (!agrees)
			return false;
	}
	return true;
}

/*
 * Read a bucket's events from the table.  Returns NULL if their numbers do not fit into a window.
 */
static RaWindow *
read_span(RaFeed *feed, int entity, const Summary *summary, RaSpanExtent span)
{
	RaRebuild	rebuild = {.values = summary->values, .lower = span.from, .events = span.events};

	ra_rebuild(feed->fs, entity, &rebuild, span.to, feed->snapshot, NULL);
	return rebuild.wide ? NULL : rebuild.window;
}

/* Verify one more bucket of the cached window */
static void
compare_next(RaFeed *feed, int entity, Summary *summary)
{
	RaInstance	instance = feed->instances[entity];
	RaEntityHash hash = summary->row.key.hash;
	RaSpanExtent span = {.to = PG_INT64_MAX};
	RaWindow   *events;
	RaWindow   *window;
	uint32		i = 0;
	bool		agrees;
	bool		wide;

	window = ra_cache_lock(instance, hash, RA_CACHE_PEEK, &wide);
	if (window != NULL)
		i = ra_past_span_after(window, summary->compared);
	if (window != NULL && i < ra_past_spans(window))
		span = ra_past_span(window, i);
	ra_cache_unlock(instance, hash);
	if (span.to == PG_INT64_MAX || span.from >= summary->row.until)
	{
		if (window != NULL)
			ra_cache_note_check(instance, false);
		end_comparing(summary);
		return;
	}
	events = span.stale ? NULL : read_span(feed, entity, summary, span);
	summary->compared = span.to;
	if (span.stale)
		return;
	window = ra_cache_lock(instance, hash, RA_CACHE_PEEK, &wide);
	agrees = window == NULL ||
		(events != NULL && ra_past_agrees(window, &feed->fs->entities[entity].spec, i, events));
	ra_cache_unlock(instance, hash);
	if (events != NULL)
		pfree(events);
	if (agrees)
		return;
	ra_cache_drop(instance, hash);
	report_wrong(feed, entity, summary);
}

static void
report_wrong(RaFeed *feed, int entity, Summary *summary)
{
	ra_summary_is_wrong(feed, summary->row.key.layout_hash, summary->row.key.hash);
	if (feed->instances[entity].serial != 0)
		ra_cache_note_check(feed->instances[entity], true);
	ereport(WARNING,
			(errmsg("a stored summary of stream \"%s\" differs from the table", feed->fs->name),
			 errdetail("It is of a window of %s, which is read anew.",
					   feed->fs->entities[entity].label),
			 errhint("Perhaps rows were changed while triggers were switched off. "
					 "risk_alert.alter_stream() has all windows of a stream read anew.")));
}
