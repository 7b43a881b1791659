/*
 * options.c
 *	  A screen's options, with the columns that they name looked up in its table.
 *
 * For a trigger made with CREATE TRIGGER, invalid arguments are reported when it first fires.
 * add_screen() validates them before it creates the trigger, and also checks that the columns can
 * hold every value that the screen may write.
 */
#include "postgres.h"

#include "access/table.h"
#include "catalog/pg_type.h"
#include "fmgr.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/varlena.h"

#include "base/arguments.h"
#include "features/eval/identity.h"
#include "rules/parse/expr.h"
#include "screen/row/options.h"

/* The values that hold_values() tries to convert to a column's type */
typedef struct Trial
{
	Relation	rel;
	AttrNumber	attno;
	const char *const *values;
	bool		may_be_null;	/* true if NULL must be accepted too */
} Trial;

PG_FUNCTION_INFO_V1(ra_check_screen);

static void resolve_options(Relation rel, int n, char **given, bool by_add_screen,
							RaScreenOptions *found);
static AttrNumber find_column(Relation rel, const char *name, const char *type);
static List *read_entity(Relation rel, const char *columns);
static char *add_column(Relation rel, const char *name, const char *type);
static char *full_name(Relation rel);
static void check_column(Relation rel, AttrNumber attno, const char *remedy,
						 const char *const *values, const char *null_for);
static void hold_values(void *arg);


void
ra_screen_options(Relation rel, const Trigger *trigger, RaScreenOptions *found)
{
	resolve_options(rel, trigger->tgnargs, trigger->tgargs,
					strcmp(trigger->tgname, "risk_alert_screen") == 0, found);
}

/* Parse and validate n arguments.  by_add_screen is true for the trigger of add_screen(). */
static void
resolve_options(Relation rel, int n, char **given, bool by_add_screen, RaScreenOptions *found)
{
	RaScreenArguments parsed = ra_parse_screen(n, given);
	ListCell   *lc;

	*found = (RaScreenOptions) {
		.on_deny = parsed.on_deny, .concurrency = parsed.concurrency, .timeout = parsed.timeout,
		.updates = parsed.given[RA_ARG_UPDATES] != NULL ? parsed.updates : by_add_screen,
		.on_failure = parsed.on_failure
	};
	if (n < 2)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("risk_alert.screen() needs the names of two columns, for score and "
						"decision"),
				 errhint("Either may be '': EXECUTE FUNCTION risk_alert.screen('risk_score', "
						 "'')")));
	found->score_attno = find_column(rel, parsed.given[RA_ARG_SCORE_COLUMN], "int");
	found->decision_attno = find_column(rel, parsed.given[RA_ARG_DECISION_COLUMN], "text");
	if (parsed.invalid != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("risk_alert.screen() has no option \"%s\"", parsed.invalid),
				 errhint("There are on_deny=mark|skip|error, concurrency=committed|pending|serial, "
						 "entity=card_id, timeout=50ms, on_failure=safe|open|review|closed, "
						 "updates=true, skipped_column=risk_skipped and result_column=risk.")));
	foreach(lc, parsed.entities)
		found->entities = lappend(found->entities, read_entity(rel, lfirst(lc)));
	found->skipped_attno = find_column(rel, parsed.given[RA_ARG_SKIPPED_COLUMN], "text");
	found->result_attno = find_column(rel, parsed.given[RA_ARG_RESULT_COLUMN], "jsonb");
	if (found->skipped_attno != InvalidAttrNumber &&
		(found->skipped_attno == found->score_attno ||
		 found->skipped_attno == found->decision_attno))
		ereport(ERROR,
				(errcode(ERRCODE_DUPLICATE_COLUMN),
				 errmsg("skipped_column must be another column than those of score and decision"),
				 errhint("%s", add_column(rel, "risk_skipped", "text"))));
	if (found->result_attno != InvalidAttrNumber &&
		(found->result_attno == found->score_attno || found->result_attno == found->skipped_attno ||
		 found->result_attno == found->decision_attno ||
		 getBaseType(TupleDescAttr(RelationGetDescr(rel), found->result_attno - 1)->atttypid) !=
		 JSONBOID))
		ereport(ERROR,
				(errcode(ERRCODE_DATATYPE_MISMATCH),
				 errmsg("result_column must be a column of its own, of type jsonb"),
				 errhint("%s", add_column(rel, "risk", "jsonb"))));
	if (found->entities != NIL && found->concurrency == RA_CONCURRENCY_COMMITTED)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("payments of an entity wait for each other only with concurrency pending "
						"or serial"),
				 errhint("Choose one of them, or name no entity.")));
}

static AttrNumber
find_column(Relation rel, const char *name, const char *type)
{
	AttrNumber	attno;

	if (name == NULL)
		return InvalidAttrNumber;
	attno = get_attnum(RelationGetRelid(rel), name);
	if (attno <= 0)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_COLUMN),
				 errmsg("table \"%s\" has no column \"%s\", which risk_alert.screen() is to fill "
						"in", RelationGetRelationName(rel), name),
				 errhint("%s", add_column(rel, name, type))));
	return attno;
}

/*
 * Return, for a hint, an ALTER TABLE that adds the column; a number is appended to a name that is
 * taken
 */
static char *
add_column(Relation rel, const char *name, const char *type)
{
	const char *free = name;

	for (int i = 2; get_attnum(RelationGetRelid(rel), free) != InvalidAttrNumber; i++)
		free = psprintf("%s_%d", name, i);
	return psprintf("ALTER TABLE %s ADD COLUMN %s %s", full_name(rel), quote_identifier(free),
					type);
}

