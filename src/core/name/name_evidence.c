/*
 * name_evidence.c
 *	  Measures how strongly the paired words of two names identify one party.
 *
 * "Smith" is shared by millions and "Veldanov" by a few, so each pair earns points by how rare its
 * word is.  Edits and missing words cost points.  Version 3 treats too few points as a conflict.
 * In return, it lets a rare word be a passage by itself.
 *
 * A word is rare unless a built-in list has it.
 */
#include <math.h>
#include <string.h>

#include "core/name/name_words.h"

/* Points of a pair */
#define INITIAL_POINTS		1.0
#define GENERIC_POINTS		1.0
#define FIRST_NAME_POINTS	2.5 /* points of a first name, an everyday word or a place */
#define SURNAME_POINTS		3.0
#define RARE_POINTS			2.0
#define POINTS_PER_LETTER	0.5 /* added for each letter of a rare word */

/* A shorter rare word counts as this many letters; a misspelled word of at most this length earns few points */
#define SHORT_WORD			4

/* Points deducted for an edit, and for an unpaired word */
#define EDIT_PENALTY		1.5
#define UNPAIRED_PENALTY	0.5

/* Points that names need, unless they agree word for word */
#define ENOUGH_POINTS		4.0

/* Extra points if a company's name is contained exactly in another name with the same first word */
#define CONTAINED_POINTS	1.0

/* Minimum length of the rare word that makes a name distinctive, depending on the name's other words */
#define RARE_AMONG_OTHERS	5
#define RARE_BESIDE_GENERIC	6	/* minimum length if the other words are generic, such as "trading" */
#define RARE_BESIDE_NAME	7	/* minimum length if the other word is a common first name or surname */
#define RARE_ALONE			11

/* Minimum length of a rare first word that may be a name by itself */
#define RARE_FIRST_WORD		8

/* Minimum length of a rare word that is found among any other words, if it is spelled exactly */
#define RARE_ANYWHERE		4

/* Size of the hash table of common words; well above the number of words in the lists */
#define SLOTS 16384

typedef enum Frequency
{
	RARE, EVERYDAY, FIRST_NAME, SURNAME
} Frequency;

/* A slot has the hash of a word's key, with its Frequency in the lowest two bits, or is 0 */
static uint64_t slots[SLOTS];
static bool has_slots = false;

static void add_words(const char *words, Frequency frequency);
static uint64_t *find_slot(const RaLetter *key, int length, uint64_t *hash);
static Frequency frequency_of(const RaName *name, uint64_t words);
static bool agree_word_for_word(const RaPairing *pairing);
static double points_of(const RaNameMatch *match, const RaWordPair *pair);
static bool are_common_names(const RaNameMatch *match, const RaWordPair *pair);
static bool are_different_names(const RaNameMatch *match, const RaWordPair *pair);
static bool has_same_words(const RaNameMatch *match);
static bool is_distinctive(const RaNameMatch *match);


void
ra_prepare_evidence(void)
{
	if (has_slots)
		return;
	add_words(ra_everyday_words, EVERYDAY);
	add_words(ra_first_names, FIRST_NAME);
	add_words(ra_surnames, SURNAME);
	has_slots = true;
}

/* Add words, each of which is followed by a space.  A later list overrides an earlier one. */
static void
add_words(const char *words, Frequency frequency)
{
	while (*words != '\0')
	{
		RaLetter	word[RA_LONGEST_WORD];
		RaLetter	key[RA_LONGEST_WORD];
		int			length = 0;
		uint64_t	hash;
		uint64_t   *slot;

		for (; words[length] != ' '; length++)
			word[length] = (RaLetter) words[length];
		words += length + 1;
		slot = find_slot(key, ra_spelling_key(word, length, key), &hash);
		*slot = hash | frequency;
	}
}

/* Return the slot that has a key, or else a free one */
static uint64_t *
find_slot(const RaLetter *key, int length, uint64_t *hash)
{
	uint64_t	at;

	*hash = 0;
	for (int i = 0; i < length; i++)
		*hash = ((*hash ^ *hash >> 29) + key[i]) * UINT64_C(0x9E3779B97F4A7C15);
	*hash &= ~UINT64_C(3);
	for (at = (*hash >> 40) % SLOTS; slots[at] != 0 && (slots[at] & ~UINT64_C(3)) != *hash;)
		at = (at + 1) % SLOTS;
	return &slots[at];
}

