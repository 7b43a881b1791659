/*
 * list_value.c
 *	  Validates and normalizes list values that are imported from files.
 *
 * A file may contain a byte-order mark, blanks around values, a header line, or numbers that a
 * spreadsheet has reformatted: 4,711 or 4.711E+3.  Stored unchanged, such a value would never
 * match.
 *
 * Surrounding blanks are always removed.  The rest depends on the column that rules compare with
 * the list.  For an integer column, many spellings are unambiguous: 4,711 must be 4711, since 4.711
 * is not an integer.  If two readings remain, or digits have been lost, the value is rejected
 * rather than guessed.  For a text column, or if no rule uses the list yet, any value that looks
 * reformatted is rejected.  list_add() accepts any value unchanged.
 */
#include "postgres.h"

#include <ctype.h>

#include "access/detoast.h"
#include "catalog/pg_type.h"
#include "fmgr.h"
#include "mb/pg_wchar.h"
#include "parser/parse_func.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/numeric.h"

#include "base/compat.h"
#include "rules/list/list_type.h"
#include "rules/list/list_value.h"

/* as in _list_add() */
#define VALUE_MAX_BYTES	1000

#define HEADER_HINT "To skip a header, use file_column(), or COPY WITH (HEADER)."

/* A value with more groups of digits is not treated as a number */
#define MAX_RUNS	12

struct RaListForm
{
	const char *list;
	RaListType	type;			/* type of the compared columns; text if there is no single one */
	int32		typmod;
	const char *column;			/* name of one such column, or NULL */

	/* Header detection */
	char	   *first;			/* the first value; NULL until there is one */
	uint64		first_row;
	uint64		others;			/* number of further values */
	int			shared_traits;	/* the TRAIT_* flags that all values after the first have */
};

/* Traits of data that a column's title does not have */
#define TRAIT_DIGITS	0x01	/* the value has only digits */
#define TRAIT_CODE		0x02	/* the value looks like a UUID, an IP or MAC address or a date */
#define TRAIT_MAIL		0x04	/* the value contains @ */

/* A possible number: runs of digits with single separators, and an optional exponent */
typedef struct Number
{
	bool		negative;
	int			nruns;
	const char *run[MAX_RUNS];
	int			len[MAX_RUNS];
	char		separator[MAX_RUNS];	/* the separator before each run; ' ' stands for any blank */
	bool		has_exponent;
	int			exponent;

	/* The integer under each of two readings, or NULL if that reading is impossible */
	char	   *grouped;		/* the integer if every separator groups thousands */
	char	   *decimal;		/* the integer if the last separator is a decimal point, with only zeros after it */
	bool		fraction;		/* true if there is a nonzero fractional part */
	bool		rounded;		/* true if the exponent implies digits that are missing */
} Number;

static bool read_number(const char *s, int len, Number *number);
static char *integer_of(RaListForm *form, const char *s, int len, uint64 row);
static char *numeric_of(RaListForm *form, const char *s, int len, uint64 row);
static char *other_of(RaListForm *form, const char *s, uint64 row);
static void check_date(RaListForm *form, const char *s, uint64 row);
static bool lacks_century(const char *s);
static bool is_relative(const char *s);
static void check_network(RaListForm *form, const char *s, uint64 row);
static void check_encoding(RaListForm *form, const char *s, int len, uint64 row);
static void check_text(RaListForm *form, const char *s, int len, uint64 row);
static void note_for_header(RaListForm *form, const char *s, int len, uint64 row);
static int	traits_of(const char *s, int len);
static bool is_title(const char *value, const char *name);

RaListForm *
ra_list_form(const char *list)
{
	static const Oid argument[] = {TEXTOID};
	Oid			compared = LookupFuncName(list_make2(makeString("risk_alert_internal"),
													 makeString("_list_compared")),
										  lengthof(argument), argument, false);
	RaListForm *form = palloc0(sizeof(RaListForm));
	Oid			type = TEXTOID;
	Datum	   *answer;
	bool	   *nulls;
	int			n;

	form->list = pstrdup(list);
	deconstruct_array(DatumGetArrayTypeP(OidFunctionCall1(compared,
														  PointerGetDatum(cstring_to_text(list)))),
					  TEXTOID, -1, false, TYPALIGN_INT, &answer, &nulls, &n);
	form->typmod = -1;
	if (n > 0)
	{
		type = getBaseTypeAndTypmod(atooid(TextDatumGetCString(answer[0])), &form->typmod);
		if (form->typmod == -1)
			form->typmod = atoi(TextDatumGetCString(answer[1]));
		form->column = TextDatumGetCString(answer[2]);
	}
	ra_list_type_init(&form->type, type, get_typcollation(type), CurrentMemoryContext);
	return form;
}