static char *
full_name(Relation rel)
{
	return quote_qualified_identifier(get_namespace_name(RelationGetNamespace(rel)),
									  RelationGetRelationName(rel));
}

/* Parse the option "entity", a list of columns as in create_feature(), into a list of names */
static List *
read_entity(Relation rel, const char *columns)
{
	List	   *names;
	ListCell   *lc;

	if (!SplitIdentifierString(pstrdup(columns), ',', &names) || names == NIL)
		ereport(ERROR,
				(errcode(ERRCODE_SYNTAX_ERROR),
				 errmsg("invalid list of columns: \"%s\"", columns),
				 errhint("Write column names separated by commas, those with odd characters in "
						 "double quotes.")));
	foreach(lc, names)
	{
		if (ra_stored_column(rel, lfirst(lc)) == InvalidAttrNumber)
		{
			RaNames		known = {rel, 0, NULL};
			char	   *hint = ra_similar_names(&known, lfirst(lc), false);

			ereport(ERROR,
					(errcode(ERRCODE_UNDEFINED_COLUMN),
					 errmsg("column \"%s\" of table \"%s\" does not exist",
							(char *) lfirst(lc), RelationGetRelationName(rel)),
					 hint != NULL ? errhint("%s", hint) : 0));
		}
	}
	return names;
}

Datum
ra_screen_value(Relation rel, AttrNumber attno, char *text)
{
	Form_pg_attribute att = TupleDescAttr(RelationGetDescr(rel), attno - 1);
	Oid			input;
	Oid			ioparam;

	getTypeInputInfo(att->atttypid, &input, &ioparam);
	return OidInputFunctionCall(input, text, ioparam, att->atttypmod);
}


/*
 * risk_alert_internal._check_screen(relation regclass, arguments text[]): raise an error if the
 * arguments are invalid, or a column cannot hold what the screen writes.
 */
Datum
ra_check_screen(PG_FUNCTION_ARGS)
{
	static const char *const scores[] = {"0", "100", NULL};
	static const char *const decisions[] = {"approve", "review", "deny", NULL};
	static const char *const results[] = {"{\"decision\": \"approve\", \"score\": 0}", NULL};
	Relation	rel = try_table_open(PG_GETARG_OID(0), AccessShareLock);
	char		long_text[RA_SCREEN_SKIPPED_MAX + 1] = "";
	const char *const skipped[] = {memset(long_text, 'x', RA_SCREEN_SKIPPED_MAX), NULL};
	RaScreenOptions found;
	int			n;
	char	  **given = ra_texts(PG_GETARG_ARRAYTYPE_P(1), "an argument", &n);

	if (rel == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_TABLE),
				 errmsg("relation with OID %u does not exist", PG_GETARG_OID(0))));
	resolve_options(rel, n, given, true, &found);
	check_column(rel, found.score_attno, add_column(rel, "risk_score", "int"), scores,
				 "cannot be scored");
	check_column(rel, found.decision_attno, add_column(rel, "risk_decision", "text"), decisions,
				 found.on_failure == RA_FAIL_OPEN ? "cannot be scored" : NULL);
	check_column(rel, found.skipped_attno, add_column(rel, "risk_skipped", "text"), skipped,
				 "are scored in full");
	check_column(rel, found.result_attno, add_column(rel, "risk", "jsonb"), results,
				 "have not passed the screen");
	table_close(rel, NoLock);
	PG_RETURN_VOID();
}

/*
 * Raise an error unless the column can hold these values.  If null_for is given, the column must
 * accept NULL too; that text describes the rows that get NULL, for the message.
 */
static void
check_column(Relation rel, AttrNumber attno, const char *remedy, const char *const *values,
			 const char *null_for)
{
	Trial		trial = {rel, attno, values, null_for != NULL};
	Form_pg_attribute att;
	char	   *failure = "It is generated from others.";

	if (attno == InvalidAttrNumber)
		return;
	att = TupleDescAttr(RelationGetDescr(rel), attno - 1);
	if (att->attnotnull && null_for != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_NOT_NULL_VIOLATION),
				 errmsg("column \"%s\" of table \"%s\" must be able to be NULL",
						NameStr(att->attname), RelationGetRelationName(rel)),
				 errdetail("Rows that %s have NULL there.", null_for),
				 errhint("ALTER TABLE %s ALTER COLUMN %s DROP NOT NULL", full_name(rel),
						 quote_identifier(NameStr(att->attname)))));

	/* a domain's constraints may call functions, so run them as the table's owner */
	if (!att->attgenerated)
		failure = ra_attempt(rel->rd_rel->relowner, hold_values, &trial);
	if (failure != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_DATATYPE_MISMATCH),
				 errmsg("risk_alert.screen() cannot fill in column \"%s\" of table \"%s\"",
						NameStr(att->attname), RelationGetRelationName(rel)),
				 errdetail("%s", failure),
				 errhint("%s", remedy)));
}

static void
hold_values(void *arg)
{
	const Trial *trial = arg;

	for (int v = 0; trial->values[v] != NULL; v++)
		(void) ra_screen_value(trial->rel, trial->attno, pstrdup(trial->values[v]));
	if (trial->may_be_null)
		(void) ra_screen_value(trial->rel, trial->attno, NULL);
}
