/*
 * name_pair.c
 *	  Pairs the words of two names.
 *
 * Words are paired in any order, each at most once, the most certain kinds first:
 *
 * 1. equal words, other than minor words and initials;
 * 2. words of one name that the other name writes as one;
 * 3. the remaining equal words, in version 2 joined words with an edit, then variant spellings,
 *	  then words with one and with two edits;
 * 4. the last word of each name, with more edits, if several others are paired;
 * 5. initials and short forms, with the words that begin with them.
 */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "core/name/name_words.h"

/* An edit that leaves the consonants as they are, since romanizations differ most in vowels */
#define VOWEL_EDIT		0.7

/* An edit that a wildcard explains */
#define WILDCARD_EDIT	0.5

static void pair_equal(RaPairing *pairing, bool all);
static void pair_joined(RaPairing *pairing, int side);
static int	count_joined(const RaPairing *pairing, int side, int first, int whole);
static void pair_rotated(RaPairing *pairing, int side, uint64_t words);
static void pair_reordered(RaPairing *pairing, int side);
static void pair_misjoined(RaPairing *pairing, int side);
static bool is_misjoined(const RaName *split, int first, int count, const RaName *other, int whole);
static void pair_similar(RaPairing *pairing);
static double cost_of_edits(RaPairing *pairing, int i, int j, int edits);
static int	count_edits(const RaPairing *pairing, int i, int j, bool last);
static void pair_last(RaPairing *pairing);
static bool same_consonants(const RaPairing *pairing, int i, int j);
static void pair_shortened(RaPairing *pairing, int side);
static bool may_shorten(const RaPairing *pairing, int side, int word, int whole);
static void add_pair(RaPairing *pairing, RaWordPair pair, double edits);

static inline bool
is_unpaired(const RaPairing *pairing, int side, int word)
{
	return (pairing->match->unpaired[side] & ra_word_set(word, 1)) != 0;
}

/* Loop over the words of a side that are unpaired when their turn comes */
#define FOR_UNPAIRED(word, pairing, side) \
	for (int (word) = -1; \
		 ((word) = first_of((pairing)->match->unpaired[side], (word) + 1)) < RA_NAME_MAX_WORDS;)

/* The first word of a set from this one on, or RA_NAME_MAX_WORDS */
static inline int
first_of(uint64_t set, int word)
{
	set &= ~ra_word_set(0, word);
	return set == 0 ? RA_NAME_MAX_WORDS : ra_first_word(set);
}

/* Make a pair of words of one side and a word of the other side */
static inline RaWordPair
make_pair(RaPairKind kind, int side, int first, int count, int other)
{
	RaWordPair	pair = {.kind = kind};

	pair.words[side] = ra_word_set(first, count);
	pair.words[!side] = ra_word_set(other, 1);
	return pair;
}


RaPairing
ra_pair_words(RaNameMatch *match, const uint64_t words[2], bool same)
{
	RaPairing	pairing = {.match = match, .compared = {words[0], words[1]}};

	match->npairs = 0;
	match->unpaired[0] = words[0];
	match->unpaired[1] = words[1];
	pair_equal(&pairing, same);
	pair_joined(&pairing, 0);
	pair_joined(&pairing, 1);
	for (int side = 0; side < 2; side++)
	{
		pair_rotated(&pairing, side, ra_all_words(match->names[side]));
		pair_rotated(&pairing, side, ra_without_middle_names(match->names[side]));
	}
	pair_reordered(&pairing, 0);
	pair_reordered(&pairing, 1);
	pair_equal(&pairing, true);
	for (int side = 0; side < 2 && match->names[0]->method != RA_NAME_V1; side++)
		pair_misjoined(&pairing, side);
	pair_similar(&pairing);
	pair_last(&pairing);
	pair_shortened(&pairing, 0);
	pair_shortened(&pairing, 1);
	return pairing;
}

/* Pair equal words.  Unless "all" is set, leave those that are often parts of a joined word. */
static void
pair_equal(RaPairing *pairing, bool all)
{
	const RaName *a = pairing->match->names[0];
	const RaName *b = pairing->match->names[1];

	FOR_UNPAIRED(i, pairing, 0)
	{
		if (!all && ((a->minor | a->initials) & ra_word_set(i, 1)) != 0)
			continue;
		for (int j = 0; j < b->nwords && is_unpaired(pairing, 0, i); j++)
		{
			if (a->words[i].length == b->words[j].length && is_unpaired(pairing, 1, j) &&
				memcmp(a->letters + a->words[i].start, b->letters + b->words[j].start,
					   a->words[i].length * sizeof(RaLetter)) == 0)
				add_pair(pairing, make_pair(RA_PAIR_EQUAL, 0, i, 1, j), 0);
		}
	}
}

