/*
 * spool.h
 *	  A sequence of records that is written once and then read once.
 */
#ifndef RA_SPOOL_H
#define RA_SPOOL_H

#include "postgres.h"

#include "storage/fileset.h"

typedef struct RaSpool RaSpool;

/* A block size small enough for many open spools.  A larger record gets a block of its own. */
#define RA_SPOOL_BLOCK ((Size) 32 * 1024)

/*
 * Create a spool for writing.  "name" and "number" form its file name, which must be unique in
 * "files".  The spool belongs to the current memory context and resource owner, so it outlives
 * subtransactions that begin later.
 */
extern RaSpool *ra_spool_create(FileSet *files, const char *name, int number, Size block_size);

/*
 * Append a record, and return it for the caller to fill in.  A record is a varlena whose header is
 * already set, and is aligned for any type.  It is valid until the next call.
 */
extern void *ra_spool_append(RaSpool *spool, Size size);

/* Append a copy of a varlena */
extern void ra_spool_put(RaSpool *spool, const void *record);

/* Finish writing, and begin to read */
extern void ra_spool_rewind(RaSpool *spool);

/* Return the next record, or NULL at the end.  It is valid until the next block is read. */
extern void *ra_spool_next(RaSpool *spool);

/* Was the record that ra_spool_next() last returned the last one of its block? */
extern bool ra_spool_block_ends(const RaSpool *spool);

/* Free the spool, and delete its file */
extern void ra_spool_end(RaSpool *spool);

#endif							/* RA_SPOOL_H */
