/*
 * body.c
 *	  The parts of an API request that are checked before they reach the database.
 *
 * PostgreSQL gets a body as it was sent, so numbers keep all their digits.  But jsonb silently
 * takes the last of two equal names, and a gateway may have checked the first.  So Jansson reads
 * the body here too, before a connection is used.  test/fuzz/fuzz_api.c fuzzes this file.
 */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "api/body.h"
#include "text.h"
#include "utf8.h"

/* Without the last flag, Jansson refuses an integer beyond 64 bits */
#define LOAD_FLAGS (JSON_DECODE_ANY | JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL)

static const char *check_limits(const char *data, const char *end, bool at_name, Body *body);
static bool is_long_number(const char *number, size_t length);

/*
 * Check that the data is one JSON value that has only one reading.  A zero byte must follow the
 * data.  Call body_free() in any case.
 */
bool
body_parse(const char *data, size_t length, Body *body)
{
	json_error_t error;
	json_t	   *json = json_loadb(data, length, LOAD_FLAGS, &error);
	bool		is_duplicate = json == NULL && json_error_code(&error) == json_error_duplicate_key;
	size_t		before_zero = strlen(data);	/* Jansson overlooks a zero byte after a number */
	const char *problem;

	*body = (Body) {json};
	body->offset = (size_t) error.position < before_zero ? (size_t) error.position : before_zero;
	problem = check_limits(data, data + body->offset, is_duplicate, body);
	if (problem == NULL && json == NULL && json_error_code(&error) == json_error_numeric_overflow)
		problem = "a number is larger than 1e308; send it as a string";
	if (problem == NULL && json_array_size(json) > BODY_MAX_EVENTS)
		problem = "the batch has more than 1000 events";
	body->exceeds_limit = problem != NULL;

	if (problem != NULL)
		body->problem = text_copy(problem);
	else if (strncmp(data, "\xEF\xBB\xBF", 3) == 0)
		body->problem = text_copy("the body must not begin with a byte order mark");
	else if (before_zero < length ||
			 (json == NULL && json_error_code(&error) == json_error_null_character))
		body->problem = text_copy("the body must be UTF-8 without U+0000");
	else if (json == NULL)
	{
		char	   *reason = utf8_repaired(error.text);	/* it can quote a part of a character */

		body->problem = text_format("the body is not valid JSON in UTF-8: %s", reason);
		free(reason);
	}
	return body->problem == NULL;
}

void
body_free(Body *body)
{
	json_decref(body->json);
	json_decref(body->field);
	free(body->problem);
}

/* Decode %XX in place.  Fails for any other percent sign, and unless the result is UTF-8 without zeros. */
bool
body_unescape(char *string)
{
	char	   *to = string;

	for (const char *from = string; *from != '\0'; from++, to++)
	{
		*to = *from;
		if (*from != '%')
			continue;
		if (!isxdigit((unsigned char) from[1]) || !isxdigit((unsigned char) from[2]))
			return false;
		*to = (char) strtol((char[]) {from[1], from[2], '\0'}, NULL, 16);
		if (*to == '\0')
			return false;
		from += 2;
	}
	*to = '\0';
	return utf8_is_valid(string);
}

/*
 * Check the nesting and the spelling of numbers, which Jansson does not report, in the text that
 * it has read.  Returns the limit that is exceeded, or NULL.  Sets body->field to the innermost
 * name at the point where checking ends; "at_name" says that the text ends with that name.
 */
static const char *
check_limits(const char *data, const char *end, bool at_name, Body *body)
{
	const char *names[BODY_MAX_DEPTH + 1] = {NULL};
	const char *string = NULL;
	const char *problem = NULL;
	int			depth = 0;

	for (const char *c = data; c < end && problem == NULL; c++)
	{
		size_t		digits = isdigit((unsigned char) *c) ? strspn(c, "0123456789.eE+-") : 0;

		if (*c == '"')
		{
			for (string = c++; c < end && *c != '"'; c++)
				c += *c == '\\' && c + 1 < end;
		}
		else if (*c == ':')
			names[depth] = string;
		else if ((*c == '}' || *c == ']') && depth > 0)
			depth--;
		else if ((*c == '{' || *c == '[') && depth == BODY_MAX_DEPTH)
			problem = "the body is nested more than 32 levels deep";
		else if (*c == '{' || *c == '[')
		{
			depth++;
			names[depth] = names[depth - 1];
		}
		else if (digits > 0 && is_long_number(c, digits))
			problem = "a number has over 1000 characters, or an exponent of over 3 digits";
		else if (digits > 0)
			c += digits - 1;
	}
	string = at_name && problem == NULL ? string : names[depth];
	if (string != NULL)
		body->field = json_loads(string, JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK, NULL);
	return problem;
}

/* The exponent is limited because PostgreSQL writes out all the zeros, also those of 1e-9999 */
static bool
is_long_number(const char *number, size_t length)
{
	const char *exponent = number + strspn(number, "0123456789.");

	exponent += strspn(exponent, "eE+-");
	return length > BODY_MAX_NUMBER || number + length - exponent > 3;
}
