/*
 * query.c
 *	  Reads a referenced table with SQL.
 *
 * The query for one event has the reference's match and order as they are stored.  The event and
 * earlier references are subqueries of parameters, which the planner pulls up, so any index that
 * fits the match is used.  Results go to our own DestReceiver, and no tuple is formed.
 *
 * The planner's estimates cannot be relied on: a table may have been swapped in without statistics,
 * or may grow after it was planned for.  So several forms of the query are planned with scans
 * disabled, and the first one is taken whose plan probes an index (table_index.c).  If there is
 * none, an index in memory gives the candidates (shared_index.c), or else the table is scanned.
 */
#include "postgres.h"

#include "access/detoast.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/pg_class.h"
#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "executor/spi.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/cost.h"
#include "storage/lmgr.h"
#include "storage/proc.h"
#include "tcop/pquery.h"
#include "utils/acl.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/ruleutils.h"
#include "utils/snapmgr.h"

#include "base/citus.h"
#include "features/define/owner.h"
#include "features/eval/budget.h"
#include "features/reference/marks.h"
#include "features/reference/probe.h"
#include "features/reference/query.h"
#include "features/reference/shared_index.h"
#include "features/reference/table_index.h"
#include "features/reference/trace.h"
#include "features/table/equality.h"
#include "features/table/large_reads.h"
#include "features/table/rewritten.h"
#include "features/table/unlocked.h"

/* Cost of comparing the names on a page, as a multiple of the cost of reading the page */
#define NAME_COST 10

/* Forms of a lookup's query.  The first three are tried in this order. */
typedef enum Form
{
	AIDED,						/* the match has an extra condition from ra_index_condition() */
	ORDERED,					/* an index gives the rows in the reference's order */
	SORTED,						/* an index gives the matching rows, which are then sorted */
	BY_PLACE,					/* the candidates' ctids are a parameter */
	AS_WRITTEN					/* the planner is free to scan the table */
} Form;

#define FORMS (AS_WRITTEN + 1)

typedef struct RaReferenceQuery
{
	bool		chosen;			/* true if "form" has been chosen */
	Form		form;			/* the form to use; AS_WRITTEN if no index of the table helps */
	SPIPlanPtr	plans[2 * FORMS];	/* by form: plans for the first row, then for all rows; NULL until needed */
	MemoryContext row_cxt;		/* holds the latest result */
	MemoryContextCallback ended;	/* frees the plans with the feature set */
} RaReferenceQuery;

/* Passes the rows of a query to a function */
typedef struct Receiver
{
	DestReceiver dest;			/* must be first: the executor passes it to receive_slot() */
	RaReferenceReceiver receive;
	void	   *arg;
	MemoryContext cxt;			/* reset after each row */
	int64		pages;			/* number of pages that the executor has accessed, excluding planning */
} Receiver;

/* State of take_row() */
typedef struct Taking
{
	const RaReference *reference;
	const RaReferenceRow *row;
} Taking;

/* State of examine() */
typedef struct Examining
{
	RaFeatureSet *fs;
	RaReference *reference;
	bool		build;
	RaIndexing	result;
} Examining;

/* The planner's settings that a form changes */
typedef struct Planning
{
	bool		seqscan;
	bool		sort;
	bool		incremental_sort;
	bool		bitmapscan;
	bool		indexonlyscan;
	bool		indexscan;
	bool		tidscan;
} Planning;

/* An index that a backtest has built for itself, because no shared index was available */
typedef struct PrivateIndex
{
	uint64		definition_hash;
	RaRowIndex *index;			/* NULL if it could not be built */
} PrivateIndex;

MemoryContext ra_replay_context = NULL;
static List *private_indexes = NIL;

static void query_matches(RaFeatureSet *fs, RaReference *reference, const char *more,
						  RaReferenceReceiver receive, void *arg);
static Form complete_params(RaFeatureSet *fs, RaReference *reference, ParamExternData *param,
							bool *nothing);
static bool wants_row_index(const RaReference *reference, Form form);
static bool search_indexes(RaFeatureSet *fs, RaReference *reference, const RaSought *sought,
						   ArrayBuildState *tids);
