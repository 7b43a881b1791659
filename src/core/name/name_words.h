/*
 * name_words.h
 *	  The rules for words that reading, scoring and the index share.
 *
 * The index is exact because of these properties of ra_name_score():
 *
 * 1. A score above 0 needs a pair that the index finds, and that has a word that is not minor.  It
 *	  finds words whose letters, keys or full forms are within ra_allowed_edits(), short forms, and
 *	  a word that joins others.  Other pairs have an initial, a number that is cut short, or are the
 *	  last words that RA_WORDS_BEFORE_LAST allows.
 * 2. A score above RA_CONFLICT_FACTOR needs a name whose ra_required_words() are all paired; free
 *	  text does not count as one.
 * 3. If a word is left that is not minor, it also needs pairs that weigh RA_LEAST_PAIRED.  The
 *	  exceptions are a name that fills a field, a word of RA_LONE_ANYWHERE letters, and a passage
 *	  that has two pairs, or one without edits or with RA_LONE_EDITED letters.
 * 4. In free text, an initial stands for at most one required word.
 */
#ifndef RA_NAME_WORDS_H
#define RA_NAME_WORDS_H

#include "core/name/name.h"

#define RA_CONFLICT_FACTOR 0.65

/* Words longer than this match only if equal, and are not matched by joining other words */
#define RA_LONGEST_WORD 40
#define RA_MOST_JOINED 8
#define RA_MOST_EDITS 2

/* In a name of up to 4 ordinary words, any two with at least 8 letters join in either order */
#define RA_MOST_REORDERED 4
#define RA_SHORTEST_REORDERED 8

/* Lengths of a short form such as "alex", which is the start of a longer word */
#define RA_SHORT_FORM_MIN 3
#define RA_SHORT_FORM_MAX 5

/* In version 2, minimum lengths at which joined words may differ in the letter at the seam, or by any one edit */
#define RA_SHORTEST_SEAMED 4
#define RA_SHORTEST_MISJOINED 12

/* A letter of version 2 that stands for a lost or disguised one */
#define RA_WILDCARD '?'

/* Placeholder, while a word is being read, for the Serbian letter that is written as "d" or as "dj" */
#define RA_LETTER_DJ 0xE000

/* Room for transliterated text, which still has its separators */
#define RA_TEXT_ROOM (2 * RA_NAME_MAX_LETTERS)

/* If this many ordinary words of each name are paired, the last word of each may differ more */
#define RA_WORDS_BEFORE_LAST 2

/* The roles up to RA_ROLE_TITLE make a word minor */
typedef enum RaRole
{
	RA_ROLE_FORM,
	RA_ROLE_MINOR,
	RA_ROLE_NOT_LAST,			/* minor, except at the end of the name or before a comma */
	RA_ROLE_INSIDE,				/* like RA_ROLE_NOT_LAST, and also not minor at the start or after a comma */
	RA_ROLE_TITLE,				/* minor at the start */
	RA_ROLE_CONNECTOR,			/* stands between the names of two parties */
	RA_ROLE_CONJUNCTION,		/* a connector after which a shared surname may follow */
	RA_ROLE_GENERIC,
	RA_ROLE_STREET_FIRST,
	RA_ROLE_STREET_LAST,
	RA_ROLE_PLACE,
	RA_ROLE_COMMON,				/* too common to name a party by itself among other words */
	RA_NROLES
} RaRole;

typedef struct RaPhrases
{
	RaRole		role;
	RaNameMethod since;
	const char *text;			/* the phrases, each followed by a comma; NULL ends the array */
} RaPhrases;

extern const RaPhrases ra_phrases[];

/* Each word is followed by a space */
extern const char ra_first_names[];
extern const char ra_surnames[];
extern const char ra_everyday_words[];

/* A variant spelling or a join counts as this fraction of an edit */
#define RA_VARIANT_EDITS	0.3

/* Flags for how similar words differ, if no variant spelling or wildcard explains the difference */
#define RA_IN_VOWELS		1
#define RA_IN_CONSONANTS	2

