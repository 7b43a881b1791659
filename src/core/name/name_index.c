/*
 * name_index.c
 *	  Builds and stores the index of a list of names.
 */
#include <string.h>

#include "core/name/name_index.h"

/* Where the arrays of a stored index are */
typedef struct Layout
{
	char	   *start;			/* start of the stored index; NULL if only its size is wanted */
	bool		copy;			/* true if the arrays have yet to be copied to "start" */
	size_t		size;
} Layout;

static void add_term(RaNameIndex *index, const Term *term);
static void finish_section(RaNameIndex *index, Section *section);
static void finish_shelf(RaNameIndex *index, Shelf *shelf, int length);
static void move_arrays(RaNameIndex *index, Layout *layout);
static void *move_array(Layout *layout, const void *array, size_t size);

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
	Listed		listed = {
		first_letters(name, ra_all_words(name)), first_letters(name, name->initials), 0,
		has_passages(name), name->fills_field
	};
	uint64_t	rest = ra_required_words(name);

	for (int i = 0; (COVERED >> i) != 0 && rest != 0; i++, rest &= rest - 1)
		listed.required |= (uint32_t) ra_first_word(first_letters(name, rest & -rest)) << 5 * i;
	index->names = ra_index_room(index, index->names, index->nnames, &index->name_room,
								 sizeof(Listed));
	index->names[index->nnames] = listed;
	ra_visit_terms(index, name, add_term);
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

void
ra_visit_terms(RaNameIndex *index, const RaName *name, Visit visit)
{
	RaLetter	made[RA_LONGEST_WORD];
	uint64_t	rotated[2] = {ra_all_words(name), ra_without_middle_names(name)};

	for (int i = 0; i < 2; i++)
		visit_term(index, visit, name, rotated[i], made, ra_rotated_key(name, rotated[i], made));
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
	unsigned	bits = (joined && !term->minor ? JOINED : 0) |
		(name->initials != 0 ? HAS_INITIALS : 0);

	for (unsigned bit = 1; (bit & COVERED) != 0; bit <<= 1, required &= required - 1)
		bits |= required == 0 || ra_has_word(term->words, ra_first_word(required)) ? bit : 0;
	section->postings = ra_index_room(index, section->postings, section->n, &section->room,
									  sizeof(Posting));
	section->postings[section->n++] = (Posting) hash << (64 - STORED_BITS) |
		(Posting) index->nnames << 8 | bits;
	if (joined)
		return;
	shelf->terms = ra_index_room(index, shelf->terms, shelf->n, &shelf->room, term->length);
	memcpy(shelf->terms + shelf->n++ * term->length, term->letters, term->length);
}

void *
ra_index_room(RaNameIndex *index, void *array, size_t n, size_t *room, size_t size)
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