static void end_replay(void *unused);
static void examine(void *arg);
static void choose_form(RaFeatureSet *fs, RaReference *reference);
static bool is_served(const RaFeatureSet *fs, const RaReference *reference, Form form);
static void free_plans(void *arg);
static Planning plan_as(Form form);
static void set_planning(Planning planning);
static SPIPlanPtr prepare_lookup(const RaFeatureSet *fs, const RaReference *reference, Form form,
								 const char *more);
static void append_inputs(StringInfo sql, const RaFeatureSet *fs, const RaReference *reference,
						  int index);
static void append_select(StringInfo sql, const RaReference *reference, const char *more);
static char *table_sql(const RaReference *reference);
static bool take_row(TupleTableSlot *slot, void *arg);
static void query_keys(const RaReference *reference, List *exprs, const Datum *arrays,
					   ArrayBuildState *keys);
static bool take_key(TupleTableSlot *slot, void *arg);
static SPIPlanPtr prepare(const char *sql, int nargs, Oid *types, int options);
static int64 run(SPIPlanPtr plan, Form form, ParamListInfo params, RaReferenceReceiver receive,
				 void *arg);
static bool receive_slot(TupleTableSlot *slot, DestReceiver *self);
static void begin_receiving(DestReceiver *self, int operation, TupleDesc desc);
static void end_receiving(DestReceiver *self);


const RaReferenceRow *
ra_reference_query_row(RaFeatureSet *fs, RaReference *reference)
{
	Taking		taking = {reference, NULL};

	query_matches(fs, reference, NULL, take_row, &taking);
	return taking.row;
}

void
ra_reference_query_all(RaFeatureSet *fs, RaReference *reference, const char *more,
					   RaReferenceReceiver receive, void *arg)
{
	query_matches(fs, reference, more, receive, arg);
}

/* Pass the event's first row to a function.  With "more", a list of extra columns, pass all. */
static void
query_matches(RaFeatureSet *fs, RaReference *reference, const char *more,
			  RaReferenceReceiver receive, void *arg)
{
	ParamListInfo params = makeParamList(list_length(reference->inputs) + 1);
	ParamExternData *last = &params->params[params->numParams - 1];
	int			level = ra_settings_enter();
	bool		nothing = false;
	Form		form;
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

	ra_reference_push_snapshot(reference);
	SPI_connect();
	choose_form(fs, reference);
	if (more == NULL)
		MemoryContextReset(reference->query->row_cxt);
	form = complete_params(fs, reference, last, &nothing);
	if (!nothing)
	{
		int64		pages = run(prepare_lookup(fs, reference, form, more), form, params, receive,
								arg);
		int64		rows = 0;

		if (reference->compares_names && form == AS_WRITTEN)
			pages *= NAME_COST;
		else if (reference->compares_names && form == BY_PLACE)
			rows = ARR_DIMS(DatumGetArrayTypeP(last->value))[0];
		ra_check_read("reference ", reference->name, rows, pages);
	}
	SPI_finish();
	PopActiveSnapshot();
	ra_settings_leave(level);
	pfree(params);
}

static bool
take_row(TupleTableSlot *slot, void *arg)
{
	Taking	   *taking = arg;

	taking->row = ra_reference_row(taking->reference, slot, taking->reference->query->row_cxt);
	return true;
}

/*
 * Return the form of the query for the current event, and set its last parameter.  Sets *nothing if
 * it is known that no row matches.
 */
static Form
complete_params(RaFeatureSet *fs, RaReference *reference, ParamExternData *param, bool *nothing)
{
	RaShape    *shape = &reference->shape;
	Form		form = reference->query->form;
	ArrayBuildState *tids;
	RaSought	sought;

	*param = (ParamExternData) {(Datum) 0, true, PARAM_FLAG_CONST, TIDARRAYOID};
	if (form == AIDED)
	{
		Datum		value = ExecEvalExpr(shape->value, fs->econtext, nothing);

		if (*nothing)
			return AS_WRITTEN;
		if (shape->span == RA_SPAN_PREFIX && toast_raw_datum_size(value) > RA_LONGEST_PREFIXED)
			form = AS_WRITTEN;
		else
			*param = (ParamExternData) {value, false, PARAM_FLAG_CONST, shape->value_type};
	}
	if (!wants_row_index(reference, form) || ra_reference_unreported(reference) ||
		!ra_row_index_seek(fs, reference, &sought))
		return form;

	tids = initArrayResult(TIDOID, CurrentMemoryContext, false);
	if (!sought.nothing && !search_indexes(fs, reference, &sought, tids))
		return AS_WRITTEN;
	*nothing = tids->nelems == 0;
	param->value = makeArrayResult(tids, CurrentMemoryContext);
	param->isnull = false;
	return BY_PLACE;
}

