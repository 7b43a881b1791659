/*
 * private_windows.h
 *	  Keeps windows that were read under one snapshot, so that they serve further events.
 */
#ifndef RA_PRIVATE_WINDOWS_H
#define RA_PRIVATE_WINDOWS_H

#include "postgres.h"

#include "utils/hsearch.h"

#include "features/compute/access.h"

/* The usual memory limit of an RaPrivateWindows */
#define RA_PRIVATE_BYTES ((Size) 64 << 20)

/* A set of windows.  If they exceed the memory limit, all are discarded before another window is read. */
typedef struct RaPrivateWindows
{
	MemoryContext cxt;			/* holds the table and its windows */
	Size		limit;
	HTAB	   *table;			/* NULL if it is empty */
} RaPrivateWindows;

typedef struct RaPrivateKey
{
	RaEntityHash hash;
	int64		ahead;			/* see ra_private_slide(); otherwise 0 */
	const RaEntity *entity;
} RaPrivateKey;

/* An entry of a set.  All that it points to is in the set's memory context. */
typedef struct RaPrivateWindow
{
	RaPrivateKey key;
	RaWindow   *window;			/* NULL if it was not read, or if the numbers do not fit */
	int64		lower;			/* the window has the rows with lower < time <= upper */
	int64		upper;
	RaEvent    *removed;		/* an event that was taken out of it, or NULL */
	List	   *notes;			/* the caller's data about these rows, freed with the window */
} RaPrivateWindow;

/* Create an empty set that lasts as long as the current memory context */
extern RaPrivateWindows *ra_private_windows(Size limit);

/* Find or create the set's entry for a window.  A new entry covers no range of time. */
extern RaPrivateWindow *ra_private_find(RaPrivateWindows *set, const RaEntity *entity,
										RaEntityHash hash, int64 ahead);

/*
 * Empty an entry so that the caller can read its window again.  This may discard all entries, so
 * only the one that is returned stays valid.
 */
extern RaPrivateWindow *ra_private_renew(RaPrivateWindows *set, RaPrivateWindow *kept);

/*
 * Return the window of a lookup, complete from "needed" to the row's time, and without the row
 * look->replaced.  Rows are read up to "ahead" after that time.  "instances" names cached windows
 * that are up to date, or is NULL.  The result is valid until the next call, and is NULL if the
 * numbers do not fit.
 */
extern RaWindow *ra_private_slide(RaPrivateWindows *set, RaFeatureSet *fs,
								  const RaWindowAccess *look, int lookup, int64 needed, int64 ahead,
								  const RaInstance *instances);

#endif							/* RA_PRIVATE_WINDOWS_H */
