/*
 * refusal_file.h
 *	  Files that keep refusals with an alert until a worker has committed them.
 */
#ifndef RA_REFUSAL_FILE_H
#define RA_REFUSAL_FILE_H

#include "postgres.h"

#include "lib/stringinfo.h"
#include "nodes/pg_list.h"

#include "runtime/shmem.h"

/* Write a file and flush it to disk.  Logs the error and returns false if that fails. */
extern bool ra_refusal_file_write(int32 stream_id, const StringInfoData *data);

/* Return the paths of the files for this worker's streams, oldest first */
extern List *ra_refusal_file_list(const RaDatabase *db);

/* Return the content of a file, suitably aligned, or NULL if it is damaged or gone */
extern StringInfo ra_refusal_file_read(const char *path);

#endif							/* RA_REFUSAL_FILE_H */