/* Should an in-memory index stand in for a missing index of the table, and may the owner use one? */
static bool
wants_row_index(const RaReference *reference, Form form)
{
	const RaShape *shape = &reference->shape;

	return form == AS_WRITTEN && reference->followed &&
		(shape->row_name != NULL || ((shape->nkeys > 0 || ra_shape_encloses(shape)) &&
									 ra_reference_pages(reference) > RA_SMALL_TABLE_PAGES)) &&
		pg_class_aclcheck(reference->relid, reference->owner, ACL_SELECT) == ACLCHECK_OK;
}

/*
 * Append the candidates from the shared index.  A backtest builds its own if there is none, as for
 * a reference that is not committed or belongs to an earlier version.  That needs no log of
 * changes, since the backtest has one snapshot.  Returns false if there is no index.
 */
static bool
search_indexes(RaFeatureSet *fs, RaReference *reference, const RaSought *sought,
			   ArrayBuildState *tids)
{
	PrivateIndex *own = NULL;
	ListCell   *lc;

	foreach(lc, private_indexes)
	{
		if (((PrivateIndex *) lfirst(lc))->definition_hash == reference->definition_hash)
			own = lfirst(lc);
	}
	if (own == NULL && ra_shared_index_search(fs, reference, sought, tids))
		return true;
	if (own == NULL && ra_replay_context != NULL)
	{
		MemoryContext old = MemoryContextSwitchTo(ra_replay_context);

		own = palloc0(sizeof(PrivateIndex));
		own->definition_hash = reference->definition_hash;
		private_indexes = lappend(private_indexes, own);
		own->index = ra_row_index_build(fs, reference, NULL);
		MemoryContextSwitchTo(old);
	}
	if (own == NULL || own->index == NULL)
		return false;
	ra_row_index_search(own->index, sought, tids);
	return true;
}

void
ra_references_begin_replay(void)
{
	MemoryContextCallback *callback = palloc(sizeof(MemoryContextCallback));

	*callback = (MemoryContextCallback) {end_replay};
	MemoryContextRegisterResetCallback(CurrentMemoryContext, callback);
	ra_replay_context = CurrentMemoryContext;
}

/* Note that the backtest has ended, perhaps with an error */
static void
end_replay(void *unused)
{
	ra_replay_context = NULL;
	private_indexes = NIL;
}

RaIndexing
ra_reference_indexing(RaFeatureSet *fs, RaReference *reference, bool build)
{
	Examining	examining = {fs, reference, build, RA_INDEXED};
	int			lock_timeout = ra_budget_wait_briefly();

	if (reference->error == NULL)
		(void) ra_attempt(reference->owner, examine, &examining);
	LockTimeout = lock_timeout;
	return examining.result;
}

/* Do the work of ra_reference_indexing(); a step of ra_attempt() */
static void
examine(void *arg)
{
	Examining  *examining = arg;
	RaReference *reference = examining->reference;
	RaIdentity	caller;

	ra_owner_become(reference->owner, &caller);
	SPI_connect();
	choose_form(examining->fs, reference);
	SPI_finish();
	ra_unbecome(&caller);

	/* SORTED reads all versions of a key, which grow with time */
	if (!reference->compares_names &&
		(reference->query->form == AS_WRITTEN ||
		 (reference->query->form == SORTED && reference->shape.latest_first)))
		examining->result = ra_reference_pages(reference) > RA_SMALL_TABLE_PAGES ?
			RA_LACKS_INDEX : RA_LACKS_INDEX_SMALL;
	if (examining->build && wants_row_index(reference, reference->query->form) &&
		!ra_shared_index_request(examining->fs, reference) && !RecoveryInProgress())
		examining->result = RA_INDEX_FAILED;
	if (examining->build && ra_probe_can_step_back(reference))
		ra_shared_index_check(examining->fs, reference);
}

