/*
 * row_index.h
 *	  An index in memory that finds the places of the rows that may match an event.
 */
#ifndef RA_REFERENCE_ROW_INDEX_H
#define RA_REFERENCE_ROW_INDEX_H

#include "postgres.h"

#include "utils/array.h"

#include "core/name/name.h"
#include "features/reference/reference.h"

typedef struct RaRowIndex RaRowIndex;

/* What an event is looked up by */
typedef struct RaSought
{
	bool		nothing;		/* true if an operand is NULL, so that no row matches */
	uint32		hash;
	uint64		value;
	double		threshold;		/* minimum score; this and "name" are set only if the match compares names */
	RaName		name;
} RaSought;

/* Evaluate the operands of the event in fs->row.  Returns false if the index cannot be used. */
extern bool ra_row_index_seek(RaFeatureSet *fs, RaReference *reference, RaSought *sought);

/*
 * Build an index in a new child of the current memory context.  Returns NULL if it does not fit in
 * risk_alert.reference_memory.  The caller has become the reference's owner.
 *
 * "base" is NULL, or an earlier index of names of the same files.  The result is then its
 * supplement, or NULL if so much has changed that a new main index is better.
 */
extern RaRowIndex *ra_row_index_build(RaFeatureSet *fs, RaReference *reference,
									  const RaRowIndex *base);

/* For a match without keys: does no range lie inside another, so that their ends are sorted too? */
extern bool ra_row_index_is_flat(const RaRowIndex *index);

/* Serialize an index into "to", unless that is NULL, and return the serialized size */
extern Size ra_row_index_store(const RaRowIndex *index, char *to);

/* Return an index, allocated in cxt, that searches a stored one without changing it */
extern RaRowIndex *ra_row_index_open(char *stored, MemoryContext cxt);

/* Append the places of the candidates to an array of type tid */
extern void ra_row_index_search(RaRowIndex *index, const RaSought *sought, ArrayBuildState *tids);

#endif							/* RA_REFERENCE_ROW_INDEX_H */
