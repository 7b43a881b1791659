/*
 * entity_indexes.c
 *	  Lists the missing indexes that a limit needs to find one entity's rows without reading the others.
 *
 * The choice mirrors how features/load/entity_filter.c searches for an entity with expressions or references.
 */
#include "postgres.h"

#include "access/table.h"
#include "access/transam.h"
#include "funcapi.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/ruleutils.h"

#include "base/compat.h"
#include "features/define/computed.h"
#include "features/eval/identity.h"
#include "features/load/entity_filter.h"
#include "features/reference/query.h"
#include "features/reference/trace.h"
#include "rules/load/ruleset.h"

PG_FUNCTION_INFO_V1(ra_entity_indexes);

static void list_indexes(ReturnSetInfo *result, const RaFeatureSet *fs, const RaColumns *columns);
static void list_own_index(ReturnSetInfo *result, const RaFeatureSet *fs, const RaColumns *columns);
static void list_chain(ReturnSetInfo *result, const RaFeatureSet *fs, const RaTrace *trace);
static void add_index(ReturnSetInfo *result, Oid relid, const char *columns);
static bool calls_users(Node *node, void *unused);
static bool is_users_function(Oid function, void *unused);


/*
 * risk_alert_internal._entity_indexes(stream_id int, feature name): the table and the column list of
 * each missing index.  A row of NULLs says that no index could help.
 */
Datum
ra_entity_indexes(PG_FUNCTION_ARGS)
{
	int			level = ra_settings_enter();
	const RaRuleSet *rs = ra_ruleset_get(PG_GETARG_INT32(0), RA_COMPLETE);

	InitMaterializedSRF(fcinfo, 0);
	for (int f = 0; rs != NULL && f < rs->fs.nfeatures; f++)
	{
		const RaEntity *entity = &rs->fs.entities[rs->fs.lookups[rs->fs.features[f].lookup].entity];

		if (strcmp(rs->fs.features[f].name, NameStr(*PG_GETARG_NAME(1))) == 0 &&
			ra_entity_has_windows(entity) && entity->columns.computed && entity->columns.n > 0)
			list_indexes((ReturnSetInfo *) fcinfo->resultinfo, &rs->fs, &entity->columns);
	}
	ra_settings_leave(level);
	return (Datum) 0;
}

/* Add the indexes that an entity lacks */
static void
list_indexes(ReturnSetInfo *result, const RaFeatureSet *fs, const RaColumns *columns)
{
	const RaTrace *trace = ra_choose_trace(fs, columns, true);

	if (trace != NULL && !trace->indexed && calls_users(linitial(trace->exprs), NULL))
		trace = NULL;
	if (ra_own_part_leads(fs, columns, trace != NULL ? linitial_int(trace->parts) : columns->n))
		return;
	if (trace != NULL)
		list_chain(result, fs, trace);
	else
		list_own_index(result, fs, columns);
}

/* Add to the result an index on the event time and those parts of the entity that read only the stream's table */
static void
list_own_index(ReturnSetInfo *result, const RaFeatureSet *fs, const RaColumns *columns)
{
	const char *list = "";

	for (int i = 0; i < columns->n; i++)
	{
		const RaComputed *computed = ra_computed(fs, columns->attnos[i]);

		if (computed == NULL)
			list = psprintf("%s%s, ", list, quote_identifier(columns->names[i]));
		else if (ra_reference_params(computed->parsed, NIL) == NIL && !calls_users(computed->parsed, NULL))
			list = psprintf("%s(%s), ", list,
							deparse_expression(computed->parsed, deparse_context_for("t", fs->relid), false, false));
	}
	add_index(result, list[0] != '\0' ? fs->relid : InvalidOid,
			  psprintf("%s%s", list, quote_identifier(get_attname(fs->relid, fs->time_attno, false))));
}

/* Add the indexes that each table lacks on the way from a reference back to the stream's table */
static void
list_chain(ReturnSetInfo *result, const RaFeatureSet *fs, const RaTrace *trace)
{
	const RaReference *reference = trace->reference;
	List	   *exprs = list_make1(linitial(trace->exprs));
	bool		indexed = trace->indexed;
	Relation	rel;

	for (;;)
	{
		int			paramid = reference->shape.earlier_paramid;

		if (!indexed)
			add_index(result, reference->relid,
					  psprintf(IsA(linitial(exprs), Var) ? "%s" : "(%s)",
							   ra_reference_sql(reference, linitial(exprs), false)));
		if (paramid == 0)
			break;
		reference = &fs->references[ra_paramid_reference(paramid)];
		exprs = list_make1(ra_reference_var(reference, ra_paramid_attno(paramid)));
		indexed = ra_reference_has_index(reference, exprs);
	}
	rel = table_open(fs->relid, AccessShareLock);
	if (!ra_entity_has_index(rel, 1, &reference->shape.event_attno, 0))
		add_index(result, fs->relid,
				  psprintf("%s, %s", quote_identifier(get_attname(fs->relid, reference->shape.event_attno, false)),
						   quote_identifier(get_attname(fs->relid, fs->time_attno, false))));
	table_close(rel, NoLock);
}

/* Add an index to the result, or a row of NULLs if relid is InvalidOid */
static void
add_index(ReturnSetInfo *result, Oid relid, const char *columns)
{
	tuplestore_putvalues(result->setResult, result->setDesc,
						 (Datum[]) {ObjectIdGetDatum(relid), CStringGetTextDatum(columns)},
						 (bool[]) {!OidIsValid(relid), !OidIsValid(relid)});
}

/*
 * Does the tree call a user-defined function?  In an index, such a function would run with the privileges of any
 * writer.
 */
static bool
calls_users(Node *node, void *unused)
{
	return node != NULL && (check_functions_in_node(node, is_users_function, NULL) ||
							expression_tree_walker(node, calls_users, unused));
}

/* Is the function user-defined?  A callback of check_functions_in_node(). */
static bool
is_users_function(Oid function, void *unused)
{
	return function >= FirstNormalObjectId;
}
