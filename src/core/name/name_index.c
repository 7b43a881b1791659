/*
 * name_index.c
 *	  Finds the names of a list that can reach a score.
 *
 * A term is a word, its key, its first few letters, or the key of several words written as one.
 * The index has a posting for each term of each name, found by the term's hash.  It also has a
 * vocabulary of the distinct words and keys.  A search has two phases:
 *
 * 1. Find the terms that each word of the query could be paired with.  For edits, that is a scan of
 *	  the vocabulary, in which a bitmap of the letters rules out nearly all entries at once.  The
 *	  postings of these terms tell, for each listed name, which words on both sides are covered.
 * 2. Drop the names for which uncovered words prove a conflict, if the threshold excludes those.
 *
 * Both phases may keep too much, also through hash collisions, but never lose a name: name_words.h
 * has the properties of the score that they rely on.  The caller scores the candidates.
 */
#include <stdlib.h>
#include <string.h>

#include "core/name/name_words.h"

/* Entries of the vocabulary whose bitmaps are tested together, in a loop that can be vectorized */
#define BLOCK 16

#define ALPHABET 26

/* Size of the hash table of hits when a search begins; growing it costs more than clearing it */
#define USUAL_SLOTS 16384

typedef struct Posting
{
	uint32_t	hash;
	uint32_t	name;
	uint8_t		first;			/* the term is made of "count" words from here on ... */
	uint8_t		count;
	uint8_t		last;			/* ... and of this word */
} Posting;

/* The part of the vocabulary that has one length and one first letter, modulo ALPHABET */
typedef struct Shelf
{
	size_t		n;
	size_t		room;
	RaLetter   *terms;			/* one after the other */
	uint32_t   *bitmaps;		/* of each term's letters; padded to a multiple of BLOCK */
} Shelf;

typedef struct Listed
{
	uint64_t	ordinary;		/* its ordinary words, without numbers */
	int			ninitials;
	bool		has_last;		/* it has more than RA_WORDS_BEFORE_LAST ordinary words */
} Listed;

/* A name that the current search has met */
typedef struct Hit
{
	uint32_t	name;
	uint64_t	covered;		/* its words that the query could pair */
	uint64_t	covering;		/* ... and those words of the query */
} Hit;

struct RaNameIndex
{
	RaNameResize resize;
	void	   *arg;

	size_t		nnames;
	size_t		name_room;
	Listed	   *names;

	size_t		npostings;
	size_t		posting_room;
	Posting    *postings;		/* once the index is finished, in the order of their buckets */
	size_t		nbuckets;		/* a power of 2 */
	size_t	   *buckets;		/* the first posting of each bucket, and then npostings */

	Shelf		shelves[RA_LONGEST_WORD + 1][ALPHABET];

	/* the current search; its memory does not depend on the length of the list */
	uint32_t	nhits;
	Hit		   *hits;
	size_t		nslots;			/* a power of 2, and at least twice nhits */
	uint32_t   *slots;			/* hash table of the hits, numbered from 1; then the result */
};

/* Where the arrays of a stored index are */
typedef struct Layout
{
	char	   *start;			/* NULL if only the size is wanted */
	bool		copy;			/* the arrays are yet to be copied there */
	size_t		size;
} Layout;

typedef enum Term
{
	EXACT,						/* paired only with an equal term */
	EDITABLE,					/* ... or with one that is a few edits away */
	START						/* the start of a word, paired with a word that equals it */
} Term;

/* Changes the hash of a START, so that two words with the same start do not find each other */
#define START_SALT 0x9E3779B9U

/* A word or key of the query */
typedef struct Sought
{
	const RaLetter *term;
	int			length;
	uint32_t	bitmap;
	uint64_t	words;
} Sought;

/* Receives a term, and a posting that has only its words */
typedef void (*Visit) (RaNameIndex *index, const RaLetter *term, int length, Posting words,
					   Term kind);

static void visit_terms(RaNameIndex *index, const RaName *name, Visit visit);
static void add_term(RaNameIndex *index, const RaLetter *term, int length, Posting words,
					 Term kind);
static void *make_room(RaNameIndex *index, void *array, size_t n, size_t *room, size_t size);
static void sort_postings(RaNameIndex *index);
static void finish_shelf(RaNameIndex *index, Shelf *shelf, int length);
static void move_arrays(RaNameIndex *index, Layout *layout);
static void *move_array(Layout *layout, const void *array, size_t size);
static void search_term(RaNameIndex *index, const RaLetter *term, int length, Posting words,
						Term kind);
