/*
 * routing.c
 *	  The nodes of a spread stream, and which of them owns a shared window.
 *
 * Each node works this out for itself, from its foreign servers or Citus' catalog.  Every message carries a
 * signature of the result, and a node with a different signature declines the message.  So nodes need no protocol
 * to change owners or features: while they disagree, windows are read from the tables.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "port/pg_bitutils.h"
#include "storage/latch.h"
#include "utils/builtins.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"
#include "utils/wait_event.h"

#include "base/guc.h"
#include "base/invalidate.h"
#include "cluster/net/options.h"
#include "features/compute/last.h"
#include "runtime/shmem.h"
#include "scale/transport/message.h"

/* A session waits this long for the worker to make the foreign server of a new node of Citus */
#define NEW_NODE_MS 1000
#define NEW_NODE_POLL_MS 20

/* Something to be sorted by name */
typedef struct Named
{
	const char *name;
	int			index;
} Named;

/* Incremented when a foreign server changes; 0 until the callback is registered */
static uint64 generation = 0;

static void server_changed(int cacheid, uint32 hash);
static List *plain_peers(const RaFeatureSet *fs);
static List *citus_peers(const RaFeatureSet *fs, uint64 *signature);
static char *name_of_group(int32 group);
static RaPeer *make_peer(const RaFeatureSet *fs, char *name, int32 group, bool self);
static void choose_owners(const RaFeatureSet *fs, RaRouting *routing);
static void list_columns(const RaFeatureSet *fs, RaRouting *routing);
static void list_lookups(const RaFeatureSet *fs, RaRouting *routing);
static uint64 portable_columns(const RaColumns *columns);
static int	slot_of(const RaFeatureSet *fs, const RaRouting *routing, const RaRequest *request);
static int	pick_owner(const RaRendezvousNode *owners, int n, int slot);
static List *add_named(List *list, const char *name, int index);
static List *sorted_indexes(List *named);
static int	compare_names(const ListCell *a, const ListCell *b);

static inline uint64
hash_name(uint64 seed, const char *name)
{
	return hash_bytes_extended((const unsigned char *) name, (int) strlen(name), seed);
}

RaRouting *
ra_routing(RaFeatureSet *fs, bool apart)
{
	RaSharedGroup *group = &fs->placement->groups[apart];
	RaRouting  *routing = group->routing;
	MemoryContext caller;

	if (generation == 0)
	{
		ra_on_syscache(FOREIGNSERVEROID, server_changed);
		generation++;
	}
	if (routing != NULL && routing->generation == generation)
		return routing;

	caller = MemoryContextSwitchTo(fs->cxt);
	routing = palloc0(sizeof(RaRouting));
	routing->generation = generation;
	routing->apart = apart;
	routing->peers = ra_shard_count(fs) > 0 ?
		citus_peers(fs, &routing->topology) : plain_peers(fs);
	list_sort(routing->peers, compare_names);
	choose_owners(fs, routing);
	routing->signature = hash_combine64(routing->topology, group->definition);
	list_columns(fs, routing);
	list_lookups(fs, routing);
	MemoryContextSwitchTo(caller);
	group->routing = routing;
	return routing;
}

static void
server_changed(int cacheid, uint32 hash)
{
	generation++;
}

static bool
is_unset_or(const ForeignServer *server, const char *option, const char *value)
{
	const char *given = ra_option(server->options, option);

	return given == NULL || strcmp(given, value) == 0;
}

/*
 * Return RaPeers for this node and the stream's other members.  Foreign servers that are only a second name for a
 * node, or lead to another cluster, are left out.  A node that was added after the last publication is no member
 * yet.
 */
static List *
plain_peers(const RaFeatureSet *fs)
{
	List	   *peers = list_make1(make_peer(fs, ra_node_name, 0, true));
	ListCell   *lc;

	foreach(lc, ra_node_names())
	{
		const ForeignServer *server = ra_node_server(lfirst(lc), true);

		if (server != NULL && strcmp(server->servername, ra_node_name) != 0 &&
			(fs->placement->members == NIL ||
			 ra_has_name(fs->placement->members, server->servername)) &&
			is_unset_or(server, "node_name", server->servername) &&
			is_unset_or(server, "cluster_name", ra_cluster_name))
			peers = lappend(peers, make_peer(fs, server->servername, 0, false));
	}
	return peers;
}

/* Return RaPeers for the nodes that have shards, and add the shards' placement to *signature */
static List *
citus_peers(const RaFeatureSet *fs, uint64 *signature)
{
	const RaCitusTable *table = fs->placement->citus;
	List	   *groups = NIL;
	List	   *peers = NIL;

	for (const RaShard *shard = table->shards; shard < table->shards + table->nshards; shard++)
	{
		*signature = hash_combine64(hash_combine64(*signature, shard->id), shard->group);
		if (list_member_int(groups, shard->group))
			continue;
		groups = lappend_int(groups, shard->group);
		peers = lappend(peers, make_peer(fs, name_of_group(shard->group), shard->group,
										 OidIsValid(shard->relid)));
	}
	return peers;
}

