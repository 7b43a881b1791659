/*
 * name_score.c
 *	  Scores two names from the pairs of their words.
 *
 * The score is the product of three factors.  The first falls with the edits per paired letter, and
 * the second with the unpaired words per paired letter, so a long name tolerates more of both.  The
 * third applies if the names contradict each other, or share too little to identify anybody.
 *
 * Version 2 also scores each passage of one name that could be a name by itself, because an address
 * or a second holder is next to it, and takes the best.  In free text, any few words are a passage.
 * A passage must contain the other name, except for its optional words.
 *
 * In version 3, the third factor also applies if the paired words are too common (name_evidence.c).
 */
#include <math.h>
#include <string.h>

#include "core/name/name_words.h"

/* The first factor is 1 - EDIT_COST * edits / letters */
#define EDIT_COST		1.35

/* The second is letters / (letters + UNPAIRED_COST * the weight of the unpaired words) */
#define UNPAIRED_COST	1.7

/*
 * In version 2, optional words and those before and after the paired ones weigh at most this much
 * together, and one more for each edit.
 */
#define MOST_OUTSIDE	2.0

/* Weight of everything outside a passage, or of what a field has cut off */
#define REST_WEIGHT		0.2

/* Paired letters with which optional words may be missing although unknown words are added */
#define LEAST_WITHOUT_OPTIONAL 8

/* In version 2, pairs of this total weight make up for numbers that differ, as in the names of sister ships */
#define OUTWEIGHS_NUMBERS 2

/* A passage has at most this many words more than the name that it is compared with */
#define SPARE_WORDS_IN_NAME 8
#define SPARE_WORDS_IN_TEXT 3

/* Letters that a passage of one word needs beside another holder, and in free text */
#define LONE_LETTERS	7
#define LONE_IN_TEXT	4
#define LONE_EDITED_IN_TEXT 12

/* A word with fewer letters is one edit away from many others */
#define SHORT_WORD		6

/* Two words with fewer letters are too little for both a wrong consonant and a missing word */
#define SHORT_NAME		13

/* In free text, this many initial letters of at least one word of a name must be correct */
#define ANCHOR_LETTERS	3

/* Letters that a name needs for each edit in free text, where many words resemble some name */
#define TEXT_LETTERS_PER_EDIT 5.0

void		(*ra_name_check_interrupts) (void);

static int	compare_names(const RaName *a, const RaName *b);
static double score_names(RaNameMatch *match, bool same);
static double score_rare_words(RaNameMatch *match, double best);
static double score_text(const RaName *text, RaNameMatch *match);
static uint64_t find_starts(const RaName *text, const RaName *name);
static uint64_t find_anchors(const RaName *text, const RaName *name);
static uint64_t find_similar(const RaName *text, const RaName *name, int word);
static void try_passage(int side, int first, int last, double *best, RaNameMatch *match);
static double apply_evidence(const RaPairing *pairing, double score);
static double score_whole(const RaPairing *pairing);
static double score_passage(const RaPairing *pairing, int side);
static bool agrees_by_chance(const RaPairing *pairing);
static bool is_long_word(const RaPairing *pairing, int side);
static bool suffices_alone(const RaPairing *pairing, int side);
static double similarity(const RaPairing *pairing, double unpaired);
static double weigh_unpaired(const RaPairing *pairing);
static bool is_contained(const RaPairing *pairing, int side);
static bool has_rival(const RaPairing *pairing, int side, int missing);
static bool is_cut(const RaPairing *pairing, int side);
static void swap_sides(RaNameMatch *match);

/* The words from the first to the last of a set */
static inline uint64_t
extent_of(uint64_t words)
{
	return words == 0 ? 0 :
		ra_word_set(ra_first_word(words), ra_last_word(words) - ra_first_word(words) + 1);
}

/* A side's unpaired words that are not minor */
static inline uint64_t
left_over(const RaPairing *pairing, int side)
{
	return pairing->match->unpaired[side] & ~pairing->match->names[side]->minor;
}