static void search_shelf(RaNameIndex *index, const Shelf *shelf, int length, const Sought *sought,
						 int edits);
static void cover(RaNameIndex *index, uint32_t hash, uint64_t words);
static uint32_t *find_slot(const RaNameIndex *index, uint32_t name);
static void set_slots(RaNameIndex *index, size_t nslots);

static inline uint64_t
words_of(const Posting *posting)
{
	return ra_word_set(posting->first, posting->count) | ra_word_set(posting->last, 1);
}

/* FNV-1a, with the high bits folded into those that choose the bucket */
static inline uint32_t
hash_term(const RaLetter *term, int length)
{
	uint32_t	hash = 2166136261U;

	for (int i = 0; i < length; i++)
		hash = (hash ^ term[i]) * 16777619U;
	return hash ^ (hash >> 16);
}

/* One bit for each letter that occurs */
static inline uint32_t
letter_bitmap(const RaLetter *term, int length)
{
	uint32_t	bitmap = 0;

	for (int i = 0; i < length; i++)
		bitmap |= UINT32_C(1) << (term[i] % 32);
	return bitmap;
}


RaNameIndex *
ra_name_index_create(RaNameResize resize, void *arg)
{
	RaNameIndex *index = resize(NULL, sizeof(RaNameIndex), arg);

	*index = (RaNameIndex) {.resize = resize, .arg = arg};
	return index;
}

void
ra_name_index_add(RaNameIndex *index, const RaName *name)
{
	index->names = make_room(index, index->names, index->nnames, &index->name_room, sizeof(Listed));
	index->names[index->nnames] = (Listed) {
		.ordinary = ra_ordinary_words(name) & ~name->numbers,
		.ninitials = ra_count_words(name->initials),
		.has_last = ra_count_words(ra_ordinary_words(name)) > RA_WORDS_BEFORE_LAST
	};
	visit_terms(index, name, add_term);
	index->nnames++;
}

void
ra_name_index_finish(RaNameIndex *index)
{
	sort_postings(index);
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
	index->hits = NULL;
	index->slots = NULL;
	return index;
}

uint32_t
ra_name_index_search(RaNameIndex *index, const RaName *name, double threshold,
					 const uint32_t **found)
{
	uint64_t	ordinary = ra_ordinary_words(name) & ~name->numbers;
	int			ninitials = ra_count_words(name->initials);
	bool		has_last = ra_count_words(ra_ordinary_words(name)) > RA_WORDS_BEFORE_LAST;
	uint32_t	kept = 0;

	index->nhits = 0;
	set_slots(index, USUAL_SLOTS);
	visit_terms(index, name, search_term);
	for (const Hit *hit = index->hits; hit < index->hits + index->nhits; hit++)
	{
		const Listed *listed = &index->names[hit->name];
		int			own = ra_count_words(ordinary & ~hit->covering);
		int			other = ra_count_words(listed->ordinary & ~hit->covered);

		/* each initial can still be paired with an uncovered word, and so can a last word */
		if (threshold <= RA_CONFLICT_FACTOR || own <= listed->ninitials || other <= ninitials ||
			(own == 1 && other == 1 && has_last && listed->has_last))
			index->slots[kept++] = hit->name;
	}
	*found = index->slots;
	return kept;
}

/* Call a function for each term of a name */
static void
visit_terms(RaNameIndex *index, const RaName *name, Visit visit)
{
	RaLetter	term[RA_LONGEST_WORD];
	int			nrotated = ra_rotated_key(name, term);

	if (nrotated > 0)
		visit(index, term, nrotated, (Posting) {.count = (uint8_t) name->nwords}, EXACT);
	for (int first = 0; first < name->nwords; first++)
	{
		const RaWord *word = &name->words[first];
		const RaLetter *letters = name->letters + word->start;
		const RaLetter *key = name->keys + word->start;
		Posting		single = {.first = (uint8_t) first, .count = 1, .last = (uint8_t) first};
		Posting		several = single;
		int			nfull = ra_spell_out(name, first, term);

		if (nfull > 0)
			visit(index, term, nfull, single, EDITABLE);
		visit(index, letters, word->length, single, word->exact ? EXACT : EDITABLE);
		if (word->key_length != word->length ||
			memcmp(letters, key, word->length * sizeof(RaLetter)) != 0)
			visit(index, key, word->key_length, single, word->exact ? EXACT : EDITABLE);
		for (int length = RA_SHORT_FORM_MIN; length <= RA_SHORT_FORM_MAX && length < word->length;
			 length++)
			visit(index, letters, length, single, START);
		for (several.count = 2;
			 several.count <= RA_MOST_JOINED && first + several.count <= name->nwords;
			 several.count++)
		{
			int			length = ra_joined_key(name, first, several.count, term);

			if (length > 0)
				visit(index, term, length, several, EXACT);
		}
		for (several = single, several.last = 0; several.last < name->nwords; several.last++)
		{
			int			length = ra_reordered_key(name, first, several.last, term);

			if (length > 0)
				visit(index, term, length, several, EXACT);
		}
	}
}


