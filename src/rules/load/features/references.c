/*
 * references.c
 *	  Compiles a stream's references, and notes what the rest of the rule set reads of them.
 *
 * A reference that cannot be loaded keeps its place among the others, since expressions know
 * references by their index.  Rules and features that use it fail to load.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/pg_class.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_trigger.h"
#include "commands/trigger.h"
#include "common/hashfn.h"
#include "executor/executor.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "parser/parse_collate.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/rls.h"
#include "utils/syscache.h"

#include "base/citus.h"
#include "base/compat.h"
#include "base/extension.h"
#include "features/define/computed.h"
#include "features/define/owner.h"
#include "features/eval/identity.h"
#include "features/reference/by_name.h"
#include "features/reference/entries.h"
#include "features/reference/probe.h"
#include "features/reference/uses.h"
#include "features/reference/trace.h"
#include "features/table/storage.h"
#include "rules/load/loader.h"
#include "rules/parse/references.h"
#include "rules/trust/trust.h"

/* The trigger that _add_reference() creates */
#define TRIGGER_NAME "risk_alert_reference"

/* A reference that is being loaded */
typedef struct Draft
{
	RaLoader   *loader;
	const RaReferenceDefinition *row;
	int			index;
} Draft;

static void load_reference(void *arg);
static void keep_row_conditions(Draft *draft, Node *match);
static Oid	choose_reader(const Draft *draft, const RaReference *reference, Node *exprs);
static bool may_read_table(Oid relid, Oid role);
static char *order_sql(Draft *draft, RaReference *reference, bool as_row);
static void take_inputs(Draft *draft, Node *expr);
static void compile_match(Draft *draft, Node *match);
static void compile_probe(Draft *draft, const List *order);
static bool is_free_of_settings(const Draft *draft, const List *order);
static void compile_names(Draft *draft, Node *match);
static ExprState *compile_operand(Draft *draft, Expr *operand);
static Node *candidate_mutator(Node *node, const int *index);
static bool reads_only(Node *expr, int index);
static void find_identity(Draft *draft, Node *exprs);
static uint64 hash_definition(const RaReference *reference, const StringInfoData *identity);
static void hash_operand(uint64 *hash, const ExprState *operand);
static bool append_storage(StringInfo identity, uint64 *hash, Oid relid);
static bool may_read(const RaFeatureSet *fs, Node *expr, Oid role);
static void mark_in_windows(RaFeatureSet *fs, int paramid, bool entity);


void
ra_load_references(RaLoader *loader, List *rows)
{
	RaFeatureSet *fs = &loader->rs->fs;
	MemoryContext old = MemoryContextSwitchTo(fs->cxt);
	ListCell   *lc;

	ra_names_add_references(&loader->names, rows);
	MemoryContextSwitchTo(old);
	fs->references = loader->names.references;
	fs->nreferences = loader->names.nreferences;
	if (rows != NIL)
		ra_references_attach(fs);
	foreach(lc, rows)
	{
		Draft		draft = {loader, lfirst(lc), foreach_current_index(lc)};
		RaReference *reference = &fs->references[draft.index];
		char	   *error = reference->error;
		int			errcode = reference->locked ? ERRCODE_LOCK_NOT_AVAILABLE :
			ERRCODE_UNDEFINED_TABLE;
		const char *hint = NULL;

		if (error == NULL)
		{
			error = ra_load_object(loader, draft.row->owner, true, load_reference, &draft);
			errcode = ra_attempt_errcode();
			hint = ra_attempt_hint();
		}
		if (error == NULL)
			continue;
		reference->error = MemoryContextStrdup(fs->cxt, error);
		ra_add_problem(loader->rs, "reference", reference->name, error, errcode, hint);
	}
}

