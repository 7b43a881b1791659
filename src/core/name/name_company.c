/*
 * name_company.c
 *	  Tells the rare words in the names of companies and ships from ordinary ones.
 *
 * Such names are made of any words, so the short lists of name_evidence.c are not enough for them.
 * Here a word is also ordinary if an English dictionary has it.  A few ordinary words identify a
 * company only if they are its whole name.  A rare word can identify it alone.
 */
#include <string.h>

#include "core/name/name_words.h"

/* Minimum length of a rare word; shorter ones are too often another party's acronym */
#define SHORTEST_RARE 4

/* In free text, a name of ordinary words needs this many, or a legal form */
#define WORDS_OF_PHRASE 3

static const char dictionary[] =
#include "core/name/name_dictionary.inc"
;

/* Inflection endings, each with the letters that it replaces in the dictionary form */
static const char *const endings[][2] = {
	{"", ""}, {"s", ""}, {"es", ""}, {"ies", "y"}, {"ed", ""}, {"ed", "e"}, {"ing", ""}, {"ing", "e"},
	{"ings", ""}, {"ings", "e"}, {"er", ""}, {"er", "e"}, {"ers", ""}, {"ers", "e"}, {"ly", ""}, {"ness", ""}
};

static uint64_t find_ordinary(const RaName *name);
static bool is_english(const RaName *name, int word);
static bool is_in_dictionary(const char *word, size_t length);
static bool has_whole_name(const RaNameMatch *match);
static bool agrees_by_ordinary_words(const RaNameMatch *match);

/* Return the set of paired words of one of the two names */
static inline uint64_t
paired_words(const RaNameMatch *match, int side)
{
	uint64_t	words = 0;

	for (const RaWordPair *pair = match->pairs; pair < match->pairs + match->npairs; pair++)
		words |= pair->words[side];
	return words;
}


uint64_t
ra_rare_words(const RaName *name)
{
	uint64_t	words = ra_ordinary_words(name) & ~(name->numbers | find_ordinary(name));

	if (name->syllables ||
		(name->method != RA_NAME_IN_TEXT && (name->forms | name->generic) == 0 && ra_is_person(name, ra_all_words(name))))
		return 0;
	for (uint64_t rest = words; rest != 0; rest &= rest - 1)
	{
		if (ra_count_letters(name, rest & -rest) < SHORTEST_RARE || ra_is_patronymic(name, ra_first_word(rest)))
			words &= ~(rest & -rest);
	}
	return words;
}

RaNameGrade
ra_company_grade(const RaName *name, const RaName *listed, RaPartyKind kind)
{
	RaNameGrade grade = ra_name_grade(name, listed, kind);
	RaNameMatch match;
	int			first;

	if (grade != RA_GRADE_POSSIBLE || (kind != RA_PARTY_ORGANISATION && kind != RA_PARTY_CRAFT))
		return grade;
	(void) ra_name_score(name, listed, &match);

	/* the whole name counts at the start, or after a comma: "Wagner Group Africa", but not "New Wagner Group" */
	if (has_whole_name(&match) && ((first = ra_first_word(paired_words(&match, 0))) == 0 || name->words[first - 1].ends_part))
		return grade;
	return agrees_by_ordinary_words(&match) ? RA_GRADE_NONE : grade;
}

RaNameGrade
ra_text_grade(const RaName *text, const RaName *listed, RaPartyKind kind, bool is_address)
{
	RaNameMatch match;
	uint64_t	words;
	uint64_t	named;
	bool		is_ordinary;
	bool		is_single;

	if (ra_name_score(text, listed, &match) == 0)
		return RA_GRADE_NONE;
	text = match.names[0];
	words = paired_words(&match, 0);
	named = words & ~text->minor;

	/* "a direct debit" has no initial of "Astra Direct" */
	for (const RaWordPair *pair = match.pairs; pair < match.pairs + match.npairs; pair++)
	{
		if (kind != RA_PARTY_PERSON && kind != RA_PARTY_UNKNOWN && pair->kind == RA_PAIR_SHORTENED &&
			(pair->words[0] & text->initials) != 0)
			return RA_GRADE_NONE;
	}
	if (((words | words << 1 | words >> 1) & (text->forms | (kind == RA_PARTY_CRAFT ? text->titles : 0))) != 0)
		return RA_GRADE_POSSIBLE;
	is_ordinary = (named & ~find_ordinary(text)) == 0;
	is_single = ra_count_words(named) < 2;

	/* a party's name is a street only if it is ordinary, or one word of an address; many ships are called after towns */
	if (named == 0 || (is_address && is_single && kind == RA_PARTY_CRAFT) ||
		((is_ordinary || (is_address && is_single)) && kind != RA_PARTY_PERSON && ra_is_street(text, named)))
		return RA_GRADE_NONE;
	return kind != RA_PARTY_PERSON && is_ordinary && ra_count_words(named) < WORDS_OF_PHRASE &&
		!has_whole_name(&match) ? RA_GRADE_NONE : RA_GRADE_POSSIBLE;
}

