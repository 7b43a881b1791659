/*
 * version.c
 *	  Loads earlier and proposed versions of a stream's rule set.
 *
 * Table rule_set stores each version as JSON.  This file converts the JSON to rows like those of
 * the configuration tables, which ruleset.c compiles.  Columns and functions are resolved by name,
 * against the current catalogs, after renamed columns and enum labels have been translated.
 *
 * An expression runs with the privileges of its author, the role that owned it in that version.
 * Running it as the caller would hand the caller's privileges to the author's functions.  If no
 * role has the author's name any more, the owner of a current rule or feature with the same text
 * takes the author's place.  Failing that, the caller takes it, but the expression may then run only code that
 * superusers own (rules/trust/trust.c).  Code that has taken over a name since the version was made is refused
 * (rules/trust/reused.c).
 */
#include "postgres.h"

#include "access/transam.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/formatting.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rls.h"
#include "utils/timestamp.h"

#include "capture/stream.h"
#include "features/define/owner.h"
#include "features/eval/identity.h"
#include "features/reference/reference.h"
#include "rules/check/entity.h"
#include "rules/load/catalog/version.h"
#include "rules/load/load.h"
#include "rules/trust/reused.h"
#include "rules/trust/trust.h"

/* The role that a version names as an object's owner, or NULL if there is no such role */
#define AUTHOR(object) \
	"(SELECT u.oid FROM pg_catalog.pg_roles u WHERE u.rolname = " object ".owner)"

#define DEFINITION " FROM (VALUES ($1, $2)) v (stream_id, definition)"

/*
 * Returns a version's references.  If a table's name no longer resolves, as after a rename, the table of the present
 * reference with the same name is used.  Failing that, the OID is 0.
 */
static const char references_query[] =
"SELECT r.name, COALESCE(pg_catalog.to_regclass(r.table)::pg_catalog.oid,"
" (SELECT p.relation::pg_catalog.oid FROM risk_alert.reference p WHERE p.stream_id = v.stream_id"
" AND p.name = r.name), 0), r.match, r.order_by,"
" r.valid_from, COALESCE(" AUTHOR("r") ","
" (SELECT p.owner::pg_catalog.oid FROM risk_alert.reference p WHERE p.stream_id = v.stream_id"
" AND p.name = r.name AND p.match = r.match AND p.order_by IS NOT DISTINCT FROM r.order_by))"
DEFINITION " CROSS JOIN LATERAL"
" ROWS FROM (pg_catalog.jsonb_to_recordset(v.definition -> 'references')"
" AS (name pg_catalog.name, \"table\" text, match text, order_by text, valid_from text, owner text))"
" WITH ORDINALITY r ORDER BY r.ordinality";

static const char features_query[] =
"SELECT f.name, f.entity, f.lookup, a.function, a.value,"
" f.filter, f.within, f.include_current, COALESCE(f.counts, 'stored'),"
" COALESCE(" AUTHOR("f") ", now.owner), f.since, COALESCE(f.delay, '0'),"
" COALESCE((SELECT s.stream_id FROM risk_alert.stream s WHERE s.name = f.source),"
" CASE WHEN f.counts = 'confirmed' THEN v.stream_id WHEN f.source IS NULL THEN 0 ELSE -1 END),"
" COALESCE(f.last, 0), f.entity_sql, f.lookup_sql"
DEFINITION
" CROSS JOIN LATERAL pg_catalog.jsonb_to_recordset(v.definition -> 'features') f"
" (name pg_catalog.name, entity pg_catalog.name[], lookup pg_catalog.name[],"
" aggregate text, filter text, source text, last int, entity_sql text, lookup_sql text,"
" within interval, include_current bool, counts text, since text, delay interval, owner text)"
" CROSS JOIN LATERAL risk_alert_internal._aggregate_parts(f.aggregate) a"
" LEFT JOIN LATERAL (SELECT p.owner::pg_catalog.oid AS owner FROM risk_alert.feature p"
" WHERE p.stream_id = v.stream_id AND (p.entity, p.lookup) = (f.entity, f.lookup)"
" AND risk_alert_internal._aggregate(p.function, p.value) = f.aggregate"
" AND p.filter IS NOT DISTINCT FROM f.filter AND p.since IS NOT DISTINCT FROM f.since"
" AND (p.entity_sql, p.lookup_sql) IS NOT DISTINCT FROM (f.entity_sql, f.lookup_sql)"
" ORDER BY p.name <> f.name, p.name LIMIT 1) now ON true"
" ORDER BY f.name";

