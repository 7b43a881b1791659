/*
 * search_keys.c
 *	  The keys by which forget() finds the alerts, refused rows and notes that may mention a value.
 *
 * GIN indexes store the keys of each row (sql/install/forget/forget_stores.sql).  A row that
 * mentions a value has all keys of one of the value's spellings.  There are three kinds of keys:
 *
 * 1. Each word (a run of ASCII letters and digits), in lower case and without leading zeros.
 * 2. The ending of a number that is written in groups, so that a card number or a UUID is found
 *	  however it is grouped.
 * 3. One key for all texts with other than ASCII characters.  Their case depends on the locale, on
 *	  which an index must not depend.
 *
 * The keys are stored on disk, so an upgrade must rebuild the indexes if they change.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "fmgr.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/jsonb.h"

/* The number of hexadecimal digits in an ending */
#define ENDING_DIGITS 9

/* The key of all texts that have non-ASCII characters; _search_queries() uses the same value */
#define NOT_ASCII_KEY 0

typedef struct Keys
{
	Datum	   *keys;
	int			n;
	int			size;
	bool		with_endings;
} Keys;

/* The latest hexadecimal digits of a text, without the separators between them */
typedef struct Ending
{
	uint64		digits;
	int			length;
} Ending;

PG_FUNCTION_INFO_V1(ra_search_keys);
PG_FUNCTION_INFO_V1(ra_word_keys);
PG_FUNCTION_INFO_V1(ra_ending_key);

static void add_json(Keys *keys, Jsonb *json);
static void add_text(Keys *keys, const char *s, int len);
static void add_word(Keys *keys, const char *word, int len);
static void add_key(Keys *keys, int32 key);
static void extend_ending(Ending *ending, char c);
static int32 ending_key(const Ending *ending);
static bool is_letter_or_digit(char c);
static Datum key_array(const Keys *keys);

/* risk_alert_internal._search_keys(VARIADIC "any"): the keys of some text and jsonb values */
Datum
ra_search_keys(PG_FUNCTION_ARGS)
{
	Keys		keys = {.with_endings = true};

	for (int i = 0; i < PG_NARGS(); i++)
	{
		Oid			type = get_fn_expr_argtype(fcinfo->flinfo, i);

		if (PG_ARGISNULL(i))
			continue;
		if (type == JSONBOID)
			add_json(&keys, PG_GETARG_JSONB_P(i));
		else if (type == TEXTOID)
		{
			text	   *string = PG_GETARG_TEXT_PP(i);

			add_text(&keys, VARDATA_ANY(string), (int) VARSIZE_ANY_EXHDR(string));
		}
		else
			ereport(ERROR,
					(errcode(ERRCODE_DATATYPE_MISMATCH),
					 errmsg("only values of type text and jsonb have search keys")));
	}
	return key_array(&keys);
}

/* risk_alert_internal._word_keys(spelling text): the keys of every text that has these words */
Datum
ra_word_keys(PG_FUNCTION_ARGS)
{
	text	   *spelling = PG_GETARG_TEXT_PP(0);
	Keys		keys = {.with_endings = false};

	add_text(&keys, VARDATA_ANY(spelling), (int) VARSIZE_ANY_EXHDR(spelling));
	return key_array(&keys);
}

/*
 * risk_alert_internal._ending_key(number text): the key of every text that has the end of this
 * number in groups.  NULL if it does not end with enough hexadecimal digits.
 */
Datum
ra_ending_key(PG_FUNCTION_ARGS)
{
	Ending		ending = {0};

	for (const char *s = text_to_cstring(PG_GETARG_TEXT_PP(0)); *s != '\0'; s++)
	{
		if (is_letter_or_digit(*s))
			extend_ending(&ending, *s);
	}
	if (ending.length < ENDING_DIGITS)
		PG_RETURN_NULL();
	PG_RETURN_INT32(ending_key(&ending));
}

/*
 * Add the keys of the values in a JSON document.  To keep the index small, a number counts without
 * its fraction, and of an array of reasons only the texts count.
 */