/* Return how common a word is.  A set of several words counts as rare. */
static Frequency
frequency_of(const RaName *name, uint64_t words)
{
	const RaWord *word = &name->words[ra_first_word(words)];
	uint64_t	hash;
	Frequency	frequency;

	if (ra_count_words(words) > 1)
		return RARE;
	ra_prepare_evidence();
	frequency = (Frequency) (*find_slot(name->keys + word->start, word->key_length, &hash) & 3);
	if (frequency == RARE && (words & (name->common | name->generic)) != 0)
		return EVERYDAY;
	return frequency;
}

bool
ra_is_common(const RaName *name, int word)
{
	return frequency_of(name, ra_word_set(word, 1)) != RARE;
}

bool
ra_begins_with_rare_word(const RaName *name)
{
	uint64_t	words = ra_ordinary_words(name);
	uint64_t	first = words & -words;

	return words != first && !name->syllables && ra_count_letters(name, first) >= RARE_FIRST_WORD &&
		!name->words[ra_first_word(first)].ends_part && frequency_of(name, first) == RARE &&
		!ra_is_person(name, words);
}

uint64_t
ra_find_rare_word(const RaName *name, const RaName *other)
{
	uint64_t	words = ra_ordinary_words(name);
	uint64_t	sought = ra_ordinary_words(other);
	uint64_t	found = 0;
	const RaWord *b;

	if (ra_count_words(sought) != 1 || ra_count_words(words) < 2 || name->syllables ||
		ra_count_letters(other, sought) < RARE_ANYWHERE || frequency_of(other, sought) != RARE)
		return 0;
	b = &other->words[ra_first_word(sought)];
	for (uint64_t rest = words; rest != 0; rest &= rest - 1)
	{
		const RaWord *a = &name->words[ra_first_word(rest)];

		if (a->length == b->length && memcmp(name->letters + a->start, other->letters + b->start,
											 a->length * sizeof(RaLetter)) == 0)
			found |= rest & -rest;
	}
	return found != 0 && !ra_is_person(name, words) ? found : 0;
}

bool
ra_has_evidence(const RaPairing *pairing)
{
	const RaNameMatch *match = pairing->match;
	double		points = 0;
	double		edits = pairing->edits;
	bool		is_company[2];

	for (int side = 0; side < 2; side++)
	{
		const RaName *name = match->names[side];
		uint64_t	unpaired = match->unpaired[side] & ra_ordinary_words(name);

		is_company[side] = (pairing->compared[side] & (name->forms | name->generic)) != 0;
		for (uint64_t rest = unpaired; rest != 0; rest &= rest - 1)
		{
			if (ra_is_patronymic(name, ra_first_word(rest)))
				unpaired &= ~(rest & -rest);
		}
		points -= UNPAIRED_PENALTY * fmin(ra_count_words(unpaired), 2);
	}
	if (is_company[0] && is_company[1] && edits == 0 && match->npairs > 1 &&
		(match->unpaired[0] == 0 || match->unpaired[1] == 0) &&
		((match->unpaired[0] | match->unpaired[1]) & 1) == 0)
		points += CONTAINED_POINTS;

	/* if only one name is a company's and the other looks like a person's, edits count double */
	if (is_company[0] != is_company[1] &&
		ra_is_person(match->names[is_company[0]], pairing->compared[is_company[0]]))
	{
		points -= EDIT_PENALTY * edits;
		edits *= 2;
	}
	if (agree_word_for_word(pairing) &&
		edits <= match->npairs - (match->npairs == 1 || is_company[0] || is_company[1] ? 0.5 : 0))
		return true;
	for (const RaWordPair *pair = match->pairs; pair < match->pairs + match->npairs; pair++)
		points += points_of(match, pair);
	return points >= ENOUGH_POINTS;
}

/*
 * Is each word of one name a word of the other, perhaps misspelled?  A passage counts as a name
 * only if a legal form or a title marks it as one, since "Emma Colombo" is not the ship "Emma".
 */
