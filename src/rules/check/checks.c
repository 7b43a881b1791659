/*
 * checks.c
 *	  What the configuration functions (SQL) ask before they store something.
 *
 * These functions are called by SECURITY DEFINER functions, as a superuser, and
 * are told who the caller is and what search_path he has.  The caller's
 * expressions are parsed and planned as him, in a security-restricted operation,
 * and under the settings of his session: names, dates and strings mean what they
 * mean in any statement he types.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/relation.h"
#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "executor/spi.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"
#include "utils/varlena.h"

#include "features/define/columns.h"
#include "features/eval/identity.h"
#include "models/file.h"
#include "models/shared.h"
#include "rules/check/alert_text.h"
#include "rules/check/checks.h"
#include "rules/load/load.h"
#include "rules/parse/reason.h"
#include "rules/text/scanner.h"

PG_FUNCTION_INFO_V1(ra_columns);
PG_FUNCTION_INFO_V1(ra_sample);
PG_FUNCTION_INFO_V1(ra_check_condition);
PG_FUNCTION_INFO_V1(ra_check_input);
PG_FUNCTION_INFO_V1(ra_check_value);
PG_FUNCTION_INFO_V1(ra_check_input_types);
PG_FUNCTION_INFO_V1(ra_check_reason);
PG_FUNCTION_INFO_V1(ra_uses_feature);
PG_FUNCTION_INFO_V1(ra_entity_index);

/* Does a rule's stored condition or reason use a feature? */
typedef struct RaUse
{
	int32		stream_id;
	const char *name;
	const char *condition;
	const char *reason;
	Oid			owner;
	RaStored	stored;
	bool		used;
} RaUse;

/* A query that finds a number */
typedef struct RaSample
{
	const char *query;
	float8		number;
	bool		isnull;
} RaSample;

static char *fetch_content(void *arg);
static Datum check_expression(FunctionCallInfo fcinfo, RaExprKind kind);
static void take_sample(void *arg);
static void find_use(void *arg);
static bool mentions(const RaUse *use);
static void open_names(RaChecking *check, int32 stream_id);
static void planning_context(void *arg);
static Datum column_names(Relation rel, int n, const AttrNumber *attnos);


/*
 * risk_alert_internal._columns(relation regclass, list text) returns name[]
 */
Datum
ra_columns(PG_FUNCTION_ARGS)
{
	Relation	rel = try_relation_open(PG_GETARG_OID(0), AccessShareLock);
	int			n;
	AttrNumber *attnos;
	Datum		result;

	if (rel == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_TABLE),
				 errmsg("table with OID %u does not exist", PG_GETARG_OID(0))));
	attnos = ra_parse_columns(rel, text_to_cstring(PG_GETARG_TEXT_PP(1)), "column", &n);
	result = column_names(rel, n, attnos);
	relation_close(rel, NoLock);
	PG_RETURN_DATUM(result);
}

/*
 * risk_alert_internal._sample(relation regclass, query text) returns float8
 *
 * The table's owner runs the query.  Planning it is enough to call functions that he has put into
 * the table's indexes, and they must not run as the superuser who owns our functions.
 */
Datum
ra_sample(PG_FUNCTION_ARGS)
{
	HeapTuple	tuple = SearchSysCache1(RELOID, ObjectIdGetDatum(PG_GETARG_OID(0)));
	RaSample	sample = {text_to_cstring(PG_GETARG_TEXT_PP(1)), 0, true};
	Oid			owner;

	if (!HeapTupleIsValid(tuple))
		PG_RETURN_NULL();
	owner = ((Form_pg_class) GETSTRUCT(tuple))->relowner;
	ReleaseSysCache(tuple);
	if (ra_attempt(owner, take_sample, &sample) != NULL || sample.isnull)
		PG_RETURN_NULL();
	PG_RETURN_FLOAT8(sample.number);
}

