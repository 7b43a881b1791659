/*
 * name_read.c
 *	  Reads a name into words of lower-case Latin letters.
 */
#include <string.h>

#include <unicode/uchar.h>

#include "core/name/name_words.h"

/* A name of this many characters may have been cut short by a field */
#define SHORTEST_FIELD 16

/* A symbol with this many letters on both sides is taken to stand between two words */
#define LETTERS_BESIDE_SYMBOL 4

/* Size of a window of free text.  Transliteration can add words and letters. */
#define WINDOW_WORDS 48
#define WINDOW_CHARACTERS 400

/* Digits after this many letters are a word of their own */
#define LETTERS_BEFORE_NUMBER 4

/* In version 2, this many letters after two digits are a word of their own */
#define LETTERS_AFTER_NUMBER 3

typedef enum Role
{
	LETTER, WILDCARD, IGNORED, SEPARATOR
} Role;

static size_t end_window(const char *text, size_t length, int most_words, int most_characters);
static void note_length(RaName *name, const char *text, size_t length);
static void remove_line_tags(UChar *text, int32_t n);
static void replace_digits(UChar *text, int32_t n);
static RaNameFault split_words(const UChar *text, int32_t n, RaName *name);
static bool starts_number(const UChar *text, int32_t at, int32_t n);
static bool follows_number(const UChar *text, int32_t at, int32_t n);
static Role read_symbol(const UChar *text, int32_t at, int32_t *next, int32_t n, RaName *name);
static Role role_of(UChar32 c, RaLetter previous);
static void finish_word(RaName *name, RaWord *word);

static inline bool
is_continuation(char byte)
{
	return (byte & 0xC0) == 0x80;
}

/* Are two letters the romanization of one, as in the initials "Yu." and "Zh."? */
static inline bool
is_digraph(const RaLetter *c)
{
	return c[0] == 'y' ? ra_is_vowel(c[1]) && c[1] != 'i' :
		c[1] == 'h' && (c[0] == 'c' || c[0] == 'k' || c[0] == 's' || c[0] == 'z');
}

/* Count the letters from "at" on, forwards or backwards, up to LETTERS_BESIDE_SYMBOL */
static inline int
count_beside(const UChar *text, int32_t at, int32_t n, int step)
{
	int			count = 0;

	for (; at >= 0 && at < n && text[at] >= 'a' && text[at] <= 'z' && count < LETTERS_BESIDE_SYMBOL;
		 at += step)
		count++;
	return count;
}


RaNameFault
ra_name_read(RaNameReader *reader, const char *text, size_t length, RaNameMethod method,
			 RaName *name)
{
	UChar		folded[RA_TEXT_ROOM];
	int32_t		n = 0;
	RaNameFault fault = RA_NAME_OK;

	if (length > 4 * (size_t) RA_NAME_MAX_CHARACTERS)
		return RA_NAME_TOO_LONG;
	for (; (size_t) n < length && (unsigned char) text[n] < 0x80; n++)
		folded[n] = (UChar) (text[n] >= 'A' && text[n] <= 'Z' ? text[n] - 'A' + 'a' : text[n]);
	memset(name, 0, offsetof(RaName, words));
	name->needs_evidence = method == RA_NAME_V3 || method == RA_NAME_V4;
	method = name->needs_evidence ? RA_NAME_V2 : method;
	name->method = method;
	if ((size_t) n < length)
		fault = ra_romanize(reader, text, length, folded, &n, name);
	else if (n > RA_NAME_MAX_CHARACTERS)
		fault = RA_NAME_TOO_LONG;
	if (fault == RA_NAME_OK && method != RA_NAME_V1)
	{
		remove_line_tags(folded, n);
		replace_digits(folded, n);
	}
	if (fault == RA_NAME_OK)
		fault = split_words(folded, n, name);
	if (fault != RA_NAME_OK)
		return fault;

	for (int i = 0; i < name->nwords; i++)
	{
		finish_word(name, &name->words[i]);
		if (name->words[i].exact)
			name->numbers |= ra_word_set(i, 1);
		else if (name->words[i].length == 1)
			name->initials |= ra_word_set(i, 1);
	}
	ra_find_roles(reader, name);
	if (name->needs_evidence && ra_begins_with_rare_word(name))
		name->ends |= ra_word_set(ra_first_word(ra_ordinary_words(name)), 1);
	if (method != RA_NAME_V1 && name->nwords > 0 && !name->syllables)
		note_length(name, text, length);
	return RA_NAME_OK;
}

