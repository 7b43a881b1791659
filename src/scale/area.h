/*
 * area.h
 *	  Dynamic shared memory and background processes of this module.
 */
#ifndef RA_SCALE_AREA_H
#define RA_SCALE_AREA_H

#include "postgres.h"

#include "nodes/pg_list.h"
#include "storage/lwlock.h"
#include "utils/dsa.h"

#include "base/shmem_area.h"
#include "runtime/shmem.h"

extern const RaShmemArea ra_area_shmem;

/* Return the area, attaching to it if necessary */
extern dsa_area *ra_area(void);

/* The lock that protects records, unless their type says otherwise */
extern LWLock *ra_area_lock(void);

typedef enum RaRecordKind
{
	RA_RECORD_INBOX,			/* the RaInbox of relay.h */
	RA_RECORD_NODE,				/* an RaNodeState (relay.h) for each node name */
	RA_RECORD_LOCKED,			/* a Locked (gather.c) for each stream and node */
	RA_RECORD_ORIGIN,			/* an RaOrigin (origin.c) for each stream and RaSharedGroup */
	RA_RECORD_LEDGER,			/* an RaLedger (ledger.c) for each stream and RaSharedGroup */
	RA_RECORD_ACTIVITY			/* an RaActivity (activity.c) for each stream and RaSharedGroup */
} RaRecordKind;

/*
 * Find a record of this database, or create it filled with zeros.  Records are never freed or
 * moved.  Call without the lock.
 */
extern void *ra_area_record(RaRecordKind kind, int32 stream_id, const char *name, Size size);

/* List this database's records of a kind.  Call without the lock. */
extern List *ra_area_records(RaRecordKind kind);

/* The stream and the name with which a record was created */
extern int32 ra_record_stream(const void *record);
extern const char *ra_record_name(const void *record);

/* A growing array in the area.  A struct filled with zeros is an empty array. */
typedef struct RaVector
{
	dsa_pointer items;
	int			n;
	int			room;
} RaVector;

/* Return the first item.  Appending may move the items. */
static inline void *
ra_vector_items(const RaVector *vector)
{
	return dsa_get_address(ra_area(), vector->items);
}

/* Append an item that is filled with zeros, and return it */
extern void *ra_vector_append(RaVector *vector, Size size);

/* Keep only the first n items */
extern void ra_vector_truncate(RaVector *vector, int n);

/* Copy bytes into the area */
extern dsa_pointer ra_area_copy(const void *data, Size size);

/*
 * Wake a process of this database, or start it.  "share" is the process's entry in the database's slot
 * (RaDatabase).  Returns false if the process does not run and cannot be started.
 */
extern bool ra_process_wake(RaShare *share, const char *name, const char *function);

/*
 * In a process that ra_process_wake() has started: claim the RaShare at "offset" within the database's slot, and
 * connect to the database.  Exits if another process has claimed that RaShare, or if the database is about to be
 * dropped.
 */
extern RaDatabase *ra_process_attach(Oid dboid, Size offset, const char *name);

/* After ra_process_attach(): handle signals.  Returns false if the process must leave the database. */
extern bool ra_process_may_stay(RaDatabase *db);

#endif							/* RA_SCALE_AREA_H */
