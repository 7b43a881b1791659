/*
 * name_search.c
 *	  Finds the names of an index that can reach a score.
 *
 * 1. Find the terms that each word of the query could be paired with, and open a cursor on the
 *	  postings of each.  Some kinds of edit are tried one by one.  For others, parts of the
 *	  vocabulary are scanned, in which a bitmap of the letters rules out nearly all entries at once.
 * 2. Merge the cursors, for one batch of names after the other, so that no array is as long as the
 *	  list.  That tells which words on both sides are covered.
 * 3. Drop the names for which that proves a conflict, if the threshold excludes those.
 *
 * All phases may keep too much, also through hash collisions, but never lose a name: name_words.h
 * has the properties of the score that they rely on.  The caller scores the candidates.
 */
#include <stdlib.h>
#include <string.h>

#include "core/name/name_index.h"

/* Names that are merged together, and lists of the cursors that are due in the next batches */
#define BATCH 4096
#define AGENDA 256

/* How many cursors ahead memory is prefetched */
#define AHEAD 8

/* Arrays of a search with more elements than this are freed by the next search */
#define USUAL_ROOM 16384

/* A flag in addition to the bits of a Posting: the term may be all that a passage needs */
#define UNEDITED 0x100

/* What postings have shown about a name */
typedef struct Cover
{
	uint64_t	words;			/* set of the query's words that could be paired with the name's terms */
	uint64_t	firm;			/* the subset of "words" whose pairs weigh more than RA_DOUBTFUL_WEIGHT */
	unsigned	bits;
} Cover;

/* The postings of one term that have yet to be merged */
typedef struct Cursor
{
	const Posting *next;
	const Posting *end;
	Cover		cover;
	uint32_t	hash;
	uint32_t	link;			/* number, from 1, of the next cursor in the same list of the agenda */
} Cursor;

typedef struct Batch
{
	Cover		covers[BATCH];	/* the Cover of each name in the batch; all zero between batches */
	uint16_t	met[BATCH + 1]; /* indexes of the elements of "covers" that are set */
} Batch;

static void seek_term(RaNameIndex *index, const Term *term);
static void seek_word(RaNameIndex *index, const RaName *name, int word);
static void seek_edited(RaNameIndex *index, const Term *term, int positions, int least_letter);
static void seek_on_shelf(RaNameIndex *index, const Term *term, int length, int first, int edits);
static void seek_longer(RaNameIndex *index, const Term *term);
static void open_cursors(RaNameIndex *index, const Term *term, const uint8_t *letters, int length,
						 int edits);
static void place_cursors(RaNameIndex *index);
static void merge_cursors(RaNameIndex *index, const RaName *name, bool keep_all);
static int	advance(Batch *batch, int nmet, Cursor *cursor, size_t start);
static bool may_match(const RaName *name, const Listed *listed, const Cover *cover);
static uint64_t usable_initials(const RaName *name, const Cover *cover);
static double most_weight(const RaName *name, const Listed *listed, const Cover *cover);
static void remove_duplicates(Search *search);

/* Convert a stored five-bit letter back.  Of the letters with that code, return the one that allows the most edits. */
static inline RaLetter
letter_of(int stored)
{
	return (RaLetter) (stored == RA_WILDCARD % ALPHABET ? RA_WILDCARD : 'a' - 1 + stored);
}


uint32_t
ra_name_index_search(RaNameIndex *index, const RaName *name, double threshold,
					 const uint32_t **found)
{
	Search	   *search = &index->search;

	if (search->batch == NULL)
		search->batch = memset(index->resize(NULL, sizeof(Batch), index->arg), 0, sizeof(Batch));
	if (search->found != NULL &&
		(search->cursor_room > USUAL_ROOM || search->found_room > USUAL_ROOM))
	{
		index->resize(search->cursors, 0, index->arg);
		index->resize(search->found, 0, index->arg);
		*search = (Search) {.batch = search->batch};
	}
	search->nfound = 0;
	for (const RaName *window = name; window != NULL; window = window->next)
	{
		if (ra_name_check_interrupts != NULL)
			ra_name_check_interrupts();
		search->ncursors = 0;
		ra_visit_terms(index, window, seek_term);
		for (int word = 0; word < window->nwords; word++)
			seek_word(index, window, word);
		place_cursors(index);
		merge_cursors(index, window, threshold <= RA_CONFLICT_FACTOR);
	}
	if (name->next != NULL && search->nfound > 0)
		remove_duplicates(search);
	*found = search->found;
	return (uint32_t) search->nfound;
}