bool
ra_list_is_textual(const RaListForm *form)
{
	return form->type.category == TYPCATEGORY_STRING;
}

bool
ra_list_takes_quotes(const RaListForm *form)
{
	return form->type.oid == JSONOID || form->type.oid == JSONBOID;
}

text *
ra_list_value(RaListForm *form, text *value, uint64 row)
{
	text	   *trimmed = ra_trim(value);
	const char *s = VARDATA_ANY(trimmed);
	int			len = VARSIZE_ANY_EXHDR(trimmed);
	char	   *result = NULL;

	if (len == 0)
		return NULL;
	if (len > VALUE_MAX_BYTES)
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("value is too long for list \"%s\"", form->list),
				 row == 0 ?
				 errdetail("It has %d bytes; at most %d are possible.", len, VALUE_MAX_BYTES) :
				 errdetail("It has %d bytes in row " UINT64_FORMAT "; at most %d are possible.", len, row,
						   VALUE_MAX_BYTES),
				 errhint("List a digest of it, such as md5(value), and look that up.")));
	check_encoding(form, s, len, row);
	for (int i = 0; i < len; i++)
	{
		if (s[i] == '\n' || s[i] == '\r')
			ra_list_refuse(form, text_to_cstring(trimmed), row, "There is a line break in it.",
						   NULL);
	}
	switch (form->type.oid)
	{
		case INT2OID:
		case INT4OID:
		case INT8OID:
			result = integer_of(form, s, len, row);
			break;
		case NUMERICOID:
			result = numeric_of(form, s, len, row);
			break;
		case CIDROID:
			check_network(form, text_to_cstring(trimmed), row);
			result = other_of(form, text_to_cstring(trimmed), row);
			break;
		case UUIDOID:
		case INETOID:
		case MACADDROID:
		case MACADDR8OID:
			result = other_of(form, text_to_cstring(trimmed), row);
			break;
		default:
			check_text(form, s, len, row);
			check_date(form, text_to_cstring(trimmed), row);
			if (ra_list_is_textual(form))
				note_for_header(form, s, len, row);
			else if (form->type.by_value)
				(void) other_of(form, text_to_cstring(trimmed), row);
	}
	return result == NULL ? trimmed : cstring_to_text(result);
}

void
ra_list_value_end(RaListForm *form)
{
	const char *why = NULL;

	if (form->others == 0)
		return;
	if (strpbrk(form->first, "0123456789@") == NULL && form->shared_traits != 0)
		why = (form->shared_traits & TRAIT_DIGITS) ?
			"All others are made of digits, so it seems to be a header." :
			"All others are addresses or codes, so it seems to be a header.";
	else if (is_title(form->first, form->list) || is_title(form->first, "value") ||
			 (form->column != NULL && is_title(form->first, form->column)))
		ra_list_refuse(form, form->first, form->first_row,
					   "It is the name of the list or of a column, so it seems to be a header.",
					   HEADER_HINT "  If it is a value, move it to a later row.");
	if (why != NULL)
		ra_list_refuse(form, form->first, form->first_row, why, HEADER_HINT);
}

/* Collect what ra_list_value_end() needs to recognize a header */
static void
note_for_header(RaListForm *form, const char *s, int len, uint64 row)
{
	if (form->first == NULL)
	{
		form->first = MemoryContextStrdup(GetMemoryChunkContext(form), pnstrdup(s, len));
		form->first_row = row;
		form->shared_traits = TRAIT_DIGITS | TRAIT_CODE | TRAIT_MAIL;
		return;
	}
	form->others++;
	if (form->shared_traits != 0)
		form->shared_traits &= traits_of(s, len);
}

static int
traits_of(const char *s, int len)
{
	int			digits = 0;
	int			code = 0;

	for (int i = 0; i < len; i++)
	{
		digits += isdigit((unsigned char) s[i]) != 0;
		code += isxdigit((unsigned char) s[i]) || strchr(".:/-", s[i]) != NULL;
	}
	return (digits == len ? TRAIT_DIGITS : 0) |
		(code == len && digits > 0 && len >= strlen("0.0.0.0") ? TRAIT_CODE : 0) |
		(memchr(s, '@', len) != NULL ? TRAIT_MAIL : 0);
}

