/*
 * reference.c
 *	  References: at most one row of another table for each event.
 *
 * Expressions read a reference's columns as parameters.  The executor asks for a parameter only
 * when it needs the value, so a row is looked up on first use, and at most once for each row that
 * is stored in the feature set's slot.  That row is the event for a rule, and a row of the window
 * for a feature.
 *
 * A lookup is answered from a copy of the table in this process (copy.c) if there is one and the
 * row cannot have changed since (marks.c).  Otherwise it scans an index (probe.c), or else runs a
 * query (query.c).  All give the same row, and all run as the reference's owner.
 *
 * Rules skip the entries that analysts have cleared for a name (alerts/hits.c).  Features do not,
 * since their windows would otherwise change with each clearance.
 */
#include "postgres.h"

#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_inherits.h"
#include "executor/executor.h"
#include "nodes/nodeFuncs.h"
#include "storage/bufmgr.h"
#include "storage/lmgr.h"
#include "port/pg_bitutils.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/fmgrprotos.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "base/citus.h"
#include "base/trigger_depth.h"
#include "features/define/owner.h"
#include "features/eval/trial.h"
#include "features/reference/copy.h"
#include "features/reference/probe.h"
#include "features/reference/query.h"
#include "features/reference/reference.h"

RaReferenceObserver ra_reference_observer = NULL;
const RaReferenceRow *(*ra_reference_clearing_hook) (RaFeatureSet *fs, RaReference *reference);

static ParamExternData *fetch_param(ParamListInfo params, int paramid, bool speculative,
									ParamExternData *workspace);
static bool params_walker(Node *node, List **params);
static void look_up(RaFeatureSet *fs, RaReference *reference);
static const RaReferenceRow *find_row(RaFeatureSet *fs, RaReference *reference);
static const RaReferenceRow *find_by_name(RaFeatureSet *fs, RaReference *reference);
static void apply_clearances(RaFeatureSet *fs, RaReference *reference);

/* Return what a row is needed for: features if one is being evaluated, and otherwise rules */
static inline RaRowFor
present_use(void)
{
	return ra_culprit != NULL && ra_culprit->is_feature ? RA_FOR_FEATURES : RA_FOR_RULES;
}

/* Has the reference been looked up for the present event, and for the present use? */
static inline bool
is_current(const RaFeatureSet *fs, const RaReference *reference)
{
	return reference->row_serial == fs->row_serial &&
		(reference->row_for == RA_FOR_ALL || reference->row_for == present_use());
}


void
ra_references_attach(RaFeatureSet *fs)
{
	ParamListInfo params = MemoryContextAllocZero(fs->cxt, sizeof(ParamListInfoData));

	params->paramFetch = fetch_param;
	params->paramFetchArg = fs;
	params->numParams = ra_reference_paramid(2 * RA_MAX_REFERENCES, 0);
	fs->econtext->ecxt_param_list_info = params;
}

static ParamExternData *
fetch_param(ParamListInfo params, int paramid, bool speculative, ParamExternData *workspace)
{
	RaFeatureSet *fs = params->paramFetchArg;
	const RaReference *reference =
		&fs->references[ra_paramid_reference(paramid) % RA_MAX_REFERENCES];

	workspace->value = ra_reference_value(fs, paramid, &workspace->isnull);
	workspace->ptype = TupleDescAttr(reference->desc, ra_paramid_attno(paramid) - 1)->atttypid;
	workspace->pflags = PARAM_FLAG_CONST;
	return workspace;
}

void
ra_reference_need(RaFeatureSet *fs, RaReference *reference, AttrNumber attno)
{
	MemoryContext old;

	if (bms_is_member(attno, reference->columns))
		return;
	old = MemoryContextSwitchTo(fs->cxt);
	if (reference->place == NULL)
		reference->place = palloc0((reference->desc->natts + 1) * sizeof(int16));
	reference->columns = bms_add_member(reference->columns, attno);
	MemoryContextSwitchTo(old);

	reference->ncolumns = 0;
	for (int column = -1; (column = bms_next_member(reference->columns, column)) >= 0;)
		reference->place[column] = (int16) reference->ncolumns++;
	reference->row_serial = PG_UINT64_MAX;
	ra_probe_forget(reference);
	ra_reference_query_forget(reference);
	ra_reference_copy_forget(reference);
}

List *
ra_reference_params(Node *expr, List *params)
{
	(void) params_walker(expr, &params);
	return params;
}