/*
 * Return the name of a group's foreign server or, if there is none, a name that cannot be reached
 */
static char *
name_of_group(int32 group)
{
	for (int waited = 0;; waited += NEW_NODE_POLL_MS)
	{
		ListCell   *lc;

		foreach(lc, ra_node_names())
		{
			const ForeignServer *server = ra_node_server(lfirst(lc), true);
			const char *option = server ? ra_option(server->options, RA_CITUS_GROUP_OPTION) : NULL;

			if (option != NULL && pg_strtoint32(option) == group)
				return server->servername;
		}
		if (MyBackendType != B_BACKEND || waited >= NEW_NODE_MS)
			return psprintf("Citus group %d", group);
		ra_wake_first_worker();
		(void) WaitLatch(MyLatch, WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, NEW_NODE_POLL_MS,
						 PG_WAIT_EXTENSION);
		CHECK_FOR_INTERRUPTS();
		AcceptInvalidationMessages();
	}
}

static RaPeer *
make_peer(const RaFeatureSet *fs, char *name, int32 group, bool self)
{
	RaPeer	   *peer = palloc(sizeof(RaPeer));

	*peer = (RaPeer) {name, group, self, ra_node_salt(fs, name)};
	return peer;
}

Oid
ra_node_salt(const RaFeatureSet *fs, const char *node)
{
	return ra_shard_count(fs) > 0 || strcmp(node, ra_node_name) == 0 ? 0 :
		(Oid) hash_name(0, node) | 1;
}

/* Set the routing's owners: the peers that set_owners() has named or, if there are none, all peers */
static void
choose_owners(const RaFeatureSet *fs, RaRouting *routing)
{
	List	   *chosen = NIL;
	ListCell   *lc;
	ListCell   *wanted;

	foreach(lc, routing->peers)
	{
		RaPeer	   *peer = lfirst(lc);

		routing->topology = hash_name(routing->topology, peer->name);
		foreach(wanted, fs->placement->owners)
		{
			if (strcmp(lfirst(wanted), peer->name) == 0)
				chosen = list_append_unique_ptr(chosen, peer);
		}
	}
	routing->owners = palloc(list_length(routing->peers) * sizeof(RaRendezvousNode));
	foreach(lc, chosen != NIL ? chosen : routing->peers)
	{
		const char *name = ((RaPeer *) lfirst(lc))->name;

		routing->topology = hash_name(routing->topology, name);
		routing->owners[routing->nowners++] = (RaRendezvousNode) {name, strlen(name), 1};
	}
	memset(routing->slots, -1, sizeof(routing->slots));
}

static void
list_columns(const RaFeatureSet *fs, RaRouting *routing)
{
	List	   *columns = NIL;

	routing->column_codecs = palloc(fs->ncaptured * sizeof(RaCodec));
	for (int i = 0; i < fs->ncaptured; i++)
	{
		Form_pg_attribute att = TupleDescAttr(fs->row->tts_tupleDescriptor, fs->captured[i] - 1);

		if (!bms_is_member(fs->captured[i], fs->placement->groups[routing->apart].columns))
			continue;
		columns = add_named(columns, NameStr(att->attname), i);
		ra_codec_init(&routing->column_codecs[i], att->atttypid);
		routing->signature += hash_name(hash_name(0, NameStr(att->attname)),
										format_type_be_qualified(att->atttypid));
	}
	routing->columns = sorted_indexes(columns);
}

/* List the lookups that owners answer; not those with nested features, which read windows of other owners */
static void
list_lookups(const RaFeatureSet *fs, RaRouting *routing)
{
	List	   *lookups = NIL;
	Bitmapset  *entities = NULL;
	ListCell   *lc;

	routing->features = (List **) palloc0(fs->nlookups * sizeof(List *));
	routing->feature_codecs = palloc(fs->nfeatures * sizeof(RaCodec));
	routing->portable = palloc0(fs->nentities * sizeof(uint64));
	for (int l = 0; l < fs->nlookups; l++)
	{
		const RaLookup *lookup = &fs->lookups[l];
		List	   *features = NIL;

		if (!ra_is_routed(routing, &fs->entities[lookup->entity]) || lookup->nfeatures == 0 ||
			ra_lookup_has_nested(fs, lookup))
			continue;
		for (const int *f = lookup->features; f < lookup->features + lookup->nfeatures; f++)
		{
			features = add_named(features, fs->features[*f].name, *f);
			ra_codec_init(&routing->feature_codecs[*f], fs->features[*f].result_type);
		}
		routing->features[l] = sorted_indexes(features);
		lookups = add_named(lookups, fs->features[linitial_int(routing->features[l])].name, l);
	}
	routing->lookups = sorted_indexes(lookups);
	foreach(lc, routing->lookups)
	{
		int			entity = fs->lookups[lfirst_int(lc)].entity;
		bool		first = !bms_is_member(entity, entities);
		ListCell   *f;

		if (first)
			routing->entity_lookups = lappend_int(routing->entity_lookups, lfirst_int(lc));
		entities = bms_add_member(entities, entity);
		routing->portable[entity] = portable_columns(&fs->entities[entity].columns);

		/* nodes must also agree on how features are grouped, and on what selects an owner */
		routing->signature = hash_combine64(hash_combine64(routing->signature, first),
											pg_popcount64(routing->portable[entity]));
		foreach(f, routing->features[lfirst_int(lc)])
			routing->signature = hash_name(routing->signature, fs->features[lfirst_int(f)].name);
	}
}