/* Returns one row per model input */
static const char models_query[] =
"SELECT i.n = 1, i.input, m.name, m.version, m.digest, COALESCE(" AUTHOR("m") ","
" (SELECT p.owner::pg_catalog.oid FROM risk_alert.model p WHERE p.stream_id = v.stream_id"
" AND p.status <> 'retired' AND p.name = m.name AND p.inputs = m.inputs ORDER BY p.status"
" LIMIT 1)),"
" EXISTS (SELECT FROM risk_alert.model_file f"
" WHERE f.stream_id = v.stream_id AND f.digest = m.digest)"
DEFINITION
" CROSS JOIN LATERAL pg_catalog.jsonb_to_recordset(v.definition -> 'models') m"
" (name pg_catalog.name, version int, status text, inputs text[], digest text, owner text)"
" CROSS JOIN LATERAL pg_catalog.unnest(m.inputs) WITH ORDINALITY i (input, n)"
" ORDER BY m.name, m.status, i.n";

/* Rules fire in the order of their IDs.  Reason texts are not needed here.  %s stands for the kind. */
static const char rules_query[] =
"SELECT COALESCE(same.rule_id,"
" 2147483647 - pg_catalog.row_number() OVER (ORDER BY r.name DESC)) AS id,"
" r.name, r.condition, r.points, r.severity, r.status, COALESCE(" AUTHOR("r") ", now.owner),"
" COALESCE(now.suspended, false),"
" (risk_alert_internal._missing_lists(concat_ws(' ', r.condition, r.former_condition)))[1],"
" COALESCE(r.rollout, 100), r.decision, COALESCE(r.priority, 0), COALESCE(r.wait, '0'),"
" r.entity, r.former_condition, r.former_points,"
" (SELECT u.oid FROM pg_catalog.pg_roles u WHERE u.rolname = r.former_owner),"
" risk_alert_internal._rule_kind(r.condition)"
DEFINITION
" CROSS JOIN LATERAL pg_catalog.jsonb_to_recordset(v.definition -> 'rules') r"
" (name text, condition text, points int, severity text, status text, rollout int, owner text,"
" decision text, priority int, wait interval, entity text, former_condition text,"
" former_points int, former_owner text)"
" LEFT JOIN risk_alert.rule same ON same.stream_id = v.stream_id AND same.name = r.name"
" LEFT JOIN LATERAL"
" (SELECT p.owner::pg_catalog.oid AS owner, p.suspended_at IS NOT NULL AS suspended"
" FROM risk_alert.rule p WHERE p.stream_id = v.stream_id AND p.condition = r.condition"
" ORDER BY p.name <> r.name, p.name LIMIT 1) now ON true"
" WHERE r.status IN ('active', 'shadow') ORDER BY 1";

/* What is loaded */
typedef struct Source
{
	const char *name;			/* name of what is loaded, for messages */
	Datum		definition;		/* the definition, as jsonb */
	uint64		xid;			/* transaction that made the definition; 0 if it comes from a dump */
} Source;

/* The role that asks for a version */
typedef struct Caller
{
	Oid			role;
	bool		stands_in;		/* true if the role stands in for an author that no longer exists */
} Caller;

static void add_label_references(const RaRuleSet *present, RaVersion *version, const char *label);
static void check_row_security(Oid relid, const char *detail);
static Datum find_definition(const RaRuleSet *present, int64 number, uint64 *xid);
static RaRuleSet *load_definition(const RaRuleSet *present, const Source *source,
								  const char *label, RaVersion *version);
static bool read_version(const RaRuleSet *present, const Source *source, RaVersion *version);
static void read_references(RaVersion *version, Caller *user);
static void read_models(const Source *source, RaVersion *version, Caller *user);
static void run_query(const RaRuleSet *present, const Source *source, const char *sql);
static char *text_at(uint64 row, int column);
static Datum value_at(uint64 row, int column);
static Oid	owner_at(uint64 row, int column, Caller *caller);
static List *names_at(uint64 row, int column);


RaRuleSet *
ra_version_load(const RaRuleSet *present, int64 number, const char *label, RaVersion *version)
{
	Source		source = {psprintf("version " INT64_FORMAT " of stream \"%s\"", number,
								   present->fs.name)};

	source.definition = find_definition(present, number, &source.xid);
	*version = (RaVersion) {.number = number};
	return load_definition(present, &source, label, version);
}