static void
take_sample(void *arg)
{
	RaSample   *sample = arg;

	SPI_connect();
	if (SPI_execute(sample->query, true, 1) == SPI_OK_SELECT && SPI_processed == 1)
	{
		Datum		d = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1,
									  &sample->isnull);

		if (!sample->isnull)
			sample->number = DatumGetFloat8(d);
	}
	SPI_finish();
}

/*
 * risk_alert_internal._entity_index(relation regclass, entity name[], event_time name)
 * returns bool; also _key_is_indexed(), which has no third argument
 */
Datum
ra_entity_index(PG_FUNCTION_ARGS)
{
	Relation	rel = try_relation_open(PG_GETARG_OID(0), AccessShareLock);
	Datum	   *names;
	int			n;
	AttrNumber *attnos;
	AttrNumber	time_attno;
	bool		found;

	if (rel == NULL)
		PG_RETURN_BOOL(false);
	deconstruct_array(PG_GETARG_ARRAYTYPE_P(1), NAMEOID, NAMEDATALEN, false, TYPALIGN_CHAR,
					  &names, NULL, &n);
	attnos = palloc(Max(n, 1) * sizeof(AttrNumber));
	time_attno = PG_NARGS() > 2 ? ra_column_by_name(rel, NameStr(*PG_GETARG_NAME(2))) : 0;
	found = time_attno != 0 || PG_NARGS() == 2;
	for (int i = 0; i < n; i++)
	{
		attnos[i] = ra_column_by_name(rel, NameStr(*DatumGetName(names[i])));
		found = found && attnos[i] != 0;
	}
	found = found && ra_entity_has_index(rel, n, attnos, time_attno);
	relation_close(rel, AccessShareLock);
	PG_RETURN_BOOL(found);
}

/*
 * risk_alert_internal._check_condition(stream_id int, condition text, search_path text,
 * owner oid): the canonical text
 */
Datum
ra_check_condition(PG_FUNCTION_ARGS)
{
	return check_expression(fcinfo, RA_EXPR_CONDITION);
}

/* risk_alert_internal._check_input(): the same for an input of a model */
Datum
ra_check_input(PG_FUNCTION_ARGS)
{
	return check_expression(fcinfo, RA_EXPR_INPUT);
}

/* risk_alert_internal._check_value(): the same for an expression of any type, without features */
Datum
ra_check_value(PG_FUNCTION_ARGS)
{
	return check_expression(fcinfo, RA_EXPR_VALUE);
}

/*
 * risk_alert_internal._check_input_types(stream_id int, inputs text[], content text, owner oid,
 * digest text): check that the canonical inputs are text where the model's file has categories of
 * text, and numbers elsewhere
 */
Datum
ra_check_input_types(PG_FUNCTION_ARGS)
{
	RaChecking	check;
	const RaCompiledModel *model;
	Oid			owner = PG_GETARG_OID(3);
	Datum	   *inputs;
	int			n;

	deconstruct_array(PG_GETARG_ARRAYTYPE_P(1), TEXTOID, -1, false, TYPALIGN_INT, &inputs, NULL,
					  &n);
	model = ra_model_use(text_to_cstring(PG_GETARG_TEXT_PP(4)), CurrentMemoryContext, fetch_content,
						 fcinfo);
	ra_check_begin(&check, PG_GETARG_INT32(0), "pg_catalog, pg_temp", owner);
	for (int i = 0; i < Min(n, (int) model->ninputs); i++)
	{
		char	   *source = TextDatumGetCString(inputs[i]);
		Node	   *expr = ra_expr_parse(&check.names, source, RA_EXPR_INPUT, owner);

		ra_model_check_type(model, i, exprType(expr) != FLOAT8OID, source);
	}
	ra_check_end(&check);
	PG_RETURN_VOID();
}

/* Return the model's file, which is needed only if no process has compiled it yet */
static char *
fetch_content(void *arg)
{
	FunctionCallInfo fcinfo = arg;

	return text_to_cstring(PG_GETARG_TEXT_PP(2));
}

