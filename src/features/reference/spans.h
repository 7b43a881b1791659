/*
 * spans.h
 *	  A sorted array of the keys and spans of a referenced table's rows.
 */
#ifndef RA_REFERENCE_SPANS_H
#define RA_REFERENCE_SPANS_H

#include "postgres.h"

#include "features/reference/shape.h"

/* Contains no pointer, so that it can be in shared memory */
typedef struct RaSpan
{
	uint32		hash;			/* hash of the row's keys */
	int32		wider;			/* index of the nearest earlier span of the same key that ends later, or -1 */
	uint64		low;
	uint64		high;
	uint64		row;			/* the caller's number for the row */
} RaSpan;

typedef struct RaSpans
{
	int			n;
	int			room;
	RaSpan	   *entries;
} RaSpans;

/* Add the candidate row, allocating in cxt.  Returns false if it can match no event. */
extern bool ra_spans_add(RaSpans *spans, RaShape *shape, ExprContext *econtext, uint64 row,
						 MemoryContext cxt);

/* Add an entry as it is */
extern void ra_spans_append(RaSpans *spans, RaSpan entry, MemoryContext cxt);

/* Prepare for searching */
extern void ra_spans_sort(RaSpans *spans);

/*
 * Return the next entry that has the hash and contains the value, or NULL.  "previous" is NULL for
 * the first one.  Entries come by descending "low", and then by ascending "row".
 */
extern const RaSpan *ra_spans_next(const RaSpans *spans, uint32 hash, uint64 value,
								   const RaSpan *previous);

#endif							/* RA_REFERENCE_SPANS_H */
