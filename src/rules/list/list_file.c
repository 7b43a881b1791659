/*
 * list_file.c
 *	  Decodes a text file, given as bytes, into its lines.
 *
 * A client cannot pass UTF-16 as text: psql and other C programs silently cut it off at the first
 * zero byte.  So the file is passed as bytea.  iconv converts it, since PostgreSQL lacks UTF-16.
 */
#include "postgres.h"

#include <iconv.h>

#include "catalog/pg_type.h"
#include "fmgr.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "utils/array.h"
#include "utils/builtins.h"

#include "base/compat.h"
#include "base/extension.h"

#define UTF8_MARK "\xEF\xBB\xBF"

/* U+0A00, which is no character, but a line feed in UTF-16 of the other byte order */
#define SWAPPED_LINE_FEED "\xE0\xA8\x80"

#define ENCODING_HINT \
	"Name the file's encoding, or save it as UTF-8.  Excel's \"CSV\" is often WINDOWS-1252, " \
	"and its \"Unicode Text\" is UTF-16."

PG_FUNCTION_INFO_V1(ra_file_lines);

static char *convert_to_utf8(bytea *file, const char *encoding, bool *complete);

/* risk_alert.file_lines(file bytea, encoding text) returns text[].  Lines end with LF, CRLF or CR. */
Datum
ra_file_lines(PG_FUNCTION_ARGS)
{
	const char *encoding;
	bool		complete;
	char	   *s;
	ArrayBuildState *lines = initArrayResult(TEXTOID, CurrentMemoryContext, false);

	ra_check_version();
	encoding = text_to_cstring(PG_GETARG_TEXT_PP(1));
	s = convert_to_utf8(PG_GETARG_BYTEA_PP(0), encoding, &complete);
	if (strncmp(s, UTF8_MARK, strlen(UTF8_MARK)) == 0)
		s += strlen(UTF8_MARK);
	for (int row = 1; *s != '\0' || !complete; row++)
	{
		char	   *line = pnstrdup(s, strcspn(s, "\r\n"));
		int			len = strlen(line);

		CHECK_FOR_INTERRUPTS();
		s += len;
		if ((*s == '\0' && !complete) || strstr(line, SWAPPED_LINE_FEED) != NULL)
			ereport(ERROR,
					(errcode(ERRCODE_CHARACTER_NOT_IN_REPERTOIRE),
					 errmsg("row %d of the file is not text in encoding \"%s\"", row, encoding),
					 errhint(ENCODING_HINT)));
		accumArrayResult(lines, CStringGetTextDatum(pg_any_to_server(line, len, PG_UTF8)), false,
						 TEXTOID, CurrentMemoryContext);
		s += *s == '\r';
		s += *s == '\n';
	}
	return makeArrayResult(lines, CurrentMemoryContext);
}

/* Convert a file up to its first invalid or zero character.  *complete is set if there is none. */
static char *
convert_to_utf8(bytea *file, const char *encoding, bool *complete)
{
	char	   *in = VARDATA_ANY(file);
	size_t		len = VARSIZE_ANY_EXHDR(file);
	size_t		unread = len;
	size_t		room = len * MAX_CONVERSION_GROWTH;
	char	   *utf8 = palloc(room + 1);
	char	   *out = utf8;
	iconv_t		converter = iconv_open("UTF-8", encoding);

	if (converter == (iconv_t) -1)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("encoding \"%s\" is not known", encoding),
				 errhint("Use a name that \"iconv -l\" lists, such as WINDOWS-1252 or UTF-16.")));
	(void) iconv(converter, &in, &unread, &out, &room);
	(void) iconv(converter, NULL, NULL, &out, &room);
	iconv_close(converter);
	*out = '\0';
	*complete = unread == 0 && utf8 + strlen(utf8) == out;

	/* most encodings accept any bytes, and would silently turn UTF-8 into other characters */
	if (pg_verify_mbstr(PG_UTF8, VARDATA_ANY(file), len, true) &&
		(out - utf8 != len || memcmp(utf8, VARDATA_ANY(file), len) != 0))
		ereport(ERROR,
				(errcode(ERRCODE_CHARACTER_NOT_IN_REPERTOIRE),
				 errmsg("the file is in UTF-8, not in encoding \"%s\"", encoding),
				 errhint("Name the encoding UTF-8, which is the default.")));
	return utf8;
}
