/*
 * refusal_file.h
 *	  Files that keep refusals with an alert until a worker has committed them.
 */
#ifndef RA_REFUSAL_FILE_H
#define RA_REFUSAL_FILE_H

#include "postgres.h"

#include "datatype/timestamp.h"
#include "lib/stringinfo.h"
#include "nodes/pg_list.h"

typedef struct RaRefusalId
{
	int64		series;			/* RA_OLD_SERIES for a file of version 0.6 or older */
	int64		number;			/* unique in its series */
} RaRefusalId;

/* A refusal file, as described by its name */
typedef struct RaRefusalFile
{
	RaRefusalId id;
	int32		stream_id;
	TimestampTz time;
	char		path[128];
} RaRefusalFile;

#define RA_OLD_SERIES 0

/* Write a file and flush it to disk.  Logs the error and returns false if that fails. */
extern bool ra_refusal_file_write(int32 stream_id, RaRefusalId id, const StringInfoData *data);

/*
 * Return this database's files as a list of RaRefusalFile, oldest first.  Files of odd series come
 * last; these hold the repeated attempts during a backlog (see refused.c).
 */
extern List *ra_refusal_file_list(void);

/* Has a committed transaction processed this file?  The caller must be connected to SPI. */
extern bool ra_refusal_file_is_done(const RaRefusalFile *file);

/* Record that this transaction has processed the files.  The caller must be connected to SPI. */
extern void ra_refusal_files_done(const List *files);

/* Return the content of a file, suitably aligned, or NULL if it is damaged or gone */
extern StringInfo ra_refusal_file_read(const char *path);

#endif							/* RA_REFUSAL_FILE_H */