double
ra_name_score(const RaName *a, const RaName *b, RaNameMatch *match)
{
	/* the pairing is greedy, so a fixed order of the names makes it symmetric */
	int			order = a->method == RA_NAME_IN_TEXT ? -1 : compare_names(a, b);
	double		score;

	match->names[0] = order > 0 ? b : a;
	match->names[1] = order > 0 ? a : b;
	score = a->method == RA_NAME_IN_TEXT ? score_text(a, match) : score_names(match, order == 0);
	match->by_rare_word = false;
	if (score > 0 && score <= RA_CONFLICT_FACTOR && a->method != RA_NAME_IN_TEXT &&
		(a->needs_evidence || b->needs_evidence))
		score = score_rare_words(match, score);
	if (order > 0)
		swap_sides(match);
	return floor(score * 1000 + 0.5) / 1000;
}

/* An arbitrary total order, in which names are equal if their words are */
static int
compare_names(const RaName *a, const RaName *b)
{
	if (a->nletters != b->nletters || a->nwords != b->nwords)
		return a->nletters != b->nletters ? a->nletters - b->nletters : a->nwords - b->nwords;
	for (int i = 0; i < a->nletters; i++)
		if (a->letters[i] != b->letters[i])
			return a->letters[i] - b->letters[i];
	for (int i = 0; i < a->nwords; i++)
		if (a->words[i].length != b->words[i].length)
			return a->words[i].length - b->words[i].length;
	return 0;
}

/* Return the best score of match->names as a whole, and of their passages */
static double
score_names(RaNameMatch *match, bool same)
{
	uint64_t	all[2] = {ra_all_words(match->names[0]), ra_all_words(match->names[1])};
	RaPairing	pairing = ra_pair_words(match, all, same);
	double		best;

	if (pairing.letters == 0)
		return 0;
	best = score_whole(&pairing);
	for (int side = 0; side < 2 && !same; side++)
	{
		const RaName *name = match->names[side];
		int			most = match->names[!side]->nwords + SPARE_WORDS_IN_NAME;

		for (uint64_t starts = name->starts | 1; starts != 0; starts &= starts - 1)
		{
			int			first = ra_first_word(starts);

			for (int last = first; last < name->nwords && last < first + most; last++)
			{
				if (last == name->nwords - 1 ? first > 0 : ra_has_word(name->ends, last))
					try_passage(side, first, last, &best, match);
			}
		}
	}
	return best;
}

/* Return the score of a name of one rare word among the other's words, if that is above "best" */
static double
score_rare_words(RaNameMatch *match, double best)
{
	double		before = best;

	for (int side = 0; side < 2; side++)
	{
		uint64_t	found = ra_find_rare_word(match->names[side], match->names[!side]);

		if (found != 0)
			try_passage(side, ra_first_word(found), ra_first_word(found), &best, match);
	}
	match->by_rare_word = best > before;
	return best;
}

/* Return the best score of any passage of free text against match->names[1] */
static double
score_text(const RaName *text, RaNameMatch *match)
{
	const RaName *name = match->names[1];
	double		best = 0;

	match->npairs = 0;
	match->unpaired[0] = match->unpaired[1] = 0;
	for (; text != NULL && best < 1; text = text->next)
	{
		RaNameMatch trial;
		double		before = best;

		if (ra_name_check_interrupts != NULL)
			ra_name_check_interrupts();
		trial.names[0] = text;
		trial.names[1] = name;
		for (uint64_t starts = find_starts(text, name); starts != 0; starts &= starts - 1)
		{
			int			first = ra_first_word(starts);
			int			end = first + name->nwords + SPARE_WORDS_IN_TEXT;

			try_passage(0, first, (end < text->nwords ? end : text->nwords) - 1, &best, &trial);
		}
		if (best > before)
			*match = trial;
	}
	return best;
}

/*
 * Return the words at which a passage is worth pairing, which is slow.  It begins with an anchor or
 * shortly before, and has a similar word for each that the name requires, or once an initial.
 */
