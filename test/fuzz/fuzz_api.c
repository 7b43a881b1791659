/*
 * fuzz_api.c
 *	  libFuzzer target for console/api/body.c, which has all that the API parses of a request.
 *
 * Jansson is the oracle: within the limits, both must accept the same bodies, and read the same
 * strings from them.
 */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <jansson.h>

#include "api/body.h"

#define CHECK(condition) \
	do { \
		if (!(condition)) \
		{ \
			fprintf(stderr, "%s:%d: not so: %s\n", __FILE__, __LINE__, #condition); \
			abort(); \
		} \
	} while (0)

int			LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The members of an accepted object are those that Jansson has read */
static void
check_members(const Body *body, const json_t *object)
{
	CHECK(json_is_object(object) && json_object_size(object) == body->nmembers);
	for (size_t i = 0; i < body->nmembers; i++)
	{
		const BodyMember *member = &body->members[i];
		const json_t *value = json_object_get(object, member->name);

		CHECK(value != NULL && json_is_string(value) == (member->type == '"'));
		if (json_is_string(value))
			CHECK(strcmp(json_string_value(value), member->value) == 0);
		if (json_is_boolean(value))
			CHECK(strcmp(json_is_true(value) ? "true" : "false", member->value) == 0);
	}
}

/* Jansson refuses numbers beyond a double, and overlooks a zero byte after a number or word */
static void
check_body(const char *data, size_t size)
{
	json_error_t error;
	json_t	   *expected = json_loadb(data, size, JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL |
									  JSON_REJECT_DUPLICATES, &error);
	Body		body;
	bool		accepted = body_parse(data, size, &body);

	CHECK(body.offset <= size);
	if (memchr(data, '\0', size) != NULL)
		CHECK(!accepted);
	else if (expected != NULL)
		CHECK(accepted || body.exceeds_limit);
	else
		CHECK(!accepted || json_error_code(&error) == json_error_numeric_overflow);
	if (accepted && expected != NULL && body.type == '{')
		check_members(&body, expected);
	body_free(&body);
	json_decref(expected);
}

/* With every byte escaped, a string comes back exactly if it is UTF-8 */
static void
check_unescape(char *string)
{
	char	   *escaped = calloc(3 * strlen(string) + 1, 1);
	json_t	   *valid = json_string(string);

	for (size_t i = 0; string[i] != '\0'; i++)
		snprintf(escaped + 3 * i, 4, i % 2 ? "%%%02x" : "%%%02X", (unsigned char) string[i]);
	CHECK(body_unescape(escaped) == (valid != NULL));
	CHECK(strcmp(escaped, string) == 0);
	json_decref(valid);
	free(escaped);

	/* and any input only shrinks, which the sanitizer checks */
	(void) body_unescape(string);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char	   *string = strndup((const char *) data, size);

	check_body((const char *) data, size);
	check_unescape(string);
	free(string);
	return 0;
}
