/*
 * placement.c
 *	  Finds the shards and nodes that have a stream's rows, and names them in queries.
 *
 * Queries name shards directly.  Through Citus' own table they could not use our snapshots or see
 * system columns, and a trigger on a shard could not run them at all.
 */
#include "postgres.h"

#include "catalog/pg_class.h"
#include "executor/tstoreReceiver.h"
#include "miscadmin.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/tuplestore.h"

#include "features/define/placement.h"

void		(*ra_gather_hook) (RaFeatureSet *fs, const RaTableQuery *query, TupleDesc desc,
							   DestReceiver *dest) = NULL;

int			ra_nodes_patience = 0;
static TimestampTz nodes_deadline;
static bool nodes_asked;		/* true if another node has been asked since ra_nodes_limit() */

static char *union_sql(const RaFeatureSet *fs, const char *table, const char *only, List *shards);

int
ra_shard_of(const RaFeatureSet *fs, const RaColumns *columns, const Datum *values)
{
	RaPlacement *placement = fs->placement;

	if (ra_shard_count(fs) <= 1)
		return ra_shard_count(fs) == 1 ? 0 : RA_ANY_SHARD;
	for (int i = 0; i < columns->n; i++)
	{
		if (columns->attnos[i] == placement->attno)
			return ra_citus_find_shard(placement->citus,
									   DatumGetInt32(FunctionCall1Coll(&placement->hash,
																	   columns->collations[i],
																	   values[i])));
	}
	return RA_ANY_SHARD;
}

bool
ra_is_elsewhere(const RaFeatureSet *fs, const RaEntity *entity, int shard)
{
	const RaPlacement *placement = fs->placement;

	if (!ra_is_spread(fs))
		return false;
	if (placement->citus != NULL)
		return shard == RA_ANY_SHARD || !OidIsValid(placement->citus->shards[shard].relid);

	/* only the application knows which plain node has a value of the distribution column */
	return entity->shared || placement->purpose != RA_FOR_OWN_ROW;
}

List *
ra_local_tables(const RaFeatureSet *fs)
{
	List	   *tables = NIL;

	if (ra_shard_count(fs) == 0)
		return list_make1_oid(fs->relid);
	for (int s = 0; s < ra_shard_count(fs); s++)
	{
		if (OidIsValid(fs->placement->citus->shards[s].relid))
			tables = lappend_oid(tables, fs->placement->citus->shards[s].relid);
	}
	return tables;
}

char *
ra_table_sql(const RaFeatureSet *fs, int32 group, int shard)
{
	const char *only = get_rel_relkind(fs->relid) == RELKIND_RELATION ? "ONLY " : "";
	char	   *schema = get_namespace_name(get_rel_namespace(fs->relid));
	char	   *table = get_rel_name(fs->relid);
	List	   *shards = NIL;

	if (schema == NULL || table == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_TABLE),
				 errmsg("table of stream \"%s\" does not exist", fs->name)));
	table = quote_qualified_identifier(schema, table);
	if (ra_shard_count(fs) == 0)
		return psprintf("%s%s AS t", only, table);
	for (int s = 0; s < ra_shard_count(fs); s++)
	{
		const RaShard *one = &fs->placement->citus->shards[s];

		if ((shard == RA_ANY_SHARD || shard == s) &&
			(group == RA_OWN_GROUP ? OidIsValid(one->relid) : one->group == group))
			shards = lappend(shards, one->name);
	}
	if (list_length(shards) == 1)
		return psprintf("%s%s AS t", only, (char *) linitial(shards));
	return psprintf("(%s) AS t", union_sql(fs, table, only, shards));
}

/* A query of the rows of any number of shards, with their system columns */
static char *
union_sql(const RaFeatureSet *fs, const char *table, const char *only, List *shards)
{
	TupleDesc	desc = fs->row->tts_tupleDescriptor;
	StringInfoData columns;
	StringInfoData sql;
	ListCell   *lc;

	if (shards == NIL)
		return psprintf("SELECT NULL::pg_catalog.xid AS xmin, NULL::pg_catalog.oid AS tableoid,"
						" NULL::pg_catalog.tid AS ctid, (NULL::%s).* WHERE false", table);
	initStringInfo(&columns);
	for (int i = 0; i < desc->natts; i++)
	{
		if (!TupleDescAttr(desc, i)->attisdropped)
			appendStringInfo(&columns, ", %s",
							 quote_identifier(NameStr(TupleDescAttr(desc, i)->attname)));
	}
	initStringInfo(&sql);
	foreach(lc, shards)
		appendStringInfo(&sql, "%sSELECT xmin, tableoid, ctid%s FROM %s%s",
						 sql.len > 0 ? " UNION ALL " : "", columns.data, only, (char *) lfirst(lc));
	return sql.data;
}

