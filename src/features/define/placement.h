/*
 * placement.h
 *	  Where the rows of a stream are stored, if not simply in its table.
 *
 * A stream is "spread" if several nodes have rows of it: its table is distributed by Citus, or it
 * has the scope cluster.  See src/scale/README.md.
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
	RA_FOR_HISTORY,				/* past events are read; a node that does not answer is an error */
	RA_FOR_ANY_ROW,				/* a row is scored; a node that does not answer is left out, and noted as missing */
	RA_FOR_OWN_ROW				/* like RA_FOR_ANY_ROW, and the scored row belongs on this node */
} RaPurpose;

/*
 * The shared entities that screens read are one group, and those kept apart (RaEntity.apart) are
 * another.  Nodes agree on each group separately, so a draft feature on one node cannot disturb payments.
 */
typedef struct RaSharedGroup
{
	Bitmapset  *columns;		/* columns that the group's features read, plus key and time; NULL if it has none */
	uint64		definition;		/* a hash that is equal on nodes with the same features */
	struct RaRouting *routing;	/* which node owns which window (scale/transport/routing.c); NULL until needed */
} RaSharedGroup;

typedef struct RaPlacement
{
	bool		spread;
	RaCitusTable *citus;		/* the Citus table's distribution; NULL on plain nodes */
	AttrNumber	attno;			/* column whose equal values are always on one node; 0 if there is none */
	FmgrInfo	hash;			/* on Citus, that column's hash function */
	List	   *members;		/* names of the plain nodes that have the stream; NIL for all */
	bool		removed;		/* true if remove_node() has separated this node from the members */
	List	   *owners;			/* names of the nodes that keep shared windows; NIL for all */
	uint32		stamp;			/* value that changes with the stream's scope, even if that is changed back */

	RaSharedGroup groups[2];	/* indexed by RaEntity.apart */

	/* used only in the worker; see scale/transport/gather.c */
	TimestampTz waiting_since;	/* when a node first failed to answer; 0 if all answered the last batch */
	bool		reported;		/* true if that failure has been logged */

	/* state of the current read; reset by ra_placement_begin() */
	RaPurpose	purpose;
	bool		bulk;			/* true to read over RA_CHANNEL_BULK_READ */
	bool		only_small;		/* true to skip the windows that have more rows than one portion */
	bool		asked;			/* true if other nodes had to be asked */
	bool		shard_missing;	/* true if a node that has all rows of some entity did not answer */
	List	   *missing;		/* names of the nodes that did not answer */
} RaPlacement;

/* A query of a stream's table that any node can run */
typedef struct RaTableQuery
{
	StringInfoData sql;			/* text of the query, without the table's name */
	int			table_at;		/* offset in "sql" at which the table's name is inserted */
	int			nargs;
	Oid		   *types;
	Datum	   *args;			/* values of the parameters; none is NULL */
	int			shard;			/* index of the only shard that has matching rows, or RA_ANY_SHARD */
	bool		by_index;		/* true to force an index scan, whatever the planner estimates */
	bool		own_too;		/* true if this node is queried too, like the others */
	bool		complete;		/* true if a node that does not answer is an error for every RaPurpose */

	/*
	 * *salt receives the salt (see ra_salted_key()) of the node whose rows are being passed.  If the pointer is
	 * NULL, the query's second and third columns must be xmin and tableoid; they are then replaced by an invalid
	 * xid and the salt.
	 */
	Oid		   *salt;

	/* A query that is in order of time can be limited to a portion of each node's rows */
	int			portion;		/* maximum number of rows from each node; 0 for all rows */
	int			time_column;
	int64	   *cut;			/* *cut is lowered to the last time from any node that fills its portion */
} RaTableQuery;

/*
 * Run a query on the other nodes that may have such rows, and pass the rows to "dest" with the
 * types in "desc".
 */
extern void (*ra_gather_hook) (RaFeatureSet *fs, const RaTableQuery *query, TupleDesc desc,
							   DestReceiver *dest);

/* Like ra_gather_hook, but return the rows in a new tuplestore */
extern Tuplestorestate *ra_gather_all(RaFeatureSet *fs, const RaTableQuery *query, TupleDesc desc);

/* Return a row's key hash, salted if the row is another node's, because plain nodes can have equal keys */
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

/* Return the OIDs of the tables that hold the stream's rows on this node; they may be partitioned */
extern List *ra_local_tables(const RaFeatureSet *fs);

/*
 * Return a FROM item named t for the rows that the node of a Citus group has in a shard.
 * Inheritance children are excluded, because their rows are not captured either.
 */
#define RA_OWN_GROUP (-2)
extern char *ra_table_sql(const RaFeatureSet *fs, int32 group, int shard);

/* Return the text of a query for the node of a Citus group */
extern char *ra_query_sql(const RaFeatureSet *fs, const RaTableQuery *query, int32 group);

/* Begin reading the stream and its sources for a purpose, and forget which nodes were missing */
extern void ra_placement_begin(RaFeatureSet *fs, RaPurpose purpose);

/* Note that a node's rows are missing from features */
extern void ra_note_missing_node(RaFeatureSet *fs, const char *node);

/* Add a name to a list unless it is there already */
extern List *ra_add_name(List *names, const char *name);
extern bool ra_has_name(const List *names, const char *name);

/*
 * A screen waits for other nodes for only a part of its timeout, so that it can still decide by its
 * local entities.  ra_nodes_limit() starts that time limit, or lifts it if given 0.  ra_nodes_deadline() returns its
 * end, or PG_INT64_MAX.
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
