/*
 * state_file.h
 *	  Writes and reads our files in the data directory, with a format version and a checksum.
 *
 * These functions log their errors instead of throwing them, and need no transaction.
 */
#ifndef RA_STATE_FILE_H
#define RA_STATE_FILE_H

#include "postgres.h"

#include <sys/stat.h>

#include "lib/stringinfo.h"
#include "port/pg_crc32c.h"

#define RA_FILE_MAGIC "#risk_alert "
#define RA_DAMAGED_SUFFIX ".damaged"

typedef struct RaFileWriter
{
	const char *path;			/* the file's final name */
	char		temporary[MAXPGPATH];	/* the file's name while it is being written */
	FILE	   *file;			/* the open temporary file; NULL after an error or the end of writing */
	struct stat stat;			/* the temporary file's status; renaming keeps its device and inode */
	pg_crc32c	crc;			/* checksum of the content written so far */
} RaFileWriter;

typedef enum RaFileResult
{
	RA_FILE_OK,
	RA_FILE_MISSING,
	RA_FILE_DAMAGED,			/* the file was renamed to NAME.damaged, and no new one has been written */
	RA_FILE_UNREADABLE			/* a system call has failed; a later attempt may succeed */
} RaFileResult;

/*
 * Write a file in parts.  ra_file_finish() replaces the old file atomically, and with "flush" also durably.  It
 * returns false if any step has failed, so the result of ra_file_create() may be ignored.
 */
extern bool ra_file_create(RaFileWriter *writer, const char *path, int mode);
extern void ra_file_append(RaFileWriter *writer, const char *data, size_t len);
extern void ra_file_printf(RaFileWriter *writer, const char *format,...) pg_attribute_printf(2, 3);
extern bool ra_file_finish(RaFileWriter *writer, bool flush);
extern void ra_file_abandon(RaFileWriter *writer);

/* Read a file into "content", which is initialized here and has MAXALIGNed data.  "st" may be NULL. */
extern RaFileResult ra_file_read(const char *path, StringInfo content, struct stat *st);

/* Verify a large file, and return it positioned at its content, or return NULL.  Close it with FreeFile(). */
extern FILE *ra_file_open(const char *path);

#endif							/* RA_STATE_FILE_H */