/* Does the listed name have at least two words, and are they all matched without a typing error? */
static bool
has_whole_name(const RaNameMatch *match)
{
	uint64_t	words = ra_all_words(match->names[1]) & ~match->names[1]->minor;

	for (const RaWordPair *pair = match->pairs; pair < match->pairs + match->npairs; pair++)
	{
		if (pair->kind == RA_PAIR_SHORTENED || pair->edits > RA_VARIANT_EDITS)
			return false;
	}
	return ra_count_words(words) >= 2 && (words & ~paired_words(match, 1)) == 0;
}

/* Return the words of a name that are generic, places, common names or English */
static uint64_t
find_ordinary(const RaName *name)
{
	uint64_t	words = name->generic | name->common;

	for (int i = 0; i < name->nwords; i++)
		words |= ra_word_set(i, ra_is_common(name, i) || is_english(name, i));
	return words;
}

/* Is a word in the dictionary, perhaps without its ending? */
static bool
is_english(const RaName *name, int word)
{
	const RaWord *w = &name->words[word];
	char		letters[RA_LONGEST_WORD + 1];
	char		stem[RA_LONGEST_WORD + 1];

	if (w->length > RA_LONGEST_WORD)
		return false;
	for (int i = 0; i < w->length; i++)
		letters[i] = name->letters[w->start + i] < 0x80 ? (char) name->letters[w->start + i] : '?';
	for (size_t e = 0; e < sizeof(endings) / sizeof(*endings); e++)
	{
		size_t		cut = strlen(endings[e][0]);
		size_t		added = strlen(endings[e][1]);

		if (w->length < cut + 3 || memcmp(letters + w->length - cut, endings[e][0], cut) != 0)
			continue;
		memcpy(stem, letters, w->length - cut);
		memcpy(stem + w->length - cut, endings[e][1], added);
		if (is_in_dictionary(stem, w->length - cut + added))
			return true;
	}
	return false;
}

/* Search the dictionary by bisection.  A space sorts before every letter. */
static bool
is_in_dictionary(const char *word, size_t length)
{
	const char *low = dictionary;
	const char *high = dictionary + sizeof(dictionary) - 1;

	while (low < high)
	{
		const char *middle = low + (high - low) / 2;
		int			order;

		while (middle > low && middle[-1] != ' ')
			middle--;
		order = strncmp(middle, word, length);
		if (order == 0 && middle[length] == ' ')
			return true;
		if (order >= 0)
			high = middle;
		else
			low = strchr(middle, ' ') + 1;
	}
	return false;
}

/*
 * Do two names share only as much as unrelated companies do?  One shared rare word is enough for a
 * match, even if it is misspelled.  Of ordinary words, three are enough.  Fewer must be the whole
 * listed name, and the other name may add only a place, or anything after a legal form.  Beside two
 * of them, words such as "trading" do not count.
 */
static bool
agrees_by_ordinary_words(const RaNameMatch *match)
{
	const RaName *name = match->names[0];
	const RaName *listed = match->names[1];
	uint64_t	ordinary[2] = {find_ordinary(name), find_ordinary(listed)};
	uint64_t	more[2] = {match->unpaired[0] & ra_ordinary_words(name), match->unpaired[1] & ra_ordinary_words(listed)};
	int			alike = 0;
	int			unlike = 0;

	for (const RaWordPair *pair = match->pairs; pair < match->pairs + match->npairs; pair++)
	{
		uint64_t	words = pair->words[0] & ~name->minor;
		bool		is_rare = (words & ~(ordinary[0] | name->numbers | name->initials)) != 0;
		bool		is_vague;

		if (words == 0)
			continue;
		is_vague = pair->kind == RA_PAIR_SHORTENED ? !(name->fills_field && ra_has_word(words, name->nwords - 1)) :
			pair->kind == RA_PAIR_SIMILAR && ra_count_letters(name, words) < SHORTEST_RARE;
		if (!is_vague && is_rare && (pair->words[1] & ~ordinary[1]) != 0 && pair->kind != RA_PAIR_SHORTENED)
			return false;

		/* an ordinary word with an edit is another word, and not a typing error */
		if (!is_vague && (is_rare || pair->kind != RA_PAIR_SIMILAR || pair->edits <= RA_VARIANT_EDITS))
			alike += ra_count_words(pair->words[1]);
		else
			unlike++;
	}
	if (alike >= WORDS_OF_PHRASE || (name->fills_field && alike > 0 && unlike == 0 && more[0] == 0))
		return false;
	if (alike <= unlike || (more[1] & ~(alike > 1 ? listed->generic : 0)) != 0)
		return true;
	for (uint64_t rest = more[0]; rest != 0; rest &= rest - 1)
	{
		/* a legal form ends the name */
		if (ra_count_letters(name, rest & -rest) <= 2 || (name->forms & ((rest & -rest) - 1)) != 0)
			more[0] &= ~(rest & -rest);
	}
	return (more[0] & ~((name->common & ~UINT64_C(1)) | name->numbers | (alike > 1 ? name->generic : 0))) != 0;
}