static uint64_t
find_starts(const RaName *text, const RaName *name)
{
	uint64_t	starts = ra_all_words(text) & ~text->repeated;
	uint64_t	without_initial = starts;
	uint64_t	related = text->minor | text->initials | text->numbers;
	uint64_t	anchors;

	for (uint64_t rest = ra_required_words(name); rest != 0; rest &= rest - 1)
	{
		uint64_t	similar = find_similar(text, name, ra_first_word(rest));
		uint64_t	full = similar & ~text->initials;

		related |= similar;
		for (int i = 1; i < name->nwords + SPARE_WORDS_IN_TEXT; i++)
		{
			similar |= similar >> 1;
			full |= full >> 1;
		}
		starts = (starts & full) | (without_initial & similar);
		without_initial &= full;
		if (starts == 0)
			return 0;
	}
	anchors = find_anchors(text, name) & ~text->initials;
	starts &= anchors | anchors >> 1 | anchors >> 2;
	for (uint64_t rest = name->optional | name->minor; rest != 0 && starts != 0; rest &= rest - 1)
		related |= find_similar(text, name, ra_first_word(rest));
	return starts & (related | anchors);
}

/*
 * Return the words of a text whose set of letters suggests that they are this word of the name: misspelled,
 * joined to another word, or only its beginning.
 */
static uint64_t
find_similar(const RaName *text, const RaName *name, int word)
{
	const RaWord *b = &name->words[word];
	int			edits = b->length < SHORT_WORD ? 1 : RA_MOST_EDITS;
	uint64_t	similar = 0;

	for (int i = 0; i < text->nwords; i++)
	{
		const RaWord *a = &text->words[i];
		uint32_t	lost = b->bitmap & ~a->bitmap;
		uint32_t	gained = a->bitmap & ~b->bitmap;
		bool		edited = (ra_clear_bits(lost, edits) | ra_clear_bits(gained, edits)) == 0;
		bool		joined = (a->length > b->length) &
			(ra_clear_bits(lost, a->length >= RA_SHORTEST_MISJOINED) == 0);
		bool		part = (text->keys[a->start] == name->keys[b->start]) &
			(ra_clear_bits(gained, 1) == 0);

		similar |= (uint64_t) (edited | joined | part) << i;
	}
	return similar;
}

/* Do two words share their first ANCHOR_LETTERS, or is one the beginning of the other? */
static inline bool
begin_alike(const RaLetter *a, int alength, const RaLetter *b, int blength)
{
	bool		any_vowel = alength >= RA_LONE_EDITED && blength >= RA_LONE_EDITED;

	for (int i = 0; i < ANCHOR_LETTERS && i < alength && i < blength; i++)
		if (a[i] != b[i] && !(any_vowel && ra_is_vowel(a[i]) && ra_is_vowel(b[i])))
			return false;
	return true;
}

/* Return the words of a text that begin like an ordinary word of a name, as written or as keys */
static uint64_t
find_anchors(const RaName *text, const RaName *name)
{
	uint64_t	anchors = 0;

	for (uint64_t rest = ra_ordinary_words(name); rest != 0; rest &= rest - 1)
	{
		const RaWord *b = &name->words[ra_first_word(rest)];

		for (int i = 0; i < text->nwords; i++)
		{
			const RaWord *a = &text->words[i];

			if (begin_alike(text->letters + a->start, a->length,
							name->letters + b->start, b->length) ||
				begin_alike(text->keys + a->start, a->key_length,
							name->keys + b->start, b->key_length))
				anchors |= ra_word_set(i, 1);
		}
	}
	return anchors;
}

/* Score some words of one side against the other name, and keep the result if it is the best */
static void
try_passage(int side, int first, int last, double *best, RaNameMatch *match)
{
	uint64_t	words[2];
	RaNameMatch trial;
	RaPairing	pairing;
	double		score;

	memcpy(trial.names, match->names, sizeof(trial.names));
	words[side] = ra_word_set(first, last - first + 1);
	words[!side] = ra_all_words(trial.names[!side]);
	pairing = ra_pair_words(&trial, words, false);
	if (trial.names[side]->method == RA_NAME_IN_TEXT)
		trial.unpaired[side] &= extent_of(pairing.firm[side]);
	score = apply_evidence(&pairing, score_passage(&pairing, side));
	if (score <= *best)
		return;
	if (trial.names[side]->method != RA_NAME_IN_TEXT)
		trial.unpaired[side] |= ra_all_words(trial.names[side]) & ~words[side];
	*best = score;
	*match = trial;
}