/* Pair adjacent words of this side with a word of the other side */
static void
pair_joined(RaPairing *pairing, int side)
{
	FOR_UNPAIRED(whole, pairing, !side)
	{
		FOR_UNPAIRED(first, pairing, side)
		{
			int			count =
				is_unpaired(pairing, !side, whole) ? count_joined(pairing, side, first, whole) : 0;

			if (count > 0)
				add_pair(pairing, make_pair(RA_PAIR_JOINED, side, first, count, whole),
						 RA_VARIANT_EDITS);
		}
	}
}

/* Return how many unpaired words from "first" on make up the other side's word "whole", or 0 */
static int
count_joined(const RaPairing *pairing, int side, int first, int whole)
{
	const RaName *split = pairing->match->names[side];
	const RaName *other = pairing->match->names[!side];
	const RaWord *word = &other->words[whole];
	int			start = split->words[first].start;
	int			length = split->words[first].length;

	if (length >= word->length ||
		(split->letters[start] != other->letters[word->start] &&
		 split->keys[start] != other->keys[word->start]))
		return 0;
	for (int count = 2; count <= RA_MOST_JOINED && first + count <= split->nwords &&
		 is_unpaired(pairing, side, first + count - 1); count++)
	{
		int			last = split->words[first + count - 1].length;
		RaLetter	key[RA_LONGEST_WORD];

		/* compare keys only if the lengths differ by less than the first and the last word, so neither can vanish */
		length += last;
		if (abs(length - word->length) < last &&
			abs(length - word->length) < split->words[first].length &&
			ra_joined_key(split, first, count, key) == word->key_length &&
			memcmp(key, other->keys + word->start, word->key_length * sizeof(RaLetter)) == 0)
			return count;
	}
	return 0;
}

/* Pair a side's first words with one of the other: "PEREZ RUIZ, Ana" with "AnaPerezRuiz" */
static void
pair_rotated(RaPairing *pairing, int side, uint64_t words)
{
	const RaName *split = pairing->match->names[side];
	const RaName *other = pairing->match->names[!side];
	int			length = ra_count_letters(split, words);

	for (int whole = 0; whole < other->nwords && pairing->match->npairs == 0 && words != 0 &&
		 (words & ~pairing->compared[side]) == 0; whole++)
	{
		const RaWord *word = &other->words[whole];
		RaLetter	key[RA_LONGEST_WORD];

		if (is_unpaired(pairing, !side, whole) && abs(length - word->length) < 2 &&
			ra_rotated_key(split, words, key) == word->key_length &&
			memcmp(key, other->keys + word->start, word->key_length * sizeof(RaLetter)) == 0)
			add_pair(pairing, make_pair(RA_PAIR_JOINED, side, 0, ra_count_words(words), whole),
					 RA_VARIANT_EDITS);
	}
}

/* Pair any two words of this side with a word of the other: "PETROV, Ivan" with "IvanPetrov" */
static void
pair_reordered(RaPairing *pairing, int side)
{
	const RaName *split = pairing->match->names[side];
	const RaName *other = pairing->match->names[!side];

	if (ra_count_words(ra_ordinary_words(split)) > RA_MOST_REORDERED)
		return;
	FOR_UNPAIRED(whole, pairing, !side)
	{
		const RaWord *word = &other->words[whole];

		FOR_UNPAIRED(first, pairing, side)
		{
			if (split->keys[split->words[first].start] != other->keys[word->start])
				continue;
			for (int second = 0; second < split->nwords && is_unpaired(pairing, side, first) &&
				 is_unpaired(pairing, !side, whole); second++)
			{
				RaWordPair	pair = make_pair(RA_PAIR_JOINED, side, first, 1, whole);
				int			length = split->words[first].length + split->words[second].length;
				RaLetter	key[RA_LONGEST_WORD];

				pair.words[side] |= ra_word_set(second, 1);
				if (is_unpaired(pairing, side, second) && abs(length - word->length) < 2 &&
					ra_reordered_key(split, first, second, key) == word->key_length &&
					memcmp(key, other->keys + word->start,
						   word->key_length * sizeof(RaLetter)) == 0)
					add_pair(pairing, pair, RA_VARIANT_EDITS);
			}
		}
	}
}

