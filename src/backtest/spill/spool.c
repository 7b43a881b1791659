/*
 * spool.c
 *	  A sequence of records that is written once and then read once.
 *
 * Records are collected in blocks, and each block is written to a temporary file, preceded by its size.  So records are
 * written and read in place, which a tuplestore does not allow.  A spool of one block needs no file.
 */
#include "postgres.h"

#include "utils/resowner.h"

#include "backtest/spill/files.h"
#include "backtest/spill/spool.h"
#include "base/compat.h"
#include "base/spill_file.h"

struct RaSpool
{
	FileSet    *files;
	char		name[NAMEDATALEN];
	ResourceOwner owner;
	File		file;			/* the spool's file; 0 until a block has been written */
	off_t		position;
	char	   *block;			/* the current block, with room for a size before and after its records */
	Size		room;
	Size		used;			/* number of bytes that records use in "block" */
	Size		next;			/* offset of the next record to read */
};

static void make_room(RaSpool *spool, Size size);
static void write_block(RaSpool *spool);
static bool read_block(RaSpool *spool);

/* Return the address at an offset into the block's records */
static inline char *
block_at(const RaSpool *spool, Size offset)
{
	return spool->block + sizeof(uint64) + offset;
}

RaSpool *
ra_spool_create(FileSet *files, const char *name, int number, Size block_size)
{
	RaSpool    *spool = palloc(sizeof(RaSpool));

	*spool = (RaSpool) {.files = files, .owner = CurrentResourceOwner, .room = block_size};
	spool->block = palloc(block_size + 2 * sizeof(uint64));
	snprintf(spool->name, sizeof(spool->name), "%s%d", name, number);
	return spool;
}

void *
ra_spool_append(RaSpool *spool, Size size)
{
	char	   *record;

	size = MAXALIGN(size);
	if (spool->used + size > spool->room)
	{
		if (spool->used > 0)
			write_block(spool);
		make_room(spool, size);
	}
	record = block_at(spool, spool->used);
	spool->used += size;
	SET_VARSIZE(record, size);
	return record;
}

void
ra_spool_put(RaSpool *spool, const void *record)
{
	memcpy(VARDATA(ra_spool_append(spool, VARSIZE(record))), VARDATA(record),
		   VARSIZE(record) - VARHDRSZ);
}

/* Enlarge the block if necessary.  Raises an error if the size exceeds that of the largest varlena. */
static void
make_room(RaSpool *spool, Size size)
{
	if (size <= spool->room)
		return;
	spool->block = repalloc(spool->block, size + 2 * sizeof(uint64));
	spool->room = size;
}

/* Write the block to the file, which is created if necessary.  An empty block ends the file. */
static void
write_block(RaSpool *spool)
{
	int			size = (int) (sizeof(uint64) + spool->used);

	if (spool->file == 0)
	{
		ResourceOwner owner = CurrentResourceOwner;

		CurrentResourceOwner = spool->owner;
		spool->file = FileSetCreate(spool->files, spool->name);
		CurrentResourceOwner = owner;
	}
	*(uint64 *) spool->block = spool->used;
	ra_spill_write(&spool->file, spool->block, size, spool->position,
				   "A backtest needs temporary files. Choose a shorter period, or set "
				   "temp_tablespaces to a disk with more room.");
	ra_start_writeback(spool->file, spool->position, size);
	spool->position += size;
	spool->used = 0;
}

void
ra_spool_rewind(RaSpool *spool)
{
	if (spool->file == 0)
		return;
	if (spool->used > 0)
		write_block(spool);
	write_block(spool);
	spool->position = 0;
}

void *
ra_spool_next(RaSpool *spool)
{
	char	   *record;

	while (spool->next == spool->used)
	{
		if (!read_block(spool))
			return NULL;
	}
	record = block_at(spool, spool->next);
	spool->next += VARSIZE(record);
	return record;
}

bool
ra_spool_block_ends(const RaSpool *spool)
{
	return spool->next == spool->used;
}

/*
 * Read the next block's records, and the size of the block after it.  The first call reads only a
 * size.  Returns false at the end of the spool.
 */
static bool
read_block(RaSpool *spool)
{
	Size		records = spool->position > 0 ? *(uint64 *) block_at(spool, spool->used) : 0;
	int			size = (int) (records + sizeof(uint64));

	if (spool->file == 0 || (spool->position > 0 && records == 0))
		return false;
	make_room(spool, records);
	ra_spill_read(spool->file, block_at(spool, 0), size, spool->position);
	spool->position += size;
	spool->used = records;
	spool->next = 0;
	return true;
}

void
ra_spool_end(RaSpool *spool)
{
	if (spool->file != 0)
	{
		ra_free_disk_space(FilePathName(spool->file));
		FileClose(spool->file);
		(void) FileSetDelete(spool->files, spool->name, true);
	}
	pfree(spool->block);
	pfree(spool);
}