static bool
params_walker(Node *node, List **params)
{
	ListCell   *lc;

	if (!ra_is_reference_param(node))
		return node != NULL && expression_tree_walker(node, params_walker, (void *) params);
	foreach(lc, *params)
	{
		if (lfirst_node(Param, lc)->paramid == ((Param *) node)->paramid)
			return false;
	}
	*params = lappend(*params, node);
	return false;
}

Datum
ra_reference_value(RaFeatureSet *fs, int paramid, bool *isnull)
{
	int			index = ra_paramid_reference(paramid);
	RaReference *reference = &fs->references[index % RA_MAX_REFERENCES];
	int			place = reference->place[ra_paramid_attno(paramid)];
	const RaReferenceRow *row = reference->candidate;

	if (index < RA_MAX_REFERENCES)
	{
		if (!is_current(fs, reference))
			look_up(fs, reference);
		row = reference->row;
	}
	*isnull = row == NULL || ((const bool *) (row->values + row->n))[place];
	return *isnull ? (Datum) 0 : row->values[place];
}

const RaReferenceRow *
ra_reference_current(RaFeatureSet *fs, RaReference *reference)
{
	if (!is_current(fs, reference))
		look_up(fs, reference);
	return reference->row;
}

Datum
ra_reference_shown(RaFeatureSet *fs, int paramid, bool *isnull)
{
	RaReference *reference = &fs->references[ra_paramid_reference(paramid)];
	RaTrial		trial;

	if (!is_current(fs, reference))
	{
		ra_trial_begin(&trial);
		PG_TRY();
		{
			look_up(fs, reference);
			ra_trial_end(&trial);
		}
		PG_CATCH();
		{
			(void) ra_trial_omit(&trial);
		}
		PG_END_TRY();
	}
	*isnull = true;
	return is_current(fs, reference) ? ra_reference_value(fs, paramid, isnull) : (Datum) 0;
}

/* Find the reference's row for the row in the feature set's slot */
static void
look_up(RaFeatureSet *fs, RaReference *reference)
{
	RaIdentity	caller;
	const RaReferenceRow *row;
	bool		observed = ra_reference_observer != NULL && reference->time_attno != 0;

	/* read xmin only for an observer, not for payments: it rules out index-only scans and needs more privileges */
	if (observed != reference->observed)
	{
		reference->reads_xmin = observed &&
			pg_class_aclcheck(reference->relid, reference->owner, ACL_SELECT) == ACLCHECK_OK;
		reference->observed = observed;
		ra_reference_query_forget(reference);
		ra_reference_copy_forget(reference);
	}
	reference->row_serial = PG_UINT64_MAX;
	ra_owner_become_to_evaluate(reference->owner, &(RaNature) {true, !reference->no_settings},
								&caller);
	row = reference->compares_names ? find_by_name(fs, reference) : find_row(fs, reference);
	ra_unbecome(&caller);
	reference->row = row;
	reference->row_serial = fs->row_serial;
	reference->row_for = RA_FOR_ALL;
	reference->entries = NULL;
	if (observed && row != NULL)
		ra_reference_observer(reference, row);
	if (reference->name_calls != NIL || pg_popcount32(reference->needs) > 1)
		apply_clearances(fs, reference);
}

/*
 * Skip cleared entries for a rule, and note in row_for if rules and features may get different rows.  While the
 * hook runs, reference->row is the row that the lookup has found.  An error in the hook fails the rule.
 */
static void
apply_clearances(RaFeatureSet *fs, RaReference *reference)
{
	bool		differs = reference->name_calls != NIL && reference->row != NULL;

	if (differs && present_use() == RA_FOR_RULES)
		reference->row = ra_reference_clearing_hook(fs, reference);
	for (int r = 0; r < reference - fs->references; r++)
		differs |= (reference->needs & (1U << r)) != 0 && fs->references[r].row_for != RA_FOR_ALL;
	if (differs)
		reference->row_for = present_use();
}

static const RaReferenceRow *
find_row(RaFeatureSet *fs, RaReference *reference)
{
	const RaReferenceRow *row;

	if (ra_reference_copy_find(fs, reference, &row) || ra_probe_find(fs, reference, &row))
		return row;
	return ra_reference_query_row(fs, reference);
}

