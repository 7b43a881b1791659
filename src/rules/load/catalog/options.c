/*
 * options.c
 *	  Loads a stream's options (table stream_option), and the entities that alerts are about.
 *
 * An option whose column is gone or has an unsuitable type is ignored, since scoring does not need
 * it.  check_setup() reports it.
 */
#include "postgres.h"

#include "catalog/pg_authid.h"
#include "catalog/pg_type.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

#include "features/eval/identity.h"
#include "rules/check/entity.h"
#include "rules/load/loader.h"
#include "rules/text/scanner.h"

/* The argument and the result of load_expressions() */
typedef struct Option
{
	RaLoader   *loader;
	const char *name;
	const char *text;
	RaExprKind	kind;
	List	   *attnos;			/* result: the column or expression number of each part */
} Option;

static void find_late_columns(const RaLoader *loader);
static AttrNumber unless_amount(const RaLoader *loader, const char *name);
static void load_expressions(void *arg);
static void load_entity(void *arg);
static void load_amount(RaLoader *loader, const char *name);
static void load_label(void *arg);


/* Set loader->options.  Every version gets the current life cycle, which describes the table, not the rules. */
void
ra_choose_options(RaLoader *loader, const RaVersion *version)
{
	RaOptionsRow present = ra_read_options(loader->stream->stream_id, loader->snapshot);

	loader->options = present;
	if (version == NULL)
		return;
	loader->options = (RaOptionsRow) {
		.entity = version->entity, .amount = version->amount, .amount_sql = version->amount_sql,
		.currency = present.currency,
		.has_lifecycle = present.has_lifecycle && version->reader == NULL
	};
	memcpy(loader->options.lifecycle, present.lifecycle, sizeof(present.lifecycle));
}

void
ra_load_options(RaLoader *loader)
{
	List	   *amount = ra_load_option(loader, "amount", loader->options.amount_sql, RA_EXPR_AMOUNT);

	if (amount != NIL)
	{
		loader->rs->amount = (AttrNumber) linitial_int(amount);
		loader->rs->amount_type = NUMERICOID;
	}
	if (loader->options.payload != NULL)
		namestrcpy(&loader->rs->fs.payload, loader->options.payload);
	if (loader->options.currency != NULL)
		namestrcpy(&loader->rs->fs.currency, loader->options.currency);
	if (loader->options.entity != NIL)
		(void) ra_attempt(BOOTSTRAP_SUPERUSERID, load_entity, loader);
	if (loader->options.amount != NULL)
		load_amount(loader, loader->options.amount);
	if (loader->options.label != NULL && loader->uses != NULL)
		(void) ra_attempt(BOOTSTRAP_SUPERUSERID, load_label, loader);
	find_late_columns(loader);
}

/* Set rs->late_columns and rs->label_column */
static void
find_late_columns(const RaLoader *loader)
{
	RaRuleSet  *rs = loader->rs;
	List	   *in_label = ra_scan_identifiers(loader->options.label, NULL);
	List	   *names = list_concat_copy(loader->options.set_later, loader->options.late_in_packs);
	MemoryContext caller = MemoryContextSwitchTo(rs->fs.cxt);
	ListCell   *lc;

	foreach(lc, names)
		rs->late_columns = bms_add_member(rs->late_columns, unless_amount(loader, lfirst(lc)));
	rs->late_columns = bms_del_member(rs->late_columns, InvalidAttrNumber);
	MemoryContextSwitchTo(caller);

	/* in "chargeback AND amount > 100", either column could be the late one */
	if (list_length(in_label) == 1)
		rs->label_column = unless_amount(loader, linitial(in_label));
}

/* Return the number of a column, or 0 if it is the amount or does not exist */
static AttrNumber
unless_amount(const RaLoader *loader, const char *name)
{
	if (loader->options.amount != NULL && strcmp(loader->options.amount, name) == 0)
		return InvalidAttrNumber;
	return Max(0, get_attnum(loader->rs->fs.relid, name));
}

/* Load an option that has expressions.  Like a label, an option has no owner, and may use only trusted code. */
List *
ra_load_option(RaLoader *loader, const char *name, const char *text, RaExprKind kind)
{
	Option		option = {loader, name, text, kind};
	char	   *error;

	if (text == NULL)
		return NIL;
	error = ra_load_object(loader, BOOTSTRAP_SUPERUSERID, false, load_expressions, &option);
	if (error == NULL)
		return option.attnos;
	ra_add_problem(loader->rs, "option", name, error, ra_attempt_errcode(), ra_attempt_hint());
	return NIL;
}

