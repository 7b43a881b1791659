/*
 * row.c
 *	  Rows of a screened table, as rules and features see them.
 */
#include "postgres.h"

#include "executor/executor.h"
#include "rewrite/rewriteHandler.h"
#include "utils/datum.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "compat.h"
#include "screen/row.h"

static Datum generated_value(Relation rel, TupleTableSlot *slot, AttrNumber attno, bool *isnull);


bool
ra_screen_computes(Relation rel)
{
	const TupleConstr *constr = RelationGetDescr(rel)->constr;

	return constr != NULL && (constr->has_generated_stored || ra_has_virtual_columns(constr));
}

void
ra_screen_row(Relation rel, const RaRuleSet *rs, TupleTableSlot *slot, bool stored, RaRow *row)
{
	TupleDesc	desc = RelationGetDescr(rel);

	row->values = palloc(rs->fs.ncaptured * (sizeof(Datum) + sizeof(bool)));
	row->nulls = (bool *) (row->values + rs->fs.ncaptured);
	slot_getallattrs(slot);
	for (int i = 0; i < rs->fs.ncaptured; i++)
	{
		AttrNumber	attno = rs->fs.captured[i];
		char		generated;

		/* a partition may have its columns in another order */
		if (RelationGetRelid(rel) != rs->fs.relid)
			attno = get_attnum(RelationGetRelid(rel), get_attname(rs->fs.relid, attno, false));
		generated = TupleDescAttr(desc, attno - 1)->attgenerated;
		if (generated != '\0' && !(stored && generated == ATTRIBUTE_GENERATED_STORED))
			row->values[i] = generated_value(rel, slot, attno, &row->nulls[i]);
		else
			row->values[i] = slot_getattr(slot, attno, &row->nulls[i]);
	}
}

/* Generated columns are computed after BEFORE triggers, and virtual ones when they are read */
static Datum
generated_value(Relation rel, TupleTableSlot *slot, AttrNumber attno, bool *isnull)
{
	EState	   *estate = CreateExecutorState();
	ExprContext *econtext = GetPerTupleExprContext(estate);
	Form_pg_attribute att = TupleDescAttr(RelationGetDescr(rel), attno - 1);
	Datum		value;

	econtext->ecxt_scantuple = slot;
	value = ExecEvalExpr(ExecPrepareExpr((Expr *) build_column_default(rel, attno), estate),
						 econtext, isnull);
	if (!*isnull)
		value = datumCopy(value, att->attbyval, att->attlen);
	FreeExecutorState(estate);
	return value;
}
