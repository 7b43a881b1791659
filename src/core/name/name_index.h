/*
 * name_index.h
 *	  The structure of the index of names, for name_index.c and name_search.c.
 *
 * A term is a word, its key, or the key of several words written as one.  The index has a posting
 * for each term of each name, ordered by the term's hash and then by name.  It also has a
 * vocabulary of the distinct words and keys.  Only five bits of each letter count.
 */
#ifndef RA_NAME_INDEX_H
#define RA_NAME_INDEX_H

#include "core/name/name_words.h"

#define ALPHABET 32

/* Entries of the vocabulary whose bitmaps are tested together, in a loop that can be vectorized */
#define BLOCK 16

/*
 * A term's hash has 32 bits.  The highest choose a section of the postings, the others are stored
 * in them, and the lowest is set if the term has only minor words.
 */
#define SECTIONS 256
#define STORED_BITS 24
#define MINOR_TERM 1

/* The stored bits of the hash, 32 bits with the name's number, and the 8 bits below */
typedef uint64_t Posting;

#define COVERED		0x3F		/* bit n is set if the term has the name's nth required word, or there is none */
#define JOINED		0x40		/* the term is made of several words, not all of them minor */
#define HAS_INITIALS 0x80

typedef struct Section
{
	size_t		n;
	size_t		room;
	Posting    *postings;		/* the postings; sorted once the index is finished */
	int			shift;			/* right shift that turns a stored hash into its bucket number */
	uint32_t   *buckets;		/* index of each bucket's first posting, followed by n */
} Section;

/* The part of the vocabulary that has one length and one first letter */
typedef struct Shelf
{
	size_t		n;
	size_t		room;
	uint8_t    *terms;			/* the terms' letters, one term after the other */
	uint32_t   *bitmaps;		/* for each term, a bitmap of its letters; padded to a multiple of BLOCK */
} Shelf;

/* The first letters of a name's words */
typedef struct Listed
{
	uint32_t	all;			/* bitmap of the first letters of all words */
	uint32_t	initials;		/* bitmap of the first letters of the words that are initials */
	unsigned	required:30;	/* first letters of the required words: five bits for each bit of COVERED */
	unsigned	has_passages:1;
	unsigned	fills_field:1;
} Listed;

/* The memory of searches, which is private to a process */
typedef struct Search
{
	struct Batch *batch;
	size_t		ncursors;
	size_t		cursor_room;
	struct Cursor *cursors;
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

typedef struct Term
{
	const RaName *name;
	uint64_t	words;			/* set of the name's words that the term is made of */
	bool		minor;			/* true if all words of the term are minor */
	int			length;			/* number of letters; a longer term is cut to RA_LONGEST_WORD */
	uint8_t		letters[RA_LONGEST_WORD + 1];
} Term;

typedef void (*Visit) (RaNameIndex *index, const Term *term);

/* Call a function for each term of a name */
extern void ra_visit_terms(RaNameIndex *index, const RaName *name, Visit visit);

/* Enlarge an array if necessary, so that index n is valid.  Returns the array, and updates its capacity *room. */
extern void *ra_index_room(RaNameIndex *index, void *array, size_t n, size_t *room, size_t size);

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

/* Like letter_bitmap(), for the first letters of a set of words */
static inline uint32_t
first_letters(const RaName *name, uint64_t words)
{
	uint32_t	bitmap = 0;

	for (; words != 0; words &= words - 1)
		bitmap |= UINT32_C(1) <<
			ra_initial(name->letters[name->words[ra_first_word(words)].start]) % ALPHABET;
	return bitmap;
}

static inline bool
has_passages(const RaName *name)
{
	return (name->starts | name->ends) != 0 || name->method == RA_NAME_IN_TEXT ||
		(name->needs_evidence && ra_count_words(ra_ordinary_words(name)) > 1);
}

static inline Term
make_term(const RaName *name, uint64_t words, const RaLetter *letters, int length)
{
	Term		term = {name, words, (words & ~name->minor) == 0, 0, {0}};

	for (; term.length < length && term.length < RA_LONGEST_WORD; term.length++)
		term.letters[term.length] = letters[term.length] % ALPHABET;
	return term;
}

#endif							/* RA_NAME_INDEX_H */
