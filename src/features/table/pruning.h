/*
 * pruning.h
 *	  Finds the partitions that can have the rows of an index scan.
 */
#ifndef RA_PRUNING_H
#define RA_PRUNING_H

#include "postgres.h"

#include "nodes/pg_list.h"
#include "utils/snapshot.h"

/*
 * Lock and open a table or, if it is partitioned, those of its leaves whose rows can meet the
 * RaScanConditions with these values, and append the Relations to *tables.  The conditions name
 * columns of "root".  Returns false if a table has just been dropped.
 */
extern bool ra_open_partitions(Oid root, Oid relid, const List *conditions, const Datum *values,
							   Snapshot snapshot, List **tables);

#endif							/* RA_PRUNING_H */
