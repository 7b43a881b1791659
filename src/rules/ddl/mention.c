/*
 * mention.c
 *	  Finds the streams whose expressions mention an object that is about to be renamed.
 *
 * Renaming an unrelated object must not wait for a lock on a watched table, and parsing an
 * expression needs that lock.  So the stored texts are searched instead.  They are in the server's
 * canonical form, with every name outside pg_catalog qualified, so a text can change only if it
 * contains the old name.  A false match, such as another function of the same qualified name, only
 * costs the lock.
 *
 * The dependencies of the capture trigger (depend.c) cannot serve here: they are missing while the
 * trigger is dropped, which is how the type of a column is changed.
 */
#include "postgres.h"

#include <ctype.h>

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/dependency.h"
#include "catalog/namespace.h"
#include "catalog/objectaddress.h"
#include "catalog/pg_class.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_extension.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "storage/lmgr.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"

#include "rules/ddl/mention.h"
#include "rules/load/catalog/config.h"

/* What to search for.  All but the column are stored without quotes. */
typedef struct Search
{
	List	   *names;			/* names of which a text must contain one */
	char	   *member;			/* an enum label or attribute that the text must contain too, or NULL */
	char	   *column;			/* a column name; a table with this column is affected too; may be NULL */
} Search;

static Search search_for_command(Node *stmt);
static ObjectAddress find_object(ObjectType type, Node *name);
static void add_object(Search *search, ObjectAddress object);
static void add_containing_types(Search *search, Oid type);
static List *dependencies_on(Oid classid, Oid objid);
static List *stream_expressions(int32 stream_id);
static bool expression_matches(const char *expression, const Search *search);
static bool contains_name(const char *text, const char *name);
static char *without_quotes(const char *text);

List *
ra_streams_mentioning(Node *stmt)
{
	List	   *all = ra_read_streams();
	List	   *found = NIL;
	Search		search;
	ListCell   *lc;

	if (all == NIL)
		return NIL;
	search = search_for_command(stmt);
	foreach(lc, all)
	{
		RaStreamRow *stream = lfirst(lc);
		bool		affected = search.column != NULL &&
			get_attnum(stream->relid, search.column) != InvalidAttrNumber;
		ListCell   *expression;

		foreach(expression, stream_expressions(stream->stream_id))
			affected = affected || expression_matches(lfirst(expression), &search);
		if (affected)
			found = lappend(found, stream);
	}
	return found;
}

/* Describe the names that the command changes */
static Search
search_for_command(Node *stmt)
{
	Search		search = {0};

	if (IsA(stmt, AlterEnumStmt))
	{
		AlterEnumStmt *alter = (AlterEnumStmt *) stmt;
		ObjectAddress type = find_object(OBJECT_TYPE, (Node *) alter->typeName);

		search.member = without_quotes(alter->oldVal);
		if (OidIsValid(type.objectId))
			add_containing_types(&search, type.objectId);
	}
	else if (IsA(stmt, AlterObjectSchemaStmt))
	{
		AlterObjectSchemaStmt *alter = (AlterObjectSchemaStmt *) stmt;

		add_object(&search, find_object(alter->objectType, alter->object));
	}
	else
	{
		RenameStmt *alter = castNode(RenameStmt, stmt);

		if (alter->renameType == OBJECT_SCHEMA)
			search.names = list_make2(psprintf("%s.", without_quotes(alter->subname)),
									  psprintf("%s::regnamespace", without_quotes(alter->subname)));
		else if (alter->renameType == OBJECT_ATTRIBUTE)
		{
			Oid			relid = RangeVarGetRelid(alter->relation, NoLock, true);

			/* a field is selected as in (address).city or addresses[1].city */
			search.names = list_make2(pstrdup(")."), pstrdup("]."));
			search.member = psprintf(".%s", without_quotes(alter->subname));

			/* the command also accepts a table, and CASCADE renames columns of typed tables */
			if (alter->behavior == DROP_CASCADE || get_rel_relkind(relid) != RELKIND_COMPOSITE_TYPE)
				search.column = alter->subname;
		}
		else
			add_object(&search, find_object(alter->renameType, alter->object));
	}
	return search;
}

/* Look up an object, and leave locking it to the command.  The OID is invalid if it is missing. */
static ObjectAddress
find_object(ObjectType type, Node *name)
{
	ObjectAddress object;
	Relation	unused;

	if (type == OBJECT_TYPE || type == OBJECT_DOMAIN)
	{
		type = OBJECT_TYPE;
		name = (Node *) makeTypeNameFromNameList(castNode(List, name));
	}
	object = get_object_address(type, name, &unused, AccessShareLock, true);
	if (OidIsValid(object.objectId))
		UnlockDatabaseObject(object.classId, object.objectId, 0, AccessShareLock);
	return object;
}