/* The pairs of the words of two names, and sums over them */
typedef struct RaPairing
{
	RaNameMatch *match;
	uint64_t	compared[2];	/* for each name, the set of words that are compared */
	uint64_t	firm[2];		/* the words in pairs that count for "letters", and paired initials */
	uint64_t	doubtful[2];	/* the words in pairs with two edits that are not wildcards */
	double		paired;			/* weight of the pairs, without initials and short forms */
	int			abbreviated[2]; /* for each name, the number of its words paired as initials or short forms */
	int			letters;		/* number of letters in the pairs that are not minor */
	double		edits;			/* number of edits in the pairs that are not minor */
	int			differences;	/* bitmask of RA_IN_VOWELS and RA_IN_CONSONANTS */
} RaPairing;

/* Weights of words; any other ordinary word weighs 1 */
#define RA_MINOR_WEIGHT		0.1
#define RA_INITIAL_WEIGHT	0.5
#define RA_GENERIC_WEIGHT	0.5 /* weight of a generic word, if it is paired */
#define RA_DOUBTFUL_WEIGHT	0.3 /* weight of a pair with two edits, unless they are wildcards */

/* Minimum total weight of the pairs, if a name has unpaired words that are not minor */
#define RA_LEAST_PAIRED		1.5

/* Minimum length of a one-word passage that is spelled differently from the other name */
#define RA_LONE_EDITED		9

/* A name of one word with this many letters is found beside any other words */
#define RA_LONE_ANYWHERE	11

/* Return the set of "count" consecutive words, starting at "first" */
static inline uint64_t
ra_word_set(int first, int count)
{
	return (count == RA_NAME_MAX_WORDS ? UINT64_MAX : (UINT64_C(1) << count) - 1) << first;
}

static inline bool
ra_has_word(uint64_t set, int word)
{
	return (set >> word & 1) != 0;
}

/* Return the first or the last word of a set that is not empty */
static inline int
ra_first_word(uint64_t set)
{
	return __builtin_ctzll(set);
}

static inline int
ra_last_word(uint64_t set)
{
	return 63 - __builtin_clzll(set);
}

static inline uint64_t
ra_all_words(const RaName *name)
{
	return ra_word_set(0, name->nwords);
}

static inline int
ra_count_words(uint64_t set)
{
	int			n = 0;

	for (; set != 0; set &= set - 1)
		n++;
	return n;
}

/* Clear the n lowest bits that are set, for n up to RA_MOST_EDITS */
static inline uint32_t
ra_clear_bits(uint32_t bitmap, int n)
{
	bitmap &= bitmap - (n > 0);
	return bitmap & (bitmap - (n > 1));
}

static inline int
ra_count_letters(const RaName *name, uint64_t set)
{
	int			n = 0;

	for (; set != 0; set &= set - 1)
		n += name->words[ra_first_word(set)].length;
	return n;
}

static inline bool
ra_is_vowel(RaLetter letter)
{
	return letter == 'a' || letter == 'e' || letter == 'i' || letter == 'o' || letter == 'u';
}

/* Normalize an initial; German has "W" for the "V" of other romanizations */
static inline RaLetter
ra_initial(RaLetter letter)
{
	return letter == 'w' ? 'v' : letter;
}

static inline bool
ra_is_digit(RaLetter letter)
{
	return letter >= '0' && letter <= '9';
}

/* Return the words that are neither minor nor initials */
static inline uint64_t
ra_ordinary_words(const RaName *name)
{
	return ra_all_words(name) & ~(name->minor | name->initials);
}

/* Return the ordinary words that are not generic */
static inline uint64_t
ra_distinctive_words(const RaName *name)
{
	return ra_ordinary_words(name) & ~name->generic;
}

/* Do these words weigh at least RA_WORDS_BEFORE_LAST, so that the last words may differ more? */
static inline bool
ra_precede_last(const RaName *name, uint64_t words)
{
	return ra_count_words(words & ra_distinctive_words(name)) +
		RA_GENERIC_WEIGHT * ra_count_words(words & name->generic) >= RA_WORDS_BEFORE_LAST;
}

static inline uint64_t
ra_required_words(const RaName *name)
{
	return ra_ordinary_words(name) & ~(name->numbers | name->optional);
}

static inline double
ra_weigh(const RaName *name, uint64_t words)
{
	return ra_count_words(words & ~(name->minor | name->initials)) +
		RA_INITIAL_WEIGHT * ra_count_words(words & name->initials) +
		RA_MINOR_WEIGHT * ra_count_words(words & name->minor);
}