/* Parse and compile one reference; a callback of ra_load_object() */
static void
load_reference(void *arg)
{
	Draft	   *draft = arg;
	const RaReferenceDefinition *row = draft->row;
	RaLoader   *loader = draft->loader;
	RaFeatureSet *fs = &loader->rs->fs;
	RaReference *reference = &fs->references[draft->index];
	RaNames		names = ra_names_of_reference(&loader->names, draft->index);
	const char *where = row->match;
	Node	   *match;
	Node	   *order = NULL;
	RaIdentity	caller;

	ra_loading_begin();
	if (row->valid_from != NULL)
		where = psprintf("(%s) AND %s <= %s", where,
						 quote_qualified_identifier(row->name, row->valid_from),
						 quote_qualified_identifier(RA_ROW_ALIAS, loader->stream->event_time));
	match = ra_expr_parse(&names, where, RA_EXPR_MATCH, row->owner);
	if (row->order_by != NULL)
		order = ra_expr_parse(&names, row->order_by, RA_EXPR_ORDER, row->owner);
	if (row->valid_from != NULL)
		reference->time_attno = get_attnum(reference->relid, row->valid_from);

	reference->needs = 1U << draft->index;
	reference->inputs = NIL;
	take_inputs(draft, (Node *) list_make2(match, order));
	if (reference->deciding == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_OBJECT_DEFINITION),
				 errmsg("reference \"%s\" does not use a column of its table", row->name),
				 errhint("Write a match such as %s.id = event.id.", quote_identifier(row->name))));
	reference->where_sql = MemoryContextStrdup(fs->cxt, where);
	reference->order_sql = MemoryContextStrdup(fs->cxt, order_sql(draft, reference, true));
	reference->rank_sql = MemoryContextStrdup(fs->cxt, order_sql(draft, reference, false));
	reference->owner = choose_reader(draft, reference, (Node *) list_make2(match, order));
	ra_become(ra_stored_role(&loader->stored), &caller);
	compile_match(draft, match);
	keep_row_conditions(draft, match);
	reference->compares_names = ra_contains_name_score((Node *) list_make2(match, order));
	compile_names(draft, match);
	ra_reference_find_names(fs, reference);
	reference->shape.ranked = reads_only(order, draft->index);
	reference->shape.latest_first = order == NULL && reference->shape.span == RA_SPAN_BOUNDS &&
		ra_is_reference_param((Node *) reference->shape.low->expr) &&
		ra_paramid_attno(((Param *) reference->shape.low->expr)->paramid) == reference->time_attno;
	if (!reference->compares_names)
		compile_probe(draft, (List *) order);
	ra_unbecome(&caller);
	reference->no_settings = is_free_of_settings(draft, (List *) order);
	find_identity(draft, (Node *) list_make2(match, order));

	if (loader->uses != NULL)
	{
		ListCell   *lc;

		loader->uses->exprs = lappend(loader->uses->exprs, match);
		foreach(lc, (List *) order)
			loader->uses->exprs = lappend(loader->uses->exprs, lfirst_node(TargetEntry, lc)->expr);
	}
}

/*
 * Return the role that reads the referenced table: the reference's owner if that role can read all of the table, or
 * else the table's owner.  A match that must run as the reference's owner never gets the table owner's privileges.
 */
static Oid
choose_reader(const Draft *draft, const RaReference *reference, Node *exprs)
{
	const RaStored *stored = &draft->loader->stored;
	RaNames		checked = draft->loader->names;

	if (!stored->needs_role)
	{
		if (ra_stored_role(stored) == stored->owner &&
			may_read_table(reference->relid, stored->owner))
			return stored->owner;

		/* the table's owner may be a superuser, so apply the checks for a superuser's expressions too */
		ra_trust_expression(NULL, exprs, false);
		return ra_owner_of(reference->relid);
	}
	checked.stored = NULL;
	for (int attno = -1; (attno = bms_next_member(reference->deciding, attno)) >= 0;)
		ra_check_reference_rights(&checked, ra_reference_paramid(draft->index, (AttrNumber) attno),
								  stored->owner);
	return stored->owner;
}

/* May the role read all columns and rows of the table? */
static bool
may_read_table(Oid relid, Oid role)
{
	return ra_may_use_schema(get_rel_namespace(relid), role) &&
		pg_class_aclcheck(relid, role, ACL_SELECT) == ACLCHECK_OK &&
		check_enable_rls(relid, role, true) != RLS_ENABLED;
}

/*
 * Return the reference's complete ORDER BY list: order_by, the latest valid_from, and then the primary key or the
 * ctid.  With as_row, the key is wrapped in ROW(), so that the planner does not scan its index for the order.
 */
