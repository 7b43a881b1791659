/*
 * block.h
 *	  Packs an array of fixed-size structs, column by column, into one record of a spool.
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
 * Write a block into "out".  It holds header.n structs from "array", whose indexes are given in
 * "picks".  Returns a pointer to "more" extra bytes at the end of the block, for the caller to
 * fill.
 */
extern char *ra_block_write(StringInfo out, RaBlock header, const void *array, const uint32 *picks,
							Size more);

/*
 * Unpack a block into "array", whose elements have "size" bytes.  If the structs are larger, only
 * their first "size" bytes are copied.  Struct i goes to index places[i], or to index i if "places"
 * is NULL.  Returns a pointer to the block's extra bytes.
 */
extern const char *ra_block_read(const RaBlock *block, void *array, Size size,
								 const uint32 *places);

#endif							/* RA_BLOCK_H */
