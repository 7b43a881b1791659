/*
 * scanner.c
 *	  Tells what a stored expression or reason uses, without looking anything up.
 *
 * PostgreSQL's lexer splits the text into tokens, which are then grouped into terms.  No catalog is
 * read and no lock is taken, so this works in a payment's session, and for earlier versions of a
 * rule set whose columns are gone.
 *
 * The grammar is not needed, because stored texts are canonical (rules/parse/print.c): keywords
 * are in upper case, and a function's name touches its parenthesis.  So lists, sort orders and
 * whole queries can be scanned too, and a text that this server cannot parse does not make the
 * questions about other rules fail.  pack_text.c and flow.c do use the grammar: the first reads
 * what users write, and the second needs a tree.
 */
#include "postgres.h"

#include <ctype.h>

#include "catalog/pg_type.h"
#include "funcapi.h"
#include "parser/scanner.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/tuplestore.h"

#include "base/compat.h"
#include "features/define/calendar.h"
#include "rules/text/scanner.h"

/* Words that continue the name of a type */
static const char *const type_words[] = {
	"day", "hour", "minute", "month", "precision", "second", "time", "to", "varying", "with",
	"without", "year", "zone", NULL
};

/* A name after one of these is no column: (a).city, EXTRACT(day FROM a), XMLFOREST(a AS b) */
static const char *const before_labels[] = {".", "as", "extract", "name", "returning", NULL};

PG_FUNCTION_INFO_V1(ra_expression_list);
PG_FUNCTION_INFO_V1(ra_expression_terms);
PG_FUNCTION_INFO_V1(ra_scan_reason);

static void read_tokens(const char *text, RaToken *token);
static void read_term(const char *text, RaTerm *term, const RaTerm *previous);
static void read_name(RaTerm *term, const RaToken *token);
static const RaToken *find_closing(const RaToken *open, bool or_comma);
static bool opens_arguments(const RaToken *token);
static bool is_among(const char *word, const char *const *words);
static const char *find_placeholder(const char *reason, const char **close);
static const char *find_brace(const char *open, const char *quotes);
static Datum split_list(const char *text, const RaToken *open, Datum *parameters);
static Datum text_between(const char *text, int start, int end);

const RaToken *
ra_scan_tokens(const char *text)
{
	MemoryContext context = CurrentMemoryContext;
	RaToken    *first = palloc0(sizeof(RaToken));
	int			level = client_min_messages;

	/* suppress notices about truncated identifiers, since the text may be prose with long words */
	client_min_messages = Max(level, WARNING);

	/* the lexer holds nothing but memory, so its errors need no subtransaction */
	PG_TRY();
	{
		read_tokens(text, first);
	}
	PG_CATCH();
	{
		client_min_messages = level;
		if (geterrcode() != ERRCODE_SYNTAX_ERROR &&
			ERRCODE_TO_CATEGORY(geterrcode()) != ERRCODE_DATA_EXCEPTION)
			PG_RE_THROW();
		MemoryContextSwitchTo(context);
		FlushErrorState();
	}
	PG_END_TRY();
	client_min_messages = level;
	return first;
}

List *
ra_scan_terms(const char *text)
{
	List	   *terms = NIL;

	if (ra_calendar_zone_name(text) != NULL)
		return NIL;
	for (const RaToken *token = ra_scan_tokens(text); token->code != RA_TOKEN_END;)
	{
		RaTerm	   *term = palloc(sizeof(RaTerm));

		*term = (RaTerm) {RA_TERM_OTHER, token, token, NULL, token->value};
		read_term(text, term, terms != NIL ? llast(terms) : NULL);
		terms = lappend(terms, term);
		token = term->last->next;
	}
	return terms;
}

bool
ra_scan_calls(const char *text, const char *function)
{
	ListCell   *lc;

	if (strstr(text, function) == NULL)
		return false;
	foreach(lc, ra_scan_terms(text))
	{
		const RaTerm *term = lfirst(lc);

		if (term->kind == RA_TERM_CALL && strcmp(term->name, function) == 0 &&
			term->qualifier != NULL && strcmp(term->qualifier, "risk_alert") == 0)
			return true;
	}
	return false;
}

List *
ra_scan_identifiers(const char *expression, const char *reason)
{
	const RaToken *token = ra_scan_tokens(expression != NULL ? expression : "");
	List	   *names = NIL;
	const char *open;

	for (; token->code != RA_TOKEN_END; token = token->next)
	{
		if (token->code == RA_TOKEN_NAME)
			names = lappend(names, unconstify(char *, token->value));
	}
	while (reason != NULL && (open = find_placeholder(reason, &reason)) != NULL)
	{
		char	   *inside = pnstrdup(open + 1, reason - open - 1);

		/* a placeholder may be a single name without quotes, so add its whole text as a name too */
		names = list_concat(lappend(names, inside), ra_scan_identifiers(inside, NULL));
	}
	return names;
}

