/*
 * window_columns.c
 *	  Tells check_setup() which columns an index for windows must have, and how large windows are.
 */
#include "postgres.h"

#include "access/table.h"
#include "access/transam.h"
#include "catalog/pg_type.h"
#include "fmgr.h"
#include "funcapi.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/ruleutils.h"
#include "utils/tuplestore.h"

#include "base/compat.h"
#include "features/define/computed.h"
#include "features/overlay/source_changes.h"
#include "features/reference/query.h"
#include "features/table/covering.h"
#include "features/update/apply.h"
#include "rules/load/ruleset.h"

PG_FUNCTION_INFO_V1(ra_list_window_columns);
PG_FUNCTION_INFO_V1(ra_computed_index);

/* For estimates of memory */
#define ENTRY_BYTES		48		/* bytes that the cache adds to a window */
#define SPARE_EVENTS	4		/* number of events for which a small window has unused room */
#define MOST_EVENTS		50000	/* a window with buckets is about as large as one with this many events */
#define VALUE_BYTES		24		/* assumed size of a value of variable length */

static double window_bytes(const RaWindowSpec *spec, uint32 events);
static Datum make_attnum_array(int n, const AttrNumber *attnos);
static char *missing_index(const RaFeatureSet *fs, const RaEntity *entity);
static bool is_risky(Node *node, void *unused);
static AttrNumber narrowing_column(const RaFeatureSet *fs, AttrNumber part);

/*
 * _window_columns(stream_id): a row for each kind of window of stored rows, and for each column
 * that it is built from
 */
Datum
ra_list_window_columns(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *rsinfo = (ReturnSetInfo *) fcinfo->resultinfo;
	RaRuleSet  *rs;

	InitMaterializedSRF(fcinfo, 0);
	rs = ra_ruleset_get(PG_GETARG_INT32(0), RA_COMPLETE);
	for (int i = 0; rs != NULL && i < rs->fs.nentities; i++)
	{
		const RaEntity *entity = &rs->fs.entities[i];
		Datum		values[7];
		bool		nulls[7] = {false};
		Bitmapset  *columns;

		if (!ra_entity_has_windows(entity) || entity->counts == RA_COUNTS_REFUSED)
			continue;
		values[0] = CStringGetTextDatum(ra_instance_label(entity));
		values[1] = make_attnum_array(entity->columns.n, entity->columns.attnos);
		nulls[1] = entity->columns.computed;
		values[3] = Float8GetDatum(-(double) ra_kept_from(entity, 0) / USECS_PER_SEC);
		values[4] = Int32GetDatum(entity->spec.earliest > 0 ? entity->spec.earliest : MOST_EVENTS);
		values[5] = Float8GetDatum(ENTRY_BYTES + window_bytes(&entity->spec, SPARE_EVENTS));
		values[6] = Float8GetDatum((window_bytes(&entity->spec, 2048) -
									window_bytes(&entity->spec, 1024)) / 1024);
		columns = ra_window_columns(&rs->fs, entity);
		for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0;)
		{
			values[2] = Int16GetDatum((int16) attno);
			tuplestore_putvalues(rsinfo->setResult, rsinfo->setDesc, values, nulls);
		}
	}
	return (Datum) 0;
}

/* Estimate the size of a window with room for some events */
static double
window_bytes(const RaWindowSpec *spec, uint32 events)
{
	uint64		bytes = 0;

	for (int m = 0; m < spec->nmeasures; m++)
		bytes += spec->measures[m].kind == RA_MEASURE_BYTES ? (uint64) VALUE_BYTES * events : 0;
	return (double) ra_window_size(spec, NULL, events, bytes);
}

/* Make a value of type int2[] */
static Datum
make_attnum_array(int n, const AttrNumber *attnos)
{
	Datum	   *elements = palloc(n * sizeof(Datum));

	for (int i = 0; i < n; i++)
		elements[i] = Int16GetDatum(attnos[i]);
	return PointerGetDatum(construct_array(elements, n, INT2OID, sizeof(int16), true,
										   TYPALIGN_SHORT));
}