static void
add_json(Keys *keys, Jsonb *json)
{
	JsonbIterator *iterator = JsonbIteratorInit(&json->root);
	JsonbIteratorToken token;
	JsonbValue	v;
	bool		wanted = true;

	while ((token = JsonbIteratorNext(&iterator, &v, false)) != WJB_DONE)
	{
		if (token == WJB_KEY)
			wanted = JB_ROOT_IS_OBJECT(json) ||
				(v.val.string.len == 4 && memcmp(v.val.string.val, "text", 4) == 0);
		else if (!wanted || (token != WJB_VALUE && token != WJB_ELEM))
			continue;
		else if (v.type == jbvString)
			add_text(keys, v.val.string.val, v.val.string.len);
		else if (v.type == jbvNumeric)
		{
			char	   *number = DatumGetCString(DirectFunctionCall1(numeric_out,
																	 NumericGetDatum(v.val.numeric)));

			add_text(keys, number, (int) strcspn(number, "."));
		}
	}
}

/* Add the keys of a text */
static void
add_text(Keys *keys, const char *s, int len)
{
	Ending		ending = {0};
	bool		is_ascii = true;

	for (int i = 0; i < len;)
	{
		int			start = i;

		if (!is_letter_or_digit(s[i]))
		{
			if (IS_HIGHBIT_SET(s[i]))
				is_ascii = false;
			else if (s[i] == ':')	/* a time of day is no number in groups */
				ending.length = 0;
			i++;
			continue;
		}
		while (i < len && is_letter_or_digit(s[i]))
			extend_ending(&ending, s[i++]);
		add_word(keys, s + start, i - start);

		/* the first letter may belong to an escaped line break or tab */
		if (start > 0 && s[start - 1] == '\\' && strchr("nrt", s[start]) != NULL)
			add_word(keys, s + start + 1, i - start - 1);
		if (keys->with_endings && ending.length >= ENDING_DIGITS && ending.length > i - start)
			add_key(keys, ending_key(&ending));
	}
	if (!is_ascii)
		add_key(keys, NOT_ASCII_KEY);
}

/* Add the key of a word, its FNV-1a hash.  A word of only zeros gets no key, since IPv6 addresses may omit them. */
static void
add_word(Keys *keys, const char *word, int len)
{
	uint32		hash = 2166136261U;
	int			i = 0;

	while (i < len && word[i] == '0')
		i++;
	if (i == len)
		return;
	for (; i < len; i++)
		hash = (hash ^ pg_ascii_tolower((unsigned char) word[i])) * 16777619U;
	add_key(keys, (int32) hash);
}

/* Append a key.  GIN removes duplicates. */
static void
add_key(Keys *keys, int32 key)
{
	if (keys->n == keys->size)
	{
		keys->size = Max(64, 2 * keys->size);
		keys->keys = keys->keys == NULL ? palloc(keys->size * sizeof(Datum)) :
			repalloc(keys->keys, keys->size * sizeof(Datum));
	}
	keys->keys[keys->n++] = Int32GetDatum(key);
}

/* Append a letter or digit to an ending.  A letter that is not a hexadecimal digit empties the ending. */
static void
extend_ending(Ending *ending, char c)
{
	int			lower = pg_ascii_tolower((unsigned char) c);

	if (lower > 'f')
		ending->length = 0;
	else
	{
		ending->digits = ending->digits << 4 |
			(uint64) (lower <= '9' ? lower - '0' : lower - 'a' + 10);
		ending->length++;
	}
}

/* Fold the last ENDING_DIGITS digits into a key */
static int32
ending_key(const Ending *ending)
{
	uint64		digits = ending->digits & ((UINT64CONST(1) << 4 * ENDING_DIGITS) - 1);

	return (int32) ((digits * UINT64CONST(0x9E3779B97F4A7C15)) >> 32);
}

/* Is this an ASCII letter or digit? */
static bool
is_letter_or_digit(char c)
{
	return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z');
}

/* Return the keys as an integer array */
static Datum
key_array(const Keys *keys)
{
	return PointerGetDatum(construct_array(keys->keys, keys->n, INT4OID, sizeof(int32), true,
										   TYPALIGN_INT));
}
