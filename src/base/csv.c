/*
 * csv.c
 *	  Reads a CSV file that is given as bytes, with the reader of COPY.
 */
#include "postgres.h"

#include "access/table.h"
#include "catalog/pg_am.h"
#include "catalog/pg_type.h"
#include "commands/copy.h"
#include "funcapi.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/tuplestore.h"

#include "base/compat.h"

PG_FUNCTION_INFO_V1(ra_read_csv);

typedef enum FieldState
{
	FIELD_BLANK,				/* it has only spaces so far */
	FIELD_PLAIN,				/* it does not begin with a quote */
	FIELD_IN_QUOTES,
	FIELD_AFTER_QUOTES
} FieldState;

/* The bytes that COPY has yet to read.  Its callback takes no argument. */
static struct
{
	const char *next;
	const char *end;
	char		delimiter;
	FieldState	field;
	int			quotes;			/* how many to insert before "next" */
	bool		exhausted;		/* has COPY been told that there are no more? */
}			input;

static int	read_input(void *buffer, int minread, int maxread);
static char next_byte(void);
static void report_row(void *row);

/*
 * risk_alert_internal._read_csv(content bytea, encoding text, delimiter text) returns setof text[]
 *
 * Returns the fields of each row, however many it has.  An empty field is an empty string, and an
 * empty line is a row of one such field.  UTF-8 may begin with a byte order mark.
 */
Datum
ra_read_csv(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *result = (ReturnSetInfo *) fcinfo->resultinfo;
	bytea	   *content = PG_GETARG_BYTEA_PP(0);
	char	   *encoding = text_to_cstring(PG_GETARG_TEXT_PP(1));
	char	   *delimiter = text_to_cstring(PG_GETARG_TEXT_PP(2));
	List	   *options = list_make3(makeDefElem("format", (Node *) makeString("csv"), -1),
									 makeDefElem("encoding", (Node *) makeString(encoding), -1),
									 makeDefElem("delimiter", (Node *) makeString(delimiter), -1));
	MemoryContext row_context = AllocSetContextCreate(CurrentMemoryContext, "risk_alert CSV row",
													  ALLOCSET_DEFAULT_SIZES);
	int			row = 1;
	ErrorContextCallback callback = {error_context_stack, report_row, &row};
	Relation	any_table;
	CopyFromState copy;
	char	  **fields;
	int			nfields;

	InitMaterializedSRF(fcinfo, MAT_SRF_USE_EXPECTED_DESC);
	input.next = VARDATA_ANY(content);
	input.end = input.next + VARSIZE_ANY_EXHDR(content);
	input.delimiter = delimiter[0];
	input.field = FIELD_BLANK;
	input.quotes = 0;
	input.exhausted = false;
	if (pg_char_to_encoding(encoding) == PG_UTF8 && input.end - input.next >= 3 &&
		memcmp(input.next, "\xEF\xBB\xBF", 3) == 0)
		input.next += 3;

	/* COPY needs a table, although raw fields do not depend on its columns */
	any_table = table_open(AccessMethodRelationId, AccessShareLock);
	copy = BeginCopyFrom(NULL, any_table, NULL, NULL, false, read_input, NIL, options);
	error_context_stack = &callback;
	for (; NextCopyFromRawFields(copy, &fields, &nfields); row++)
	{
		MemoryContext outer = MemoryContextSwitchTo(row_context);
		Datum	   *values = palloc_array(Datum, nfields);
		Datum		array;
		bool		isnull = false;

		CHECK_FOR_INTERRUPTS();
		for (int i = 0; i < nfields; i++)
			values[i] = CStringGetTextDatum(fields[i] != NULL ? fields[i] : "");
		array = PointerGetDatum(construct_array(values, nfields, TEXTOID, -1, false, TYPALIGN_INT));
		tuplestore_putvalues(result->setResult, result->setDesc, &array, &isnull);
		MemoryContextSwitchTo(outer);
		MemoryContextReset(row_context);
	}

	/* Before version 18, COPY silently stops at such a line */
	if (!input.exhausted)
		ereport(ERROR,
				(errcode(ERRCODE_BAD_COPY_FILE_FORMAT),
				 errmsg("a line of the file holds only \"\\.\""),
				 errhint("Remove the line, or put it in quotation marks.")));
	error_context_stack = callback.previous;
	EndCopyFrom(copy);
	table_close(any_table, AccessShareLock);
	MemoryContextDelete(row_context);
	return (Datum) 0;
}

/* Give COPY the next bytes */
static int
read_input(void *buffer, int minread, int maxread)
{
	char	   *out = buffer;
	int			len = 0;

	while (len < maxread && (input.next < input.end || input.quotes > 0))
		out[len++] = next_byte();
	input.exhausted = len == 0;
	return len;
}

/*
 * Return the next byte for COPY.  CRLF and CR become LF, since COPY refuses a mix of line ends.
 * A run of quotes within a plain field, as in 7" tablet, is doubled and put in quotes.  Otherwise
 * COPY would silently join all rows up to the next quote into one field.
 */
static char
next_byte(void)
{
	char		c;

	if (input.quotes > 0)
	{
		input.quotes--;
		return '"';
	}
	c = *input.next++;
	if (c == '\r' && input.next < input.end && *input.next == '\n')
		input.next++;
	c = c == '\r' ? '\n' : c;

	if (c == '"' && input.field == FIELD_PLAIN)
		input.quotes = 1 + (input.next[-2] != '"') +
			(input.next == input.end || *input.next != '"');
	else if (c == '"')
		input.field = input.field == FIELD_IN_QUOTES ? FIELD_AFTER_QUOTES : FIELD_IN_QUOTES;
	else if (input.field != FIELD_IN_QUOTES && (c == input.delimiter || c == '\n'))
		input.field = FIELD_BLANK;
	else if (input.field == FIELD_BLANK && c != ' ')
		input.field = FIELD_PLAIN;
	return c;
}

static void
report_row(void *row)
{
	errcontext("row %d of the file", *(int *) row);
}
