/*
 * name_index.c
 *	  Finds the names of a list that can reach a score.
 *
 * A term is a word, its key, or the key of several words written as one.  The index has a posting
 * for each term of each name, ordered by the term's hash and then by name.  It also has a
 * vocabulary of the distinct words and keys.  A search has three phases:
 *
 * 1. Find the terms that each word of the query could be paired with, and open a cursor on the
 *	  postings of each.  Some kinds of edit are tried one by one.  For others, parts of the
 *	  vocabulary are scanned, in which a bitmap of the letters rules out nearly all entries at once.
 * 2. Merge the cursors, for one batch of names after the other, so that the memory that is needed
 *	  does not depend on the list.  That tells which words on both sides are covered.
 * 3. Drop the names for which uncovered words prove a conflict, if the threshold excludes those.
 *
 * All phases may keep too much, also through hash collisions and because only five bits of a letter
 * are stored, but never lose a name: name_words.h has the properties of the score that they rely
 * on.  The caller scores the candidates.
 */
#include <stdlib.h>
#include <string.h>

#include "core/name/name_words.h"

#define ALPHABET 32

/* Entries of the vocabulary whose bitmaps are tested together, in a loop that can be vectorized */
#define BLOCK 16

/* Names that are merged together */
#define BATCH 8192

/* Arrays of a search with more elements than this are freed by the next search */
#define USUAL_ROOM (2 * BATCH)

/*
 * A term's hash has 32 bits.  The highest choose a section of the postings, the others are stored
 * in them, and the lowest is set if the term has only minor words.
 */
#define SECTIONS 256
#define STORED_BITS 24
#define MINOR_TERM 1

/* The stored bits of the hash, 32 bits with the name's number, and the 8 bits below */
typedef uint64_t Posting;

#define COVERED		0x3F		/* one for each of the first required words; set if there is none */
#define SUFFICES	0x40		/* this term alone may identify a name that has more words */
#define HAS_INITIALS 0x80

typedef struct Section
{
	size_t		n;
	size_t		room;
	Posting    *postings;		/* sorted once the index is finished */
	int			shift;			/* from a stored hash to its bucket */
	uint32_t   *buckets;		/* the first posting of each bucket, and then n */
} Section;

/* The part of the vocabulary that has one length and one first letter */
typedef struct Shelf
{
	size_t		n;
	size_t		room;
	uint8_t    *terms;			/* one after the other */
	uint32_t   *bitmaps;		/* of each term's letters; padded to a multiple of BLOCK */
} Shelf;

/* Bitmaps of the first letters of a name's words */
typedef struct Listed
{
	uint32_t	all;
	uint32_t	initials;
} Listed;

/* The postings of one term that have yet to be merged */
typedef struct Cursor
{
	const Posting *next;
	const Posting *end;
	uint64_t	words;			/* the words of the query that could be paired with the term */
	uint32_t	name;			/* of the next posting */
} Cursor;

/* What the cursors have shown about the names of a batch.  Between batches, it is zero. */
typedef struct Batch
{
	uint64_t	covering[BATCH];	/* words of the query */
	uint8_t		bits[BATCH];	/* of the postings */
	uint16_t	met[BATCH + 1]; /* the names for which these are set */
} Batch;

/* The memory of searches, which is private to a process */
typedef struct Search
{
	Batch	   *batch;
	size_t		ncursors;
	size_t		cursor_room;
	Cursor	   *cursors;
	size_t		nfound;
	size_t		found_room;
	uint32_t   *found;
} Search;

struct RaNameIndex
{
	RaNameResize resize;
	void	   *arg;
	size_t		nnames;
	size_t		name_room;
	Listed	   *names;
	Section		sections[SECTIONS];
	Shelf		shelves[RA_LONGEST_WORD + 1][ALPHABET];
	Search		search;
};

