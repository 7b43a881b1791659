/*
 * window_keys.h
 *	  Keys: values in a form that is the same in all windows; for src/core/window and bucket only.
 *
 * Each window stores decimals at its own scale, and byte strings at its own offsets.  Data that
 * covers many buckets needs one representation: a 64-bit number that sorts like the values, or a
 * hash for byte strings.  A decimal is encoded as an exponent and 17 digits, so a decimal with more
 * significant digits has no key.
 */
#ifndef RA_CORE_WINDOW_KEYS_H
#define RA_CORE_WINDOW_KEYS_H

#include "core/window/window_tally.h"

/* Compute the key of a value that counts.  Returns false for a decimal that cannot be encoded. */
extern bool ra_key_of(const RaMeasureSpec *measure, const RaValue *value, Key *key);

/* Convert a key back to a value */
extern RaValue ra_key_value(const RaMeasureSpec *measure, const Key *key);

/* An iterator over the keys of the values that count, in a range of a window's slots */
typedef struct KeyScan
{
	const Window *w;
	const RaWindowSpec *spec;
	int			m;				/* the measure */
	uint32_t	p;				/* the next slot */
	uint32_t	end;			/* the scan ends before this slot */
	uint32_t	step;			/* 1, or more to take a sample */
	bool		failed;			/* true if the scan stopped at a value that has no key */
	Keys		keys;
} KeyScan;

/* Begin a scan over events [lo, hi) */
extern KeyScan ra_keys_begin(const RaWindow *w, const RaWindowSpec *spec, int m, uint32_t lo,
							 uint32_t hi);
extern bool ra_keys_next(KeyScan *scan, Key *key);

static inline uint64_t
key_mix(uint64_t x)
{
	x = (x ^ (x >> 30)) * UINT64_C(0xBF58476D1CE4E5B9);
	x = (x ^ (x >> 27)) * UINT64_C(0x94D049BB133111EB);
	return x ^ (x >> 31);
}

static inline bool
is_same_key(const Key *a, const Key *b)
{
	return a->number == b->number && a->len == b->len &&
		(a->len == 0 || memcmp(a->bytes, b->bytes, a->len) == 0);
}

#endif							/* RA_CORE_WINDOW_KEYS_H */
