/*
 * entity_filter.c
 *	  Finds the rows of entities that are not simply columns of the table.
 *
 * The table is read as its owner, who must not run an expression that somebody else has written.
 * So the query only narrows the rows down, and the entity of each one is then computed as for an
 * event.  Three kinds of parts narrow the query: a plain column, an expression that an index of the
 * table has, and those that can be traced back through a reference (reference/trace.c).
 */
#include "postgres.h"

#include "access/table.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

#include "features/define/computed.h"
#include "features/load/entity_filter.h"
#include "features/reference/query.h"
#include "features/reference/trace.h"
#include "features/table/equality.h"

typedef struct Wanted
{
	RaEntityHash hash;			/* hash key */
	int			index;
} Wanted;

static void narrow_by_reference(RaEntityFilter *filter, RaFeatureSet *fs, const RaColumns *columns,
								const Datum *arrays, Snapshot snapshot);
static void add_condition(RaEntityFilter *filter, const char *operand, const char *operator,
						  Datum array);


RaEntityFilter *
ra_entity_filter(RaFeatureSet *fs, const RaEntity *entity, int n, const RaRebuild *rebuilds,
				 Snapshot snapshot, int nargs)
{
	const RaColumns *columns = &entity->columns;
	RaEntityFilter *filter = palloc0(sizeof(RaEntityFilter));
	Datum	   *arrays = palloc(Max(columns->n, 1) * sizeof(Datum));
	HASHCTL		ctl = {.keysize = sizeof(RaEntityHash), .entrysize = sizeof(Wanted),
	.hcxt = CurrentMemoryContext};

	initStringInfo(&filter->sql);
	filter->nargs = nargs;
	filter->types = palloc((nargs + columns->n) * sizeof(Oid));
	filter->args = palloc((nargs + columns->n) * sizeof(Datum));
	for (int i = 0; i < columns->n; i++)
	{
		const RaComputed *computed = ra_computed(fs, columns->attnos[i]);
		ArrayBuildState *values = initArrayResult(columns->types[i], CurrentMemoryContext, false);

		for (int k = 0; k < n; k++)
			(void) accumArrayResult(values, rebuilds[k].values[i], false, columns->types[i],
									CurrentMemoryContext);
		arrays[i] = makeArrayResult(values, CurrentMemoryContext);
		if (computed == NULL || computed->index_sql != NULL)
			add_condition(filter, computed != NULL ? computed->index_sql :
						  quote_qualified_identifier("t", columns->names[i]),
						  ra_equality_operator(columns->types[i]), arrays[i]);
	}
	narrow_by_reference(filter, fs, columns, arrays, snapshot);

	filter->wanted = hash_create("risk_alert wanted entities", n, &ctl,
								 HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	for (int k = 0; k < n; k++)
	{
		RaEntityId	id = ra_entity_id_of(columns, rebuilds[k].values);

		((Wanted *) hash_search(filter->wanted, &id.hash, HASH_ENTER, NULL))->index = k;
	}
	return filter;
}

/* Add a condition on the column by which a reference leads to the entities, if there is one */
static void
narrow_by_reference(RaEntityFilter *filter, RaFeatureSet *fs, const RaColumns *columns, const Datum *arrays,
					Snapshot snapshot)
{
	const RaTrace *trace = ra_choose_trace(fs, columns, false);
	const RaReference *first;

	if (trace == NULL || ra_own_part_leads(fs, columns, linitial_int(trace->parts)))
		return;
	first = ra_reference_first(fs, trace->reference);
	filter->link = first->shape.event_attno;
	filter->link_operator = first->shape.event_operator;
	filter->link_values = ra_trace_keys(fs, trace, arrays, snapshot);
	add_condition(filter, quote_qualified_identifier("t", get_attname(fs->relid, filter->link, false)),
				  ra_operator_text(first->shape.event_operator), filter->link_values);
}

bool
ra_own_part_leads(const RaFeatureSet *fs, const RaColumns *columns, int before)
{
	Relation	rel = table_open(fs->relid, AccessShareLock);
	bool		found = false;

	for (int i = 0; i < before && !found; i++)
	{
		const RaComputed *computed = ra_computed(fs, columns->attnos[i]);

		found = computed != NULL ? computed->index_sql != NULL :
			ra_entity_has_index(rel, 1, &columns->attnos[i], 0);
	}
	table_close(rel, NoLock);
	return found;
}

static void
add_condition(RaEntityFilter *filter, const char *operand, const char *operator, Datum array)
{
	filter->types[filter->nargs] = get_array_type(ARR_ELEMTYPE(DatumGetArrayTypeP(array)));
	filter->args[filter->nargs++] = array;
	appendStringInfo(&filter->sql, " AND (%s) %s ANY ($%d)", operand, operator, filter->nargs);
}

int
ra_entity_filter_find(const RaEntityFilter *filter, const RaFeatureSet *fs, const RaEntity *entity,
					  const RaRow *row)
{
	RaEntityId	id = ra_entity_id(fs, &entity->columns, row);
	const Wanted *wanted = id.present ? hash_search(filter->wanted, &id.hash, HASH_FIND, NULL)
		: NULL;

	return wanted != NULL ? wanted->index : -1;
}
