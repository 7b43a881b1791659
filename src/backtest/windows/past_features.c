/*
 * past_features.c
 *	  The features that stored rows had when they arrived.
 *
 * They are computed in three passes, whose memory does not depend on the number of entities:
 *
 * 1. The session reads the rows in event-time order, and evaluates the expressions of features.
 *	  What a row does with a window goes to that window's partition on disk (split.c).
 * 2. Each partition is computed window by window (partition.c).
 * 3. The session goes through the rows again.  Each partition has its results in the same order, so
 *	  those of the current row are the next ones.  This file collects them.
 *
 * What a row does with a window is called a visit (visit.h).
 *
 * The third pass also computes the features that a partition cannot; needed.c chooses them.  For
 * those it keeps some windows in memory, which are called resident (resident.c), and the recent
 * rows for hops() (graph.c).  If either outgrows its share of the memory, it is dropped, and its
 * features are computed by reading the table.  The table is also read for features whose numbers do
 * not fit a window.
 */
#include "postgres.h"

#include "executor/executor.h"
#include "utils/datum.h"
#include "utils/hsearch.h"
#include "utils/snapmgr.h"

#include "backtest/replay/memory_limit.h"
#include "backtest/spill/files.h"
#include "backtest/windows/by_row.h"
#include "backtest/windows/graph.h"
#include "backtest/windows/partition.h"
#include "backtest/windows/past_features.h"
#include "backtest/windows/resident.h"
#include "backtest/windows/split.h"
#include "features/compute/last.h"
#include "features/load/table_rows.h"

/* What kind of RaResult the second pass has produced for one lookup of the current row */
typedef enum Outcome
{
	NO_RESULT,					/* the row has no such entity, or all features are in cells or in the session */
	RESULT_KNOWN,
	RESULT_UNKNOWN
} Outcome;

/* The RaResults of one version of the current row: with or without the columns set later */
typedef struct Results
{
	uint8	   *outcomes;		/* the Outcome of each lookup */
	NullableDatum *values;		/* the value of each feature; see RaResult */
} Results;

struct RaPastFeatures
{
	RaWindowJob job;
	RaDoubts   *doubts;
	RaBacktestFiles files;
	RaSplit		split;			/* output of the first pass; here its partitions hold results, not visits */
	RaFindings	findings;
	const RaRecordHead *next[RA_PARTITIONS];	/* the next record of each partition, or NULL */
	uint64		next_row;		/* the lowest row number among the records in "next", or RA_NO_ROW */
	bool	   *in_partitions;	/* by lookup, true if it has features that are computed in partitions */
	bool	   *in_session;		/* by lookup, true if it has features that are computed in the session */

	/* the current batch */
	MemoryContext batch_cxt;
	uint64		first_row;
	const RaCells **cells;		/* the batch's cells by row, lookup and "screened"; see cells_of() */

	/* each of these is NULL if it is not needed, or has been dropped */
	MemoryContext resident_cxt;
	RaResident *resident;
	MemoryContext graphs_cxt;
	RaGraph   **graphs;			/* by entity, its graph for hops() */

	/* the current row */
	const RaStoredRow *stored;
	Results		results[2];		/* the row's results, indexed by RaResult.screened */
	bool		identifies;		/* true if "ids" and "lookups" are needed for every row */
	RaEntityId *ids;
	RaEntityId *lookups;
	RaWindowAccess look;
	RaFeatureResult *raw;

	/* the keys of the rows with the current event time, up to the current row */
	uint64	   *peers;
	Size		npeers;
	Size		peers_room;
	HTAB	   *hashed_peers;	/* hash table of the first nhashed "peers"; NULL until one is looked for */
	Size		nhashed;
	int64		time;
};

static double estimate_costs(const RaHistory *history, const RaNeeded *needed, double *features,
							 double *scoring);
