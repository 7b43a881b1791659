/*
 * placement.h
 *	  Where the rows of a stream are stored, if not simply in its table.
 *
 * A stream is "spread" if several nodes have rows of it: its table is distributed by Citus, or it
 * has the scope cluster.  See doc/internals/scale.md.
 */
#ifndef RA_PLACEMENT_H
#define RA_PLACEMENT_H

#include "postgres.h"

#include "access/transam.h"
#include "lib/stringinfo.h"
#include "tcop/dest.h"
#include "utils/timestamp.h"

#include "base/citus.h"
#include "features/define/featureset.h"

/* In place of a shard's index: the rows may be in any shard, or the table has none */
#define RA_ANY_SHARD (-1)

/* What a stream's rows are being read for */
typedef enum RaPurpose
{
	RA_FOR_HISTORY,				/* a node that does not answer is an error */
	RA_FOR_ANY_ROW,				/* such a node is left out, and noted as missing */
	RA_FOR_OWN_ROW				/* likewise, and the scored row belongs on this node */
} RaPurpose;

/*
 * The shared entities that screens read are one group, and those kept apart (RaEntity.apart) are
 * another.  Nodes agree on each by itself, so a draft feature on one node cannot disturb payments.
 */
typedef struct RaSharedGroup
{
	Bitmapset  *columns;		/* that its features read, with key and time; NULL if it is empty */
	uint64		definition;		/* a hash that is equal on nodes with the same features */
	struct RaRouting *routing;	/* scale/routing.c; NULL until needed */
} RaSharedGroup;

typedef struct RaPlacement
{
	bool		spread;
	RaCitusTable *citus;		/* NULL on plain nodes */
	AttrNumber	attno;			/* rows with equal values in it are on one node; or 0 */
	FmgrInfo	hash;			/* on Citus, that column's hash function */
	List	   *members;		/* names of the plain nodes that have the stream; NIL for all */
	bool		removed;		/* remove_node() has separated this node from those */
	List	   *owners;			/* names of the nodes that keep shared windows; NIL for all */
	uint32		stamp;			/* changes with the scope, even if that is changed back */

	RaSharedGroup groups[2];	/* by RaEntity.apart */

	/* in the worker; see scale/gather.c */
	TimestampTz waiting_since;	/* when a node first failed, or 0 if the last batch had all */
	bool		reported;		/* that has been logged */

	/* since ra_placement_begin() */
	RaPurpose	purpose;
	bool		bulk;			/* read over RA_CHANNEL_BULK_READ */
	bool		only_small;		/* leave windows unread that have more rows than a portion */
	bool		asked;			/* other nodes were needed */
	bool		shard_missing;	/* a node that has all rows of some entity did not answer */
	List	   *missing;		/* names of the nodes that did not answer */
} RaPlacement;

/* A query of a stream's table that any node can run */
typedef struct RaTableQuery
{
	StringInfoData sql;			/* without the table ... */
	int			table_at;		/* ... which belongs at this offset */
	int			nargs;
	Oid		   *types;
	Datum	   *args;			/* none is NULL */
	int			shard;			/* the only one with such rows, or RA_ANY_SHARD */
	bool		by_index;		/* an index must be used, whatever the planner expects */
	bool		own_too;		/* this node is asked like the others */
	bool		complete;		/* a node that does not answer is an error for any purpose */

	/*
	 * Receives the salt of the node whose rows are being passed.  If it is NULL, the second and
	 * third columns must be xmin and tableoid.  They are then set to an invalid ID and the salt.
	 */
	Oid		   *salt;

	/* A query that is in order of time can be limited to a portion of each node's rows */
	int			portion;		/* 0 for all rows */
	int			time_column;
	int64	   *cut;			/* lowered to the last time of a node that has a whole portion */
} RaTableQuery;

/*
 * Run a query on the other nodes that may have such rows, and pass the rows to "dest" with the
 * types in "desc".
 */
extern void (*ra_gather_hook) (RaFeatureSet *fs, const RaTableQuery *query, TupleDesc desc,
							   DestReceiver *dest);

/* The same, into a new tuplestore */
extern Tuplestorestate *ra_gather_all(RaFeatureSet *fs, const RaTableQuery *query, TupleDesc desc);

/* Plain nodes can have rows with equal keys, so the key hashes of other nodes' rows are salted */
static inline uint64
ra_salted_key(uint64 key, TransactionId xmin, Oid salt)
{
	return TransactionIdIsValid(xmin) ? key : key ^ salt;
}

static inline bool
ra_is_spread(const RaFeatureSet *fs)
{
	return fs->placement != NULL && fs->placement->spread;
}

static inline bool
ra_has_shared(const RaFeatureSet *fs)
{
	return fs->placement != NULL &&
		(fs->placement->groups[false].columns != NULL ||
		 fs->placement->groups[true].columns != NULL);
}

static inline int
ra_shard_count(const RaFeatureSet *fs)
{
	return fs->placement != NULL && fs->placement->citus != NULL ?
		fs->placement->citus->nshards : 0;
}

/* Return the shard of the rows that have these values, none of them NULL; or RA_ANY_SHARD */
extern int	ra_shard_of(const RaFeatureSet *fs, const RaColumns *columns, const Datum *values);

/* May other nodes have rows of an entity that is in this shard?  On Citus, entity may be NULL. */
extern bool ra_is_elsewhere(const RaFeatureSet *fs, const RaEntity *entity, int shard);

/* The OIDs of the tables that hold the stream's rows on this node; they may be partitioned */
extern List *ra_local_tables(const RaFeatureSet *fs);

/*
 * Return a FROM item named t for the rows that a group's node has in a shard.  Inheritance children
 * are excluded, because their rows are not captured either.
 */
#define RA_OWN_GROUP (-2)
extern char *ra_table_sql(const RaFeatureSet *fs, int32 group, int shard);

/* Return the text of a query for a group's node */
extern char *ra_query_sql(const RaFeatureSet *fs, const RaTableQuery *query, int32 group);

/* Say why the stream and its sources are read from now on, and forget which nodes were missing */
extern void ra_placement_begin(RaFeatureSet *fs, RaPurpose purpose);

/* Note that a node's rows are missing from features */
extern void ra_note_missing_node(RaFeatureSet *fs, const char *node);

/* Add a name to a list unless it is there already */
extern List *ra_add_name(List *names, const char *name);
extern bool ra_has_name(const List *names, const char *name);

/*
 * A screen waits for other nodes for only a part of its timeout, so that it can still decide by its
 * local entities.  ra_nodes_limit() starts these milliseconds, or lifts the limit if given 0.
 * ra_nodes_deadline() returns their end, or PG_INT64_MAX.
 */
extern int	ra_nodes_patience;
extern void ra_nodes_limit(int ms);
extern TimestampTz ra_nodes_deadline(void);

static inline bool
ra_nodes_out_of_time(void)
{
	return ra_nodes_patience > 0 && GetCurrentTimestamp() >= ra_nodes_deadline();
}

/* Return the missing nodes of the stream and its sources, separated by commas; NULL if none */
extern char *ra_missing_nodes(const RaFeatureSet *fs);

#endif							/* RA_PLACEMENT_H */