/* Is the value this name, ignoring case, word separators and a plural s? */
static bool
is_title(const char *value, const char *name)
{
	while (true)
	{
		value += strspn(value, " _-");
		name += strspn(name, " _-");
		if (*value == '\0' || *name == '\0')
			return pg_strcasecmp(*value == '\0' ? name : value, "s") == 0 || *value == *name;
		if (pg_ascii_tolower(*value++) != pg_ascii_tolower(*name++))
			return false;
	}
}

/* Is this a character to strip from the ends of a value? */
static bool
is_blank(pg_wchar c)
{
	return c <= 0x20 || c == 0x7F || c == 0x85 || c == 0xA0 || c == 0x1680 || c == 0x180E ||
		(c >= 0x2000 && c <= 0x200F) || (c >= 0x2028 && c <= 0x202F) ||
		(c >= 0x205F && c <= 0x2064) || c == 0x3000 || c == 0xFEFF;
}

/* Decode the character at s.  In encodings other than UTF-8, non-ASCII characters become 'x'. */
static pg_wchar
character_at(const char *s)
{
	if (!IS_HIGHBIT_SET(*s))
		return (unsigned char) *s;
	return GetDatabaseEncoding() == PG_UTF8 ? utf8_to_unicode((const unsigned char *) s) : 'x';
}

text *
ra_trim(text *value)
{
	const char *s = VARDATA_ANY(value);
	const char *end = s + VARSIZE_ANY_EXHDR(value);

	if (s < end && *s > ' ' && *s < 0x7F && end[-1] > ' ' && end[-1] < 0x7F)
		return value;
	while (s < end && is_blank(character_at(s)))
		s += pg_mblen(s);
	while (s < end)
	{
		const char *last = end - 1;

		while (GetDatabaseEncoding() == PG_UTF8 && last > s && (*last & 0xC0) == 0x80)
			last--;
		if (!is_blank(character_at(last)))
			break;
		end = last;
	}
	return cstring_to_text_with_len(s, end - s);
}

static char *
digits_of(const Number *number, int nruns)
{
	StringInfoData s;
	char	   *digits;

	initStringInfo(&s);
	for (int i = 0; i < nruns; i++)
		appendBinaryStringInfo(&s, number->run[i], number->len[i]);
	for (digits = s.data; digits[0] == '0' && digits[1] != '\0'; digits++);
	return number->negative && strcmp(digits, "0") != 0 ? psprintf("-%s", digits) : digits;
}

/* Do the first nruns runs form groups of thousands, as in 1,234,567? */
static bool
is_grouped(const Number *number, int nruns)
{
	if (nruns > 1 && (number->len[0] > 3 || number->run[0][0] == '0'))
		return false;
	for (int i = 1; i < nruns; i++)
	{
		if (number->len[i] != 3 || number->separator[i] != number->separator[1])
			return false;
	}
	return true;
}

