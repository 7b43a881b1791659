/*
 * spill_file.c
 *	  Reads and writes the temporary files of data that does not fit in memory.
 *
 * BufFile does not serve: the callers have buffers of their own, and read at random offsets.
 */
#include "postgres.h"

#include "utils/wait_event.h"

#include "base/spill_file.h"

void
ra_spill_write(File *file, const void *data, int bytes, off_t offset, const char *hint)
{
	if (*file == 0)
		*file = OpenTemporaryFile(true);

	/* FileWrite() sets errno to ENOSPC after a short write */
	if (FileWrite(*file, unconstify(void *, data), bytes, offset,
				  WAIT_EVENT_BUFFILE_WRITE) != bytes)
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("could not write to file \"%s\": %m", FilePathName(*file)),
				 hint != NULL ? errhint("%s", hint) : 0));
}

void
ra_spill_read(File file, void *data, int bytes, off_t offset)
{
	errno = EIO;				/* in case the file is too short */
	if (FileRead(file, data, bytes, offset, WAIT_EVENT_BUFFILE_READ) != bytes)
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("could not read file \"%s\": %m", FilePathName(file))));
}
