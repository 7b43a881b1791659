/*
 * citus.c
 *	  Reads Citus' catalogs, without linking to Citus.
 *
 * A table that Citus manages is empty on every node.  Its rows are in shards: ordinary tables whose
 * names end in the shard's ID.  A moved shard stays on its old node for a while, so only
 * pg_dist_placement tells which ones count.  Citus invalidates the table's relcache entry whenever
 * its shards change, so callers can cache the results until that invalidation.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/partition.h"
#include "catalog/pg_namespace.h"
#include "common/hashfn.h"
#include "executor/spi.h"
#include "libpq-fe.h"
#include "mb/pg_wchar.h"
#include "nodes/makefuncs.h"
#include "replication/logicalworker.h"
#include "replication/worker_internal.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "base/citus.h"

/* pg_dist_placement.shardstate of a placement that counts */
#define SHARD_ACTIVE 1

/* The subscriptions of moves and splits have names that begin like this */
#define MOVE_SUBSCRIPTION "citus_shard_"

/* A scan of one of the catalogs.  Columns are found by name, since versions of Citus differ. */
typedef struct CatalogScan
{
	Relation	rel;
	SysScanDesc scan;
	HeapTuple	row;
} CatalogScan;

static CatalogScan scan_all(const char *catalog);
static CatalogScan scan_by(const char *catalog, const char *index, const char *column,
						   RegProcedure equal, Datum value);
static bool next_row(CatalogScan *scan);
static Datum field(const CatalogScan *scan, const char *column);
static void read_shards(RaCitusTable *table, Oid relid);
static int32 group_of_shard(int64 id, int32 preferred);
static int	compare_shards(const void *a, const void *b);
static char *shard_name(Oid relid, int64 id);
static Oid	table_of_shard(Oid relid);
static List *add_conninfo(List *options, const char *conninfo);

static inline Oid
catalog_relid(const char *name)
{
	return get_relname_relid(name, PG_CATALOG_NAMESPACE);
}

bool
ra_citus_installed(void)
{
	return OidIsValid(catalog_relid("pg_dist_placement"));
}

int32
ra_citus_own_group(void)
{
	CatalogScan scan = scan_all("pg_dist_local_group");
	int32		group = 0;

	while (next_row(&scan))
		group = DatumGetInt32(field(&scan, "groupid"));
	return group;
}

RaCitusTable *
ra_citus_table(Oid relid)
{
	RaCitusTable *table = NULL;
	CatalogScan scan;

	if (!ra_citus_installed())
		return NULL;
	scan = scan_by("pg_dist_partition", "pg_dist_partition_logical_relid_index", "logicalrelid",
				   F_OIDEQ, ObjectIdGetDatum(relid));
	while (next_row(&scan))
	{
		char		method = DatumGetChar(field(&scan, "partmethod"));

		table = palloc0(sizeof(RaCitusTable));
		table->kind = RA_CITUS_DISTRIBUTED;
		if (method == 'h')
			table->attno =
				castNode(Var, stringToNode(TextDatumGetCString(field(&scan, "partkey"))))->varattno;
		else if (method == 'n' && DatumGetChar(field(&scan, "repmodel")) == 't')
			table->kind = RA_CITUS_REFERENCE;
		else if (method == 'n' && DatumGetInt32(field(&scan, "colocationid")) == 0)
			table->kind = RA_CITUS_LOCAL;
	}
	if (table != NULL)
		read_shards(table, relid);
	return table != NULL && table->nshards > 0 ? table : NULL;
}

