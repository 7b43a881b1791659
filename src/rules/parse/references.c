/*
 * references.c
 *	  Resolves the names of references and their columns in users' expressions, and checks a new reference.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/relation.h"
#include "access/transam.h"
#include "catalog/pg_class.h"
#include "catalog/pg_operator.h"
#include "catalog/pg_type.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "storage/lmgr.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/rls.h"

#include "base/citus.h"
#include "base/compat.h"
#include "base/no_wait.h"
#include "rules/check/checks.h"
#include "rules/load/catalog/config.h"
#include "rules/parse/references.h"

PG_FUNCTION_INFO_V1(ra_check_reference);

static void describe(RaReference *reference, const RaReferenceDefinition *row);
static void check_rights(Oid relid, AttrNumber attno, Oid role);
static Datum check_text(RaNames *names, text *source, RaExprKind kind, Oid owner);
static void check_name_match(const RaNames *names, int index, Datum match_text, Oid owner);
static bool reads_event(Node *node, int *index);
static void check_threshold(Node *threshold);
static Datum check_valid_from(const RaNames *names, const char *column, Oid owner);


void
ra_names_add_references(RaNames *names, List *rows)
{
	ListCell   *lc;

	if (list_length(rows) > RA_MAX_REFERENCES)
		elog(ERROR, "a stream has more than %d references", RA_MAX_REFERENCES);
	names->nreferences = list_length(rows);
	names->references = palloc0((names->nreferences + 1) * sizeof(RaReference));
	foreach(lc, rows)
		describe(&names->references[foreach_current_index(lc)], lfirst(lc));
}

/* Initialize a reference from its definition.  Sets reference->error if its table cannot be used. */
static void
describe(RaReference *reference, const RaReferenceDefinition *row)
{
	bool		locked = ra_must_not_wait && OidIsValid(row->relid) &&
		!ConditionalLockRelationOid(row->relid, AccessShareLock);
	Relation	rel = OidIsValid(row->relid) && !locked ?
		try_relation_open(row->relid, AccessShareLock) : NULL;
	const RaCitusTable *citus = locked ? NULL : ra_citus_table(row->relid);

	reference->id = row->reference_id;
	reference->name = pstrdup(row->name);
	reference->relid = row->relid;
	reference->owner = row->owner;
	reference->locked = locked;
	if (rel == NULL)
	{
		reference->error = pstrdup(locked ? "its table is locked" : "its table no longer exists");
		return;
	}
	if (rel->rd_rel->relkind != RELKIND_RELATION &&
		rel->rd_rel->relkind != RELKIND_PARTITIONED_TABLE)
		reference->error = psprintf("\"%s\" is not a table", RelationGetRelationName(rel));
	else if (rel->rd_rel->relispartition)
		reference->error = psprintf("\"%s\" is a partition", RelationGetRelationName(rel));
	else if (citus != NULL && citus->kind == RA_CITUS_DISTRIBUTED)
		reference->error = psprintf("\"%s\" is distributed", RelationGetRelationName(rel));
	reference->desc = CreateTupleDescCopyConstr(RelationGetDescr(rel));
	relation_close(rel, NoLock);
}

int
ra_reference_by_name(const RaNames *names, const char *name)
{
	for (int i = 0; i < names->nreferences; i++)
	{
		if (strcmp(names->references[i].name, name) == 0)
			return i;
	}
	return -1;
}

RaNames
ra_names_of_reference(const RaNames *names, int index)
{
	RaNames		visible = *names;

	visible.nreferences = index + 1;
	return visible;
}

Param *
ra_reference_column(const RaNames *names, int index, const char *column)
{
	const RaReference *reference = &names->references[index];

	if (reference->error != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("reference \"%s\" cannot be used: %s", reference->name, reference->error)));
	for (int i = 0; i < reference->desc->natts; i++)
	{
		Form_pg_attribute att = TupleDescAttr(reference->desc, i);
		Param	   *param;

		if (att->attisdropped || strcmp(NameStr(att->attname), column) != 0)
			continue;
		if (ra_attribute_is_virtual(att))
			ereport(ERROR,
					(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
					 errmsg("column \"%s\" of reference \"%s\" is a virtual generated column",
							column, reference->name),
					 errhint("Write its expression instead, or make the column STORED.")));
		param = makeNode(Param);
		param->paramkind = PARAM_EXTERN;
		param->paramid = ra_reference_paramid(index, att->attnum);
		param->paramtype = att->atttypid;
		param->paramtypmod = att->atttypmod;
		param->paramcollid = att->attcollation;
		param->location = -1;
		return param;
	}
	return NULL;
}

