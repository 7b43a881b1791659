/*
 * frauds.c
 *	  Lists the events that a label marks as frauds, for reports.
 *
 * The rows are read by a replay without rules or features.  So the label means what it means in a
 * backtest, keys have the text that alerts have, and the rows of all nodes are covered.
 */
#include "postgres.h"

#include "funcapi.h"
#include "utils/builtins.h"
#include "utils/fmgrprotos.h"
#include "utils/timestamp.h"
#include "utils/tuplestore.h"

#include "backtest/api/request.h"
#include "base/compat.h"

#define COLUMNS 4

/* In every time zone in use, days begin at a multiple of this, so counts can be summed by day */
#define QUARTER_HOUR (15 * USECS_PER_MINUTE)

typedef struct Listing
{
	RaBacktest	test;
	int64		quarter;		/* start of the quarter hour that is being counted */
	int64		others;			/* number of events in that quarter hour that are not frauds */
} Listing;

PG_FUNCTION_INFO_V1(ra_list_frauds);

static void list_event(const RaRow *row, const RaScore *score, void *arg);
static void put_others(Listing *listing);
static void put_row(const Listing *listing, const char *key, int64 time, Datum amount, int64 n);


/*
 * risk_alert_internal._list_frauds(stream text, from_time timestamptz, to_time timestamptz,
 * label text, label_delay interval, amount text)
 *
 * Returns (event_key, event_time, amount, events): a row for each fraud, and one without a key for
 * the other events of each quarter hour.  Returns nothing without a label.
 */
Datum
ra_list_frauds(PG_FUNCTION_ARGS)
{
	Listing		listing = {0};
	RaBacktest *test = &listing.test;
	Datum		no_rules =
		DirectFunctionCall1(jsonb_in, CStringGetDatum("{\"review_at\": 1, \"deny_at\": 1}"));

	InitMaterializedSRF(fcinfo, 0);
	ra_backtest_begin(test, fcinfo, ra_backtest_stream(fcinfo), 1);
	ra_backtest_read_label(test, fcinfo, 3);
	if (test->label_text == NULL)
		PG_RETURN_NULL();
	test->delay = NULL;			/* there are no rules to hide the label from */
	ra_backtest_use_definition(test, no_rules);
	ra_backtest_prepare(test);
	ra_backtest_compile_label(test);
	ra_replay(&test->history, NULL, list_event, &listing);
	put_others(&listing);
	PG_RETURN_NULL();
}

static void
list_event(const RaRow *row, const RaScore *score, void *arg)
{
	Listing    *listing = arg;
	const RaBacktest *test = &listing->test;
	int64		quarter = row->time - (row->time % QUARTER_HOUR + QUARTER_HOUR) % QUARTER_HOUR;

	if (ra_backtest_label(test) == RA_FRAUD)
	{
		put_row(listing, ra_key_text(&test->history.rs->fs, row), row->time,
				ra_backtest_amount(test), 1);
		return;
	}
	if (quarter != listing->quarter)
		put_others(listing);
	listing->quarter = quarter;
	listing->others++;
}

static void
put_others(Listing *listing)
{
	if (listing->others > 0)
		put_row(listing, NULL, listing->quarter, (Datum) 0, listing->others);
	listing->others = 0;
}

/* Emit a row.  Its amount is NULL only if the backtest has no amount, so that a sum can tell that case from zero. */
static void
put_row(const Listing *listing, const char *key, int64 time, Datum amount, int64 n)
{
	const RaBacktest *test = &listing->test;
	Datum		values[COLUMNS] = {0, TimestampTzGetDatum(time), 0, Int64GetDatum(n)};
	bool		nulls[COLUMNS] = {key == NULL};

	if (key != NULL)
		values[0] = CStringGetTextDatum(key);
	values[2] = ra_tally_amount(test, &(RaTally) {.amount = amount}, &nulls[2]);
	tuplestore_putvalues(test->result->setResult, test->result->setDesc, values, nulls);
}
