/*
 * refusal_file.c
 *	  Files that keep refusals with an alert until a worker has committed them.
 *
 * The refused transaction rolls back, so it cannot write the alert to a table, and it must not wait
 * for a worker.  A file is named "database.stream.time.pid", with the time in microseconds since
 * 2000.  An unfinished or damaged file has a suffix.  _refusal_problems() reads the names too.
 */
#include "postgres.h"

#include "common/file_perm.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "storage/fd.h"
#include "utils/timestamp.h"

#include "base/state_file.h"
#include "core/old_files.h"
#include "screen/refusal/refusal_file.h"

/* In the data directory */
#define DIRECTORY "risk_alert_refusals"

static int	compare_paths(const ListCell *a, const ListCell *b);
static bool is_old_refusal(const char *data, size_t len);
static bool is_text(const char *data, size_t len);

bool
ra_refusal_file_write(int32 stream_id, const StringInfoData *data)
{
	char	   *path = psprintf(DIRECTORY "/%u.%d." INT64_FORMAT ".%d", MyDatabaseId, stream_id,
								GetCurrentTimestamp(), MyProcPid);
	RaFileWriter writer;

	if (MakePGDirectory(DIRECTORY) == 0)
		fsync_fname(".", true);
	(void) ra_file_create(&writer, path, pg_file_create_mode);
	ra_file_append(&writer, data->data, data->len);
	return ra_file_finish(&writer, true);
}

List *
ra_refusal_file_list(const RaDatabase *db)
{
	DIR		   *directory = AllocateDir(DIRECTORY);
	const struct dirent *entry;
	List	   *paths = NIL;

	if (directory == NULL && errno == ENOENT)
		return NIL;
	while ((entry = ReadDirExtended(directory, DIRECTORY, LOG)) != NULL)
	{
		char	   *rest;

		if (strtoul(entry->d_name, &rest, 10) == MyDatabaseId && *rest == '.' &&
			rest[strspn(rest, ".-0123456789")] == '\0' &&
			ra_share_of(db, (int32) strtol(rest + 1, NULL, 10)) == ra_my_share)
			paths = lappend(paths, psprintf(DIRECTORY "/%s", entry->d_name));
	}
	FreeDir(directory);
	list_sort(paths, compare_paths);
	return paths;
}

/* Order the files of each stream by time */
static int
compare_paths(const ListCell *a, const ListCell *b)
{
	return strcmp(lfirst(a), lfirst(b));
}

StringInfo
ra_refusal_file_read(const char *path)
{
	StringInfo	data = palloc(sizeof(StringInfoData));
	RaFileResult result = ra_file_read(path, is_old_refusal, data, NULL);

	/* do not use an I/O error code: ra_attempt() would rethrow that, and so hold up the other files */
	if (result == RA_FILE_UNREADABLE)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("could not read file \"%s\"", path)));
	return result == RA_FILE_OK ? data : NULL;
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
