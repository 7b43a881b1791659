/*
 * past_features.c
 *	  The features that stored rows had when they arrived.
 *
 * They are computed in three passes, whose memory does not depend on the number of entities:
 *
 * 1. The session reads the rows in event-time order, and evaluates the expressions of features.
 *	  What a row does with a window goes to that window's partition on disk (split.c).
 * 2. Each partition is sorted by window and computed, perhaps by a parallel worker (partition.c).
 * 3. The session goes through the rows again.  Each partition has its results in the same order, so
 *	  those of the current row are the next ones.  This file collects them.
 *
 * The third pass also computes what a partition cannot (needed.c).  For that it keeps some windows
 * (resident.c), and the rows for hops() (graph.c).  If these outgrow their share of the memory,
 * they are dropped, and their features are computed from the table.  So are features whose numbers
 * do not fit a window.
 */
#include "postgres.h"

#include "executor/executor.h"
#include "utils/datum.h"
#include "utils/hsearch.h"
#include "utils/snapmgr.h"

#include "backtest/memory_limit.h"
#include "backtest/windows/graph.h"
#include "backtest/windows/parallel.h"
#include "backtest/windows/partition.h"
#include "backtest/windows/past_features.h"
#include "backtest/windows/resident.h"
#include "backtest/windows/split.h"
#include "features/last.h"
#include "features/load/table_rows.h"

/* What the partitions have for a lookup of the current row */
typedef enum Outcome
{
	NO_RESULT,					/* the row has no such entity, or no feature is computed there */
	RESULT_KNOWN,
	RESULT_UNKNOWN
} Outcome;

/* The results for the current row, with or without a screen's outputs */
typedef struct Results
{
	uint8	   *outcomes;		/* by lookup */
	NullableDatum *values;		/* by feature; see RaResult */
} Results;

struct RaPastFeatures
{
	RaWindowJob job;
	RaDoubts   *doubts;
	RaBacktestFiles files;
	RaSplit		split;			/* its partitions hold the results by now */
	RaFindings	findings;
	RaResult   *next[RA_PARTITIONS];	/* the next result of each partition ... */
	uint64		next_row[RA_PARTITIONS];	/* ... and its row, or RA_NO_ROW */

	/* each of these is NULL if it is not needed, or has been dropped */
	MemoryContext resident_cxt;
	RaResident *resident;
	MemoryContext graphs_cxt;
	RaGraph   **graphs;			/* by entity */

	/* the current row */
	const RaStoredRow *stored;
	Results		results[2];		/* by RaResult.screened */
	bool		identifies;		/* "ids" and "lookups" are needed for every row */
	RaEntityId *ids;
	RaEntityId *lookups;
	RaWindowAccess look;
	RaFeatureResult *raw;

	/* the keys of the rows with the current event time, up to the current row */
	uint64	   *peers;
	Size		npeers;
	Size		peers_room;
	HTAB	   *hashed_peers;	/* the first of them, once one is looked for; else NULL */
	Size		nhashed;
	int64		time;
};

static void compute_partitions(RaPastFeatures *past);
static void begin_session(RaPastFeatures *past, RaSourceWindows *sources);
static void limit_memory(RaPastFeatures *past);
static bool drop_if_too_large(MemoryContext *cxt, const char *stream);
static void note_findings(RaPastFeatures *past, const RaRow *row);
static void note_peer(RaPastFeatures *past, const RaRow *row);
static void take_result(RaPastFeatures *past, const RaResult *result);
static void next_result(RaPastFeatures *past, int partition);
static void identify_windows(RaPastFeatures *past, const RaRow *row);
static void store_result(RaPastFeatures *past, const Results *results, int lookup);
static RaWindow *load_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							 int64 needed);
static void begin_nested(RaWindowAccess *look, int feature);
static bool follow_edges(const RaWindowAccess *look, int entity, RaEntityHash account, int64 lower,
						 int64 upper, RaFollowRow follow, void *arg);
static const RaRow *row_as_of(const RaWindowAccess *look, const RaTableRows *rows,
							  const RaRow *other);
