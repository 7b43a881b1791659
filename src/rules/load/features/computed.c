/*
 * computed.c
 *	  Compiles the parts of entities and lookups that are expressions.
 */
#include "postgres.h"

#include "access/genam.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "utils/lsyscache.h"
#include "utils/ruleutils.h"

#include "features/define/computed.h"
#include "rules/check/entity.h"
#include "rules/load/loader.h"

static AttrNumber find_computed(RaLoader *loader, const RaExpression *user, Oid owner, Node *part);
static char *index_sql(Relation rel, Node *part);


AttrNumber *
ra_load_parts(RaLoader *loader, const RaFeatureRow *row, List *parts)
{
	return ra_load_parts_of(loader, &(RaExpression) {true, row->feature_id, row->name}, row->owner,
							parts);
}

AttrNumber *
ra_load_parts_of(RaLoader *loader, const RaExpression *user, Oid owner, List *parts)
{
	AttrNumber *attnos = palloc((list_length(parts) + 1) * sizeof(AttrNumber));
	ListCell   *lc;

	foreach(lc, parts)
		attnos[foreach_current_index(lc)] = IsA(lfirst(lc), Var) ? lfirst_node(Var, lc)->varattno :
			find_computed(loader, user, owner, lfirst(lc));
	return attnos;
}

/* Return the number that stands for an expression in an entity or lookup, compiling the expression if it is new */
static AttrNumber
find_computed(RaLoader *loader, const RaExpression *user, Oid owner, Node *part)
{
	RaFeatureSet *fs = &loader->rs->fs;
	RaComputed *computed;
	StringInfoData identity;
	char	   *label;
	char	   *indexed;
	MemoryContext old;
	ListCell   *lc;

	foreach(lc, fs->computed)
	{
		computed = lfirst(lc);
		if (computed->author == owner && equal(computed->parsed, part))
			return (AttrNumber) (RA_FIRST_COMPUTED + foreach_current_index(lc));
	}
	if (list_length(fs->computed) > PG_INT16_MAX - RA_FIRST_COMPUTED)
		ereport(ERROR,
				(errcode(ERRCODE_PROGRAM_LIMIT_EXCEEDED),
				 errmsg("the entities of a stream have too many expressions")));

	computed = ra_compile_computed(loader, user, owner, part);
	fs->nature.by_settings |= computed->nature.by_settings;
	initStringInfo(&identity);
	appendStringInfo(&identity, "owner %u %s", owner,
					 ra_expr_print(&loader->names, part, RA_EXPR_ENTITY));
	ra_append_function_versions(&identity, part);
	label = ra_entity_label(&loader->names, part);
	indexed = index_sql(loader->names.rel, part);

	old = MemoryContextSwitchTo(fs->cxt);
	computed->label = pstrdup(label);
	computed->identity = pstrdup(identity.data);
	computed->index_sql = indexed != NULL ? pstrdup(indexed) : NULL;
	if (fs->aside == NULL)
		fs->aside = MakeSingleTupleTableSlot(fs->row->tts_tupleDescriptor, &TTSOpsVirtual);
	fs->computed = lappend(fs->computed, computed);
	MemoryContextSwitchTo(old);
	return (AttrNumber) (RA_FIRST_COMPUTED + list_length(fs->computed) - 1);
}

RaComputed *
ra_compile_computed(RaLoader *loader, const RaExpression *user, Oid owner, Node *expr)
{
	RaFeatureSet *fs = &loader->rs->fs;
	RaNature	nature = {0};
	ExprState  *state = ra_compile(loader, expr, &nature);
	MemoryContext old = MemoryContextSwitchTo(fs->cxt);
	RaComputed *computed = palloc0(sizeof(RaComputed));

	computed->expr = (RaExpression) {user->is_feature, user->id, pstrdup(user->name)};
	computed->parsed = copyObject(expr);
	computed->state = state;
	computed->author = owner;
	computed->owner = ra_stored_role(&loader->stored);
	get_typlenbyval(exprType(expr), &computed->typlen, &computed->typbyval);
	computed->nature = nature;
	computed->columns = ra_columns_behind(fs, expr, NULL);
	MemoryContextSwitchTo(old);
	return computed;
}

/*
 * Return the expression's text if the table's owner has put it into an index, and so runs it for
 * every row anyway.  Otherwise return NULL.
 */
static char *
index_sql(Relation rel, Node *part)
{
	Expr	   *planned = expression_planner(copyObject((Expr *) part));
	ListCell   *lc;

	foreach(lc, RelationGetIndexList(rel))
	{
		Relation	index = index_open(lfirst_oid(lc), AccessShareLock);
		bool		found = RelationGetIndexPredicate(index) == NIL &&
			list_member(RelationGetIndexExpressions(index), planned);

		index_close(index, AccessShareLock);
		if (found)
			return deparse_expression((Node *) planned,
									  deparse_context_for("t", RelationGetRelid(rel)), true, false);
	}
	return NULL;
}

RaColumns
ra_load_columns(RaLoader *loader, int n, const AttrNumber *attnos)
{
	const RaFeatureSet *fs = &loader->rs->fs;
	MemoryContext old = MemoryContextSwitchTo(fs->cxt);
	RaColumns	columns = ra_columns_allocate(n);

	columns.computed = n == 0;
	for (int i = 0; i < n; i++)
	{
		const RaComputed *computed = ra_computed(fs, attnos[i]);

		if (computed == NULL)
			ra_columns_set_column(&columns, i, loader->names.rel, attnos[i]);
		else
			ra_columns_set(&columns, i, attnos[i], computed->label, exprType(computed->parsed),
						   exprCollation(computed->parsed));
		columns.computed |= computed != NULL;
	}
	MemoryContextSwitchTo(old);
	return columns;
}
