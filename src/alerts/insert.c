/*
 * insert.c
 *	  Writes rows of the extension's tables without running a statement per batch.
 *
 * Most batches that alert have a single alert, and its latency matters.  Starting and ending a
 * statement takes longer than writing the row, because index information is rebuilt and constraints
 * and defaults are compiled.  This file caches that state across batches, until an invalidation
 * arrives for the table, or for a function or type that its expressions may use.  Rows are inserted
 * with ExecSimpleRelationInsert(), as in logical replication, which handles constraints, generated
 * columns and all indexes, including those that users added.  A single row is updated likewise.
 *
 * If users have added triggers or rewrite rules to the table, a statement is used instead.
 *
 * With a statement for each batch, an alert takes a fifth longer in "bench/run latency".
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_trigger.h"
#include "executor/executor.h"
#include "executor/spi.h"
#include "rewrite/rewriteHandler.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/syscache.h"

#include "alerts/insert.h"
#include "alerts/rows.h"
#include "base/compat.h"
#include "base/extension.h"
#include "base/invalidate.h"

typedef struct RaInsertState
{
	MemoryContext cxt;			/* holds the cached state */
	bool		stale;			/* true if the cached state must be rebuilt */
	Oid			relid;
	Relation	rel;			/* the open table during an insertion; an error leaves it set */
	ResultRelInfo *target;
	int			nindexes;
	Oid		   *indexes;
	EState	   *estate;
	TupleTableSlot *slot;
	AttrNumber *attnos;			/* attribute numbers of the columns that the caller supplies */
	int			ndefaults;		/* number of remaining columns, which get their defaults */
	AttrNumber *default_attnos;
	ExprState **defaults;

	/* for the fallback to an INSERT statement */
	bool		by_statement;
	RaRows		rows;
	TupleDesc	desc;
	SPIPlanPtr	plan;

	struct RaInsertState *next;
} RaInsertState;

static RaInsertState *states = NULL;

static void set_columns(const RaInsert *insert, const Datum *values);
static void relation_changed(Oid relid);
static void object_changed(int cacheid, uint32 hash);
static RaInsertState *make_state(void);
static void prepare_insert(const RaInsert *insert);
static bool needs_statement(Relation rel, bool updates);
static bool has_columns(const RaInsert *insert);
static void prepare_columns(const RaInsert *insert);
static void execute_statement(const RaInsert *insert);


void
ra_insert_begin(RaInsert *insert, int room)
{
	RaInsertState *state;

	if (insert->state == NULL)
		insert->state = make_state();
	state = insert->state;
	if (state->rel != NULL)
		state->stale = true;

	/* this processes pending invalidations, and the lock prevents further changes */
	state->rel = table_open(ra_extension_relid(insert->table), RowExclusiveLock);
	if (state->stale || state->relid != RelationGetRelid(state->rel))
		prepare_insert(insert);
	else if (!state->by_statement)
	{
		state->target->ri_RelationDesc = state->rel;
		for (int i = 0; i < state->target->ri_NumIndices; i++)
			state->target->ri_IndexRelationDescs[i] = index_open(state->indexes[i],
																 RowExclusiveLock);
	}

	if (state->by_statement)
	{
		Oid		   *types = palloc(insert->ncolumns * sizeof(Oid));

		for (int c = 0; c < insert->ncolumns; c++)
			types[c] = insert->columns[c].type;
		ra_rows_begin(&state->rows, &state->desc, room, insert->ncolumns, types);
		return;
	}

	/* the access method's cache is only valid while the index stays open */
	for (int i = 0; i < state->target->ri_NumIndices; i++)
	{
		state->target->ri_IndexRelationInfo[i]->ii_AmCache = NULL;
		state->target->ri_IndexRelationInfo[i]->ii_Context = CurrentMemoryContext;
	}
}

void
ra_insert_row(RaInsert *insert, const Datum *values)
{
	RaInsertState *state = insert->state;
	TupleTableSlot *slot = state->slot;

	if (state->by_statement)
	{
		ra_rows_add(&state->rows, values);
		return;
	}

	ExecClearTuple(slot);
	ResetPerTupleExprContext(state->estate);
	set_columns(insert, values);
	for (int d = 0; d < state->ndefaults; d++)
	{
		int			a = state->default_attnos[d] - 1;

		slot->tts_values[a] = (Datum) 0;
		slot->tts_isnull[a] = true;
		if (state->defaults[d] != NULL)
			slot->tts_values[a] = ExecEvalExprSwitchContext(state->defaults[d],
															GetPerTupleExprContext(state->estate),
															&slot->tts_isnull[a]);
	}
	ExecStoreVirtualTuple(slot);
	ExecSimpleRelationInsert(state->target, state->estate, slot);
}

