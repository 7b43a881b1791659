/*
 * files.h
 *	  Manages the temporary files of a backtest so that their I/O does not stall payments.
 */
#ifndef RA_FILES_H
#define RA_FILES_H

#include "postgres.h"

#include "storage/dsm.h"
#include "storage/fileset.h"

/*
 * The temporary files of a backtest.  They are deleted when the segment is detached, which also
 * happens on error.
 */
typedef struct RaBacktestFiles
{
	dsm_segment *segment;
	FileSet    *files;
} RaBacktestFiles;

/* Create an empty set of files. */
extern RaBacktestFiles ra_backtest_files(void);

/*
 * Start kernel writeback for a large file in small steps.  Call this after appending "size" bytes
 * at "position".
 */
extern void ra_start_writeback(File file, off_t position, int size);

/* Call this before deleting a file, to free its disk space in small steps.  It never fails. */
extern void ra_free_disk_space(const char *path);

#endif							/* RA_FILES_H */