/*
 * Building
 */

/* Add a term of the name that is being added */
static void
add_term(RaNameIndex *index, const RaLetter *term, int length, Posting words, Term kind)
{
	Shelf	   *shelf;

	index->postings = make_room(index, index->postings, index->npostings, &index->posting_room,
								sizeof(Posting));
	words.hash = hash_term(term, length) ^ (kind == START ? START_SALT : 0);
	words.name = (uint32_t) index->nnames;
	index->postings[index->npostings++] = words;
	if (kind != EDITABLE || length > RA_LONGEST_WORD)
		return;
	shelf = &index->shelves[length][*term % ALPHABET];
	shelf->terms = make_room(index, shelf->terms, shelf->n, &shelf->room,
							 length * sizeof(RaLetter));
	memcpy(shelf->terms + shelf->n++ * length, term, length * sizeof(RaLetter));
}

/* Return an array of n elements with room for one more */
static void *
make_room(RaNameIndex *index, void *array, size_t n, size_t *room, size_t size)
{
	if (n < *room)
		return array;
	*room += *room / 4 + 16;
	return index->resize(array, *room * size, index->arg);
}

/* Return a zeroed array with a power of 2 that is above "least", and one element more */
static size_t *
make_table(RaNameIndex *index, size_t least, size_t *n)
{
	for (*n = 1; *n <= least; *n *= 2)
		;
	return memset(index->resize(NULL, (*n + 1) * sizeof(size_t), index->arg), 0,
				  (*n + 1) * sizeof(size_t));
}

/* Group the postings by bucket, with a counting sort */
static void
sort_postings(RaNameIndex *index)
{
	Posting    *sorted = index->resize(NULL, (index->npostings + 1) * sizeof(Posting), index->arg);
	size_t	   *buckets = make_table(index, index->npostings / 8, &index->nbuckets);
	size_t		mask = index->nbuckets - 1;

	for (size_t i = 0; i < index->npostings; i++)
		buckets[index->postings[i].hash & mask]++;
	for (size_t bucket = 1; bucket <= index->nbuckets; bucket++)
		buckets[bucket] += buckets[bucket - 1];
	for (size_t i = index->npostings; i-- > 0;)
		sorted[--buckets[index->postings[i].hash & mask]] = index->postings[i];
	if (index->postings != NULL)
		index->resize(index->postings, 0, index->arg);
	index->postings = sorted;
	index->buckets = buckets;
}

/* Remove duplicate terms, and compute the bitmaps */
static void
finish_shelf(RaNameIndex *index, Shelf *shelf, int length)
{
	size_t		size = length * sizeof(RaLetter);
	size_t		n = 0;
	size_t		nslots;
	size_t	   *slots;			/* hash table of the terms that are kept, numbered from 1 */

	if (shelf->n == 0)
		return;
	slots = make_table(index, shelf->n + shelf->n / 2, &nslots);
	for (size_t i = 0; i < shelf->n; i++)
	{
		const RaLetter *term = shelf->terms + i * length;
		size_t		slot = hash_term(term, length) & (nslots - 1);

		while (slots[slot] != 0 &&
			   memcmp(shelf->terms + (slots[slot] - 1) * length, term, size) != 0)
			slot = (slot + 1) & (nslots - 1);
		if (slots[slot] == 0)
		{
			memmove(shelf->terms + n * length, term, size);
			slots[slot] = ++n;
		}
	}
	index->resize(slots, 0, index->arg);
	shelf->n = n;
	shelf->terms = index->resize(shelf->terms, n * size, index->arg);
	shelf->bitmaps = index->resize(NULL, (n + BLOCK) * sizeof(uint32_t), index->arg);
	for (size_t i = 0; i < n + BLOCK; i++)
		shelf->bitmaps[i] = i < n ? letter_bitmap(shelf->terms + i * length, length) : 0;
}