/* Where the arrays of a stored index are */
typedef struct Layout
{
	char	   *start;			/* NULL if only the size is wanted */
	bool		copy;			/* the arrays are yet to be copied there */
	size_t		size;
} Layout;

typedef struct Term
{
	const RaName *name;
	uint64_t	words;			/* that it is made of */
	bool		minor;			/* all of them are */
	int			length;			/* a longer term is cut to RA_LONGEST_WORD */
	uint8_t		letters[RA_LONGEST_WORD + 1];
} Term;

typedef void (*Visit) (RaNameIndex *index, const Term *term);

static void visit_terms(RaNameIndex *index, const RaName *name, Visit visit);
static void add_term(RaNameIndex *index, const Term *term);
static void *make_room(RaNameIndex *index, void *array, size_t n, size_t *room, size_t size);
static void finish_section(RaNameIndex *index, Section *section);
static void finish_shelf(RaNameIndex *index, Shelf *shelf, int length);
static void move_arrays(RaNameIndex *index, Layout *layout);
static void *move_array(Layout *layout, const void *array, size_t size);
static void seek_term(RaNameIndex *index, const Term *term);
static void seek_word(RaNameIndex *index, const RaName *name, int word);
static void seek_edited(RaNameIndex *index, const Term *term, int positions, int least_letter);
static void seek_on_shelf(RaNameIndex *index, const Term *term, int length, int first, int edits);
static void seek_longer(RaNameIndex *index, const Term *term);
static void open_cursors(RaNameIndex *index, const Term *term, const uint8_t *letters, int length);
static void merge_cursors(RaNameIndex *index, const RaName *name, bool keep_all);
static bool may_match(const RaName *name, const Listed *listed, uint64_t covering, unsigned bits);
static void remove_duplicates(Search *search);

static inline uint32_t
stored_hash(Posting posting)
{
	return (uint32_t) (posting >> (64 - STORED_BITS));
}

static inline uint32_t
name_of(Posting posting)
{
	return (uint32_t) (posting >> 8);
}

/* FNV-1a of 64 bits, with a final mix; MINOR_TERM is clear */
static inline uint32_t
hash_term(const uint8_t *letters, int length)
{
	uint64_t	hash = UINT64_C(0xCBF29CE484222325);

	for (int i = 0; i < length; i++)
		hash = (hash ^ letters[i]) * UINT64_C(0x100000001B3);
	return (uint32_t) ((hash ^ hash >> 32) * UINT64_C(0x9E3779B97F4A7C15) >> 32) & ~MINOR_TERM;
}

/* One bit for each letter that occurs */
static inline uint32_t
letter_bitmap(const uint8_t *letters, int length)
{
	uint32_t	bitmap = 0;

	for (int i = 0; i < length; i++)
		bitmap |= UINT32_C(1) << letters[i];
	return bitmap;
}

/* The same for the first letters of some words */
static inline uint32_t
first_letters(const RaName *name, uint64_t words)
{
	uint32_t	bitmap = 0;

	for (; words != 0; words &= words - 1)
		bitmap |= UINT32_C(1) << name->letters[name->words[ra_first_word(words)].start] % ALPHABET;
	return bitmap;
}

/* Of the letters that are stored like this one, the one that is allowed the most edits */
static inline RaLetter
letter_of(int stored)
{
	return (RaLetter) (stored == RA_WILDCARD % ALPHABET ? RA_WILDCARD : 'a' - 1 + stored);
}

static inline Term
make_term(const RaName *name, uint64_t words, const RaLetter *letters, int length)
{
	Term		term = {name, words, (words & ~name->minor) == 0, 0, {0}};

	for (; term.length < length && term.length < RA_LONGEST_WORD; term.length++)
		term.letters[term.length] = letters[term.length] % ALPHABET;
	return term;
}


RaNameIndex *
ra_name_index_create(RaNameResize resize, void *arg)
{
	RaNameIndex *index = memset(resize(NULL, sizeof(RaNameIndex), arg), 0, sizeof(RaNameIndex));

	index->resize = resize;
	index->arg = arg;
	return index;
}