static void compute_partitions(RaPastFeatures *past, double share);
static void begin_session(RaPastFeatures *past, RaSourceWindows *sources);
static void limit_memory(RaPastFeatures *past);
static bool drop_if_too_large(MemoryContext *cxt, const char *stream);
static void note_findings(RaPastFeatures *past, const RaRow *row);
static void note_peer(RaPastFeatures *past, const RaRow *row);
static void take_records(RaPastFeatures *past);
static void take_cells(RaPastFeatures *past, const RaBlock *block);
static void take_result(RaPastFeatures *past, const RaResult *result);
static void store_lookup(RaPastFeatures *past, int lookup, bool screened, RaDeferred *deferred);
static void identify_windows(RaPastFeatures *past, const RaRow *row);
static void store_result(RaPastFeatures *past, const Results *results, int f);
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
ra_past_features(RaDoubts *doubts, const RaNeeded *needed, RaSourceWindows *sources,
				 RaProgress *progress, const RaStoredRows **reader)
{
	RaPastFeatures *past = palloc0(sizeof(RaPastFeatures));
	RaSplit    *split = &past->split;
	double		features;
	double		scoring;
	double		reading = estimate_costs(doubts->history, needed, &features, &scoring);

	past->job = (RaWindowJob) {&doubts->history->rs->fs, *needed, .progress = progress};
	past->doubts = doubts;
	past->files = ra_backtest_files();

	/* for the progress estimate, assume that half of the rows are not scored if reading starts before the period */
	*split = ra_split_rows(&past->job, doubts, sources, past->files.files,
						   reading / (reading + features +
									  scoring / (doubts->first < doubts->history->from ? 2 : 1)));
	scoring *= (double) split->nspooled / (double) Max(split->nrows, 1);
	compute_partitions(past, features / Max(features + scoring, 1e-9));
	begin_session(past, sources);
	ra_progress_phase(progress, RA_PHASE_SCORING, (double) split->nspooled, 1);
	*reader = split->reader;
	return past;
}

/*
 * Return roughly how many microseconds a row takes in the first pass, and set *features and *scoring to the same
 * estimate for the second and third pass.  This serves only to report progress.
 */
static double
estimate_costs(const RaHistory *history, const RaNeeded *needed, double *features, double *scoring)
{
	const RaRuleSet *rs = history->rs;
	double		reading = 0.5 + 0.05 * rs->fs.ncaptured;

	*features = 0;
	*scoring = 0.25 + 0.04 * Min(rs->nrules, 100) + 0.5 * rs->fs.nreferences + 2 * rs->nmodels +
		20 * rs->nwaits + (history->all_features ? 1 + 0.3 * rs->fs.nfeatures : 0);
	for (int e = 0; e < rs->fs.nentities; e++)
	{
		if (!needed->entities[e].partitioned)
			continue;
		reading += rs->fs.entities[e].source != NULL ? 1.5 : 0.3;
		*features += needed->entities[e].has_rest ? 1.2 : 0.3;
	}
	for (int f = 0; f < rs->fs.nfeatures; f++)
		*scoring += needed->in_session[f] ? 10 : 0;
	return reading;
}

/*
 * Run the second pass.  Then report the findings that are not tied to a row, and read the first result of each
 * partition.
 */
static void
compute_partitions(RaPastFeatures *past, double share)
{
	RaSplit    *split = &past->split;

	ra_progress_phase(past->job.progress, RA_PHASE_FEATURES, (double) split->nvisits, share);
	past->findings = ra_compute_partitions(&past->job, past->files.files, split->partitions);
	past->doubts->first_seen |= past->findings.first_seen;
	memcpy(past->doubts->unordered, past->findings.unordered, sizeof(past->doubts->unordered));
	if (past->findings.screened[RA_SCREEN_LATER] != RA_NO_ROW)
		ra_doubts_screened(past->doubts, RA_SCREEN_LATER, NULL);
	for (int p = 0; p < RA_PARTITIONS; p++)
		past->next[p] = split->partitions[p] != NULL ? ra_spool_next(split->partitions[p]) : NULL;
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
	past->in_partitions = palloc(fs->nlookups * sizeof(bool));
	past->in_session = palloc(fs->nlookups * sizeof(bool));
	for (int l = 0; l < fs->nlookups; l++)
	{
		past->in_partitions[l] = ra_lookup_has_any(fs, l, past->job.needed.in_partitions);
		past->in_session[l] = ra_lookup_has_any(fs, l, past->job.needed.in_session);
		past->identifies |= past->job.needed.entities[fs->lookups[l].entity].resident;
	}
	past->batch_cxt = AllocSetContextCreate(caller, "risk_alert cells", ALLOCSET_DEFAULT_SIZES);
	past->first_row = RA_NO_ROW;
	past->cells = palloc(past->job.batch_rows * 2 * fs->nlookups * sizeof(RaCells *));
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
ra_past_features_next(RaPastFeatures *past, const RaStoredRow *stored, const RaRow *now)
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
	if (past->next_row <= stored->number)
		take_records(past);
}