static Datum
check_expression(FunctionCallInfo fcinfo, RaExprKind kind)
{
	RaChecking	check;
	Oid			owner = PG_GETARG_OID(3);
	char	   *source = text_to_cstring(PG_GETARG_TEXT_PP(1));
	Node	   *expr;
	text	   *result;

	ra_check_begin(&check, PG_GETARG_INT32(0), text_to_cstring(PG_GETARG_TEXT_PP(2)), owner);
	expr = ra_expr_parse(&check.names, source, kind, owner);
	ra_check_executable(expr, source);
	result = cstring_to_text(ra_expr_canonical(&check.names, expr, kind, owner));
	ra_check_end(&check);
	PG_RETURN_TEXT_P(result);
}

/*
 * risk_alert_internal._check_reason(stream_id int, reason text, owner oid, search_path text): the
 * canonical text
 */
Datum
ra_check_reason(PG_FUNCTION_ARGS)
{
	RaChecking	check;
	List	   *pieces;
	text	   *result;

	open_names(&check, PG_GETARG_INT32(0));
	pieces = ra_reason_parse(&check.names, text_to_cstring(PG_GETARG_TEXT_PP(1)),
							 PG_GETARG_OID(2));
	ra_check_reason_expressions(PG_GETARG_INT32(0), pieces,
								text_to_cstring(PG_GETARG_TEXT_PP(3)), PG_GETARG_OID(2));
	result = cstring_to_text(ra_reason_print(&check.names, pieces));
	relation_close(check.names.rel, NoLock);
	PG_RETURN_TEXT_P(result);
}

/*
 * risk_alert_internal._uses_feature(stream_id int, feature name, condition text, reason
 * text, owner oid) returns bool: the texts as stored.  Those that cannot be
 * parsed now, but may be again some day, use what they mention.
 */
Datum
ra_uses_feature(PG_FUNCTION_ARGS)
{
	RaUse use;
	int			nestlevel = ra_settings_enter();

	use.stream_id = PG_GETARG_INT32(0);
	use.name = NameStr(*PG_GETARG_NAME(1));
	use.condition = text_to_cstring(PG_GETARG_TEXT_PP(2));
	use.reason = text_to_cstring(PG_GETARG_TEXT_PP(3));
	use.owner = PG_GETARG_OID(4);
	use.used = false;
	if (ra_attempt_stored(&use.stored, use.owner, find_use, &use) != NULL)
		use.used = mentions(&use);
	ra_settings_leave(nestlevel);
	PG_RETURN_BOOL(use.used);
}

/* A step of ra_attempt() */
static void
find_use(void *arg)
{
	RaUse *use = arg;
	RaChecking	check;
	int			feature;
	Node	   *condition;
	List	   *pieces;
	ListCell   *lc;
	bool		used;

	open_names(&check, use->stream_id);
	check.names.stored = &use->stored;
	feature = ra_feature_by_name(&check.names, use->name);
	condition = ra_expr_parse(&check.names, use->condition, RA_EXPR_CONDITION, use->owner);
	used = ra_expr_uses_feature(condition, feature);
	pieces = ra_reason_parse_all(&check.names, use->reason, use->owner);
	foreach(lc, pieces)
	{
		const RaReasonPiece *piece = lfirst(lc);

		used = used || (feature >= 0 && piece->feature == feature) ||
			ra_expr_uses_feature(piece->expr, feature);
	}
	relation_close(check.names.rel, NoLock);
	use->used = used;
}

/* Is the name an identifier of the condition or the reason? */
static bool
mentions(const RaUse *use)
{
	ListCell   *lc;

	foreach(lc, ra_scan_identifiers(use->condition, use->reason))
	{
		if (strcmp(lfirst(lc), use->name) == 0)
			return true;
	}
	return false;
}

