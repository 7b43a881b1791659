/*
 * prefetch.h
 *	  Asks the kernel for the pages that a query of entities is about to read.
 */
#ifndef RA_PREFETCH_H
#define RA_PREFETCH_H

#include "postgres.h"

#include "executor/execdesc.h"

#include "features/load/rebuild.h"

/* The rows that a query of entities reads */
typedef struct RaPrefetch
{
	const RaColumns *columns;	/* of the entity */
	int			n;
	const RaRebuild *entities;
	const char *time_name;
	Oid			time_type;
	Datum		after;			/* the range of event times, without this bound ... */
	Datum		until;			/* ... and with this one */
	bool		versions;		/* will ra_current_version() be called for the rows? */
} RaPrefetch;

/* Return how many pages this process has read from storage so far, not from the kernel's cache */
extern int64 ra_pages_from_storage(void);

/* Prefetch the heap pages of a query that was just opened.  The query is not changed. */
extern void ra_prefetch(QueryDesc *query, RaPrefetch *wanted);

#endif							/* RA_PREFETCH_H */
