/*
 * generated.c
 *	  Computes the generated columns of an event that has not been stored.
 *
 * An event must get the score that its row would get, so a generated column is computed as an
 * INSERT would compute it.  A JSON event may also give the column's value in place of its inputs.
 */
#include "postgres.h"

#include "access/sysattr.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "optimizer/optimizer.h"
#include "utils/acl.h"
#include "utils/datum.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "base/compat.h"
#include "features/define/owner.h"
#include "features/eval/identity.h"
#include "rules/api/generated.h"

static bool is_captured(const RaFeatureSet *fs, const char *column);
static bool has_inputs(Jsonb *event, TupleDesc desc, Node *expr);
static void compute_column(Oid relid, TupleDesc desc, int column, Node *expr, Datum *values,
						   bool *nulls);

void
ra_generate_columns(const RaFeatureSet *fs, TupleDesc desc, Datum *values, bool *nulls,
					Jsonb *event)
{
	if (desc->constr == NULL ||
		!(desc->constr->has_generated_stored || ra_has_virtual_columns(desc->constr)))
		return;
	for (int i = 0; i < desc->constr->num_defval; i++)
	{
		const AttrDefault *definition = &desc->constr->defval[i];
		int			column = definition->adnum - 1;
		Form_pg_attribute att = TupleDescAttr(desc, column);
		Node	   *expr;

		if (ra_attribute_is_virtual(att) && event != NULL && !nulls[column] &&
			!has_inputs(event, desc, stringToNode(definition->adbin)))
			ereport(WARNING,
					(errcode(ERRCODE_GENERATED_ALWAYS),
					 errmsg("the event's value for virtual generated column \"%s\" is ignored",
							NameStr(att->attname)),
					 errdetail("Rules and features compute it from fields that the event lacks."),
					 errhint("Pass the columns that it is generated from.")));
		if (att->attgenerated != ATTRIBUTE_GENERATED_STORED || (event == NULL && !nulls[column]) ||
			!is_captured(fs, NameStr(att->attname)))
			continue;
		expr = stringToNode(definition->adbin);
		if (nulls[column] || has_inputs(event, desc, expr))
			compute_column(fs->relid, desc, column, expr, values, nulls);
	}
}

List *
ra_generate_fields(Relation rel, const RaEventField *field)
{
	TupleDesc	desc = RelationGetDescr(rel);
	Datum	   *values = palloc0(desc->natts * sizeof(Datum));
	bool	   *nulls = palloc(desc->natts * sizeof(bool));
	Bitmapset  *given = bms_make_singleton(field->attno - FirstLowInvalidHeapAttributeNumber);
	List	   *fields = NIL;

	memset(nulls, true, desc->natts * sizeof(bool));
	values[field->attno - 1] = field->value;
	nulls[field->attno - 1] = field->isnull;
	for (int i = 0; desc->constr != NULL && i < desc->constr->num_defval; i++)
	{
		int			column = desc->constr->defval[i].adnum - 1;
		Bitmapset  *inputs = NULL;
		RaEventField *generated;
		Node	   *expr;

		if (TupleDescAttr(desc, column)->attgenerated != ATTRIBUTE_GENERATED_STORED)
			continue;
		expr = stringToNode(desc->constr->defval[i].adbin);
		pull_varattnos(expr, 1, &inputs);
		if (!bms_equal(inputs, given))
			continue;
		compute_column(RelationGetRelid(rel), desc, column, expr, values, nulls);
		generated = palloc(sizeof(RaEventField));
		*generated = (RaEventField) {(AttrNumber) (column + 1), values[column], nulls[column]};
		fields = lappend(fields, generated);
	}
	return fields;
}

/*
 * Normally that is the caller, as in an INSERT.  A caller with the privileges of the table's owner
 * switches to the owner, so that a superuser can safely score events of any table.
 */
Oid
ra_table_code_role(Oid relid)
{
	Oid			owner = ra_owner_of(relid);

	return has_privs_of_role(GetUserId(), owner) ? owner : GetUserId();
}

/*
 * Does the stream use the column?  It is found by name, since a partition may number it
 * differently.
 */
static bool
is_captured(const RaFeatureSet *fs, const char *column)
{
	AttrNumber	attno = get_attnum(fs->relid, column);

	for (int i = 0; i < fs->ncaptured; i++)
	{
		if (fs->captured[i] == attno)
			return true;
	}
	return false;
}

/* Does the event have a field for each column that the expression reads? */
static bool
has_inputs(Jsonb *event, TupleDesc desc, Node *expr)
{
	Bitmapset  *inputs = NULL;

	pull_varattnos(expr, 1, &inputs);
	for (int i = -1; (i = bms_next_member(inputs, i)) >= 0;)
	{
		int			attno = i + FirstLowInvalidHeapAttributeNumber;
		const char *name = attno > 0 ? NameStr(TupleDescAttr(desc, attno - 1)->attname) : NULL;

		if (name != NULL &&
			getKeyJsonValueFromContainer(&event->root, name, (int) strlen(name), NULL) == NULL)
			return false;
	}
	return true;
}

/* Evaluate a column's expression over the row, and store the result in the row */
static void
compute_column(Oid relid, TupleDesc desc, int column, Node *expr, Datum *values, bool *nulls)
{
	Form_pg_attribute att = TupleDescAttr(desc, column);
	TupleTableSlot *slot = MakeSingleTupleTableSlot(desc, &TTSOpsVirtual);
	EState	   *estate = CreateExecutorState();
	ExprContext *econtext = GetPerTupleExprContext(estate);
	Oid			role = ra_table_code_role(relid);
	bool		switches = role != GetUserId();
	RaIdentity	caller;

	memcpy(slot->tts_values, values, desc->natts * sizeof(Datum));
	memcpy(slot->tts_isnull, nulls, desc->natts * sizeof(bool));
	slot->tts_tableOid = relid;
	econtext->ecxt_scantuple = ExecStoreVirtualTuple(slot);

	if (switches)
		ra_become(role, &caller);
	values[column] = ExecEvalExpr(ExecPrepareExpr((Expr *) expr, estate), econtext, &nulls[column]);
	if (switches)
		ra_unbecome(&caller);

	if (!nulls[column])
		values[column] = datumCopy(values[column], att->attbyval, att->attlen);
	FreeExecutorState(estate);
	ExecDropSingleTupleTableSlot(slot);
}
