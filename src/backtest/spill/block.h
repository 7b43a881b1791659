/*
 * block.h
 *	  Stores structs of one size, such as visits, by column in a record of a spool.
 */
#ifndef RA_BLOCK_H
#define RA_BLOCK_H

#include "postgres.h"

#include "lib/stringinfo.h"

/* The beginning of every record in the spools of a partition */
typedef struct RaRecordHead
{
	int32		vl_len_;		/* varlena header, which holds the record's size; see ra_spool_append() */
	int16		index;			/* in a block, the index of the entity */
	bool		is_block;
	uint64		row;			/* row number; in a block, that of the first row of its batch */
} RaRecordHead;

/* The header of a block.  A batch of rows has one for each entity and partition. */
typedef struct RaBlock
{
	RaRecordHead head;
	uint32		n;				/* number of structs in the block */
	uint32		size;			/* size of each struct, a multiple of 8 */
} RaBlock;

/*
 * Make "out" a block of the header's number of structs: those with the indexes "picks" in an array.
 * Returns room for "more" bytes, which the block keeps after its columns.
 */
extern char *ra_block_write(StringInfo out, RaBlock header, const void *array, const uint32 *picks,
							Size more);

/*
 * Copy the first "size" bytes of each struct into an array with elements of that size: to the
 * indexes in "places", or in order if that is NULL.  Returns the block's further bytes.
 */
extern const char *ra_block_read(const RaBlock *block, void *array, Size size,
								 const uint32 *places);

#endif							/* RA_BLOCK_H */
