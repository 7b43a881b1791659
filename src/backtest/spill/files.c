/*
 * files.c
 *	  Manages the temporary files of a backtest so that their I/O does not stall payments.
 *
 * The files take gigabytes.  Left alone, the kernel writes them out in bursts, and a file system
 * that is mounted with "discard" trims a deleted file in one request.  Either makes the reads and
 * commits of payments wait for longer than a screen's timeout.  So on Linux, both are done in
 * small pieces.  Errors are ignored, since they only affect timing.
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "common/file_utils.h"
#include "miscadmin.h"
#include "storage/fd.h"
#include "storage/sharedfileset.h"

#include "backtest/spill/files.h"

/* Writeback is not forced for the first bytes of a file, so that a small file need never reach the disk */
#define SMALL_FILE_BYTES ((off_t) 2 * 1024 * 1024)

#define WRITE_STEP_BYTES ((off_t) 256 * 1024)
#define FREE_STEP_BYTES ((off_t) 4 * 1024 * 1024)

static void free_remaining_files(dsm_segment *segment, Datum arg);


RaBacktestFiles
ra_backtest_files(void)
{
	dsm_segment *segment = dsm_create(sizeof(SharedFileSet), 0);
	SharedFileSet *shared = dsm_segment_address(segment);

	/* Callbacks run in reverse order, so ours precedes the one that deletes the files */
	SharedFileSetInit(shared, segment);
	on_dsm_detach(segment, free_remaining_files, PointerGetDatum(&shared->fs));
	return (RaBacktestFiles) {segment, &shared->fs};
}

/* Free the disk space of the files that a cancelled or failed backtest leaves */
static void
free_remaining_files(dsm_segment *segment, Datum arg)
{
	const FileSet *files = (FileSet *) DatumGetPointer(arg);

	for (int i = 0; i < files->ntablespaces; i++)
	{
		char		path[MAXPGPATH];
		Size		length;
		DIR		   *directory;

		/* as in FileSetPath(), which is not exported */
		TempTablespacePath(path, files->tablespaces[i]);
		length = strlen(path);
		length += snprintf(path + length, sizeof(path) - length, "/%s%lu.%u.fileset/",
						   PG_TEMP_FILE_PREFIX, (unsigned long) files->creator_pid, files->number);
		directory = AllocateDir(path);
		if (directory == NULL)
			continue;
		for (const struct dirent *entry; (entry = ReadDirExtended(directory, path, LOG)) != NULL;)
		{
			strlcpy(path + length, entry->d_name, sizeof(path) - length);
			if (entry->d_name[0] != '.')
				ra_free_disk_space(path);
		}
		FreeDir(directory);
	}
}

/*
 * This calls sync_file_range() directly, because FileWriteback() would PANIC on a failure, which is
 * excessive for a temporary file.
 */
void
ra_start_writeback(File file, off_t position, int size)
{
#ifdef HAVE_SYNC_FILE_RANGE
	off_t		from = position / WRITE_STEP_BYTES * WRITE_STEP_BYTES;
	off_t		to = (position + size) / WRITE_STEP_BYTES * WRITE_STEP_BYTES;

	if (enableFsync && to > from && to > SMALL_FILE_BYTES)
		(void) sync_file_range(FileGetRawDesc(file), from, to - from, SYNC_FILE_RANGE_WRITE);
#endif
}

/*
 * This punches holes instead of truncating the file, so that log_temp_files and pg_stat_database
 * still report its full size when it is deleted.
 */
void
ra_free_disk_space(const char *path)
{
#ifdef FALLOC_FL_PUNCH_HOLE
	int			fd = enableFsync ? BasicOpenFile(path, O_WRONLY | PG_BINARY) : -1;
	off_t		length;

	if (fd < 0)
		return;
	length = lseek(fd, 0, SEEK_END);
	for (off_t from = SMALL_FILE_BYTES; from < length; from += FREE_STEP_BYTES)
	{
		if (fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, from, FREE_STEP_BYTES) != 0)
			break;
	}
	close(fd);
#endif
}
