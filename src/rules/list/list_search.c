/*
 * list_search.c
 *	  Finds the spellings of a value in free text, for forget().
 *
 * A nondeterministic collation may take 'Weiß' and 'WEISS' as equal, and a type may read '10.5' and
 * '010.50' as one value.  No regular expression can be derived from either.  So runs of words are
 * cut out of the text and compared with the value.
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

#include "base/compat.h"
#include "rules/list/list_type.h"

/* How many more words than the value a spelling can have: a weekday, AM and a time zone, say */
#define EXTRA_WORDS 3

/* The byte offsets at which a word starts and ends */
typedef struct Word
{
	int			start;
	int			end;
} Word;

PG_FUNCTION_INFO_V1(ra_equal_phrases);
PG_FUNCTION_INFO_V1(ra_typed_phrases);

static bool may_spell(const RaListType *type, const char *phrase, const char *value);
static bool reads_as(RaListType *type, const char *phrase, Datum value, bool *valid);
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

/*
 * risk_alert_internal._typed_phrases(string text, value text, type oid, collation oid): the parts
 * of the string that the type's input function reads as the value
 *
 * A part is a run of words, with the punctuation that the value has at its ends, such as a sign or
 * brackets, if the string has it too.
 */
Datum
ra_typed_phrases(PG_FUNCTION_ARGS)
{
	char	   *string = text_to_cstring(PG_GETARG_TEXT_PP(0));
	char	   *value = text_to_cstring(PG_GETARG_TEXT_PP(1));
	ArrayBuildState *found = initArrayResult(TEXTOID, CurrentMemoryContext, false);
	Word	   *words;
	Word	   *wanted;
	int			nwords = split_words(string, &words);
	int			n = split_words(value, &wanted);
	RaListType	type;
	Datum		target;
	const char *suffix;

	ra_list_type_init(&type, PG_GETARG_OID(2), PG_GETARG_OID(3), CurrentMemoryContext);
	if (n == 0 || !type.by_value ||
		!ra_list_type_parse_in_order(&type, value, DATEORDER_MDY, &target))
		return makeArrayResult(found, CurrentMemoryContext);

	suffix = value + wanted[n - 1].end;
	for (int first = 0; first < nwords; first++)
	{
		int			start = words[first].start;
		int			prefix = wanted[0].start;

		if (start >= prefix && strncmp(string + start - prefix, value, prefix) == 0)
			start -= prefix;
		for (int last = Min(nwords, first + n + EXTRA_WORDS) - 1; last >= first; last--)
		{
			int			end = words[last].end;
			char	   *phrase;
			bool		valid = false;

			CHECK_FOR_INTERRUPTS();
			if (strncmp(string + end, suffix, strlen(suffix)) == 0)
				end += strlen(suffix);
			phrase = pnstrdup(string + start, end - start);
			if (may_spell(&type, phrase, value) && reads_as(&type, phrase, target, &valid))
				accumArrayResult(found, CStringGetTextDatum(phrase), false, TEXTOID,
								 CurrentMemoryContext);
			else if (valid && type.category == TYPCATEGORY_DATETIME)
				break;			/* a shorter phrase would cut this time, as 10:00 cuts 10:00+02 */
			pfree(phrase);
		}
	}
	return makeArrayResult(found, CurrentMemoryContext);
}

/* Is the phrase worth parsing?  Rejecting it in the input function costs an error. */
static bool
may_spell(const RaListType *type, const char *phrase, const char *value)
{
	static const char digits[] = "0123456789";

	if (strpbrk(value, digits + 1) != NULL && strpbrk(phrase, digits) == NULL)
		return false;
	if (type->category == TYPCATEGORY_NUMERIC)
		return strchr(phrase, ' ') == NULL;
	if (type->oid != DATEOID && type->oid != TIMESTAMPOID && type->oid != TIMESTAMPTZOID)
		return true;

	/* a date needs its year in full, or else any three small numbers could be one */
	for (const char *s = phrase; *s != '\0'; s++)
	{
		if (strspn(s, digits) >= 4)
			return true;
	}
	return false;
}

/*
 * Is the phrase equal to the value?  A date's author may have put the day or the month first.
 * *valid is set to true if the phrase is any value of the type.
 */
static bool
reads_as(RaListType *type, const char *phrase, Datum value, bool *valid)
{
	static const int orders[] = {DATEORDER_MDY, DATEORDER_DMY};

	for (int i = 0; i < (type->needs_settings ? lengthof(orders) : 1); i++)
	{
		Datum		parsed;

		if (!ra_list_type_parse_in_order(type, phrase, orders[i], &parsed))
			continue;
		*valid = true;
		if (ra_list_type_equal(type, parsed, value))
			return true;
	}
	return false;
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
