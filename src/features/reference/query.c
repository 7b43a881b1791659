/*
 * query.c
 *	  Reads a referenced table with SQL.
 *
 * The query for one event has the reference's match and order as they are stored.  The event and
 * earlier references are subqueries of parameters, which the planner pulls up, so any index that
 * fits the match is used.  Results go to our own DestReceiver, and no tuple is formed.
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/pg_class.h"
#include "executor/executor.h"
#include "executor/spi.h"
#include "optimizer/cost.h"
#include "storage/lmgr.h"
#include "tcop/pquery.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/ruleutils.h"
#include "utils/snapmgr.h"

#include "citus.h"
#include "features/load/owner.h"
#include "features/load/equality.h"
#include "features/load/rewritten.h"
#include "features/load/unlocked.h"
#include "features/reference/query.h"

typedef struct RaReferenceQuery
{
	SPIPlanPtr	plan;			/* NULL until it is needed */
	MemoryContext row_cxt;		/* holds the latest result */
	MemoryContextCallback ended;	/* frees the plan with the feature set */
} RaReferenceQuery;

/* Passes the rows of a query to a function */
typedef struct Receiver
{
	DestReceiver dest;			/* first: the executor passes it to receive_slot() */
	RaReferenceReceiver receive;
	void	   *arg;
	MemoryContext cxt;			/* reset after each row */
} Receiver;

/* State of take_row() */
typedef struct Taking
{
	const RaReference *reference;
	const RaReferenceRow *row;
} Taking;

static RaReferenceQuery *create_query(RaFeatureSet *fs);
static void free_plan(void *arg);
static SPIPlanPtr plan_lookup(const RaFeatureSet *fs, const RaReference *reference);
static void append_inputs(StringInfo sql, const RaFeatureSet *fs, const RaReference *reference,
						  int index);
static void append_select(StringInfo sql, const RaReference *reference);
static char *table_sql(const RaReference *reference);
static bool take_row(TupleTableSlot *slot, void *arg);
static bool take_key(TupleTableSlot *slot, void *arg);
static SPIPlanPtr prepare(const char *sql, int nargs, Oid *types);
static void push_snapshot(const RaReference *reference);
static void run(SPIPlanPtr plan, ParamListInfo params, RaReferenceReceiver receive, void *arg);
static bool receive_slot(TupleTableSlot *slot, DestReceiver *self);
static void begin_receiving(DestReceiver *self, int operation, TupleDesc desc);
static void end_receiving(DestReceiver *self);


const RaReferenceRow *
ra_reference_query_row(RaFeatureSet *fs, RaReference *reference)
{
	ParamListInfo params = makeParamList(list_length(reference->inputs));
	Taking		taking = {reference, NULL};
	int			level = ra_settings_enter();
	ListCell   *lc;

	foreach(lc, reference->inputs)
	{
		ParamExternData *param = &params->params[foreach_current_index(lc)];
		const Node *input = lfirst(lc);

		if (IsA(input, Var))
		{
			param->ptype = ((const Var *) input)->vartype;
			param->value = slot_getattr(fs->econtext->ecxt_scantuple,
										((const Var *) input)->varattno, &param->isnull);
		}
		else
		{
			param->ptype = ((const Param *) input)->paramtype;
			param->value = ra_reference_value(fs, ((const Param *) input)->paramid, &param->isnull);
		}
		param->pflags = PARAM_FLAG_CONST;
	}

	if (reference->query == NULL)
		reference->query = create_query(fs);
	MemoryContextReset(reference->query->row_cxt);
	push_snapshot(reference);
	SPI_connect();
	if (reference->query->plan == NULL)
		reference->query->plan = plan_lookup(fs, reference);
	run(reference->query->plan, params, take_row, &taking);
	SPI_finish();
	PopActiveSnapshot();
	ra_settings_leave(level);
	pfree(params);
	return taking.row;
}

static bool
take_row(TupleTableSlot *slot, void *arg)
{
	Taking	   *taking = arg;

	taking->row = ra_reference_row(taking->reference, slot, taking->reference->query->row_cxt);
	return true;
}

static RaReferenceQuery *
create_query(RaFeatureSet *fs)
{
	RaReferenceQuery *query = MemoryContextAllocZero(fs->cxt, sizeof(RaReferenceQuery));

	query->row_cxt = AllocSetContextCreate(fs->cxt, "risk_alert referenced row",
										   ALLOCSET_SMALL_SIZES);
	query->ended.func = free_plan;
	query->ended.arg = query;
	MemoryContextRegisterResetCallback(fs->cxt, &query->ended);
	return query;
}

void
ra_reference_query_forget(RaReference *reference)
{
	if (reference->query != NULL)
		free_plan(reference->query);
}

static void
free_plan(void *arg)
{
	RaReferenceQuery *query = arg;

	if (query->plan != NULL)
		SPI_freeplan(query->plan);
	query->plan = NULL;
}