/* Point the arrays of a finished index to their places in a layout */
static void
move_arrays(RaNameIndex *index, Layout *layout)
{
	index->names = move_array(layout, index->names, index->nnames * sizeof(Listed));
	index->postings = move_array(layout, index->postings, index->npostings * sizeof(Posting));
	index->buckets = move_array(layout, index->buckets, (index->nbuckets + 1) * sizeof(size_t));
	for (int length = 1; length <= RA_LONGEST_WORD; length++)
	{
		for (Shelf *s = index->shelves[length]; s < index->shelves[length] + ALPHABET; s++)
		{
			if (s->n == 0)
				continue;
			s->terms = move_array(layout, s->terms, s->n * length * sizeof(RaLetter));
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

/* Cover the listed words that a term of the query could be paired with */
static void
search_term(RaNameIndex *index, const RaLetter *term, int length, Posting words, Term kind)
{
	Sought		sought = {term, length, letter_bitmap(term, length), words_of(&words)};

	cover(index, hash_term(term, length), sought.words);
	if (kind != EDITABLE)
		return;
	if (length <= RA_SHORT_FORM_MAX)
		cover(index, hash_term(term, length) ^ START_SALT, sought.words);
	for (int other = length - RA_MOST_EDITS; other <= length + RA_MOST_EDITS; other++)
	{
		for (int letter = 0; letter < ALPHABET; letter++)
		{
			int			edits = ra_allowed_edits(length, other, letter == *term % ALPHABET);

			if (edits > 0 && edits >= abs(other - length))
				search_shelf(index, &index->shelves[other][letter], other, &sought, edits);
		}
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
 * Cover a shelf's terms that are at most "edits" away.  An edit removes at most one letter from a
 * term's bitmap and adds at most one.  The edits that make up for a difference in length remove
 * nothing from the shorter term.
 */
static void
search_shelf(RaNameIndex *index, const Shelf *shelf, int length, const Sought *sought, int edits)
{
	static const uint32_t bits[BLOCK] = {1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096,
	8192, 16384, 32768};
	uint32_t	bitmap = sought->bitmap;
	int			may_lose = edits - (length > sought->length ? length - sought->length : 0);
	int			may_gain = edits - (length < sought->length ? sought->length - length : 0);

	for (size_t start = 0; start < shelf->n; start += BLOCK)
	{
		const uint32_t *bitmaps = shelf->bitmaps + start;
		uint32_t	possible = 0;

		for (int i = 0; i < BLOCK; i++)
			possible |= bits[i] & -(uint32_t) ((clear_bits(bitmap & ~bitmaps[i], may_lose) |
												clear_bits(bitmaps[i] & ~bitmap, may_gain)) == 0);
		for (size_t i = start; possible != 0 && i < shelf->n; i++, possible >>= 1)
		{
			const RaLetter *term = shelf->terms + i * length;

			if ((possible & 1) != 0 &&
				ra_count_edits(sought->term, sought->length, term, length, edits) <= edits)
				cover(index, hash_term(term, length), sought->words);
		}
	}
}

/* Note for each name with a term of this hash that these words of the query cover the term */
static void
cover(RaNameIndex *index, uint32_t hash, uint64_t words)
{
	const size_t *bucket = &index->buckets[hash & (index->nbuckets - 1)];

	for (const Posting *p = index->postings + bucket[0]; p < index->postings + bucket[1]; p++)
	{
		uint32_t   *slot;

		if (p->hash != hash)
			continue;
		if (index->nhits == index->nslots / 2)
			set_slots(index, 4 * index->nslots);
		slot = find_slot(index, p->name);
		if (*slot == 0)
		{
			index->hits[index->nhits++] = (Hit) {.name = p->name};
			*slot = index->nhits;
		}
		index->hits[*slot - 1].covering |= words;
		index->hits[*slot - 1].covered |= words_of(p);
	}
}

/* Return the slot of a name's hit, or the empty one where it belongs */
static uint32_t *
find_slot(const RaNameIndex *index, uint32_t name)
{
	size_t		slot = (name * UINT64_C(0x9E3779B97F4A7C15)) >> 32 & (index->nslots - 1);

	while (index->slots[slot] != 0 && index->hits[index->slots[slot] - 1].name != name)
		slot = (slot + 1) & (index->nslots - 1);
	return &index->slots[slot];
}

/* Give the hash table of hits another size */
static void
set_slots(RaNameIndex *index, size_t nslots)
{
	index->hits = index->resize(index->hits, nslots / 2 * sizeof(Hit), index->arg);
	index->slots = index->resize(index->slots, nslots * sizeof(uint32_t), index->arg);
	index->nslots = nslots;
	memset(index->slots, 0, nslots * sizeof(uint32_t));
	for (uint32_t i = 0; i < index->nhits; i++)
		*find_slot(index, index->hits[i].name) = i + 1;
}