/* risk_alert_internal._expression_terms(expression text) */
Datum
ra_expression_terms(PG_FUNCTION_ARGS)
{
	static const char *const kinds[] = {
		"other", "column", "call", "cast", "collation", "operator", "string"
	};
	const char *source = text_to_cstring(PG_GETARG_TEXT_PP(0));
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;
	ListCell   *lc;

	InitMaterializedSRF(fcinfo, 0);
	foreach(lc, ra_scan_terms(source))
	{
		const RaTerm *term = lfirst(lc);
		bool		is_call = term->kind == RA_TERM_CALL;
		const RaToken *last = is_call ? find_closing(term->last, false) : term->last;
		Datum		values[7] = {Int32GetDatum(foreach_current_index(lc) + 1)};
		bool		nulls[7] = {[3] = term->qualifier == NULL, [5] = !is_call, [6] = !is_call};

		values[1] = CStringGetTextDatum(kinds[term->kind]);
		values[2] = text_between(source, term->first->start, last->end);
		if (term->qualifier != NULL)
			values[3] = CStringGetTextDatum(term->qualifier);
		values[4] = CStringGetTextDatum(term->name);
		if (is_call)
			values[5] = split_list(source, term->last, &values[6]);
		tuplestore_putvalues(result->setResult, result->setDesc, values, nulls);
	}
	PG_RETURN_NULL();
}

/* risk_alert_internal._expression_list(list text) */
Datum
ra_expression_list(PG_FUNCTION_ARGS)
{
	const char *source = psprintf("(%s)", text_to_cstring(PG_GETARG_TEXT_PP(0)));
	Datum		unused;

	return split_list(source, ra_scan_tokens(source), &unused);
}

/* risk_alert_internal._scan_reason(reason text) */
Datum
ra_scan_reason(PG_FUNCTION_ARGS)
{
	const char *rest = text_to_cstring(PG_GETARG_TEXT_PP(0));
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;

	InitMaterializedSRF(fcinfo, 0);
	while (*rest != '\0')
	{
		const char *close = NULL;
		const char *open = find_placeholder(rest, &close);
		int			length = open == NULL ? strlen(rest) : (open > rest ? open : close + 1) - rest;
		Datum		values[2] = {text_between(rest, 0, length)};
		bool		nulls[2] = {false, open != rest};

		if (open == rest)
			values[1] = text_between(rest, 1, length - 1);
		tuplestore_putvalues(result->setResult, result->setDesc, values, nulls);
		rest += length;
	}
	PG_RETURN_NULL();
}

/* Fill in the tokens.  The chain stays terminated if the lexer throws an error. */
static void
read_tokens(const char *text, RaToken *token)
{
	int			length = (int) strlen(text);
	RaToken    *end = palloc(sizeof(RaToken));
	core_yy_extra_type extra;
	core_yyscan_t scanner = scanner_init(text, &extra, &ScanKeywords, ScanKeywordTokens);

	ra_scanner_standard_strings(&extra);
	*end = (RaToken) {RA_TOKEN_END, length, length, "", end};
	for (int position = 0;; token = token->next)
	{
		core_YYSTYPE value;
		YYLTYPE		start;
		int			code;

		*token = (RaToken) {RA_TOKEN_INVALID, position, length, "", end};
		code = core_yylex(&value, &start, scanner);
		if (code == RA_TOKEN_END)
			break;

		/* the lexer has put a zero byte after the token, in its copy of the text */
		position = start + (int) strlen(extra.scanbuf + start);
		*token = (RaToken) {code, start, position, NULL, palloc(sizeof(RaToken))};
		if (code == RA_TOKEN_NAME || code == RA_TOKEN_STRING)
			token->value = value.str;
		else if (code <= RA_TOKEN_ARROW || !isalpha((unsigned char) text[start]))
			token->value = pstrdup(extra.scanbuf + start);
		else
		{
			/* many keywords are also allowed as names, and these are stored in lower case */
			bool		is_name = text[start] == value.keyword[0] &&
				strcmp(value.keyword, "true") != 0 && strcmp(value.keyword, "false") != 0;

			token->code = is_name ? RA_TOKEN_NAME : RA_TOKEN_KEYWORD;
			token->value = value.keyword;
		}
	}
	*token = *end;
	scanner_finish(scanner);
}