/* Open cursors for the terms that equal one of the query, or are a few edits away */
static void
seek_term(RaNameIndex *index, const Term *term)
{
	RaNameMethod method = term->name->method;
	int			first = *term->letters;
	bool		joined = ra_count_words(term->words) > 1;
	int			least = joined ? RA_SHORTEST_MISJOINED : 1;

	open_cursors(index, term, term->letters, term->length, 0);
	if ((term->words & term->name->numbers) != 0 || term->name->syllables ||
		(joined && (method == RA_NAME_V1 || term->length + 1 < least)))
		return;
	for (int length = term->length - RA_MOST_EDITS; length <= term->length + RA_MOST_EDITS;
		 length++)
	{
		for (int letter = 0; letter < ALPHABET && length >= least && length <= RA_LONGEST_WORD;
			 letter++)
		{
			int			edits = joined ? 1 :
				ra_allowed_edits(method, term->length, length, letter_of(first), letter_of(letter));

			/* seek_edited() tries a single edit of the first letter */
			if (edits > (letter != first) && edits >= abs(length - term->length))
				seek_on_shelf(index, term, length, letter, edits);
		}
	}

	/* joined words are not in the vocabulary, and a wildcard allows an edit in a short word */
	if (method != RA_NAME_V1 && !joined && term->length >= RA_SHORTEST_MISJOINED)
		seek_edited(index, term, term->length + 1, 0);
	else if (term->length > 2)
		seek_edited(index, term, 1, 0);
	if (method != RA_NAME_V1 && term->length / 2 == 1)
		seek_edited(index, term, term->length + 1,
					memchr(term->letters, RA_WILDCARD % ALPHABET, term->length) != NULL ? 0 :
					RA_WILDCARD % ALPHABET);
}

/* Open cursors for a word's short and long forms, and for the seams of is_misjoined() */
static void
seek_word(RaNameIndex *index, const RaName *name, int word)
{
	const RaWord *w = &name->words[word];
	const RaLetter *letters = name->letters + w->start;
	Term		term = make_term(name, ra_word_set(word, 1), letters, w->length);
	bool		in_text = name->method == RA_NAME_IN_TEXT;
	int			longest = in_text ? 0 :
		name->method == RA_NAME_V1 ? RA_SHORT_FORM_MAX : term.length;
	RaLetter	made[RA_LONGEST_WORD];
	RaLetter	key[RA_LONGEST_WORD];

	if (name->syllables)
		return;
	for (int length = RA_SHORT_FORM_MIN; length <= longest && length < term.length; length++)
		open_cursors(index, &term, term.letters, length, 0);
	if (!term.minor && !w->exact && w->length >= RA_SHORT_FORM_MIN &&
		(w->length <= RA_SHORT_FORM_MAX ? !in_text : ra_is_open(name, word)))
		seek_longer(index, &term);
	if (name->method == RA_NAME_V1 || w->length > RA_LONGEST_WORD)
		return;
	for (int at = 1; at < w->length - 1 && w->length >= RA_SHORTEST_SEAMED; at++)
	{
		memcpy(made, letters, at * sizeof(RaLetter));
		memcpy(made + at, letters + at + 1, (w->length - at - 1) * sizeof(RaLetter));
		term = make_term(name, term.words, key, ra_spelling_key(made, w->length - 1, key));
		open_cursors(index, &term, term.letters, term.length, 1);
	}
	if (word + 1 == name->nwords || w->length + w[1].length >= RA_LONGEST_WORD ||
		w->length + w[1].length + 1 < RA_SHORTEST_SEAMED)
		return;
	term = make_term(name, ra_word_set(word, 2), letters, w->length + w[1].length);
	memmove(term.letters + w->length + 1, term.letters + w->length, w[1].length);
	for (term.letters[w->length] = 0; term.letters[w->length] < ALPHABET; term.letters[w->length]++)
		open_cursors(index, &term, term.letters, term.length + 1, 1);
}