void
ra_name_index_add(RaNameIndex *index, const RaName *name)
{
	index->names = make_room(index, index->names, index->nnames, &index->name_room, sizeof(Listed));
	index->names[index->nnames] = (Listed) {
		first_letters(name, ra_all_words(name)), first_letters(name, name->maybe_initials)
	};
	visit_terms(index, name, add_term);
	index->nnames++;
}

void
ra_name_index_finish(RaNameIndex *index)
{
	for (int i = 0; i < SECTIONS; i++)
		finish_section(index, &index->sections[i]);
	for (int length = 1; length <= RA_LONGEST_WORD; length++)
		for (int letter = 0; letter < ALPHABET; letter++)
			finish_shelf(index, &index->shelves[length][letter], length);
}

size_t
ra_name_index_store(const RaNameIndex *index, char *to)
{
	RaNameIndex moved = *index;
	Layout		layout = {to, to != NULL, 0};

	(void) move_array(&layout, index, sizeof(RaNameIndex));
	move_arrays(&moved, &layout);
	return layout.size;
}

RaNameIndex *
ra_name_index_open(char *stored, RaNameResize resize, void *arg)
{
	Layout		layout = {stored, false, 0};
	RaNameIndex *index = resize(NULL, sizeof(RaNameIndex), arg);

	memcpy(index, move_array(&layout, NULL, sizeof(RaNameIndex)), sizeof(RaNameIndex));
	move_arrays(index, &layout);
	index->resize = resize;
	index->arg = arg;
	index->search = (Search) {0};
	return index;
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
		search->ncursors = 0;
		visit_terms(index, window, seek_term);
		for (int word = 0; word < window->nwords; word++)
			seek_word(index, window, word);
		merge_cursors(index, window, threshold <= RA_CONFLICT_FACTOR);
	}
	if (name->next != NULL && search->nfound > 0)
		remove_duplicates(search);
	*found = search->found;
	return (uint32_t) search->nfound;
}

/* Call a function for a term, unless that is empty */
static inline void
visit_term(RaNameIndex *index, Visit visit, const RaName *name, uint64_t words,
		   const RaLetter *letters, int length)
{
	Term		term;

	if (length == 0)
		return;
	term = make_term(name, words, letters, length);
	visit(index, &term);
}

/* Call a function for each term of a name */
static void
visit_terms(RaNameIndex *index, const RaName *name, Visit visit)
{
	RaLetter	made[RA_LONGEST_WORD];

	visit_term(index, visit, name, ra_all_words(name), made, ra_rotated_key(name, made));
	for (int first = 0; first < name->nwords; first++)
	{
		const RaWord *word = &name->words[first];
		const RaLetter *letters = name->letters + word->start;
		const RaLetter *key = name->keys + word->start;
		uint64_t	single = ra_word_set(first, 1);

		visit_term(index, visit, name, single, made, ra_spell_out(name, first, made));
		visit_term(index, visit, name, single, letters, word->length);
		if (word->key_length != word->length ||
			memcmp(letters, key, word->length * sizeof(RaLetter)) != 0)
			visit_term(index, visit, name, single, key, word->key_length);
		for (int count = 2; count <= RA_MOST_JOINED && first + count <= name->nwords; count++)
			visit_term(index, visit, name, ra_word_set(first, count), made,
					   ra_joined_key(name, first, count, made));
		for (int second = 0; second < name->nwords; second++)
			visit_term(index, visit, name, single | ra_word_set(second, 1), made,
					   ra_reordered_key(name, first, second, made));
	}
}


/*
 * Building
 */