static bool is_earlier_peer(RaPastFeatures *past, const RaRow *other);
static const RaRow *as_seen(const RaPastFeatures *past, const RaRow *other, uint64 arrival);

static const RaWindowMethods methods = {
	.load = load_window,
	.visible = row_as_of,
	.begin_nested = begin_nested,
	.follow = follow_edges
};


RaPastFeatures *
ra_past_features(RaDoubts *doubts, const RaHidden *outputs, RaSourceWindows *sources,
				 RaProgress *progress, const RaStoredRows **reader)
{
	const RaHistory *history = doubts->history;
	RaFeatureSet *fs = &history->rs->fs;
	RaPastFeatures *past = palloc0(sizeof(RaPastFeatures));
	const Bitmapset *used = history->all_features && fs->nfeatures > 0 ?
		bms_add_range(NULL, 0, fs->nfeatures - 1) : history->inputs.features;

	past->job = (RaWindowJob) {.fs = fs, .needed = ra_needed(fs, used), .progress = progress};
	past->doubts = doubts;
	past->files = ra_backtest_files();
	past->split = ra_split_rows(&past->job, doubts, outputs, past->files.files);
	compute_partitions(past);
	begin_session(past, sources);
	ra_progress_phase(progress, RA_PHASE_SCORING, (double) past->split.nspooled);
	*reader = past->split.reader;
	return past;
}

/* The second pass.  Takes the findings that name no row, and the first result of each partition. */
static void
compute_partitions(RaPastFeatures *past)
{
	RaSplit    *split = &past->split;

	ra_progress_phase(past->job.progress, RA_PHASE_FEATURES, (double) split->nvisits);
	past->findings =
		ra_compute_partitions(&past->job, past->files, split->partitions, split->nrows);
	past->doubts->first_seen |= past->findings.first_seen;
	memcpy(past->doubts->unordered, past->findings.unordered, sizeof(past->doubts->unordered));
	if (past->findings.screened[RA_SCREEN_LATER] != RA_NO_ROW)
		ra_doubts_screened(past->doubts, RA_SCREEN_LATER, NULL);
	for (int p = 0; p < RA_PARTITIONS; p++)
		next_result(past, p);
}

/* Prepare for the third pass */
static void
begin_session(RaPastFeatures *past, RaSourceWindows *sources)
{
	const RaFeatureSet *fs = past->job.fs;
	MemoryContext caller = CurrentMemoryContext;

	ra_spool_rewind(past->split.rows);
	ra_spool_rewind(past->split.resident);
	for (int i = 0; i < lengthof(past->results); i++)
		past->results[i] = (Results) {palloc(fs->nlookups),
		palloc(fs->nfeatures * sizeof(NullableDatum))};
	past->ids = palloc0(fs->nentities * sizeof(RaEntityId));
	past->lookups = palloc0(fs->nlookups * sizeof(RaEntityId));
	past->look = (RaWindowAccess) {
		.methods = &methods,
		.arg = past,
		.ids = past->ids,
		.lookups = past->lookups,
		.measures = palloc0(fs->nentities * sizeof(RaValue *)),
		.sources = sources
	};
	past->raw = ra_feature_results(fs);
	past->peers_room = 16;
	past->peers = palloc(past->peers_room * sizeof(uint64));

	past->identifies = memchr(past->job.needed.resident, true, fs->nentities) != NULL;
	past->resident_cxt = AllocSetContextCreate(caller, "risk_alert resident windows",
											   ALLOCSET_START_SMALL_SIZES);
	MemoryContextSwitchTo(past->resident_cxt);
	if (past->identifies)
		past->resident = ra_resident(&past->job, past->split.resident);
	past->graphs_cxt = AllocSetContextCreate(caller, "risk_alert graphs", ALLOCSET_SMALL_SIZES);
	MemoryContextSwitchTo(past->graphs_cxt);
	past->graphs = palloc0(fs->nentities * sizeof(RaGraph *));
	for (int f = -1; (f = bms_next_member(fs->hops, f)) >= 0;)
	{
		int			entity = fs->lookups[fs->features[f].lookup].entity;

		if (past->job.needed.features[f])
			past->graphs[entity] = ra_graph(fs, entity);
	}
	MemoryContextSwitchTo(caller);
}