static bool
agree_word_for_word(const RaPairing *pairing)
{
	const RaNameMatch *match = pairing->match;

	for (int side = 0; side < 2; side++)
	{
		const RaName *name = match->names[side];
		uint64_t	compared = pairing->compared[side];

		if ((match->unpaired[side] & ~name->minor) != 0 || pairing->abbreviated[side] > 0 ||
			(compared != ra_all_words(name) && match->npairs == 1 &&
			 (compared & (name->forms | name->titles)) == 0))
			return false;
	}
	for (const RaWordPair *pair = match->pairs; pair < match->pairs + match->npairs; pair++)
	{
		if (are_different_names(match, pair))
			return false;
	}
	return true;
}

/* Return the points of a pair.  It is as common as the more common of its words. */
static double
points_of(const RaNameMatch *match, const RaWordPair *pair)
{
	double		points = INFINITY;

	for (int side = 0; side < 2; side++)
	{
		const RaName *name = match->names[side];
		uint64_t	words = pair->words[side];
		int			letters = ra_count_letters(name, words);
		int			other = ra_count_letters(match->names[!side], pair->words[!side]);
		double		own = 0;

		if (pair->kind == RA_PAIR_SHORTENED ?
			letters < other && !ra_is_open(name, ra_first_word(words)) :
			pair->edits > 0.5 && letters <= SHORT_WORD && other <= SHORT_WORD)
			return (words & ~name->minor) != 0 ? INITIAL_POINTS : 0;
		for (words &= ~name->minor; words != 0; words &= words - 1)
		{
			uint64_t	word = words & -words;
			Frequency	frequency = frequency_of(name, word);

			own += (word & (name->generic | name->initials)) != 0 ? GENERIC_POINTS :
				frequency == SURNAME ? SURNAME_POINTS : frequency != RARE ? FIRST_NAME_POINTS :
				RARE_POINTS + POINTS_PER_LETTER * fmax(ra_count_letters(name, word), SHORT_WORD);
		}
		points = fmin(points, own);
	}
	if (!are_common_names(match, pair))
		return fmax(0, points - EDIT_PENALTY * pair->edits);
	return are_different_names(match, pair) ? 0 : points - EDIT_PENALTY * RA_VARIANT_EDITS;
}

/* Are the words of a pair spelled differently, and both common first names or surnames? */
static bool
are_common_names(const RaNameMatch *match, const RaWordPair *pair)
{
	return pair->kind == RA_PAIR_SIMILAR &&
		frequency_of(match->names[0], pair->words[0]) >= FIRST_NAME &&
		frequency_of(match->names[1], pair->words[1]) >= FIRST_NAME;
}

/* Return the next letter of a key that is neither a vowel nor one that transliterations often vary */
static inline const RaLetter *
next_firm_letter(const RaLetter *c, const RaLetter *end)
{
	while (c < end && (ra_is_vowel(*c) || *c == 'c' || *c == 'g' || *c == 'h' || *c == 'j'))
		c++;
	return c;
}

/*
 * Are the words of a pair two common names, such as Maria and Daria or Julia and Julio?  A typing
 * error rarely yields one.  Mohammed and Muhammad, or Sergey and Serhiy, are one name.
 */
static bool
are_different_names(const RaNameMatch *match, const RaWordPair *pair)
{
	const RaLetter *c[2];
	const RaLetter *end[2];

	if (!are_common_names(match, pair))
		return false;
	for (int side = 0; side < 2; side++)
	{
		const RaWord *word = &match->names[side]->words[ra_first_word(pair->words[side])];

		c[side] = match->names[side]->keys + word->start;
		end[side] = c[side] + word->key_length;
	}
	if ((end[0][-1] == 'a') != (end[1][-1] == 'a') && end[0][-1] != 'h' && end[1][-1] != 'h')
		return true;
	for (;; c[0]++, c[1]++)
	{
		c[0] = next_firm_letter(c[0], end[0]);
		c[1] = next_firm_letter(c[1], end[1]);
		if (c[0] == end[0] || c[1] == end[1])
			return c[0] != end[0] || c[1] != end[1];
		if ((*c[0] == 'z' ? 's' : *c[0]) != (*c[1] == 'z' ? 's' : *c[1]))
			return true;
	}
}