RaRuleSet *
ra_definition_load(const RaRuleSet *present, Datum definition, const char *label,
				   RaVersion *version)
{
	Source		source = {psprintf("the changed rule set of stream \"%s\"", present->fs.name),
	definition, U64FromFullTransactionId(ReadNextFullTransactionId())};

	*version = (RaVersion) {.number = -1};
	return load_definition(present, &source, label, version);
}

/* Return a version's definition.  Only the extension's owner may read its table. */
static Datum
find_definition(const RaRuleSet *present, int64 number, uint64 *xid)
{
	Datum		args[2] = {Int32GetDatum(present->fs.stream_id), Int64GetDatum(number)};
	RaIdentity	identity;
	Datum		definition;

	ra_become(BOOTSTRAP_SUPERUSERID, &identity);
	(void) ra_settings_enter();		/* safe search_path, until ra_unbecome() */
	SPI_connect();
	if (SPI_execute_with_args("SELECT risk_alert_internal._translate_version(v),"
							  " definition IS NULL,"
							  " CASE WHEN xid::xid = xmin THEN xid ELSE '0' END"
							  " FROM risk_alert.rule_set v WHERE stream_id = $1 AND version = $2",
							  2, (Oid[]) {INT4OID, INT8OID}, args, NULL, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read the versions of stream \"%s\"", present->fs.name);
	if (SPI_processed == 0)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("stream \"%s\" has no version " INT64_FORMAT, present->fs.name, number),
				 errhint("The view risk_alert.rule_set_history lists the versions.")));
	if (DatumGetBool(value_at(0, 2)))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("version " INT64_FORMAT " of stream \"%s\" is not complete", number,
						present->fs.name),
				 errhint("It is when the transaction that makes it commits.")));
	definition = SPI_datumTransfer(PointerGetDatum(PG_DETOAST_DATUM(value_at(0, 1))), false, -1);
	*xid = DatumGetUInt64(value_at(0, 3));
	SPI_finish();
	ra_unbecome(&identity);
	return definition;
}

static RaRuleSet *
load_definition(const RaRuleSet *present, const Source *source, const char *label,
				RaVersion *version)
{
	bool		stands_in = read_version(present, source, version);
	volatile bool reused = false;
	RaRuleSet  *volatile rs = NULL;
	char	   *problem;
	ListCell   *lc;

	if (label != NULL)
		add_label_references(present, version, label);
	ra_reused_begin();
	PG_TRY();
	{
		MemoryContext scratch = AllocSetContextCreate(CurrentMemoryContext,
													  "risk_alert present rules",
													  ALLOCSET_SMALL_SIZES);

		(void) ra_ruleset_load(present->fs.stream_id, scratch);
		MemoryContextDelete(scratch);
		ra_reused_enforce(source->xid);
		ra_trust_stand_in = stands_in ? GetUserId() : InvalidOid;
		rs = ra_ruleset_load_version(present->fs.stream_id, CurrentMemoryContext, version);
	}
	PG_FINALLY();
	{
		ra_trust_stand_in = InvalidOid;
		reused = ra_reused_end();
	}
	PG_END_TRY();
	problem = rs != NULL ? ra_ruleset_problem(rs, false) : "the stream does not exist any more";
	if (problem != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("%s cannot be used", source->name),
				 errdetail("%s", problem),
				 reused ?
				 errhint("If it is what the author meant, give it to the author or to a superuser "
						 "with ALTER ... OWNER TO.") :
				 !stands_in ?
				 errhint("Earlier versions follow only the renames of columns and enum labels. Use "
						 "a later one, or restore what this one needs.") :
				 errhint("An author of this version no longer exists. Its expressions then run "
						 "with your privileges and the restrictions of a superuser's rules. Create "
						 "a role with the name that rule_set_history shows as owner.")));
	foreach(lc, version->features)
	{
		RaFeatureRow *row = lfirst(lc);

		for (int f = 0; f < rs->fs.nfeatures; f++)
		{
			if (strcmp(rs->fs.features[f].name, row->name) == 0)
				row->result_type = rs->fs.features[f].result_type;
		}
	}
	return rs;
}