/* Pair adjacent words of this side with a word of the other side that is one edit away */
static void
pair_misjoined(RaPairing *pairing, int side)
{
	const RaName *split = pairing->match->names[side];
	const RaName *other = pairing->match->names[!side];

	if (split->syllables || other->syllables)
		return;
	FOR_UNPAIRED(whole, pairing, !side)
	{
		FOR_UNPAIRED(first, pairing, side)
		{
			for (int count = 2; count <= RA_MOST_JOINED && first + count <= split->nwords &&
				 is_unpaired(pairing, !side, whole) && !other->words[whole].exact &&
				 (ra_word_set(first, count) & ~pairing->match->unpaired[side]) == 0; count++)
			{
				if (is_misjoined(split, first, count, other, whole))
					add_pair(pairing, make_pair(RA_PAIR_JOINED, side, first, count, whole), 1);
			}
		}
	}
}

/*
 * Is the other name's word "whole" these words written as one, with one error?  The error is either a letter
 * that a separator has replaced or, in a long word, any single edit.
 */
static bool
is_misjoined(const RaName *split, int first, int count, const RaName *other, int whole)
{
	const RaWord *left = &split->words[first];
	const RaWord *right = left + count - 1;
	const RaWord *word = &other->words[whole];
	const RaLetter *letters = other->letters + word->start;
	int			excess = word->length - (right->start + right->length - left->start);
	RaLetter	key[RA_LONGEST_WORD];
	int			length;

	if (word->length < RA_SHORTEST_SEAMED || word->length > RA_LONGEST_WORD)
		return false;
	if (count == 2 && excess == 1 &&
		memcmp(letters, split->letters + left->start, left->length * sizeof(RaLetter)) == 0 &&
		memcmp(letters + left->length + 1, split->letters + right->start,
			   right->length * sizeof(RaLetter)) == 0)
		return true;
	if (word->key_length < RA_SHORTEST_MISJOINED || abs(excess) + 1 >= left->length ||
		abs(excess) + 1 >= right->length || (ra_word_set(first, count) & split->numbers) != 0)
		return false;
	length = ra_joined_key(split, first, count, key);
	return length > 0 &&
		ra_count_edits(key, length, other->keys + word->start, word->key_length, 1) <= 1;
}

/* Pair words that differ, those with the fewest edits first */
static void
pair_similar(RaPairing *pairing)
{
	int			next;

	for (int edits = 0; edits <= RA_MOST_EDITS; edits = next)
	{
		next = RA_MOST_EDITS + 1;
		FOR_UNPAIRED(i, pairing, 0)
		{
			FOR_UNPAIRED(j, pairing, 1)
			{
				int			needed =
					is_unpaired(pairing, 0, i) ? count_edits(pairing, i, j, false) : next;

				if (needed == edits)
					add_pair(pairing, make_pair(RA_PAIR_SIMILAR, 0, i, 1, j),
							 cost_of_edits(pairing, i, j, edits));
				else if (needed < next)
					next = needed;
			}
		}
	}
}

/* Return how much the edits between two words count, and note their kind */
static double
cost_of_edits(RaPairing *pairing, int i, int j, int edits)
{
	const RaName *a = pairing->match->names[0];
	const RaName *b = pairing->match->names[1];
	bool		vowels;

	if (edits == 0)
		return RA_VARIANT_EDITS;
	if (ra_count_wildcards(a->letters + a->words[i].start, a->words[i].length) +
		ra_count_wildcards(b->letters + b->words[j].start, b->words[j].length) >= edits)
		return WILDCARD_EDIT * edits;
	vowels = same_consonants(pairing, i, j);
	if (!ra_has_word(a->minor, i) && !ra_has_word(b->minor, j))
		pairing->differences |= vowels ? RA_IN_VOWELS : RA_IN_CONSONANTS;
	return vowels ? VOWEL_EDIT * edits : edits;
}

/*
 * Count the edits between two words, in the form in which they are closest.  Returns a number
 * above RA_MOST_EDITS if they cannot be paired.  Syllables are too short to allow any difference.
 */
