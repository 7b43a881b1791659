/*
 * name.h
 *	  Comparing names of people and organisations, and searching a list of them.
 *
 * A name is written in lower-case Latin letters (name_script.c) and read into words (name_read.c),
 * which have roles (name_roles.c).  Two names are compared by pairing their words (name_pair.c),
 * from which the score follows (name_score.c).  Version 3 also asks how rare the paired words are
 * (name_evidence.c).  An index finds the names of a list that can reach a score (name_index.c,
 * name_search.c).  Sanctions checks first split off an address (name_address.c), and judge the words
 * of companies by a dictionary (name_company.c).  doc/exact/names.md describes the result for users.
 *
 * Users rely on the scores of a released version staying the same for ASCII names.  A change of
 * any, also by a new entry in the tables of name_phrases.c or name_spelling.c, needs a new version.
 * Each version is a stored format: rules name it, and users' indexes and columns hold its scores.
 */
#ifndef RA_NAME_H
#define RA_NAME_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* How names are read and compared.  The first four are the versions that users choose. */
typedef enum RaNameMethod
{
	RA_NAME_V1 = 1,
	RA_NAME_V2,
	RA_NAME_V3,					/* parsed like RA_NAME_V2, but scored differently; see RaName.needs_evidence */
	RA_NAME_V4,					/* RA_NAME_V3 of the whole, and of each name from ra_next_name() */
	RA_NAME_IN_TEXT				/* free text, in which a name of RA_NAME_V2 is sought */
} RaNameMethod;

/* Return the method for parsing the listed name, which is the second of the two that are compared */
static inline RaNameMethod
ra_listed_method(RaNameMethod method)
{
	return method == RA_NAME_IN_TEXT ? RA_NAME_V2 : method == RA_NAME_V4 ? RA_NAME_V3 : method;
}

/* Return the method for parsing the names of an index.  Version 3 serves all but version 1. */
static inline RaNameMethod
ra_indexed_method(RaNameMethod method)
{
	return method == RA_NAME_V1 ? RA_NAME_V1 : RA_NAME_V3;
}

/* Revision of the transliteration; a new revision changes no score of ASCII names */
#define RA_NAME_TRANSLITERATION 2

#define RA_NAME_MAX_CHARACTERS	500
#define RA_NAME_MAX_WORDS		64	/* a set of words fits in a uint64_t */
#define RA_NAME_MAX_LETTERS		2048	/* maximum length after transliteration */
#define RA_TEXT_MAX_CHARACTERS	2500	/* maximum length of free text */

/* A UTF-16 code unit.  It is ASCII, unless ICU cannot transliterate the script. */
typedef uint16_t RaLetter;

typedef struct RaWord
{
	uint16_t	start;			/* offset of the word in RaName.letters, and of its key in RaName.keys */
	uint16_t	length;
	uint16_t	key_length;
	bool		exact;			/* true for a number or a code, in which no edit is allowed */
	bool		ends_part;		/* true if a comma or the end of the name follows */
	uint32_t	bitmap;			/* bitmap of the letters that occur in the key */
} RaWord;