/* Set reference->query and its form, unless that is done.  The caller is connected to SPI. */
static void
choose_form(RaFeatureSet *fs, RaReference *reference)
{
	RaReferenceQuery *query = reference->query;

	if (query == NULL)
	{
		query = MemoryContextAllocZero(fs->cxt, sizeof(RaReferenceQuery));
		query->row_cxt = AllocSetContextCreate(fs->cxt, "risk_alert referenced row",
											   ALLOCSET_SMALL_SIZES);
		query->ended = (MemoryContextCallback) {free_plans, query};
		MemoryContextRegisterResetCallback(fs->cxt, &query->ended);
		reference->query = query;
	}
	if (query->chosen)
		return;
	query->form = is_served(fs, reference, AIDED) ? AIDED :
		is_served(fs, reference, ORDERED) ? ORDERED :
		is_served(fs, reference, SORTED) ? SORTED : AS_WRITTEN;
	query->chosen = true;
}

/* Does the plan of the query in this form probe an index? */
static bool
is_served(const RaFeatureSet *fs, const RaReference *reference, Form form)
{
	SPIPlanPtr	plan = prepare_lookup(fs, reference, form, NULL);
	volatile bool served = false;
	Planning	before;

	if (plan == NULL)
		return false;
	before = plan_as(form);
	PG_TRY();
	{
		CachedPlan *cached = SPI_plan_get_cached_plan(plan);

		served = ra_plan_probes(reference, linitial_node(PlannedStmt, cached->stmt_list)->planTree,
								form == ORDERED);
		ReleaseCachedPlan(cached, CurrentResourceOwner);
	}
	PG_FINALLY();
	{
		set_planning(before);
	}
	PG_END_TRY();
	return served;
}

void
ra_reference_query_forget(RaReference *reference)
{
	if (reference->query != NULL)
		free_plans(reference->query);
}

/* Free the plans of an RaReferenceQuery */
static void
free_plans(void *arg)
{
	RaReferenceQuery *query = arg;

	for (int form = 0; form < lengthof(query->plans); form++)
	{
		if (query->plans[form] != NULL)
			SPI_freeplan(query->plans[form]);
		query->plans[form] = NULL;
	}
}

/*
 * Set the planner up for a form, and return the former settings.  Any execution may plan again, and
 * set_config_option() would cost more than the query.  Without incremental sorts, the planner
 * cannot walk through a whole index to get the order.  table/unlocked.c needs plain scans.
 */
static Planning
plan_as(Form form)
{
	Planning	before = {enable_seqscan, enable_sort, enable_incremental_sort, enable_bitmapscan,
	enable_indexonlyscan, enable_indexscan, enable_tidscan};
	bool		any_scan = !IsolationIsSerializable();

	set_planning((Planning) {form == AS_WRITTEN, form != ORDERED,
				 form == ORDERED || form == AS_WRITTEN, any_scan, any_scan, true, true});
	return before;
}

/* Assign the planner's settings */
static void
set_planning(Planning planning)
{
	enable_seqscan = planning.seqscan;
	enable_sort = planning.sort;
	enable_incremental_sort = planning.incremental_sort;
	enable_bitmapscan = planning.bitmapscan;
	enable_indexonlyscan = planning.indexonlyscan;
	enable_indexscan = planning.indexscan;
	enable_tidscan = planning.tidscan;
}

/*
 * Return the query in a form, or NULL if the match has no such form:
 * SELECT fx.usd FROM rates AS fx, (SELECT $1 AS currency) AS event WHERE ... LIMIT 1
 */