/*
 * Open cursors for the results of each edit at a term's first positions.  If least_letter is not 0,
 * only insertions of the letters from that on, and replacements by them, are tried.  At the first
 * position alone, an edit must involve a word of four letters.
 */
static void
seek_edited(RaNameIndex *index, const Term *term, int positions, int least_letter)
{
	uint8_t		made[RA_LONGEST_WORD + 1];
	int			n = term->length;

	for (int at = 0; at < positions; at++)
	{
		memcpy(made, term->letters, at);
		for (int skipped = 0; skipped <= (at < n && (n > 3 || positions > 1)); skipped++)
		{
			memcpy(made + at + 1, term->letters + at + skipped, n - at - skipped);
			for (made[at] = (uint8_t) least_letter; made[at] < ALPHABET; made[at]++)
				if (skipped == 0 || made[at] != term->letters[at])
					open_cursors(index, term, made, n + 1 - skipped, 1);
		}
		if (least_letter > 0 || at == n || (n <= 3 && positions == 1))
			continue;
		memcpy(made + at, term->letters + at + 1, n - at - 1);
		open_cursors(index, term, made, n - 1, 1);
		if (at + 1 == n)
			continue;
		memcpy(made, term->letters, n);
		made[at] = term->letters[at + 1];
		made[at + 1] = term->letters[at];
		open_cursors(index, term, made, n, 1);
	}
}

/*
 * Return a bit for each bitmap of a block that lacks at most "may_lose" of the bits in "bitmap", and has at most
 * "may_gain" of the bits in "others".
 */
static inline uint32_t
test_block(const uint32_t *bitmaps, uint32_t bitmap, int may_lose, uint32_t others, int may_gain)
{
	static const uint32_t bits[BLOCK] = {1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096,
	8192, 16384, 32768};
	uint32_t	possible = 0;

	for (int i = 0; i < BLOCK; i++)
		possible |= bits[i] & -(uint32_t) ((ra_clear_bits(bitmap & ~bitmaps[i], may_lose) |
											ra_clear_bits(bitmaps[i] & others, may_gain)) == 0);
	return possible;
}

/*
 * Count edits as ra_count_edits() does, with Hyyro's bit-parallel algorithm.  "places" has for each
 * letter a bitmap of its positions in the first word, which has n letters.
 */
static inline int
count_edits(const uint64_t places[ALPHABET], int n, const uint8_t *letters, int length)
{
	uint64_t	up = UINT64_MAX;
	uint64_t	down = 0;
	uint64_t	same = 0;
	uint64_t	previous = 0;
	int			edits = n;

	for (int i = 0; i < length; i++)
	{
		uint64_t	equal = places[letters[i]];
		uint64_t	more;
		uint64_t	less;

		same = ((~same & equal) << 1 & previous) | (((equal & up) + up) ^ up) | equal | down;
		more = down | ~(same | up);
		less = same & up;
		edits += (int) (more >> (n - 1) & 1) - (int) (less >> (n - 1) & 1);
		more = more << 1 | 1;
		up = less << 1 | ~(same | more);
		down = same & more;
		previous = equal;
	}
	return edits;
}

/*
 * Open cursors for a shelf's other terms that are at most "edits" away.  An edit removes at most
 * one letter from a term's bitmap and adds at most one.  The edits that make up for a difference in
 * length remove nothing from the shorter term.
 */
