/*
 * fuzz_old_files.c
 *	  libFuzzer target for src/core/old_files.c.
 *
 * The checks of text files must agree with regular expressions.  That of a refusal must stay within
 * the input, and must not accept both a file and the same file without its last byte.
 */
#include <assert.h>
#include <regex.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "core/old_files.h"

#define WORD "[^\001- ]+"
#define LINE "[^\001-\037]+"

static struct
{
	bool		(*check) (const char *data, size_t len);
	const char *pattern;
	bool		compiled;
	regex_t		regex;
}			kinds[] = {
	{ra_is_old_admission, "^" WORD " +[0-9]+ +[0-9]+ +[0-9]+\n+$"},
	{ra_is_old_generation, "^[0-9]+\n+$"},
	{ra_is_old_place, "^" WORD " +" WORD "\n+$"},
	{ra_is_old_session, "^" LINE "\n+" LINE "$"}
};

int			LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool
is_text(const char *data, size_t len)
{
	return memchr(data, '\0', len) == NULL;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const char *bytes = (const char *) data;
	char	   *text = strndup(bytes, size);

	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++)
	{
		bool		expected;

		if (!kinds[i].compiled && regcomp(&kinds[i].regex, kinds[i].pattern, REG_EXTENDED) != 0)
			abort();
		kinds[i].compiled = true;
		expected = is_text(bytes, size) && regexec(&kinds[i].regex, text, 0, NULL, 0) == 0 &&
			(kinds[i].check != ra_is_old_generation || size < 20);
		assert(kinds[i].check(bytes, size) == expected);
	}
	free(text);
	if (ra_is_old_refusal(bytes, size, is_text))
		assert(!ra_is_old_refusal(bytes, size - 1, is_text));
	return 0;
}
