/*
 * window_tally.h
 *	  Tallies: how often each value occurs in a range of a window; for window*.c only.
 *
 * window_tally.c maintains the hash tables and explains the design.  window_mode.c and
 * window_same.c read them.  A "place" is an entry of such a table, whereas a "slot" holds an event
 * of the window.
 */
#ifndef RA_CORE_WINDOW_TALLY_H
#define RA_CORE_WINDOW_TALLY_H

#include "core/window/window_slots.h"

#define TALLY_FROM	256			/* minimum capacity of a window with tallies */
#define TALLY_RARE	16			/* hashes with fewer occurrences are not tallied */
#define TALLY_DIFFERENCE 2048	/* places for the difference between a reader's range and the
								 * tally's */
#define TALLY_LEAF	16			/* places per leaf of the tree */
#define MIXED		UINT8_MAX	/* Key.display if equal values are displayed differently */

/* Header of the tally of slots [from, to).  The columns of a Table follow it. */
typedef struct Tally
{
	uint32_t	from;
	uint32_t	to;
	uint32_t	size;			/* number of places, a multiple of TALLY_LEAF; 0 if invalid */
	uint32_t	different;		/* distinct values; if invalid, the number to expect */
} Tally;

/* A finite value in comparable form */
typedef struct Key
{
	int64_t		number;			/* sorts like INT and FLOAT values; BYTES: offset in the byte
								 * area */
	const uint8_t *bytes;		/* BYTES, else NULL */
	uint32_t	len;
	uint8_t		display;		/* a decimal's dscale, or 1 for a double that is -0 */
} Key;

/* The columns that hold a measure's values */
typedef struct Keys
{
	RaMeasureKind kind;
	States		states;
	Sums		sums;			/* for INT: prefix sums, whose differences are the values */
	const uint8_t *dscales;		/* for INT: display scales; NULL if all are the same */
	Hashes		hashes;			/* for HASH: the values */
	const void *column;			/* for other kinds: the values */
	const uint8_t *area;		/* for BYTES: the byte area; else NULL */
} Keys;

/* A hash table with linear probing, stored as columns with one entry per place */
typedef struct Table
{
	uint32_t	size;			/* number of places */
	const uint8_t *area;		/* as in Keys */
	int64_t    *wide;			/* Key.number of each place, if that needs 64 bits; else NULL */
	int32_t    *narrow;			/* the same in 32 bits, if "wide" is NULL */
	uint32_t   *counts;			/* 0: the place is empty */
	uint8_t    *displays;		/* Key.display or MIXED; NULL: all are displayed alike */
	uint32_t   *tree;			/* see window_tally.c; or NULL */
} Table;

/* Return the size in bytes of all tallies of a measure whose group has these flags */
extern uint64_t ra_tallies_size(const RaMeasureSpec *measure, uint32_t flags, uint32_t capacity);

extern Keys ra_tally_keys(const Window *w, const RaWindowSpec *spec, int m);

/* Fetch the value in slot p.  False if it does not count, or is a NaN or infinite decimal. */
extern bool ra_tally_key(const Keys *keys, uint32_t p, Key *key);

/* Return the key's place, or the empty place where it would be inserted */
extern uint32_t ra_table_find(const Table *table, const Key *key);

/* Return a measure's nth tally and its table if that speeds up counting slots [p, q), else NULL */
extern const Tally *ra_tally_near(const Window *w, const RaWindowSpec *spec, int m, int nth,
								  uint32_t p, uint32_t q, Table *table);

/* Move the nth tally to slots [p, q), if the window has tallies and the range is large enough */
extern void ra_tally_note(Window *w, const RaWindowSpec *spec, int m, int nth, uint32_t p,
						  uint32_t q);

/* Add an untallied hash that occurs n times in the range just noted, if it is frequent enough */
extern void ra_tally_admit(Window *w, const RaWindowSpec *spec, int m, int nth, uint64_t hash,
						   uint32_t n);

/* Keep the tallies correct when a window changes; see the comments in window_tally.c */
extern void ra_tallies_clear(Window *w, const RaWindowSpec *spec);
extern void ra_tallies_insert(Window *w, const RaWindowSpec *spec, uint32_t p);
extern void ra_tallies_delete(Window *w, const RaWindowSpec *spec, uint32_t p);
extern void ra_tallies_keep(Window *w, const RaWindowSpec *spec, uint32_t p, uint32_t q);
extern void ra_tallies_move(Window *to, const Window *from, const RaWindowSpec *spec,
							uint32_t start);

/*
 * Count the slots that are in the tally's range or in [p, q), but not in both.  Returns UINT32_MAX
 * if the tally is invalid or the ranges do not overlap.
 */
static inline uint32_t
tally_distance(const Tally *tally, uint32_t p, uint32_t q)
{
	if (tally->size == 0 || tally->to <= p || tally->from >= q)
		return UINT32_MAX;
	return (tally->from < p ? p - tally->from : tally->from - p) +
		(tally->to < q ? q - tally->to : tally->to - q);
}

static inline Key
key_of_double(double f)
{
	return (Key) {double_key(f), NULL, 0, f == 0.0 && signbit(f)};
}

/* Make a key from a number stored in a table or a column; "area" is as in Keys */
static inline Key
key_of_number(const uint8_t *area, int64_t number)
{
	Key			key = {number, NULL, 0, 0};

	if (area)
	{
		key.bytes = area + number;
		key.len = read_length(&key.bytes);
	}
	return key;
}

static inline int64_t
table_number(const Table *table, uint32_t place)
{
	return table->wide ? table->wide[place] : table->narrow[place];
}

static inline Key
table_key(const Table *table, uint32_t place)
{
	Key			key = key_of_number(table->area, table_number(table, place));

	if (table->displays)
		key.display = table->displays[place];
	return key;
}

/* Store a key and its count at the place that ra_table_find() returned for it */
static inline void
table_put(const Table *table, uint32_t place, const Key *key, uint32_t count)
{
	bool		empty = table->counts[place] == 0;

	if (empty && table->wide)
		table->wide[place] = key->number;
	else if (empty)
		table->narrow[place] = (int32_t) key->number;
	if (table->displays)
		table->displays[place] =
			empty || table->displays[place] == key->display ? key->display : MIXED;
	table->counts[place] = count;
}

/* Return the number of leaves of the tree, which is also the node number of the first leaf */
static inline uint32_t
table_leaves(const Table *table)
{
	return table->size / TALLY_LEAF;
}

#endif							/* RA_CORE_WINDOW_TALLY_H */
