/*
 * spool.c
 *	  A sequence of records that is written once and then read once, perhaps by another process.
 *
 * Records are collected in blocks, and each block goes to a temporary file after its length.  So
 * records are written and read in place, which a tuplestore does not allow.  A spool of one block
 * needs no file unless it is exported.
 */
#include "postgres.h"

#include <fcntl.h>

#include "storage/buffile.h"
#include "utils/memutils.h"
#include "utils/resowner.h"

#include "backtest/windows/spool.h"

struct RaSpool
{
	FileSet    *files;
	char		name[NAMEDATALEN];
	ResourceOwner owner;
	BufFile    *file;			/* NULL until a block has been written */
	char	   *block;
	Size		room;
	Size		used;
	Size		next;			/* offset of the next record to read */
};

static void make_room(RaSpool *spool, Size size);
static void write_block(RaSpool *spool);
static bool read_block(RaSpool *spool);


RaSpool *
ra_spool_create(FileSet *files, const char *name, int number, Size block_size)
{
	RaSpool    *spool = palloc(sizeof(RaSpool));

	*spool = (RaSpool) {.files = files, .owner = CurrentResourceOwner, .room = block_size};
	spool->block = palloc(block_size);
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
	record = spool->block + spool->used;
	spool->used += size;
	SET_VARSIZE(record, size);
	return record;
}

/* Enlarge the block if necessary.  That is an error if a varlena cannot be so large. */
static void
make_room(RaSpool *spool, Size size)
{
	if (size <= spool->room)
		return;
	spool->block = repalloc(spool->block, size);
	spool->room = size;
}

/* Write the block to the file, which is created if necessary, and empty the block */
static void
write_block(RaSpool *spool)
{
	if (spool->file == NULL)
	{
		MemoryContext caller = MemoryContextSwitchTo(GetMemoryChunkContext(spool));
		ResourceOwner owner = CurrentResourceOwner;

		CurrentResourceOwner = spool->owner;
		spool->file = BufFileCreateFileSet(spool->files, spool->name);
		CurrentResourceOwner = owner;
		MemoryContextSwitchTo(caller);
	}
	if (spool->used == 0)
		return;
	BufFileWrite(spool->file, &spool->used, sizeof(spool->used));
	BufFileWrite(spool->file, spool->block, spool->used);
	spool->used = 0;
}

void
ra_spool_rewind(RaSpool *spool)
{
	if (spool->file == NULL)
		return;
	write_block(spool);
	if (BufFileSeek(spool->file, 0, 0, SEEK_SET) != 0)
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("could not rewind a temporary file of a backtest")));
}

void
ra_spool_export(RaSpool *spool)
{
	write_block(spool);
	BufFileClose(spool->file);
	pfree(spool->block);
	pfree(spool);
}

RaSpool *
ra_spool_open(FileSet *files, const char *name, int number)
{
	RaSpool    *spool = ra_spool_create(files, name, number, RA_SPOOL_BLOCK);

	spool->file = BufFileOpenFileSet(files, spool->name, O_RDONLY, false);
	return spool;
}

void *
ra_spool_next(RaSpool *spool)
{
	char	   *record;

	if (spool->next == spool->used && !read_block(spool))
		return NULL;
	record = spool->block + spool->next;
	spool->next += VARSIZE(record);
	return record;
}

bool
ra_spool_block_ends(const RaSpool *spool)
{
	return spool->next == spool->used;
}

/* Read the next block.  Returns false at the end of the spool. */
static bool
read_block(RaSpool *spool)
{
	Size		size;
	Size		got = spool->file != NULL ? BufFileRead(spool->file, &size, sizeof(size)) : 0;

	if (got == 0)
		return false;
	if (got == sizeof(size))
		make_room(spool, size);
	if (got != sizeof(size) || BufFileRead(spool->file, spool->block, size) != size)
		ereport(ERROR,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("a temporary file of a backtest ends unexpectedly")));
	spool->used = size;
	spool->next = 0;
	return true;
}

void
ra_spool_end(RaSpool *spool)
{
	if (spool->file != NULL)
	{
		BufFileClose(spool->file);
		BufFileDeleteFileSet(spool->files, spool->name, false);
	}
	pfree(spool->block);
	pfree(spool);
}
