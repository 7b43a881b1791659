/*
 * window_marks.h
 *	  Quantile samples: selected values with exact ranks; for src/core/window and bucket only.
 *
 * A sample ("mark" in identifiers) has a key (window_keys.h), the number of values equal to the
 * key, and the number of smaller values.  For the gap between two samples, only the number of
 * values is known.  Around a target key, the "aim", every value is sampled, so the gaps are empty.
 * Farther away the samples are sparse, which is enough for an estimate.  The counts and ranks stay
 * exact as values are added and removed.
 */
#ifndef RA_CORE_WINDOW_MARKS_H
#define RA_CORE_WINDOW_MARKS_H

#include "core/window/window_keys.h"

#define MARKS_LEAST		16		/* minimum and maximum capacity per bucket */
#define MARKS_MOST		128
#define MARKS_VALUES	((UINT32_C(1) << 28) - 1)	/* maximum number of values */

typedef struct Mark
{
	int64_t		key;
	__extension__ uint64_t below:28;
	__extension__ uint64_t count:28;
	__extension__ uint64_t display:8;	/* Key.display of the latest occurrence */
} Mark;

typedef struct Marks
{
	uint32_t	n;				/* number of samples */
	uint32_t	room;			/* capacity of "marks" */
	uint64_t	values;			/* number of values, whether sampled or not */
	Mark		marks[];		/* in ascending order */
} Marks;

/* An interval of keys, including both ends */
typedef struct Zone
{
	int64_t		low;
	int64_t		high;
} Zone;

#define ALL_KEYS ((Zone) {INT64_MIN, INT64_MAX})

static inline size_t
marks_size(uint32_t room)
{
	return sizeof(Marks) + room * sizeof(Mark);
}

/* Sample the remaining values of a scan.  All of them must have a key. */
extern void ra_marks_make(Marks *marks, uint32_t room, KeyScan scan, int64_t aim);

/* Merge in the samples of later events */
extern void ra_marks_join(Marks *marks, const Marks *later, int64_t aim);

/* Add or remove a value.  False if there are too many values, or if the value was not there. */
extern bool ra_marks_add(Marks *marks, const Key *key);
extern bool ra_marks_remove(Marks *marks, const Key *key);

/*
 * Narrow *zone to the interval around the key in which every value is sampled.  Returns false if
 * the key lies in a gap that contains values.
 */
extern bool ra_marks_zone(const Marks *marks, int64_t key, Zone *zone);

/* Return the sample for the value of this rank (from 0), or NULL if that value is not sampled */
extern const Mark *ra_marks_at(const Marks *marks, uint64_t rank);

/* Estimate the number of values that are less than or equal to the key */
extern double ra_marks_estimate(const Marks *marks, int64_t key);

/* State for sampling those values of a zone that are nearest to the aim */
typedef struct Gathering
{
	Marks	   *marks;			/* must have room for most + 1 samples */
	uint32_t	most;
	int64_t		aim;
	Zone		zone;			/* narrowed as needed to stay within "most" */
	uint64_t	below;			/* number of values below the zone */
	uint64_t	held;			/* number within it; set by ra_gather_end() */
} Gathering;

extern Gathering ra_gather_begin(Marks *marks, uint32_t room, uint32_t most, int64_t aim,
								 Zone zone);
extern void ra_gather_key(Gathering *g, const Key *key);
extern void ra_gather_marks(Gathering *g, const Marks *marks);	/* zone must be fully sampled */
extern void ra_gather_end(Gathering *g);

#endif							/* RA_CORE_WINDOW_MARKS_H */