/* Parse and compile an option's expressions; a callback of ra_load_object() */
static void
load_expressions(void *arg)
{
	Option	   *option = arg;
	RaLoader   *loader = option->loader;
	List	   *parts = option->kind == RA_EXPR_ENTITY ?
		ra_entity_stored(&loader->names, NIL, option->text, BOOTSTRAP_SUPERUSERID) :
		list_make1(ra_expr_parse(&loader->names, option->text, option->kind, BOOTSTRAP_SUPERUSERID));
	AttrNumber *attnos = ra_load_parts_of(loader, &(RaExpression) {true, 0, pstrdup(option->name)},
										  BOOTSTRAP_SUPERUSERID, parts);

	option->attnos = NIL;
	for (int i = 0; i < list_length(parts); i++)
		option->attnos = lappend_int(option->attnos, attnos[i]);
	loader->captured = ra_expr_columns((Node *) parts, loader->captured);
	if (loader->uses == NULL)
		return;
	loader->uses->columns = ra_expr_columns((Node *) parts, loader->uses->columns);
	loader->uses->exprs = list_concat(loader->uses->exprs, parts);
}

const RaColumns *
ra_load_named_entity(RaLoader *loader, List *names, bool runs)
{
	Relation	rel = loader->names.rel;
	AttrNumber *attnos = palloc(list_length(names) * sizeof(AttrNumber));
	Bitmapset  *used = NULL;
	RaColumns	columns;
	ListCell   *lc;

	foreach(lc, names)
	{
		const char *name = lfirst(lc);
		AttrNumber	attno = ra_column_by_name(rel, name);

		if (attno == 0)
			ereport(ERROR,
					(errcode(ERRCODE_UNDEFINED_COLUMN),
					 errmsg("entity column \"%s\" of table \"%s\" does not exist", name,
							RelationGetRelationName(rel))));
		ra_check_entity_type(name, TupleDescAttr(RelationGetDescr(rel), attno - 1)->atttypid);
		attnos[foreach_current_index(lc)] = attno;
		used = bms_add_member(used, attno);
	}
	if (loader->uses != NULL)
		loader->uses->columns = bms_add_members(loader->uses->columns, used);
	if (!runs)
		return NULL;
	loader->captured = bms_add_members(loader->captured, used);
	columns = ra_load_columns(loader, list_length(names), attnos);
	return ra_keep_entity(loader->rs, &columns, columns.names);
}

const RaColumns *
ra_load_lookup_entity(RaLoader *loader, int lookup)
{
	const RaFeatureSet *fs = &loader->rs->fs;

	if (lookup < 0)
		return NULL;

	/* a hops() feature passes through many entities, so name the entity after the lookup's column in the event */
	if (fs->entities[fs->lookups[lookup].entity].hops != NULL)
		return ra_keep_entity(loader->rs, &fs->lookups[lookup].columns,
							  fs->lookups[lookup].columns.names);
	return ra_keep_entity(loader->rs, &fs->lookups[lookup].columns,
						  fs->entities[fs->lookups[lookup].entity].columns.names);
}

/* Load the stream's entity; a callback of ra_attempt() */
static void
load_entity(void *arg)
{
	RaLoader   *loader = arg;

	loader->rs->entity = ra_load_named_entity(loader, loader->options.entity, true);
}

/* Make the named column the stream's amount, if the column exists */
static void
load_amount(RaLoader *loader, const char *name)
{
	Relation	rel = loader->names.rel;
	AttrNumber	attno = ra_column_by_name(rel, name);

	if (attno == 0)
		return;
	loader->rs->amount = attno;
	loader->rs->amount_type =
		getBaseType(TupleDescAttr(RelationGetDescr(rel), attno - 1)->atttypid);
	loader->captured = bms_add_member(loader->captured, attno);
	if (loader->uses != NULL)
		loader->uses->columns = bms_add_member(loader->uses->columns, attno);
}

/* Record the label's dependencies, without capturing its columns; a callback of ra_attempt() */
static void
load_label(void *arg)
{
	RaLoader   *loader = arg;
	Node	   *label = ra_expr_parse(&loader->names, loader->options.label, RA_EXPR_LABEL,
									  BOOTSTRAP_SUPERUSERID);

	loader->uses->columns = ra_expr_columns(label, loader->uses->columns);
	loader->uses->exprs = lappend(loader->uses->exprs, label);
}

const RaColumns *
ra_keep_entity(RaRuleSet *rs, const RaColumns *columns, char **names)
{
	MemoryContext old;
	RaColumns  *kept;
	ListCell   *lc;

	foreach(lc, rs->entities)
	{
		bool		same;

		kept = lfirst(lc);
		same = kept->n == columns->n;
		for (int i = 0; same && i < columns->n; i++)
			same = kept->attnos[i] == columns->attnos[i] && strcmp(kept->names[i], names[i]) == 0;
		if (same)
			return kept;
	}
	old = MemoryContextSwitchTo(rs->fs.cxt);
	kept = palloc(sizeof(RaColumns));
	*kept = *columns;
	kept->names = names;
	rs->entities = lappend(rs->entities, kept);
	MemoryContextSwitchTo(old);
	return kept;
}