/* SELECT fx.usd FROM rates AS fx, (SELECT $1 AS currency) AS event WHERE ... LIMIT 1 */
static SPIPlanPtr
plan_lookup(const RaFeatureSet *fs, const RaReference *reference)
{
	Oid		   *types = palloc((list_length(reference->inputs) + 1) * sizeof(Oid));
	StringInfoData sql;
	SPIPlanPtr	plan;
	ListCell   *lc;

	foreach(lc, reference->inputs)
	{
		const Node *input = lfirst(lc);

		types[foreach_current_index(lc)] = IsA(input, Var) ? ((const Var *) input)->vartype :
			((const Param *) input)->paramtype;
	}
	initStringInfo(&sql);
	append_select(&sql, reference);
	for (int index = -1; index < reference - fs->references; index++)
		append_inputs(&sql, fs, reference, index);
	appendStringInfo(&sql, " WHERE %s ORDER BY %s LIMIT 1", reference->where_sql,
					 reference->order_sql);
	plan = prepare(sql.data, list_length(reference->inputs), types);
	SPI_keepplan(plan);
	return plan;
}

/* Append a subquery with the inputs from an earlier reference, or from the event if index is -1 */
static void
append_inputs(StringInfo sql, const RaFeatureSet *fs, const RaReference *reference, int index)
{
	const char *separator = ", (SELECT ";
	int			length = sql->len;
	ListCell   *lc;

	foreach(lc, reference->inputs)
	{
		const Node *input = lfirst(lc);
		int			paramid = IsA(input, Param) ? ((const Param *) input)->paramid : 0;
		Form_pg_attribute att;

		if ((paramid != 0 ? ra_paramid_reference(paramid) : -1) != index)
			continue;
		att = paramid != 0 ?
			TupleDescAttr(fs->references[index].desc, ra_paramid_attno(paramid) - 1) :
			TupleDescAttr(fs->row->tts_tupleDescriptor, ((const Var *) input)->varattno - 1);
		appendStringInfo(sql, "%s$%d", separator, foreach_current_index(lc) + 1);
		if (OidIsValid(att->attcollation))
			appendStringInfo(sql, " COLLATE %s", generate_collation_name(att->attcollation));
		appendStringInfo(sql, " AS %s", quote_identifier(NameStr(att->attname)));
		separator = ", ";
	}
	if (sql->len > length)
		appendStringInfo(sql, ") AS %s",
						 index < 0 ? "event" : quote_identifier(fs->references[index].name));
}

static void
append_select(StringInfo sql, const RaReference *reference)
{
	const char *separator = "SELECT ";

	for (int attno = -1; (attno = bms_next_member(reference->columns, attno)) >= 0;)
	{
		Form_pg_attribute att = TupleDescAttr(reference->desc, attno - 1);

		appendStringInfo(sql, "%s%s", separator,
						 quote_qualified_identifier(reference->name, NameStr(att->attname)));
		separator = ", ";
	}
	appendStringInfo(sql, " FROM %s", table_sql(reference));
}

/* The table under the reference's name; without inheritance children, which have no trigger */
static char *
table_sql(const RaReference *reference)
{
	char	   *table = get_rel_name(ra_table_storage(reference->relid));

	if (table == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_TABLE),
				 errmsg("the table of reference \"%s\" no longer exists", reference->name)));
	return psprintf("%s%s AS %s",
					get_rel_relkind(reference->relid) == RELKIND_RELATION ? "ONLY " : "",
					quote_qualified_identifier(get_namespace_name(get_rel_namespace(reference->relid)),
											   table),
					quote_identifier(reference->name));
}

Snapshot
ra_reference_scan(RaReference *reference, RaReferenceReceiver receive, void *arg)
{
	int			level = ra_settings_enter();
	StringInfoData sql;
	Snapshot	snapshot;

	push_snapshot(reference);
	snapshot = RegisterSnapshot(GetActiveSnapshot());
	SPI_connect();
	initStringInfo(&sql);
	append_select(&sql, reference);
	appendStringInfo(&sql, " ORDER BY %s", reference->rank_sql);
	run(prepare(sql.data, 0, NULL), NULL, receive, arg);
	SPI_finish();
	PopActiveSnapshot();
	ra_settings_leave(level);
	return snapshot;
}