void
ra_check_reference_rights(const RaNames *names, int paramid, Oid role)
{
	const RaReference *reference = &names->references[ra_paramid_reference(paramid)];

	if (names->stored == NULL)
		check_rights(reference->relid, ra_paramid_attno(paramid), role);
}

/* Raise an error unless the role may read this column in all rows of the table */
static void
check_rights(Oid relid, AttrNumber attno, Oid role)
{
	Relation	rel = relation_open(relid, AccessShareLock);

	ra_check_column_rights(rel, attno, role);
	if (check_enable_rls(relid, role, true) == RLS_ENABLED)
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("permission denied for table \"%s\"", RelationGetRelationName(rel)),
				 errdetail("It has row-level security for role %s, and a reference reads all rows.",
						   GetUserNameFromId(role, false)),
				 errhint("Let a role that no policy restricts, such as one with BYPASSRLS, create "
						 "the reference and what uses it.")));
	relation_close(rel, NoLock);
}

/*
 * risk_alert_internal._check_reference(stream_id int, name name, relation regclass, match text, order_by text,
 * valid_from text, search_path text, owner oid): check a new reference, and return match, order_by and valid_from
 * as they are to be stored.  order_by and valid_from may be NULL.
 */
Datum
ra_check_reference(PG_FUNCTION_ARGS)
{
	RaReferenceDefinition row = {.relid = PG_GETARG_OID(2), .owner = PG_GETARG_OID(7)};
	RaChecking	check;
	TupleDesc	desc;
	Datum		values[3] = {0};
	bool		nulls[3] = {false, PG_ARGISNULL(4), PG_ARGISNULL(5)};

	for (int i = 0; i < PG_NARGS(); i++)
	{
		/* only order_by and valid_from are optional */
		if (PG_ARGISNULL(i) && i != 4 && i != 5)
			ereport(ERROR,
					(errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED),
					 errmsg("argument %d of risk_alert_internal._check_reference must not be NULL",
							i + 1)));
	}
	row.name = NameStr(*PG_GETARG_NAME(1));
	if (get_call_result_type(fcinfo, NULL, &desc) != TYPEFUNC_COMPOSITE || desc->natts != 3)
		elog(ERROR, "risk_alert_internal._check_reference must return a row of 3 columns");
	ra_check_begin(&check, PG_GETARG_INT32(0), text_to_cstring(PG_GETARG_TEXT_PP(6)), row.owner);

	/*
	 * A reference that replaces another takes its place, and cannot use the later ones.  The
	 * replaced one has the same name, or has been given an empty one.
	 */
	for (int i = 0; i < check.names.nreferences; i++)
	{
		if (check.names.references[i].name[0] == '\0' ||
			strcmp(check.names.references[i].name, row.name) == 0)
			check.names.nreferences = i;
	}
	check.names.references[check.names.nreferences] = (RaReference) {0};
	describe(&check.names.references[check.names.nreferences++], &row);
	values[0] = check_text(&check.names, PG_GETARG_TEXT_PP(3), RA_EXPR_MATCH, row.owner);
	if (!nulls[1])
		values[1] = check_text(&check.names, PG_GETARG_TEXT_PP(4), RA_EXPR_ORDER, row.owner);
	check_name_match(&check.names, ra_reference_by_name(&check.names, row.name), values[0],
					 row.owner);
	if (!nulls[2])
		values[2] = check_valid_from(&check.names, text_to_cstring(PG_GETARG_TEXT_PP(5)), row.owner);
	ra_check_end(&check);
	PG_RETURN_DATUM(HeapTupleGetDatum(heap_form_tuple(BlessTupleDesc(desc), values, nulls)));
}

