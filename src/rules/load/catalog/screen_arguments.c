/*
 * screen_arguments.c
 *	  Parses the arguments of a trigger with risk_alert.screen().
 *
 * This file has the arguments' syntax and defaults, for C and for SQL.  It accepts anything, since
 * rule sets and checks must also cope with a trigger that is wrong.  screen/row/options.c looks up
 * the columns, and reports invalid arguments.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/pg_trigger.h"
#include "catalog/pg_type.h"
#include "funcapi.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/guc.h"

#include "base/arguments.h"
#include "rules/load/catalog/screen_arguments.h"

static const struct
{
	const char *name;
	const char *values[5];		/* the allowed values, in the order of their enum; none if any text
								 * is allowed */
}			syntax[RA_ARG_UNKNOWN] = {
	[RA_ARG_SCORE_COLUMN] = {"score_column"},
	[RA_ARG_DECISION_COLUMN] = {"decision_column"},
	[RA_ARG_SKIPPED_COLUMN] = {"skipped_column"},
	[RA_ARG_RESULT_COLUMN] = {"result_column"},
	[RA_ARG_ON_DENY] = {"on_deny", {"mark", "skip", "error"}},
	[RA_ARG_CONCURRENCY] = {"concurrency", {"committed", "pending", "serial"}},
	[RA_ARG_ON_FAILURE] = {"on_failure", {"open", "review", "safe", "closed"}},
	[RA_ARG_TIMEOUT] = {"timeout"},
	[RA_ARG_UPDATES] = {"updates", {"false", "true"}},
	[RA_ARG_ENTITY] = {"entity"}
};

PG_FUNCTION_INFO_V1(ra_parse_screen_fn);

static int	read_value(RaScreenArgument which, const char *value);
static Datum text_array(const List *texts);

RaScreenArguments
ra_parse_screen(int n, char *const *arguments)
{
	RaScreenArguments parsed = {0};
	int			numbers[RA_ARG_UNKNOWN] = {
		[RA_ARG_ON_DENY] = -1, [RA_ARG_CONCURRENCY] = RA_CONCURRENCY_PENDING,
		[RA_ARG_ON_FAILURE] = RA_FAIL_SAFE, [RA_ARG_UPDATES] = true
	};

	for (int i = 0; i < n; i++)
	{
		const char *value;
		RaScreenArgument which = ra_screen_argument(i, arguments[i], &value);
		int			number = which != RA_ARG_UNKNOWN ? read_value(which, value) : -1;

		if (number >= 0)
			numbers[which] = number;
		else if (parsed.invalid == NULL)
			parsed.invalid = arguments[i];
		if (which != RA_ARG_UNKNOWN)
			parsed.given[which] = which < RA_SCREEN_COLUMNS && value[0] == '\0' ? NULL : value;
		if (which == RA_ARG_ENTITY)
			parsed.entities = lappend(parsed.entities, unconstify(char *, value));
	}
	parsed.marks = parsed.given[RA_ARG_DECISION_COLUMN] != NULL ||
		parsed.given[RA_ARG_RESULT_COLUMN] != NULL;
	if (numbers[RA_ARG_ON_DENY] < 0)
		numbers[RA_ARG_ON_DENY] = parsed.marks ? RA_DENY_MARK : RA_DENY_ERROR;
	parsed.on_deny = (RaOnDeny) numbers[RA_ARG_ON_DENY];
	parsed.concurrency = (RaConcurrency) numbers[RA_ARG_CONCURRENCY];
	parsed.on_failure = (RaOnFailure) numbers[RA_ARG_ON_FAILURE];
	parsed.timeout = numbers[RA_ARG_TIMEOUT];
	parsed.updates = numbers[RA_ARG_UPDATES];
	return parsed;
}

RaScreenArguments
ra_parse_screen_row(HeapTuple trigger, TupleDesc desc)
{
	int			n = ((Form_pg_trigger) GETSTRUCT(trigger))->tgnargs;
	char	  **arguments = palloc(n * sizeof(char *));
	bool		isnull;
	Datum		bytes = heap_getattr(trigger, Anum_pg_trigger_tgargs, desc, &isnull);
	char	   *next = VARDATA(DatumGetByteaPCopy(bytes));

	/* each argument ends with a zero byte */
	for (int i = 0; i < n; i++, next += strlen(next) + 1)
		arguments[i] = next;
	return ra_parse_screen(n, arguments);
}

