/*
 * storage.h
 *	  A stamp of the files and partitions that hold a table's rows.
 */
#ifndef RA_STORAGE_H
#define RA_STORAGE_H

#include "postgres.h"

#include "nodes/pg_list.h"
#include "utils/snapshot.h"

typedef struct RaStorage
{
	Oid			relid;
	uint64		stamp;			/* hash of the files; 0 if nothing has been rewritten or is being detached */
	List	   *partitions;		/* sorted OIDs of the partitions that queries see, of all levels */
	List	   *detachers;		/* XIDs, as OIDs, that have begun to detach a partition */
} RaStorage;

/* Read a table's present storage from the catalog.  Takes no lock on the table or its partitions. */
extern RaStorage *ra_storage_read(Oid relid);

/* Have the table's stamp or partitions changed since "storage" was read? */
extern bool ra_storage_has_changed(const RaStorage *storage);

/* May the storage have changed after the snapshot, which would then see the wrong rows? */
extern bool ra_storage_is_newer(const RaStorage *storage, Snapshot snapshot);

#endif							/* RA_STORAGE_H */