/* Extend a term of one token by those that belong to it, and set its kind */
static void
read_term(const char *text, RaTerm *term, const RaTerm *previous)
{
	const RaToken *token = term->first;
	const char *keyword = token->code == RA_TOKEN_KEYWORD ? token->value : "";

	if (token->code == RA_TOKEN_CAST || strcmp(keyword, "collate") == 0)
	{
		term->kind = token->code == RA_TOKEN_CAST ? RA_TERM_CAST : RA_TERM_COLLATION;
		term->first = token->next;
		read_name(term, term->first);
		while (term->kind == RA_TERM_CAST)
		{
			token = term->last->next;
			if (opens_arguments(term->last))
				term->last = find_closing(token, false);
			else if (text[token->start] == token->value[0] && is_among(token->value, type_words))
				term->last = token;
			else
				break;
		}
	}
	else if (strcmp(keyword, "operator") == 0 && opens_arguments(token))
	{
		term->kind = RA_TERM_OPERATOR;
		read_name(term, token->next->next);
		term->last = find_closing(token->next, false);
	}
	else if (token->code == RA_TOKEN_NAME || token->code == RA_TOKEN_KEYWORD)
	{
		bool		is_label = previous != NULL && is_among(previous->name, before_labels) &&
			(previous->first->code == RA_TOKEN_KEYWORD || previous->first->code == '.');

		read_name(term, token);
		if (opens_arguments(term->last))
		{
			term->kind = RA_TERM_CALL;
			term->last = term->last->next;
		}
		else if (token->code == RA_TOKEN_NAME && !is_label &&
				 term->last->next->code != RA_TOKEN_ARROW)
			term->kind = RA_TERM_COLUMN;
	}
	else if (token->code == RA_TOKEN_STRING)
		term->kind = RA_TERM_STRING;
	else if (token->code != RA_TOKEN_ARROW && strspn(token->value, "+-*/<>=~!@#%^&|`?") > 0)
		term->kind = RA_TERM_OPERATOR;
}

/* Read a name with its qualifiers into a term */
static void
read_name(RaTerm *term, const RaToken *token)
{
	for (; token->next->code == '.'; token = token->next->next)
		term->qualifier = token->value;
	term->name = token->value;
	term->last = token;
}

/* Return the bracket that closes an opening one, or the next comma between them, or else the end */
static const RaToken *
find_closing(const RaToken *open, bool or_comma)
{
	const RaToken *token = open->next;

	for (int depth = 0; token->code != RA_TOKEN_END; token = token->next)
	{
		depth += (token->code == '(' || token->code == '[') -
			(token->code == ')' || token->code == ']');
		if (depth < 0 || (depth == 0 && or_comma && token->code == ','))
			break;
	}
	return token;
}

/* Does an opening parenthesis follow the token, without a space? */
static bool
opens_arguments(const RaToken *token)
{
	return token->next->code == '(' && token->next->start == token->end;
}

/* Is the word in an array that ends with NULL? */
static bool
is_among(const char *word, const char *const *words)
{
	while (*words != NULL && strcmp(word, *words) != 0)
		words++;
	return *words != NULL;
}

/*
 * Return the next "{" that opens a placeholder of a reason, or NULL, and set *close to its "}".
 * {(...)} is an expression, whose strings may contain braces.  In a name, ' is no quote.
 */
static const char *
find_placeholder(const char *reason, const char **close)
{
	for (const char *open = reason; (open = strchr(open, '{')) != NULL;
		 open += open[1] == '{' ? 2 : 1)
	{
		*close = open[1] == '(' ? find_brace(open, "'\"") : NULL;
		if (*close == NULL || (*close)[-1] != ')')
			*close = find_brace(open, "\"");
		if (*close != NULL && *close > open + 1)
			return open;
	}
	return NULL;
}

/* Find the next brace after "open" that is not enclosed in any of "quotes".  Return it if it is "}", or else NULL. */
static const char *
find_brace(const char *open, const char *quotes)
{
	for (const char *p = open + 1; *p != '\0' && *p != '{'; p++)
	{
		if (*p == '}')
			return p;
		if (strchr(quotes, *p) != NULL && (p = strchr(p + 1, *p)) == NULL)
			break;
	}
	return NULL;
}

/* Return an array of the items after a parenthesis.  *parameters gets their names, or ''. */
static Datum
split_list(const char *text, const RaToken *open, Datum *parameters)
{
	ArrayBuildState *items = initArrayResult(TEXTOID, CurrentMemoryContext, false);
	ArrayBuildState *names = initArrayResult(TEXTOID, CurrentMemoryContext, false);

	for (bool more = open->next->code != ')'; more; more = open->code == ',')
	{
		bool		is_named = open->next->next->code == RA_TOKEN_ARROW;
		int			start = (is_named ? open->next->next : open)->next->start;

		accumArrayResult(names, CStringGetTextDatum(is_named ? open->next->value : ""), false,
						 TEXTOID, CurrentMemoryContext);
		open = find_closing(open, true);
		accumArrayResult(items, text_between(text, start, Max(start, open->start)), false, TEXTOID,
						 CurrentMemoryContext);
	}
	*parameters = makeArrayResult(names, CurrentMemoryContext);
	return makeArrayResult(items, CurrentMemoryContext);
}

/* Return a part of a text as a Datum */
static Datum
text_between(const char *text, int start, int end)
{
	return PointerGetDatum(cstring_to_text_with_len(text + start, end - start));
}