/* Like find_row(), with a relaxed time limit: comparing names is slow, and a timeout would let a listed name pass */
static const RaReferenceRow *
find_by_name(RaFeatureSet *fs, RaReference *reference)
{
	const RaReferenceRow *volatile row = NULL;

	ra_budget_relax();
	PG_TRY();
	{
		row = find_row(fs, reference);
	}
	PG_FINALLY();
	{
		ra_budget_restore();
	}
	PG_END_TRY();
	return row;
}

bool
ra_reference_matches(RaFeatureSet *fs, RaReference *reference, const RaReferenceRow *candidate)
{
	bool		isnull;
	Datum		result;

	reference->candidate = candidate;
	result = ExecEvalExprSwitchContext(reference->match, fs->econtext, &isnull);
	return !isnull && DatumGetBool(result);
}

char *
ra_reference_column_name(const RaReference *references, int paramid)
{
	const RaReference *reference = &references[ra_paramid_reference(paramid)];

	/* not from the descriptor: the column may just have been renamed */
	return quote_qualified_identifier(reference->name,
									  get_attname(reference->relid, ra_paramid_attno(paramid),
												  false));
}

RaReferenceRow *
ra_reference_row(const RaReference *reference, TupleTableSlot *slot, MemoryContext cxt)
{
	slot_getallattrs(slot);
	return ra_reference_make_row(reference, slot->tts_values, slot->tts_isnull, cxt);
}

RaReferenceRow *
ra_reference_make_row(const RaReference *reference, const Datum *given, const bool *nulls,
					  MemoryContext cxt)
{
	int			n = reference->ncolumns;
	Datum	   *values = palloc(n * sizeof(Datum));
	Size		fixed = MAXALIGN(offsetof(RaReferenceRow, values) + n * (sizeof(Datum) + 1));
	Size		size = fixed;
	RaReferenceRow *row;
	char	   *next;

	for (int i = 0, attno = 0; (attno = bms_next_member(reference->columns, attno)) >= 0; i++)
	{
		Form_pg_attribute att = TupleDescAttr(reference->desc, attno - 1);

		values[i] = given[i];
		if (nulls[i] || att->attbyval)
			continue;
		if (att->attlen == -1)
			values[i] = PointerGetDatum(PG_DETOAST_DATUM(values[i]));
		size += MAXALIGN(datumGetSize(values[i], false, att->attlen));
	}

	/* one piece, so that a lookup touches few cache lines */
	row = MemoryContextAlloc(cxt, size);
	row->n = n;
	row->xmin = reference->reads_xmin ? DatumGetTransactionId(given[n]) :
		InvalidTransactionId;
	next = (char *) row + fixed;
	for (int i = 0, attno = 0; (attno = bms_next_member(reference->columns, attno)) >= 0; i++)
	{
		Form_pg_attribute att = TupleDescAttr(reference->desc, attno - 1);

		row->values[i] = values[i];
		((bool *) (row->values + n))[i] = nulls[i];
		if (nulls[i] || att->attbyval)
			continue;
		size = datumGetSize(values[i], false, att->attlen);
		row->values[i] = PointerGetDatum(memcpy(next, DatumGetPointer(values[i]), size));
		next += MAXALIGN(size);
	}
	pfree(values);
	return row;
}

bool
ra_may_read_column(Oid relid, AttrNumber attno, Oid role)
{
	return pg_class_aclcheck(relid, role, ACL_SELECT) == ACLCHECK_OK ||
		pg_attribute_aclcheck(relid, attno, role, ACL_SELECT) == ACLCHECK_OK;
}

List *
ra_reference_tables(const RaReference *reference)
{
	Oid			storage = ra_table_storage(reference->relid);
	List	   *tables = NIL;
	ListCell   *lc;

	LockRelationOid(storage, AccessShareLock);
	if (get_rel_relkind(storage) == RELKIND_RELATION)
		return list_make1_oid(storage);
	foreach(lc, find_all_inheritors(storage, AccessShareLock, NULL))
	{
		if (get_rel_relkind(lfirst_oid(lc)) == RELKIND_RELATION)
			tables = lappend_oid(tables, lfirst_oid(lc));
	}
	return tables;
}

int64
ra_reference_pages(const RaReference *reference)
{
	int64		pages = 0;
	ListCell   *lc;

	foreach(lc, ra_reference_tables(reference))
	{
		Relation	rel = table_open(lfirst_oid(lc), NoLock);

		pages += RelationGetNumberOfBlocks(rel);
		table_close(rel, NoLock);
	}
	return pages;
}

bool
ra_references_read_latest(void)
{
	return ra_trigger_depth() > 0 && !IsInParallelMode();
}
