/*
 * entity_filter.c
 *	  Finds the rows of entities that are not simply columns of the table.
 *
 * The table is read as its owner, who must not run an expression that somebody else has written.
 * So the query only narrows the rows down, and the entity of each one is then computed as for an
 * event.  Three kinds of parts narrow the query: a plain column, an expression that an index of the
 * table has, and a column of a reference that is matched by a key or a chain of keys.
 */
#include "postgres.h"

#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

#include "features/define/computed.h"
#include "features/load/entity_filter.h"
#include "features/reference/query.h"
#include "features/table/equality.h"

typedef struct Wanted
{
	RaEntityHash hash;			/* hash key */
	int			index;
} Wanted;

static void narrow(RaEntityFilter *filter, RaFeatureSet *fs, const RaColumns *columns, int i,
				   Datum values, Snapshot snapshot);
static void add_condition(RaEntityFilter *filter, const char *operand, const char *operator,
						  Datum array);


RaEntityFilter *
ra_entity_filter(RaFeatureSet *fs, const RaEntity *entity, int n, const RaRebuild *rebuilds,
				 Snapshot snapshot, int nargs)
{
	const RaColumns *columns = &entity->columns;
	RaEntityFilter *filter = palloc(sizeof(RaEntityFilter));
	HASHCTL		ctl = {.keysize = sizeof(RaEntityHash), .entrysize = sizeof(Wanted),
	.hcxt = CurrentMemoryContext};

	initStringInfo(&filter->sql);
	filter->nargs = nargs;
	filter->types = palloc((nargs + columns->n) * sizeof(Oid));
	filter->args = palloc((nargs + columns->n) * sizeof(Datum));
	for (int i = 0; i < columns->n; i++)
	{
		ArrayBuildState *values = initArrayResult(columns->types[i], CurrentMemoryContext, false);

		for (int k = 0; k < n; k++)
			(void) accumArrayResult(values, rebuilds[k].values[i], false, columns->types[i],
									CurrentMemoryContext);
		narrow(filter, fs, columns, i, makeArrayResult(values, CurrentMemoryContext), snapshot);
	}

	filter->wanted = hash_create("risk_alert wanted entities", n, &ctl,
								 HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);
	for (int k = 0; k < n; k++)
	{
		RaEntityId	id = ra_entity_id_of(columns, rebuilds[k].values);

		((Wanted *) hash_search(filter->wanted, &id.hash, HASH_ENTER, NULL))->index = k;
	}
	return filter;
}

/* Add a condition, if there is one, for the rows whose i-th part has one of an array of values */
static void
narrow(RaEntityFilter *filter, RaFeatureSet *fs, const RaColumns *columns, int i, Datum values,
	   Snapshot snapshot)
{
	const RaComputed *computed = ra_computed(fs, columns->attnos[i]);
	const RaReference *reference;
	const RaReference *first;
	int			paramid;

	if (computed == NULL || computed->index_sql != NULL)
	{
		add_condition(filter, computed != NULL ? computed->index_sql :
					  quote_qualified_identifier("t", columns->names[i]),
					  ra_equality_operator(columns->types[i]), values);
		return;
	}
	if (!ra_is_reference_param(computed->parsed))
		return;
	paramid = ((Param *) computed->parsed)->paramid;
	reference = &fs->references[ra_paramid_reference(paramid)];
	first = ra_reference_first(fs, reference);
	if (first == NULL)
		return;
	values = ra_reference_keys(reference, ra_paramid_attno(paramid), values, snapshot);
	add_condition(filter,
				  quote_qualified_identifier("t",
											 get_attname(fs->relid, first->shape.event_attno, false)),
				  ra_operator_text(first->shape.event_operator),
				  ra_reference_first_keys(fs, reference, values, snapshot));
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
