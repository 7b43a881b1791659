/*
 * name_former.c
 *	  Splits a field that gives a party's former or trading names, such as "A (ex-B)" or "A t/a B".
 *
 * Words that introduce another name count only after the first word, so "Ex Libris" is one name.
 * After "ex", commas separate further names, since that is how the history of a ship is written.
 * These rules are a part of version 4 of the score.
 */
#include <unicode/uchar.h>
#include <unicode/utf8.h>

#include "core/name/name_words.h"

/* A dot stands for any spaces and punctuation but brackets, or none.  Longer phrases come first. */
static const UChar *const markers[] = {
	u"formerly.known.as", u"formerly.named", u"formerly.called", u"formerly", u"former.names",
	u"former.name", u"previously.known.as", u"previously.named", u"previously.called",
	u"previously", u"also.known.as", u"now.known.as", u"known.as", u"renamed", u"trading.as",
	u"doing.business.as", u"operating.as", u"f.k.a", u"a.k.a", u"n.k.a", u"d.b.a", u"t/as", u"t/a",
	u"o/a", u"ex.names", u"ex.name", u"ex", u"alias", u"(now", u"nee", u"n\u00E9e", u"vormals",
	u"ehemals", u"ehem", u"anciennement", u"anteriormente"
};

static bool ends_compound(const char *text, size_t length, size_t at);
static size_t match_marker(const char *text, size_t length);
static UChar32 next_character(const char *text, size_t length, size_t *at);

/* Is this result of next_character() a part of a word? */
static inline bool
is_in_word(UChar32 c)
{
	return c != ' ' && c != '/' && c != '(' && c != ')';
}


size_t
ra_next_name(const char *text, size_t length, size_t *start, bool *after_ex)
{
	size_t		first = *start;
	size_t		end = first;	/* the end of the name's last word so far */
	size_t		marker = 0;
	int			depth = 0;		/* of brackets; -1 after the one that has ended the name */
	bool		after_word = false;
	size_t		at = first;

	for (size_t next = at; at < length; at = next)
	{
		UChar32		c = next_character(text, length, &next);

		if (*after_ex && depth == 0 && (text[at] == ',' || text[at] == ';'))
			break;
		if (end > 0 && !(after_word && is_in_word(c)) && !ends_compound(text, length, at) &&
			(marker = match_marker(text + at, length - at)) > 0)
		{
			*after_ex = c == 'e' && (text[at + 1] == 'x' || text[at + 1] == 'X');
			break;
		}
		after_word = is_in_word(c);
		if (depth < 0 && first > 0)
			continue;
		depth += (c == '(') - (c == ')');
		end = after_word ? next : end;
	}
	at += marker;
	for (size_t next = at; at < length && !is_in_word(next_character(text, length, &next));)
		at = next;
	*start = at;
	return end - first;
}

/* Is the word at this byte the end of one such as "Im-Ex" or "Pest-Ex"? */
static bool
ends_compound(const char *text, size_t length, size_t at)
{
	return at >= 2 && text[at - 1] == '-' && text[at - 2] != ' ' && at + 2 < length &&
		text[at + 2] == ' ';
}

/* Return the length of the marker with which a text begins, or 0 */
static size_t
match_marker(const char *text, size_t length)
{
	for (size_t i = 0; i < sizeof(markers) / sizeof(*markers); i++)
	{
		const UChar *wanted = markers[i];

		for (size_t at = 0, next = 0; at < length; at = next)
		{
			UChar32		c = next_character(text, length, &next);

			if (*wanted == '\0' && !is_in_word(c))
				return at;
			if (*wanted == '.' && (c == ' ' || c == '/'))
				continue;
			wanted += *wanted == '.';
			if (*wanted++ != c)
				break;
		}
	}
	return 0;
}

/*
 * Return the character at byte *at, and move past it.  A letter is in lower case, any bracket is a
 * parenthesis, and any other character between words is a space, except for the slash.
 */
static UChar32
next_character(const char *text, size_t length, size_t *at)
{
	UChar32		c;
	uint32_t	category;

	U8_NEXT_OR_FFFD(text, *at, length, c);
	category = U_GET_GC_MASK(c);
	if ((category & (U_GC_L_MASK | U_GC_M_MASK | U_GC_N_MASK)) != 0)
		return u_tolower(c);
	return category == U_GC_PS_MASK ? '(' : category == U_GC_PE_MASK ? ')' : c == '/' ? '/' : ' ';
}
