/*
 * text.c
 *	  Memory, the log, and writing text that users control into other formats.
 *
 * The sender ends when memory runs out.  That loses nothing, since all its state is in the outbox.
 */
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <openssl/evp.h>

#include "text.h"

static int	decode_utf8(const char *string, uint32_t *code);
static bool is_control(uint32_t code);
static char *clean_text(const char *string, bool one_line);

/* Returns the result of an allocation, or ends the program if it has failed. */
void *
dl_allocated(void *pointer)
{
	if (pointer == NULL)
	{
		fputs("risk-alert-console deliver: out of memory\n", stderr);
		_exit(1);
	}
	return pointer;
}

char *
dl_copy(const char *string)
{
	return dl_allocated(strdup(string));
}

/* Like sprintf(), into a new string. */
char *
dl_format(const char *format,...)
{
	DlText		text;
	va_list		arguments;

	va_start(arguments, format);
	vfprintf(dl_text_begin(&text), format, arguments);
	va_end(arguments);
	return dl_text_end(&text);
}

FILE *
dl_text_begin(DlText *text)
{
	text->out = dl_allocated(open_memstream(&text->data, &text->length));
	return text->out;
}

/* Returns what was written.  The caller frees it. */
char *
dl_text_end(DlText *text)
{
	bool		failed = ferror(text->out) != 0;

	if (fclose(text->out) != 0)
		failed = true;
	return dl_allocated(failed ? NULL : text->data);
}

/* Writes one line to standard error.  No caller may pass a destination's address or secret. */
void
dl_log(const char *format,...)
{
	DlText		text;
	va_list		arguments;
	char	   *line;

	va_start(arguments, format);
	vfprintf(dl_text_begin(&text), format, arguments);
	va_end(arguments);
	line = dl_one_line(dl_text_end(&text));
	fprintf(stderr, "%s\n", line);
	free(line);
	free(text.data);
}

bool
dl_is_utf8(const char *string)
{
	uint32_t	code;
	int			length;

	for (; *string != '\0'; string += length)
	{
		length = decode_utf8(string, &code);
		if (length == 0)
			return false;
	}
	return true;
}

/* Returns a copy with U+FFFD for each byte that is not UTF-8.  A database in SQL_ASCII can hold any bytes. */
char *
dl_valid_utf8(const char *string)
{
	return clean_text(string, false);
}

/* Like dl_valid_utf8(), and with blanks for characters that could start a line or reorder the text around them. */
char *
dl_one_line(const char *string)
{
	return clean_text(string, true);
}

/* Writes a JSON string, with its quotes. */
void
dl_put_json(FILE *out, const char *string)
{
	fputc('"', out);
	for (const unsigned char *p = (const unsigned char *) string; *p != '\0'; p++)
	{
		if (*p == '"' || *p == '\\')
			fprintf(out, "\\%c", *p);
		else if (*p < ' ')
			fprintf(out, "\\u%04x", *p);
		else
			fputc(*p, out);
	}
	fputc('"', out);
}

/* Writes base64 without line breaks. */
void
dl_put_base64(FILE *out, const void *data, size_t length)
{
	unsigned char *encoded = dl_allocated(malloc((length + 2) / 3 * 4 + 1));

	EVP_EncodeBlock(encoded, data, (int) length);
	fputs((const char *) encoded, out);
	free(encoded);
}

/* Reads one character and returns its length in bytes, or 0 if it is not valid UTF-8. */
static int
decode_utf8(const char *string, uint32_t *code)
{
	static const uint32_t smallest[] = {0, 0, 0x80, 0x800, 0x10000};
	const unsigned char *p = (const unsigned char *) string;
	int			length;

	*code = p[0];
	if (p[0] < 0x80)
		return 1;
	if (p[0] < 0xC0 || p[0] >= 0xF8)
		return 0;

	length = 2 + (p[0] >= 0xE0) + (p[0] >= 0xF0);
	*code &= 0x7FU >> length;
	for (int i = 1; i < length; i++)
	{
		if ((p[i] & 0xC0) != 0x80)
			return 0;
		*code = (*code << 6) | (p[i] & 0x3FU);
	}
	if (*code < smallest[length] || *code > 0x10FFFF || (*code >= 0xD800 && *code <= 0xDFFF))
		return 0;
	return length;
}

/* Control characters, Unicode's line and paragraph separators, and overrides of the writing direction. */
static bool
is_control(uint32_t code)
{
	return code < 0x20 || (code >= 0x7F && code <= 0x9F) || (code >= 0x2028 && code <= 0x202E) ||
		(code >= 0x2066 && code <= 0x2069);
}

static char *
clean_text(const char *string, bool one_line)
{
	DlText		text;
	FILE	   *out = dl_text_begin(&text);

	while (*string != '\0')
	{
		uint32_t	code;
		int			length = decode_utf8(string, &code);

		if (length == 0)
			fputs("\xEF\xBF\xBD", out);
		else if (one_line && is_control(code))
			fputc(' ', out);
		else
			fwrite(string, 1, length, out);
		string += length > 0 ? length : 1;
	}
	return dl_text_end(&text);
}