RaNameFault
ra_name_read_window(RaNameReader *reader, const char *text, size_t length, size_t *start,
					RaName *window)
{
	const char *rest = text + *start;
	size_t		characters = 0;
	RaNameFault fault = RA_NAME_TOO_LONG;

	for (size_t i = 0; *start == 0 && i < length; i++)
		characters += !is_continuation(text[i]);
	if (characters > RA_TEXT_MAX_CHARACTERS)
		return fault;
	for (int part = 1; part < WINDOW_WORDS && fault != RA_NAME_ICU_FAILED; part *= 2)
	{
		size_t		size = end_window(rest, length - *start, WINDOW_WORDS / part,
									  WINDOW_CHARACTERS / part);

		fault = ra_name_read(reader, rest, size, RA_NAME_IN_TEXT, window);
		if (fault != RA_NAME_OK)
			continue;
		window->open_end &= *start + size == length;
		if (*start + size < length)
		{
			RaName		half;

			size = end_window(rest, size, (WINDOW_WORDS / part + 1) / 2,
							  WINDOW_CHARACTERS / part / 2);
			if (ra_name_read(reader, rest, size, RA_NAME_IN_TEXT, &half) == RA_NAME_OK)
				window->repeated = ~ra_all_words(&half);
		}
		*start += size;
		break;
	}
	return fault;
}

/*
 * Return the number of bytes in the first words or characters of a text, of which there is at least
 * one.  If the characters run out in a word, that is left for the next window unless it is long.
 */
static size_t
end_window(const char *text, size_t length, int most_words, int most_characters)
{
	size_t		word_start = 0;
	int			word_length = 0;

	for (size_t at = 0; at < length; at++)
	{
		unsigned char c = (unsigned char) text[at];
		bool		ideograph = c >= 0xE3;

		if (is_continuation(text[at]))
			continue;
		if (most_characters-- == 0)
			return word_length > 0 && word_length < RA_LONGEST_WORD && word_start > 0 ?
				word_start : at;
		if (c < 0x80 && role_of(c | (c >= 'A' && c <= 'Z' ? 0x20 : 0), 0) == SEPARATOR)
			word_length = 0;
		else if (word_length++ == 0 || ideograph)
		{
			word_start = at;
			if (most_words-- == 0)
				return at;
		}
	}
	return length;
}

/* Note whether a field's width may have cut a name short, even just after a space.  The name must have a word. */
static void
note_length(RaName *name, const char *text, size_t length)
{
	static const size_t widths[] = {18, 20, 22, 25, 35, 70};
	uint64_t	last = ra_word_set(name->nwords - 1, 1);
	size_t		characters = 0;

	while (text[length - 1] == ' ')
		length--;
	for (size_t i = 0; i < length; i++)
		characters += !is_continuation(text[i]);
	name->open_end = length >= SHORTEST_FIELD;
	for (size_t i = 0; i < sizeof(widths) / sizeof(*widths) && name->method == RA_NAME_V2; i++)
	{
		bool		full = characters == widths[i] || length == widths[i];

		name->fills_field |= full || characters + 1 == widths[i];
		if (full && name->nwords > 1 && ra_count_letters(name, last) == 2)
			name->initials |= last & ~(name->minor | name->numbers);
	}
}

