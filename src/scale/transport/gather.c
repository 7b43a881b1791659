/*
 * gather.c
 *	  Reads rows of a stream's table from other nodes.
 *
 * The asking node writes the query, with the shards that its own catalog assigns to each node.  So every shard is
 * read exactly once even while it moves, and features need not be published before they can be tried.  The other
 * node runs the query in read_rows.c.
 */
#include "postgres.h"

#include "access/table.h"
#include "access/xact.h"
#include "executor/tuptable.h"
#include "miscadmin.h"
#include "storage/lmgr.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "base/guc.h"
#include "cluster/net/connection.h"
#include "cluster/node/try.h"
#include "features/define/owner.h"
#include "runtime/shmem.h"
#include "scale/area.h"
#include "scale/scale.h"
#include "scale/transport/message.h"

/* lock_timeout for a query on another node; it is short, because other queries share the connection */
#define LOCK_MS 1

/* Zero-based positions of xmin and tableoid among the columns of an RaTableQuery */
#define COLUMN_XMIN 1
#define COLUMN_TABLE 2

/* The record of a lock that keeps a node from reading a stream's table */
typedef struct Locked
{
	TimestampTz since;
	TimestampTz seen_at;		/* when a query last met the lock; 0 if the latest query succeeded */
} Locked;

typedef struct Gathering
{
	RaFeatureSet *fs;
	const RaTableQuery *query;
	DestReceiver *dest;
	TupleTableSlot *slot;
	RaCodec    *codecs;			/* the codec of each column */
	MemoryContext row_cxt;
	char	   *sql;			/* the statement that calls _read_rows() */
	List	   *calls;
	int			nrows;			/* number of rows in "texts" and "values" */
	char	  **texts;
	NullableDatum *values;		/* the decoded values, row by row, in row_cxt */
} Gathering;

static void make_calls(Gathering *gathering, int lock_timeout);
static void read_in_turn(Gathering *gathering);
static void check_own_lock(const RaFeatureSet *fs);
static void read_at_once(Gathering *gathering);
static void decode_rows(void *arg);
static void emit_rows(Gathering *gathering, const char *node);
static bool awaits_lock(const RaFeatureSet *fs, const RaCall *call);
static void take_rows(Gathering *gathering, const RaCall *call);

void
ra_gather(RaFeatureSet *fs, const RaTableQuery *query, TupleDesc desc, DestReceiver *dest)
{
	MemoryContext cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert gathering",
											  ALLOCSET_DEFAULT_SIZES);
	MemoryContext caller = MemoryContextSwitchTo(cxt);
	Gathering	gathering = {fs, query, dest, MakeSingleTupleTableSlot(desc, &TTSOpsVirtual),
	palloc(desc->natts * sizeof(RaCodec))};
	int			level = ra_settings_enter();
	StringInfo	sql = makeStringInfo();

	ra_require_preload();
	gathering.row_cxt = AllocSetContextCreate(cxt, "risk_alert row", ALLOCSET_DEFAULT_SIZES);
	appendStringInfoString(sql,
						   "SELECT * FROM risk_alert_internal._read_rows($1, $2, $3, $4, $5, $6)");
	for (int c = 0; c < desc->natts; c++)
	{
		ra_codec_init(&gathering.codecs[c], TupleDescAttr(desc, c)->atttypid);
		appendStringInfo(sql, "%sc%d pg_catalog.text", c == 0 ? " AS (" : ", ", c);
	}
	appendStringInfoChar(sql, ')');
	gathering.sql = sql->data;

	/* read_at_once() catches errors, which is not possible in a parallel query */
	if (!ra_budget_in_worker() &&
		(query->complete || fs->placement->purpose == RA_FOR_HISTORY || IsInParallelMode()))
		read_in_turn(&gathering);
	else
		read_at_once(&gathering);

	ra_settings_leave(level);
	ExecDropSingleTupleTableSlot(gathering.slot);
	MemoryContextSwitchTo(caller);
	MemoryContextDelete(cxt);
}