/* Add a term of the name that is being added */
static void
add_term(RaNameIndex *index, const Term *term)
{
	const RaName *name = term->name;
	uint32_t	hash = hash_term(term->letters, term->length) | (term->minor ? MINOR_TERM : 0);
	Section    *section = &index->sections[hash >> STORED_BITS];
	Shelf	   *shelf = &index->shelves[term->length][*term->letters];
	bool		joined = ra_count_words(term->words) > 1;
	uint64_t	required = ra_required_words(name);
	unsigned	bits = (joined || (name->starts | name->ends) != 0 ? SUFFICES : 0) |
		(name->maybe_initials != 0 ? HAS_INITIALS : 0);

	for (unsigned bit = 1; (bit & COVERED) != 0; bit <<= 1, required &= required - 1)
		bits |= required == 0 || ra_has_word(term->words, ra_first_word(required)) ? bit : 0;
	section->postings = make_room(index, section->postings, section->n, &section->room,
								  sizeof(Posting));
	section->postings[section->n++] = (Posting) hash << (64 - STORED_BITS) |
		(Posting) index->nnames << 8 | bits;
	if (joined)
		return;
	shelf->terms = make_room(index, shelf->terms, shelf->n, &shelf->room, term->length);
	memcpy(shelf->terms + shelf->n++ * term->length, term->letters, term->length);
}

/* Return an array that has an element number n */
static void *
make_room(RaNameIndex *index, void *array, size_t n, size_t *room, size_t size)
{
	if (n < *room)
		return array;
	array = index->resize(array, (n + n / 4 + 16) * size, index->arg);
	*room = n + n / 4 + 16;
	return array;
}

/* Return a zeroed array */
static uint32_t *
make_table(RaNameIndex *index, size_t n)
{
	return memset(index->resize(NULL, n * sizeof(uint32_t), index->arg), 0, n * sizeof(uint32_t));
}

/* Sort the postings by hash, with a radix sort that keeps the names in order, and make buckets */
static void
finish_section(RaNameIndex *index, Section *section)
{
	Posting    *from = section->postings;
	Posting    *to;
	size_t		nbuckets = 1;

	if (section->n == 0)
		return;
	to = index->resize(NULL, section->n * sizeof(Posting), index->arg);
	for (int shift = 64 - STORED_BITS; shift < 64; shift += 8)
	{
		size_t		ends[256] = {0};

		for (size_t i = 0; i < section->n; i++)
			ends[from[i] >> shift & 255]++;
		for (int digit = 1; digit < 256; digit++)
			ends[digit] += ends[digit - 1];
		for (size_t i = section->n; i-- > 0;)
			to[--ends[from[i] >> shift & 255]] = from[i];
		section->postings = to;
		to = from;
		from = section->postings;
	}
	index->resize(to, 0, index->arg);

	for (section->shift = STORED_BITS; section->shift > 1 && nbuckets < section->n / 16;
		 section->shift--)
		nbuckets *= 2;
	section->buckets = make_table(index, nbuckets + 1);
	for (size_t i = 0; i < section->n; i++)
		section->buckets[(stored_hash(from[i]) >> section->shift) + 1]++;
	for (size_t bucket = 1; bucket <= nbuckets; bucket++)
		section->buckets[bucket] += section->buckets[bucket - 1];
}

/* Remove duplicate terms, and compute the bitmaps */
static void
finish_shelf(RaNameIndex *index, Shelf *shelf, int length)
{
	size_t		size = length;
	size_t		n = 0;
	size_t		nslots = 2 * shelf->n + 1;
	uint32_t   *slots;			/* hash table of the terms that are kept, numbered from 1 */

	if (shelf->n == 0)
		return;
	slots = make_table(index, nslots);
	for (size_t i = 0; i < shelf->n; i++)
	{
		const uint8_t *term = shelf->terms + i * size;
		size_t		slot = hash_term(term, length) % nslots;

		while (slots[slot] != 0 && memcmp(shelf->terms + (slots[slot] - 1) * size, term, size) != 0)
			slot = (slot + 1) % nslots;
		if (slots[slot] == 0)
		{
			memmove(shelf->terms + n * size, term, size);
			slots[slot] = (uint32_t) ++n;
		}
	}
	index->resize(slots, 0, index->arg);
	shelf->n = n;
	shelf->terms = index->resize(shelf->terms, n * size, index->arg);
	shelf->bitmaps = make_table(index, n + BLOCK);
	for (size_t i = 0; i < n; i++)
		shelf->bitmaps[i] = letter_bitmap(shelf->terms + i * size, length);
}