/* Blank the "1/" before each line of the name in a SWIFT field, so that the name is one again */
static void
remove_line_tags(UChar *text, int32_t n)
{
	bool		tagged = false;

	for (int32_t at = 0; at + 1 < n; at++)
	{
		if (text[at] != '1' || text[at + 1] != '/' ||
			!(at == 0 || text[at - 1] == '\n' || (tagged && text[at - 1] == ' ')))
			continue;
		text[at] = text[at + 1] = ' ';
		if (tagged)
			text[at - 1] = ' ';
		tagged = true;
	}
}

/* Replace the digits that stand for letters in "aer0" and "w3i", which the key takes for codes */
static void
replace_digits(UChar *text, int32_t n)
{
	for (int32_t at = 0; at < n; at++)
	{
		int			before;
		int			after;

		if (text[at] < '0' || text[at] > '5' || text[at] == '2')
			continue;
		before = count_beside(text, at - 1, n, -1);
		after = count_beside(text, at + 1, n, 1);
		if ((at > before && ra_is_digit(text[at - before - 1])) ||
			(at + after + 1 < n && ra_is_digit(text[at + after + 1])))
			continue;
		if (text[at] == '0' ? before + after >= 2 : before == 1 && after == 1)
			text[at] = (UChar) "oi eas"[text[at] - '0'];
	}
}

/* Fill the name's letters, and the place of each word */
static RaNameFault
split_words(const UChar *text, int32_t n, RaName *name)
{
	RaWord	   *word = NULL;

	for (int32_t next = 0; next < n;)
	{
		int32_t		at = next;
		UChar32		c;
		Role		role;

		U16_NEXT(text, next, n, c);
		role = role_of(c, word != NULL ? name->letters[name->nletters - 1] : 0);
		if (role == SEPARATOR && c != ' ' && name->method != RA_NAME_V1)
			role = read_symbol(text, at, &next, n, name);
		if (c == '.' && word != NULL && word->length == 2 && name->method == RA_NAME_V2 &&
			is_digraph(name->letters + word->start))
			name->initials |= ra_word_set(name->nwords - 1, 1);
		if (role == SEPARATOR || starts_number(text, at, n) ||
			(name->method != RA_NAME_V1 && follows_number(text, at, n)))
			word = NULL;
		if (c == ',' && name->nwords > 0)
			name->words[name->nwords - 1].ends_part = true;
		if (role != LETTER && role != WILDCARD)
			continue;
		if (word == NULL && name->nwords == RA_NAME_MAX_WORDS)
			return RA_NAME_TOO_MANY_WORDS;
		if (name->nletters + (next - at) > RA_NAME_MAX_LETTERS)
			return RA_NAME_TOO_LONG;
		if (word == NULL)
		{
			word = &name->words[name->nwords++];
			*word = (RaWord) {.start = (uint16_t) name->nletters};
		}
		for (at = role == WILDCARD ? next - 1 : at; at < next; at++, word->length++)
			name->letters[name->nletters++] = role == WILDCARD ? RA_WILDCARD : text[at];
	}
	if (name->nwords > 0)
		name->words[name->nwords - 1].ends_part = true;
	return RA_NAME_OK;
}

/* Does a number start here that is appended to a word, as in "petrov1", and not part of a code? */
static bool
starts_number(const UChar *text, int32_t at, int32_t n)
{
	int32_t		end = at;

	if (at < LETTERS_BEFORE_NUMBER || !ra_is_digit(text[at]))
		return false;
	for (int32_t i = at - LETTERS_BEFORE_NUMBER; i < at; i++)
		if (text[i] < 'a' || text[i] > 'z')
			return false;
	while (end < n && ra_is_digit(text[end]))
		end++;
	return end == n || role_of(text[end], 0) != LETTER;
}