/* Make a call for each other node that may have rows of the query */
static void
make_calls(Gathering *gathering, int lock_timeout)
{
	RaFeatureSet *fs = gathering->fs;
	const RaTableQuery *query = gathering->query;
	RaChannel	channel = fs->placement->bulk ? RA_CHANNEL_BULK_READ : RA_CHANNEL_READ;
	StringInfo	types = makeStringInfo();
	StringInfo	args = makeStringInfo();
	List	   *params;
	ListCell   *lc;

	for (int i = 0; i < query->nargs; i++)
	{
		RaCodec		codec;

		ra_codec_init(&codec, query->types[i]);
		ra_message_add(types, format_type_be_qualified(query->types[i]));
		ra_message_add(args, ra_codec_write(&codec, query->args[i], false));
	}
	params = list_make5(quote_qualified_identifier(get_namespace_name(get_rel_namespace(fs->relid)),
												   get_rel_name(fs->relid)),
						ra_message_finish(types), ra_message_finish(args),
						query->by_index ? "true" : "false", psprintf("%d", lock_timeout));
	foreach(lc, ra_routing(fs, false)->peers)
	{
		const RaPeer *peer = lfirst(lc);

		if ((!peer->self || query->own_too) &&
			(query->shard == RA_ANY_SHARD || fs->placement->citus->shards[query->shard].group == peer->group))
			gathering->calls = lappend(gathering->calls,
									   ra_call(peer->name, channel, gathering->sql,
											   lcons(ra_query_sql(fs, query, peer->group),
													 list_copy(params))));
	}
}

/* Read any number of rows, node by node and without a time limit.  A node's failure raises an error. */
static void
read_in_turn(Gathering *gathering)
{
	int			natts = gathering->slot->tts_tupleDescriptor->natts;
	ListCell   *lc;

	make_calls(gathering, 0);
	if (gathering->calls != NIL && gathering->fs->placement->citus != NULL)
		check_own_lock(gathering->fs);
	gathering->texts = (char **) palloc(natts * sizeof(char *));
	gathering->nrows = 1;
	foreach(lc, gathering->calls)
	{
		const RaCall *call = lfirst(lc);
		const char **params = (const char **) palloc(list_length(call->params) * sizeof(char *));
		const PGresult *rows;
		RaIdentity	caller;
		RaConn	   *conn;

		for (int i = 0; i < list_length(call->params); i++)
			params[i] = list_nth(call->params, i);
		ra_become_extension_owner(&caller);
		conn = ra_conn_get(call->node, RA_CONN_QUERY);
		ra_unbecome(&caller);
		ra_conn_send(conn, gathering->sql, list_length(call->params), params, true);
		while ((rows = ra_conn_next(conn)) != NULL)
		{
			for (int r = 0; r < PQntuples(rows); r++)
			{
				for (int c = 0; c < natts; c++)
					gathering->texts[c] = PQgetisnull(rows, r, c) ? NULL : PQgetvalue(rows, r, c);
				decode_rows(gathering);
				emit_rows(gathering, call->node);
			}
		}
		ra_conn_release(conn);
	}
}

/* Raise an error if we have locked the table exclusively: Citus locks the shards too, so our reads would hang */
static void
check_own_lock(const RaFeatureSet *fs)
{
	Relation	rel = table_open(fs->relid, AccessShareLock);

	if (CheckRelationLockedByMe(rel, AccessExclusiveLock, false))
		ereport(ERROR,
				(errcode(ERRCODE_ACTIVE_SQL_TRANSACTION),
				 errmsg("cannot read stream \"%s\" in the transaction that has locked its table",
						fs->name),
				 errdetail("Other nodes are read over connections that would wait for that lock."),
				 errhint("Commit first.")));
	table_close(rel, AccessShareLock);
}

/* Read from all nodes in parallel, and go on without those that fail */
static void
read_at_once(Gathering *gathering)
{
	int			pause = 0;
	ListCell   *lc;

	gathering->fs->placement->asked = true;
	make_calls(gathering, LOCK_MS);
	while (gathering->calls != NIL)
	{
		ra_back_off(&pause);
		ra_calls_run(gathering->calls);
		foreach(lc, gathering->calls)
		{
			if (awaits_lock(gathering->fs, lfirst(lc)))
				continue;
			take_rows(gathering, lfirst(lc));
			gathering->calls = foreach_delete_current(gathering->calls, lc);
		}
	}
}

/*
 * Should a call be repeated because the node's table is locked?  As with a node that hangs, sessions wait only until
 * RA_DOWN_MS after the first of them met the lock.
 */
static bool
awaits_lock(const RaFeatureSet *fs, const RaCall *call)
{
	Locked	   *locked = ra_area_record(RA_RECORD_LOCKED, fs->stream_id, call->node,
										sizeof(Locked));
	TimestampTz now = GetCurrentTimestamp();
	bool		awaits = call->errcode == ERRCODE_LOCK_NOT_AVAILABLE;

	LWLockAcquire(ra_area_lock(), LW_EXCLUSIVE);
	if (awaits && now > TimestampTzPlusMilliseconds(locked->seen_at, ra_node_timeout))
		locked->since = now;
	if (awaits || call->errcode == 0)
		locked->seen_at = awaits ? now : 0;
	awaits &= now >= locked->since && now < TimestampTzPlusMilliseconds(locked->since, RA_DOWN_MS);
	LWLockRelease(ra_area_lock());
	return awaits && !ra_budget_in_worker();
}