/* Record in RaDoubts the causes for warnings that the second pass has found in the current row */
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

/* Remember the current row's key for is_earlier_peer(), until a row with a later event time comes */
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

/* Read each partition's results up to and including those of the current row */
static void
take_records(RaPastFeatures *past)
{
	past->next_row = RA_NO_ROW;
	for (int p = 0; p < RA_PARTITIONS; p++)
	{
		const RaRecordHead **next = &past->next[p];

		for (; *next != NULL && (*next)->row <= past->stored->number;
			 *next = ra_spool_next(past->split.partitions[p]))
		{
			if ((*next)->is_block)
				take_cells(past, (const RaBlock *) *next);
			else
				take_result(past, (const RaResult *) *next);
		}
		if (*next != NULL)
			past->next_row = Min(past->next_row, (*next)->row);
	}
}

/* Return the address at which past->cells keeps the cells of a row and lookup in this batch */
static inline const RaCells **
cells_of(const RaPastFeatures *past, uint64 row, int lookup, bool screened)
{
	return &past->cells[((screened ? past->job.batch_rows : 0) + row - past->first_row) *
						past->job.fs->nlookups + lookup];
}

/* Unpack a block of cells into past->cells.  The first block of a batch discards the old batch. */
static void
take_cells(RaPastFeatures *past, const RaBlock *block)
{
	char	   *array;

	if (block->head.row != past->first_row)
	{
		past->first_row = block->head.row;
		MemoryContextReset(past->batch_cxt);
		memset(past->cells, 0,
			   past->job.batch_rows * 2 * past->job.fs->nlookups * sizeof(RaCells *));
	}
	array = MemoryContextAlloc(past->batch_cxt, (Size) block->n * block->size);
	(void) ra_block_read(block, array, block->size, NULL);
	for (Size i = 0; i < block->n; i++)
	{
		const RaCells *cells = (const RaCells *) (array + i * block->size);

		*cells_of(past, cells->row, cells->lookup, cells->screened) = cells;
	}
}

/* Copy the values of a result for the current row */
static void
take_result(RaPastFeatures *past, const RaResult *result)
{
	const RaNeeded *needed = &past->job.needed;
	const RaLookup *lookup = &past->job.fs->lookups[result->head.index];
	Results    *results = &past->results[result->screened];
	char	   *next = unconstify(char *, &result->values[0]);

	results->outcomes[result->head.index] = result->known ? RESULT_KNOWN : RESULT_UNKNOWN;
	for (int i = 0; result->known && i < lookup->nfeatures; i++)
	{
		int			f = lookup->features[i];

		if (needed->in_partitions[f] && !(result->has_cells && needed->cell_at[f] != 0))
			results->values[f].value = datumRestore(&next, &results->values[f].isnull);
	}
}

void
ra_past_features_store(RaPastFeatures *past, const RaRow *row, bool screened, RaDeferred *deferred)
{
	RaFeatureSet *fs = past->job.fs;
	bool		identifies = past->identifies;

	for (int l = 0; l < fs->nlookups; l++)
		identifies |= past->results[false].outcomes[l] == RESULT_UNKNOWN ||
			past->results[screened].outcomes[l] == RESULT_UNKNOWN;
	ResetExprContext(fs->econtext);
	ra_row_store(fs, row);
	past->look.row = row;
	past->look.snapshot = GetActiveSnapshot();
	if (identifies)
		identify_windows(past, row);
	ExecClearTuple(fs->values);
	memset(fs->values->tts_isnull, true, fs->nfeatures * sizeof(bool));
	memset(deferred->cells, 0, fs->nfeatures * sizeof(RaCell *));
	for (int l = 0; l < fs->nlookups; l++)
	{
		if (past->in_partitions[l] || past->in_session[l])
			store_lookup(past, l, screened && past->split.varies[fs->lookups[l].entity], deferred);
	}
	ExecStoreVirtualTuple(fs->values);

	/* clear the lookups, so that a later row that skips identify_windows() does not find this row's windows */
	if (identifies)
		memset(past->lookups, 0, fs->nlookups * sizeof(RaEntityId));
}