static SPIPlanPtr
prepare_lookup(const RaFeatureSet *fs, const RaReference *reference, Form form, const char *more)
{
	const RaShape *shape = &reference->shape;
	SPIPlanPtr *plan = &reference->query->plans[form + (more != NULL ? FORMS : 0)];
	int			n = list_length(reference->inputs) + 1;
	const char *condition = "true";
	Oid		   *types;
	StringInfoData sql;
	ListCell   *lc;

	if (*plan != NULL)
		return *plan;
	if (form == BY_PLACE)
		condition = psprintf("%s.ctid = ANY ($%d)", quote_identifier(reference->name), n);
	else if (form == AIDED)
		condition = ra_index_condition(reference, n);

	/* no index has the order of the primary key's row value */
	if (condition == NULL || (form == ORDERED && strncmp(reference->order_sql, "ROW(", 4) == 0))
		return NULL;

	types = palloc(n * sizeof(Oid));
	foreach(lc, reference->inputs)
		types[foreach_current_index(lc)] = exprType(lfirst(lc));
	types[n - 1] = form == AIDED ? shape->value_type : TIDARRAYOID;
	initStringInfo(&sql);
	append_select(&sql, reference, more);
	for (int index = -1; index < reference - fs->references; index++)
		append_inputs(&sql, fs, reference, index);

	/* IS TRUE keeps the planner from using another index, such as a B-tree on the bounds */
	appendStringInfo(&sql, " WHERE %s AND (%s)%s ORDER BY %s%s", condition,
					 reference->where_sql,
					 form == BY_PLACE || (form == AIDED && shape->high != NULL) ? " IS TRUE" : "",
					 reference->order_sql, more == NULL ? " LIMIT 1" : "");
	*plan = prepare(sql.data, n, types, form == AS_WRITTEN ? 0 : CURSOR_OPT_GENERIC_PLAN);
	SPI_keepplan(*plan);
	return *plan;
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
append_select(StringInfo sql, const RaReference *reference, const char *more)
{
	const char *separator = "SELECT ";

	for (int attno = -1; (attno = bms_next_member(reference->columns, attno)) >= 0;)
	{
		Form_pg_attribute att = TupleDescAttr(reference->desc, attno - 1);

		appendStringInfo(sql, "%s%s", separator,
						 quote_qualified_identifier(reference->name, NameStr(att->attname)));
		separator = ", ";
	}
	if (reference->reads_xmin)
		appendStringInfo(sql, ", %s.xmin", quote_identifier(reference->name));
	if (more != NULL)
		appendStringInfo(sql, ", %s", more);
	appendStringInfo(sql, " FROM %s", table_sql(reference));
}

/* Return the FROM item for the table, aliased as the reference; without inheritance children, which have no trigger */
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

	ra_reference_push_snapshot(reference);
	snapshot = RegisterSnapshot(GetActiveSnapshot());
	SPI_connect();
	initStringInfo(&sql);
	append_select(&sql, reference, NULL);
	appendStringInfo(&sql, " ORDER BY %s", reference->rank_sql);
	(void) run(prepare(sql.data, 0, NULL, 0), AS_WRITTEN, NULL, receive, arg);
	SPI_finish();
	PopActiveSnapshot();
	ra_settings_leave(level);
	return snapshot;
}

void
ra_reference_select(const RaReference *reference, const char *columns, const char *tail,
					RaReferenceReceiver receive, void *arg)
{
	int			level = ra_settings_enter();

	ra_reference_push_snapshot(reference);
	SPI_connect();
	(void) run(prepare(psprintf("SELECT %s FROM %s %s", columns, table_sql(reference), tail), 0,
					   NULL, 0), SORTED, NULL, receive, arg);
	SPI_finish();
	PopActiveSnapshot();
	ra_settings_leave(level);
}

Datum
ra_reference_keys(const RaReference *reference, List *exprs, const Datum *arrays, Snapshot snapshot)
{
	Form_pg_attribute key = TupleDescAttr(reference->desc, reference->shape.key_attno - 1);
	ArrayBuildState *keys = initArrayResult(getBaseType(key->atttypid), CurrentMemoryContext, false);
	int			level = ra_settings_enter();
	RaIdentity	caller;

	PushActiveSnapshot(ra_snapshot_for_table(reference->relid, snapshot));
	ra_owner_become(reference->owner, &caller);
	if (list_length(exprs) > 1 || !ra_probe_keys(reference, linitial(exprs), arrays[0], keys))
		query_keys(reference, exprs, arrays, keys);
	ra_unbecome(&caller);
	PopActiveSnapshot();
	ra_settings_leave(level);
	return makeArrayResult(keys, CurrentMemoryContext);
}

