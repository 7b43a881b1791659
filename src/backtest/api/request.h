/*
 * request.h
 *	  What all backtest functions share: their arguments, the label, and counting by the label.
 */
#ifndef RA_REQUEST_H
#define RA_REQUEST_H

#include "postgres.h"

#include "fmgr.h"
#include "nodes/execnodes.h"

#include "backtest/replay/replay.h"
#include "rules/load/features/models.h"
#include "rules/parse/expr.h"

typedef struct RaBacktest
{
	RaHistory	history;
	List	   *features;		/* RaFeatureRows of the rule set */
	bool		is_private;		/* true if the rule set is not the session's cached one */
	ReturnSetInfo *result;
	MemoryContext cxt;			/* memory context of the call */

	/* taken from the arguments, or else from the stream's options; NULL if neither has a value */
	char	   *label_text;
	char	   *amount_text;
	bool		has_currencies; /* true if the amounts are in several currencies, and so cannot be
								 * summed */
	Interval   *delay;
	bool		stream_label;	/* true if label_text is the stream's own label */

	ExprState  *label;			/* the compiled label; NULL if there is none */
	ExprState  *amount;			/* the compiled amount, of type numeric; NULL without a label or an amount */
} RaBacktest;

/* What the label says of an event */
typedef enum RaLabel
{
	RA_UNLABELLED, RA_LEGITIMATE, RA_FRAUD
} RaLabel;

/* Counters for a set of events */
typedef struct RaTally
{
	int64		events;
	int64		frauds;
	int64		legitimate;
	Datum		amount;			/* total amount of the frauds; 0 if none has been added yet */
} RaTally;

/* Lock the stream's table, and return the stream's current rule set */
extern RaRuleSet *ra_backtest_rules(const char *stream);

/* Return argument 0, the stream's name, after checking that it is not null */
extern char *ra_backtest_stream(FunctionCallInfo fcinfo);

/*
 * These functions set up a backtest.  Call them in this order: ra_backtest_begin(), optionally
 * ra_backtest_read_label(), optionally ra_backtest_use_version() or ra_backtest_use_definition(),
 * and ra_backtest_prepare().  The caller must have called InitMaterializedSRF().
 *
 * The int parameters are indexes of SQL arguments.  "period" is that of from_time, which to_time
 * follows.  "label" is that of the label, which is followed by label_delay and, if the SQL function
 * has one, by the amount.  Use ra_backtest_read_label_only() if another argument follows
 * label_delay.
 */
extern void ra_backtest_begin(RaBacktest *test, FunctionCallInfo fcinfo, const char *stream,
							  int period);
extern void ra_backtest_read_label(RaBacktest *test, FunctionCallInfo fcinfo, int label);
extern void ra_backtest_read_label_only(RaBacktest *test, FunctionCallInfo fcinfo, int label);
extern void ra_backtest_use_version(RaBacktest *test, FunctionCallInfo fcinfo, int version);
extern void ra_backtest_use_definition(RaBacktest *test, Datum definition);
extern void ra_backtest_prepare(RaBacktest *test);

/*
 * Remove all rules, so that only the caller's conditions are tested.  Call this instead of
 * ra_backtest_use_version().
 */
extern void ra_backtest_use_no_rules(RaBacktest *test);

/*
 * Apply the stream's own label delay.  An SQL function without label arguments calls this instead
 * of ra_backtest_read_label().
 */
extern void ra_backtest_use_label_delay(RaBacktest *test);

/* Compile a condition that the user has supplied.  Call this after ra_backtest_prepare(). */
extern ExprState *ra_backtest_condition(RaBacktest *test, const char *source);

/*
 * Compile an input expression for a model that is yet to be trained.  "number" is its 1-based
 * position.  Call this after ra_backtest_prepare().
 */
extern void ra_backtest_input(RaBacktest *test, char *source, int number, RaInput *input);

/*
 * Compile the label and the amount.  Call this after compiling all other expressions, because it
 * warns if they read the label's columns.
 */
extern void ra_backtest_compile_label(RaBacktest *test);

/*
 * Evaluate the label or the amount of the current event.  The amount is (Datum) 0 if it is NULL or
 * not a valid amount, or if the backtest has none.
 */
extern RaLabel ra_backtest_label(const RaBacktest *test);
extern Datum ra_backtest_amount(const RaBacktest *test);

/* Count an event.  Its amount is used only for a fraud. */
extern void ra_tally_add(const RaBacktest *test, RaTally *tally, RaLabel label, Datum amount);

/*
 * Return the sum of the absolute amounts of a tally's frauds.  The result is NULL if the backtest
 * has no amount, or if its amounts are in several currencies.
 */
extern Datum ra_tally_amount(const RaBacktest *test, const RaTally *tally, bool *isnull);

/* Return part / whole as a float8; it is null if "whole" is 0 */
extern Datum ra_share(int64 part, int64 whole, bool *isnull);

#endif							/* RA_REQUEST_H */