static void
read_shards(RaCitusTable *table, Oid relid)
{
	Oid			schema = get_rel_namespace(relid);
	int32		own_group = ra_citus_own_group();
	int			room = 32;
	CatalogScan scan = scan_by("pg_dist_shard", "pg_dist_shard_logical_relid_index", "logicalrelid",
							   F_OIDEQ, ObjectIdGetDatum(relid));

	table->shards = palloc(room * sizeof(RaShard));
	while (next_row(&scan))
	{
		RaShard		shard = {DatumGetInt64(field(&scan, "shardid")), PG_INT32_MAX};
		char	   *name = shard_name(relid, shard.id);

		if (name == NULL)
			continue;
		if (table->attno != 0)
			shard.max_hash = pg_strtoint32(TextDatumGetCString(field(&scan, "shardmaxvalue")));
		shard.group = group_of_shard(shard.id, own_group);
		shard.name = quote_qualified_identifier(get_namespace_name(schema), name);
		shard.relid = shard.group == own_group ? get_relname_relid(name, schema) : InvalidOid;
		if (table->nshards == room)
			table->shards = repalloc(table->shards, (room *= 2) * sizeof(RaShard));
		table->shards[table->nshards++] = shard;
	}
	qsort(table->shards, table->nshards, sizeof(RaShard), compare_shards);
}

/* Return a group that stores the shard, the preferred one if possible; -1 if there is none */
static int32
group_of_shard(int64 id, int32 preferred)
{
	CatalogScan scan = scan_by("pg_dist_placement", "pg_dist_placement_shardid_index", "shardid",
							   F_INT8EQ, Int64GetDatum(id));
	int32		group = -1;

	while (next_row(&scan))
	{
		if (group != preferred && DatumGetInt32(field(&scan, "shardstate")) == SHARD_ACTIVE)
			group = DatumGetInt32(field(&scan, "groupid"));
	}
	return group;
}

static int
compare_shards(const void *a, const void *b)
{
	int32		x = ((const RaShard *) a)->max_hash;
	int32		y = ((const RaShard *) b)->max_hash;

	return (x > y) - (x < y);
}

int
ra_citus_find_shard(const RaCitusTable *table, int32 hash)
{
	int			lo = 0;
	int			hi = table->nshards - 1;

	while (lo < hi)
	{
		int			middle = lo + (hi - lo) / 2;

		if (table->shards[middle].max_hash < hash)
			lo = middle + 1;
		else
			hi = middle;
	}
	return lo;
}

/*
 * Return the name of a table's shard, or NULL if the table is gone.  If the ID does not fit behind
 * the table's name, a hash replaces the end of that name.
 */
static char *
shard_name(Oid relid, int64 id)
{
	char	   *table = get_rel_name(relid);
	char	   *suffix = psprintf("_" INT64_FORMAT, id);
	int			length;

	if (table == NULL)
		return NULL;
	length = (int) strlen(table);
	if (length + strlen(suffix) >= NAMEDATALEN)
		suffix = psprintf("_%08x%s", hash_bytes((unsigned char *) table, length), suffix);
	return psprintf("%.*s%s", pg_mbcliplen(table, length, NAMEDATALEN - 1 - (int) strlen(suffix)),
					table, suffix);
}

Oid
ra_table_storage(Oid relid)
{
	const RaCitusTable *table = ra_citus_table(relid);

	return table != NULL && table->nshards == 1 && OidIsValid(table->shards->relid) ?
		table->shards->relid : relid;
}

Oid
ra_root_table(Oid relid)
{
	List	   *ancestors = get_rel_relispartition(relid) ? get_partition_ancestors(relid) : NIL;
	Oid			root = ancestors != NIL ? llast_oid(ancestors) : relid;

	return ra_citus_installed() ? table_of_shard(root) : root;
}

/* Return the table that a shard belongs to, or relid itself if it is no shard */
static Oid
table_of_shard(Oid relid)
{
	const char *name = get_rel_name(relid);
	const char *suffix = name != NULL ? strrchr(name, '_') : NULL;
	int64		id = suffix != NULL ? strtoi64(suffix + 1, NULL, 10) : 0;
	Oid			result = relid;
	CatalogScan scan;

	if (id <= 0)
		return relid;
	scan = scan_by("pg_dist_shard", "pg_dist_shard_shardid_index", "shardid", F_INT8EQ,
				   Int64GetDatum(id));
	while (next_row(&scan))
	{
		Oid			table = DatumGetObjectId(field(&scan, "logicalrelid"));
		const char *expected = shard_name(table, id);

		if (expected != NULL && get_relname_relid(expected, get_rel_namespace(table)) == relid)
			result = table;
	}
	return result;
}

