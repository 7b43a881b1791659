/*
 * pgoutput.c
 *	  Logical decoding output plugin that wraps pgoutput and filters out the extension's tables.
 *
 * See replication.c for the reason.  This is a separate library with the same name as the server's
 * plugin.  It loads that plugin and delegates everything to it, except changes of tables that are
 * withheld from the subscriber.
 */
#include "postgres.h"

#include "catalog/namespace.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "nodes/value.h"
#include "replication/logical.h"
#include "replication/output_plugin.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/varlena.h"

#include "runtime/replication.h"

PG_MODULE_MAGIC;

/* The server's plugin */
static OutputPluginCallbacks server;

extern PGDLLEXPORT void _PG_output_plugin_init(OutputPluginCallbacks *cb);

static void send_change(LogicalDecodingContext *ctx, ReorderBufferTXN *txn, Relation rel,
						ReorderBufferChange *change);
static void send_truncate(LogicalDecodingContext *ctx, ReorderBufferTXN *txn, int nrels,
						  Relation *rels, ReorderBufferChange *change);
static bool is_withheld(LogicalDecodingContext *ctx, Relation rel);
static List *requested_publications(LogicalDecodingContext *ctx);


void
_PG_output_plugin_init(OutputPluginCallbacks *cb)
{
	char	   *path = psprintf("%s/pgoutput", pkglib_path);
	LogicalOutputPluginInit init = (LogicalOutputPluginInit)
		load_external_function(path, "_PG_output_plugin_init", true, NULL);

	pfree(path);
	init(cb);
	server = *cb;
	cb->change_cb = send_change;
	cb->truncate_cb = send_truncate;
	/* pgoutput uses the same callbacks for streaming in-progress transactions */
	if (server.stream_change_cb == server.change_cb)
		cb->stream_change_cb = send_change;
	if (server.stream_truncate_cb == server.truncate_cb)
		cb->stream_truncate_cb = send_truncate;
}

static void
send_change(LogicalDecodingContext *ctx, ReorderBufferTXN *txn, Relation rel,
			ReorderBufferChange *change)
{
	if (!is_withheld(ctx, rel))
		server.change_cb(ctx, txn, rel, change);
	else
	{
		/*
		 * In PostgreSQL 15 the plugin must send keepalives while it skips changes. pgoutput does so
		 * even for a TRUNCATE of no tables, which sends nothing else.
		 */
		server.truncate_cb(ctx, txn, 0, NULL, change);
	}
}

static void
send_truncate(LogicalDecodingContext *ctx, ReorderBufferTXN *txn, int nrels, Relation *rels,
			  ReorderBufferChange *change)
{
	Relation   *sent = palloc(nrels * sizeof(Relation));
	int			nsent = 0;

	for (int i = 0; i < nrels; i++)
	{
		if (!is_withheld(ctx, rels[i]))
			sent[nsent++] = rels[i];
	}
	server.truncate_cb(ctx, txn, nsent, sent, change);
	pfree(sent);
}

/* Is the table withheld from this subscriber? */
static bool
is_withheld(LogicalDecodingContext *ctx, Relation rel)
{
	Oid			schema = RelationGetNamespace(rel);
	MemoryContext cxt;
	MemoryContext old;
	bool		result;

	/* fast path for user tables */
	if (schema != get_namespace_oid("risk_alert", true) &&
		schema != get_namespace_oid("risk_alert_internal", true))
		return false;

	cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert output", ALLOCSET_SMALL_SIZES);
	old = MemoryContextSwitchTo(cxt);
	result = ra_kept_from_subscriber(RelationGetRelid(rel), schema, requested_publications(ctx));
	MemoryContextSwitchTo(old);
	MemoryContextDelete(cxt);
	return result;
}

/* Names of the publications that the subscriber has asked for */
static List *
requested_publications(LogicalDecodingContext *ctx)
{
	List	   *names = NIL;
	ListCell   *lc;

	foreach(lc, ctx->output_plugin_options)
	{
		DefElem    *option = lfirst_node(DefElem, lc);

		/* the server's plugin has refused a malformed list when it started */
		if (strcmp(option->defname, "publication_names") == 0)
			(void) SplitIdentifierString(pstrdup(strVal(option->arg)), ',', &names);
	}
	return names;
}
