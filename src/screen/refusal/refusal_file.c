/*
 * refusal_file.c
 *	  Files that keep refusals with an alert until a worker has committed them.
 *
 * The refused transaction rolls back, so it cannot write the alert to a table, and it must not wait
 * for a worker.  A file is named "database.stream.time.series.number", with the time in
 * microseconds since 2000.  An unfinished or damaged file has a suffix.  check_refusals.sql reads
 * the names too.
 *
 * A file can still exist after it was processed.  That happens after a crash, and in a standby or
 * base backup that was taken while the file was waiting.  So the transaction that processes a file
 * also adds its number to table refusal_progress.  Each worker's files are numbered consecutively,
 * in a series that lasts until the server stops.  The processed numbers therefore merge into one
 * range, with gaps for the files that are still being written or have failed.  Neither the order of
 * files nor the clock matters.
 *
 * Version 0.6 named its files "database.stream.time.pid".  They form a series of their own, in
 * which the update marks all numbers as processed except those of the files that it finds.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "common/file_perm.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "storage/fd.h"
#include "utils/array.h"
#include "utils/timestamp.h"

#include "base/kept_plan.h"
#include "base/state_file.h"
#include "screen/refusal/refusal_file.h"

/* In the data directory */
#define DIRECTORY "risk_alert_refusals"

static bool parse_name(const char *name, RaRefusalFile *file);
static int	compare_files(const ListCell *a, const ListCell *b);

bool
ra_refusal_file_write(int32 stream_id, RaRefusalId id, const StringInfoData *data)
{
	char	   *path = psprintf(DIRECTORY "/%u.%d." INT64_FORMAT "." INT64_FORMAT "." INT64_FORMAT,
								MyDatabaseId, stream_id, GetCurrentTimestamp(), id.series,
								id.number);
	RaFileWriter writer;

	if (MakePGDirectory(DIRECTORY) == 0)
		fsync_fname(".", true);
	(void) ra_file_create(&writer, path, pg_file_create_mode);
	ra_file_append(&writer, data->data, data->len);
	return ra_file_finish(&writer, true);
}

List *
ra_refusal_file_list(void)
{
	DIR		   *directory = AllocateDir(DIRECTORY);
	const struct dirent *entry;
	List	   *files = NIL;
	RaRefusalFile file;

	if (directory == NULL && errno == ENOENT)
		return NIL;
	while ((entry = ReadDirExtended(directory, DIRECTORY, LOG)) != NULL)
	{
		if (parse_name(entry->d_name, &file))
			files = lappend(files, memcpy(palloc(sizeof(file)), &file, sizeof(file)));
	}
	FreeDir(directory);
	list_sort(files, compare_files);
	return files;
}

/* Fill in *file, and return whether this is the name of a finished file of this database */
static bool
parse_name(const char *name, RaRefusalFile *file)
{
	int64		parts[5];
	int			n = 0;
	char	   *rest;

	do
		parts[n] = strtoi64(n == 0 ? name : rest + 1, &rest, 10);
	while (++n < (int) lengthof(parts) && *rest == '.' && isdigit((unsigned char) rest[1]));
	if (n < 4 || *rest != '\0' || parts[0] != MyDatabaseId)
		return false;
	file->stream_id = (int32) parts[1];
	file->time = parts[2];
	file->id.series = n == 5 ? parts[3] : RA_OLD_SERIES;
	file->id.number = n == 5 ? parts[4] : parts[2] ^ (int64) ((uint64) parts[3] << 40);
	snprintf(file->path, sizeof(file->path), DIRECTORY "/%s", name);
	return true;
}

/* Order files by series, the odd ones last, and then by number; those of an old version by time */
static int
compare_files(const ListCell *a, const ListCell *b)
{
	const RaRefusalFile *x = lfirst(a);
	const RaRefusalFile *y = lfirst(b);

	if (x->id.series % 2 != y->id.series % 2)
		return x->id.series % 2 != 0 ? 1 : -1;
	if (x->id.series != y->id.series)
		return x->id.series < y->id.series ? -1 : 1;
	if (x->id.series == RA_OLD_SERIES)
		return timestamp_cmp_internal(x->time, y->time);
	return (x->id.number > y->id.number) - (x->id.number < y->id.number);
}

bool
ra_refusal_file_is_done(const RaRefusalFile *file)
{
	static SPIPlanPtr plan = NULL;
	const char *sql = "SELECT FROM risk_alert.refusal_progress WHERE series = $1 AND done @> $2";
	Datum		args[] = {Int64GetDatum(file->id.series), Int64GetDatum(file->id.number)};

	if (SPI_execute_plan(ra_kept_plan(&plan, sql, 2, (Oid[]) {INT8OID, INT8OID}), args, NULL, true,
						 1) != SPI_OK_SELECT)
		elog(ERROR, "could not execute %s", sql);
	SPI_freetuptable(SPI_tuptable);
	return SPI_processed > 0;
}

void
ra_refusal_files_done(const List *files)
{
	static SPIPlanPtr plan = NULL;
	const char *sql = "INSERT INTO risk_alert.refusal_progress AS p"
		" SELECT series, range_agg(int8range(n, n, '[]')) FROM unnest($1, $2) u (series, n)"
		" GROUP BY 1 ORDER BY 1 ON CONFLICT (series) DO UPDATE SET done = p.done + excluded.done";
	ArrayBuildState *series = initArrayResult(INT8OID, CurrentMemoryContext, false);
	ArrayBuildState *numbers = initArrayResult(INT8OID, CurrentMemoryContext, false);
	ListCell   *lc;

	foreach(lc, files)
	{
		const RaRefusalFile *file = lfirst(lc);

		accumArrayResult(series, Int64GetDatum(file->id.series), false, INT8OID, series->mcontext);
		accumArrayResult(numbers, Int64GetDatum(file->id.number), false, INT8OID, numbers->mcontext);
	}
	if (SPI_execute_plan(ra_kept_plan(&plan, sql, 2, (Oid[]) {INT8ARRAYOID, INT8ARRAYOID}),
						 (Datum[]) {makeArrayResult(series, CurrentMemoryContext),
									makeArrayResult(numbers, CurrentMemoryContext)},
						 NULL, false, 0) != SPI_OK_INSERT)
		elog(ERROR, "could not execute %s", sql);
}

StringInfo
ra_refusal_file_read(const char *path)
{
	StringInfo	data = palloc(sizeof(StringInfoData));
	RaFileResult result = ra_file_read(path, data, NULL);

	/*
	 * do not use an I/O error code: ra_attempt() would rethrow that, and so hold up the other files
	 */
	if (result == RA_FILE_UNREADABLE)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("could not read file \"%s\"", path)));
	return result == RA_FILE_OK ? data : NULL;
}