static void
open_names(RaChecking *check, int32 stream_id)
{
	RaStreamRow *stream = ra_read_stream(stream_id, NULL);

	if (stream == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("stream with ID %d does not exist", stream_id)));
	ra_names_load(stream, ra_read_features(stream_id, NULL), &check->names);
}

/*
 * An error on the way undoes what is changed here with the (sub)transaction.
 */
void
ra_check_begin(RaChecking *check, int32 stream_id, const char *search_path, Oid owner)
{
	open_names(check, stream_id);
	if (!SearchSysCacheExists1(AUTHOID, ObjectIdGetDatum(owner)))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("role with OID %u does not exist", owner)));
	ra_become(owner, &check->save);
	check->nestlevel = ra_enter_rule_path(search_path);
}

int
ra_enter_rule_path(const char *search_path)
{
	int			nestlevel = NewGUCNestLevel();

	while (*search_path == ' ')
		search_path++;
	if (*search_path != '\0')
		search_path = psprintf("%s, risk_alert", search_path);
	else
		search_path = "risk_alert";
	(void) set_config_option("search_path", search_path, PGC_USERSET, PGC_S_SESSION,
							 GUC_ACTION_SAVE, true, 0, false);
	return nestlevel;
}

void
ra_check_end(RaChecking *check)
{
	AtEOXact_GUC(true, check->nestlevel);
	ra_unbecome(&check->save);
	relation_close(check->names.rel, NoLock);
}

void
ra_check_executable(Node *expr, const char *text)
{
	int			nestlevel = ra_settings_enter();
	ErrorContextCallback callback;

	callback.callback = planning_context;
	callback.arg = unconstify(char *, text);
	callback.previous = error_context_stack;
	error_context_stack = &callback;
	(void) ExecInitExpr(expression_planner(copyObject((Expr *) expr)), NULL);
	error_context_stack = callback.previous;
	ra_settings_leave(nestlevel);
}

static void
planning_context(void *arg)
{
	errcontext("planning of the expression: %s", (char *) arg);
}

AttrNumber *
ra_parse_columns(Relation rel, const char *list, const char *what, int *n)
{
	RaNames		names = {rel, 0, NULL};
	List	   *parsed;
	AttrNumber *attnos;
	ListCell   *lc;

	if (!SplitIdentifierString(pstrdup(list), ',', &parsed))
		ereport(ERROR,
				(errcode(ERRCODE_SYNTAX_ERROR),
				 errmsg("invalid list of columns: %s", list),
				 errhint("Write column names separated by commas, those with odd characters in double quotes.")));
	if (parsed == NIL)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("%s must name at least one column", what)));

	attnos = palloc(list_length(parsed) * sizeof(AttrNumber));
	*n = 0;
	foreach(lc, parsed)
	{
		const char *name = lfirst(lc);
		AttrNumber	attno = ra_stored_column(rel, name);

		if (attno == 0)
		{
			char	   *hint = ra_similar_names(&names, name, false);

			ereport(ERROR,
					(errcode(ERRCODE_UNDEFINED_COLUMN),
					 errmsg("column \"%s\" of table \"%s\" does not exist",
							name, RelationGetRelationName(rel)),
					 hint != NULL ? errhint("%s", hint) : 0));
		}
		for (int i = 0; i < *n; i++)
		{
			if (attnos[i] == attno)
				ereport(ERROR,
						(errcode(ERRCODE_DUPLICATE_COLUMN),
						 errmsg("column \"%s\" is named twice", name),
						 errdetail("The list is: %s", list)));
		}
		attnos[(*n)++] = attno;
	}
	return attnos;
}

static Datum
column_names(Relation rel, int n, const AttrNumber *attnos)
{
	Datum	   *names = palloc(n * sizeof(Datum));

	for (int i = 0; i < n; i++)
		names[i] = NameGetDatum(&TupleDescAttr(RelationGetDescr(rel), attnos[i] - 1)->attname);
	return PointerGetDatum(construct_array(names, n, NAMEOID, NAMEDATALEN, false, TYPALIGN_CHAR));
}