static int
count_edits(const RaPairing *pairing, int i, int j, bool last)
{
	const RaName *a = pairing->match->names[0];
	const RaName *b = pairing->match->names[1];
	const RaWord *x = &a->words[i];
	const RaWord *y = &b->words[j];
	RaLetter	full[2][RA_LONGEST_WORD];
	int			nfull[2] = {ra_spell_out(a, i, full[0]), ra_spell_out(b, j, full[1])};

	/* the two words as keys, as they are written, and with abbreviations spelled out */
	const RaLetter *forms[3][2] = {
		{a->keys + x->start, b->keys + y->start},
		{a->letters + x->start, b->letters + y->start},
		{nfull[0] > 0 ? full[0] : a->letters + x->start,
		nfull[1] > 0 ? full[1] : b->letters + y->start}
	};
	int			lengths[3][2] = {
		{x->key_length, y->key_length},
		{x->length, y->length},
		{nfull[0] > 0 ? nfull[0] : x->length, nfull[1] > 0 ? nfull[1] : y->length}
	};
	int			nforms = a->syllables || b->syllables ? 0 : nfull[0] + nfull[1] > 0 ? 3 : 2;
	int			fewest = RA_MOST_EDITS + 1;

	for (int f = 0; f < nforms; f++)
	{
		int			allowed = x->exact || y->exact ? 0 :
			ra_allowed_edits(a->method, lengths[f][0], lengths[f][1], *forms[f][0], *forms[f][1]);
		int			edits;

		if (allowed == 0 && !x->exact && !y->exact && lengths[f][0] / 2 == 1 &&
			lengths[f][1] / 2 == 1)
			allowed = ra_count_wildcards(forms[f][0], lengths[f][0]) +
				ra_count_wildcards(forms[f][1], lengths[f][1]) > 0;
		if (last && !x->exact && !y->exact)
			allowed = x->length > 2 && y->length > 2 ? RA_MOST_EDITS : 1;
		edits = ra_count_edits(forms[f][0], lengths[f][0], forms[f][1], lengths[f][1], allowed);
		fewest = edits < fewest ? edits : fewest;
	}
	return fewest;
}

/* If each name has one ordinary word left among several that agree, allow more edits in it */
static void
pair_last(RaPairing *pairing)
{
	int			words[2] = {0, 0};
	int			edits;

	for (int side = 0; side < 2; side++)
	{
		const RaName *name = pairing->match->names[side];
		uint64_t	left = ra_ordinary_words(name) & pairing->match->unpaired[side];
		uint64_t	doubtful = name->method == RA_NAME_V1 ? 0 : pairing->doubtful[side];

		if (ra_count_words(left) != 1 || pairing->compared[side] != ra_all_words(name) ||
			name->method == RA_NAME_IN_TEXT || !ra_precede_last(name, ~(left | doubtful)))
			return;
		words[side] = ra_first_word(left);
	}
	edits = count_edits(pairing, words[0], words[1], true);
	if (edits <= RA_MOST_EDITS)
		add_pair(pairing, make_pair(RA_PAIR_SIMILAR, 0, words[0], 1, words[1]), edits);
}

/* Do the keys of two words differ only in their vowels? */
static bool
same_consonants(const RaPairing *pairing, int i, int j)
{
	const RaLetter *a = pairing->match->names[0]->keys + pairing->match->names[0]->words[i].start;
	const RaLetter *b = pairing->match->names[1]->keys + pairing->match->names[1]->words[j].start;
	const RaLetter *a_end = a + pairing->match->names[0]->words[i].key_length;
	const RaLetter *b_end = b + pairing->match->names[1]->words[j].key_length;

	for (;;)
	{
		while (a < a_end && ra_is_vowel(*a))
			a++;
		while (b < b_end && ra_is_vowel(*b))
			b++;
		if (a == a_end || b == b_end)
			return a == a_end && b == b_end;
		if (*a++ != *b++)
			return false;
	}
}

