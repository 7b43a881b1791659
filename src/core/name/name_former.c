/*
 * name_former.c
 *	  Splits a field that gives a party's former or trading names, such as "A (ex-B)" or "A t/a B".
 *
 * Words that introduce another name count only after the first word, so "Ex Libris" is one name.
 * The list of these words is a part of version 4 of the score.
 */
#include "core/name/name_words.h"

/* A dot stands for any number of dots, slashes and spaces.  Longer phrases come first. */
static const char *const markers[] = {
	"formerly.known.as", "formerly.named", "formerly", "former.name", "previously.known.as",
	"previously.named", "previously", "also.known.as", "now.known.as", "known.as", "renamed",
	"trading.as", "doing.business.as", "operating.as", "f.k.a", "a.k.a", "n.k.a", "d.b.a", "t/a",
	"o/a", "ex.name", "ex", "alias", "(now", "nee", "n\303\251e", "vormals", "ehemals",
	"anciennement", "anteriormente"
};

static size_t match_marker(const char *text, size_t length);

static inline char
to_lower(char c)
{
	return c >= 'A' && c <= 'Z' ? (char) (c - 'A' + 'a') : c;
}

static inline bool
is_word_byte(char c)
{
	return (c & 0x80) != 0 || ra_is_digit((RaLetter) c) ||
		(to_lower(c) >= 'a' && to_lower(c) <= 'z');
}


size_t
ra_next_name(const char *text, size_t length, size_t *start)
{
	size_t		first = *start;
	size_t		end = first;	/* the end of the name's last word so far */
	size_t		marker = 0;
	int			depth = 0;		/* of brackets; -1 after the one that has ended the name */
	size_t		at;

	for (at = first; at < length; at++)
	{
		if ((first > 0 || end > 0) && !(is_word_byte(text[at]) && is_word_byte(text[at - 1])) &&
			(marker = match_marker(text + at, length - at)) > 0)
			break;
		if (depth < 0)
			continue;
		depth += (text[at] == '(' || text[at] == '[') - (text[at] == ')' || text[at] == ']');
		end = is_word_byte(text[at]) ? at + 1 : end;
	}
	for (at += marker; at < length && !is_word_byte(text[at]);)
		at++;
	*start = at;
	return end - first;
}

/* Return the length of the marker with which a text begins, or 0 */
static size_t
match_marker(const char *text, size_t length)
{
	for (size_t i = 0; i < sizeof(markers) / sizeof(*markers); i++)
	{
		const char *c = markers[i];
		size_t		at = 0;

		while (*c != '\0' && at < length)
		{
			if (*c == '.' && (text[at] == '.' || text[at] == '/' || text[at] == ' '))
				at++;
			else if (*c == '.')
				c++;
			else if (*c == to_lower(text[at]))
			{
				c++;
				at++;
			}
			else
				break;
		}
		if (*c == '\0' && at < length && !is_word_byte(text[at]))
			return at;
	}
	return 0;
}
