/*
 * routing.h
 *	  The nodes of a spread stream, and which of them owns a shared window.
 */
#ifndef RA_ROUTING_H
#define RA_ROUTING_H

#include "postgres.h"

#include "core/rendezvous.h"
#include "features/compute/shared.h"
#include "rules/load/ruleset.h"

/* Entities hash to this many slots, each of which has an owner */
#define RA_OWNER_SLOTS 1024

/* A node that stores rows of the stream */
typedef struct RaPeer
{
	char	   *name;
	int32		group;			/* the node's Citus group */
	bool		self;
	Oid			salt;			/* salt for the keys of its rows; see ra_salted_key() */
} RaPeer;

/* All lists are in an order that is the same on every node */
typedef struct RaRouting
{
	uint64		generation;		/* version of the foreign servers from which the routing was made */
	bool		apart;			/* true if the routing is for the RaSharedGroup that is kept apart */
	List	   *peers;			/* RaPeers */
	uint64		topology;		/* a hash of the peers, the owners and the shards */
	uint64		signature;		/* hash of the topology, columns and features; equal on nodes that agree */

	List	   *columns;		/* indexes of the captured columns that owners get */
	List	   *lookups;		/* indexes of the lookups that owners answer */
	List	   *entity_lookups; /* one of those lookups for each entity */
	List	  **features;		/* by lookup, the indexes of its features */
	struct RaCodec *column_codecs;	/* by captured column; set only for those in "columns" */
	struct RaCodec *feature_codecs; /* by feature; set only for those in "features" */

	int			nowners;
	RaRendezvousNode *owners;
	int16		slots[RA_OWNER_SLOTS];	/* by slot, the index in "owners"; -1 until needed */
	uint64	   *portable;		/* by entity, a bitmap of the columns whose hash is equal on all nodes */
} RaRouting;

/* Return the routing of an RaSharedGroup.  It lives as long as the feature set. */
extern RaRouting *ra_routing(RaFeatureSet *fs, bool apart);

/* Return the kind of rule set to use for a group.  The rule set of screens has no draft or shadow rules. */
static inline RaRuleSetKind
ra_group_ruleset(bool apart)
{
	return apart ? RA_COMPLETE : RA_FOR_SCREENS;
}

/* Does an entity belong to the routing's group? */
static inline bool
ra_is_routed(const RaRouting *routing, const RaEntity *entity)
{
	return entity->shared && entity->apart == routing->apart;
}

/* Return the index of a request's owner, or -1 if it has no window that an owner keeps */
extern int	ra_first_owner(const RaFeatureSet *fs, RaRouting *routing, const RaRequest *request);

/* Like ra_first_owner(), but choose among the owners that are not down; also returns -1 if all are down */
extern int	ra_live_owner(const RaFeatureSet *fs, RaRouting *routing, const RaRequest *request);

/* Return a node's position among the peers, or -1 */
extern int	ra_peer_position(const RaRouting *routing, const char *node);

/* Return the salt for the keys of a node's rows; 0 for this node, and on Citus */
extern Oid	ra_node_salt(const RaFeatureSet *fs, const char *node);

/*
 * Return a number that changes when the routing's signature does, and whenever what this node's rows contribute to
 * shared windows may have changed without a queued event.
 */
extern uint64 ra_shared_state(const RaFeatureSet *fs, const RaRouting *routing);

/* Combine "state" with the part of ra_shared_state() that depends on the features, and not on the nodes */
extern uint64 ra_hash_shared_features(const RaFeatureSet *fs, const RaRouting *routing, uint64 state);

#endif							/* RA_ROUTING_H */
