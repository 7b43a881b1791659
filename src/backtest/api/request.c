/*
 * request.c
 *	  What all backtest functions share: their arguments, the label, and counting by the label.
 *
 * The label, an expression over the event's row, tells whether the event was a fraud.  It runs with
 * the caller's privileges, as do the amount and candidate conditions.  The stream's own label was
 * written by another role, so it may run only code that superusers own.
 */
#include "postgres.h"

#include "access/table.h"
#include "catalog/namespace.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/fmgrprotos.h"
#include "utils/rls.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "alerts/amount.h"
#include "backtest/api/request.h"
#include "backtest/replay/label.h"
#include "capture/stream.h"
#include "features/compute/confirmed.h"
#include "features/eval/identity.h"
#include "rules/api/assess.h"
#include "rules/check/checks.h"
#include "rules/load/catalog/config.h"
#include "rules/load/catalog/version.h"
#include "rules/load/rules/condition.h"
#include "rules/trust/trust.h"

/* The feature set of the stream whose label is being evaluated, or NULL */
static RaFeatureSet *labelled = NULL;

PG_FUNCTION_INFO_V1(ra_confirmed);

static void use_stream_label(RaBacktest *test);
static bool reads_all_rows(Oid relid);
static char *texts_to_resolve(const RaBacktest *test);
static ExprState *compile_expression(RaBacktest *test, const char *source, RaExprKind kind,
									 Node **parsed);
static Node *parse_expression(RaBacktest *test, const char *source, RaExprKind kind,
							  RaNames *names);
static ExprState *compile_stream_label(RaBacktest *test, Node **parsed);


RaRuleSet *
ra_backtest_rules(const char *stream)
{
	int32		stream_id = ra_stream_by_name(stream);

	if (stream_id == 0)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("stream \"%s\" does not exist", stream),
				 errhint("The view risk_alert.streams lists the streams.")));
	return ra_assess_ruleset_locked(stream_id, RA_COMPLETE, stream);
}

char *
ra_backtest_stream(FunctionCallInfo fcinfo)
{
	if (PG_ARGISNULL(0))
		ereport(ERROR,
				(errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED),
				 errmsg("stream must not be null")));
	return text_to_cstring(PG_GETARG_TEXT_PP(0));
}

/* Initialize a backtest.  An event time without a time zone is taken as UTC when compared with the period. */
void
ra_backtest_begin(RaBacktest *test, FunctionCallInfo fcinfo, const char *stream, int period)
{
	*test = (RaBacktest) {
		.history.rs = ra_backtest_rules(stream),
		.history.from = PG_ARGISNULL(period) ? PG_INT64_MIN : PG_GETARG_TIMESTAMPTZ(period),
		.history.to = PG_ARGISNULL(period + 1) ? PG_INT64_MAX : PG_GETARG_TIMESTAMPTZ(period + 1),
		.result = (ReturnSetInfo *) fcinfo->resultinfo,
		.cxt = CurrentMemoryContext
	};
}

void
ra_backtest_read_label(RaBacktest *test, FunctionCallInfo fcinfo, int label)
{
	if (!PG_ARGISNULL(label + 2))
		test->amount_text = text_to_cstring(PG_GETARG_TEXT_PP(label + 2));
	ra_backtest_read_label_only(test, fcinfo, label);
}

void
ra_backtest_read_label_only(RaBacktest *test, FunctionCallInfo fcinfo, int label)
{
	if (!PG_ARGISNULL(label))
		test->label_text = text_to_cstring(PG_GETARG_TEXT_PP(label));
	if (!PG_ARGISNULL(label + 1))
		test->delay = PG_GETARG_INTERVAL_P(label + 1);
	use_stream_label(test);
}

void
ra_backtest_use_label_delay(RaBacktest *test)
{
	use_stream_label(test);
	test->amount_text = NULL;
	if (test->delay == NULL)
		test->label_text = NULL;
}

/*
 * Take the label, its delay and the amount from the stream's options, where the caller has omitted them.  The
 * stream's delay applies only together with the stream's label.
 */