static void
seek_on_shelf(RaNameIndex *index, const Term *term, int length, int first, int edits)
{
	const Shelf *shelf = &index->shelves[length][first];
	uint32_t	bitmap = letter_bitmap(term->letters, term->length);
	int			may_lose = edits - (length > term->length ? length - term->length : 0);
	int			may_gain = edits - (length < term->length ? term->length - length : 0);
	uint64_t	places[ALPHABET] = {0};

	for (int i = 0; i < term->length; i++)
		places[term->letters[i]] |= UINT64_C(1) << i;
	for (size_t start = 0; start < shelf->n; start += BLOCK)
	{
		for (uint32_t rest = test_block(shelf->bitmaps + start, bitmap, may_lose, ~bitmap,
										may_gain);
			 rest != 0 && start + ra_first_word(rest) < shelf->n; rest &= rest - 1)
		{
			size_t		at = start + ra_first_word(rest);
			const uint8_t *letters = shelf->terms + at * length;
			int			needed = count_edits(places, term->length, letters, length);
			bool		wild = ra_has_word(bitmap | shelf->bitmaps[at], RA_WILDCARD % ALPHABET);

			if (needed > 0 && needed <= edits)
				open_cursors(index, term, letters, length, wild ? 1 : needed);
		}
	}
}

/* Open cursors for the longer terms that begin with this one */
static void
seek_longer(RaNameIndex *index, const Term *term)
{
	uint32_t	bitmap = letter_bitmap(term->letters, term->length);

	for (int length = term->length + 1; length <= RA_LONGEST_WORD; length++)
	{
		const Shelf *shelf = &index->shelves[length][*term->letters];

		for (size_t start = 0; start < shelf->n; start += BLOCK)
		{
			/* the padding at the end of the shelf has empty bitmaps, so it never passes this test */
			for (uint32_t possible = test_block(shelf->bitmaps + start, bitmap, 0, 0, 0);
				 possible != 0; possible &= possible - 1)
			{
				const uint8_t *letters = shelf->terms + (start + ra_first_word(possible)) * length;

				if (memcmp(letters, term->letters, term->length) == 0)
					open_cursors(index, term, letters, length, 0);
			}
		}
	}
}