const RaStoredRow *
ra_past_features_rows(RaPastFeatures *past, Size *n)
{
	limit_memory(past);
	return ra_stored_rows_restore(past->split.reader, past->split.rows, n);
}

/* Drop the resident windows or the graphs if they are too large */
static void
limit_memory(RaPastFeatures *past)
{
	if (drop_if_too_large(&past->resident_cxt, past->job.fs->name))
		past->resident = NULL;
	if (drop_if_too_large(&past->graphs_cxt, past->job.fs->name))
		past->graphs = NULL;
}

/* Delete a context that has more than a third of the memory limit.  Returns true if it did. */
static bool
drop_if_too_large(MemoryContext *cxt, const char *stream)
{
	Size		kilobytes = *cxt != NULL ? MemoryContextMemAllocated(*cxt, true) / 1024 : 0;

	if (kilobytes <= (Size) ra_backtest_memory / 3)
		return false;
	MemoryContextDelete(*cxt);
	*cxt = NULL;
	ereport(NOTICE,
			(errmsg("a backtest of stream \"%s\" goes on more slowly, to stay within "
					"risk_alert.backtest_memory", stream),
			 errdetail("It reads the rows for hops(), nested features or \"last\" from the table."),
			 ra_errhint_backtest_memory()));
	return true;
}

void
ra_past_features_pass(RaPastFeatures *past, const RaStoredRow *stored, const RaRow *now)
{
	const RaFeatureSet *fs = past->job.fs;

	past->stored = stored;
	note_findings(past, now);
	note_peer(past, now);
	while (past->resident != NULL && !ra_resident_advance(past->resident, stored->number))
		limit_memory(past);
	for (int i = 0; fs->hops != NULL && past->graphs != NULL && i < fs->nentities; i++)
	{
		if (past->graphs[i] != NULL)
			ra_graph_add(past->graphs[i], now,
						 ra_arrival_is_certain(stored->kind) ? stored->arrival.number : 0);
	}

	for (int i = 0; i < lengthof(past->results); i++)
		memset(past->results[i].outcomes, NO_RESULT, fs->nlookups);
	for (int p = 0; p < RA_PARTITIONS; p++)
	{
		for (; past->next_row[p] == stored->number; next_result(past, p))
			take_result(past, past->next[p]);
	}
}

/* Pass on the findings that name the current row */
static void
note_findings(RaPastFeatures *past, const RaRow *row)
{
	const RaFindings *findings = &past->findings;

	for (int prepared = 0; prepared < lengthof(findings->overlapping); prepared++)
	{
		if (findings->overlapping[prepared] == past->stored->number)
			ra_doubts_overlap(past->doubts, row, prepared);
	}
	for (int doubt = 0; doubt < RA_SCREEN_DOUBTS; doubt++)
	{
		if (findings->screened[doubt] == past->stored->number)
			ra_doubts_screened(past->doubts, doubt, row);
	}
}

/* Remember the key of the current row, until a later time comes */
static void
note_peer(RaPastFeatures *past, const RaRow *row)
{
	if (row->time != past->time)
	{
		if (past->hashed_peers != NULL)
			hash_destroy(past->hashed_peers);
		past->hashed_peers = NULL;
		past->npeers = past->nhashed = 0;
	}
	past->time = row->time;
	if (past->npeers == past->peers_room)
	{
		past->peers_room *= 2;
		past->peers = repalloc_huge(past->peers, past->peers_room * sizeof(uint64));
	}
	past->peers[past->npeers++] = row->key;
}