typedef struct RaName
{
	RaNameMethod method;		/* how the name was parsed; never RA_NAME_V3 or RA_NAME_V4 */
	bool		needs_evidence; /* true from version 3 on, which weighs how rare the words are */
	int			nwords;
	int			nletters;
	bool		syllables;		/* true if written in Chinese characters, so that each word is a syllable */
	uint64_t	minor;			/* set of the words that are titles, legal forms or particles */
	uint64_t	initials;		/* set of the other words that are initials: one letter, "Yu.", or cut after two */
	uint64_t	numbers;		/* set of the words whose "exact" is set */

	/* Set from version 2 on.  Each uint64_t is a set of words, with bit n for words[n]. */
	bool		open_end;		/* true if the name is so long that a field may have truncated its last word */
	bool		fills_field;	/* true if the name has about the length of a common message field */
	uint64_t	forms;			/* the minor words that are clearly legal forms */
	uint64_t	titles;			/* the minor words that are clearly titles, such as "MV" */
	uint64_t	generic;		/* words such as "trading" */
	uint64_t	common;			/* places, first names and everyday words */
	uint64_t	conjoined;		/* words before "and" or "or" */
	uint64_t	optional;		/* words that are often left out, such as a middle name */
	uint64_t	starts;			/* words, except the first, at which another party's name may start */
	uint64_t	ends;			/* words, except the last, at which a name may end */
	uint64_t	repeated;		/* words of free text that the next window has too */
	struct RaName *next;		/* the next window of free text or name of a field, or NULL */

	RaWord		words[RA_NAME_MAX_WORDS];
	RaLetter	letters[RA_NAME_MAX_LETTERS];	/* the words, without separators */
	RaLetter	keys[RA_NAME_MAX_LETTERS];	/* the words with variant spellings unified */
} RaName;

typedef enum RaNameFault
{
	RA_NAME_OK,
	RA_NAME_TOO_LONG,
	RA_NAME_TOO_MANY_WORDS,
	RA_NAME_ICU_FAILED
} RaNameFault;

#define RA_PHRASE_SLOTS 4096

/* State that the parser of names sets up on first use.  The caller must zero it initially. */
typedef struct RaNameReader
{
	void	   *transliterators[2];
	bool		has_phrases;
	struct
	{
		uint16_t	list;		/* index in ra_phrases plus 1; 0 if the slot is free */
		uint16_t	offset;
	}			phrases[RA_PHRASE_SLOTS];
} RaNameReader;

/*
 * Read UTF-8 text, in which invalid bytes separate words.  The first name in a script can take a
 * fifth of a second, since ICU then compiles its rules.
 */
extern RaNameFault ra_name_read(RaNameReader *reader, const char *text, size_t length,
								RaNameMethod method, RaName *name);

/*
 * Read the window of free text that begins at byte *start.  Sets *start to the beginning of the
 * next, which overlaps this one by half, or to "length".  The caller links the windows.
 */
extern RaNameFault ra_name_read_window(RaNameReader *reader, const char *text, size_t length,
									   size_t *start, RaName *window);
extern void ra_name_reader_close(RaNameReader *reader);

/* If set, this is called for each window of free text in a score or a search; it need not return */
extern void (*ra_name_check_interrupts) (void);

/* Write the version of the ICU library that is loaded */
extern void ra_name_icu_version(char version[32]);

typedef enum RaPairKind
{
	RA_PAIR_EQUAL,
	RA_PAIR_SIMILAR,			/* a variant spelling, or one or two edits */
	RA_PAIR_JOINED,				/* several words of one name are one word of the other */
	RA_PAIR_SHORTENED			/* a word, and its initial or a short form */
} RaPairKind;

/* Words of the two names that correspond to each other; words[] has a set of words for each name */
typedef struct RaWordPair
{
	RaPairKind	kind;
	uint64_t	words[2];
	double		edits;			/* number of edits; a variant spelling counts as a fraction */
} RaWordPair;

typedef struct RaNameMatch
{
	const RaName *names[2];		/* the compared names; for free text, the window with the best score */
	int			npairs;
	RaWordPair	pairs[RA_NAME_MAX_WORDS];
	uint64_t	unpaired[2];	/* for each name, the set of words that are in no pair */
	bool		by_rare_word;	/* true if one name is a single rare word, found among the other's words */
} RaNameMatch;

/*
 * Return a score from 0 to 1, with three decimals.  Either "a" is free text and "b" of version 2,
 * or both have one method, and then their order does not matter.
 */
extern double ra_name_score(const RaName *a, const RaName *b, RaNameMatch *match);