/* Point the arrays of a finished index to their places in a layout */
static void
move_arrays(RaNameIndex *index, Layout *layout)
{
	index->names = move_array(layout, index->names, index->nnames * sizeof(Listed));
	for (Section *s = index->sections; s < index->sections + SECTIONS; s++)
	{
		if (s->n == 0)
			continue;
		s->postings = move_array(layout, s->postings, s->n * sizeof(Posting));
		s->buckets = move_array(layout, s->buckets,
								((1 << (STORED_BITS - s->shift)) + 1) * sizeof(uint32_t));
	}
	for (int length = 1; length <= RA_LONGEST_WORD; length++)
	{
		for (Shelf *s = index->shelves[length]; s < index->shelves[length] + ALPHABET; s++)
		{
			if (s->n == 0)
				continue;
			s->terms = move_array(layout, s->terms, s->n * length);
			s->bitmaps = move_array(layout, s->bitmaps, (s->n + BLOCK) * sizeof(uint32_t));
		}
	}
}

/* Return the next place in a layout for an array of this many bytes */
static void *
move_array(Layout *layout, const void *array, size_t size)
{
	char	   *place = layout->start != NULL ? layout->start + layout->size : NULL;

	if (layout->copy && place != NULL && array != NULL)
		memcpy(place, array, size);
	layout->size += (size + 7) / 8 * 8;
	return place;
}


/*
 * Searching
 */

/* Open cursors for the terms that equal one of the query, or are a few edits away */
static void
seek_term(RaNameIndex *index, const Term *term)
{
	RaNameMethod method = term->name->method;
	int			first = *term->letters;
	bool		joined = ra_count_words(term->words) > 1;
	int			least = joined ? RA_SHORTEST_MISJOINED : 1;

	open_cursors(index, term, term->letters, term->length);
	if ((term->words & term->name->numbers) != 0 ||
		(joined && (method == RA_NAME_V1 || term->length + 1 < least)))
		return;
	for (int length = term->length - RA_MOST_EDITS; length <= term->length + RA_MOST_EDITS; length++)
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
	int			longest = in_text ? 0 : name->method == RA_NAME_V1 ? RA_SHORT_FORM_MAX : term.length;
	RaLetter	made[RA_LONGEST_WORD];
	RaLetter	key[RA_LONGEST_WORD];

	for (int length = RA_SHORT_FORM_MIN; length <= longest && length < term.length; length++)
		open_cursors(index, &term, term.letters, length);
	if (!term.minor && !w->exact && w->length >= RA_SHORT_FORM_MIN &&
		((w->length <= RA_SHORT_FORM_MAX && !in_text) || ra_is_open(name, word)))
		seek_longer(index, &term);
	if (name->method == RA_NAME_V1 || w->length > RA_LONGEST_WORD)
		return;
	for (int at = 1; at < w->length - 1 && w->length >= RA_SHORTEST_SEAMED; at++)
	{
		memcpy(made, letters, at * sizeof(RaLetter));
		memcpy(made + at, letters + at + 1, (w->length - at - 1) * sizeof(RaLetter));
		term = make_term(name, term.words, key, ra_spelling_key(made, w->length - 1, key));
		open_cursors(index, &term, term.letters, term.length);
	}
	if (word + 1 == name->nwords || w->length + w[1].length >= RA_LONGEST_WORD ||
		w->length + w[1].length + 1 < RA_SHORTEST_SEAMED)
		return;
	term = make_term(name, ra_word_set(word, 2), letters, w->length + w[1].length);
	memmove(term.letters + w->length + 1, term.letters + w->length, w[1].length);
	for (term.letters[w->length] = 0; term.letters[w->length] < ALPHABET; term.letters[w->length]++)
		open_cursors(index, &term, term.letters, term.length + 1);
}