/* Add the object's name, as stored expressions spell it, to the search.  For an extension, add its members' names. */
static void
add_object(Search *search, ObjectAddress object)
{
	Oid			schema;
	int			cache;
	HeapTuple	tuple;
	bool		isnull;
	char	   *name;
	ListCell   *lc;

	if (!OidIsValid(object.objectId) || !is_objectclass_supported(object.classId))
		return;
	if (object.classId == ExtensionRelationId)
	{
		foreach(lc, dependencies_on(object.classId, object.objectId))
		{
			Form_pg_depend dependency = lfirst(lc);

			if (dependency->deptype == DEPENDENCY_EXTENSION)
				add_object(search, (ObjectAddress) {dependency->classid, dependency->objid, 0});
		}
		return;
	}

	schema = get_object_namespace(&object);
	if (!OidIsValid(schema))
		return;
	cache = get_object_catcache_oid(object.classId);
	tuple = SearchSysCache1(cache, ObjectIdGetDatum(object.objectId));
	if (!HeapTupleIsValid(tuple))
		return;
	name = NameStr(*DatumGetName(SysCacheGetAttr(cache, tuple,
												 get_object_attnum_name(object.classId), &isnull)));
	if (schema != PG_CATALOG_NAMESPACE)
		name = psprintf("%s.%s", get_namespace_name(schema), name);
	search->names = lappend(search->names, without_quotes(name));
	ReleaseSysCache(tuple);
}

/* Add the type, and the domains, ranges and row types whose constants can contain its values */
static void
add_containing_types(Search *search, Oid type)
{
	ListCell   *lc;

	check_stack_depth();
	add_object(search, (ObjectAddress) {TypeRelationId, type, 0});
	foreach(lc, dependencies_on(TypeRelationId, type))
	{
		Form_pg_depend dependency = lfirst(lc);
		Oid			container = InvalidOid;

		if (dependency->classid == TypeRelationId)
			container = dependency->objid;
		else if (dependency->classid == RelationRelationId && dependency->objsubid > 0)
			container = get_rel_type_id(dependency->objid);
		if (OidIsValid(container))
			add_containing_types(search, container);
	}
}

/* Return copies of the rows of pg_depend that refer to the object */
static List *
dependencies_on(Oid classid, Oid objid)
{
	Relation	rel = table_open(DependRelationId, AccessShareLock);
	List	   *rows = NIL;
	ScanKeyData keys[2];
	SysScanDesc scan;
	HeapTuple	tuple;

	ScanKeyInit(&keys[0], Anum_pg_depend_refclassid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(classid));
	ScanKeyInit(&keys[1], Anum_pg_depend_refobjid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(objid));
	scan = systable_beginscan(rel, DependReferenceIndexId, true, NULL, lengthof(keys), keys);
	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		HeapTuple	copy = heap_copytuple(tuple);

		rows = lappend(rows, GETSTRUCT(copy));
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return rows;
}

/* Return the texts of the stream's expressions; some may be NULL. */
static List *
stream_expressions(int32 stream_id)
{
	List	   *texts = NIL;
	ListCell   *lc;

	foreach(lc, ra_read_references(stream_id, NULL))
	{
		const RaReferenceDefinition *reference = lfirst(lc);

		texts = list_concat(texts, list_make2(reference->match, reference->order_by));
	}
	foreach(lc, ra_read_features(stream_id, NULL))
	{
		const RaFeatureRow *feature = lfirst(lc);

		texts = list_concat(texts, list_make5(feature->value, feature->filter, feature->since,
											  feature->entity_sql, feature->lookup_sql));
	}
	foreach(lc, ra_read_models(stream_id, NULL, true))
		texts = list_concat(texts, ((RaModelRow *) lfirst(lc))->inputs);
	foreach(lc, ra_read_rules(stream_id, NULL))
	{
		const RaRuleRow *rule = lfirst(lc);

		texts = list_concat(texts, list_make3(rule->condition, rule->former_condition,
											  rule->entity_sql));
		texts = lappend(texts, strstr(rule->reason, "{("));
	}
	return lappend(texts, ra_read_options(stream_id, NULL).label);
}

static bool
expression_matches(const char *expression, const Search *search)
{
	char	   *text;
	ListCell   *lc;

	if (expression == NULL)
		return false;
	text = without_quotes(expression);
	if (search->member != NULL && !contains_name(text, search->member))
		return false;
	foreach(lc, search->names)
	{
		if (contains_name(text, lfirst(lc)))
			return true;
	}
	return false;
}

static inline bool
is_name_character(char c)
{
	return IS_HIGHBIT_SET(c) || isalnum((unsigned char) c) || c == '_';
}

/* Does the text contain the name, other than as part of a longer one? */
static bool
contains_name(const char *text, const char *name)
{
	size_t		len = strlen(name);

	if (len == 0)
		return true;
	for (const char *s = text; (s = strstr(s, name)) != NULL; s++)
	{
		if (!(s > text && is_name_character(s[-1]) && is_name_character(s[0])) &&
			!(is_name_character(s[len - 1]) && is_name_character(s[len])))
			return true;
	}
	return false;
}

/* Remove quotes and backslashes, so that a name is found however it is quoted or escaped */
static char *
without_quotes(const char *text)
{
	char	   *result = palloc(strlen(text) + 1);
	char	   *to = result;

	for (; *text != '\0'; text++)
	{
		if (strchr("'\"\\", *text) == NULL)
			*to++ = *text;
	}
	*to = '\0';
	return result;
}
