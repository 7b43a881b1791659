/*
 * large_reads.h
 *	  Notices when scoring an event has read much of a table.
 */
#ifndef RA_LARGE_READS_H
#define RA_LARGE_READS_H

#include "postgres.h"

#define RA_LARGE_READ_NAME (2 * NAMEDATALEN)

/* What the latest large read was for, such as "reference fx".  Clear it before scoring. */
extern char ra_large_read[RA_LARGE_READ_NAME];

/* Return the number of pages that this process has accessed so far, in memory or on disk */
extern int64 ra_pages_accessed(void);

/* Set ra_large_read if a query has returned many rows, or has accessed many pages for few rows */
extern void ra_check_read(const char *kind, const char *name, int64 rows, int64 pages);

#endif							/* RA_LARGE_READS_H */
