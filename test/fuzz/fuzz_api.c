/*
 * fuzz_api.c
 *	  libFuzzer target for console/api/body.c, which has all that the API parses of a request.
 *
 * The limits are checked on the text, so they are compared with the tree that Jansson has built.
 */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <jansson.h>

#include "api/body.h"
#include "utf8.h"

#define CHECK(condition) \
	do { \
		if (!(condition)) \
		{ \
			fprintf(stderr, "%s:%d: not so: %s\n", __FILE__, __LINE__, #condition); \
			abort(); \
		} \
	} while (0)

int			LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Return how deeply a value is nested */
static int
depth_of(json_t *json)			/* NOLINT(misc-no-recursion) */
{
	const char *name;
	size_t		index;
	json_t	   *inner;
	int			deepest = 0;

	json_object_foreach(json, name, inner)
	{
		int			depth = depth_of(inner);

		deepest = depth > deepest ? depth : deepest;
	}
	json_array_foreach(json, index, inner)
	{
		int			depth = depth_of(inner);

		deepest = depth > deepest ? depth : deepest;
	}
	return deepest + (json_is_object(json) || json_is_array(json));
}

static void
check_body(const uint8_t *data, size_t size)
{
	char	   *text = calloc(size + 1, 1);
	Body		body;

	memcpy(text, data, size);
	if (body_parse(text, size, &body))
		CHECK(body.json != NULL && strlen(text) == size && depth_of(body.json) <= BODY_MAX_DEPTH);
	else if (strstr(body.problem, "nested more") != NULL && body.json != NULL)
		CHECK(depth_of(body.json) > BODY_MAX_DEPTH);

	/* A reply quotes both */
	CHECK(body.problem == NULL || utf8_is_valid(body.problem));
	CHECK(body.field == NULL || json_is_string(body.field));
	CHECK(body.offset <= size);
	body_free(&body);
	free(text);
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

	check_body(data, size);
	check_unescape(string);
	free(string);
	return 0;
}
