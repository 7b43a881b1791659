/*
 * rewritten.h
 *	  Detects that a snapshot is too old to read a table.
 */
#ifndef RA_REWRITTEN_H
#define RA_REWRITTEN_H

#include "postgres.h"

#include "utils/snapshot.h"

/* May a transaction that the snapshot does not see have truncated or rewritten this locked table? */
extern bool ra_rewritten_after(Oid relid, Snapshot snapshot);

/*
 * In a user's session, lock the table, and return the latest snapshot if the given one is too old to
 * read it.  Otherwise return the given one.
 */
extern Snapshot ra_snapshot_for_table(Oid relid, Snapshot snapshot);

#endif							/* RA_REWRITTEN_H */