/*
 * Return a bitmap of the columns whose hash is equal on all nodes.  Hashes of enums depend on OIDs, and those under
 * nondeterministic collations on the ICU version.
 */
static uint64
portable_columns(const RaColumns *columns)
{
	uint64		portable = 0;

	for (int i = 0; i < Min(columns->n, 64); i++)
	{
		Oid			type = getBaseType(columns->types[i]);
		Oid			collation = columns->collations[i];

		if (get_typtype(type) == TYPTYPE_BASE && !type_is_array(type) &&
			(!OidIsValid(collation) || get_collation_isdeterministic(collation)))
			portable |= UINT64CONST(1) << i;
	}
	return portable;
}

/* Return the slot of a request's window, or -1 if it has none that an owner keeps */
static int
slot_of(const RaFeatureSet *fs, const RaRouting *routing, const RaRequest *request)
{
	int			entity = fs->lookups[request->lookup].entity;
	const RaColumns *columns = &fs->entities[entity].columns;
	const Datum *values;
	uint64		slot = 0;

	if (routing->features[request->lookup] == NIL || !request->row->timed ||
		(values = ra_lookup_values(fs, ra_request_columns(fs, request), request->row)) == NULL)
		return -1;

	/* a sum does not depend on the order of the columns */
	for (int i = 0; i < Min(columns->n, 64); i++)
	{
		if ((routing->portable[entity] >> i & 1) != 0)
			slot += DatumGetUInt64(FunctionCall2Coll(&columns->hash[i], columns->collations[i],
													 values[i], Int64GetDatum(0)));
	}
	return (int) (slot % RA_OWNER_SLOTS);
}

/* Return which of n owners gets a slot */
static int
pick_owner(const RaRendezvousNode *owners, int n, int slot)
{
	char		key[12];

	return (int) ra_rendezvous_pick(owners, n, key, pg_ltoa(slot, key));
}

int
ra_first_owner(const RaFeatureSet *fs, RaRouting *routing, const RaRequest *request)
{
	int			slot = slot_of(fs, routing, request);

	if (slot >= 0 && routing->slots[slot] < 0)
		routing->slots[slot] = (int16) pick_owner(routing->owners, routing->nowners, slot);
	return slot >= 0 ? routing->slots[slot] : -1;
}

int
ra_live_owner(const RaFeatureSet *fs, RaRouting *routing, const RaRequest *request)
{
	int			owner = ra_first_owner(fs, routing, request);
	RaRendezvousNode *live;
	List	   *indexes = NIL;

	if (owner < 0 || !ra_node_is_down(routing->owners[owner].name))
		return owner;
	live = palloc(routing->nowners * sizeof(RaRendezvousNode));
	for (int o = 0; o < routing->nowners; o++)
	{
		if (ra_node_is_down(routing->owners[o].name))
			continue;
		live[list_length(indexes)] = routing->owners[o];
		indexes = lappend_int(indexes, o);
	}
	return indexes == NIL ? -1 :
		list_nth_int(indexes,
					 pick_owner(live, list_length(indexes), slot_of(fs, routing, request)));
}

int
ra_peer_position(const RaRouting *routing, const char *node)
{
	ListCell   *lc;

	foreach(lc, routing->peers)
	{
		if (strcmp(((RaPeer *) lfirst(lc))->name, node) == 0)
			return foreach_current_index(lc);
	}
	return -1;
}

uint64
ra_shared_state(const RaFeatureSet *fs, const RaRouting *routing)
{
	return ra_hash_shared_features(fs, routing, hash_combine64(routing->signature, fs->placement->stamp));
}

uint64
ra_hash_shared_features(const RaFeatureSet *fs, const RaRouting *routing, uint64 state)
{
	for (const RaFeature *feature = fs->features; feature < fs->features + fs->nfeatures; feature++)
	{
		const RaEntity *entity = &fs->entities[fs->lookups[feature->lookup].entity];

		if (ra_is_routed(routing, entity))
			state = hash_combine64(hash_combine64(state, feature->stamp), entity->layout_hash);
	}
	return state;
}

static List *
add_named(List *list, const char *name, int index)
{
	Named	   *named = palloc(sizeof(Named));

	*named = (Named) {name, index};
	return lappend(list, named);
}

/* Return the indexes in a list of Named, in the order of the names */
static List *
sorted_indexes(List *named)
{
	List	   *indexes = NIL;
	ListCell   *lc;

	list_sort(named, compare_names);
	foreach(lc, named)
		indexes = lappend_int(indexes, ((Named *) lfirst(lc))->index);
	return indexes;
}

/* Compare structs whose first member is a name */
static int
compare_names(const ListCell *a, const ListCell *b)
{
	return strcmp(*(const char **) lfirst(a), *(const char **) lfirst(b));
}
