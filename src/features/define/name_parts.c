/*
 * name_parts.c
 *	  The SQL functions that take a payment's fields apart for sanctions checks.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "port/pg_bitutils.h"
#include "utils/array.h"
#include "utils/builtins.h"

#include "features/define/name_score.h"

PG_FUNCTION_INFO_V1(ra_name_part);
PG_FUNCTION_INFO_V1(ra_address_part);
PG_FUNCTION_INFO_V1(ra_rare_words_text);

/* risk_alert.name_part(field text): cut off the address.  In all server encodings, ASCII bytes stand for themselves. */
Datum
ra_name_part(PG_FUNCTION_ARGS)
{
	const char *field = TextDatumGetCString(PG_GETARG_DATUM(0));
	size_t		start;
	size_t		end;

	ra_find_address(field, strlen(field), &start, &end);
	if (start == end)
		PG_RETURN_DATUM(PG_GETARG_DATUM(0));
	while (strchr(" ,;\r\n", field[start - 1]) != NULL)
		start--;
	PG_RETURN_TEXT_P(cstring_to_text(psprintf("%.*s%s%s", (int) start, field, field[end] != '\0' ? " " : "", field + end)));
}

/* risk_alert.address_part(field text) returns text: the address in the field, or NULL */
Datum
ra_address_part(PG_FUNCTION_ARGS)
{
	const char *field = TextDatumGetCString(PG_GETARG_DATUM(0));
	size_t		start;
	size_t		end;

	ra_find_address(field, strlen(field), &start, &end);
	if (start == end)
		PG_RETURN_NULL();
	PG_RETURN_TEXT_P(cstring_to_text_with_len(field + start, (int) (end - start)));
}

/* Return a word's key, with "ch" written like "kh"; or NULL if it has letters that are not ASCII */
static char *
spell_key(const RaName *name, int word)
{
	const RaLetter *key = name->keys + name->words[word].start;
	int			length = name->words[word].key_length;
	char	   *result = palloc0(length + 1);

	for (int i = 0, n = 0; i < length; i++)
	{
		if (key[i] >= 0x80)
			return NULL;
		if (key[i] != 'c' || i + 1 == length || key[i + 1] != 'h')
			result[n++] = (char) key[i];
	}
	return result;
}

/* risk_alert.rare_words(name text, free_text boolean) returns text[]; empty if the name is too long */
Datum
ra_rare_words_text(PG_FUNCTION_ARGS)
{
	RaName	   *name = palloc(sizeof(RaName));
	ArrayBuildState *words = initArrayResult(TEXTOID, CurrentMemoryContext, false);

	if (!ra_name_of_datum(PG_GETARG_DATUM(0), PG_GETARG_BOOL(1) ? RA_NAME_IN_TEXT : RA_NAME_V2, name, false))
		name = NULL;
	for (; name != NULL; name = name->next)
	{
		for (uint64 rest = ra_rare_words(name) & ~name->repeated; rest != 0; rest &= rest - 1)
		{
			const char *key = spell_key(name, pg_rightmost_one_pos64(rest));

			if (key != NULL)
				accumArrayResult(words, CStringGetTextDatum(key), false, TEXTOID, CurrentMemoryContext);
		}
	}
	PG_RETURN_DATUM(makeArrayResult(words, CurrentMemoryContext));
}