static void
use_stream_label(RaBacktest *test)
{
	const RaFeatureSet *fs = &test->history.rs->fs;
	bool		may_read = reads_all_rows(fs->relid);
	RaIdentity	identity;

	ra_become(BOOTSTRAP_SUPERUSERID, &identity);
	(void) ra_settings_enter();		/* safe search_path, until ra_unbecome() */
	SPI_connect();
	if (SPI_execute_with_args("SELECT label, label_delay, COALESCE(amount_sql, quote_ident(amount)),"
							  " risk_alert_internal._currency_sql(s, o)"
							  " FROM risk_alert.stream_option o JOIN risk_alert.stream s"
							  " USING (stream_id) WHERE stream_id = $1",
							  1, (Oid[]) {INT4OID}, (Datum[]) {Int32GetDatum(fs->stream_id)},
							  NULL, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read the label of stream \"%s\"", fs->name);
	if (SPI_processed > 0)
	{
		HeapTuple	row = SPI_tuptable->vals[0];
		MemoryContext spi = MemoryContextSwitchTo(test->cxt);
		char	   *label = SPI_getvalue(row, SPI_tuptable->tupdesc, 1);
		bool		no_delay;
		Datum		delay = SPI_getbinval(row, SPI_tuptable->tupdesc, 2, &no_delay);

		test->stream_label = test->label_text == NULL && label != NULL && may_read;
		if (test->stream_label)
			test->label_text = label;
		else if (test->label_text == NULL && label != NULL)
			ereport(NOTICE,
					(errmsg("the label of stream \"%s\" is not used", fs->name),
					 errdetail("You may not read all rows and columns of its table."),
					 no_delay ? 0 :
					 errhint("Its label_delay does not apply either, so features may see labels "
							 "too early. Pass label and label_delay yourself.")));
		if (test->delay == NULL && !no_delay && label != NULL && test->label_text != NULL &&
			strcmp(test->label_text, label) == 0)
			test->delay = DatumGetIntervalP(datumCopy(delay, false, sizeof(Interval)));
		if (test->amount_text == NULL && may_read)
		{
			test->amount_text = SPI_getvalue(row, SPI_tuptable->tupdesc, 3);
			test->has_currencies = SPI_getvalue(row, SPI_tuptable->tupdesc, 4) != NULL;
		}
		MemoryContextSwitchTo(spi);
	}
	SPI_finish();
	ra_unbecome(&identity);
}

/* May the current user read all rows and columns of the table? */
static bool
reads_all_rows(Oid relid)
{
	return pg_class_aclcheck(relid, GetUserId(), ACL_SELECT) == ACLCHECK_OK &&
		check_enable_rls(relid, InvalidOid, true) != RLS_ENABLED;
}

void
ra_backtest_use_version(RaBacktest *test, FunctionCallInfo fcinfo, int version)
{
	RaVersion	rows;

	if (PG_ARGISNULL(version) || PG_GETARG_INT64(version) == test->history.rs->fs.version)
		return;
	ra_check_row_security(test->history.rs->fs.relid);
	test->history.rs = ra_version_load(test->history.rs, PG_GETARG_INT64(version),
									   texts_to_resolve(test), &rows);
	test->features = rows.features;
	test->is_private = true;
}

void
ra_backtest_use_definition(RaBacktest *test, Datum definition)
{
	RaVersion	rows;

	ra_check_row_security(test->history.rs->fs.relid);
	test->history.rs = ra_definition_load(test->history.rs, definition, texts_to_resolve(test),
										  &rows);
	test->features = rows.features;
	test->is_private = true;
}

void
ra_backtest_use_no_rules(RaBacktest *test)
{
	RaRuleSet  *rs = test->history.rs = ra_private_rules(test->history.rs);

	rs->nrules = rs->nwaits = 0;
	test->features = ra_read_features(rs->fs.stream_id, NULL);
	test->is_private = test->history.unlike_live = true;
}

/*
 * Return the label and the amount as one text, or NULL without a label.  Another version of the rule set must be
 * loaded with the references that this text names.
 */
static char *
texts_to_resolve(const RaBacktest *test)
{
	if (test->label_text == NULL)
		return NULL;
	return psprintf("%s %s", test->label_text, test->amount_text != NULL ? test->amount_text : "");
}

void
ra_backtest_prepare(RaBacktest *test)
{
	if (!test->is_private)
		test->features = ra_read_features(test->history.rs->fs.stream_id, NULL);
	test->history.inputs = ra_inputs_of_rules(&test->history.rs, test->is_private);
	test->history.deferred = ra_deferred(&test->history.rs->fs);
}

ExprState *
ra_backtest_condition(RaBacktest *test, const char *source)
{
	Node	   *parsed;

	return ra_inputs_add(&test->history.inputs, test->history.rs,
						 compile_expression(test, source, RA_EXPR_CONDITION, &parsed),
						 "the condition");
}

void
ra_backtest_input(RaBacktest *test, char *source, int number, RaInput *input)
{
	RaNames		names;
	Node	   *parsed = parse_expression(test, source, RA_EXPR_INPUT, &names);
	int			level = ra_settings_enter();	/* planning evaluates constant expressions */

	test->history.deferred = NULL;
	input->text = source;
	parsed = ra_input_prepare(input, parsed, test->cxt);
	input->expr = ra_condition_compile(test->history.rs, &names, parsed);
	input->expr = ra_inputs_add(&test->history.inputs, test->history.rs, input->expr,
								psprintf("input %d", number));
	ra_settings_leave(level);
	table_close(names.rel, NoLock);
}

void
ra_backtest_compile_label(RaBacktest *test)
{
	Node	   *label;
	Node	   *amount;

	if (test->label_text == NULL)
	{
		if (test->delay != NULL)
			ereport(WARNING,
					(errmsg("label_delay has no effect without a label"),
					 errhint("Name the column that is known late, as in label => 'is_fraud'.")));
		return;
	}
	test->label = test->stream_label ? compile_stream_label(test, &label) :
		compile_expression(test, test->label_text, RA_EXPR_LABEL, &label);
	if (test->amount_text != NULL)
		test->amount = compile_expression(test, test->amount_text, RA_EXPR_AMOUNT, &amount);
	ra_label_apply(&test->history, label, test->delay);
}

/* Compile the stream's own label, allowing only code that superusers own */
static ExprState *
compile_stream_label(RaBacktest *test, Node **parsed)
{
	int			level = ra_settings_enter();
	ExprState  *volatile state = NULL;

	PG_TRY();
	{
		ra_trust_stand_in = GetUserId();
		state = compile_expression(test, test->label_text, RA_EXPR_LABEL, parsed);
	}
	PG_FINALLY();
	{
		ra_trust_stand_in = InvalidOid;
	}
	PG_END_TRY();
	ra_settings_leave(level);
	return state;
}

static ExprState *
compile_expression(RaBacktest *test, const char *source, RaExprKind kind, Node **parsed)
{
	RaNames		names;
	ExprState  *state;

	*parsed = parse_expression(test, source, kind, &names);
	state = ra_condition_compile(test->history.rs, &names, *parsed);
	table_close(names.rel, NoLock);
	return state;
}

/*
 * Parse an expression, and have the replay also read the uncaptured columns it uses.  The caller
 * closes names->rel.
 */
static Node *
parse_expression(RaBacktest *test, const char *source, RaExprKind kind, RaNames *names)
{
	RaFeatureSet *fs = &test->history.rs->fs;
	Bitmapset  *captured = NULL;
	Node	   *parsed;
	int			level;

	ra_check_row_security(fs->relid);
	ra_names_load(ra_read_stream(fs->stream_id, NULL), test->features, names);
	names->references = fs->references; /* the references of the version that is tested */
	names->nreferences = fs->nreferences;
	level = ra_enter_rule_path(namespace_search_path);
	parsed = ra_expr_parse(names, source, kind, GetUserId());
	ra_settings_leave(level);
	for (int i = 0; i < fs->ncaptured; i++)
		captured = bms_add_member(captured, fs->captured[i]);
	test->history.columns = bms_union(test->history.columns,
									  bms_difference(ra_expr_columns(parsed, NULL), captured));
	return parsed;
}


/*
 * Counting
 */

RaLabel
ra_backtest_label(const RaBacktest *test)
{
	RaFeatureSet *outer = labelled;
	volatile RaLabel label = RA_UNLABELLED;

	if (test->label == NULL)
		return RA_UNLABELLED;
	labelled = &test->history.rs->fs;
	PG_TRY();
	{
		bool		isnull = true;
		bool		fraud = ra_condition_holds(test->history.rs, test->label, &isnull);

		label = isnull ? RA_UNLABELLED : fraud ? RA_FRAUD : RA_LEGITIMATE;
	}
	PG_FINALLY();
	{
		labelled = outer;
	}
	PG_END_TRY();
	return label;
}

/* risk_alert.confirmed(): have analysts confirmed the event that is being labelled as a fraud? */
Datum
ra_confirmed(PG_FUNCTION_ARGS)
{
	bool		isnull;
	Datum		value;
	int64		time;

	if (labelled == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("confirmed() can only be used in a label"),
				 errhint("In a rule, use a feature with counts => 'confirmed'.")));
	value = ra_row_value(labelled, NULL, labelled->time_attno, &isnull);
	PG_RETURN_BOOL(!isnull && ra_time_value(labelled, value, &time) &&
				   ra_is_confirmed(&(RaConfirmations) {labelled, GetActiveSnapshot(), DT_NOEND},
								   NULL, time));
}