/* Copy the values of a result for the current row */
static void
take_result(RaPastFeatures *past, const RaResult *result)
{
	const RaLookup *lookup = &past->job.fs->lookups[result->lookup];
	Results    *results = &past->results[result->screened];
	char	   *next = unconstify(char *, &result->values[0]);

	results->outcomes[result->lookup] = result->known ? RESULT_KNOWN : RESULT_UNKNOWN;
	for (int i = 0; result->known && i < lookup->nfeatures; i++)
	{
		NullableDatum *value = &results->values[lookup->features[i]];

		if (past->job.needed.in_partitions[lookup->features[i]])
			value->value = datumRestore(&next, &value->isnull);
	}
}

/* Read a partition's next result */
static void
next_result(RaPastFeatures *past, int p)
{
	RaSpool    *spool = past->split.partitions[p];

	past->next[p] = spool != NULL ? ra_spool_next(spool) : NULL;
	past->next_row[p] = past->next[p] != NULL ? past->next[p]->row : RA_NO_ROW;
}

void
ra_past_features_store(RaPastFeatures *past, const RaRow *row, bool screened)
{
	RaFeatureSet *fs = past->job.fs;
	const RaNeeded *needed = &past->job.needed;
	const Results *results = &past->results[screened];
	RaWindowAccess *look = &past->look;
	bool		identifies = past->identifies ||
		memchr(results->outcomes, RESULT_UNKNOWN, fs->nlookups) != NULL;

	ResetExprContext(fs->econtext);
	ra_row_store(fs, row);
	look->row = row;
	look->snapshot = GetActiveSnapshot();
	if (identifies)
		identify_windows(past, row);
	ExecClearTuple(fs->values);
	memset(fs->values->tts_isnull, true, fs->nfeatures * sizeof(bool));
	for (int l = 0; l < fs->nlookups; l++)
	{
		if (results->outcomes[l] == RESULT_KNOWN)
			store_result(past, results, l);
		look->only = results->outcomes[l] == RESULT_KNOWN ? needed->in_session : needed->features;
		if (ra_lookup_has_any(fs, l, look->only))
			ra_lookup_compute(fs, look, l, past->raw);
	}
	ExecStoreVirtualTuple(fs->values);

	/* the next row may not identify its windows, and must then find none */
	if (identifies)
		memset(past->lookups, 0, fs->nlookups * sizeof(RaEntityId));
}

/* Find the windows that the row belongs to and reads, and its measures for the resident ones */
static void
identify_windows(RaPastFeatures *past, const RaRow *row)
{
	RaFeatureSet *fs = past->job.fs;

	for (int i = 0; i < fs->nentities; i++)
	{
		RaEntity   *entity = &fs->entities[i];
		RaValue		values[RA_MAX_MEASURES];

		past->ids[i] = ra_own_id(fs, entity, row, false);
		past->look.measures[i] = NULL;
		if (past->resident != NULL && past->job.needed.resident[i] &&
			ra_measure_row(fs, entity, values))
			past->look.measures[i] = ra_measures_copy(&entity->spec, values);
	}
	for (int l = 0; l < fs->nlookups; l++)
		past->lookups[l] = ra_look_lookup_id(fs, &past->look, l);
}

/* Store the features that a partition has computed for a lookup, and aggregate the last rows */
static void
store_result(RaPastFeatures *past, const Results *results, int lookup)
{
	RaFeatureSet *fs = past->job.fs;

	for (int i = 0; i < fs->lookups[lookup].nfeatures; i++)
	{
		int			f = fs->lookups[lookup].features[i];
		uint32	   *rows = (uint32 *) DatumGetPointer(results->values[f].value);

		if (!past->job.needed.in_partitions[f])
			continue;
		if (fs->features[f].last != NULL)
		{
			RaFeatureResult raw = {.distinct = rows[1], .bytes = (char *) &rows[2]};

			ra_last_from_result(fs, &past->look, f, &raw);
		}
		else
		{
			fs->values->tts_values[f] = results->values[f].value;
			fs->values->tts_isnull[f] = results->values[f].isnull;
		}
	}
}