typedef enum RaPartyKind
{
	RA_PARTY_UNKNOWN,
	RA_PARTY_PERSON,
	RA_PARTY_ORGANISATION,
	RA_PARTY_CRAFT				/* a ship or an aircraft */
} RaPartyKind;

typedef enum RaNameGrade
{
	RA_GRADE_NONE,				/* the names share no word, or the kind of party rules a match out */
	RA_GRADE_POSSIBLE,
	RA_GRADE_CERTAIN			/* the whole listed name matches, and few others can have that name */
} RaNameGrade;

/* Judge whether a name of version 3 is that of a listed party */
extern RaNameGrade ra_name_grade(const RaName *name, const RaName *listed, RaPartyKind kind);

/* Like ra_name_grade(), but return RA_GRADE_NONE for a company or ship that shares only ordinary words */
extern RaNameGrade ra_company_grade(const RaName *name, const RaName *listed, RaPartyKind kind);

/* Grade the best-matching passage of free text.  A street or an everyday phrase gets RA_GRADE_NONE. */
extern RaNameGrade ra_text_grade(const RaName *text, const RaName *listed, RaPartyKind kind, bool is_address);

/* Return the set of words that can identify a company by themselves.  A person's name has none. */
extern uint64_t ra_rare_words(const RaName *name);

/* Find the byte range of an address that follows a name in a field.  If there is none, both results are "length". */
extern void ra_find_address(const char *text, size_t length, size_t *start, size_t *end);

/*
 * Return the length of the name that begins at byte *start of a field such as "A (ex-B)".  Sets
 * *start to the beginning of the next name, or to "length".  *after_ex is state between the calls
 * for one field, and begins as false.
 */
extern size_t ra_next_name(const char *text, size_t length, size_t *start, bool *after_ex);

/* Build version 3's table of common words now, instead of at its first use */
extern void ra_prepare_evidence(void);

/*
 * Could a name in UTF-8 be found in a list of Latin names?  It cannot if it is in another script,
 * too long, spelled out letter by letter, a placeholder such as "N/A", or has lost its letters.
 */
extern bool ra_name_is_comparable(const char *text, int32_t length);

/* Could all names in free text be found?  They cannot if it has a word in another script. */
extern bool ra_text_is_comparable(const char *text, int32_t length);

/*
 * Write UTF-8 text without case, accents, spaces, hyphens, dots and apostrophes.  Returns the
 * result's length, or -1 if ICU fails.  The result needs room for RA_FOLDED_ROOM(length) letters.
 */
#define RA_FOLDED_ROOM(length) (18 * (length) + 1)
extern int32_t ra_name_fold(const char *text, int32_t length, RaLetter *result);

/*
 * Like realloc(), but it must not return NULL; a size of 0 frees.  An index has no function that
 * frees it, so the caller must be able to free all blocks at once.
 */
typedef void *(*RaNameResize) (void *block, size_t size, void *arg);

typedef struct RaNameIndex RaNameIndex;

/* Build an index.  Names, all of one version, are numbered from 0 as they are added. */
extern RaNameIndex *ra_name_index_create(RaNameResize resize, void *arg);
extern void ra_name_index_add(RaNameIndex *index, const RaName *name);
extern void ra_name_index_finish(RaNameIndex *index);

/*
 * Serialize a finished index into "to", unless that is NULL, and return the serialized size.
 * The copy can be at any address that is a multiple of 8.  Any number of processes can open and
 * search it, since they only read it.
 */
extern size_t ra_name_index_store(const RaNameIndex *index, char *to);
extern RaNameIndex *ra_name_index_open(char *stored, RaNameResize resize, void *arg);

/*
 * Find candidates, among which is every name whose score is above 0 and at least "threshold".
 * Returns their count.  *found is valid until the next search, and is in no particular order.
 */
extern uint32_t ra_name_index_search(RaNameIndex *index, const RaName *name, double threshold,
									 const uint32_t **found);

#endif							/* RA_NAME_H */
