/*
 * state_file.c
 *	  Writes and reads our files in the data directory, with a format version and a checksum.
 *
 * A file's first line has the format version and the CRC-32C of the rest.  A reader does not parse
 * that line, but compares it with the one that it would write itself.
 *
 * A file that fails the check is renamed to NAME.damaged, where check_setup() finds it.  Until an
 * administrator removes that file, readers can tell a lost file from one that never existed.
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "storage/fd.h"

#include "base/state_file.h"

#define HEADER RA_FILE_MAGIC "1 %08x\n"
#define HEADER_LEN ((int) sizeof(RA_FILE_MAGIC "1 12345678\n") - 1)

static bool give_up(RaFileWriter *writer);
static RaFileResult verify_file(const char *path, FILE *file, StringInfo content);
static RaFileResult report_unreadable(const char *path);

bool
ra_file_create(RaFileWriter *writer, const char *path, int mode)
{
	int			fd;

	*writer = (RaFileWriter) {.path = path};
	INIT_CRC32C(writer->crc);
	snprintf(writer->temporary, MAXPGPATH, "%s.tmp", path);
	(void) unlink(writer->temporary);
	fd = BasicOpenFilePerm(writer->temporary, O_WRONLY | O_CREAT | O_EXCL | PG_BINARY, mode);
	if (fd >= 0 && (writer->file = fdopen(fd, PG_BINARY_W)) == NULL)
		(void) close(fd);
	if (writer->file == NULL || fstat(fd, &writer->stat) != 0 ||
		fseek(writer->file, HEADER_LEN, SEEK_SET) != 0)
		return give_up(writer);
	return true;
}

void
ra_file_append(RaFileWriter *writer, const char *data, size_t len)
{
	COMP_CRC32C(writer->crc, data, len);
	if (writer->file != NULL)
		(void) fwrite(data, 1, len, writer->file);
}

void
ra_file_printf(RaFileWriter *writer, const char *format,...)
{
	char		text[2048];
	va_list		args;

	va_start(args, format);
	(void) vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	Assert(strlen(text) < sizeof(text) - 1);
	ra_file_append(writer, text, strlen(text));
}

bool
ra_file_finish(RaFileWriter *writer, bool flush)
{
	FILE	   *file = writer->file;
	char		folder[MAXPGPATH];

	if (file == NULL)
		return false;
	FIN_CRC32C(writer->crc);
	if (fseek(file, 0, SEEK_SET) != 0 || fprintf(file, HEADER, writer->crc) < 0 || ferror(file))
		return give_up(writer);
	if (flush && (fflush(file) != 0 || pg_fsync(fileno(file)) != 0))
		return give_up(writer);
	writer->file = NULL;

	/* avoid durable_rename(): it reopens the renamed file, and fails if a reader has already removed that file */
	strlcpy(folder, writer->path, sizeof(folder));
	get_parent_directory(folder);
	if (fclose(file) != 0 || rename(writer->temporary, writer->path) != 0 ||
		(flush && fsync_fname_ext(folder[0] != '\0' ? folder : ".", true, false, LOG) != 0))
		return give_up(writer);
	return true;
}

void
ra_file_abandon(RaFileWriter *writer)
{
	if (writer->file != NULL)
		(void) fclose(writer->file);
	writer->file = NULL;
	(void) unlink(writer->temporary);
}

/* Log an error, remove the unfinished file, and return false.  Keeps errno for the caller. */
static bool
give_up(RaFileWriter *writer)
{
	int			error = errno;

	ereport(LOG,
			(errcode_for_file_access(), errmsg("could not write file \"%s\": %m", writer->path)));
	ra_file_abandon(writer);
	errno = error;
	return false;
}

RaFileResult
ra_file_read(const char *path, StringInfo content, struct stat *st)
{
	FILE	   *file;
	RaFileResult result;

	initStringInfo(content);
	file = AllocateFile(path, PG_BINARY_R);
	result = verify_file(path, file, content);
	if (result == RA_FILE_OK && st != NULL && fstat(fileno(file), st) != 0)
		result = report_unreadable(path);
	if (file != NULL)
		FreeFile(file);
	return result;
}

FILE *
ra_file_open(const char *path)
{
	FILE	   *file = AllocateFile(path, PG_BINARY_R);

	if (verify_file(path, file, NULL) == RA_FILE_OK && fseek(file, HEADER_LEN, SEEK_SET) == 0)
		return file;
	if (file != NULL)
		FreeFile(file);
	return NULL;
}

/*
 * Read a file to its end and verify it.  A damaged file is renamed to NAME.damaged.  "file" is NULL if opening it
 * has just failed.  "content" may be NULL.
 */
static RaFileResult
verify_file(const char *path, FILE *file, StringInfo content)
{
	char		aside[MAXPGPATH];
	char		header[HEADER_LEN + 1];
	char		buffer[BLCKSZ];
	pg_crc32c	crc;
	size_t		n;

	if (file == NULL && errno != ENOENT)
		return report_unreadable(path);
	snprintf(aside, sizeof(aside), "%s" RA_DAMAGED_SUFFIX, path);
	if (file == NULL)
		return access(aside, F_OK) != 0 && errno == ENOENT ? RA_FILE_MISSING : RA_FILE_DAMAGED;

	header[fread(header, 1, HEADER_LEN, file)] = '\0';
	INIT_CRC32C(crc);
	while ((n = fread(buffer, 1, sizeof(buffer), file)) > 0)
	{
		COMP_CRC32C(crc, buffer, n);
		if (content != NULL)
			appendBinaryStringInfo(content, buffer, (int) n);
	}
	if (ferror(file))
		return report_unreadable(path);
	FIN_CRC32C(crc);
	snprintf(buffer, sizeof(buffer), HEADER, crc);
	if (strcmp(header, buffer) == 0)
		return RA_FILE_OK;

	/* the rename needs no fsync: if a crash undoes it, the next reader renames the file again */
	ereport(LOG,
			(errcode(ERRCODE_DATA_CORRUPTED),
			 errmsg("file \"%s\" is damaged, or of a later version of risk_alert", path),
			 errdetail("It is set aside as \"%s\".", aside),
			 errhint("SELECT * FROM risk_alert.check_setup()")));
	if (rename(path, aside) != 0)
		ereport(LOG, (errcode_for_file_access(), errmsg("could not rename file \"%s\": %m", path)));
	return RA_FILE_DAMAGED;
}

static RaFileResult
report_unreadable(const char *path)
{
	ereport(LOG, (errcode_for_file_access(), errmsg("could not read file \"%s\": %m", path)));
	return RA_FILE_UNREADABLE;
}
