/*
 * unique.h
 *	  Finding rows through a table's unique indexes.
 */
#ifndef RA_UNIQUE_H
#define RA_UNIQUE_H

#include "postgres.h"

#include "executor/tuptable.h"
#include "utils/relcache.h"

#include "features/define/feature.h"

/* A row that has the same value in a unique index as a new one */
typedef struct RaConflict
{
	Oid			index;
	bool		deferrable;		/* the index may accept both rows for a while */
	TupleTableSlot *stored;		/* a copy of the conflicting row */
	ItemPointerData tid;
	TransactionId writer;		/* another open transaction that inserts or changes it, if any */
	uint32		token;			/* token of the writer's speculative insertion, or 0 */
} RaConflict;

/*
 * Find a row that conflicts with the new one in any of these indexes, committed or not.  Indexes
 * that are not unique B-trees are ignored.  The new row's generated columns must be computed.
 */
extern bool ra_unique_conflict(Relation rel, const List *indexes, TupleTableSlot *row,
							   RaConflict *conflict);

/* Wait for the conflict's writer, as the index would; the conflict may be gone afterwards */
extern void ra_unique_wait(Relation rel, RaConflict *conflict);

/* Raise the error that the index would raise for the new row */
extern void ra_unique_violation(Relation rel, const RaConflict *conflict, TupleTableSlot *row);

/*
 * Call visit() for each row of rel that has the key of "row" and that this transaction has deleted.
 * With live_too, also call it for live rows.  Stops and returns true as soon as visit() returns
 * true.
 */
typedef bool (*RaVersionVisitor) (TupleTableSlot *version, void *arg);
extern bool ra_unique_versions(Relation rel, const RaFeatureSet *fs, const RaRow *row,
							   bool live_too, RaVersionVisitor visit, void *arg);

#endif							/* RA_UNIQUE_H */
