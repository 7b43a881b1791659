/*
 * spool.c
 *	  Files that keep refusals with an alert until a worker has committed them.
 *
 * The refused transaction rolls back, so it cannot write the alert to a table, and it must not wait
 * for a worker.  A file is named "database.stream.time.pid", with the time in microseconds since
 * 2000.  It gets that name only when it is complete.  _outcome_problems() reads the names too.
 */
#include "postgres.h"

#include "miscadmin.h"
#include "storage/fd.h"
#include "utils/timestamp.h"

#include "screen/refusal/spool.h"

/* In the data directory */
#define DIRECTORY "risk_alert_refusals"

static int	compare_paths(const ListCell *a, const ListCell *b);

bool
ra_spool_write(int32 stream_id, const StringInfoData *data)
{
	char	   *unfinished = psprintf(DIRECTORY "/unfinished.%d", MyProcPid);
	char	   *path = psprintf(DIRECTORY "/%u.%d." INT64_FORMAT ".%d", MyDatabaseId, stream_id,
								GetCurrentTimestamp(), MyProcPid);
	FILE	   *file;
	bool		written;

	if (MakePGDirectory(DIRECTORY) == 0)
		fsync_fname(".", true);
	file = AllocateFile(unfinished, PG_BINARY_W);
	written = file != NULL && fwrite(data->data, data->len, 1, file) == 1;
	if ((file != NULL && FreeFile(file) != 0) || !written)
	{
		ereport(LOG,
				(errcode_for_file_access(), errmsg("could not write file \"%s\": %m", unfinished)));
		return false;
	}
	return durable_rename(unfinished, path, LOG) == 0;
}

List *
ra_spool_list(const RaDatabase *db)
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
ra_spool_read(const char *path)
{
	FILE	   *file = AllocateFile(path, PG_BINARY_R);
	StringInfo	data = makeStringInfo();
	char		buffer[BLCKSZ];
	size_t		n;

	while (file != NULL && (n = fread(buffer, 1, sizeof(buffer), file)) > 0)
		appendBinaryStringInfo(data, buffer, (int) n);
	if (file == NULL || ferror(file))
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not read file \"%s\": %m", path)));
	FreeFile(file);
	return data;
}
