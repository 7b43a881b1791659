/*
 * moved.h
 *	  The former version of a row that an UPDATE moves to another partition.
 */
#ifndef RA_MOVED_H
#define RA_MOVED_H

#include "postgres.h"

#include "executor/tuptable.h"
#include "utils/relcache.h"

/* Remember a deleted row if an UPDATE is moving it to another partition */
extern void ra_moved_remember(Relation rel, TupleTableSlot *slot);

/*
 * If an UPDATE has moved the inserted row here, return its old version with the columns of rel;
 * else NULL
 */
extern TupleTableSlot *ra_moved_take(Relation rel);

#endif							/* RA_MOVED_H */
