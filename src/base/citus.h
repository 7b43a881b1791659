/*
 * citus.h
 *	  What Citus' catalogs say about tables, shards and connections.
 */
#ifndef RA_CITUS_H
#define RA_CITUS_H

#include "postgres.h"

#include "access/attnum.h"
#include "nodes/pg_list.h"

/* The option of a foreign server that stands for a node of Citus; its value is the node's group */
#define RA_CITUS_GROUP_OPTION "citus_group"

typedef enum RaCitusKind
{
	RA_CITUS_LOCAL,				/* one shard, on the coordinator */
	RA_CITUS_REFERENCE,			/* one shard, with a copy on each node */
	RA_CITUS_DISTRIBUTED
} RaCitusKind;

typedef struct RaShard
{
	int64		id;
	int32		max_hash;		/* highest hash in the shard; its range begins after the previous shard's */
	int32		group;			/* Citus group of the node that stores the shard */
	char	   *name;			/* the shard's table name, quoted and qualified */
	Oid			relid;			/* the shard's table; InvalidOid if another node stores it */
} RaShard;

typedef struct RaCitusTable
{
	RaCitusKind kind;
	AttrNumber	attno;			/* the column whose hash selects a shard, or 0 */
	int			nshards;
	RaShard    *shards;			/* the table's shards, sorted by max_hash */
} RaCitusTable;

/* Is Citus installed in this database? */
extern bool ra_citus_installed(void);

/* This node's group; the coordinator has 0 */
extern int32 ra_citus_own_group(void);

/* Describe a table, in the current memory context.  Returns NULL if Citus does not manage it. */
extern RaCitusTable *ra_citus_table(Oid relid);

/* Return the index of the shard that stores the rows with this hash */
extern int	ra_citus_find_shard(const RaCitusTable *table, int32 hash);

/* Return the table that holds all rows of a table on this node: its only shard, or itself */
extern Oid	ra_table_storage(Oid relid);

/* For a partition or a shard, return the table that users address; for others, the table itself */
extern Oid	ra_root_table(Oid relid);

/* Does this process apply the changes of a shard that Citus moves or splits? */
extern bool ra_citus_applies_move(void);

/* The connection options, as DefElems, with which Citus would connect a role to a group's node */
extern List *ra_citus_credentials(int32 group, const char *role);

#endif							/* RA_CITUS_H */