/* Append the present references that a label names, directly or not, and that the version lacks */
static void
add_label_references(const RaRuleSet *present, RaVersion *version, const char *label)
{
	List	   *rows = ra_read_references(present->fs.stream_id, NULL);
	const char *needed = psprintf("%s %s", label, asc_tolower(label, strlen(label)));
	int			end = list_length(version->references);

	for (int i = list_length(rows) - 1; i >= 0; i--)
	{
		RaReferenceDefinition *row = list_nth(rows, i);
		bool		wanted = strstr(needed, psprintf("%s.", row->name)) != NULL ||
			strstr(needed, psprintf("\"%s\".", row->name)) != NULL;

		for (int k = 0; k < end && wanted; k++)
			wanted = strcmp(((RaReferenceDefinition *) list_nth(version->references, k))->name,
							row->name) != 0;
		if (!wanted || list_length(version->references) == RA_MAX_REFERENCES)
			continue;
		version->references = list_insert_nth(version->references, end, row);
		needed = psprintf("%s %s %s", needed, row->match, row->order_by != NULL ? row->order_by : "");
	}
}

void
ra_check_row_security(Oid relid)
{
	check_row_security(relid, "It has row-level security, and all of its rows are read.");
}

void
ra_check_hidden_rows(Oid relid)
{
	check_row_security(relid, "Row-level security hides the event's row, or a row from which its "
					   "features are computed.");
}

static void
check_row_security(Oid relid, const char *detail)
{
	if (has_privs_of_role(GetUserId(), ra_owner_of(relid)) ||
		check_enable_rls(relid, GetUserId(), true) != RLS_ENABLED)
		return;
	ereport(ERROR,
			(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
			 errmsg("permission denied for table %s",
					quote_qualified_identifier(get_namespace_name(get_rel_namespace(relid)),
											   get_rel_name(relid))),
			 errdetail("%s", detail),
			 errhint("Let the owner of the table, or a role with BYPASSRLS, do this.")));
}

/*
 * Convert a definition to rows, as superuser because the queries read the extension's tables.
 * Returns true if the caller stands in for one of the authors.
 */
static bool
read_version(const RaRuleSet *present, const Source *source, RaVersion *version)
{
	MemoryContext caller = CurrentMemoryContext;
	MemoryContext spi;
	RaIdentity	identity;
	Caller		user = {GetUserId(), false};

	ra_become(BOOTSTRAP_SUPERUSERID, &identity);
	(void) ra_settings_enter();		/* safe search_path, until ra_unbecome() */
	SPI_connect();
	run_query(present, source,
			  "SELECT (definition ->> 'review_at')::int, (definition ->> 'deny_at')::int,"
			  " definition ->> 'entity'" DEFINITION);
	spi = MemoryContextSwitchTo(caller);
	version->review_at = DatumGetInt32(value_at(0, 1));
	version->deny_at = DatumGetInt32(value_at(0, 2));
	version->entity = ra_split_columns(text_at(0, 3));
	MemoryContextSwitchTo(spi);

	run_query(present, source, references_query);
	spi = MemoryContextSwitchTo(caller);
	read_references(version, &user);
	MemoryContextSwitchTo(spi);

	run_query(present, source, features_query);
	spi = MemoryContextSwitchTo(caller);
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		RaFeatureRow *row = palloc0(sizeof(RaFeatureRow));

		row->feature_id = (int32) i + 1;
		row->name = text_at(i, 1);
		row->entity = names_at(i, 2);
		row->lookup = names_at(i, 3);
		row->function = text_at(i, 4);
		row->value = text_at(i, 5);
		if (strcmp(row->value, "*") == 0)
			row->value = NULL;
		row->filter = text_at(i, 6);
		row->within = *DatumGetIntervalP(value_at(i, 7));
		row->include_current = DatumGetBool(value_at(i, 8));
		row->counts = text_at(i, 9);
		row->owner = owner_at(i, 10, &user);
		row->since = text_at(i, 11);
		row->delay = *DatumGetIntervalP(value_at(i, 12));
		row->source_id = DatumGetInt32(value_at(i, 13));
		row->last = DatumGetInt32(value_at(i, 14));
		row->entity_sql = text_at(i, 15);
		row->lookup_sql = text_at(i, 16);
		row->proposed = version->number < 0;
		version->features = lappend(version->features, row);
	}
	MemoryContextSwitchTo(spi);

	run_query(present, source, models_query);
	spi = MemoryContextSwitchTo(caller);
	read_models(source, version, &user);
	MemoryContextSwitchTo(spi);

	run_query(present, source, rules_query);
	spi = MemoryContextSwitchTo(caller);
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		RaRuleRow  *row = palloc0(sizeof(RaRuleRow));
		char	   *missing = text_at(i, 9);

		row->rule_id = (int32) DatumGetInt64(value_at(i, 1));
		row->name = text_at(i, 2);
		if (missing != NULL)
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("%s cannot be used", source->name),
					 errdetail("rule \"%s\": list \"%s\" does not exist", row->name, missing)));
		row->condition = text_at(i, 3);
		row->is_limit = ra_is_limit(text_at(i, 18));
		row->points = DatumGetInt32(value_at(i, 4));
		row->severity = text_at(i, 5);
		row->reason = "";
		row->status = text_at(i, 6);
		row->owner = owner_at(i, 7, &user);
		row->suspended = DatumGetBool(value_at(i, 8));
		row->rollout = DatumGetInt32(value_at(i, 10));
		row->decision = text_at(i, 11);
		row->priority = DatumGetInt32(value_at(i, 12));
		row->wait = *DatumGetIntervalP(value_at(i, 13));
		if (ra_entity_has_expressions(text_at(i, 14)))
			row->entity_sql = text_at(i, 14);
		else
			row->entity = ra_split_columns(text_at(i, 14));
		row->former_condition = text_at(i, 15);
		if (row->former_condition != NULL)
		{
			row->former_points = DatumGetInt32(value_at(i, 16));
			row->former_owner = owner_at(i, 17, &user);
		}
		version->rules = lappend(version->rules, row);
	}
	MemoryContextSwitchTo(spi);
	SPI_finish();
	ra_unbecome(&identity);
	return user.stands_in;
}