/*
 * Open cursors for the results of each edit at a term's first positions.  If least_letter is not 0,
 * only insertions of the letters from that on, and replacements by them, are tried.
 */
static void
seek_edited(RaNameIndex *index, const Term *term, int positions, int least_letter)
{
	uint8_t		made[RA_LONGEST_WORD + 1];
	int			n = term->length;

	for (int at = 0; at < positions; at++)
	{
		memcpy(made, term->letters, at);
		for (int skipped = 0; skipped <= (at < n); skipped++)
		{
			memcpy(made + at + 1, term->letters + at + skipped, n - at - skipped);
			for (made[at] = (uint8_t) least_letter; made[at] < ALPHABET; made[at]++)
				if (skipped == 0 || made[at] != term->letters[at])
					open_cursors(index, term, made, n + 1 - skipped);
		}
		if (least_letter > 0 || at == n)
			continue;
		memcpy(made + at, term->letters + at + 1, n - at - 1);
		open_cursors(index, term, made, n - 1);
		if (at + 1 == n)
			continue;
		memcpy(made, term->letters, n);
		made[at] = term->letters[at + 1];
		made[at + 1] = term->letters[at];
		open_cursors(index, term, made, n);
	}
}

/* Clear the n lowest bits that are set, for n up to RA_MOST_EDITS */
static inline uint32_t
clear_bits(uint32_t bitmap, int n)
{
	bitmap &= bitmap - (n > 0);
	return bitmap & (bitmap - (n > 1));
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
	static const uint32_t bits[BLOCK] = {1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096,
	8192, 16384, 32768};
	const Shelf *shelf = &index->shelves[length][first];
	uint32_t	bitmap = letter_bitmap(term->letters, term->length);
	int			may_lose = edits - (length > term->length ? length - term->length : 0);
	int			may_gain = edits - (length < term->length ? term->length - length : 0);
	uint64_t	places[ALPHABET] = {0};

	for (int i = 0; i < term->length; i++)
		places[term->letters[i]] |= UINT64_C(1) << i;
	for (size_t start = 0; start < shelf->n; start += BLOCK)
	{
		const uint32_t *bitmaps = shelf->bitmaps + start;
		uint32_t	possible = 0;

		for (int i = 0; i < BLOCK; i++)
			possible |= bits[i] & -(uint32_t) ((clear_bits(bitmap & ~bitmaps[i], may_lose) |
												clear_bits(bitmaps[i] & ~bitmap, may_gain)) == 0);
		for (; possible != 0 && start + ra_first_word(possible) < shelf->n; possible &= possible - 1)
		{
			const uint8_t *letters = shelf->terms + (start + ra_first_word(possible)) * length;
			int			needed = count_edits(places, term->length, letters, length);

			if (needed > 0 && needed <= edits)
				open_cursors(index, term, letters, length);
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

		for (size_t i = 0; i < shelf->n; i++)
		{
			if ((bitmap & ~shelf->bitmaps[i]) == 0 &&
				memcmp(shelf->terms + i * length, term->letters, term->length) == 0)
				open_cursors(index, term, shelf->terms + i * length, length);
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

/* Open cursors on the postings of these letters, for the query's words in a term */
static void
open_cursors(RaNameIndex *index, const Term *term, const uint8_t *letters, int length)
{
	Search	   *search = &index->search;
	uint32_t	hash = hash_term(letters, length);
	const Section *section = &index->sections[hash >> STORED_BITS];
	uint32_t	stored = hash & ((1 << STORED_BITS) - 1);
	const uint32_t *bucket;
	const Posting *next;
	const Posting *end;

	if (section->n == 0)
		return;
	bucket = &section->buckets[stored >> section->shift];
	end = section->postings + bucket[1];
	next = find_posting(section->postings + bucket[0], end, stored);

	/* a pair of minor words counts for nothing, and those are the most frequent terms */
	while (next < end && stored_hash(*next) <= (term->minor ? stored : stored | MINOR_TERM))
	{
		const Posting *first = next;

		next = find_posting(first, end, stored_hash(*first) + 1);
		search->cursors = make_room(index, search->cursors, search->ncursors, &search->cursor_room,
									sizeof(Cursor));
		search->cursors[search->ncursors++] = (Cursor) {first, next, term->words, name_of(*first)};
	}
}

/* Merge the cursors, and append the candidates to the result */
static void
merge_cursors(RaNameIndex *index, const RaName *name, bool keep_all)
{
	Search	   *search = &index->search;
	Batch	   *batch = search->batch;

	for (size_t start = 0; search->ncursors > 0; start += BATCH)
	{
		size_t		nmet = 0;

		/* an error must not leave the batch half filled */
		search->found = make_room(index, search->found, search->nfound + BATCH, &search->found_room,
								  sizeof(uint32_t));
		for (size_t i = search->ncursors; i-- > 0;)
		{
			Cursor	   *cursor = &search->cursors[i];
			const Posting *p = cursor->next;

			if (cursor->name >= start + BATCH)
				continue;
			for (; p < cursor->end && name_of(*p) < start + BATCH; p++)
			{
				size_t		at = name_of(*p) - start;

				batch->met[nmet] = (uint16_t) at;
				nmet += batch->covering[at] == 0;
				batch->covering[at] |= cursor->words;
				batch->bits[at] |= (uint8_t) *p;
			}
			if (p == cursor->end)
				*cursor = search->cursors[--search->ncursors];
			else
				cursor->next = p, cursor->name = name_of(*p);
		}
		while (nmet-- > 0)
		{
			size_t		at = batch->met[nmet];

			if (keep_all ||
				may_match(name, &index->names[start + at], batch->covering[at], batch->bits[at]))
				search->found[search->nfound++] = (uint32_t) (start + at);
			batch->covering[at] = batch->bits[at] = 0;
		}
	}
}

/* Could a listed name score above RA_CONFLICT_FACTOR, given what is covered on both sides? */
static inline bool
may_match(const RaName *name, const Listed *listed, uint64_t covering, unsigned bits)
{
	uint64_t	own = ra_required_words(name) & ~covering;
	uint64_t	other = ~bits & COVERED;
	bool		initial_fits = false;

	/* each initial can still be paired with an uncovered word */
	for (uint64_t rest = name->maybe_initials; rest != 0; rest &= rest - 1)
	{
		if ((first_letters(name, rest & -rest) & listed->all) != 0)
			other &= other - 1, initial_fits = true;
	}
	if (other == 0 || name->method == RA_NAME_IN_TEXT)
		return other == 0;
	if (own != 0 && (bits & HAS_INITIALS) != 0 &&
		(first_letters(name, own) & ~listed->initials) == 0)
		return true;

	/* one word is too little, unless so many minor words are paired that they make up for it */
	if ((covering & (covering - 1)) == 0)
		return own == 0 && ((bits & SUFFICES) != 0 || initial_fits || name->fills_field ||
							1 + RA_MINOR_WEIGHT * (ra_count_words(name->minor) + 1) > RA_LEAST_PAIRED);

	/* the last word of each name can be paired too */
	return own == 0 ||
		((other & (other - 1)) == 0 && ra_count_words(ra_ordinary_words(name) & ~covering) <= 1 &&
		 ra_precede_last(name, covering));
}

static int
compare_numbers(const void *a, const void *b)
{
	return (*(const uint32_t *) a > *(const uint32_t *) b) -
		(*(const uint32_t *) a < *(const uint32_t *) b);
}

/* Keep each name of a result that is not empty once */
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
