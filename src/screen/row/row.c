/*
 * row.c
 *	  Rows of a screened table, as rules and features see them.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/sysattr.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "executor/executor.h"
#include "executor/spi.h"
#include "optimizer/optimizer.h"
#include "rewrite/rewriteHandler.h"
#include "utils/datum.h"
#include "utils/fmgrprotos.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "base/compat.h"
#include "rules/score/score.h"
#include "screen/row/row.h"

static Datum generated_value(Relation rel, TupleTableSlot *slot, AttrNumber attno, bool *isnull);
static Bitmapset *columns_in(Relation rel, const RaRuleSet *rs, const Bitmapset *attnos);
static Bitmapset *add_condition(Bitmapset *columns, const TriggerData *call);
static Bitmapset *add_columns_of(Bitmapset *columns, Relation rel, Node *expression, Index varno);
static Bitmapset *add_column(Bitmapset *columns, Relation rel, AttrNumber attno);
static bool same_value(Form_pg_attribute att, Datum a, Datum b);


bool
ra_screen_computes(Relation rel)
{
	const TupleConstr *constr = RelationGetDescr(rel)->constr;

	return constr != NULL && (constr->has_generated_stored || ra_has_virtual_columns(constr));
}

/* Attribute number in rel of captured column i; a partition may order its columns differently */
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

	/* compute generated columns last, so that the refusal still shows the others if one fails */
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

/*
 * Compute a generated column.  The server does that only after BEFORE triggers, or when a virtual
 * one is read.
 */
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

TupleTableSlot *
ra_screen_slot(Relation rel, HeapTuple tuple)
{
	/* copy the descriptor: the copy is not reference-counted, so the slot need not be dropped */
	TupleDesc	desc = CreateTupleDescCopyConstr(RelationGetDescr(rel));

	return ExecStoreHeapTuple(tuple, MakeSingleTupleTableSlot(desc, &TTSOpsHeapTuple), false);
}

TupleTableSlot *
ra_screen_complete(Relation rel, HeapTuple tuple)
{
	TupleDesc	desc = RelationGetDescr(rel);
	TupleTableSlot *slot = ra_screen_slot(rel, tuple);

	for (int attno = 1; attno <= desc->natts; attno++)
	{
		Datum		value;
		bool		isnull;

		if (TupleDescAttr(desc, attno - 1)->attgenerated != ATTRIBUTE_GENERATED_STORED)
			continue;
		value = generated_value(rel, slot, attno, &isnull);
		tuple = heap_modify_tuple_by_cols(tuple, desc, 1, &attno, &value, &isnull);
		ExecStoreHeapTuple(tuple, slot, false);
	}
	return slot;
}

bool
ra_screen_reads(Relation rel, const RaFeatureSet *fs, const Bitmapset *columns)
{
	for (int i = 0; i < fs->ncaptured && !bms_is_empty(columns); i++)
	{
		AttrNumber	attno = attno_in(rel, fs, i);

		if (is_computed(rel, attno, false) ? bms_overlap(add_column(NULL, rel, attno), columns) :
			bms_is_member(attno, columns))
			return true;
	}
	return false;
}

Bitmapset *
ra_screen_inputs(const TriggerData *call, const RaFeatureSet *fs)
{
	Relation	rel = call->tg_relation;
	Bitmapset  *columns = NULL;

	if (fs == NULL)
		return add_column(NULL, rel, InvalidAttrNumber);
	for (int i = 0; i < fs->ncaptured; i++)
		columns = add_column(columns, rel, attno_in(rel, fs, i));
	return add_condition(columns, call);
}

Bitmapset *
ra_screen_active_inputs(const TriggerData *call, const RaRuleSet *rs)
{
	Relation	rel = call->tg_relation;
	Bitmapset  *columns = NULL;

	for (int i = 0; i < rs->fs.ncaptured; i++)
	{
		if (bms_is_member(rs->fs.captured[i], rs->active_columns))
			columns = add_column(columns, rel, attno_in(rel, &rs->fs, i));
	}
	return add_condition(columns, call);
}

Bitmapset *
ra_screen_outcomes(Relation rel, const RaRuleSet *rs)
{
	Bitmapset  *late = bms_add_member(bms_copy(rs->late_columns), rs->label_column);

	for (const RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		if (rule->status == RA_RULE_ACTIVE && !rule->is_limit && bms_overlap(late, rule->columns) &&
			(ra_rule_denies(rs, rule) || ra_rule_holds(rs, rule)))
			late = bms_del_members(late, rule->columns);
	}
	return columns_in(rel, rs, late);
}

Bitmapset *
ra_screen_late_columns(Relation rel, const RaRuleSet *rs)
{
	return columns_in(rel, rs, rs->late_columns);
}

