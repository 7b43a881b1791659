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

/* Of captured column number i; a partition may have its columns in another order */
static inline AttrNumber
attno_in(Relation rel, const RaFeatureSet *fs, int i)
{
	if (RelationGetRelid(rel) == fs->relid)
		return fs->captured[i];
	return get_attnum(RelationGetRelid(rel), get_attname(fs->relid, fs->captured[i], false));
}

static inline bool
is_computed(Relation rel, AttrNumber attno, bool stored)
{
	char		generated = TupleDescAttr(RelationGetDescr(rel), attno - 1)->attgenerated;

	return generated != '\0' && !(stored && generated == ATTRIBUTE_GENERATED_STORED);
}

void
ra_screen_row(Relation rel, const RaRuleSet *rs, TupleTableSlot *slot, bool stored, RaRow *row)
{
	int			n = rs->fs.ncaptured;
	bool		any_left = false;

	row->values = palloc(n * (sizeof(Datum) + sizeof(bool)));
	row->nulls = memset(row->values + n, true, n);
	for (int i = 0; i < n; i++)
	{
		AttrNumber	attno = attno_in(rel, &rs->fs, i);

		if (is_computed(rel, attno, stored))
			any_left = true;
		else
			row->values[i] = slot_getattr(slot, attno, &row->nulls[i]);
	}

	/* these may fail, and then a refusal shows the others */
	for (int i = 0; i < n && any_left; i++)
	{
		AttrNumber	attno = attno_in(rel, &rs->fs, i);
		bool		isnull;

		if (!is_computed(rel, attno, stored))
			continue;
		row->values[i] = generated_value(rel, slot, attno, &isnull);
		row->nulls[i] = isnull;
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
