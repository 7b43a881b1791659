/*
 * migration.h
 *	  Tells when an earlier version's dump can be converted.
 */
#ifndef RA_MIGRATION_H
#define RA_MIGRATION_H

#include "postgres.h"

#include "base/shmem_area.h"

extern const RaShmemArea ra_migration_shmem;

/* Defer the conversion until this session, which restores a dump, has ended */
extern void ra_migration_defer(void);

/* Is such a session connected to this database? */
extern bool ra_migration_is_deferred(void);

/* Set and read whether a restore has left streams in this database that the worker has yet to convert */
extern void ra_migration_set_due(bool due);
extern bool ra_migration_is_due(void);

#endif							/* RA_MIGRATION_H */