char *
ra_query_sql(const RaFeatureSet *fs, const RaTableQuery *query, int32 group)
{
	return psprintf("%.*s%s%s%s", query->table_at, query->sql.data,
					ra_table_sql(fs, group, query->shard), query->sql.data + query->table_at,
					query->portion > 0 ? psprintf(" LIMIT %d", query->portion) : "");
}

Tuplestorestate *
ra_gather_all(RaFeatureSet *fs, const RaTableQuery *query, TupleDesc desc)
{
	Tuplestorestate *store = tuplestore_begin_heap(false, false, work_mem);
	DestReceiver *dest = CreateDestReceiver(DestTuplestore);

	SetTuplestoreDestReceiverParams(dest, store, CurrentMemoryContext, false, NULL, NULL);
	dest->rStartup(dest, CMD_SELECT, desc);
	ra_gather_hook(fs, query, desc, dest);
	dest->rShutdown(dest);
	dest->rDestroy(dest);
	return store;
}

void
ra_placement_begin(RaFeatureSet *fs, RaPurpose purpose)
{
	ListCell   *lc;

	foreach(lc, fs->sources)
		ra_placement_begin(lfirst(lc), purpose == RA_FOR_OWN_ROW ? RA_FOR_ANY_ROW : purpose);
	if (fs->placement == NULL)
		return;
	if (fs->placement->asked && fs->placement->missing == NIL)
	{
		fs->placement->waiting_since = 0;
		fs->placement->reported = false;
	}
	fs->placement->purpose = purpose;
	fs->placement->bulk = fs->placement->only_small = false;
	fs->placement->asked = fs->placement->shard_missing = false;
	list_free_deep(fs->placement->missing);
	fs->placement->missing = NIL;
}

bool
ra_has_name(const List *names, const char *name)
{
	ListCell   *lc;

	foreach(lc, names)
	{
		if (strcmp(lfirst(lc), name) == 0)
			return true;
	}
	return false;
}

List *
ra_add_name(List *names, const char *name)
{
	return ra_has_name(names, name) ? names : lappend(names, pstrdup(name));
}

void
ra_note_missing_node(RaFeatureSet *fs, const char *node)
{
	MemoryContext caller = MemoryContextSwitchTo(fs->cxt);

	fs->placement->missing = ra_add_name(fs->placement->missing, node);
	MemoryContextSwitchTo(caller);
}

void
ra_nodes_limit(int ms)
{
	ra_nodes_patience = ms;
	nodes_asked = false;
	if (ms > 0)
		nodes_deadline = TimestampTzPlusMilliseconds(GetCurrentTimestamp(), ms);
}

TimestampTz
ra_nodes_deadline(void)
{
	if (ra_nodes_patience == 0)
		return PG_INT64_MAX;

	/* the first request to other nodes gets at least a quarter of the time limit, even if a lock wait has used it up */
	if (!nodes_asked)
	{
		TimestampTz least = GetCurrentTimestamp() + (int64) ra_nodes_patience * 250;

		nodes_deadline = Max(nodes_deadline, least);
	}
	nodes_asked = true;
	return nodes_deadline;
}

char *
ra_missing_nodes(const RaFeatureSet *fs)
{
	List	   *seen = NIL;
	char	   *text = NULL;

	for (int i = -1; i < list_length(fs->sources); i++)
	{
		const RaFeatureSet *one = i < 0 ? fs : list_nth(fs->sources, i);
		ListCell   *lc;

		foreach(lc, one->placement != NULL ? one->placement->missing : NIL)
		{
			char	   *node = lfirst(lc);

			if (!ra_has_name(seen, node))
				text = text == NULL ? pstrdup(node) : psprintf("%s, %s", text, node);
			seen = lappend(seen, node);
		}
	}
	return text;
}