/* Parse a possible number.  Returns false if the text cannot be one. */
static bool
read_number(const char *s, int len, Number *number)
{
	const char *end = s + len;
	int			last;
	int			zeros = 0;

	memset(number, 0, sizeof(*number));
	if (s < end && (*s == '-' || *s == '+'))
		number->negative = *s++ == '-';
	while (true)
	{
		int			i = number->nruns;

		if (i == MAX_RUNS)
			return false;
		number->run[i] = s;
		while (s < end && isdigit((unsigned char) *s))
			s++;
		number->len[i] = s - number->run[i];
		if (number->len[i] == 0)
			return false;
		number->nruns++;
		if (s == end || *s == 'E' || *s == 'e' || number->nruns == MAX_RUNS)
			break;
		if (*s == ',' || *s == '.' || *s == '\'')
			number->separator[i + 1] = *s++;
		else if (is_blank(character_at(s)))
		{
			number->separator[i + 1] = ' ';
			s += pg_mblen(s);
		}
		else
			return false;
	}
	if (s < end && (*s == 'E' || *s == 'e'))
	{
		bool		down = false;

		number->has_exponent = true;
		if (++s < end && (*s == '+' || *s == '-'))
			down = *s++ == '-';
		if (s == end || end - s > 3)
			return false;
		while (s < end && isdigit((unsigned char) *s))
			number->exponent = 10 * number->exponent + (*s++ - '0');
		if (down)
			number->exponent = -number->exponent;
	}
	if (s < end)
		return false;

	last = number->nruns - 1;
	if (number->has_exponent)
	{
		/* 4.711E+3: all the digits that the exponent implies must be present */
		if (last > 1 || (last == 1 && strchr(",.", number->separator[1]) == NULL))
			return false;
		if (last == 0)
			number->len[1] = 0;
		number->rounded = number->exponent > number->len[1];
		if (!number->rounded && number->exponent >= 0)
		{
			while (number->exponent < number->len[1] && number->run[1][number->len[1] - 1] == '0')
				number->len[1]--;
			number->fraction = number->len[1] > number->exponent;
			if (!number->fraction)
				number->decimal = digits_of(number, last + 1);
		}
		else
			number->fraction = !number->rounded;
		return true;
	}
	if (is_grouped(number, number->nruns))
		number->grouped = digits_of(number, number->nruns);
	if (last > 0 && strchr(",.", number->separator[last]) != NULL && is_grouped(number, last) &&
		(last == 1 || number->separator[last] != number->separator[1]))
	{
		while (zeros < number->len[last] && number->run[last][zeros] == '0')
			zeros++;
		if (zeros == number->len[last])
			number->decimal = digits_of(number, last);
		else
			number->fraction = true;
	}
	return true;
}

/* Convert digits to an integer.  Returns false if the type has no such value. */
static bool
fits_type(const char *digits, Oid type, int64 *n)
{
	errno = 0;
	*n = strtoll(digits, NULL, 10);
	return errno == 0 &&
		(type == INT8OID || (type == INT4OID ? *n == (int32) *n : *n == (int16) *n));
}

bool
ra_list_integer(const char *entry, Oid type, int64 *n)
{
	const char *digits = entry;
	Number		number;

	if (*entry == '\0' || entry[strspn(entry, "0123456789")] != '\0')
	{
		text	   *trimmed = ra_trim(cstring_to_text(entry));

		if (!read_number(VARDATA_ANY(trimmed), VARSIZE_ANY_EXHDR(trimmed), &number))
			return false;

		/* do not read 4.711 as 4711, since another rule may compare the same list with fractions */
		if (number.grouped != NULL && number.nruns == 2 && strchr(",.", number.separator[1]))
			return false;
		digits = number.grouped != NULL ? number.grouped : number.decimal;
	}
	return digits != NULL && fits_type(digits, type, n);
}

static char *
integer_of(RaListForm *form, const char *s, int len, uint64 row)
{
	const char *value = pnstrdup(s, len);
	Number		number;
	char	   *digits;
	int64		n;

	if (!read_number(s, len, &number))
		ra_list_refuse(form, value, row,
					   psprintf("Rules compare the list with column \"%s\", which has integers.",
								form->column),
					   row == 1 ? HEADER_HINT : NULL);
	if (number.rounded)
		ra_list_refuse(form, value, row, "A spreadsheet has rounded it: digits are missing.",
					   "Give its column the format of a text or a whole number, and save the file "
					   "again.");
	if (number.grouped != NULL && number.decimal != NULL)
		ra_list_refuse(form, value, row,
					   psprintf("It can be %s or %s.", number.grouped, number.decimal),
					   "Save the file with numbers that have no separators.");
	digits = number.grouped != NULL ? number.grouped : number.decimal;
	if (digits != NULL && fits_type(digits, form->type.oid, &n))
		return digits;
	ra_list_refuse(form, value, row,
				   psprintf("It is not a value that column \"%s\" can have, with which rules "
							"compare the list.", form->column), NULL);
}

