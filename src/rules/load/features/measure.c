/*
 * measure.c
 *	  Assigns measures, the values that windows store, to features.
 *
 * Features that aggregate the same values with the same filter share a measure.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/transam.h"
#include "catalog/pg_type.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/syscache.h"

#include "base/compat.h"
#include "features/define/hash.h"
#include "features/define/mode.h"
#include "rules/load/loader.h"

static bool add_function_version(Oid funcid, void *context);
static bool function_version_walker(Node *node, StringInfo buf);
static uint8 measure_kind(RaValueClass value_class);


/*
 * Append the version (xmin and TID) of a user-defined function's catalog row to a measure's key,
 * because the window's contents depend on the function's definition.
 */
static bool
add_function_version(Oid funcid, void *context)
{
	if (funcid >= FirstNormalObjectId)
	{
		HeapTuple	tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(funcid));

		if (HeapTupleIsValid(tuple))
		{
			appendStringInfo((StringInfo) context, " %u/%u/%u.%u", funcid,
							 HeapTupleHeaderGetRawXmin(tuple->t_data),
							 ItemPointerGetBlockNumber(&tuple->t_self),
							 ItemPointerGetOffsetNumber(&tuple->t_self));
			ReleaseSysCache(tuple);
		}
	}
	return false;
}

static bool
function_version_walker(Node *node, StringInfo buf)
{
	if (node == NULL)
		return false;
	check_functions_in_node(node, add_function_version, buf);
	return expression_tree_walker(node, function_version_walker, (void *) buf);
}

void
ra_append_function_versions(StringInfo buf, Node *expr)
{
	(void) function_version_walker(expr, buf);
}

static uint8
measure_kind(RaValueClass value_class)
{
	switch (value_class)
	{
		case RA_CLASS_NONE:
			return RA_MEASURE_COUNT;
		case RA_CLASS_BOOL:
		case RA_CLASS_INT2:
		case RA_CLASS_INT4:
		case RA_CLASS_INT8:
		case RA_CLASS_NUMERIC:
		case RA_CLASS_DATE:
		case RA_CLASS_TIMESTAMP:
			return RA_MEASURE_INT;
		case RA_CLASS_FLOAT8:
			return RA_MEASURE_FLOAT;
		case RA_CLASS_HASH:
			return RA_MEASURE_HASH;
		case RA_CLASS_WORD:
			return RA_MEASURE_WORD;
		case RA_CLASS_BYTES:
			return RA_MEASURE_BYTES;
	}
	return RA_MEASURE_COUNT;
}