/* Find the keys for ra_reference_keys() with a query */
static void
query_keys(const RaReference *reference, List *exprs, const Datum *arrays, ArrayBuildState *keys)
{
	Form_pg_attribute key = TupleDescAttr(reference->desc, reference->shape.key_attno - 1);
	int			n = list_length(exprs);
	ParamListInfo params = makeParamList(n);
	Oid		   *types = palloc(n * sizeof(Oid));
	char	   *sql = psprintf("SELECT %s FROM %s WHERE true", quote_identifier(NameStr(key->attname)),
							   table_sql(reference));
	ListCell   *lc;

	for (int i = 0; i < n; i++)
	{
		Oid			type = getBaseType(exprType(list_nth(exprs, i)));

		/* along a chain, the keys may be of a related type (shape.c) */
		types[i] = get_array_type(ARR_ELEMTYPE(DatumGetArrayTypeP(arrays[i])));
		params->params[i] = (ParamExternData) {arrays[i], false, PARAM_FLAG_CONST, types[i]};
		sql = psprintf("%s AND (%s) %s ANY ($%d)", sql, ra_reference_sql(reference, list_nth(exprs, i), true),
					   ra_equality_operator(type), i + 1);
	}

	/* no other row can match, and an index may have only these */
	foreach(lc, reference->row_conditions)
		sql = psprintf("%s AND (%s)", sql, ra_reference_sql(reference, lfirst(lc), true));
	SPI_connect();
	ra_check_read("reference ", reference->name, 0,
				  run(prepare(sql, n, types, 0), SORTED, params, take_key, keys));
	SPI_finish();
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
		keys = ra_reference_keys(reference, list_make1(ra_reference_var(reference, ra_paramid_attno(paramid))),
								 &keys, snapshot);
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
prepare(const char *sql, int nargs, Oid *types, int options)
{
	SPIPlanPtr	plan = SPI_prepare_cursor(sql, nargs, types, options);

	if (plan == NULL)
		elog(ERROR, "could not prepare the query of a reference: %s",
			 SPI_result_code_string(SPI_result));
	return plan;
}

/* The lock comes first, since TRUNCATE ignores snapshots */
void
ra_reference_push_snapshot(const RaReference *reference)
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

/*
 * Run a query with the active snapshot, and without predicate locks (table/unlocked.c).  Returns the
 * number of pages that it has accessed.
 */
static int64
run(SPIPlanPtr plan, Form form, ParamListInfo params, RaReferenceReceiver receive, void *arg)
{
	Receiver	receiver = {
		{receive_slot, begin_receiving, end_receiving, NULL, DestTuplestore},
		receive, arg,
		AllocSetContextCreate(CurrentMemoryContext, "risk_alert reference", ALLOCSET_SMALL_SIZES)
	};
	SPIExecuteOptions options = {.params = params, .read_only = true, .dest = &receiver.dest};
	Planning	before = plan_as(form);

	PG_TRY();
	{
		if (IsolationIsSerializable())
		{
			Portal		portal = SPI_cursor_open_with_paramlist(NULL, plan, params, true);

			ra_scan_unlocked(portal->queryDesc);
			(void) PortalRunFetch(portal, FETCH_FORWARD, FETCH_ALL, &receiver.dest);
			SPI_cursor_close(portal);
		}
		else if (SPI_execute_plan_extended(plan, &options) < 0)
			elog(ERROR, "could not run the query of a reference");
	}
	PG_FINALLY();
	{
		set_planning(before);
	}
	PG_END_TRY();
	return receiver.pages;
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
	((Receiver *) self)->pages -= ra_pages_accessed();
}

static void
end_receiving(DestReceiver *self)
{
	((Receiver *) self)->pages += ra_pages_accessed();
}