static char *
numeric_of(RaListForm *form, const char *s, int len, uint64 row)
{
	char	   *value = pnstrdup(s, len);
	Number		number;
	Datum		exact;
	Datum		stored;

	if (!read_number(s, len, &number))
		ra_list_refuse(form, value, row,
					   psprintf("Rules compare the list with column \"%s\", which has numbers.",
								form->column),
					   row == 1 ? HEADER_HINT : NULL);
	if (number.has_exponent || number.nruns > 2 ||
		(number.nruns == 2 && (number.separator[1] != '.' || number.grouped != NULL)))
		ra_list_refuse(form, value, row, "It is not clear which number is meant.",
					   "Save the file with numbers that have no separators but a decimal point.");
	exact = DirectFunctionCall3(numeric_in, CStringGetDatum(value), ObjectIdGetDatum(InvalidOid),
								Int32GetDatum(-1));
	stored = DirectFunctionCall2(numeric, exact, Int32GetDatum(form->typmod));
	if (!DatumGetBool(DirectFunctionCall2(numeric_eq, exact, stored)))
		ra_list_refuse(form, value, row,
					   psprintf("It has more decimals than column \"%s\", with which rules compare "
								"the list.", form->column), NULL);
	return DatumGetCString(DirectFunctionCall1(numeric_out, stored));
}

typedef struct Place
{
	const RaListForm *form;
	uint64		row;
} Place;

static void
row_error_context(void *arg)
{
	const Place *place = arg;

	errcontext("row " UINT64_FORMAT " for list \"%s\", which rules compare with column \"%s\"",
			   place->row,
			   place->form->list, place->form->column);
}

/* Normalize a value through the input and output functions of its type, such as uuid or inet */
static char *
other_of(RaListForm *form, const char *s, uint64 row)
{
	Place		place = {form, row};
	ErrorContextCallback callback = {error_context_stack, row_error_context, &place};
	char	   *result;

	error_context_stack = &callback;
	result = OutputFunctionCall(&form->type.output, ra_list_type_parse(&form->type, s));
	error_context_stack = callback.previous;
	return result;
}

/* Reject a date such as 03/04/1990, whose meaning depends on the country, or 04-Mar-50 */
static void
check_date(RaListForm *form, const char *s, uint64 row)
{
	if (form->type.category == TYPCATEGORY_DATETIME && form->type.oid != TIMEOID &&
		form->type.oid != TIMETZOID && lacks_century(s))
		ra_list_refuse(form, s, row, "The year is not written in full.",
					   "Write dates as 2027-03-04.");
	if (form->type.category == TYPCATEGORY_DATETIME && is_relative(s))
		ra_list_refuse(form, s, row, "Its meaning depends on when it is read.",
					   "Write dates as 2027-03-04, and times as 14:30.");
	if (ra_list_type_is_ambiguous(&form->type, s))
		ra_list_refuse(form, s, row, "The order of day, month and year is not clear.",
					   "Write dates as 2027-03-04.");
}

/* Does the date have numbers, but none that can be a full year?  Six digits are read as YYMMDD. */
static bool
lacks_century(const char *s)
{
	bool		any = false;

	while (*s != '\0')
	{
		size_t		digits = strspn(s, "0123456789");

		if (digits > 2 && digits != 6)
			return false;
		any |= digits > 0;

		/* skip the rest of a time of day, and the offset of a time zone */
		if (*s == ':' || *s == '+' || (s[0] == ' ' && s[1] == '-'))
			s += 1 + strcspn(s + 1, " ");
		else
			s += Max(digits, 1);
	}
	return any;
}

/* Does the date or time have a word such as "today"? */
static bool
is_relative(const char *s)
{
	static const char *const words[] = {"now", "today", "tomorrow", "yesterday"};

	while (*s != '\0')
	{
		size_t		len = 0;

		while (isalpha((unsigned char) s[len]))
			len++;
		for (int i = 0; i < lengthof(words); i++)
		{
			if (len == strlen(words[i]) && pg_strncasecmp(s, words[i], len) == 0)
				return true;
		}
		s += Max(len, 1);
	}
	return false;
}

/* Reject a part of an IPv4 address without a mask: type cidr would read 10 as 10.0.0.0/8 */
static void
check_network(RaListForm *form, const char *s, uint64 row)
{
	int			dots = 0;

	for (const char *c = s; *c != '\0'; c++)
		dots += *c == '.';
	if (isdigit((unsigned char) *s) && dots < 3 && strpbrk(s, ":/") == NULL)
		ra_list_refuse(form, s, row, "It is neither a whole address nor a network with a mask.",
					   "Write networks as 192.0.2.0/24.");
}