void
ra_insert_end(RaInsert *insert)
{
	RaInsertState *state = insert->state;

	if (state->by_statement && !insert->updates)
		execute_statement(insert);
	else if (!state->by_statement)
	{
		ExecClearTuple(state->slot);
		ResetPerTupleExprContext(state->estate);
		for (int i = 0; i < state->target->ri_NumIndices; i++)
		{
			ra_index_insert_cleanup(state->target->ri_IndexRelationDescs[i],
									state->target->ri_IndexRelationInfo[i]);
			index_close(state->target->ri_IndexRelationDescs[i], NoLock);
		}
		CommandCounterIncrement();
	}
	table_close(state->rel, NoLock);
	state->rel = NULL;
}

bool
ra_update_row(RaInsert *update, HeapTuple old, const Datum *values)
{
	RaInsertState *state;

	ra_insert_begin(update, 1);
	state = update->state;
	if (!state->by_statement)
	{
		TupleTableSlot *slot = ExecClearTuple(state->slot);
		TupleDesc	desc = slot->tts_tupleDescriptor;
		TupleTableSlot *search = MakeSingleTupleTableSlot(desc, &TTSOpsHeapTuple);

		heap_deform_tuple(old, desc, slot->tts_values, slot->tts_isnull);
		set_columns(update, values);
		ExecSimpleRelationUpdate(state->target, state->estate, NULL,
								 ExecStoreHeapTuple(old, search, false),
								 ExecStoreVirtualTuple(slot));
		ExecDropSingleTupleTableSlot(search);
	}
	ra_insert_end(update);
	return !state->by_statement;
}

/* Put the caller's values into the slot */
static void
set_columns(const RaInsert *insert, const Datum *values)
{
	TupleTableSlot *slot = insert->state->slot;

	for (int c = 0; c < insert->ncolumns; c++)
	{
		int			a = insert->state->attnos[c] - 1;

		slot->tts_values[a] = values[c];
		slot->tts_isnull[a] = values[c] == (Datum) 0 &&
			(insert->columns[c].zero_is_null ||
			 !TupleDescAttr(slot->tts_tupleDescriptor, a)->attbyval);
	}
}

static void
relation_changed(Oid relid)
{
	for (RaInsertState *state = states; state != NULL; state = state->next)
	{
		state->stale = state->stale || relid == InvalidOid || relid == state->relid;
		for (int i = 0; i < state->nindexes; i++)
			state->stale = state->stale || relid == state->indexes[i];
	}
}

/* Invalidate all cached state: an index, constraint or default may use the function or type */
static void
object_changed(int cacheid, uint32 hash)
{
	relation_changed(InvalidOid);
}

static RaInsertState *
make_state(void)
{
	RaInsertState *state = MemoryContextAllocZero(TopMemoryContext, sizeof(RaInsertState));

	if (states == NULL)
	{
		ra_on_relcache(relation_changed);
		ra_on_syscache(PROCOID, object_changed);
		ra_on_syscache(TYPEOID, object_changed);
	}
	state->cxt = AllocSetContextCreate(TopMemoryContext, "risk_alert insert", ALLOCSET_DEFAULT_SIZES);
	state->stale = true;
	state->next = states;
	states = state;
	return state;
}

