/*
 * last.c
 *	  Compiles features over the last n events of a window; see features/compute/last.c.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

#include "base/compat.h"
#include "features/compute/last.h"
#include "features/define/computed.h"
#include "features/define/hash.h"
#include "rules/load/loader.h"

/* Context of inner_mutator() */
typedef struct Inner
{
	int			natts;			/* number of columns of the table */
	List	   *nested;			/* the nested features' indexes in RaNames.features, in the order of their columns */
	bool		used;
} Inner;

static Node *inner_mutator(Node *node, Inner *inner);
static TupleTableSlot *make_inner_slot(const RaLoader *loader, const List *nested);
static void compile_value(RaLoader *loader, RaAggregateFunction function, Node *value,
						  RaMeasure *measure);
static char *describe_columns(const RaFeatureSet *fs, const Bitmapset *columns);


void
ra_load_last(RaLoader *loader, RaFeatureDraft *draft, int entity, Node *value, Node *filter)
{
	RaFeatureSet *fs = &loader->rs->fs;
	RaFeature  *feature = &draft->feature;
	RaFeatureRow kept = *draft->row;
	RaLast	   *last = MemoryContextAllocZero(fs->cxt, sizeof(RaLast));
	Inner		inner = {fs->row->tts_tupleDescriptor->natts};
	Node	   *test = inner_mutator(filter, &inner);
	Bitmapset  *columns;
	MemoryContext old;
	ListCell   *lc;

	if (inner.used)
		filter = NULL;
	else
		test = NULL;
	value = inner_mutator(value, &inner);

	last->n = feature->written == RA_AGG_LAG ? (int) feature->fraction : kept.last;
	last->value.expr = (RaExpression) {true, kept.feature_id, feature->name};
	last->value.owner = ra_stored_role(&loader->stored);
	last->test = last->value;
	if (test != NULL)
		last->test.filter = ra_compile(loader, test, &fs->nature);
	if (value != NULL)
		compile_value(loader, feature->written, value, &last->value);
	last->reads_inner = inner.used;
	last->inner = make_inner_slot(loader, inner.nested);
	fs->nature.may_fail = true;

	columns = ra_columns_behind(fs, (Node *) list_make2(value, test), NULL);
	foreach(lc, inner.nested)
		columns = ra_columns_read(fs,
								  &fs->lookups[loader->drafts[lfirst_int(lc)].feature.lookup].columns,
								  columns);

	/* the measure packs the row itself, so its value only has to have the right type */
	kept.value = describe_columns(fs, columns);
	kept.filter = filter != NULL ? kept.filter : NULL;
	feature->function = RA_AGG_ROWS;
	feature->include_current &= feature->written != RA_AGG_LAG;
	feature->measure = ra_find_measure(loader, entity, &kept, RA_AGG_ROWS,
									   (Node *) makeNullConst(BYTEAOID, -1, InvalidOid), filter);
	feature->last = last;

	old = MemoryContextSwitchTo(fs->cxt);
	last->nested = list_copy(inner.nested);
	fs->entities[entity].measures[feature->measure].is_packed = true;
	fs->entities[entity].measures[feature->measure].packs = bms_copy(columns);
	MemoryContextSwitchTo(old);
}

/* Turn the Params of the event's columns and of features into columns of the inner slot */
static Node *
inner_mutator(Node *node, Inner *inner)
{
	const Param *param = (const Param *) node;
	int			attno;
	ListCell   *lc;

	if (node == NULL || !IsA(node, Param) || ra_is_reference_param(node))
		return node != NULL ? expression_tree_mutator(node, inner_mutator, (void *) inner) : NULL;
	inner->used = true;
	attno = param->paramid - RA_EVENT_PARAMS;
	if (!ra_is_event_param(node))
	{
		inner->nested = list_append_unique_int(inner->nested, param->paramid - 1);
		foreach(lc, inner->nested)
		{
			if (lfirst_int(lc) == param->paramid - 1)
				attno = inner->natts + foreach_current_index(lc) + 1;
		}
	}
	return (Node *) makeVar(INNER_VAR, (AttrNumber) attno, param->paramtype, param->paramtypmod,
							param->paramcollid, 0);
}

static TupleTableSlot *
make_inner_slot(const RaLoader *loader, const List *nested)
{
	const RaFeatureSet *fs = &loader->rs->fs;
	TupleDesc	table = fs->row->tts_tupleDescriptor;
	MemoryContext old = MemoryContextSwitchTo(fs->cxt);
	TupleDesc	desc = CreateTemplateTupleDesc(table->natts + list_length(nested));
	TupleTableSlot *slot;
	ListCell   *lc;

	for (int attno = 1; attno <= table->natts; attno++)
		TupleDescCopyEntry(desc, (AttrNumber) attno, table, (AttrNumber) attno);
	foreach(lc, nested)
		TupleDescInitEntry(desc, (AttrNumber) (table->natts + foreach_current_index(lc) + 1), NULL,
						   loader->names.features[lfirst_int(lc)].type, -1, 0);
	ra_finish_desc(desc);
	slot = MakeSingleTupleTableSlot(desc, &TTSOpsVirtual);
	MemoryContextSwitchTo(old);
	return slot;
}

static void
compile_value(RaLoader *loader, RaAggregateFunction function, Node *value, RaMeasure *measure)
{
	RaFeatureSet *fs = &loader->rs->fs;
	Oid			result_type;

	measure->type = getBaseType(exprType(value));
	measure->collation = exprCollation(value);
	ra_aggregate_types(function, measure->type, &measure->value_class, &result_type);
	ra_type_nature(measure->type, &fs->nature);
	get_typlenbyval(measure->type, &measure->typlen, &measure->typbyval);
	if (measure->value_class == RA_CLASS_HASH)
		ra_hash_lookup(measure->type, &measure->hash, fs->cxt);
	measure->value = ra_compile(loader, value, &fs->nature);
}

/* Return a text that describes the columns to pack.  Features with the same text share a measure. */
static char *
describe_columns(const RaFeatureSet *fs, const Bitmapset *columns)
{
	StringInfoData text;

	initStringInfo(&text);
	appendStringInfoString(&text, "packed columns");
	for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0;)
		appendStringInfo(&text, " %d/%u", attno,
						 TupleDescAttr(fs->row->tts_tupleDescriptor, attno - 1)->atttypid);
	return text.data;
}