RaScreenArgument
ra_screen_argument(int position, const char *argument, const char **value)
{
	size_t		length;

	*value = argument;
	if (position <= RA_ARG_DECISION_COLUMN)
		return (RaScreenArgument) position;
	length = strcspn(argument, "=");
	for (int which = RA_ARG_SKIPPED_COLUMN; argument[length] && which < RA_ARG_UNKNOWN; which++)
	{
		if (strncmp(syntax[which].name, argument, length) == 0 &&
			syntax[which].name[length] == '\0')
		{
			*value = argument + length + 1;
			return (RaScreenArgument) which;
		}
	}
	return RA_ARG_UNKNOWN;
}

/* Return a value as milliseconds, an enum, or 0 for a text; negative if it is invalid */
static int
read_value(RaScreenArgument which, const char *value)
{
	const char *const *values = syntax[which].values;
	int			ms;

	if (which == RA_ARG_TIMEOUT)
		return parse_int(value, &ms, GUC_UNIT_MS, NULL) ? ms : -1;
	for (int v = 0; values[v] != NULL; v++)
	{
		if (strcmp(values[v], value) == 0)
			return v;
	}
	return values[0] == NULL ? 0 : -1;
}

/*
 * risk_alert_internal._parse_screen(arguments text[]): return one column for each RaScreenArgument,
 * followed by the columns that the screen fills in and the names of the given arguments.  An
 * invalid value is returned as it is, so that alter_screen() reports it instead of dropping it.
 */
Datum
ra_parse_screen_fn(PG_FUNCTION_ARGS)
{
	int			n;
	char	  **arguments = ra_texts(PG_GETARG_ARRAYTYPE_P(0), "an argument", &n);
	RaScreenArguments parsed = ra_parse_screen(n, arguments);
	const char *defaults[RA_ARG_UNKNOWN] = {
		[RA_ARG_ON_DENY] = syntax[RA_ARG_ON_DENY].values[parsed.on_deny],
		[RA_ARG_CONCURRENCY] = syntax[RA_ARG_CONCURRENCY].values[parsed.concurrency],
		[RA_ARG_ON_FAILURE] = syntax[RA_ARG_ON_FAILURE].values[parsed.on_failure]
	};
	Datum		values[RA_ARG_UNKNOWN + 2];
	bool		nulls[RA_ARG_UNKNOWN + 2] = {0};
	List	   *columns = NIL;
	List	   *given = NIL;
	TupleDesc	desc;

	if (get_call_result_type(fcinfo, NULL, &desc) != TYPEFUNC_COMPOSITE ||
		desc->natts != lengthof(values))
		elog(ERROR, "wrong result type of _parse_screen()");
	for (int which = 0; which < RA_ARG_UPDATES; which++)
	{
		const char *text = parsed.given[which] != NULL ? parsed.given[which] : defaults[which];

		nulls[which] = text == NULL;
		values[which] = text != NULL ? CStringGetTextDatum(text) : (Datum) 0;
	}
	for (int which = 0; which < RA_ARG_UNKNOWN; which++)
	{
		if (parsed.given[which] != NULL)
			given = lappend(given, unconstify(char *, syntax[which].name));
		if (parsed.given[which] != NULL && which < RA_SCREEN_COLUMNS)
			columns = lappend(columns, unconstify(char *, parsed.given[which]));
	}
	values[RA_ARG_UPDATES] = BoolGetDatum(parsed.updates);
	values[RA_ARG_ENTITY] = text_array(parsed.entities);
	values[RA_ARG_UNKNOWN] = text_array(columns);
	values[RA_ARG_UNKNOWN + 1] = text_array(given);
	return HeapTupleGetDatum(heap_form_tuple(BlessTupleDesc(desc), values, nulls));
}

/* Convert a list of C strings to a text[] */
static Datum
text_array(const List *texts)
{
	Datum	   *elements = palloc(list_length(texts) * sizeof(Datum));

	for (int i = 0; i < list_length(texts); i++)
		elements[i] = CStringGetTextDatum(list_nth(texts, i));
	return PointerGetDatum(construct_array_builtin(elements, list_length(texts), TEXTOID));
}
