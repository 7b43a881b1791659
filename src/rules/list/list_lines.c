/*
 * list_lines.c
 *	  Turns the lines of a file, as passed to replace_list(), into values.
 *
 * The lines have not been through a CSV parser.  A spreadsheet puts quotes around some values,
 * which are removed here.  It also writes every column of its sheet.  Which of several columns is
 * meant cannot be known here, so such lines are rejected; file_column() lets the user choose one.
 * list_value.c checks the values themselves.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "utils/array.h"
#include "utils/builtins.h"

#include "base/compat.h"
#include "rules/list/list_value.h"

#define COLUMNS_HINT \
	"Choose a column with file_column(), and name the file's delimiter.  " \
	"If the whole line is the value, put it in double quotes."

/* Does a line have several columns? */
typedef enum Evidence
{
	COLUMNS_NO,
	COLUMNS_MAYBE,				/* the line has a comma or semicolon inside, as a single value may too */
	COLUMNS_YES					/* the line has a tab, or an empty last column */
} Evidence;

/* The lines that may have several columns */
typedef struct Columns
{
	int			lines;
	int			first_row;
	text	   *first_line;
} Columns;

PG_FUNCTION_INFO_V1(ra_clean_value);
PG_FUNCTION_INFO_V1(ra_clean_values);

static void count_line(Columns *columns, text *line, int row);
static bool begins_with(const text *line, const char *prefix);
static text *unquote(RaListForm *form, text *line, int row);
static Evidence find_delimiter(const text *line);

/* risk_alert.list_value(list, value): a single value has no quotes, columns or row number */
Datum
ra_clean_value(PG_FUNCTION_ARGS)
{
	RaListForm *form = ra_list_form(text_to_cstring(PG_GETARG_TEXT_PP(0)));
	text	   *value = ra_list_value(form, PG_GETARG_TEXT_PP(1), 0);

	if (value == NULL)
		PG_RETURN_NULL();
	PG_RETURN_TEXT_P(value);
}

/* risk_alert_internal._clean_values(list, entries): the values to store, without blank lines */
Datum
ra_clean_values(PG_FUNCTION_ARGS)
{
	char	   *list = text_to_cstring(PG_GETARG_TEXT_PP(0));
	RaListForm *form = ra_list_form(list);
	Columns		columns = {0};
	Columns		certain = {0};
	Datum	   *values;
	bool	   *nulls;
	int			n;
	int			kept = 0;

	deconstruct_array(PG_GETARG_ARRAYTYPE_P(1), TEXTOID, -1, false, TYPALIGN_INT, &values, &nulls,
					  &n);
	for (int i = 0; i < n; i++)
	{
		text	   *line;
		text	   *value;
		Evidence	evidence;

		CHECK_FOR_INTERRUPTS();
		if (nulls[i])
			ereport(ERROR,
					(errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED),
					 errmsg("a value for list \"%s\" must not be NULL", list),
					 errdetail("Value %d is.", i + 1)));
		line = ra_trim(DatumGetTextPP(values[i]));
		if (begins_with(line, "# ") || begins_with(line, "```"))
			ra_list_refuse(form, text_to_cstring(line), i + 1, "It seems to be a comment.",
						   "Leave it out.  If it is a value, put it in double quotes.");
		value = ra_list_takes_quotes(form) ? line : unquote(form, line, i + 1);
		evidence = value == line && ra_list_is_textual(form) ? find_delimiter(line) : COLUMNS_NO;
		if (evidence != COLUMNS_NO)
			count_line(&columns, line, i + 1);
		if (evidence == COLUMNS_YES)
			count_line(&certain, line, i + 1);
		value = ra_list_value(form, value, i + 1);
		if (value != NULL)
			values[kept++] = PointerGetDatum(value);
	}

	/* a single value may contain a delimiter, but a spreadsheet writes one in every line */
	if (columns.lines > kept / 2)
		ra_list_refuse(form, text_to_cstring(columns.first_line), columns.first_row,
					   "Most lines have a comma, semicolon or tab, so the file seems to have "
					   "several columns.", COLUMNS_HINT);
	if (certain.lines > 0)
		ra_list_refuse(form, text_to_cstring(certain.first_line), certain.first_row,
					   "It has several columns.", COLUMNS_HINT);
	ra_list_value_end(form);
	if (columns.lines > 0)
		ereport(WARNING,
				(errcode(ERRCODE_WARNING),
				 errmsg("value \"%s\" in row %d for list \"%s\" may have several columns",
						text_to_cstring(columns.first_line), columns.first_row, list),
				 errdetail_plural("%d line with a comma or semicolon is loaded as it stands.",
								  "%d lines with a comma or semicolon are loaded as they stand.",
								  columns.lines, columns.lines),
				 errhint(COLUMNS_HINT)));
	PG_RETURN_ARRAYTYPE_P(construct_array(values, kept, TEXTOID, -1, false, TYPALIGN_INT));
}

static void
count_line(Columns *columns, text *line, int row)
{
	if (columns->lines++ == 0)
	{
		columns->first_row = row;
		columns->first_line = line;
	}
}

static bool
begins_with(const text *line, const char *prefix)
{
	return VARSIZE_ANY_EXHDR(line) >= strlen(prefix) &&
		memcmp(VARDATA_ANY(line), prefix, strlen(prefix)) == 0;
}

/* Return the content of a line that is one quoted CSV field.  Other lines are returned as is. */
static text *
unquote(RaListForm *form, text *line, int row)
{
	char	   *string;
	char	   *from;
	char	   *to;

	if (!begins_with(line, "\""))
		return line;
	to = string = text_to_cstring(line);
	for (from = string + 1; *from != '"' || from[1] == '"'; from++)
	{
		if (*from == '\0')
			ra_list_refuse(form, text_to_cstring(line), row,
						   "Its closing quote is missing, as when a cell has a line break in it.",
						   "Remove the line break.  If it is meant as it stands, list_add() "
						   "takes it.");
		from += *from == '"';
		*to++ = *from;
	}
	if (*++from == '\0')
		return cstring_to_text_with_len(string, to - string);
	if (strchr(",;\t", *from) != NULL)
		ra_list_refuse(form, text_to_cstring(line), row, "It has several columns.", COLUMNS_HINT);
	return line;
}

/*
 * Look for signs of several columns in a line.  Delimiters in brackets do not count, and neither
 * does a comma before a space, as in "Smith, John".
 */
static Evidence
find_delimiter(const text *line)
{
	const char *s = VARDATA_ANY(line);
	const char *end = s + VARSIZE_ANY_EXHDR(line);
	int			depth = 0;
	Evidence	evidence = COLUMNS_NO;

	for (; s < end; s++)
	{
		if (*s == '(' || *s == '[' || *s == '{')
			depth++;
		else if (*s == ')' || *s == ']' || *s == '}')
			depth--;
		else if (depth > 0)
			continue;
		else if (*s == '\t' || ((*s == ';' || *s == ',') && s + 1 == end))
			return COLUMNS_YES;
		else if (*s == ';' || (*s == ',' && s[1] != ' '))
			evidence = COLUMNS_MAYBE;
	}
	return evidence;
}
