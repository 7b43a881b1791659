/*
 * name_spelling.c
 *	  Variant spellings of a word, and the edits between two words.
 *
 * Romanizations of one name differ in regular ways: Youssef and Yusuf, Aleksey and Alexei.  A
 * word's key writes such variants alike, so that they use up none of the edits that are allowed.
 */
#include <stdlib.h>
#include <string.h>

#include "core/name/name_words.h"

#define lengthof(array) (sizeof(array) / sizeof((array)[0]))

typedef struct Variant
{
	char		from[6];
	char		to[6];			/* the replacement, which is not longer than "from" */
} Variant;

/* By first letter.  The first variant that fits is applied. */
static const Variant variants[26][5] = {
	['a' - 'a'] = {{"abdal", "abdul"}, {"abdel", "abdul"}, {"abdol", "abdul"}, {"ae", "a"}},
	['c' - 'a'] = {{"ch", "ch"}, {"ce", "ce"}, {"ci", "ci"}, {"cy", "ci"}, {"c", "k"}},
	['d' - 'a'] = {{"dzh", "j"}, {"dj", "j"}, {"dh", "d"}},
	['e' - 'a'] = {{"ee", "i"}},
	['g' - 'a'] = {{"gh", "g"}},
	['k' - 'a'] = {{"kh", "h"}, {"ks", "x"}},
	['o' - 'a'] = {{"ou", "u"}, {"oo", "u"}, {"oe", "o"}},
	['p' - 'a'] = {{"ph", "f"}},
	['q' - 'a'] = {{"q", "k"}},
	['s' - 'a'] = {{"shch", "sh"}, {"sch", "sh"}},
	['t' - 'a'] = {{"tsch", "ch"}, {"tch", "ch"}, {"th", "t"}, {"tz", "ts"}},
	['u' - 'a'] = {{"ue", "u"}},
	['w' - 'a'] = {{"w", "v"}},
	['y' - 'a'] = {{"ye", "e"}, {"y", "i"}},
	['z' - 'a'] = {{"zh", "j"}},
};

/*
 * The spellings of the numbers from 1 on.  The Roman "i", "v" and "vi" are left out: they are more often
 * initials or names.
 */
static const char numerals[][3][8] = {
	{"one", "first", ""}, {"two", "second", "ii"}, {"three", "third", "iii"},
	{"four", "fourth", "iv"}, {"five", "fifth", ""}, {"six", "sixth", ""},
	{"seven", "seventh", "vii"}, {"eight", "eighth", "viii"}, {"nine", "ninth", "ix"}
};

static const char *const abbreviations[][2] = {
	{"assn", "association"}, {"bros", "brothers"}, {"dept", "department"},
	{"intl", "international"}, {"mfg", "manufacturing"}, {"mohd", "mohammed"},
	{"muhd", "muhammad"}, {"natl", "national"}
};

static int	prefix_length(const RaLetter *word, int length, const char *prefix);
static int	number_key(const RaLetter *word, int length, RaLetter *key);
static bool undo_look_alikes(const RaLetter *word, int length, RaLetter *result);


int
ra_spelling_key(const RaLetter *word, int length, RaLetter *key)
{
	RaLetter	plain[RA_LONGEST_WORD];
	int			n = number_key(word, length, key);

	if (n > 0)
		return n;
	if (undo_look_alikes(word, length, plain))
		word = plain;
	for (int at = 0; at < length;)
	{
		const Variant *list = word[at] >= 'a' && word[at] <= 'z' ? variants[word[at] - 'a'] : NULL;
		const char *to = NULL;
		int			taken = 0;

		for (size_t v = 0; list != NULL && v < lengthof(variants[0]) && list[v].from[0] != '\0' &&
			 taken == 0; v++)
		{
			taken = prefix_length(word + at, length - at, list[v].from);
			to = list[v].to;
		}

		/* a double letter is written once */
		for (int i = 0; taken > 0 ? to[i] != '\0' : i < 1; i++)
		{
			RaLetter	letter = taken > 0 ? (RaLetter) to[i] : word[at];

			if (n == 0 || key[n - 1] != letter || ra_is_digit(letter))
				key[n++] = letter;
		}
		at += taken > 0 ? taken : 1;
	}

	/* a final j is a y, as in Valerij and Sergej */
	if (n > 1 && word[length - 1] == 'j' && key[n - 2] == 'i')
		n--;
	else if (n > 1 && word[length - 1] == 'j')
		key[n - 1] = 'i';
	return n;
}

int
ra_joined_key(const RaName *name, int first, int count, RaLetter key[RA_LONGEST_WORD])
{
	const RaWord *last = &name->words[first + count - 1];
	int			start = name->words[first].start;
	int			length = last->start + last->length - start;

	return length > RA_LONGEST_WORD ? 0 : ra_spelling_key(name->letters + start, length, key);
}

int
ra_reordered_key(const RaName *name, int first, int second, RaLetter key[RA_LONGEST_WORD])
{
	const RaWord *a = &name->words[first];
	const RaWord *b = &name->words[second];
	uint64_t	ordinary = ra_ordinary_words(name);
	RaLetter	letters[RA_LONGEST_WORD];

	if (second == first || second == first + 1 ||
		a->length + b->length < RA_SHORTEST_REORDERED || a->length + b->length > RA_LONGEST_WORD ||
		((ra_word_set(first, 1) | ra_word_set(second, 1)) & ~ordinary) != 0 ||
		ra_count_words(ordinary) > RA_MOST_REORDERED)
		return 0;
	memcpy(letters, name->letters + a->start, a->length * sizeof(RaLetter));
	memcpy(letters + a->length, name->letters + b->start, b->length * sizeof(RaLetter));
	return ra_spelling_key(letters, a->length + b->length, key);
}