/* Lower a score to that of a conflict if version 3 finds too little evidence for it */
static double
apply_evidence(const RaPairing *pairing, double score)
{
	const RaName *const *names = pairing->match->names;

	return score > RA_CONFLICT_FACTOR && (names[0]->needs_evidence || names[1]->needs_evidence) &&
		!ra_has_evidence(pairing) ? score * RA_CONFLICT_FACTOR : score;
}

/* Score the pairs of two whole names */
static double
score_whole(const RaPairing *pairing)
{
	const RaNameMatch *match = pairing->match;
	bool		more_words = true;
	bool		two = match->names[0]->method != RA_NAME_V1;
	bool		more_numbers = !two || pairing->paired < OUTWEIGHS_NUMBERS;
	bool		doubtful = two && agrees_by_chance(pairing);

	if (is_cut(pairing, 0) || is_cut(pairing, 1))
		return similarity(pairing, REST_WEIGHT);
	for (int side = 0; side < 2; side++)
	{
		const RaName *name = match->names[side];
		uint64_t	more = left_over(pairing, side);
		int			abbreviated = pairing->abbreviated[!side];

		/* a list may lack the patronymic of "Veldanov T.O." */
		if (two && (more & ~(name->initials & (pairing->firm[side] & name->initials) << 1)) == 0)
			abbreviated += pairing->abbreviated[side];
		more_words &= (more & ~name->numbers) != 0 && !is_contained(pairing, side);
		more_numbers &= (more & name->numbers) != 0;

		/* Chinese characters have no middle name that a list would leave out */
		doubtful |= more != 0 &&
			(name->syllables ||
			 (pairing->paired + RA_INITIAL_WEIGHT * abbreviated < RA_LEAST_PAIRED &&
			  !(two && is_long_word(pairing, !side))));
	}
	return apply_evidence(pairing, similarity(pairing, weigh_unpaired(pairing)) *
						  (doubtful || more_words || more_numbers ? RA_CONFLICT_FACTOR : 1));
}

/* Score the pairs of a passage of this side and the whole other name */
static double
score_passage(const RaPairing *pairing, int side)
{
	const RaNameMatch *match = pairing->match;
	const RaName *name = match->names[side];
	const RaName *other = match->names[!side];
	bool		in_text = name->method == RA_NAME_IN_TEXT;
	uint64_t	more = left_over(pairing, side);
	uint64_t	firm = pairing->firm[!side] & ra_ordinary_words(other);
	double		weight = pairing->paired + RA_INITIAL_WEIGHT * pairing->abbreviated[side];

	if (pairing->letters == 0 || !is_contained(pairing, !side) || agrees_by_chance(pairing) ||
		((more | left_over(pairing, !side)) != 0 && weight < RA_LEAST_PAIRED) ||
		(ra_count_words(firm) < 2 && weight < RA_LEAST_PAIRED && !suffices_alone(pairing, side)))
		return 0;
	if (!in_text)
		return similarity(pairing, weigh_unpaired(pairing) + REST_WEIGHT);

	/* one extra word may stand between the name's words in the text, unless the text abbreviates one of them */
	if (ra_count_words(more) > (pairing->abbreviated[side] == 0) ||
		ra_count_words(ra_required_words(other) & ~firm) > 1)
		return 0;

	/* an extra word between the name's words counts as an edit; wrong vowels in a single long word do not count */
	if (pairing->edits > 0 && (match->npairs > 1 || pairing->differences != RA_IN_VOWELS) &&
		pairing->edits + (more != 0) > pairing->letters / TEXT_LETTERS_PER_EDIT - 1)
		return 0;
	return similarity(pairing, weigh_unpaired(pairing));
}

