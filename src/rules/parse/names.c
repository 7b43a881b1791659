/*
 * names.c
 *	  What names in users' expressions stand for.
 *
 * Small questions that expr.c and its callers ask: which column or feature has
 * a name, and which names are like a wrong one.
 */
#include "postgres.h"

#include "access/relation.h"
#include "catalog/pg_class.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "utils/builtins.h"
#include "utils/varlena.h"

#include "base/compat.h"
#include "base/extension.h"
#include "features/compute/hops.h"
#include "rules/check/collations.h"
#include "rules/load/load.h"
#include "rules/parse/expr.h"
#include "rules/parse/references.h"

/*
 * What a tree refers to
 */

static bool
columns_walker(Node *node, Bitmapset **attnos)
{
	if (node == NULL)
		return false;
	if (IsA(node, Var))
	{
		if (((Var *) node)->varno != INNER_VAR)
			*attnos = bms_add_member(*attnos, ((Var *) node)->varattno);
		return false;
	}
	if (ra_is_event_param(node))
		*attnos = bms_add_member(*attnos, ((Param *) node)->paramid - RA_EVENT_PARAMS);
	return expression_tree_walker(node, columns_walker, (void *) attnos);
}

Bitmapset *
ra_expr_columns(Node *expr, Bitmapset *attnos)
{
	columns_walker(expr, &attnos);
	return attnos;
}

static bool
first_feature_walker(Node *node, int *feature)
{
	if (node == NULL)
		return false;
	if (IsA(node, Param) && !ra_is_reference_param(node))
	{
		*feature = ((Param *) node)->paramid - 1;
		return true;
	}
	return expression_tree_walker(node, first_feature_walker, (void *) feature);
}

int
ra_expr_first_feature(Node *expr)
{
	int			feature = -1;

	first_feature_walker(expr, &feature);
	return feature;
}

static bool
feature_walker(Node *node, int *feature)
{
	if (node == NULL)
		return false;
	if (IsA(node, Param))
		return ((Param *) node)->paramid - 1 == *feature;
	return expression_tree_walker(node, feature_walker, (void *) feature);
}

bool
ra_expr_uses_feature(Node *expr, int feature)
{
	return feature_walker(expr, &feature);
}


/*
 * Names
 */

static Form_pg_attribute
find_column(Relation rel, const char *name)
{
	TupleDesc	desc = RelationGetDescr(rel);

	for (int i = 0; i < desc->natts; i++)
	{
		Form_pg_attribute att = TupleDescAttr(desc, i);

		if (!att->attisdropped && strcmp(NameStr(att->attname), name) == 0)
			return att;
	}
	return NULL;
}

AttrNumber
ra_column_by_name(Relation rel, const char *name)
{
	Form_pg_attribute att = find_column(rel, name);

	return att != NULL && !ra_attribute_is_virtual(att) ? att->attnum : 0;
}

AttrNumber
ra_stored_column(Relation rel, const char *name)
{
	Form_pg_attribute att = find_column(rel, name);

	if (att != NULL && ra_attribute_is_virtual(att))
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("column \"%s\" of table \"%s\" is a virtual generated column",
						name, RelationGetRelationName(rel)),
				 errdetail("Its value is not there when a row is captured."),
				 errhint("Conditions, aggregates and filters can use it; elsewhere it must be STORED.")));
	return att != NULL ? att->attnum : 0;
}

/*
 * A value is cast to the type of its column.  Stored text has to say so, and implicit casts are not
 * printed.
 */
static void
show_casts(Node *expr)
{
	while (expr != NULL)
	{
		CoercionForm *form;
		Node	   *arg;

		switch (nodeTag(expr))
		{
			case T_FuncExpr:
				form = &((FuncExpr *) expr)->funcformat;
				arg = ((FuncExpr *) expr)->args != NIL ? linitial(((FuncExpr *) expr)->args) : NULL;
				break;
			case T_RelabelType:
				form = &((RelabelType *) expr)->relabelformat;
				arg = (Node *) ((RelabelType *) expr)->arg;
				break;
			case T_CoerceViaIO:
				form = &((CoerceViaIO *) expr)->coerceformat;
				arg = (Node *) ((CoerceViaIO *) expr)->arg;
				break;
			case T_ArrayCoerceExpr:
				form = &((ArrayCoerceExpr *) expr)->coerceformat;
				arg = (Node *) ((ArrayCoerceExpr *) expr)->arg;
				break;
			default:
				return;
		}
		if (*form != COERCE_IMPLICIT_CAST)
			return;
		*form = COERCE_EXPLICIT_CAST;
		expr = arg;
	}
}

