/*
 * entity.c
 *	  The entity and the lookup of a feature: lists of columns or expressions.
 */
#include "postgres.h"

#include "catalog/pg_type.h"
#include "mb/pg_wchar.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "parser/parse_coerce.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/varlena.h"

#include "rules/check/checks.h"
#include "rules/check/entity.h"

static bool is_column_list(const RaNames *names, const char *text);
static List *parse_expressions(const RaNames *names, const char *text, Oid owner);
static Node *fit_lookup(const RaNames *entity_names, Node *entity, const RaNames *lookup_names,
						Node *lookup);
static Oid	compared_type(Node *part);
static bool is_integer(Oid type);


List *
ra_entity_parse(const RaNames *names, const char *text, const char *what, Oid owner)
{
	List	   *columns = NIL;
	AttrNumber *attnos;
	int			n;

	if (text[strspn(text, " \t\r\n")] == '\0')
		return NIL;
	if (!is_column_list(names, text))
		return parse_expressions(names, text, owner);
	attnos = ra_parse_columns(names->rel, text, what, &n);
	for (int i = 0; i < n; i++)
		columns = lappend(columns, get_attname(RelationGetRelid(names->rel), attnos[i], false));
	return ra_entity_stored(names, columns, NULL, owner);
}

/* Is the text a plain list of column names?  In such a list, names like user or e-mail need no quotes. */
static bool
is_column_list(const RaNames *names, const char *text)
{
	List	   *items;
	ListCell   *lc;

	if (strpbrk(text, "(.:+-*/%|&#[<>=") == NULL && pg_strncasecmp(text, "CASE ", 5) != 0)
		return true;
	if (!SplitIdentifierString(pstrdup(text), ',', &items))
		return false;
	foreach(lc, items)
	{
		if (ra_column_by_name(names->rel, lfirst(lc)) == 0)
			return false;
	}
	return true;
}

static List *
parse_expressions(const RaNames *names, const char *text, Oid owner)
{
	List	   *parts = NIL;
	ListCell   *lc;

	foreach(lc, (List *) ra_expr_parse(names, text, RA_EXPR_ENTITY, owner))
	{
		if (list_member(parts, lfirst_node(TargetEntry, lc)->expr))
			ereport(ERROR,
					(errcode(ERRCODE_DUPLICATE_COLUMN),
					 errmsg("an expression is named twice"),
					 errdetail("The list is: %s", text)));
		parts = lappend(parts, lfirst_node(TargetEntry, lc)->expr);
	}
	return parts;
}

List *
ra_entity_stored(const RaNames *names, List *columns, const char *text, Oid owner)
{
	List	   *parts = NIL;
	ListCell   *lc;

	if (text != NULL)
		return parse_expressions(names, text, owner);
	foreach(lc, columns)
	{
		const char *name = lfirst(lc);
		AttrNumber	attno = ra_column_by_name(names->rel, name);

		if (attno == 0)
			ereport(ERROR,
					(errcode(ERRCODE_UNDEFINED_COLUMN),
					 errmsg("column \"%s\" of table \"%s\" does not exist", name,
							RelationGetRelationName(names->rel))));
		ra_check_column_use(names, attno, owner);
		parts = lappend(parts, ra_column_reference(names->rel, name, -1));
	}
	return parts;
}

bool
ra_entity_has_expressions(const char *text)
{
	bool		quoted = false;

	for (const char *p = text; p != NULL && *p != '\0'; p++)
	{
		if (*p == '"')
			quoted = !quoted;
		else if (!quoted && strchr("abcdefghijklmnopqrstuvwxyz0123456789_, ", *p) == NULL)
			return true;
	}
	return false;
}

char *
ra_entity_canonical(const RaNames *names, List *parts, Oid owner)
{
	List	   *items = NIL;
	bool		computed = false;
	ListCell   *lc;

	foreach(lc, parts)
	{
		computed |= !IsA(lfirst(lc), Var);
		items = lappend(items, makeTargetEntry(lfirst(lc), 0, NULL, false));
	}
	return computed ? ra_expr_canonical(names, (Node *) items, RA_EXPR_ENTITY, owner) : NULL;
}

/* A label has no commas or equals signs, since alerts use those to separate an entity's names and values */
char *
ra_entity_label(const RaNames *names, Node *part)
{
	char	   *label;

	if (IsA(part, Var))
		return get_attname(RelationGetRelid(names->rel), ((Var *) part)->varattno, false);
	label = ra_expr_print(names, part, RA_EXPR_ENTITY);
	for (char *c = label; (c = strpbrk(c, ",=\n")) != NULL;)
		*c = *c == ',' ? ';' : *c == '=' ? '~' : ' ';
	label[pg_mbcliplen(label, strlen(label), NAMEDATALEN - 1)] = '\0';
	return label;
}

List *
ra_entity_check(const RaNames *entity_names, List *entity, const RaNames *lookup_names,
				List *lookup)
{
	List	   *fitted = NIL;
	ListCell   *e;
	ListCell   *l;

	if (list_length(entity) != list_length(lookup))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("lookup must have as many columns as entity"),
				 errdetail("They have %d and %d.", list_length(lookup), list_length(entity))));
	foreach(e, entity)
		ra_check_entity_type(ra_entity_label(entity_names, lfirst(e)), exprType(lfirst(e)));
	forboth(e, entity, l, lookup)
		fitted = lappend(fitted, fit_lookup(entity_names, lfirst(e), lookup_names, lfirst(l)));
	return fitted;
}

/*
 * Return a part of a lookup in the type of the entity's part.  If both are columns of one table, they must have the
 * same type and collation.  Otherwise the lookup is converted, provided that the conversion cannot make different
 * values equal.
 */
static Node *
fit_lookup(const RaNames *entity_names, Node *entity, const RaNames *lookup_names, Node *lookup)
{
	Oid			wanted = compared_type(entity);
	Oid			given = compared_type(lookup);
	bool		one_table = entity_names->rel == lookup_names->rel;
	Node	   *fitted = lookup;

	if (one_table && IsA(entity, Var) && IsA(lookup, Var))
	{
		ra_check_lookup(entity_names->rel, 1, &((Var *) entity)->varattno,
						&((Var *) lookup)->varattno);
		return lookup;
	}
	if (given != wanted)
		fitted = is_integer(given) && (is_integer(wanted) || wanted == NUMERICOID) ?
			coerce_to_target_type(NULL, lookup, exprType(lookup), wanted, -1, COERCION_ASSIGNMENT,
								  COERCE_IMPLICIT_CAST, -1) : NULL;
	if (fitted == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_DATATYPE_MISMATCH),
				 errmsg("lookup \"%s\" cannot stand for entity \"%s\"",
						ra_entity_label(lookup_names, lookup), ra_entity_label(entity_names, entity)),
				 errdetail("Its type is %s, the other's %s.", format_type_be(exprType(lookup)),
						   format_type_be(exprType(entity))),
				 errhint("Cast the lookup to %s.", format_type_with_typemod(wanted, -1))));
	if (one_table && exprCollation(fitted) != exprCollation(entity))
		fitted = (Node *) makeRelabelType((Expr *) fitted, wanted, -1, exprCollation(entity),
										  COERCE_IMPLICIT_CAST);
	return fitted;
}

static Oid
compared_type(Node *part)
{
	Oid			type = getBaseType(exprType(part));

	return type == VARCHAROID ? TEXTOID : type;
}

static bool
is_integer(Oid type)
{
	return type == INT2OID || type == INT4OID || type == INT8OID;
}