static char *
order_sql(Draft *draft, RaReference *reference, bool as_row)
{
	const RaReferenceDefinition *row = draft->row;
	RaFeatureSet *fs = &draft->loader->rs->fs;
	const char *alias = quote_identifier(row->name);
	Relation	rel = table_open(reference->relid, AccessShareLock);
	Oid			key;
	StringInfoData sql;

	list_free(RelationGetIndexList(rel));	/* sets rd_pkindex */
	key = rel->rd_pkindex;
	initStringInfo(&sql);
	if (row->order_by != NULL)
		appendStringInfo(&sql, "%s, ", row->order_by);
	if (row->valid_from != NULL)
		appendStringInfo(&sql, "%s.%s DESC, ", alias, quote_identifier(row->valid_from));
	appendStringInfoString(&sql, as_row ? "ROW(" : "");
	if (OidIsValid(key))
	{
		HeapTuple	tuple = SearchSysCache1(INDEXRELID, ObjectIdGetDatum(key));
		Form_pg_index index;

		if (!HeapTupleIsValid(tuple))
			elog(ERROR, "cache lookup failed for index %u", key);
		index = (Form_pg_index) GETSTRUCT(tuple);
		for (int i = 0; i < index->indnkeyatts; i++)
		{
			int			paramid = ra_reference_paramid(draft->index, index->indkey.values[i]);
			MemoryContext old = MemoryContextSwitchTo(fs->cxt);

			reference->deciding = bms_add_member(reference->deciding, index->indkey.values[i]);
			MemoryContextSwitchTo(old);
			appendStringInfo(&sql, "%s%s", i == 0 ? "" : ", ",
							 ra_reference_column_name(fs->references, paramid));
		}
		ReleaseSysCache(tuple);
	}
	else
		appendStringInfo(&sql, "%s.tableoid, %s.ctid", alias, alias);
	appendStringInfoString(&sql, as_row ? ")" : "");
	table_close(rel, NoLock);
	return sql.data;
}

/* Record which columns a reference's match and order read: the event's, its own, and those of earlier references */
static void
take_inputs(Draft *draft, Node *expr)
{
	RaLoader   *loader = draft->loader;
	RaFeatureSet *fs = &loader->rs->fs;
	RaReference *reference = &fs->references[draft->index];
	Bitmapset  *columns = ra_expr_columns(expr, NULL);
	List	   *params = ra_reference_params(expr, NIL);
	MemoryContext old;
	ListCell   *lc;

	loader->captured = bms_add_members(loader->captured, columns);
	if (loader->uses != NULL)
		loader->uses->columns = bms_add_members(loader->uses->columns, columns);

	old = MemoryContextSwitchTo(fs->cxt);
	for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0;)
	{
		const char *name = get_attname(fs->relid, attno, false);

		reference->inputs = lappend(reference->inputs,
									ra_column_reference(loader->names.rel, name, -1));
	}
	foreach(lc, params)
	{
		int			paramid = lfirst_node(Param, lc)->paramid;
		RaReference *other = &fs->references[ra_paramid_reference(paramid)];

		ra_reference_need(fs, other, ra_paramid_attno(paramid));
		reference->needs |= other->needs;
		if (other == reference)
			reference->deciding = bms_add_member(reference->deciding, ra_paramid_attno(paramid));
		else
			reference->inputs = lappend(reference->inputs, copyObject(lfirst(lc)));
	}
	MemoryContextSwitchTo(old);
}

/* Compile the match for testing candidate rows, and find how the table is searched */
static void
compile_match(Draft *draft, Node *match)
{
	RaRuleSet  *rs = draft->loader->rs;
	RaReference *reference = &rs->fs.references[draft->index];
	List	   *relids;
	List	   *inval_items;
	Expr	   *planned = ra_plan_expression((Expr *) match, &relids, &inval_items);
	MemoryContext old = MemoryContextSwitchTo(rs->fs.cxt);

	planned = (Expr *) candidate_mutator((Node *) copyObject(planned), &draft->index);
	reference->match = ExecInitExpr(planned, NULL);
	ra_shape_find(&reference->shape, planned, draft->index + RA_MAX_REFERENCES, reference->desc);
	rs->inval_items = list_concat(rs->inval_items, copyObject(inval_items));
	MemoryContextSwitchTo(old);
}