Datum
ra_backtest_amount(const RaBacktest *test)
{
	bool		isnull = true;
	Datum		amount = test->amount == NULL ? (Datum) 0 :
		ra_condition_value(test->history.rs, test->amount, &isnull);

	if (isnull || !ra_amount_is_valid(amount))
		return (Datum) 0;
	return PointerGetDatum(PG_DETOAST_DATUM_COPY(amount));
}

void
ra_tally_add(const RaBacktest *test, RaTally *tally, RaLabel label, Datum amount)
{
	Datum		before = tally->amount;
	MemoryContext caller;

	tally->events++;
	tally->frauds += label == RA_FRAUD;
	tally->legitimate += label == RA_LEGITIMATE;
	if (label != RA_FRAUD || amount == (Datum) 0)
		return;
	amount = DirectFunctionCall1(numeric_abs, amount);
	caller = MemoryContextSwitchTo(test->cxt);
	if (before == (Datum) 0)
		tally->amount = datumCopy(amount, false, -1);
	else
	{
		tally->amount = DirectFunctionCall2(numeric_add, before, amount);
		pfree(DatumGetPointer(before));
	}
	MemoryContextSwitchTo(caller);
}

Datum
ra_tally_amount(const RaBacktest *test, const RaTally *tally, bool *isnull)
{
	*isnull = test->amount == NULL || test->has_currencies;
	return tally->amount != (Datum) 0 || *isnull ? tally->amount :
		DirectFunctionCall1(int4_numeric, Int32GetDatum(0));
}

Datum
ra_share(int64 part, int64 whole, bool *isnull)
{
	*isnull = whole == 0;
	return Float8GetDatum(whole == 0 ? 0 : (double) part / (double) whole);
}