/* Do the names share so little that many unrelated names would? */
static bool
agrees_by_chance(const RaPairing *pairing)
{
	for (int side = 0; side < 2; side++)
	{
		const RaName *name = pairing->match->names[side];
		uint64_t	more = left_over(pairing, side) & ~name->numbers;
		uint64_t	paired = ra_ordinary_words(name) & pairing->compared[side] &
			~pairing->match->unpaired[side];

		/* one short, misspelled word is too little ("Tesco", "Teaco"), unless a particle or a legal form agrees too */
		if (pairing->differences != 0 && pairing->match->npairs == 1 &&
			ra_count_letters(name, pairing->firm[side]) < SHORT_WORD)
			return true;
		if (more == 0 || name->optional == 0 || ra_count_words(paired) > 2)
			continue;

		/* a short name with a wrong consonant and a missing word is too little: "Maria Garcia", "GARCIA RUIZ, Marta" */
		if ((pairing->differences & RA_IN_CONSONANTS) != 0 && pairing->letters < SHORT_NAME)
			return true;

		/* "Carlos Ruiz" and "C. Ruiz" are not "MONTOYA RUIZ, Juan Carlos" */
		if ((more & ra_required_words(name)) != 0 && ra_count_words(paired) == 2 &&
			(pairing->abbreviated[!side] > 0 ||
			 (ra_count_words(more) > 1 && ((extent_of(paired) & more) != 0 ||
										   name->words[ra_first_word(paired)].ends_part))))
			return true;
	}
	return false;
}

/* Is this side one long and distinctive word, which the other side has too? */
static bool
is_long_word(const RaPairing *pairing, int side)
{
	const RaName *name = pairing->match->names[side];
	uint64_t	word = ra_ordinary_words(name);

	return left_over(pairing, side) == 0 && ra_count_words(word) == 1 && pairing->edits < 1 &&
		(word & pairing->firm[side] & ~(name->generic | name->common)) != 0 &&
		ra_count_letters(name, word) >= RA_LONE_ANYWHERE &&
		ra_count_letters(pairing->match->names[!side], pairing->firm[!side]) >= RA_LONE_ANYWHERE;
}

/* A passage shares only one word with the other name.  Is that word enough to identify the other name? */
static bool
suffices_alone(const RaPairing *pairing, int side)
{
	const RaName *name = pairing->match->names[side];
	const RaName *other = pairing->match->names[!side];
	uint64_t	word = pairing->firm[side] & ~name->initials;
	uint64_t	passage = pairing->compared[side];
	uint64_t	distinctive = pairing->firm[!side] & ra_distinctive_words(other);
	int			letters = ra_count_letters(name, word);
	bool		rare = (distinctive & ~other->common) != 0 && (word & ~name->common) != 0;
	bool		vowels = pairing->edits < 0.5 || pairing->differences == RA_IN_VOWELS;

	if (distinctive == 0 || (pairing->edits >= 0.5 && letters < RA_LONE_EDITED))
		return false;
	if (name->method == RA_NAME_IN_TEXT)
		return (name->titles & word >> 1) != 0 || (name->forms & (word << 1 | word >> 1)) != 0 ||
			(rare && letters >= (pairing->edits == 0 ? LONE_IN_TEXT :
								 vowels ? RA_LONE_EDITED : LONE_EDITED_IN_TEXT));
	if ((passage & (name->forms | name->titles)) != 0)
		return true;

	/* "Anna and Tom Berg" does not name the ship "Anna" */
	if ((name->conjoined & word) != 0)
		return rare && letters >= RA_LONE_ANYWHERE;
	if ((name->conjoined & (word >> 1 | word >> 2)) != 0 && !rare)
		return false;
	return letters >= LONE_LETTERS || (passage & name->minor) != 0 ||
		(name->starts & (passage << 1 | passage << 2) & ~passage) == 0;
}

/* Return the product of the first two factors */
static double
similarity(const RaPairing *pairing, double unpaired)
{
	return fmax(0, 1 - EDIT_COST * pairing->edits / pairing->letters) *
		(pairing->letters / (pairing->letters + UNPAIRED_COST * unpaired));
}