/* Prepare the lookups that scan an index directly */
static void
compile_probe(Draft *draft, const List *order)
{
	RaFeatureSet *fs = &draft->loader->rs->fs;
	RaReference *reference = &fs->references[draft->index];
	MemoryContext old = MemoryContextSwitchTo(fs->cxt);
	ListCell   *lc;

	ra_probe_prepare(reference);
	foreach(lc, order)
	{
		const TargetEntry *item = lfirst(lc);
		bool		descending = (item->resno & RA_ORDER_DESCENDING) != 0;

		assign_expr_collations(NULL, (Node *) item->expr);
		ra_probe_add_order(reference, compile_operand(draft, item->expr), descending,
						   descending != ((item->resno & RA_ORDER_NULLS_REVERSED) != 0));
	}
	MemoryContextSwitchTo(old);
}

/* Does the reference find the same row under all settings?  Row-level security counts as reading settings. */
static bool
is_free_of_settings(const Draft *draft, const List *order)
{
	const RaFeatureSet *fs = &draft->loader->rs->fs;
	const RaReference *reference = &fs->references[draft->index];
	Relation	rel = table_open(reference->relid, AccessShareLock);
	RaNature	nature = {.by_settings = rel->rd_rel->relrowsecurity};
	ListCell   *lc;

	for (int i = 0; i < rel->rd_att->natts; i++)
		nature.by_settings |= TupleDescAttr(rel->rd_att, i)->attgenerated == 'v';
	table_close(rel, NoLock);
	ra_expr_nature((Node *) reference->match->expr, &nature);
	foreach(lc, order)
		ra_expr_nature((Node *) lfirst_node(TargetEntry, lc)->expr, &nature);
	for (int r = 0; r < draft->index; r++)
		nature.by_settings |= (reference->needs & (1U << r)) != 0 && !fs->references[r].no_settings;
	return !nature.by_settings;
}

/* If the match compares names, compile its operands */
static void
compile_names(Draft *draft, Node *match)
{
	RaShape    *shape = &draft->loader->rs->fs.references[draft->index].shape;
	RaNameCondition condition;

	if (!ra_name_condition_find(match, draft->index, &condition))
		return;
	shape->event_name = compile_operand(draft, condition.event);
	shape->row_name = compile_operand(draft, condition.row);
	shape->threshold = compile_operand(draft, condition.threshold);
	shape->method = condition.method;
}

/* Compile a part of the match or order.  No dependencies are recorded here; see compile_match(). */
static ExprState *
compile_operand(Draft *draft, Expr *operand)
{
	Node	   *planned = (Node *) expression_planner(copyObject(operand));
	MemoryContext old = MemoryContextSwitchTo(draft->loader->rs->fs.cxt);
	ExprState  *state = ExecInitExpr((Expr *) candidate_mutator(copyObject(planned), &draft->index),
									 NULL);

	MemoryContextSwitchTo(old);
	return state;
}

/* Make the Params for the reference's own columns read the candidate row that is being tested */
static Node *
candidate_mutator(Node *node, const int *index)
{
	if (ra_is_reference_param(node) && ra_paramid_reference(((Param *) node)->paramid) == *index)
	{
		Param	   *param = copyObject((Param *) node);

		param->paramid = ra_reference_paramid(*index + RA_MAX_REFERENCES,
											  ra_paramid_attno(param->paramid));
		return (Node *) param;
	}
	return node != NULL ? expression_tree_mutator(node, candidate_mutator, (void *) index) : NULL;
}

/* Save the match's immutable conjuncts that read only the referenced table in RaReference.row_conditions */
static void
keep_row_conditions(Draft *draft, Node *match)
{
	RaFeatureSet *fs = &draft->loader->rs->fs;
	List	   *conditions = NIL;
	MemoryContext caller;
	ListCell   *lc;

	foreach(lc, make_ands_implicit(canonicalize_qual((Expr *) eval_const_expressions(NULL, copyObject(match)), false)))
	{
		if (reads_only(lfirst(lc), draft->index) && !contain_mutable_functions(lfirst(lc)))
			conditions = lappend(conditions, ra_over_table(lfirst(lc)));
	}
	caller = MemoryContextSwitchTo(fs->cxt);
	fs->references[draft->index].row_conditions = copyObject(conditions);
	MemoryContextSwitchTo(caller);
}