static void
read_references(RaVersion *version, Caller *user)
{
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		RaReferenceDefinition *row = palloc0(sizeof(RaReferenceDefinition));

		row->name = text_at(i, 1);
		row->relid = DatumGetObjectId(value_at(i, 2));
		row->match = text_at(i, 3);
		row->order_by = text_at(i, 4);
		row->valid_from = text_at(i, 5);
		row->owner = owner_at(i, 6, user);
		version->references = lappend(version->references, row);
	}
}

static void
read_models(const Source *source, RaVersion *version, Caller *user)
{
	RaModelRow *row = NULL;

	for (uint64 i = 0; i < SPI_processed; i++)
	{
		if (row == NULL || DatumGetBool(value_at(i, 1)))
		{
			row = palloc0(sizeof(RaModelRow));
			row->name = text_at(i, 3);
			row->version = DatumGetInt32(value_at(i, 4));
			row->digest = text_at(i, 5);
			row->owner = owner_at(i, 6, user);
			version->models = lappend(version->models, row);
		}
		if (!DatumGetBool(value_at(i, 7)))
			ereport(ERROR,
					(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
					 errmsg("%s cannot be used", source->name),
					 errdetail("Version %d of model \"%s\" was dropped.", row->version,
							   row->name)));
		row->inputs = lappend(row->inputs, text_at(i, 2));
	}
}

static void
run_query(const RaRuleSet *present, const Source *source, const char *sql)
{
	Oid			types[2] = {INT4OID, JSONBOID};
	Datum		values[2] = {Int32GetDatum(present->fs.stream_id), source->definition};

	if (SPI_execute_with_args(sql, 2, types, values, NULL, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read %s", source->name);
}

/* Accessors for the SPI result; columns count from 1.  text_at() returns NULL for a null value. */
static char *
text_at(uint64 row, int column)
{
	return SPI_getvalue(SPI_tuptable->vals[row], SPI_tuptable->tupdesc, column);
}

static Datum
value_at(uint64 row, int column)
{
	bool		isnull;

	return SPI_getbinval(SPI_tuptable->vals[row], SPI_tuptable->tupdesc, column, &isnull);
}

static Oid
owner_at(uint64 row, int column, Caller *caller)
{
	bool		isnull;
	Datum		owner = SPI_getbinval(SPI_tuptable->vals[row], SPI_tuptable->tupdesc, column,
									  &isnull);

	caller->stands_in |= isnull;
	return isnull ? caller->role : DatumGetObjectId(owner);
}

static List *
names_at(uint64 row, int column)
{
	Datum	   *elements;
	int			n;
	List	   *names = NIL;

	deconstruct_array(DatumGetArrayTypeP(value_at(row, column)), NAMEOID, NAMEDATALEN, false,
					  TYPALIGN_CHAR, &elements, NULL, &n);
	for (int i = 0; i < n; i++)
		names = lappend(names, pstrdup(NameStr(*DatumGetName(elements[i]))));
	return names;
}
