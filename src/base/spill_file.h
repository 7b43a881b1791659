/*
 * spill_file.h
 *	  Reads and writes the temporary files of data that does not fit in memory.
 */
#ifndef RA_SPILL_FILE_H
#define RA_SPILL_FILE_H

#include "postgres.h"

#include "storage/fd.h"

/*
 * Write all bytes, or raise an error with the hint, which may be NULL.  If *file is 0, a temporary
 * file is created that outlives the transaction, until FileClose().
 */
extern void ra_spill_write(File *file, const void *data, int bytes, off_t offset, const char *hint);

/* Read all bytes, or raise an error */
extern void ra_spill_read(File file, void *data, int bytes, off_t offset);

#endif							/* RA_SPILL_FILE_H */
