/*
 * detached.h
 *	  Tables that were partitions of a screened table.
 */
#ifndef RA_DETACHED_H
#define RA_DETACHED_H

#include "postgres.h"

#include "nodes/parsenodes.h"

/* After ALTER TABLE ... DETACH PARTITION, record the partition if its parent is a screened table */
extern void ra_detached_note(const AlterTableStmt *stmt);

/*
 * Return a new list with the OIDs of the stream's former partitions that this transaction has read
 * or changed
 */
extern List *ra_detached_in_use(int32 stream_id);

#endif							/* RA_DETACHED_H */