bool
ra_citus_applies_move(void)
{
	return IsLogicalWorker() && MySubscription != NULL &&
		strncmp(MySubscription->name, MOVE_SUBSCRIPTION, strlen(MOVE_SUBSCRIPTION)) == 0;
}

List *
ra_citus_credentials(int32 group, const char *role)
{
	List	   *options = add_conninfo(NIL, GetConfigOption("citus.node_conninfo", true, false));
	List	   *node_ids = NIL;
	const char *authinfo = NULL;
	CatalogScan scan;

	if (!ra_citus_installed())
		return NIL;
	for (scan = scan_all("pg_dist_node"); next_row(&scan);)
	{
		if (DatumGetInt32(field(&scan, "groupid")) == group)
			node_ids = lappend_int(node_ids, DatumGetInt32(field(&scan, "nodeid")));
	}

	/* the row for node 0 applies to nodes that have none of their own */
	for (scan = scan_all("pg_dist_authinfo"); next_row(&scan);)
	{
		int32		node_id = DatumGetInt32(field(&scan, "nodeid"));

		if (namestrcmp(DatumGetName(field(&scan, "rolename")), role) == 0 &&
			(node_id == 0 ? authinfo == NULL : list_member_int(node_ids, node_id)))
			authinfo = TextDatumGetCString(field(&scan, "authinfo"));
	}
	return add_conninfo(options, authinfo);
}

/* Append the options of a connection string, which may be NULL */
static List *
add_conninfo(List *options, const char *conninfo)
{
	PQconninfoOption *parsed = conninfo != NULL ? PQconninfoParse(conninfo, NULL) : NULL;

	for (const PQconninfoOption *option = parsed; option && option->keyword; option++)
	{
		if (option->val != NULL)
			options = lappend(options, makeDefElem(pstrdup(option->keyword),
												   (Node *) makeString(pstrdup(option->val)), -1));
	}
	PQconninfoFree(parsed);
	return options;
}

static CatalogScan
scan_all(const char *catalog)
{
	Relation	rel = table_open(catalog_relid(catalog), AccessShareLock);

	return (CatalogScan) {rel, systable_beginscan(rel, InvalidOid, false, NULL, 0, NULL)};
}

/* Begin a scan for the rows that have a value in the first column of an index */
static CatalogScan
scan_by(const char *catalog, const char *index, const char *column, RegProcedure equal, Datum value)
{
	Relation	rel = table_open(catalog_relid(catalog), AccessShareLock);
	Oid			indexid = catalog_relid(index);
	ScanKeyData key;

	ScanKeyInit(&key, get_attnum(RelationGetRelid(rel), column), BTEqualStrategyNumber, equal,
				value);
	return (CatalogScan) {rel, systable_beginscan(rel, indexid, OidIsValid(indexid), NULL, 1,
												  &key)};
}

/* Advance to the next row.  After the last one, end the scan and return false. */
static bool
next_row(CatalogScan *scan)
{
	scan->row = systable_getnext(scan->scan);
	if (scan->row != NULL)
		return true;
	systable_endscan(scan->scan);
	table_close(scan->rel, AccessShareLock);
	return false;
}

static Datum
field(const CatalogScan *scan, const char *column)
{
	TupleDesc	desc = RelationGetDescr(scan->rel);
	bool		isnull;
	Datum		value = SPI_getbinval(scan->row, desc, SPI_fnumber(desc, column), &isnull);

	if (isnull)
		elog(ERROR, "column \"%s\" of %s is missing or null", column,
			 RelationGetRelationName(scan->rel));
	return value;
}