/* Does a word start here that is appended to a reference, as in "inv22petrov"? */
static bool
follows_number(const UChar *text, int32_t at, int32_t n)
{
	return at >= 2 && ra_is_digit(text[at - 1]) && ra_is_digit(text[at - 2]) &&
		count_beside(text, at, n, 1) >= LETTERS_AFTER_NUMBER;
}

/*
 * Return what a symbol means in version 2, and note it if it may stand between two names.  For a
 * wildcard, *next moves past repetitions, since a lost letter can leave one for each of its bytes.
 */
static Role
read_symbol(const UChar *text, int32_t at, int32_t *next, int32_t n, RaName *name)
{
	UChar		c = text[at];
	int32_t		end = *next;
	int			before = count_beside(text, at - 1, n, -1);
	int			after;
	uint64_t	word = name->nwords > 0 ? ra_word_set(name->nwords - 1, 1) : 0;

	while (end < n && text[end] == c)
		end++;
	after = count_beside(text, end, n, 1);
	if ((c == '?' || ((c == '@' || c == '$' || (c == '!' && after > 0)) &&
					  before + after < 2 * LETTERS_BESIDE_SYMBOL)) &&
		before + after > 0 && !(end < n && ra_is_digit(text[end])))
	{
		*next = end;
		return WILDCARD;
	}

	/* "c/o", "M/V" and "A/S" are minor words */
	if (c == '/' && before == 1 && after == 1)
	{
		name->minor |= word;
		name->ends |= word >> 1;
		name->starts |= word << 1;
		return IGNORED;
	}
	if (c == '(' || (c == '-' && before + after == 0 && at > 0 && text[at - 1] == ' '))
		name->ends |= word;
	else if (c != 0 && c < 0x80 && strchr("&+/|;:\n", c) != NULL)
	{
		name->ends |= word;
		name->starts |= word << 1;
		name->conjoined |= c == '&' || c == '+' ? word : 0;
	}
	return SEPARATOR;
}

/*
 * Apostrophes and invisible characters are ignored, so they cannot split a word.  So are accents
 * that ICU has left on a Latin letter, whereas in other scripts such marks are the vowels.
 */
static Role
role_of(UChar32 c, RaLetter previous)
{
	uint32_t	category;

	if (c < 0x80)
		return (c >= 'a' && c <= 'z') || ra_is_digit((RaLetter) c) ? LETTER :
			c == '\'' || c == '`' ? IGNORED : SEPARATOR;
	if (c == RA_LETTER_DJ)
		return LETTER;
	category = U_GET_GC_MASK(c);
	if ((category & (U_GC_LM_MASK | U_GC_CF_MASK | U_GC_SK_MASK)) != 0)
		return IGNORED;
	if ((category & U_GC_M_MASK) != 0)
		return previous >= 0x80 ? LETTER : IGNORED;
	return (category & (U_GC_L_MASK | U_GC_N_MASK)) != 0 ? LETTER : SEPARATOR;
}

/* Set a word's key, and decide whether it is a number.  A word such as "ig0r" is not a number. */
static void
finish_word(RaName *name, RaWord *word)
{
	RaLetter   *key = name->keys + word->start;
	RaLetter   *letters = name->letters + word->start;
	RaLetter	spoken[RA_NAME_MAX_LETTERS];
	int			digits = 0;

	/* RA_LETTER_DJ becomes "d" in the word's letters, but "j" in its key, like the spelling "dj" */
	for (int i = 0; i < word->length; i++)
	{
		spoken[i] = letters[i] == RA_LETTER_DJ ? 'j' : letters[i];
		letters[i] = letters[i] == RA_LETTER_DJ ? 'd' : letters[i];
	}
	word->key_length = (uint16_t) ra_spelling_key(spoken, word->length, key);
	for (int i = 0; i < word->key_length; i++)
	{
		digits += ra_is_digit(key[i]);
		word->bitmap |= UINT32_C(1) << key[i] % 32;
	}
	word->exact = digits > 0;
}