/* Check the match or order of the new reference, which is the last in "names", and return its canonical text */
static Datum
check_text(RaNames *names, text *source, RaExprKind kind, Oid owner)
{
	char	   *string = text_to_cstring(source);
	Node	   *expr = ra_expr_parse(names, string, kind, owner);

	if (kind == RA_EXPR_MATCH)
		ra_check_executable(expr, string);
	return CStringGetTextDatum(ra_expr_canonical(names, expr, kind, owner));
}

/* Check the new reference's valid_from, and return the exact name of that column */
static Datum
check_valid_from(const RaNames *names, const char *column, Oid owner)
{
	const RaReference *reference = &names->references[names->nreferences - 1];
	Relation	rel = relation_open(reference->relid, AccessShareLock);
	int			n;
	AttrNumber	attno = ra_parse_columns(rel, column, "valid_from", &n)[0];
	Form_pg_attribute att = TupleDescAttr(reference->desc, attno - 1);
	Oid			type = getBaseType(att->atttypid);

	relation_close(rel, NoLock);
	if (n != 1 || (type != TIMESTAMPTZOID && type != TIMESTAMPOID && type != DATEOID))
		ereport(ERROR,
				(errcode(ERRCODE_DATATYPE_MISMATCH),
				 errmsg("valid_from must be one column of type timestamptz, timestamp or date"),
				 errdetail("Column \"%s\" has type %s.", NameStr(att->attname), format_type_be(type))));
	check_rights(reference->relid, attno, owner);
	return NameGetDatum(&att->attname);
}

/*
 * Check a match that compares names.  Warns if every row must be compared, because the match can use neither the
 * index of names nor an equality or array overlap.
 */
static void
check_name_match(const RaNames *names, int index, Datum match_text, Oid owner)
{
	Node	   *match = ra_expr_parse(names, TextDatumGetCString(match_text), RA_EXPR_MATCH, owner);
	RaNameCondition condition;
	ListCell   *lc;

	if (!ra_contains_name_score(match))
		return;
	if (ra_name_condition_find(match, index, &condition))
	{
		check_threshold((Node *) condition.threshold);
		return;
	}
	foreach(lc, make_ands_implicit((Expr *) match))
	{
		if (IsA(lfirst(lc), OpExpr) && !ra_contains_name_score(lfirst(lc)) &&
			(strcmp(get_opname(lfirst_node(OpExpr, lc)->opno), "=") == 0 ||
			 lfirst_node(OpExpr, lc)->opno == OID_ARRAY_OVERLAP_OP) &&
			reads_event(lfirst(lc), &index))
			return;
	}
	ereport(WARNING,
			(errmsg("reference \"%s\" compares each event with every name in its table",
					names->references[index].name),
			 errdetail("The index of names needs a match such as name_score(event.name, "
					   "%s.name) >= 0.7, perhaps with further conditions after AND.",
					   quote_identifier(names->references[index].name)),
			 errhint("For several names of an event, create one reference for each.")));
}

/* Does a part of the match of reference *index read the event, or the row of another reference? */
static bool
reads_event(Node *node, int *index)
{
	if (node == NULL)
		return false;
	if (ra_is_reference_param(node))
		return ra_paramid_reference(((Param *) node)->paramid) != *index;
	return IsA(node, Var) || expression_tree_walker(node, reads_event, index);
}

/* Refuse a constant threshold above 1, which never matches.  Users may expect scores from 0 to 100. */
static void
check_threshold(Node *threshold)
{
	const FuncExpr *cast = (const FuncExpr *) threshold;

	if (IsA(cast, FuncExpr) && cast->funcid < FirstNormalObjectId && list_length(cast->args) == 1 &&
		IsA(linitial(cast->args), Const))
		threshold = eval_const_expressions(NULL, threshold);
	if (IsA(threshold, Const) && !((Const *) threshold)->constisnull &&
		DatumGetFloat8(((Const *) threshold)->constvalue) > 1)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("name_score() can never reach the threshold of this match"),
				 errdetail("Scores are between 0 and 1."),
				 errhint("The usual threshold is 0.7.")));
}
