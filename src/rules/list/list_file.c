/*
 * list_file.c
 *	  Decodes a text file, given as bytes, into its lines.
 *
 * A client cannot pass UTF-16 as text: psql and other C programs silently cut it off at the first
 * zero byte.  So the file is passed as bytea, and its encoding is detected here.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "fmgr.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "utils/array.h"
#include "utils/builtins.h"

#include "base/compat.h"
#include "models/file.h"

#define UTF8_MARK "\xEF\xBB\xBF"

PG_FUNCTION_INFO_V1(ra_file_lines);

static bool is_utf16(const unsigned char *bytes, int len, bool big_endian);
static bool ends_with_utf8(const unsigned char *bytes, int len);
static Datum decode_line(const char *line, int len, int row, bool truncated);
static void row_error_context(void *row);

/* risk_alert.file_lines(file bytea) returns text[].  Lines end with LF, CRLF or CR. */
Datum
ra_file_lines(PG_FUNCTION_ARGS)
{
	bytea	   *file = PG_GETARG_BYTEA_PP(0);
	int			len = VARSIZE_ANY_EXHDR(file);
	const char *s = VARDATA_ANY(file);
	const unsigned char *bytes = (const unsigned char *) s;
	bool		big_endian = is_utf16(bytes, len, true);
	bool		truncated = false;	/* true if UTF-16 ends in half a character or in UTF-8 */
	ArrayBuildState *lines = initArrayResult(TEXTOID, CurrentMemoryContext, false);
	const char *end;

	if (big_endian || is_utf16(bytes, len, false))
	{
		truncated = len % 2 != 0 || ends_with_utf8(bytes, len);
		s = ra_utf16_to_utf8(bytes, &len, big_endian);
	}
	end = s + len;
	if (len >= strlen(UTF8_MARK) && memcmp(s, UTF8_MARK, strlen(UTF8_MARK)) == 0)
		s += strlen(UTF8_MARK);

	for (int row = 1; s < end || truncated; row++)
	{
		const char *line = s;

		CHECK_FOR_INTERRUPTS();
		while (s < end && *s != '\n' && *s != '\r')
			s++;
		accumArrayResult(lines, decode_line(line, s - line, row, truncated && s == end), false,
						 TEXTOID, CurrentMemoryContext);
		if (s < end && *s == '\r')
			s++;
		if (s < end && *s == '\n')
			s++;
	}
	return makeArrayResult(lines, CurrentMemoryContext);
}

/*
 * Is the file UTF-16 in the given byte order?  Without a byte-order mark, most bytes 0x0A must be
 * line feeds in that order.  If the file has no byte 0x0A, most characters must be in Latin-1.  A stray zero byte in a
 * UTF-8 file passes neither test, and is reported later.
 */
static bool
is_utf16(const unsigned char *bytes, int len, bool big_endian)
{
	int			line_feeds = 0;
	int			other_0a = 0;
	int			latin = 0;

	if (len >= 2 && (memcmp(bytes, "\xFE\xFF", 2) == 0 || memcmp(bytes, "\xFF\xFE", 2) == 0))
		return big_endian == (bytes[0] == 0xFE);
	for (int i = 0; i + 1 < len; i += 2)
	{
		unsigned char high = bytes[i + !big_endian];
		unsigned char low = bytes[i + big_endian];

		if (high == 0 && low == '\n')
			line_feeds++;
		else
			other_0a += (high == '\n') + (low == '\n');
		latin += high == 0 && low != 0;
	}
	return line_feeds + other_0a > 0 ? line_feeds > other_0a : latin > len / 4;
}

/*
 * Were lines in UTF-8 appended to this UTF-16 file of even length?  They would be read as
 * characters without a zero byte, and end with a single byte 0x0A.  Gurmukhi text ends that way
 * too, but has 0x0A in every character.
 */
static bool
ends_with_utf8(const unsigned char *bytes, int len)
{
	int			start = len;
	bool		gurmukhi = true;

	if (len == 0 || bytes[len - 1] != '\n')
		return false;
	while (start > 0 && bytes[start - 2] != 0 && bytes[start - 1] != 0)
	{
		start -= 2;
		gurmukhi &= bytes[start + 1] == '\n';
	}
	return !gurmukhi && pg_verify_mbstr(PG_UTF8, (const char *) bytes + start, len - start, true);
}

/* Convert a line from UTF-8 to a text in the database's encoding */
static Datum
decode_line(const char *line, int len, int row, bool truncated)
{
	ErrorContextCallback callback = {error_context_stack, row_error_context, &row};
	const char *converted;

	if (truncated || !pg_verify_mbstr(PG_UTF8, line, len, true))
		ereport(ERROR,
				(errcode(ERRCODE_CHARACTER_NOT_IN_REPERTOIRE),
				 errmsg("row %d of the file is not text in UTF-8 or UTF-16", row),
				 errhint("Save the file as UTF-8, or convert it with iconv.")));
	error_context_stack = &callback;
	converted = pg_any_to_server(line, len, PG_UTF8);
	error_context_stack = callback.previous;
	return PointerGetDatum(converted == line ? cstring_to_text_with_len(line, len) :
						   cstring_to_text(converted));
}

static void
row_error_context(void *row)
{
	errcontext("row %d of the file", *(int *) row);
}
