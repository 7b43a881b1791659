/*
 * list_search.c
 *	  Finds the spellings of a value in free text, for forget().
 *
 * A nondeterministic collation may take 'Weiß' and 'WEISS' as equal, which no regular expression
 * can be derived from.  So each run of as many words as the value has is compared with it.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "fmgr.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/syscache.h"
#include "utils/varlena.h"

#include "compat.h"

/* The byte offsets at which a word starts and ends */
typedef struct Word
{
	int			start;
	int			end;
} Word;

PG_FUNCTION_INFO_V1(ra_equal_phrases);

static int	split_words(const char *s, Word **words);
static bool is_word_character(const char *s);

/*
 * risk_alert_internal._equal_phrases(string text, value text, collation oid): the parts of the
 * string that equal the value.  Punctuation at the ends of the value must match exactly.
 */
Datum
ra_equal_phrases(PG_FUNCTION_ARGS)
{
	char	   *string = text_to_cstring(PG_GETARG_TEXT_PP(0));
	char	   *value = text_to_cstring(PG_GETARG_TEXT_PP(1));
	ArrayBuildState *found = initArrayResult(TEXTOID, CurrentMemoryContext, false);
	int			len = strlen(value);
	Word	   *words;
	Word	   *wanted;
	int			nwords = split_words(string, &words);
	int			n = split_words(value, &wanted);
	Oid			collation = PG_GETARG_OID(2);

	if (!SearchSysCacheExists1(COLLOID, ObjectIdGetDatum(collation)))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("collation with OID %u does not exist", collation)));
	for (int i = 0; n > 0 && i + n <= nwords; i++)
	{
		int			before = wanted[0].start;
		int			after = len - wanted[n - 1].end;
		int			start = words[i].start - before;
		int			end = words[i + n - 1].end;

		CHECK_FOR_INTERRUPTS();
		if (start < 0 || strncmp(string + start, value, before) != 0 ||
			strncmp(string + end, value + len - after, after) != 0)
			continue;
		end += after;
		if (varstr_cmp(string + start, end - start, value, len, collation) == 0)
			accumArrayResult(found,
							 PointerGetDatum(cstring_to_text_with_len(string + start, end - start)),
							 false, TEXTOID, CurrentMemoryContext);
	}
	return makeArrayResult(found, CurrentMemoryContext);
}

/* Set *words to the words of a string, and return their number */
static int
split_words(const char *s, Word **words)
{
	int			n = 0;

	*words = palloc_extended((strlen(s) / 2 + 1) * sizeof(Word), MCXT_ALLOC_HUGE);
	for (int i = 0, next; s[i] != '\0'; i = next)
	{
		next = i + pg_mblen(s + i);
		if (!is_word_character(s + i))
			continue;
		if (n == 0 || (*words)[n - 1].end < i)
			(*words)[n++].start = i;
		(*words)[n - 1].end = next;
	}
	return n;
}

/* Is this neither a space, punctuation nor a symbol?  The locale is not asked, as it may be C. */
static bool
is_word_character(const char *s)
{
	pg_wchar	c = (unsigned char) *s;

	if (!IS_HIGHBIT_SET(c))
		return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z');
	if (GetDatabaseEncoding() != PG_UTF8)
		return true;
	c = utf8_to_unicode((const unsigned char *) s);
	return c >= 0xC0 && !(c >= 0x2000 && c <= 0x303F) && c < 0x1F000;
}
