/*
 * name_address.c
 *	  Finds the address in a field that has a name and an address.
 *
 * An address is recognized by a word for a street together with a house number, or by a house number
 * and a postcode.  It never begins at the first word, and ends where another party is named, as
 * after "c/o".  If a legal form follows, the words are taken for part of a company's name.
 */
#include <string.h>

#include "core/name/name_words.h"

/* Maximum number of words between a house number and the word for the street */
#define STREET_WORDS 5

#define LONGEST_HOUSE_NUMBER 7
#define POSTCODE_DIGITS 5

/* Lists of words; each word has a space before and after it */
static const char before_street[] =
	" alameda allee apartado av avda avenida avenue boulevard box bulvar calle carrera carretera chemin "
	"corso jalan jl naberezhnaya per pereulok piazza plaza postbus postfach pr proezd prospekt rua rue "
	"sh shosse ul ulica ulitsa via viale vul ";
static const char after_street[] =
	" ave avenue blvd boulevard cad caddesi cir circle close court crescent ct dr drive highway hwy "
	"lane ln parkway pkwy pl place platz prospekt rd road sokak square st str strasse stra\303\237e street terrace "
	"trail ulitsa utca way weg ";
static const char street_endings[] = " allee gasse gatan gracht laan platz straat strasse stra\303\237e str vej weg ";
static const char before_number[] = " apt bld d dom flat floor house no of office po room suite unit ";
static const char legal_forms[] = " ao co company corp gmbh inc jsc limited llc ltd oao ooo plc pty zao ";
static const char before_party[] = " attn care c/o dba fbo ";

typedef struct Token
{
	size_t		start;
	int			length;			/* number of letters; at most RA_LONGEST_WORD */
	int			digits;
	RaLetter	letters[RA_LONGEST_WORD];
} Token;

static bool names_street(const char *words, const RaName *text, int word);
static int	read_tokens(const char *text, size_t length, Token *tokens);
static int	find_address(const Token *tokens, int first, int end);
static bool has_street_ending(const Token *token);

static bool
is_among(const char *words, const RaLetter *word, int length)
{
	for (const char *c = words + 1; *c != '\0'; c = strchr(c, ' ') + 1)
	{
		int			i = 0;

		while (i < length && c[i] != ' ' && word[i] == (unsigned char) c[i])
			i++;
		if (i == length && c[i] == ' ')
			return true;
	}
	return false;
}

static inline bool
is_one_of(const char *words, const Token *token)
{
	return is_among(words, token->letters, token->length);
}

static inline bool
is_house_number(const Token *token)
{
	return ra_is_digit(token->letters[0]) && token->length <= LONGEST_HOUSE_NUMBER;
}


void
ra_find_address(const char *text, size_t length, size_t *start, size_t *end)
{
	Token		tokens[RA_NAME_MAX_WORDS];
	int			n = read_tokens(text, length, tokens);

	*start = *end = length;
	for (int first = 0, last; first < n; first = last + 1)
	{
		int			found;

		for (last = first; last < n && !is_one_of(before_party, &tokens[last]);)
			last++;
		if ((found = find_address(tokens, first, last)) < 0)
			continue;
		*start = tokens[found].start;
		*end = last < n ? tokens[last].start : length;
		return;
	}
}

bool
ra_is_street(const RaName *text, uint64_t words)
{
	int			first = ra_first_word(words);
	int			last = ra_last_word(words);

	/* match "12 Mill Road" here and "Calle Mayor 12" below; "Road" or "Calle" may be among "words" or next to them */
	for (int i = last; i <= last + 1 && i < text->nwords && first > 0 && ra_has_word(text->numbers, first - 1); i++)
	{
		if (i > first && names_street(after_street, text, i) && (i == last || !text->words[last].ends_part))
			return true;
	}
	for (int i = first > 0 ? first - 1 : 0; i <= first && last + 1 < text->nwords && ra_has_word(text->numbers, last + 1); i++)
	{
		if (names_street(before_street, text, i))
			return true;
	}
	return false;
}

/* Is a word in this list of words for a street, and without another meaning in a payment? */
static bool
names_street(const char *words, const RaName *text, int word)
{
	const RaLetter *letters = text->letters + text->words[word].start;

	return is_among(words, letters, text->words[word].length) && !is_among(" box per via ", letters, text->words[word].length);
}

/* Split text into lower-case words, in which "12-14" and "c/o" are one.  Returns 0 if there are too many. */
static int
read_tokens(const char *text, size_t length, Token *tokens)
{
	Token	   *token = NULL;
	int			n = 0;

	for (size_t at = 0; at < length; at++)
	{
		RaLetter	c = (unsigned char) text[at];

		c = c >= 'A' && c <= 'Z' ? (RaLetter) (c - 'A' + 'a') : c;
		if (c < 0x80 && !ra_is_digit(c) && (c < 'a' || c > 'z') &&
			!(token != NULL && (((c == '-' || c == '/') && token->digits > 0) ||
								(c == '/' && token->length == 1 && token->letters[0] == 'c'))))
		{
			token = NULL;
			continue;
		}
		if (token == NULL && n == RA_NAME_MAX_WORDS)
			return 0;
		if (token == NULL)
			*(token = &tokens[n++]) = (Token) {.start = at};
		if (token->length < RA_LONGEST_WORD)
			token->letters[token->length++] = c;
		token->digits += ra_is_digit(c);
	}
	return n;
}

/* Return the token at which an address begins, after the first of a party's tokens; or -1 */
static int
find_address(const Token *tokens, int first, int end)
{
	int			found = -1;

	for (int i = first + 1; i < end && found < 0; i++)
	{
		bool		number = is_house_number(&tokens[i]);
		bool		street = is_one_of(before_street, &tokens[i]) || has_street_ending(&tokens[i]);

		/*
		 * A number before another number or "of" belongs to the name: "Ji Song 6, 12 Mill Road", "Branch 1 of
		 * the Court".
		 */
		if (number && i + 1 < end && (is_house_number(&tokens[i + 1]) || is_one_of(" of ", &tokens[i + 1])))
			continue;
		for (int k = i + 1; k < end && found < 0; k++)
		{
			const Token *later = &tokens[k];
			bool		near = k <= i + 1 + STREET_WORDS;

			if (number ? (near && (is_one_of(after_street, later) || is_one_of(before_street, later))) ||
				(k > i + 2 && later->digits >= POSTCODE_DIGITS && later->digits == later->length) :
				is_house_number(later) &&
				((street && near) || (k == i + 2 && is_one_of(after_street, &tokens[i + 1]))))
				found = i;
		}
	}
	while (found > first + 1 && is_one_of(before_number, &tokens[found - 1]))
		found--;

	/* a legal form shows that this is a company's name, unless a postcode follows: "CO 80002" is in Colorado */
	for (int i = found; i >= 0 && i < end; i++)
	{
		if (is_one_of(legal_forms, &tokens[i]) && (i + 1 == end || tokens[i + 1].digits < POSTCODE_DIGITS))
			return -1;
	}
	return found;
}

/* Is this a street's name in one word, such as "Hauptstrasse"? */
static bool
has_street_ending(const Token *token)
{
	for (int at = 4; at < token->length - 2; at++)
	{
		if (is_among(street_endings, token->letters + at, token->length - at))
			return true;
	}
	return false;
}