int
ra_rotated_key(const RaName *name, uint64_t words, RaLetter key[RA_LONGEST_WORD])
{
	const RaWord *word = name->words;
	RaLetter	letters[RA_LONGEST_WORD];
	int			n = ra_count_letters(name, words);
	int			before;

	if (name->nwords > RA_MOST_JOINED || n < RA_SHORTEST_REORDERED || n > RA_LONGEST_WORD)
		return 0;
	while (!word->ends_part)
		word++;
	before = word->start + word->length;
	if (before == n)
		return 0;
	for (int i = 0; i < n; i++)
		letters[i] = name->letters[(before + i) % n];
	return ra_spelling_key(letters, n, key);
}

uint64_t
ra_without_middle_names(const RaName *name)
{
	for (int i = 0; i + 2 < name->nwords && name->method == RA_NAME_V2; i++)
		if (name->words[i].ends_part)
			return i > 0 ? ra_word_set(0, i + 2) : 0;
	return 0;
}

int
ra_spell_out(const RaName *name, int word, RaLetter full[RA_LONGEST_WORD])
{
	const RaLetter *letters = name->letters + name->words[word].start;
	int			length = name->words[word].length;
	int			n = 0;

	for (size_t i = 0; i < lengthof(abbreviations) && length <= 4 && n == 0; i++)
	{
		if (*letters != (RaLetter) *abbreviations[i][0] ||
			prefix_length(letters, length, abbreviations[i][0]) != length)
			continue;
		for (; abbreviations[i][1][n] != '\0'; n++)
			full[n] = (RaLetter) abbreviations[i][1][n];
	}
	return n;
}

/* Return the length of the prefix if the word starts with it, and otherwise 0 */
static int
prefix_length(const RaLetter *word, int length, const char *prefix)
{
	int			i = 0;

	for (; prefix[i] != '\0'; i++)
		if (i == length || word[i] != (RaLetter) prefix[i])
			return 0;
	return i;
}

/* Write "7" for "7", "7th", "seven" and "seventh".  Returns 0 for other words. */
static int
number_key(const RaLetter *word, int length, RaLetter *key)
{
	static const char *const suffixes[] = {"st", "nd", "rd", "th"};
	int			digits = 0;

	for (size_t i = 0; i < 3 * lengthof(numerals) && length <= 7; i++)
	{
		if (*word == (RaLetter) numerals[i / 3][i % 3][0] &&
			prefix_length(word, length, numerals[i / 3][i % 3]) == length)
		{
			key[0] = (RaLetter) ('1' + i / 3);
			return 1;
		}
	}
	while (digits < length && ra_is_digit(word[digits]))
		digits++;
	for (size_t i = 0; i < lengthof(suffixes) && digits > 0 && digits == length - 2; i++)
	{
		if (prefix_length(word + digits, 2, suffixes[i]) > 0)
			length = digits;
	}
	if (digits < length)
		return 0;
	memcpy(key, word, digits * sizeof(RaLetter));
	return digits;
}

/*
 * Replace digits by the letters that they resemble, as in "ig0r".  Returns false for a word without
 * digits, and for one that is more likely a code, with adjacent digits or few letters.
 */
static bool
undo_look_alikes(const RaLetter *word, int length, RaLetter *result)
{
	static const char letters[] = "oizeasgtbg";
	int			digits = 0;

	for (int i = 0; i < length; i++)
	{
		if (!ra_is_digit(word[i]))
			continue;
		if (i == length - 1 || ra_is_digit(word[i + 1]))
			return false;
		digits++;
	}
	if (digits == 0 || 3 * digits >= length || length > RA_LONGEST_WORD)
		return false;
	for (int i = 0; i < length; i++)
		result[i] = ra_is_digit(word[i]) ? (RaLetter) letters[word[i] - '0'] : word[i];
	return true;
}

/* Are at most "edits" edits needed?  It tries each kind of edit at the first difference. */
static bool
is_within(const RaLetter *a, int alength, const RaLetter *b, int blength, int edits)
{
	if (abs(alength - blength) > edits)
		return false;
	for (; alength > 0 && blength > 0 && *a == *b; alength--, blength--)
		a++, b++;
	if (alength <= edits && blength <= edits)
		return true;
	if (edits-- == 0 || alength == 0 || blength == 0)
		return false;
	return is_within(a + 1, alength - 1, b + 1, blength - 1, edits) ||
		is_within(a + 1, alength - 1, b, blength, edits) ||
		is_within(a, alength, b + 1, blength - 1, edits) ||
		(alength > 1 && blength > 1 && a[0] == b[1] && a[1] == b[0] &&
		 is_within(a + 2, alength - 2, b + 2, blength - 2, edits));
}

int
ra_count_edits(const RaLetter *a, int alength, const RaLetter *b, int blength, int allowed)
{
	int			edits = allowed;

	if (!is_within(a, alength, b, blength, edits))
		return RA_MOST_EDITS + 1;
	while (edits > 0 && is_within(a, alength, b, blength, edits - 1))
		edits--;
	return edits;
}