Datum
ra_reference_keys(const RaReference *reference, AttrNumber attno, Datum values, Snapshot snapshot)
{
	Form_pg_attribute key = TupleDescAttr(reference->desc, reference->shape.key_attno - 1);
	Form_pg_attribute att = TupleDescAttr(reference->desc, attno - 1);
	ArrayBuildState *keys = initArrayResult(getBaseType(key->atttypid), CurrentMemoryContext, false);
	ParamListInfo params = makeParamList(1);
	Oid			type = getBaseType(att->atttypid);
	int			level = ra_settings_enter();
	char	   *sql = psprintf("SELECT %s FROM %s WHERE %s %s ANY ($1)",
							   quote_identifier(NameStr(key->attname)), table_sql(reference),
							   quote_identifier(NameStr(att->attname)), ra_equality_operator(type));
	RaIdentity	caller;

	type = get_array_type(type);
	params->params[0] = (ParamExternData) {values, false, PARAM_FLAG_CONST, type};
	PushActiveSnapshot(ra_snapshot_for_table(reference->relid, snapshot));
	SPI_connect();
	ra_owner_become(reference->owner, &caller);
	run(prepare(sql, 1, &type), params, take_key, keys);
	ra_unbecome(&caller);
	SPI_finish();
	PopActiveSnapshot();
	ra_settings_leave(level);
	return makeArrayResult(keys, CurrentMemoryContext);
}

const RaReference *
ra_reference_first(const RaFeatureSet *fs, const RaReference *reference)
{
	while (reference->shape.earlier_paramid != 0)
		reference = &fs->references[ra_paramid_reference(reference->shape.earlier_paramid)];
	return reference->shape.event_attno != 0 ? reference : NULL;
}

Datum
ra_reference_first_keys(const RaFeatureSet *fs, const RaReference *reference, Datum keys,
						Snapshot snapshot)
{
	int			paramid;

	while ((paramid = reference->shape.earlier_paramid) != 0)
	{
		reference = &fs->references[ra_paramid_reference(paramid)];
		keys = ra_reference_keys(reference, ra_paramid_attno(paramid), keys, snapshot);
	}
	return keys;
}

static bool
take_key(TupleTableSlot *slot, void *arg)
{
	ArrayBuildState *keys = arg;
	bool		isnull;
	Datum		key = slot_getattr(slot, 1, &isnull);

	if (!isnull)
		(void) accumArrayResult(keys, key, false, keys->element_type, keys->mcontext);
	return true;
}

static SPIPlanPtr
prepare(const char *sql, int nargs, Oid *types)
{
	SPIPlanPtr	plan = SPI_prepare(sql, nargs, types);

	if (plan == NULL)
		elog(ERROR, "could not prepare the query of a reference: %s",
			 SPI_result_code_string(SPI_result));
	return plan;
}

/* Activate the snapshot for a lookup.  The lock comes first, since TRUNCATE ignores snapshots. */
static void
push_snapshot(const RaReference *reference)
{
	if (ra_references_read_latest())
	{
		LockRelationOid(reference->relid, AccessShareLock);
		CommandCounterIncrement();
		PushActiveSnapshot(GetLatestSnapshot());
	}
	else
		PushActiveSnapshot(ra_snapshot_for_table(reference->relid, ActiveSnapshotSet() ?
												 GetActiveSnapshot() : GetTransactionSnapshot()));
}

/* Run a query with the active snapshot, and without predicate locks (load/unlocked.c) */
static void
run(SPIPlanPtr plan, ParamListInfo params, RaReferenceReceiver receive, void *arg)
{
	Receiver	receiver = {
		{receive_slot, begin_receiving, end_receiving, end_receiving, DestTuplestore},
		receive, arg,
		AllocSetContextCreate(CurrentMemoryContext, "risk_alert reference", ALLOCSET_SMALL_SIZES)
	};

	if (IsolationIsSerializable())
	{
		int			level = NewGUCNestLevel();
		Portal		portal;

		(void) set_config_option("enable_bitmapscan", "off", PGC_USERSET, PGC_S_SESSION,
								 GUC_ACTION_SAVE, true, 0, false);
		(void) set_config_option("enable_indexonlyscan", "off", PGC_USERSET, PGC_S_SESSION,
								 GUC_ACTION_SAVE, true, 0, false);
		portal = SPI_cursor_open_with_paramlist(NULL, plan, params, true);
		AtEOXact_GUC(true, level);
		ra_scan_unlocked(portal->queryDesc);
		(void) PortalRunFetch(portal, FETCH_FORWARD, FETCH_ALL, &receiver.dest);
		SPI_cursor_close(portal);
	}
	else
	{
		SPIExecuteOptions options = {.params = params, .read_only = true, .dest = &receiver.dest};

		if (SPI_execute_plan_extended(plan, &options) < 0)
			elog(ERROR, "could not run the query of a reference");
	}
}

static bool
receive_slot(TupleTableSlot *slot, DestReceiver *self)
{
	Receiver   *receiver = (Receiver *) self;
	MemoryContext old = MemoryContextSwitchTo(receiver->cxt);
	bool		more = receiver->receive(slot, receiver->arg);

	MemoryContextSwitchTo(old);
	MemoryContextReset(receiver->cxt);
	return more;
}

static void
begin_receiving(DestReceiver *self, int operation, TupleDesc desc)
{
}

static void
end_receiving(DestReceiver *self)
{
}
