/*
 * block.c
 *	  Packs an array of fixed-size structs, column by column, into one record of a spool.
 *
 * Each 8-byte word of the struct is a column.  A block stores the first struct in full.  Each
 * column is XORed with the first struct's word, and stored with a width of 0, 1, 2, 4 or 8 bytes.
 * A field that never changes thus takes no space, and one with small or similar values takes
 * little.
 *
 * After the header come the first struct, a width for each column, and the columns, each aligned.
 */
#include "postgres.h"

#include "utils/memutils.h"

#include "backtest/spill/block.h"
#include "base/compat.h"

/* may_alias, because the structs are accessed as words although their fields have other types */
typedef uint64 Word __attribute__((may_alias));

/* Run a statement for each struct i, with "column" as an array of the type that has this width */
#define FOR_EACH(type, statement) \
	for (uint32 i = 0; i < n; i++) \
	{ \
		type	   *column = (type *) next;	/* NOLINT(bugprone-macro-parentheses) */ \
		statement; \
	}
#define BY_WIDTH(width, qualifier, statement) \
	do { \
		if ((width) == 1) \
			FOR_EACH(qualifier uint8, statement) \
		else if ((width) == 2) \
			FOR_EACH(qualifier uint16, statement) \
		else if ((width) == 4) \
			FOR_EACH(qualifier uint32, statement) \
		else if ((width) == 8) \
			FOR_EACH(qualifier Word, statement) \
	} while (0)

/* Return the smallest column width, in bytes, that can hold this value */
static inline uint8
width_of(uint64 bits)
{
	return bits == 0 ? 0 : bits <= PG_UINT8_MAX ? 1 : bits <= PG_UINT16_MAX ? 2 :
		bits <= PG_UINT32_MAX ? 4 : 8;
}

char *
ra_block_write(StringInfo out, RaBlock header, const void *array, const uint32 *picks, Size more)
{
	const Word *words = array;
	Size		nwords = header.size / sizeof(Word);
	uint32		n = header.n;
	const Word *first = words + picks[0] * nwords;
	uint64	   *restrict differing = palloc0(header.size);
	Size		size = sizeof(RaBlock) + header.size + MAXALIGN(nwords);
	RaBlock    *block;
	uint8	   *widths;
	char	   *next;

	for (uint32 i = 1; i < n; i++)
	{
		const Word *other = words + picks[i] * nwords;

		for (Size w = 0; w < nwords; w++)
			differing[w] |= other[w] ^ first[w];
	}
	for (Size w = 0; w < nwords; w++)
		size += MAXALIGN((Size) n * width_of(differing[w]));

	enlargeStringInfo(out, (int) Min(size + more, MaxAllocSize));
	block = (RaBlock *) out->data;
	*block = header;
	SET_VARSIZE(block, size + more);
	widths = (uint8 *) memcpy(block + 1, first, header.size) + header.size;
	next = (char *) widths + MAXALIGN(nwords);
	for (Size w = 0; w < nwords; w++)
	{
		uint64		base = first[w];

		widths[w] = width_of(differing[w]);
		BY_WIDTH(widths[w],, column[i] = words[picks[i] * nwords + w] ^ base);
		next += MAXALIGN((Size) n * widths[w]);
	}
	pfree(differing);
	return next;
}

const char *
ra_block_read(const RaBlock *block, void *array, Size size, const uint32 *places)
{
	Word	   *words = array;
	Size		nwords = size / sizeof(Word);
	uint32		n = block->n;
	const uint8 *widths = (const uint8 *) (block + 1) + block->size;
	const char *next = (const char *) widths + MAXALIGN(block->size / sizeof(Word));

	for (uint32 i = 0; i < n; i++)
		memcpy(words + (places != NULL ? places[i] : i) * nwords, block + 1, size);
	for (Size w = 0; w < block->size / sizeof(Word); w++)
	{
		if (w < nwords)
			BY_WIDTH(widths[w], const,
					 words[(places != NULL ? places[i] : i) * nwords + w] ^= column[i]);
		next += MAXALIGN((Size) n * widths[w]);
	}
	return next;
}
