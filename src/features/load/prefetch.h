/*
 * prefetch.h
 *	  Asks the kernel for the pages that a query of entities is about to read.
 */
#ifndef RA_PREFETCH_H
#define RA_PREFETCH_H

#include "postgres.h"

#include "utils/portal.h"

/* Return how many pages this process has read from storage so far, not from the kernel's cache */
extern int64 ra_pages_from_storage(void);

/*
 * Prefetch the heap pages of a query that was just opened, and close it.  "versions" tells whether
 * ra_current_version() will be called for its rows.
 */
extern void ra_prefetch_and_close(Portal portal, bool versions);

#endif							/* RA_PREFETCH_H */