/*
 * _computed_index(stream_id, feature): the columns and expressions of the index that a feature's
 * computed entity lacks, in parentheses.  NULL if it lacks none, or if none can be recommended.
 */
Datum
ra_computed_index(PG_FUNCTION_ARGS)
{
	const RaRuleSet *rs = ra_ruleset_get(PG_GETARG_INT32(0), RA_COMPLETE);
	char	   *index = NULL;

	for (int f = 0; rs != NULL && f < rs->fs.nfeatures; f++)
	{
		const RaEntity *entity = &rs->fs.entities[rs->fs.lookups[rs->fs.features[f].lookup].entity];

		if (strcmp(rs->fs.features[f].name, NameStr(*PG_GETARG_NAME(1))) == 0)
			index = entity->source == NULL ? missing_index(&rs->fs, entity) :
				missing_index(entity->source, ra_source_entity(entity));
	}
	if (index == NULL)
		PG_RETURN_NULL();
	PG_RETURN_TEXT_P(cstring_to_text(index));
}

/*
 * Return the definition of an index with which features/load/entity_filter.c could find an entity's rows.  Returns NULL
 * if a usable part of the entity is already indexed.
 */
static char *
missing_index(const RaFeatureSet *fs, const RaEntity *entity)
{
	Relation	rel = table_open(fs->relid, AccessShareLock);
	bool		served = false;
	StringInfoData parts;

	initStringInfo(&parts);
	for (int i = 0; i < entity->columns.n; i++)
	{
		const RaComputed *computed = ra_computed(fs, entity->columns.attnos[i]);
		AttrNumber	attno = narrowing_column(fs, entity->columns.attnos[i]);

		if (attno != 0)
		{
			served |= ra_entity_has_index(rel, 1, &attno, 0);
			appendStringInfo(&parts, "%s, ", quote_identifier(get_attname(fs->relid, attno, false)));
		}
		else if (computed->index_sql != NULL)
			served = true;
		else if (!is_risky(computed->parsed, NULL))
			appendStringInfo(&parts, "(%s), ",
							 deparse_expression(computed->parsed,
												deparse_context_for("t", fs->relid), false, false));
	}
	table_close(rel, AccessShareLock);
	return served || parts.len == 0 ? NULL :
		psprintf("(%s%s)", parts.data,
				 quote_identifier(get_attname(fs->relid, fs->time_attno, false)));
}

/*
 * Must the table's owner vet an expression before indexing it?  An index expression that raises an error would fail the
 * INSERT, and a user's function would run with the owner's rights.
 */
static bool
is_risky(Node *node, void *unused)
{
	static const Oid harmless[] = {F_LOWER_TEXT, F_UPPER_TEXT, F_BTRIM_TEXT, F_LEFT, F_RIGHT};
	bool		known;

	if (node == NULL)
		return false;
	known = IsA(node, List) || IsA(node, Var) || IsA(node, Const) || IsA(node, RelabelType) ||
		IsA(node, CoalesceExpr) ||
		(IsA(node, NullIfExpr) && ((NullIfExpr *) node)->opno < FirstNormalObjectId &&
		 !contain_mutable_functions(node));
	for (int i = 0; i < lengthof(harmless) && IsA(node, FuncExpr); i++)
		known |= ((FuncExpr *) node)->funcid == harmless[i];
	return !known || expression_tree_walker(node, is_risky, unused);
}

/*
 * If a part of an entity is a column of the stream's table, return that column.  If it is a column of a reference,
 * return the event's column by which the reference is matched.  Otherwise return 0.
 */
static AttrNumber
narrowing_column(const RaFeatureSet *fs, AttrNumber part)
{
	const RaComputed *computed = ra_computed(fs, part);
	const RaReference *first = NULL;

	if (computed == NULL)
		return part;
	if (ra_is_reference_param(computed->parsed))
	{
		int			index = ra_paramid_reference(((const Param *) computed->parsed)->paramid);

		first = ra_reference_first(fs, &fs->references[index]);
	}
	return first != NULL ? first->shape.event_attno : 0;
}