/* Return the weight of the words that are unpaired or only abbreviated */
static double
weigh_unpaired(const RaPairing *pairing)
{
	double		weight = RA_INITIAL_WEIGHT * (pairing->abbreviated[0] + pairing->abbreviated[1]);
	double		outside = 0;

	for (int side = 0; side < 2; side++)
	{
		const RaName *name = pairing->match->names[side];
		uint64_t	unpaired = pairing->match->unpaired[side];
		uint64_t	cheap = name->method == RA_NAME_V1 ? 0 :
			name->optional | ~extent_of(pairing->firm[side]);

		weight += ra_weigh(name, unpaired & ~cheap);
		outside += ra_weigh(name, unpaired & cheap);
	}
	return weight + fmin(outside, MOST_OUTSIDE + pairing->edits);
}

/* Are all words of this side paired, but for optional ones in whose place the other has none? */
static bool
is_contained(const RaPairing *pairing, int side)
{
	const RaName *other = pairing->match->names[!side];
	uint64_t	missing = left_over(pairing, side);
	uint64_t	between = extent_of(pairing->firm[!side]);
	bool		joint = (other->starts & between & between << 1) != 0;	/* "Anna and Tom Berg" */

	if (missing == 0)
		return true;
	if ((missing & ~pairing->match->names[side]->optional) != 0 ||
		(pairing->letters < LEAST_WITHOUT_OPTIONAL &&
		 (left_over(pairing, !side) != 0 || other->method == RA_NAME_IN_TEXT)) ||
		((left_over(pairing, !side) & between) != 0 && !joint))
		return false;
	for (; missing != 0; missing &= missing - 1)
		if (has_rival(pairing, side, ra_first_word(missing)))
			return false;
	return true;
}

/*
 * Does the other side have an unpaired word in the place of this side's missing word?  That place is just after
 * the partner of the word that precedes the missing one.
 */
static bool
has_rival(const RaPairing *pairing, int side, int missing)
{
	const RaNameMatch *match = pairing->match;
	const RaName *name = match->names[side];
	const RaName *other = match->names[!side];
	uint64_t	before = ra_word_set(0, missing) & ~name->minor;

	for (int i = 0; i < match->npairs && before != 0; i++)
	{
		int			partner = ra_last_word(match->pairs[i].words[!side]);
		uint64_t	after = ra_all_words(other) & ~ra_word_set(0, partner + 1) & ~other->minor;
		int			next;

		if (!ra_has_word(match->pairs[i].words[side], ra_last_word(before)) || after == 0)
			continue;
		next = ra_first_word(after);
		return ra_has_word(match->unpaired[!side], next) && !other->words[partner].ends_part &&
			!ra_has_word(other->starts, next) &&
			(!ra_is_patronymic(name, missing) || ra_is_patronymic(other, next));
	}
	return false;
}

/* Is this side the beginning of the other name, cut to the width of a field? */
static bool
is_cut(const RaPairing *pairing, int side)
{
	const RaName *name = pairing->match->names[side];
	const RaName *other = pairing->match->names[!side];
	uint64_t	firm = pairing->firm[!side] & ~(pairing->doubtful[!side] | other->initials);

	return name->fills_field && left_over(pairing, side) == 0 && left_over(pairing, !side) != 0 &&
		ra_has_word(firm | other->minor, 0) &&
		name->nletters < other->nletters &&
		memcmp(name->letters, other->letters, name->nletters * sizeof(RaLetter)) == 0;
}

/* Exchange the two sides of a match */
static void
swap_sides(RaNameMatch *match)
{
	const RaName *name = match->names[0];
	uint64_t	unpaired = match->unpaired[0];

	match->names[0] = match->names[1];
	match->names[1] = name;
	match->unpaired[0] = match->unpaired[1];
	match->unpaired[1] = unpaired;
	for (RaWordPair *pair = match->pairs; pair < match->pairs + match->npairs; pair++)
		*pair = (RaWordPair) {pair->kind, {pair->words[1], pair->words[0]}, pair->edits};
}
