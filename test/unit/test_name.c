/*
 * test_name.c
 *	  Tests of src/core/name: the index finds what a scan finds, and limits hold.  The scores that
 *	  users see are in test/sql/names.sql.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "names.h"
#include "seed.h"

#define NAMES 60
#define FAMILY 10

static RaNameReader reader;

#define ONE_OF(array) ((array)[rand() % (sizeof(array) / sizeof(*(array)))])

/* Write a name of a few words from a small stock */
static void
make_name(char *text)
{
	static const char *const stock[] = {"kim", "yong", "chol", "al", "abd", "abdul", "aziz", "a",
		"k", "alex", "aleksandr", "youssef", "co", "company", "bin", "ii", "2", "2nd", "ab12", "s",
		"lee", "khan", "shcherbakov", "ig0r", "first", "intl", "olegovich", "trading", "bank",
		"s.a.", "dubai", "and", "c/o", "general", "street", "2007", "ibrahim", "wu", "dmcc",
		"w", "viktor", "rosoboronexport", "hizballah", "anna", "1/", "inv22",
	"đurić", "limited liability company"};
	static const char *const separators[] = {" ", " ", " ", " ", " ", "", ", ", "-"};

	text[0] = '\0';
	for (int words = 1 + rand() % 4; words > 0; words--)
		sprintf(text + strlen(text), "%s%s", ONE_OF(stock), ONE_OF(separators));
}

/* Change a name as payments do: add typing errors, symbols and words, reorder it or cut it */
static void
change_name(char *text)
{
	static const char letters[] = "aeiouhkcsyj1 ,??.&";
	static const size_t widths[] = {17, 18, 20, 22, 25, 35};
	size_t		length = strlen(text);
	size_t		at = rand() % length;
	char	   *space = strchr(text + at, ' ');
	char		rest[400];

	switch (rand() % 9)
	{
		case 0:
			memmove(text + at + 1, text + at, length + 1 - at);
			/* FALLTHROUGH */
		case 1:
			text[at] = letters[rand() % (sizeof(letters) - 1)];
			break;
		case 2:
			if (length > 1)
				memmove(text + at, text + at + 1, length - at);
			break;
		case 3:
			make_name(strcat(text, " ") + length + 1);
			break;
		case 4:
			if (space != NULL)
				memmove(space, space + 1, strlen(space));
			break;
		case 5:
			if (space != NULL && snprintf(rest, sizeof(rest), "%s %.*s", space + 1,
										  (int) (space - text), text) > 0)
				strcpy(text, rest);
			break;
		case 6:
			if (space != NULL)
				memmove(text + at + 1, space, strlen(space) + 1);
			break;
		case 7:
			if (at > 0)
				rest[0] = text[at], text[at] = text[at - 1], text[at - 1] = rest[0];
			break;
		default:
			text[ONE_OF(widths)] = '\0';
	}
	if (text[0] == '\0')
		make_name(text);
}

static void
the_index_finds_what_a_scan_finds(void **state)
{
	static RaName names[RA_NAME_IN_TEXT + 1][NAMES];
	static char texts[NAMES][400];

	(void) state;
	for (int round = 0; round < 8; round++)
	{
		/* each name of a family derives from the first */
		for (int i = 0; i < NAMES; i++)
		{
			if (i % FAMILY == 0)
				make_name(texts[i]);
			else
				memmove(texts[i], texts[i - i % FAMILY], sizeof(texts[i]));
			for (int changes = i % FAMILY == 0 ? 0 : 1 + rand() % 3; changes > 0; changes--)
				change_name(texts[i]);
		}
		for (RaNameMethod method = RA_NAME_V1; method <= RA_NAME_IN_TEXT; method++)
		{
			long		hits;

			for (int i = 0; i < NAMES; i++)
			{
				free_windows(&names[method][i]);
				assert_int_equal(read_by(&reader, texts[i], strlen(texts[i]), method,
										 &names[method][i]), RA_NAME_OK);
			}
			hits = compare_with_scan(names[method], names[ra_listed_method(method)], NAMES);
			for (int i = 0; i < NAMES && hits < 0; i++)
				fprintf(stderr, "%d: \"%s\"\n", i, texts[i]);
			assert_true(hits > NAMES / 2);
		}
	}
}

/* Read "times" copies of a part, followed by an end */
static RaNameFault
read_repeated(const char *part, int times, const char *end, RaNameMethod method, RaName *name)
{
	static char text[4 * RA_TEXT_MAX_CHARACTERS];

	for (int i = 0; i < times; i++)
		strcpy(text + i * strlen(part), part);
	strcpy(text + times * strlen(part), end);
	return read_by(&reader, text, strlen(text), method, name);
}

static void
limits_are_exact(void **state)
{
	static RaName names[3];
	const int	most = RA_NAME_MAX_CHARACTERS;

	(void) state;
	for (RaNameMethod m = RA_NAME_V1; m <= RA_NAME_V2; m++)
	{
		assert_int_equal(read_repeated("a", most, "a", m, names), RA_NAME_TOO_LONG);
		assert_int_equal(read_repeated("щ", most, "a", m, names), RA_NAME_TOO_LONG);
		assert_int_equal(read_repeated("ab ", RA_NAME_MAX_WORDS, "a", m, names),
						 RA_NAME_TOO_MANY_WORDS);
		assert_int_equal(read_repeated("ﷺ", most, "", m, names), RA_NAME_TOO_LONG);

		assert_int_equal(read_repeated("a", most, "", m, &names[0]), RA_NAME_OK);
		assert_int_equal(read_repeated("щ", most, "", m, &names[1]), RA_NAME_OK);
		assert_int_equal(read_repeated("ab&", RA_NAME_MAX_WORDS, "", m, &names[2]), RA_NAME_OK);
		assert_int_equal(compare_with_scan(names, names, 3), 3);
	}
	assert_int_equal(read_repeated("a", RA_TEXT_MAX_CHARACTERS, "", RA_NAME_IN_TEXT, names),
					 RA_NAME_OK);
	free_windows(names);
	assert_int_equal(read_repeated("a", RA_TEXT_MAX_CHARACTERS, "a", RA_NAME_IN_TEXT, names),
					 RA_NAME_TOO_LONG);
}

static void
no_window_of_free_text_cuts_a_name(void **state)
{
	static const char *const fillers[] = {"x ", "installments ", "--", "ﷺ ", "a1,"};
	static RaName name;
	static RaName text;

	(void) state;
	assert_int_equal(read_repeated("", 0, "VELDANOV, Timur", RA_NAME_V2, &name), RA_NAME_OK);
	for (size_t f = 0; f < sizeof(fillers) / sizeof(*fillers); f++)
	{
		for (int times = f == 2 ? 180 : 0, end = times + 60; times < end; times++)
		{
			assert_int_equal(read_repeated(fillers[f], times, "Timur Veldanov for rent",
										   RA_NAME_IN_TEXT, &text), RA_NAME_OK);
			assert_int_equal(compare_with_scan(&text, &name, 1), 1);
			free_windows(&text);
		}
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_index_finds_what_a_scan_finds),
		cmocka_unit_test(limits_are_exact),
		cmocka_unit_test(no_window_of_free_text_cuts_a_name),
	};
	int			failed;

	srand((unsigned) test_seed(1));
	failed = cmocka_run_group_tests(tests, NULL, NULL);
	ra_name_reader_close(&reader);
	return failed;
}