/* Store the features of a lookup that the partitions have computed, and compute the others */
static void
store_lookup(RaPastFeatures *past, int l, bool screened, RaDeferred *deferred)
{
	RaFeatureSet *fs = past->job.fs;
	const RaNeeded *needed = &past->job.needed;
	const Results *results = &past->results[screened];
	uint64		row = past->stored->number;
	const RaCells *cells = row >= past->first_row && row - past->first_row < past->job.batch_rows ?
		*cells_of(past, row, l, screened) : NULL;
	bool		known = results->outcomes[l] == RESULT_KNOWN ||
		(results->outcomes[l] == NO_RESULT && cells != NULL);

	for (int i = 0; known && i < fs->lookups[l].nfeatures; i++)
	{
		int			f = fs->lookups[l].features[i];

		if (cells != NULL && needed->cell_at[f] != 0)
			ra_cell_store(deferred, f,
						  (const RaCell *) ((const char *) cells + needed->cell_at[f]));
		else if (needed->in_partitions[f])
			store_result(past, results, f);
	}
	past->look.only = known ? needed->in_session : needed->features;
	if (!known || past->in_session[l])
		ra_lookup_compute(fs, &past->look, l, past->raw);
}

/*
 * Identify the windows that the row belongs to and those that it reads.  For entities whose windows
 * are kept in memory, also evaluate the row's measures.
 */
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
		if (past->resident != NULL && past->job.needed.entities[i].resident &&
			ra_measure_row(fs, entity, values))
			past->look.measures[i] = ra_measures_copy(&entity->spec, values);
	}
	for (int l = 0; l < fs->nlookups; l++)
		past->lookups[l] = ra_look_lookup_id(fs, &past->look, l);
}

/* Store a feature from an RaResult.  For a feature with "last", the result has rows, which are aggregated here. */
static void
store_result(RaPastFeatures *past, const Results *results, int f)
{
	RaFeatureSet *fs = past->job.fs;
	uint32	   *rows = (uint32 *) DatumGetPointer(results->values[f].value);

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

/*
 * Return an in-memory window (resident.c) as it was when the current row arrived.  Returns NULL if
 * the caller must read the table instead.
 */
static RaWindow *
load_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, int64 needed)
{
	RaPastFeatures *past = look->arg;
	int			entity = fs->lookups[lookup].entity;
	RaAsOfWindow *as_of;

	if (past->resident == NULL || !past->job.needed.entities[entity].resident)
		return NULL;
	as_of = ra_resident_find(past->resident, entity, look->lookups[lookup].hash);
	if (as_of != NULL && !ra_as_of_move(as_of, &past->stored->arrival))
		past->doubts->first_seen = true;
	return ra_as_of_load(as_of, fs, look, lookup, needed);
}

/* Nothing to do, since load_window() needs no preparation for the windows of nested features */
static void
begin_nested(RaWindowAccess *look, int feature)
{
}

/*
 * Call "follow" for an account's rows with lower < event time <= upper, latest first.  Returns
 * false if the graphs have been dropped to save memory.
 */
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

/*
 * Return a row that was read from the table as the current row saw it, or NULL if it was not
 * visible to the current row.  This makes reading the table give the same result as a window.
 */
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

/* Was "other", a stored row with the current row's event time, replayed before the current row? */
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
 * Return an earlier row as the current row saw it.  The result is NULL if "other" had not arrived
 * yet, and has its label hidden if the label delay had not passed.  "arrival" is the arrival number
 * of "other", or 0 if that is not certain.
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