/* Pass on the rows of a call, or note that its node is missing */
static void
take_rows(Gathering *gathering, const RaCall *call)
{
	const RaTableQuery *query = gathering->query;
	const ErrorData *error = NULL;
	int64		last;

	gathering->nrows = call->nrows;
	gathering->texts = call->values;

	/* during a migration, a node may have values that are not valid here yet */
	if (call->errcode != 0 || (error = ra_try(decode_rows, gathering)) != NULL)
	{
		gathering->fs->placement->shard_missing |= query->shard != RA_ANY_SHARD;
		ra_node_is_missing(gathering->fs, call->node, error != NULL ? error->message : call->error,
						   query->complete || call->errcode == ERRCODE_LOCK_NOT_AVAILABLE);
		return;
	}
	if (query->portion > 0 && call->nrows == query->portion)
	{
		if (!ra_time_value(gathering->fs,
						   gathering->values[(Size) (call->nrows - 1) * call->ncolumns +
											 query->time_column].value, &last))
			last = PG_INT64_MAX - 1;
		*query->cut = Min(*query->cut, last);
	}
	emit_rows(gathering, call->node);
}

/* Convert gathering->texts to gathering->values */
static void
decode_rows(void *arg)
{
	Gathering  *gathering = arg;
	int			natts = gathering->slot->tts_tupleDescriptor->natts;
	Size		n = (Size) natts * gathering->nrows;
	MemoryContext caller = MemoryContextSwitchTo(gathering->row_cxt);
	NullableDatum *values;
	RaIdentity	identity;

	MemoryContextReset(gathering->row_cxt);
	values = gathering->values = palloc_extended(n * sizeof(NullableDatum), MCXT_ALLOC_HUGE);
	ra_become(ra_owner_of(gathering->fs->relid), &identity);
	for (Size i = 0; i < n; i++)
	{
		CHECK_FOR_INTERRUPTS();
		values[i].value = ra_codec_read(&gathering->codecs[i % natts], gathering->texts[i],
										&values[i].isnull);
	}
	ra_unbecome(&identity);
	MemoryContextSwitchTo(caller);
}

/* Pass the decoded rows of a node to the receiver */
static void
emit_rows(Gathering *gathering, const char *node)
{
	TupleTableSlot *slot = gathering->slot;
	Oid			salt = ra_node_salt(gathering->fs, node);
	const NullableDatum *value = gathering->values;
	MemoryContext caller = MemoryContextSwitchTo(gathering->row_cxt);

	if (gathering->query->salt != NULL)
		*gathering->query->salt = salt;
	for (int r = 0; r < gathering->nrows; r++)
	{
		CHECK_FOR_INTERRUPTS();
		ExecClearTuple(slot);
		for (int c = 0; c < slot->tts_tupleDescriptor->natts; c++, value++)
		{
			slot->tts_values[c] = value->value;
			slot->tts_isnull[c] = value->isnull;
		}
		if (gathering->query->salt == NULL)
		{
			slot->tts_values[COLUMN_XMIN] = TransactionIdGetDatum(InvalidTransactionId);
			slot->tts_values[COLUMN_TABLE] = ObjectIdGetDatum(salt);
		}
		(void) gathering->dest->receiveSlot(ExecStoreVirtualTuple(slot), gathering->dest);
	}
	MemoryContextSwitchTo(caller);
}

/*
 * In the worker, raise an error for the first risk_alert.node_timeout, in case the node is only restarting.  The
 * error makes the stream wait in a lane of its own (lane.c), as a locked local table does.
 */
void
ra_node_is_missing(RaFeatureSet *fs, const char *node, const char *reason, bool needed)
{
	RaPlacement *placement = fs->placement;
	TimestampTz now = GetCurrentTimestamp();

	ra_note_missing_node(fs, node);
	if (!ra_budget_in_worker())
		return;
	if (placement->waiting_since == 0 || placement->waiting_since > now)
		placement->waiting_since = now;
	if (needed || !TimestampDifferenceExceeds(placement->waiting_since, now, ra_node_timeout))
		ereport(ERROR,
				(errcode(ERRCODE_LOCK_NOT_AVAILABLE),
				 errmsg("cannot read the rows of node \"%s\": %s", node, reason)));
	if (!placement->reported)
		ereport(WARNING,
				(errcode(ERRCODE_CONNECTION_FAILURE),
				 errmsg("events of stream \"%s\" are scored without the rows of node \"%s\"",
						fs->name, node),
				 errdetail_internal("%s", reason),
				 errhint("SELECT * FROM risk_alert.cluster_health")));
	placement->reported = true;
}