bool
ra_is_person(const RaName *name, uint64_t words)
{
	words &= ra_ordinary_words(name);
	for (uint64_t rest = words; rest != 0 && ra_count_words(words) > 1; rest &= rest - 1)
	{
		if (frequency_of(name, rest & -rest) >= FIRST_NAME)
			return true;
	}
	return false;
}

/* Do the names differ only in minor words, order, spaces and variant spellings? */
static bool
has_same_words(const RaNameMatch *match)
{
	for (const RaWordPair *pair = match->pairs; pair < match->pairs + match->npairs; pair++)
	{
		if ((pair->kind == RA_PAIR_SHORTENED || pair->edits > RA_VARIANT_EDITS) &&
			(pair->words[0] & ~match->names[0]->minor) != 0)
			return false;
	}
	return (match->unpaired[0] & ~match->names[0]->minor) == 0 &&
		(match->unpaired[1] & ~match->names[1]->minor) == 0;
}

/* Is one of the shared words rare?  A name with only one distinctive word must match it exactly. */
static bool
is_distinctive(const RaNameMatch *match)
{
	const RaName *listed = match->names[1];
	bool		has_others = ra_count_words(ra_distinctive_words(match->names[0])) > 1 &&
		ra_count_words(ra_distinctive_words(listed)) > 1;
	int			least = has_others ? RARE_AMONG_OTHERS :
		ra_count_words(ra_ordinary_words(listed)) > 1 ? RARE_BESIDE_GENERIC : RARE_ALONE;
	bool		has_rare = false;

	if (has_others && ra_count_words(ra_ordinary_words(listed)) == 2 &&
		ra_is_person(listed, ra_all_words(listed)))
		least = RARE_BESIDE_NAME;
	for (const RaWordPair *pair = match->pairs; pair < match->pairs + match->npairs; pair++)
	{
		if (!has_others && pair->kind != RA_PAIR_EQUAL && (pair->words[1] & ~listed->minor) != 0)
			return false;
		for (uint64_t rest = pair->words[1] & ra_ordinary_words(listed); rest != 0;
			 rest &= rest - 1)
			has_rare |= ra_count_letters(listed, rest & -rest) >= least &&
				frequency_of(listed, rest & -rest) == RARE &&
				frequency_of(match->names[0], pair->words[0]) == RARE &&
				!ra_is_patronymic(listed, ra_first_word(rest));
	}
	return has_rare;
}

RaNameGrade
ra_name_grade(const RaName *name, const RaName *listed, RaPartyKind kind)
{
	RaNameMatch match;

	if (ra_name_score(name, listed, &match) == 0)
		return RA_GRADE_NONE;

	/*
	 * "Kamaz Trucks" may be the firm "Kamaz", and "Kamaz" may be "Kamaz Group".  But "Devon Energy"
	 * is not the ship "Devon", nor "Moderna" the firm "Moderna Express Transporte".
	 */
	if (match.by_rare_word && (kind == RA_PARTY_PERSON || kind == RA_PARTY_CRAFT ||
							   ra_count_words(ra_distinctive_words(listed)) > 1))
		return RA_GRADE_NONE;

	/* the letter in the ship's name "Nadia B" is not the initial of somebody's surname */
	for (const RaWordPair *pair = match.pairs; pair < match.pairs + match.npairs; pair++)
	{
		if ((kind == RA_PARTY_ORGANISATION || kind == RA_PARTY_CRAFT) &&
			pair->kind == RA_PAIR_SHORTENED &&
			(pair->words[1] & listed->initials) != 0 &&
			ra_count_words(ra_ordinary_words(listed)) == 1 && name->forms == 0)
			return RA_GRADE_NONE;
	}

	/* a company may be named after a listed person, and one word identifies no person */
	if (kind == RA_PARTY_PERSON &&
		(name->forms != 0 || ra_count_words(ra_ordinary_words(listed)) < 2))
		return RA_GRADE_POSSIBLE;
	return has_same_words(&match) && is_distinctive(&match) ? RA_GRADE_CERTAIN : RA_GRADE_POSSIBLE;
}