int
ra_find_measure(RaLoader *loader, int entity, const RaFeatureRow *row,
				RaAggregateFunction function, Node *value, Node *filter)
{
	RaRuleSet  *rs = loader->rs;
	RaEntity   *e = &rs->fs.entities[entity];
	RaMeasureSpec *spec;
	RaMeasure  *m;
	RaMeasure	new;
	RaMeasureSpec new_spec;
	RaNature	nature = {0};
	StringInfoData key;
	int			index = -1;
	MemoryContext old;
	ListCell   *lc;

	memset(&new, 0, sizeof(new));
	memset(&new_spec, 0, sizeof(new_spec));
	new.owner = ra_stored_role(&loader->stored);
	if (value != NULL)
	{
		Oid			result_type;

		new.type = exprType(value);
		new.collation = exprCollation(value);
		if (IsA(value, Var))
			new.attno = ((Var *) value)->varattno;
		ra_aggregate_types(function, getBaseType(new.type), &new.value_class, &result_type);
		new.type = getBaseType(new.type);
	}

	initStringInfo(&key);
	appendStringInfo(&key, "owner %u value %s filter %s", row->owner,
					 value != NULL ? quote_literal_cstr(row->value) : "-",
					 row->filter != NULL ? quote_literal_cstr(row->filter) : "-");
	if (value != NULL)
		function_version_walker(value, &key);
	if (filter != NULL)
		function_version_walker(filter, &key);

	if (function == RA_AGG_COUNT && value != NULL)
	{
		NullTest   *test;

		/* count(x) can share an existing measure of x, which also counts its values */
		foreach(lc, loader->measure_keys[entity])
		{
			m = &e->measures[foreach_current_index(lc)];
			if ((m->value_class == RA_CLASS_BOOL || m->value_class == RA_CLASS_INT2 ||
				 m->value_class == RA_CLASS_INT4 || m->value_class == RA_CLASS_INT8 ||
				 m->value_class == RA_CLASS_FLOAT8) &&
				strcmp(lfirst(lc), key.data) == 0)
				return foreach_current_index(lc);
		}

		/* otherwise treat count(x) as count(*) with the additional filter "x IS NOT NULL" */
		if (new.attno > 0 &&
			ra_attribute_is_not_null(RelationGetDescr(loader->names.rel), new.attno))
		{
			resetStringInfo(&key);
			appendStringInfo(&key, "owner %u value - filter %s", row->owner,
							 row->filter != NULL ? quote_literal_cstr(row->filter) : "-");
			if (filter != NULL)
				function_version_walker(filter, &key);
		}
		else
		{
			test = makeNode(NullTest);
			test->arg = (Expr *) value;
			test->nulltesttype = IS_NOT_NULL;
			test->argisrow = false;
			test->location = -1;
			filter = filter == NULL ? (Node *) test :
				(Node *) makeBoolExpr(AND_EXPR, list_make2(filter, test), -1);
		}
		value = NULL;
		new.attno = 0;
		new.type = InvalidOid;
		new.collation = InvalidOid;
	}

	/* reuse the measure that has the same key and class, or else add one */
	foreach(lc, loader->measure_keys[entity])
	{
		if (e->measures[foreach_current_index(lc)].value_class == new.value_class &&
			strcmp(lfirst(lc), key.data) == 0)
			index = foreach_current_index(lc);
	}
	if (index < 0)
	{
		if (e->spec.nmeasures >= RA_MAX_MEASURES)
		{
			if (loader->uses != NULL)
				loader->uses->excess =
					psprintf("features of entity \"%s\" aggregate more than %d different values and filters",
							 e->label, RA_MAX_MEASURES);
			ereport(ERROR,
					(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
					 errmsg("features of entity \"%s\" aggregate more than %d different values and filters",
							e->label, RA_MAX_MEASURES)));
		}
		if (OidIsValid(new.type))
			get_typlenbyval(new.type, &new.typlen, &new.typbyval);
		if (new.value_class == RA_CLASS_HASH)
			ra_hash_lookup(new.type, &new.hash, rs->fs.cxt);
		if (value != NULL && new.attno == 0)
			new.value = ra_compile(loader, value, &nature);
		if (filter != NULL)
			new.filter = ra_compile(loader, filter, &nature);
		rs->fs.nature.may_fail |= nature.may_fail;
		rs->fs.nature.by_settings |= nature.by_settings;
		new.no_settings = !nature.by_settings;
		old = MemoryContextSwitchTo(rs->fs.cxt);
		new.columns = ra_columns_behind(&rs->fs, (Node *) list_make2(value, filter), NULL);
		MemoryContextSwitchTo(old);
		new.expr.is_feature = true;
		new.expr.id = row->feature_id;
		new.expr.name = MemoryContextStrdup(rs->fs.cxt, row->name);

		new_spec.kind = measure_kind(new.value_class);
		new_spec.always = filter == NULL &&
			(value == NULL ||
			 (new.attno > 0 &&
			  ra_attribute_is_not_null(RelationGetDescr(loader->names.rel), new.attno)));
		new_spec.decimal = new.value_class == RA_CLASS_NUMERIC;

		/* sums of doubles may overflow; what lag() and first() return has any number of digits */
		rs->nature.may_fail |= new_spec.kind == RA_MEASURE_FLOAT ||
			(new_spec.kind == RA_MEASURE_BYTES && new.type == NUMERICOID);

		loader->measure_keys[entity] = lappend(loader->measure_keys[entity], key.data);
		index = e->spec.nmeasures++;
		e->measures[index] = new;
		e->spec.measures[index] = new_spec;
	}

	spec = &e->spec.measures[index];
	e->measures[index].compared |= ra_aggregates[function].look == RA_READ_SAME;
	if (function == RA_AGG_MODE)
		e->measures[index].several_spellings = ra_has_several_spellings(&new);
	if (ra_aggregate_tallies(function) && spec->tallied < PG_UINT8_MAX)
		spec->tallied++;

	/* a numeric may overflow double precision; sorting calls the type's functions */
	rs->nature.may_fail |= (function == RA_AGG_PERCENTILE_CONT && new.value_class == RA_CLASS_NUMERIC) ||
		(function == RA_AGG_MODE && new.value_class == RA_CLASS_BYTES);
	if (spec->kind == RA_MEASURE_INT || spec->kind == RA_MEASURE_FLOAT)
	{
		int			want = ra_aggregates[function].want;

		if ((want & RA_WANT_ORDER) != 0 && spec->ranked < PG_UINT8_MAX)
			spec->ranked++;
		spec->minmax |= (want & (RA_WANT_MIN | RA_WANT_MAX)) != 0;
		spec->sum |= (want & RA_WANT_SUM) != 0;
		spec->sumsq |= (want & RA_WANT_SUMSQ) != 0;
	}
	return index;
}
