/*
 * ties.c
 *	  Scores one stored event without the rows of its event time that arrived after it.
 *
 * risk_assess() counts all rows with the event's time, because it cannot tell when its argument
 * arrived.  For a stored row, the order of arrival can be found as in a backtest.  So the rows of that
 * time in the event's windows are read in that order.  If none follows the event, the worker's cached
 * windows are used.  Otherwise the windows are read from the table, without the later rows.
 *
 * Under row-level security the windows are always read from the table.  The caller has checked for
 * hidden rows under the active snapshot, and a cached window may have rows that this snapshot lacks.
 */
#include "postgres.h"

#include "executor/spi.h"
#include "utils/rls.h"
#include "utils/snapmgr.h"

#include "backtest/order/stored_rows.h"
#include "backtest/order/ties.h"
#include "backtest/order/timeline.h"
#include "backtest/replay/hidden.h"
#include "base/guc.h"
#include "features/compute/equal_times.h"
#include "features/compute/look.h"
#include "features/define/placement.h"
#include "features/eval/identity.h"
#include "features/eval/trial.h"
#include "features/load/refused_rows.h"
#include "features/load/table_rows.h"
#include "rules/api/assess.h"
#include "rules/score/unknown.h"

typedef struct Ties
{
	RaFeatureSet *fs;
	const RaRow *row;			/* the event that is being scored */
	bool		warn;			/* true to warn if the order of arrival is in doubt */
	HTAB	   *later;			/* keys of the stored rows with the event's time that arrived after it */
	HTAB	   *later_refused;	/* keys of the refused attempts with that time that arrived after it */
} Ties;

/* The event that is being scored, for callbacks that have no context argument */
static const Ties *current = NULL;

static void add_unknown(const RaRuleSet *rs, RaScore *score, const RaScore *other);
static void assess_image(RaRuleSet *rs, RaRow *row, bool warn, RaScore *score);
static void find_later_rows(Ties *ties);
static RaStoredRow find_later_stored(Ties *ties, RaArrivals *arrivals);
static bool is_out_of_order(const RaFeatureSet *fs, const RaStoredRow *rows, Size n, Size own);
static void find_later_refused(Ties *ties, RaArrivals *arrivals, uint64 number);
static void score_without_later(RaRuleSet *rs, Ties *ties, RaScore *score);
static RaWindow *load_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup,
							 int64 needed);
static RaSkipVerdict skip_later(int32 stream_id, uint64 key, TransactionId xmin);
static const RaRow *visible_row(const RaWindowAccess *look, const RaTableRows *rows,
								const RaRow *other);

static const RaWindowMethods methods = {.load = load_window, .visible = visible_row};


void
ra_assess_stored(RaRuleSet *rs, RaRow *row, RaRow *screened, RaScore *score)
{
	RaScore		worker;
	RaScore		screen;

	assess_image(rs, row, true, score);
	if (screened == NULL)
		return;
	worker = ra_copy_score(score);
	assess_image(rs, screened, false, score);
	screen = *score;

	/* the rule set's slots must hold the row and the features that go with the result */
	if (ra_worker_prevails(&worker, score))
		assess_image(rs, row, false, score);
	add_unknown(rs, score, &worker);
	add_unknown(rs, score, &screen);
}

/* Add to "score" the rules that "other" could not evaluate, since they might have changed the result */
static void
add_unknown(const RaRuleSet *rs, RaScore *score, const RaScore *other)
{
	score->unknown = bms_union(score->unknown, other->unknown);
	score->lacking = bms_union(score->lacking, other->lacking);
	if (other->failed >= 0)
		ra_note_unknown(rs, score, other->failed, other->errcode, other->error);
}