/* Return the first posting whose stored hash is not below this one */
static inline const Posting *
find_posting(const Posting *low, const Posting *high, uint32_t hash)
{
	while (low < high)
	{
		const Posting *middle = low + (high - low) / 2;

		if (stored_hash(*middle) < hash)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

/* Open cursors for letters at a given edit distance from a term; see also place_cursors() */
static void
open_cursors(RaNameIndex *index, const Term *term, const uint8_t *letters, int length, int edits)
{
	Search	   *search = &index->search;
	Cursor		cursor = {.cover = {term->words, edits < 2 ? term->words : 0, 0}};

	cursor.hash = hash_term(letters, length);
	if (index->sections[cursor.hash >> STORED_BITS].n == 0)
		return;
	if (edits == 0 || ra_count_letters(term->name, term->words) >= RA_LONE_EDITED)
		cursor.cover.bits = UNEDITED;
	search->cursors = ra_index_room(index, search->cursors, search->ncursors + 1,
									&search->cursor_room, sizeof(Cursor));
	search->cursors[search->ncursors++] = cursor;

	/* a pair of minor words counts for nothing, and those are the most frequent terms */
	cursor.hash |= MINOR_TERM;
	if (!term->minor)
		search->cursors[search->ncursors++] = cursor;
}

/* Find the postings of all cursors, in steps between which their memory is prefetched */
static void
place_cursors(RaNameIndex *index)
{
	Cursor	   *cursors = index->search.cursors;
	size_t		n = index->search.ncursors;
	const uint32_t mask = (1 << STORED_BITS) - 1;

	for (size_t i = 0; i < n; i++)
	{
		const Section *section = &index->sections[cursors[i].hash >> STORED_BITS];
		const uint32_t *bucket = &section->buckets[(cursors[i].hash & mask) >> section->shift];

		cursors[i].next = section->postings + bucket[0];
		cursors[i].end = section->postings + bucket[1];
	}
	for (size_t i = 0; i < n; i++)
	{
		Cursor	   *cursor = &cursors[i];
		uint32_t	stored = cursor->hash & mask;

		for (uintptr_t line = 0; line < 3 && i + AHEAD < n; line++)
			__builtin_prefetch((const void *) ((uintptr_t) cursor[AHEAD].next + 64 * line));
		cursor->next = find_posting(cursor->next, cursor->end, stored);
		cursor->end = cursor->next < cursor->end && stored_hash(*cursor->next) == stored ?
			find_posting(cursor->next, cursor->end, stored + 1) : cursor->next;
	}
}

/* Put a cursor on the list for the batch of its next posting.  Returns false if it has none. */
static inline bool
schedule(uint32_t agenda[AGENDA], Cursor *cursors, uint32_t number)
{
	Cursor	   *cursor = &cursors[number - 1];

	if (cursor->next == cursor->end)
		return false;
	cursor->link = agenda[name_of(*cursor->next) / BATCH % AGENDA];
	agenda[name_of(*cursor->next) / BATCH % AGENDA] = number;
	return true;
}

/* Merge the cursors, and append the candidates to the result */
static void
merge_cursors(RaNameIndex *index, const RaName *name, bool keep_all)
{
	Search	   *search = &index->search;
	Batch	   *batch = search->batch;
	uint32_t	agenda[AGENDA] = {0};
	uint64_t	required = ra_required_words(name);
	size_t		open = 0;

	for (uint32_t number = 1; number <= search->ncursors; number++)
		open += schedule(agenda, search->cursors, number);
	for (size_t start = 0; open > 0; start += BATCH)
	{
		uint32_t	due = agenda[start / BATCH % AGENDA];
		int			nmet = 0;

		/* an error must not leave the batch half filled */
		search->found = ra_index_room(index, search->found, search->nfound + BATCH,
									  &search->found_room, sizeof(uint32_t));
		agenda[start / BATCH % AGENDA] = 0;
		for (uint32_t next; due != 0; due = next)
		{
			next = search->cursors[due - 1].link;
			nmet = advance(batch, nmet, &search->cursors[due - 1], start);
			open -= !schedule(agenda, search->cursors, due);
		}
		while (nmet-- > 0)
		{
			size_t		at = batch->met[nmet];
			Cover	   *cover = &batch->covers[at];

			/* most names share just one word with the query, and both have others */
			bool		hopeless = (cover->words & (cover->words - 1)) == 0 &&
				name->initials == 0 && (required & ~cover->words) != 0 &&
				(cover->bits & (COVERED | HAS_INITIALS)) < COVERED;

			if (keep_all || (!hopeless && may_match(name, &index->names[start + at], cover)))
				search->found[search->nfound++] = (uint32_t) (start + at);
			*cover = (Cover) {0};
		}
	}
}

/* Note a cursor's postings in the batch from name "start" on, and return the new length of "met" */
static inline int
advance(Batch *batch, int nmet, Cursor *cursor, size_t start)
{
	const Posting *p = cursor->next;

	for (; p < cursor->end && name_of(*p) < start + BATCH; p++)
	{
		Cover	   *cover = &batch->covers[name_of(*p) - start];

		batch->met[nmet] = (uint16_t) (name_of(*p) - start);
		nmet += cover->words == 0;
		cover->words |= cursor->cover.words;
		cover->firm |= cursor->cover.firm;
		cover->bits |= cursor->cover.bits | (uint8_t) *p;
	}
	cursor->next = p;
	return nmet;
}

/* Could a listed name score above RA_CONFLICT_FACTOR, given what is covered on both sides? */
static bool
may_match(const RaName *name, const Listed *listed, const Cover *cover)
{
	bool		in_text = name->method == RA_NAME_IN_TEXT;
	uint32_t	initials = first_letters(name, usable_initials(name, cover));
	uint32_t	listed_initials = (cover->bits & HAS_INITIALS) != 0 ? listed->initials : 0;
	bool		own = !in_text &&
		(first_letters(name, ra_required_words(name) & ~cover->words) & ~listed_initials) == 0;
	int			missing = 0;

	/* an initial can still be paired with an uncovered word */
	if (in_text && ra_count_words(~cover->bits & COVERED) > 1)
		return false;
	for (unsigned rest = ~cover->bits & COVERED; rest != 0; rest &= rest - 1)
		missing += initials == 0 ||
			(initials >> (listed->required >> 5 * ra_first_word(rest)) % ALPHABET & 1) == 0;

	/* the last word of each name can be paired without being covered, since more edits are allowed there */
	if (!in_text && missing <= 1 && ra_count_words(ra_ordinary_words(name) & ~cover->words) <= 1 &&
		ra_precede_last(name, name->method == RA_NAME_V1 ? cover->words : cover->firm))
		return true;
	if (!own && missing > 0)
		return false;

	/* accept the cases that need no minimum weight of pairs (name_words.h); joined words may have any weight */
	if ((own && (missing == 0 || name->fills_field || listed->has_passages)) ||
		(cover->bits & JOINED) != 0)
		return true;
	if (missing == 0 && has_passages(name) &&
		((cover->bits & UNEDITED) != 0 || ra_count_words(cover->words) >= 2))
		return true;
	if (name->method == RA_NAME_V2 && ra_count_letters(name, cover->firm) >= RA_LONE_ANYWHERE &&
		(ra_count_words(ra_ordinary_words(name)) == 1 || (cover->bits & COVERED) == COVERED))
		return true;
	if (missing == 0 && listed->fills_field && ra_has_word(cover->firm | name->minor, 0))
		return true;
	return most_weight(name, listed, cover) > RA_LEAST_PAIRED - RA_MINOR_WEIGHT / 2;
}

/* Return the initials that can be paired.  In free text, they must be next to a pair. */
static uint64_t
usable_initials(const RaName *name, const Cover *cover)
{
	uint64_t	reached = cover->words;

	if (name->method != RA_NAME_IN_TEXT || (cover->bits & HAS_INITIALS) != 0)
		return name->initials;
	for (uint64_t before = 0; reached != before;)
	{
		before = reached;
		reached |= (reached << 1 | reached >> 1) & (name->minor | name->initials | name->numbers);
	}
	return name->initials & reached;
}

/* Return a bound on the weight of the pairs, and of initials */
static double
most_weight(const RaName *name, const Listed *listed, const Cover *cover)
{
	double		weight = 0;

	for (int i = 0; i < name->nwords; i++)
	{
		uint32_t	letter = first_letters(name, ra_word_set(i, 1));

		if (ra_has_word(cover->firm, i))
			weight += 1;
		else if (((cover->bits & HAS_INITIALS) != 0 && (listed->initials & letter) != 0) ||
				 (ra_has_word(name->initials, i) && (listed->all & letter) != 0) ||
				 (ra_has_word(name->numbers, i) && name->method != RA_NAME_V1))
			weight += RA_INITIAL_WEIGHT;
		else
			weight += ra_has_word(cover->words, i) ? RA_DOUBTFUL_WEIGHT :
				ra_has_word(name->minor, i) ? RA_MINOR_WEIGHT : 0;
	}
	return weight;
}

/* Compare the numbers of two names, for qsort() */
static int
compare_numbers(const void *a, const void *b)
{
	return (*(const uint32_t *) a > *(const uint32_t *) b) -
		(*(const uint32_t *) a < *(const uint32_t *) b);
}

/* Sort search->found, which must not be empty, and remove its duplicates */
static void
remove_duplicates(Search *search)
{
	size_t		n = 1;

	qsort(search->found, search->nfound, sizeof(uint32_t), compare_numbers);
	for (size_t i = 1; i < search->nfound; i++)
		if (search->found[i] != search->found[n - 1])
			search->found[n++] = search->found[i];
	search->nfound = n;
}
