/*
 * deleted.h
 *	  Tells new rows from changed copies of rows that the transaction has deleted.
 */
#ifndef RA_DELETED_H
#define RA_DELETED_H

#include "postgres.h"

#include "utils/relcache.h"

#include "features/define/feature.h"

/* Remember a row that was deleted from rel, until the transaction ends */
extern void ra_deleted_remember(Relation rel, TupleTableSlot *slot, const RaFeatureSet *fs,
								const RaRow *row);

/*
 * Could this new row of rel be a changed copy of a deleted one?  sources is the result of
 * ra_statements_deleted_from(), and outputs are the columns of rel that the screen fills in.
 */
extern bool ra_deleted_may_include(Relation rel, TupleTableSlot *slot, const List *sources,
								   const RaFeatureSet *fs, const RaRow *row,
								   const Bitmapset *outputs);

#endif							/* RA_DELETED_H */