Node *
ra_column_reference(Relation rel, const char *name, int location)
{
	Form_pg_attribute att = find_column(rel, name);
	Var		   *var;

	if (att == NULL)
		return NULL;
	if (ra_attribute_is_virtual(att))
	{
		Node	   *expr = ra_generation_expression(rel, att->attnum);

		show_casts(expr);
		return expr;
	}
	var = makeVar(1, att->attnum, att->atttypid, att->atttypmod, att->attcollation, 0);
	var->location = location;
	return (Node *) var;
}

int
ra_feature_by_name(const RaNames *names, const char *name)
{
	for (int i = 0; i < names->nfeatures; i++)
	{
		if (strcmp(names->features[i].name, name) == 0)
			return i;
	}
	return -1;
}

/*
 * How unlike two names are, or a large number if they have nothing in common
 */
static int
name_distance(const char *name, const char *candidate)
{
	int			len = strlen(name);
	int			limit = len / 3 + 1;
	int			distance;

	if (pg_strcasecmp(name, candidate) == 0)
		return 0;
	if (len >= 3 && (strncmp(name, candidate, len) == 0 || strstr(candidate, name) != NULL))
		return limit;
	distance = varstr_levenshtein_less_equal(name, len, candidate, strlen(candidate),
											 1, 1, 1, limit, true);
	return distance <= limit && distance < len ? distance : INT_MAX;
}

char *
ra_similar_names(const RaNames *names, const char *name, bool with_features)
{
	TupleDesc	desc = RelationGetDescr(names->rel);
	const char *best[3];
	int			distances[3];
	int			n = 0;
	StringInfoData buf;

	if (strlen(name) >= NAMEDATALEN)
		return NULL;

	for (int i = 0; i < desc->natts + (with_features ? names->nfeatures : 0); i++)
	{
		const char *candidate;
		int			distance;
		int			place;

		if (i >= desc->natts)
			candidate = names->features[i - desc->natts].name;
		else if (TupleDescAttr(desc, i)->attisdropped)
			continue;
		else
			candidate = NameStr(TupleDescAttr(desc, i)->attname);

		distance = name_distance(name, candidate);
		if (distance == INT_MAX)
			continue;
		for (place = n; place > 0 && distances[place - 1] > distance; place--)
		{
			if (place < lengthof(best))
			{
				best[place] = best[place - 1];
				distances[place] = distances[place - 1];
			}
		}
		if (place < lengthof(best))
		{
			best[place] = candidate;
			distances[place] = distance;
			n = Min(n + 1, lengthof(best));
		}
	}
	if (n == 0)
		return NULL;

	initStringInfo(&buf);
	appendStringInfoString(&buf, "Perhaps you mean ");
	for (int i = 0; i < n; i++)
		appendStringInfo(&buf, "%s%s", i == 0 ? "" : i == n - 1 ? " or " : ", ",
						 quote_identifier(best[i]));
	appendStringInfoChar(&buf, '.');
	return buf.data;
}

void
ra_names_load(const RaStreamRow *stream, List *feature_rows, RaNames *names)
{
	ListCell   *lc;

	ra_check_version();
	names->rel = try_relation_open(stream->relid, AccessShareLock);
	if (names->rel == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_TABLE),
				 errmsg("the table of stream \"%s\" no longer exists", stream->name),
				 errhint("Forget the stream with risk_alert.unwatch().")));
	names->event_time = stream->event_time;
	names->with_event = false;
	names->stored = NULL;
	ra_names_add_references(names, ra_read_references(stream->stream_id, NULL));
	names->nfeatures = list_length(feature_rows);
	names->features = palloc0(Max(names->nfeatures, 1) * sizeof(RaFeatureName));
	foreach(lc, feature_rows)
		names->features[foreach_current_index(lc)] = ra_feature_name(lfirst(lc),
																	 foreach_current_index(lc));
	foreach(lc, feature_rows)
		names->features[foreach_current_index(lc)].collation =
			ra_feature_collation(names, lfirst(lc));
	foreach(lc, ra_read_models(stream->stream_id, NULL, false))
		(void) ra_names_add_model(names, lfirst(lc));
}

RaFeatureName
ra_feature_name(const RaFeatureRow *row, int slot)
{
	return (RaFeatureName) {
		.name = row->name,
		.type = row->result_type,
		.slot = slot,
		.nestable = row->last == 0 && strncmp(row->function, "lag_", 4) != 0 &&
		!ra_hops_read(row->function, NULL) &&
		strcmp(row->function, "count_same") != 0 && strcmp(row->function, "is_new") != 0
	};
}

RaFeatureName *
ra_names_add_model(RaNames *names, const RaModelRow *row)
{
	if (ra_feature_by_name(names, row->name) >= 0)
		return NULL;
	names->features = repalloc(names->features, (names->nfeatures + 1) * sizeof(RaFeatureName));
	names->features[names->nfeatures] = (RaFeatureName) {row->name, FLOAT8OID, -1, NULL, true};
	return &names->features[names->nfeatures++];
}