/* May a word be the start of a longer one, because a field has cut it short? */
static inline bool
ra_is_open(const RaName *name, int word)
{
	return name->open_end && word == name->nwords - 1;
}

static inline int
ra_count_wildcards(const RaLetter *word, int length)
{
	int			n = 0;

	for (int i = 0; i < length; i++)
		n += word[i] == RA_WILDCARD;
	return n;
}

/*
 * Return by how many edits words with these lengths and first letters may differ.  In addition, a word
 * with a wildcard is always allowed one.
 */
static inline int
ra_allowed_edits(RaNameMethod method, int a, int b, RaLetter a_first, RaLetter b_first)
{
	int			longer = a > b ? a : b;

	if (longer < 4 || longer > RA_LONGEST_WORD)
		return 0;
	if (a_first == b_first ||
		(method != RA_NAME_V1 && (a_first == RA_WILDCARD || b_first == RA_WILDCARD)))
		return (method == RA_NAME_V1 ? longer < 5 : a + b < 10) ? 1 : RA_MOST_EDITS;
	if (method == RA_NAME_V1 || (ra_is_vowel(a_first) && ra_is_vowel(b_first)))
		return longer < 8 ? 1 : RA_MOST_EDITS;
	return 1;
}

/*
 * Count the insertions, deletions, replacements and swaps of neighbours between two words.  Returns
 * a number above RA_MOST_EDITS if there are more than "allowed".
 */
extern int	ra_count_edits(const RaLetter *a, int alength, const RaLetter *b, int blength,
						   int allowed);

/* Write a word's key, which is never longer than the word, and return its length */
extern int	ra_spelling_key(const RaLetter *word, int length, RaLetter *key);

/* Like ra_spelling_key(), for adjacent words written as one.  Returns 0 if they are too long. */
extern int	ra_joined_key(const RaName *name, int first, int count, RaLetter key[RA_LONGEST_WORD]);

/* Like ra_joined_key(), for two ordinary words.  Also returns 0 if they are adjacent or cannot be reordered. */
extern int	ra_reordered_key(const RaName *name, int first, int second,
							 RaLetter key[RA_LONGEST_WORD]);

/* Like ra_joined_key(), for some words of "Last, First", starting after the comma.  Returns 0 for other names. */
extern int	ra_rotated_key(const RaName *name, uint64_t words, RaLetter key[RA_LONGEST_WORD]);

/* For a version 2 name like "PEREZ RUIZ, Ana Maria", return the words up to "Ana"; for other names, the empty set */
extern uint64_t ra_without_middle_names(const RaName *name);

/* If a word is a common abbreviation, write the full word and return its length; else return 0 */
extern int	ra_spell_out(const RaName *name, int word, RaLetter full[RA_LONGEST_WORD]);

/* Transliterate non-ASCII text into Latin letters.  Sets *n to their number, and sets name->syllables. */
extern RaNameFault ra_romanize(RaNameReader *reader, const char *text, size_t length,
							   RaLetter *result, int32_t *n, RaName *name);

/* Fill in a name's sets of words (minor, generic and so on) from the words' roles */
extern void ra_find_roles(RaNameReader *reader, RaName *name);
extern bool ra_is_patronymic(const RaName *name, int word);

/* Pair the given words of match->names[0] with those of match->names[1]; "same" says that both are equal */
extern RaPairing ra_pair_words(RaNameMatch *match, const uint64_t words[2], bool same);

/* Could a name's first word be a company's name by itself, as in "Lazurnaya Tankers"? */
extern bool ra_begins_with_rare_word(const RaName *name);

/* Return the words of a name that equal the other's only word, if that is rare */
extern uint64_t ra_find_rare_word(const RaName *name, const RaName *other);

/* Is a word on the built-in lists of names and everyday words? */
extern bool ra_is_common(const RaName *name, int word);

/* Are these at least two words, of which one is a common first name or surname? */
extern bool ra_is_person(const RaName *name, uint64_t words);

/* Are these words of a text the name of a street with a house number?  The set must not be empty. */
extern bool ra_is_street(const RaName *text, uint64_t words);

/* For version 3: do the paired words identify the party strongly enough? */
extern bool ra_has_evidence(const RaPairing *pairing);

#endif							/* RA_NAME_WORDS_H */
