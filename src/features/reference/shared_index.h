/*
 * shared_index.h
 *	  Keeps one index in memory (row_index.c) of a referenced table for all server processes.
 */
#ifndef RA_REFERENCE_SHARED_INDEX_H
#define RA_REFERENCE_SHARED_INDEX_H

#include "postgres.h"

#include "access/xact.h"
#include "storage/itemptr.h"

#include "base/command.h"
#include "base/shmem_area.h"
#include "features/reference/row_index.h"

extern const RaShmemArea ra_shared_index_shmem;

/*
 * Append the places of all rows that the active snapshot sees and that may match.  Waits if the
 * index is being built.  Returns false if the table must be scanned instead.
 */
extern bool ra_shared_index_search(RaFeatureSet *fs, RaReference *reference, const RaSought *sought,
								   ArrayBuildState *tids);

/* Have the index built if necessary, without waiting.  Returns false if the last attempt failed. */
extern bool ra_shared_index_request(const RaFeatureSet *fs, const RaReference *reference);

/*
 * ra_shared_index_check() has a builder find out whether the table is flat (row_index.h), unless
 * that is known.  ra_shared_index_is_flat() returns whether it is, for all snapshots taken so far.
 */
extern void ra_shared_index_check(const RaFeatureSet *fs, const RaReference *reference);
extern bool ra_shared_index_is_flat(const RaReference *reference);

/* Free the indexes that nobody has searched or requested for some minutes */
extern void ra_shared_indexes_expire(void);

/* Free a database's indexes when it or its extension is dropped */
extern void ra_shared_indexes_command(RaCommand *command);

/*
 * At the end of a transaction: unmap replaced indexes, and request new ones for those that its writes have outdated.
 * Before a commit, wait for the indexes of names to be built.
 */
extern void ra_shared_indexes_xact(XactEvent event);

/* Note a new row version of a table, given by its root */
extern void ra_shared_indexes_note(Oid relid, ItemPointer tid);

/*
 * In a builder: take over the request that has started this process, and return the stream's ID, or
 * 0 if there is nothing to do.  *relid is set to the referenced table.  Then build the index from
 * the stream's current feature set.
 */
extern int32 ra_shared_index_accept(Oid *relid);
extern void ra_shared_index_build(RaFeatureSet *fs);

#endif							/* RA_REFERENCE_SHARED_INDEX_H */
