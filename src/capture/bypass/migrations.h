/*
 * migrations.h
 *	  What sessions know of the migrations at the source of a followed table.
 */
#ifndef RA_MIGRATIONS_H
#define RA_MIGRATIONS_H

#include "postgres.h"

#include "access/attnum.h"
#include "datatype/timestamp.h"
#include "nodes/pg_list.h"

#include "base/shmem_area.h"

/* Another name that a column has or had at the source */
typedef struct RaAlias
{
	NameData	name;
	AttrNumber	attno;			/* 0 if the column is new, and has yet to be added here */
} RaAlias;

extern const RaShmemArea ra_migrations_shmem;

/* Return the RaAliases of a table */
extern List *ra_migrations_aliases(Oid relid);

/* Return the subscription whose source's migrations a table follows, or InvalidOid */
extern Oid	ra_migrations_subscription(Oid relid);

/* Has the database a followed table? */
extern bool ra_migrations_follows_any(void);

/* Have a subscription's source checked, and wait some seconds at most for that */
extern void ra_migrations_await_check(Oid subscription);

/* Is a session of this database waiting for a check? */
extern bool ra_migrations_awaited(void);

/* Report that a check which began at this time has committed or failed */
extern void ra_migrations_checked(Oid subscription, TimestampTz began);

#endif							/* RA_MIGRATIONS_H */