/* Build the cached state for the table, which must be open */
static void
prepare_insert(const RaInsert *insert)
{
	RaInsertState *state = insert->state;
	Relation	rel = state->rel;
	MemoryContext old;

	/*
	 * Clear the flag first, so that the next batch sees any invalidation that arrives from here on.
	 * An index that is built concurrently can become ready at any time, whatever lock we hold.
	 */
	state->stale = false;
	state->relid = RelationGetRelid(rel);
	state->nindexes = 0;
	state->by_statement = needs_statement(rel, insert->updates) || !has_columns(insert);
	if (!state->by_statement)
	{
		MemoryContextReset(state->cxt);
		old = MemoryContextSwitchTo(state->cxt);
		state->estate = CreateExecutorState();
		state->target = makeNode(ResultRelInfo);
		InitResultRelInfo(state->target, rel, 0, NULL, 0);
		ExecOpenIndices(state->target, false);
		state->indexes = palloc(state->target->ri_NumIndices * sizeof(Oid));
		for (int i = 0; i < state->target->ri_NumIndices; i++)
			state->indexes[i] = RelationGetRelid(state->target->ri_IndexRelationDescs[i]);
		state->nindexes = state->target->ri_NumIndices;
		state->slot = MakeSingleTupleTableSlot(CreateTupleDescCopyConstr(RelationGetDescr(rel)),
											   &TTSOpsVirtual);
		prepare_columns(insert);
		MemoryContextSwitchTo(old);
	}
}

/* Has a user added something that only a statement takes care of? */
static bool
needs_statement(Relation rel, bool updates)
{
	const TriggerDesc *triggers = rel->trigdesc;
	const TupleConstr *constraints = RelationGetDescr(rel)->constr;

	for (int i = 0; triggers != NULL && i < triggers->numtriggers; i++)
	{
		if (triggers->triggers[i].tgtype & (updates ? TRIGGER_TYPE_UPDATE : TRIGGER_TYPE_INSERT))
			return true;
	}
	return rel->rd_rules != NULL ||
		(updates && constraints != NULL && constraints->has_generated_stored);
}

/*
 * Check that the columns exist and have the expected types.  If not, the fallback statement casts
 * the values or reports the error.
 */
static bool
has_columns(const RaInsert *insert)
{
	for (int c = 0; c < insert->ncolumns; c++)
	{
		Oid			relid = insert->state->relid;
		AttrNumber	attno = get_attnum(relid, insert->columns[c].name);

		if (attno == InvalidAttrNumber || get_atttype(relid, attno) != insert->columns[c].type)
			return false;
	}
	return true;
}

static void
prepare_columns(const RaInsert *insert)
{
	RaInsertState *state = insert->state;
	TupleDesc	desc = RelationGetDescr(state->rel);
	Bitmapset  *given = NULL;

	state->attnos = palloc(insert->ncolumns * sizeof(AttrNumber));
	for (int c = 0; c < insert->ncolumns; c++)
	{
		state->attnos[c] = get_attnum(state->relid, insert->columns[c].name);
		given = bms_add_member(given, state->attnos[c]);
	}

	state->ndefaults = 0;
	state->default_attnos = palloc(desc->natts * sizeof(AttrNumber));
	state->defaults = palloc(desc->natts * sizeof(ExprState *));
	for (int attno = 1; attno <= desc->natts; attno++)
	{
		Form_pg_attribute att = TupleDescAttr(desc, attno - 1);
		Expr	   *expr = NULL;

		if (bms_is_member(attno, given))
			continue;
		/* generated columns are computed later, from the other columns */
		if (!att->attisdropped && !att->attgenerated)
			expr = (Expr *) build_column_default(state->rel, attno);
		state->default_attnos[state->ndefaults] = attno;
		state->defaults[state->ndefaults++] = expr ? ExecPrepareExpr(expr, state->estate) : NULL;
	}
}

static void
execute_statement(const RaInsert *insert)
{
	RaInsertState *state = insert->state;
	StringInfoData names;
	StringInfoData values;
	StringInfoData types;
	char	   *sql;

	initStringInfo(&names);
	initStringInfo(&values);
	initStringInfo(&types);
	for (int c = 0; c < insert->ncolumns; c++)
	{
		const RaInsertColumn *column = &insert->columns[c];
		const char *comma = c > 0 ? ", " : "";

		appendStringInfo(&names, "%s%s", comma, column->name);
		appendStringInfo(&values, column->zero_is_null ? "%snullif(%s, 0)" : "%s%s", comma,
						 column->name);
		appendStringInfo(&types, "%s%s %s", comma, column->name, format_type_be(column->type));
	}
	sql = psprintf("INSERT INTO risk_alert.%s (%s) SELECT %s FROM unnest($1) AS d (%s)",
				   insert->table, names.data, values.data, types.data);
	ra_rows_execute(&state->rows, &state->plan, sql, SPI_OK_INSERT);
}
