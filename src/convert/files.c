/*
 * files.c
 *	  Adds the checksum to the files that version 0.5 and older have left in the data directory.
 *
 * Their content is the same as today, but they lack the first line (base/state_file.c).  A file
 * gets that line only if it has the right structure (core/old_files.c).  Any other file is left as
 * it is, and its reader sets it aside as damaged.
 *
 * Some files record their own inode, so that a copy of the server can tell that it is one.  So the
 * server's files are overwritten in place.  The new content is first stored as NAME.converted, from
 * which the next start repeats the write if a crash has interrupted it.
 */
#include "postgres.h"

#include <fcntl.h>
#include <unistd.h>

#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "storage/fd.h"

#include "base/state_file.h"
#include "convert/files.h"
#include "core/old_files.h"

#define REFUSALS "risk_alert_refusals"

typedef bool (*FormatCheck) (const char *data, size_t len);

static void convert_in_place(const char *path, FormatCheck is_old);
static bool convert(const char *from, const char *to, FormatCheck is_old);
static bool read_whole(const char *path, StringInfo content, struct stat *st);
static bool is_old_refusal(const char *data, size_t len);
static bool is_text(const char *data, size_t len);

void
ra_convert_server_files(void)
{
	convert_in_place("risk_alert.generation", ra_is_old_generation);
	convert_in_place("risk_alert.place", ra_is_old_place);
	convert_in_place("pg_stat_tmp/risk_alert.acceptor", ra_is_old_admission);
	convert_in_place("pg_stat_tmp/risk_alert.session", ra_is_old_session);
}

/* This is not done by the postmaster, since the check of texts needs the database's encoding. */
void
ra_convert_refusal_files(void)
{
	DIR		   *directory = AllocateDir(REFUSALS);
	const struct dirent *entry;
	char		path[MAXPGPATH];

	if (directory == NULL && errno == ENOENT)
		return;
	while ((entry = ReadDirExtended(directory, REFUSALS, LOG)) != NULL)
	{
		const char *name = entry->d_name;

		/* an unfinished or damaged file has a suffix */
		if (atooid(name) != MyDatabaseId || name[strspn(name, "0123456789.")] != '\0')
			continue;
		snprintf(path, sizeof(path), REFUSALS "/%s", name);
		if (!convert(path, path, is_old_refusal))
			ereport(ERROR,
					(errcode_for_file_access(), errmsg("could not convert file \"%s\": %m", path)));
	}
	FreeDir(directory);
}

/*
 * Convert a file, and keep its inode.  If that fails, the server must not start, since it would
 * take the intact file for damaged, and lose its votes or fencing tokens.
 */
static void
convert_in_place(const char *path, FormatCheck is_old)
{
	char	   *converted = psprintf("%s.converted", path);
	StringInfoData content;
	struct stat st;
	int			fd;

	if (!convert(path, converted, is_old))
		ereport(FATAL,
				(errcode_for_file_access(), errmsg("could not write file \"%s\": %m", converted)));
	if (!read_whole(converted, &content, &st))
		return;
	fd = OpenTransientFile(path, O_WRONLY | PG_BINARY);
	if (fd < 0 ? errno != ENOENT :
		write(fd, content.data, content.len) != content.len || pg_fsync(fd) != 0)
		ereport(FATAL, (errcode_for_file_access(), errmsg("could not write file \"%s\": %m", path)));
	if (fd >= 0)
		CloseTransientFile(fd);

	/* if it stayed, the next start would overwrite a newer file with it */
	(void) durable_unlink(converted, FATAL);
}

/* If file "from" has the old format, write it with a checksum as "to".  False if writing fails. */
static bool
convert(const char *from, const char *to, FormatCheck is_old)
{
	StringInfoData content;
	struct stat st;
	RaFileWriter writer;
	bool		ok = true;

	if (!read_whole(from, &content, &st))
		return true;
	if (strncmp(content.data, RA_FILE_MAGIC, strlen(RA_FILE_MAGIC)) != 0 &&
		is_old(content.data, content.len))
	{
		(void) ra_file_create(&writer, to, st.st_mode & (S_IRWXU | S_IRWXG));
		ra_file_append(&writer, content.data, content.len);
		ok = ra_file_finish(&writer, true);
	}
	pfree(content.data);
	return ok;
}

/* Read a file as it is.  Returns false, and allocates nothing, if it is missing or unreadable. */
static bool
read_whole(const char *path, StringInfo content, struct stat *st)
{
	FILE	   *file = AllocateFile(path, PG_BINARY_R);
	char		buffer[BLCKSZ];
	size_t		n;
	bool		ok;

	if (file == NULL)
		return false;
	initStringInfo(content);
	while ((n = fread(buffer, 1, sizeof(buffer), file)) > 0)
		appendBinaryStringInfo(content, buffer, (int) n);
	ok = !ferror(file) && fstat(fileno(file), st) == 0;
	FreeFile(file);
	if (!ok)
		pfree(content->data);
	return ok;
}

static bool
is_old_refusal(const char *data, size_t len)
{
	return ra_is_old_refusal(data, len, is_text);
}

static bool
is_text(const char *data, size_t len)
{
	return pg_verifymbstr(data, (int) len, true);
}