/* Does the tree read nothing but columns of this reference? */
static bool
reads_only(Node *expr, int index)
{
	ListCell   *lc;

	foreach(lc, ra_reference_params(expr, NIL))
	{
		if (ra_paramid_reference(lfirst_node(Param, lc)->paramid) != index)
			return false;
	}
	return !contain_var_clause(expr);
}

/* Set the reference's identity, definition_hash, relids and followed */
static void
find_identity(Draft *draft, Node *exprs)
{
	RaFeatureSet *fs = &draft->loader->rs->fs;
	RaReference *reference = &fs->references[draft->index];
	Oid			storage = ra_table_storage(reference->relid);
	const RaStorage *files = ra_load_storage(draft->loader->rs, storage);
	List	   *relids = lcons_oid(storage, list_copy(files->partitions));
	uint64	   *hash = &reference->definition_hash;
	StringInfoData identity;
	int			without_functions;
	MemoryContext old;
	ListCell   *lc;

	initStringInfo(&identity);
	appendStringInfo(&identity, "reference %d of %u where %s order by %s", reference->id,
					 draft->row->owner, reference->where_sql, reference->order_sql);
	without_functions = identity.len;
	ra_append_function_versions(&identity, exprs);
	reference->calls_users = identity.len > without_functions;
	*hash = hash_definition(reference, &identity);

	/* our trigger may track another key column, if this is an earlier version or a function was replaced */
	reference->followed = reference->shape.key_attno == 0;
	foreach(lc, ra_reference_uses(reference->relid))
		reference->followed |=
			((RaReferenceUse *) lfirst(lc))->key_attno == reference->shape.key_attno;
	foreach(lc, relids)
		reference->followed &= append_storage(&identity, hash, lfirst_oid(lc));

	/* a node that has no copy of a reference table yet reads it through Citus */
	reference->followed &= ra_citus_table(storage) == NULL;

	old = MemoryContextSwitchTo(fs->cxt);
	reference->identity = pstrdup(identity.data);
	reference->relids = list_copy(relids);
	MemoryContextSwitchTo(old);
}

/*
 * Hash the parts of a reference's definition that its in-memory index depends on.  All references that match the
 * same column of names by the same indexed method get the same hash.
 */
static uint64
hash_definition(const RaReference *reference, const StringInfoData *identity)
{
	const RaShape *shape = &reference->shape;
	Node	   *name = shape->row_name != NULL ? (Node *) shape->row_name->expr : NULL;
	uint64		hash;

	while (name != NULL && IsA(name, RelabelType))
		name = (Node *) ((RelabelType *) name)->arg;
	if (ra_is_reference_param(name))
		return hash_bytes_uint32_extended(ra_paramid_attno(((Param *) name)->paramid),
										  hash_combine(reference->relid,
													   ra_indexed_method(shape->method)));

	hash = hash_bytes_extended((unsigned char *) identity->data, identity->len, 0);
	for (int i = 0; i < shape->nkeys; i++)
		hash_operand(&hash, shape->keys[i].row);
	hash_operand(&hash, shape->low);

	/* hash the columns too, since the same text reads other values after two columns have swapped names */
	for (int attno = -1; (attno = bms_next_member(reference->deciding, attno)) >= 0;)
	{
		const char *column = get_attname(reference->relid, (AttrNumber) attno, false);

		hash = hash_bytes_extended((const unsigned char *) column, strlen(column), hash + attno);
	}
	return hash;
}

/* Mix an operand's type and collation into *hash, since ALTER TABLE can change them.  "operand" may be NULL. */
static void
hash_operand(uint64 *hash, const ExprState *operand)
{
	const Node *expr = operand != NULL ? (const Node *) operand->expr : NULL;

	*hash = hash_bytes_uint32_extended(hash_combine(exprType(expr), exprCollation(expr)), *hash);
}

/*
 * Append the table's relfilenode and the xmin of our trigger to "identity".  One of these changes whenever rows may
 * have changed without firing the trigger.  The xmin is also mixed into *hash.  Returns false if the trigger does
 * not fire for all writers.
 */