void
ra_past_features_end(RaPastFeatures *past)
{
	for (int p = 0; p < RA_PARTITIONS; p++)
	{
		if (past->split.partitions[p] != NULL)
			ra_spool_end(past->split.partitions[p]);
	}
	ra_spool_end(past->split.rows);
	ra_spool_end(past->split.resident);
	dsm_detach(past->files.segment);
}


/*
 * The RaWindowMethods of the third pass
 */

/* Return a resident window as of the current row's arrival, or NULL to have the table read */
static RaWindow *
load_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, int64 needed)
{
	RaPastFeatures *past = look->arg;
	int			entity = fs->lookups[lookup].entity;
	RaAsOfWindow *as_of;

	if (past->resident == NULL || !past->job.needed.resident[entity])
		return NULL;
	as_of = ra_resident_find(past->resident, entity, look->lookups[lookup].hash);
	if (as_of != NULL && !ra_as_of_move(as_of, &past->stored->arrival))
		past->doubts->first_seen = true;
	return ra_as_of_load(as_of, fs, look, lookup, needed);
}

/* load_window() serves the windows of nested features as it is */
static void
begin_nested(RaWindowAccess *look, int feature)
{
}

/* Pass an account's rows from the graph, if that has not been dropped */
static bool
follow_edges(const RaWindowAccess *look, int entity, RaEntityHash account, int64 lower, int64 upper,
			 RaFollowRow follow, void *arg)
{
	const RaPastFeatures *past = look->arg;

	if (past->graphs == NULL)
		return false;
	for (RaEdgeLink link = ra_graph_latest(past->graphs[entity], account); link.time > lower;
		 link = link.edge->earlier)
	{
		const RaRow *row = link.time <= upper ?
			as_seen(past, &link.edge->row, link.edge->arrival) : NULL;

		if (row != NULL && !follow(row, arg))
			break;
	}
	return true;
}

/* Restrict the table's rows to those that a window would hold */
static const RaRow *
row_as_of(const RaWindowAccess *look, const RaTableRows *rows, const RaRow *other)
{
	RaPastFeatures *past = look->arg;
	RaArrivals *arrivals = past->doubts->arrivals;
	RaRowVersion version = ra_table_rows_version(rows);
	RaArrival	arrival = {0};
	RaInserter	unused;

	if (other->time > past->time ||
		(other->time == past->time && !version.refused && !is_earlier_peer(past, other)))
		return NULL;
	if (arrivals != NULL && version.refused)
		arrival.number = ra_arrival_of_refusal(arrivals, &version.ctid, version.xmin);
	else if (arrivals != NULL &&
			 !ra_arrival_is_certain(ra_arrival_of(arrivals, version.table, &version.ctid,
												  version.xmin, &arrival, &unused)))
		arrival.number = 0;
	return as_seen(past, other, arrival.number);
}

/* Has a stored row with the current row's time been passed before it? */
static bool
is_earlier_peer(RaPastFeatures *past, const RaRow *other)
{
	if (past->hashed_peers == NULL)
	{
		HASHCTL		ctl = {.keysize = sizeof(uint64), .entrysize = sizeof(uint64),
		.hcxt = GetMemoryChunkContext(past)};

		past->hashed_peers = hash_create("risk_alert peers", 16, &ctl,
										 HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	}
	for (; past->nhashed + 1 < past->npeers; past->nhashed++)
		(void) hash_search(past->hashed_peers, &past->peers[past->nhashed], HASH_ENTER, NULL);
	return hash_search(past->hashed_peers, &other->key, HASH_FIND, NULL) != NULL;
}

/*
 * Return an earlier row as the current one saw it: NULL if it had not arrived, and without its late
 * columns if the label delay had not passed.  "arrival" is 0 if it is not certain.
 */
static const RaRow *
as_seen(const RaPastFeatures *past, const RaRow *other, uint64 arrival)
{
	const RaHistory *history = past->doubts->history;
	uint64		number = past->stored->arrival.number;
	const RaRow *before = NULL;

	if (number != 0 && arrival > number)
		return NULL;
	if (other->time > past->time - history->delay)
		before = ra_hide(&history->late, past->job.fs, other);
	return before != NULL ? before : other;
}