/* Reject a value that shows signs of a file that was read in the wrong encoding */
static void
check_encoding(RaListForm *form, const char *s, int len, uint64 row)
{
	/* the byte-order marks of UTF-16 and UTF-8 as Latin-1 characters, in both database encodings */
	static const char *const marks[] = {
		"\xFF\xFE", "\xFE\xFF", "\xC3\xBF\xC3\xBE", "\xC3\xBE\xC3\xBF", "\xEF\xBB\xBF",
		"\xC3\xAF\xC2\xBB\xC2\xBF"
	};

	for (int i = 0; IS_HIGHBIT_SET(*s) && i < lengthof(marks); i++)
	{
		if (len >= strlen(marks[i]) && memcmp(s, marks[i], strlen(marks[i])) == 0)
			ra_list_refuse(form, pnstrdup(s, len), row,
						   "It begins with a byte-order mark, so the file is not in the client's "
						   "encoding.", "Save the file as UTF-8, and set client_encoding to UTF8.");
	}
}

/* Is this an IPv4 address such as 192.168.100.200, rather than a number? */
static bool
is_address(const Number *number)
{
	if (number->nruns != 4 || number->separator[1] != '.')
		return false;
	for (int i = 0; i < 4; i++)
	{
		/* the value is not terminated, so the last run may be followed by any bytes */
		if (number->len[i] > 3 || (number->len[i] == 3 && memcmp(number->run[i], "255", 3) > 0))
			return false;
	}
	return true;
}

static void
check_text(RaListForm *form, const char *s, int len, uint64 row)
{
	static const char *const errors[] = {
		"#N/A", "#REF!", "#DIV/0!", "#VALUE!", "#NAME?", "#NUM!", "#NULL!"
	};
	int			digits = 0;
	Number		number;

	while (digits < len && isdigit((unsigned char) s[digits]))
		digits++;
	if (len > 3 && s[0] == '=' && s[1] == '"' && s[len - 1] == '"')
		ra_list_refuse(form, pnstrdup(s, len), row, "It is a spreadsheet's formula for a text.",
					   "Save the file with the values alone.");
	if (row == 1 && len == strlen("sep=;") && strncmp(s, "sep=", len - 1) == 0)
		ra_list_refuse(form, pnstrdup(s, len), row, "It tells a spreadsheet the file's delimiter.",
					   "Leave it out.");
	for (int i = 0; *s == '#' && i < lengthof(errors); i++)
	{
		if (strlen(errors[i]) == len && memcmp(errors[i], s, len) == 0)
			ra_list_refuse(form, errors[i], row, "It is how a spreadsheet shows an error.", NULL);
	}
	for (int i = 0; i < len; i += pg_mblen(s + i))
	{
		pg_wchar	c = character_at(s + i);

		/* control characters, no-break spaces, soft hyphen, byte-order mark */
		if ((c < ' ' && c != '\t') ||
			c == 0xA0 || c == 0x2007 || c == 0x202F || c == 0xAD || c == 0xFEFF)
			ra_list_refuse(form, pnstrdup(s, len), row,
						   "There is a no-break space in it, or a character that is not seen.",
						   "Write a space.  If it is meant as it stands, list_add() takes it.");
	}
	if (digits == len || (digits == 0 && *s != '-' && *s != '+'))
		return;

	if (read_number(s, len, &number) && !is_address(&number) &&
		(number.has_exponent ? memchr(s, '+', len) != NULL :
		 number.nruns > 1 && strchr(",.", number.separator[1]) != NULL &&
		 (number.grouped != NULL || number.decimal != NULL)))
		ra_list_refuse(form, pnstrdup(s, len), row,
					   "It looks like a number that a spreadsheet has rewritten.",
					   form->column == NULL ?
					   "If rules will compare the list with integers, create them before you load "
					   "it.  Otherwise give its column the format of a text, and save the file "
					   "again.  If it is meant as it stands, list_add() takes it." :
					   "Give its column the format of a text, and save the file again.  If it is "
					   "meant as it stands, list_add() takes it.");
}

void
ra_list_refuse(RaListForm *form, const char *value, uint64 row, const char *why, const char *remedy)
{
	ereport(ERROR,
			(errcode(ERRCODE_INVALID_TEXT_REPRESENTATION),
			 row == 0 ? errmsg("value \"%s\" cannot be put on list \"%s\"", value, form->list) :
			 errmsg("value \"%s\" in row " UINT64_FORMAT " cannot be put on list \"%s\"", value, row,
					form->list),
			 errdetail("%s", why),
			 remedy != NULL ? errhint("%s", remedy) : 0));
}