static bool
append_storage(StringInfo identity, uint64 *hash, Oid relid)
{
	HeapTuple	tuple = SearchSysCache1(RELOID, ObjectIdGetDatum(relid));
	Relation	triggers;
	ScanKeyData keys[2];
	SysScanDesc scan;
	char		kind;
	bool		fires = false;

	if (!HeapTupleIsValid(tuple))
		return false;
	kind = ((Form_pg_class) GETSTRUCT(tuple))->relkind;
	appendStringInfo(identity, " %u/%u", relid, ((Form_pg_class) GETSTRUCT(tuple))->relfilenode);
	ReleaseSysCache(tuple);
	if (kind != RELKIND_RELATION)
		return kind == RELKIND_PARTITIONED_TABLE;

	triggers = table_open(TriggerRelationId, AccessShareLock);
	ScanKeyInit(&keys[0], Anum_pg_trigger_tgrelid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(relid));

	/* on a Citus shard, the trigger's name ends with the shard's ID */
	ScanKeyInit(&keys[1], Anum_pg_trigger_tgname, BTGreaterEqualStrategyNumber, F_NAMEGE,
				CStringGetDatum(TRIGGER_NAME));
	scan = systable_beginscan(triggers, TriggerRelidNameIndexId, true, NULL, 2, keys);
	if (HeapTupleIsValid(tuple = systable_getnext(scan)) &&
		strncmp(NameStr(((Form_pg_trigger) GETSTRUCT(tuple))->tgname), TRIGGER_NAME,
				strlen(TRIGGER_NAME)) == 0)
	{
		fires = ((Form_pg_trigger) GETSTRUCT(tuple))->tgenabled == TRIGGER_FIRES_ALWAYS;
		appendStringInfo(identity, "/%u", HeapTupleHeaderGetRawXmin(tuple->t_data));
		*hash = hash_bytes_uint32_extended(HeapTupleHeaderGetRawXmin(tuple->t_data), *hash);
	}
	systable_endscan(scan);
	table_close(triggers, AccessShareLock);
	return fires;
}

bool
ra_use_references(RaFeatureSet *fs, Node *expr, bool shown)
{
	List	   *params = ra_reference_params(expr, NIL);
	ListCell   *lc;

	foreach(lc, params)
	{
		int			paramid = lfirst_node(Param, lc)->paramid;
		RaReference *reference = &fs->references[ra_paramid_reference(paramid)];
		MemoryContext old;

		ra_reference_need(fs, reference, ra_paramid_attno(paramid));
		old = MemoryContextSwitchTo(fs->cxt);
		if (shown)
			reference->shown = bms_add_member(reference->shown, ra_paramid_attno(paramid));
		MemoryContextSwitchTo(old);
	}
	return params != NIL;
}

uint32
ra_references_by_name(const RaFeatureSet *fs, Node *expr)
{
	uint32		needs = 0;
	ListCell   *lc;

	foreach(lc, ra_reference_params(expr, NIL))
		needs |= fs->references[ra_paramid_reference(lfirst_node(Param, lc)->paramid)].needs;
	for (int r = 0; r < fs->nreferences; r++)
	{
		if (fs->references[r].name_calls == NIL)
			needs &= ~(1U << r);
	}
	return needs;
}

uint32
ra_readable_names(const RaFeatureSet *fs, uint32 references, Oid role)
{
	for (int r = 0; r < fs->nreferences; r++)
	{
		const RaShape *shape = &fs->references[r].shape;

		if (shape->row_name == NULL ||
			!may_read(fs, (Node *) list_make2(shape->event_name->expr, shape->row_name->expr),
					  role))
			references &= ~(1U << r);
	}
	return references;
}

/* May the role read all columns of the event and of references that an expression reads? */
static bool
may_read(const RaFeatureSet *fs, Node *expr, Oid role)
{
	Bitmapset  *columns = ra_expr_columns(expr, NULL);
	bool		allowed = true;
	ListCell   *lc;

	for (int attno = -1; (attno = bms_next_member(columns, attno)) >= 0;)
		allowed &= ra_may_read_column(fs->relid, (AttrNumber) attno, role);
	foreach(lc, ra_reference_params(expr, NIL))
	{
		int			paramid = lfirst_node(Param, lc)->paramid;
		Oid			relid = fs->references[ra_paramid_reference(paramid) % RA_MAX_REFERENCES].relid;

		allowed &= ra_may_read_column(relid, ra_paramid_attno(paramid), role);
	}
	return allowed;
}