/* Pair the initials and short forms of this side with the words that begin with them */
static void
pair_shortened(RaPairing *pairing, int side)
{
	const RaName *own = pairing->match->names[side];
	const RaName *other = pairing->match->names[!side];

	FOR_UNPAIRED(i, pairing, side)
	{
		const RaWord *word = &own->words[i];

		FOR_UNPAIRED(j, pairing, !side)
		{
			RaWordPair	pair = make_pair(RA_PAIR_SHORTENED, side, i, 1, j);
			const RaLetter *a = own->letters + word->start;
			const RaLetter *b = other->letters + other->words[j].start;

			if (!is_unpaired(pairing, side, i) || other->words[j].length <= word->length ||
				(word->length == 1 && own->method != RA_NAME_V1 ? ra_initial(*a) != ra_initial(*b) :
				 memcmp(a, b, word->length * sizeof(RaLetter)) != 0) ||
				!may_shorten(pairing, side, i, j))
				continue;
			add_pair(pairing, pair, 0);
			pairing->abbreviated[side]++;
			pairing->firm[side] |= pair.words[side] & own->initials;

			/* a word that a field's width has cut short counts as a full word, if enough of it is left */
			if (ra_is_open(own, i) && !word->exact && !ra_has_word(other->minor, j) &&
				word->length >= (own->fills_field ? RA_SHORT_FORM_MIN : RA_SHORT_FORM_MAX + 1))
			{
				pairing->letters += word->length;
				pairing->paired += ra_has_word(other->generic, j) ? 0 : 1 - RA_INITIAL_WEIGHT;
				pairing->firm[side] |= pair.words[side];
				pairing->firm[!side] |= pair.words[!side];
			}
		}
	}
}

/* May a word of this side stand for a word of the other side that begins with it? */
static bool
may_shorten(const RaPairing *pairing, int side, int word, int whole)
{
	const RaName *own = pairing->match->names[side];
	const RaName *other = pairing->match->names[!side];
	int			length = own->words[word].length;
	bool		initial = ra_has_word(own->initials, word);
	bool		company = (((own->generic | own->forms) & pairing->compared[side]) |
						   ((other->generic | other->forms) & pairing->compared[!side])) != 0;

	if (own->words[word].exact)
		return own->fills_field && ra_is_open(own, word) && other->words[whole].exact;
	if (!initial && (length < RA_SHORT_FORM_MIN || ra_has_word(own->minor, word) ||
					 own->syllables || other->syllables))
		return false;
	if (own->method == RA_NAME_V1)
		return length <= RA_SHORT_FORM_MAX && !ra_has_word(other->minor, whole);
	if (ra_is_open(own, word) && other->method != RA_NAME_IN_TEXT &&
		(own->fills_field || length > RA_SHORT_FORM_MAX))
		return true;

	/* free text is full of short words that begin some name */
	if (length > RA_SHORT_FORM_MAX ||
		(!initial && pairing->match->names[0]->method == RA_NAME_IN_TEXT))
		return false;
	if (!initial && ra_has_word(other->generic | other->forms, whole))
		return true;

	/* "M Trading" is not "Marlowe Trading" */
	return !ra_has_word(other->minor, whole) &&
		(!company || (pairing->paired >= RA_LEAST_PAIRED &&
					  (pairing->firm[side] & ra_distinctive_words(own)) != 0));
}

/* Record a pair, and add it to the sums */
static void
add_pair(RaPairing *pairing, RaWordPair pair, double edits)
{
	double		weights[2];
	int			letters = 0;
	int			minor_sides = 0;
	bool		generic = false;

	pair.edits = edits;
	pairing->match->pairs[pairing->match->npairs++] = pair;
	for (int side = 0; side < 2; side++)
	{
		const RaName *name = pairing->match->names[side];
		uint64_t	words = pair.words[side];
		int			length = ra_count_letters(name, words);

		pairing->match->unpaired[side] &= ~words;
		pairing->doubtful[side] |= edits > 1 ? words : 0;
		weights[side] = ra_weigh(name, words);
		generic |= (words & ~name->generic) == 0;
		minor_sides += (words & ~name->minor) == 0;
		letters = length > letters ? length : letters;
	}
	if (pair.kind == RA_PAIR_SHORTENED)
		return;
	if (minor_sides == 2 || (minor_sides == 1 && pair.kind != RA_PAIR_EQUAL))
		pairing->paired += RA_MINOR_WEIGHT;	/* also a misspelled legal form */
	else
	{
		pairing->paired += edits > 1 ? RA_DOUBTFUL_WEIGHT :
			fmax(weights[0], weights[1]) * (generic ? RA_GENERIC_WEIGHT : 1);
		pairing->firm[0] |= pair.words[0];
		pairing->firm[1] |= pair.words[1];
		pairing->letters += letters;
		pairing->edits += edits;
	}
}