/* Score the event with the values in "row" */
static void
assess_image(RaRuleSet *rs, RaRow *row, bool warn, RaScore *score)
{
	HASHCTL		ctl = {.keysize = sizeof(uint64), .entrysize = sizeof(uint64)};
	Ties		ties = {&rs->fs, row, warn};
	bool		restricted = check_enable_rls(rs->fs.relid, InvalidOid, true) == RLS_ENABLED;
	int			level = ra_settings_enter_scoring();
	bool		has_windows;

	ctl.hcxt = CurrentMemoryContext;
	ties.later = hash_create("risk_alert later rows", 16, &ctl,
							 HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	ties.later_refused = hash_create("risk_alert later attempts", 16, &ctl,
									 HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	ra_row_identify(&rs->fs, row);
	has_windows = row->timed && rs->fs.nlookups > 0;
	if (has_windows)
		find_later_rows(&ties);
	if ((has_windows && restricted) ||
		hash_get_num_entries(ties.later) + hash_get_num_entries(ties.later_refused) > 0)
		score_without_later(rs, &ties, score);
	else
		ra_assess(rs, row, false, score);
	ra_settings_leave(level);
	hash_destroy(ties.later);
	hash_destroy(ties.later_refused);
}

/* Fill in ties->later and ties->later_refused */
static void
find_later_rows(Ties *ties)
{
	const RaFeatureSet *fs = ties->fs;
	RaArrivals *arrivals = NULL;
	bool		counts_refused = false;
	RaStoredRow own;

	SPI_connect();
	if (ra_uses_arrivals(fs))
	{
		RaStreamStart start = ra_stream_start(fs->stream_id);

		arrivals = ra_arrivals(fs->stream_id, fs->relid,
							   start.restored ? PG_UINT64_MAX : start.xid);
	}
	own = find_later_stored(ties, arrivals);
	for (int i = 0; i < fs->nentities; i++)
		counts_refused |= fs->entities[i].counts != RA_COUNTS_STORED;
	if (counts_refused && own.arrival.number != 0)
		find_later_refused(ties, arrivals, own.arrival.number);
	SPI_finish();
}

/* Fill in ties->later, and return the event's own stored row, which says when the event arrived */
static RaStoredRow
find_later_stored(Ties *ties, RaArrivals *arrivals)
{
	RaStoredRows *reader = ra_stored_rows_ties(ties->fs, arrivals, ties->row);
	RaStoredRow own = {0};
	bool		after = false;
	Size		n;

	/* if the order of arrival is used, all rows of one event time come in the same batch */
	do
	{
		const RaStoredRow *rows = ra_stored_rows_next(reader, &n);
		Size		place = 0;

		while (place < n && ra_stored_row(reader, &rows[place]).key != ties->row->key)
			place++;
		if (place < n)
			own = rows[place];
		for (Size i = 0; i < n; i++)
		{
			if (i == place)
				after = true;
			else if (after)
			{
				uint64		key = ra_stored_row(reader, &rows[i]).key;

				(void) hash_search(ties->later, &key, HASH_ENTER, NULL);
			}
		}
		if (place < n && ties->warn && is_out_of_order(ties->fs, rows, n, place))
			ereport(WARNING,
					(errmsg("the order of arrival is not known for rows that were stored "
							"by one transaction with equal event times"),
					 errdetail("Their keys or places in the table were used, but nothing confirms "
							   "that order.")));
	} while (n > 0);
	ra_stored_rows_close(reader);
	return own;
}

/* Is it uncertain where rows[own] belongs among the rows that the same command inserted? */
static bool
is_out_of_order(const RaFeatureSet *fs, const RaStoredRow *rows, Size n, Size own)
{
	bool		by_pages = fs->key.n != 1 || !ra_column_has_sequence(fs->relid, fs->key.attnos[0]);

	for (Size i = 0; i < n && ra_arrival_is_certain(rows[own].kind); i++)
	{
		const RaArrival *first = &rows[Min(i, own)].arrival;
		const RaArrival *second = &rows[Max(i, own)].arrival;
		RaTieOrder	order = rows[own].inserter.ties;

		if (i == own || !ra_arrival_is_certain(rows[i].kind) || first->number != second->number ||
			rows[i].step != rows[own].step ||
			rows[i].inserter.command != rows[own].inserter.command)
			continue;
		if (order != RA_TIES_BY_KEY ? !ra_place_confirms(first, second, order) :
			(ra_arrival_inserted_before(second, first, false) ||
			 (by_pages && ra_arrival_on_earlier_page(second, first))))
			return true;
	}
	return false;
}

/* Fill in ties->later_refused.  "number" is the event's position in the order of arrival. */
static void
find_later_refused(Ties *ties, RaArrivals *arrivals, uint64 number)
{
	int64		time = ties->row->time;
	RaRefusedReader *reader = ra_refused_rows_all(ties->fs, time - 1, time);
	const RaRow *attempt;
	int			entity;

	while ((attempt = ra_refused_rows_next(reader, &entity)) != NULL)
	{
		ItemPointerData place;
		TransactionId xmin = ra_refused_rows_xmin(reader, &place);

		if (ra_arrival_of_refusal(arrivals, &place, xmin) > number)
			(void) hash_search(ties->later_refused, &attempt->key, HASH_ENTER, NULL);
	}
	ra_refused_rows_close(reader);
}

/* Score the event with windows that are read from the table, leaving out the rows that arrived later */
static void
score_without_later(RaRuleSet *rs, Ties *ties, RaScore *score)
{
	RaFeatureSet *fs = ties->fs;
	RaEntityId *lookups = palloc(fs->nlookups * sizeof(RaEntityId));
	RaWindowAccess look = {
		.methods = &methods,
		.row = ties->row,
		.lookups = lookups,
		.snapshot = GetActiveSnapshot()
	};
	RaTrial		trial;

	score->fired = palloc(Max(rs->nrules, 1) * sizeof(int));
	ra_trial_begin(&trial);
	ra_failures_begin(fs, ties->row);
	PG_TRY();
	{
		RaEntityId *ids;

		current = ties;
		ra_measure_entities(fs, ties->row, &ids, &look.measures);
		look.ids = ids;
		for (int l = 0; l < fs->nlookups; l++)
			lookups[l] = ra_look_lookup_id(fs, &look, l);
		ra_features_compute(fs, &look, ra_feature_results(fs));
		ra_score_rules(rs, score);
		ra_note_failed_features(rs, score);
	}
	PG_CATCH();
	{
		ra_failures_end();
		ra_trial_abandon(&trial);
	}
	PG_END_TRY();
	ra_failures_end();
	ra_trial_end(&trial);
	if (ra_missing_nodes(fs) != NULL)
		ra_note_missing_nodes(rs, score);
}

/* Read a window without the event and the later rows.  Returns NULL if a number does not fit into the window. */
static RaWindow *
load_window(RaFeatureSet *fs, const RaWindowAccess *look, int lookup, int64 needed)
{
	const RaRow *row = look->row;
	const RaWindowSpec *spec = &fs->entities[fs->lookups[lookup].entity].spec;
	RaRebuild	rebuild = {.lower = needed};
	HASH_SEQ_STATUS seq;
	const uint64 *key;

	if (ra_look_read(fs, look, lookup, &rebuild, row->time, look->snapshot, skip_later) == NULL)
		return NULL;
	(void) ra_remove_own_row(fs, look, lookup, rebuild.window);

	/* skip_later() is not called for refused attempts, so remove them here */
	hash_seq_init(&seq, current->later_refused);
	while ((key = hash_seq_search(&seq)) != NULL)
		(void) ra_window_remove(rebuild.window, spec, row->time, *key);
	return rebuild.window;
}

/* RaSkipEvent callback: skip the stored rows that arrived after the event */
static RaSkipVerdict
skip_later(int32 stream_id, uint64 key, TransactionId xmin)
{
	return hash_search(current->later, &key, HASH_FIND, NULL) != NULL ? RA_SKIP : RA_KEEP;
}

/* Return "other", or NULL if that stored row or refused attempt arrived after the event */
static const RaRow *
visible_row(const RaWindowAccess *look, const RaTableRows *rows, const RaRow *other)
{
	if (other->time == look->row->time && ra_table_rows_skipped(rows, skip_later))
		return NULL;
	return hash_search(current->later_refused, &other->key, HASH_FIND, NULL) != NULL ? NULL : other;
}