bool
ra_reads_sanctions(const RaFeatureSet *fs, Node *expr)
{
	ListCell   *lc;

	foreach(lc, ra_reference_params(expr, NIL))
	{
		int			r = ra_paramid_reference(lfirst_node(Param, lc)->paramid) % RA_MAX_REFERENCES;

		if (fs->references[r].relid == ra_extension_relid("sanctioned_names"))
			return true;
	}
	return false;
}

void
ra_load_hits(RaRuleSet *rs, RaRule *rule, uint32 references, Oid reader)
{
	rule->hit_reader = reader;
	for (int r = 0; r < rs->fs.nreferences; r++)
	{
		List	   *calls = (references & (1U << r)) != 0 ? rs->fs.references[r].name_calls : NIL;
		bool		readable = true;
		ListCell   *lc;

		foreach(lc, calls)
		{
			const RaNameCall *call = lfirst(lc);

			readable &= may_read(&rs->fs,
								 (Node *) list_make2(call->event->expr, call->listed->expr),
								 reader);
		}
		rule->hit_references |= (uint32) (calls != NIL) << r;
		rule->readable_hits |= (uint32) readable << r;
	}
}

void
ra_load_hit_entities(RaRuleSet *rs)
{
	MemoryContext old = MemoryContextSwitchTo(rs->fs.cxt);

	for (RaRule *rule = rs->rules; rule < rs->rules + rs->nrules; rule++)
	{
		ListCell   *lc;

		if (rule->hit_references == 0)
			continue;
		foreach(lc, list_make2((void *) rule->entity, (void *) rs->entity))
		{
			RaColumns  *entity = lfirst(lc);

			if (entity == NULL || entity->n == 0)
				continue;
			rule->hit_entities = list_append_unique_ptr(rule->hit_entities, entity);
			rule->columns = ra_columns_read(&rs->fs, entity, rule->columns);
		}
	}
	MemoryContextSwitchTo(old);
}

uint32
ra_sole_references(Node *expr)
{
	uint32		references = 0;
	ListCell   *lc;

	foreach(lc, contain_var_clause(expr) ? NIL : ra_reference_params(expr, NIL))
		references |= 1U << ra_paramid_reference(lfirst_node(Param, lc)->paramid);
	return references;
}

Bitmapset *
ra_columns_behind(const RaFeatureSet *fs, Node *expr, Bitmapset *attnos)
{
	uint32		needs = 0;
	ListCell   *lc;

	foreach(lc, ra_reference_params(expr, NIL))
		needs |= fs->references[ra_paramid_reference(lfirst_node(Param, lc)->paramid)].needs;
	for (int r = 0; r < fs->nreferences; r++)
	{
		if ((needs & (1U << r)) != 0)
			attnos = ra_expr_columns((Node *) fs->references[r].inputs, attnos);
	}
	return ra_expr_columns(expr, attnos);
}

uint32
ra_windows_use_references(RaFeatureSet *fs, const ExprState *expr, bool entity)
{
	uint32		needs = 0;
	ListCell   *lc;

	foreach(lc, expr != NULL ? ra_reference_params((Node *) expr->expr, NIL) : NIL)
	{
		int			paramid = lfirst_node(Param, lc)->paramid;

		mark_in_windows(fs, paramid, entity);
		needs |= fs->references[ra_paramid_reference(paramid)].needs;
	}
	return needs;
}

/* Record that windows depend on a reference's column, and on all columns that decide which row is found */
static void
mark_in_windows(RaFeatureSet *fs, int paramid, bool entity)
{
	RaReference *reference = &fs->references[ra_paramid_reference(paramid)];
	bool		known = reference->in_windows != NULL && (reference->in_entity || !entity);
	MemoryContext old = MemoryContextSwitchTo(fs->cxt);
	ListCell   *lc;

	reference->in_windows = bms_add_members(reference->in_windows, reference->deciding);
	reference->in_windows = bms_add_member(reference->in_windows, ra_paramid_attno(paramid));
	reference->in_entity |= entity;
	MemoryContextSwitchTo(old);
	foreach(lc, known ? NIL : reference->inputs)
	{
		if (IsA(lfirst(lc), Param))
			mark_in_windows(fs, lfirst_node(Param, lc)->paramid, entity);
	}
}
