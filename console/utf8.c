/*
 * utf8.c
 *	  Checks and cleans text that users control.
 */
#include <stdint.h>

#include "text.h"
#include "utf8.h"

static int	decode_utf8(const char *string, uint32_t *code);
static bool is_control(uint32_t code);
static char *clean_text(const char *string, bool one_line);

bool
utf8_is_valid(const char *string)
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

char *
utf8_repaired(const char *string)
{
	return clean_text(string, false);
}

char *
utf8_one_line(const char *string)
{
	return clean_text(string, true);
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

/* Returns a repaired copy, which with one_line also has blanks for control characters. */
static char *
clean_text(const char *string, bool one_line)
{
	Text		text = {0};

	text_reserve(&text, 0);
	while (*string != '\0')
	{
		uint32_t	code;
		int			length = decode_utf8(string, &code);

		if (length == 0)
			text_append(&text, "\xEF\xBF\xBD");
		else if (one_line && is_control(code))
			text_append(&text, " ");
		else
			text_append_bytes(&text, string, length);
		string += length > 0 ? length : 1;
	}
	return text.data;
}
