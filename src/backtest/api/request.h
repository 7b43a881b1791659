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

	/* arguments, or else the stream's settings; NULL if there are none */
	char	   *label_text;
	char	   *amount_text;
	bool		has_currencies; /* the stream's amounts differ in currency, and have no total */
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

/* Return the current rule set of the stream, whose table is then locked */
extern RaRuleSet *ra_backtest_rules(const char *stream);

/* Return argument 0, the stream's name, after checking that it is not null */
extern char *ra_backtest_stream(FunctionCallInfo fcinfo);

/*
 * A backtest is set up in this order: begin, optionally read_label, optionally use_version or
 * use_definition, prepare.  "period" is the position of the arguments from_time and to_time, and
 * "label" that of label, label_delay and, if the function has it, amount; read_label_only is for a
 * function with another argument there.  The caller has called InitMaterializedSRF().
 */
extern void ra_backtest_begin(RaBacktest *test, FunctionCallInfo fcinfo, const char *stream,
							  int period);
extern void ra_backtest_read_label(RaBacktest *test, FunctionCallInfo fcinfo, int label);
extern void ra_backtest_read_label_only(RaBacktest *test, FunctionCallInfo fcinfo, int label);
extern void ra_backtest_use_version(RaBacktest *test, FunctionCallInfo fcinfo, int version);
extern void ra_backtest_use_definition(RaBacktest *test, Datum definition);
extern void ra_backtest_prepare(RaBacktest *test);

/* In place of use_version: leave out all rules, so that only the caller's conditions count */
extern void ra_backtest_use_no_rules(RaBacktest *test);

/* In place of read_label, for a function without such arguments: apply the stream's label delay */
extern void ra_backtest_use_label_delay(RaBacktest *test);

/* After ra_backtest_prepare(): compile a condition of the caller's */
extern ExprState *ra_backtest_condition(RaBacktest *test, const char *source);

/* Likewise an input of a model that is yet to be trained; "number" is its position, from 1 */
extern void ra_backtest_input(RaBacktest *test, char *source, int number, RaInput *input);

/* Compile the label and the amount; call this last, since it checks what the others read */
extern void ra_backtest_compile_label(RaBacktest *test);

/* The label and the amount of the current event.  The amount is 0 if it is null or not known. */
extern RaLabel ra_backtest_label(const RaBacktest *test);
extern Datum ra_backtest_amount(const RaBacktest *test);

/* Count an event.  Its amount is used only for a fraud. */
extern void ra_tally_add(const RaBacktest *test, RaTally *tally, RaLabel label, Datum amount);

/* Return the amount of a tally's frauds, without signs; it is null if the backtest has no total */
extern Datum ra_tally_amount(const RaBacktest *test, const RaTally *tally, bool *isnull);

/* Return part / whole as a float8; it is null if "whole" is 0 */
extern Datum ra_share(int64 part, int64 whole, bool *isnull);

#endif							/* RA_REQUEST_H */
