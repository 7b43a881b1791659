/*
 * large_reads.c
 *	  Notices when scoring an event has read much of a table.
 *
 * An index may be missing or may not narrow the search, or a large window may not be cached.  If
 * that keeps happening in a screen, the view protection reports it (screen/stats/counters.c).  Reads are
 * judged by rows and pages and not by time, so that a busy machine does not count as a fault.
 */
#include "postgres.h"

#include "executor/instrument.h"
#include "mb/pg_wchar.h"

#include "features/table/large_reads.h"

/* Reading this many rows or pages takes several milliseconds */
#define MANY_ROWS	10000
#define MANY_PAGES	(2 * 1024 * 1024 / BLCKSZ)

char		ra_large_read[RA_LARGE_READ_NAME];

int64
ra_pages_accessed(void)
{
	return pgBufferUsage.shared_blks_hit + pgBufferUsage.shared_blks_read;
}

void
ra_check_read(const char *kind, const char *name, int64 rows, int64 pages)
{
	/* allow two pages per row: an index scan may need one for the row, and another for an outdated version of it */
	if (rows >= MANY_ROWS || pages - 2 * rows >= MANY_PAGES)
		snprintf(ra_large_read, sizeof(ra_large_read), "%s%.*s", kind,
				 pg_mbcliplen(name, (int) strlen(name), NAMEDATALEN), name);
}
