/*
 * json.c
 *	  Reads the tokens of JSON, for the parsers of request.c and api/body.c.  It allocates nothing.
 */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "serve/json.h"

static int32_t take_escape(JsonInput *input);
static int32_t take_hex(JsonInput *input);
static int32_t take_utf8(JsonInput *input);
static size_t encode_utf8(int32_t code, char *bytes);

/* Consume white space, and then this character if it is next */
bool
json_take_token(JsonInput *input, char token)
{
	json_skip_space(input);
	if (input->next == input->end || *input->next != (unsigned char) token)
		return false;
	input->next++;
	return true;
}

void
json_skip_space(JsonInput *input)
{
	while (input->next < input->end && *input->next != '\0' && strchr(" \t\r\n", *input->next) != NULL)
		input->next++;
}

/* Decode a JSON string.  Fails if it does not fit, or contains a zero or anything but Unicode. */
bool
json_take_string(JsonInput *input, char *string, size_t size)
{
	size_t		length = 0;

	if (!json_take_token(input, '"'))
		return false;
	while (input->next < input->end && *input->next >= ' ' && *input->next != '"')
	{
		int32_t		code = *input->next == '\\' ? take_escape(input) : take_utf8(input);
		char		bytes[4];
		size_t		count;

		if (code <= 0 || code > 0x10FFFF || (code >= 0xD800 && code <= 0xDFFF))
			return false;
		count = encode_utf8(code, bytes);
		if (length + count >= size)
			return false;
		memcpy(string + length, bytes, count);
		length += count;
	}
	string[length] = '\0';
	return input->next < input->end && *input->next++ == '"';
}

/* The code point of the escape sequence or surrogate pair that is next, or -1 */
static int32_t
take_escape(JsonInput *input)
{
	static const char letters[] = "\"\\/bfnrt";
	static const char meanings[] = "\"\\/\b\f\n\r\t";
	const char *letter;
	int32_t		high;
	int32_t		low;

	if (input->end - input->next < 2)
		return -1;
	letter = strchr(letters, input->next[1]);
	if (letter != NULL && *letter != '\0')
	{
		input->next += 2;
		return (unsigned char) meanings[letter - letters];
	}
	high = take_hex(input);
	if (high < 0xD800 || high > 0xDBFF)
		return high;
	low = take_hex(input);
	if (low < 0xDC00 || low > 0xDFFF)
		return -1;
	return 0x10000 + ((high - 0xD800) << 10) + (low - 0xDC00);
}

/* The value of the \uXXXX that is next, or -1 */
static int32_t
take_hex(JsonInput *input)
{
	char		digits[5] = "";

	if (input->end - input->next < 6 || input->next[0] != '\\' || input->next[1] != 'u')
		return -1;
	memcpy(digits, input->next + 2, 4);
	input->next += 6;
	return strspn(digits, "0123456789abcdefABCDEF") == 4 ? (int32_t) strtol(digits, NULL, 16) : -1;
}

/* The code point of the UTF-8 sequence that is next, or -1 if it is malformed or longer than necessary */
static int32_t
take_utf8(JsonInput *input)
{
	static const int32_t smallest[] = {0, 0x80, 0x800, 0x10000};
	int32_t		code = *input->next++;
	int			following = (code >= 0xC0) + (code >= 0xE0) + (code >= 0xF0);

	if (code < 0x80)
		return code;
	if (following == 0 || code >= 0xF8)
		return -1;
	code &= 0x3F >> following;
	for (int i = 0; i < following; i++)
	{
		if (input->next == input->end || (*input->next & 0xC0) != 0x80)
			return -1;
		code = code << 6 | (*input->next++ & 0x3F);
	}
	return code >= smallest[following] ? code : -1;
}

/* Write up to four bytes, and return their number */
static size_t
encode_utf8(int32_t code, char *bytes)
{
	static const int32_t lead[] = {0, 0xC0, 0xE0, 0xF0};
	int			following = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);

	bytes[0] = (char) (lead[following] | code >> 6 * following);
	for (int i = 1; i <= following; i++)
		bytes[i] = (char) (0x80 | (code >> 6 * (following - i) & 0x3F));
	return (size_t) following + 1;
}