/* Return the numbers that columns of the stream's table have in "rel", which may be a partition */
static Bitmapset *
columns_in(Relation rel, const RaRuleSet *rs, const Bitmapset *attnos)
{
	Bitmapset  *columns = NULL;

	for (int attno = 0; (attno = bms_next_member(attnos, attno)) > 0;)
		columns = bms_add_member(columns, RelationGetRelid(rel) == rs->fs.relid ? attno :
								 get_attnum(RelationGetRelid(rel),
											get_attname(rs->fs.relid, (AttrNumber) attno, false)));
	return columns;
}

/* Add the columns of the new row that the trigger's condition reads */
static Bitmapset *
add_condition(Bitmapset *columns, const TriggerData *call)
{
	if (call->tg_trigger->tgqual == NULL)
		return columns;
	return add_columns_of(columns, call->tg_relation, stringToNode(call->tg_trigger->tgqual),
						  PRS2_NEW_VARNO);
}

/* Add the columns that the expression reads */
static Bitmapset *
add_columns_of(Bitmapset *columns, Relation rel, Node *expression, Index varno)
{
	Bitmapset  *read = NULL;

	pull_varattnos(expression, varno, &read);
	for (int i = -1; (i = bms_next_member(read, i)) >= 0;)
	{
		if (i + FirstLowInvalidHeapAttributeNumber >= 0)
			columns = add_column(columns, rel, i + FirstLowInvalidHeapAttributeNumber);
	}
	return columns;
}

/* Add a column, or the columns that it is generated from; number 0 stands for the whole row */
static Bitmapset *
add_column(Bitmapset *columns, Relation rel, AttrNumber attno)
{
	TupleDesc	desc = RelationGetDescr(rel);

	if (attno == InvalidAttrNumber)
	{
		for (int i = 1; i <= desc->natts; i++)
			columns = add_column(columns, rel, i);
		return columns;
	}
	if (TupleDescAttr(desc, attno - 1)->attisdropped)
		return columns;
	if (is_computed(rel, attno, false))
		return add_columns_of(columns, rel, build_column_default(rel, attno), 1);
	return bms_add_member(columns, attno);
}

bool
ra_screen_same(Relation rel, const Bitmapset *columns, TupleTableSlot *row, TupleTableSlot *other)
{
	slot_getallattrs(row);
	slot_getallattrs(other);
	for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0;)
	{
		Form_pg_attribute att = TupleDescAttr(RelationGetDescr(rel), attno - 1);
		int			i = attno - 1;
		int			k = SPI_fnumber(other->tts_tupleDescriptor, NameStr(att->attname)) - 1;

		if (k < 0 || row->tts_isnull[i] != other->tts_isnull[k])
			return false;
		if (!row->tts_isnull[i] && !same_value(att, row->tts_values[i], other->tts_values[k]))
			return false;
	}
	return true;
}

/*
 * Are two values the same?  They must be identical, except that numeric and jsonb ignore scale: 900
 * is 900.0.
 */
static bool
same_value(Form_pg_attribute att, Datum a, Datum b)
{
	if (datum_image_eq(a, b, att->attbyval, att->attlen))
		return true;
	switch (getBaseType(att->atttypid))
	{
		case NUMERICOID:
			return DatumGetBool(DirectFunctionCall2(numeric_eq, a, b));
		case JSONBOID:
			return DatumGetBool(DirectFunctionCall2(jsonb_eq, a, b));
		default:
			return false;
	}
}

uint64
ra_screen_fingerprint(const RaFeatureSet *fs, const RaRow *row)
{
	return ra_screen_fingerprint_of(fs, row, NULL);
}

/* Hash these captured columns of the row, or all of them if the set is empty */
uint64
ra_screen_fingerprint_of(const RaFeatureSet *fs, const RaRow *row, const Bitmapset *columns)
{
	uint64		hash = fs->version;

	for (int i = 0; i < fs->ncaptured; i++)
	{
		Form_pg_attribute att = TupleDescAttr(fs->row->tts_tupleDescriptor, fs->captured[i] - 1);

		if (columns == NULL || bms_is_member(fs->captured[i], columns))
			hash = hash_combine64(hash, row->nulls[i] ? PG_UINT64_MAX :
								  datum_image_hash(row->values[i], att->attbyval, att->attlen));
	}
	return hash;
}

RaRow
ra_screen_marked_row(Relation rel, const RaFeatureSet *fs, const RaRow *row,
					 const Bitmapset *columns, HeapTuple tuple)
{
	RaRow		copy = *row;
	int			n = fs->ncaptured;

	copy.values = memcpy(palloc(n * sizeof(Datum)), row->values, n * sizeof(Datum));
	copy.nulls = memcpy(palloc(n), row->nulls, n);
	for (int i = 0; i < n; i++)
	{
		AttrNumber	attno = attno_in(rel, fs, i);

		if (bms_is_member(attno, columns))
			copy.values[i] = heap_getattr(tuple, attno, RelationGetDescr(rel), &copy.nulls[i]);
	}
	return copy;
}
