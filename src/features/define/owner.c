/*
 * owner.c
 *	  Checks that the owner of a watched table may read it.
 *
 * Windows are read with the privileges of the table's owner (table_rows.c).  The owner can lose
 * them: USAGE on the schema, SELECT on the table, or EXECUTE on a function in one of its indexes.
 * That is not the fault of any event, so the stream's events wait until the privileges are back
 * (worker/batch.c).  Meanwhile risk_score(), check_setup() and watch() all report, in the same
 * words, what is missing and which statement grants it.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/relation.h"
#include "access/table.h"
#include "catalog/dependency.h"
#include "catalog/indexing.h"
#include "catalog/pg_class.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/date.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"
#include "utils/regproc.h"
#include "utils/rel.h"
#include "utils/syscache.h"
#include "utils/timestamp.h"
#include "utils/typcache.h"

#include "base/citus.h"
#include "base/compat.h"
#include "features/define/owner.h"

/* lock_timeout for the query that tests the owner's privileges, since another session may hold its lock for long */
#define LOCK_TIMEOUT "50ms"

PG_FUNCTION_INFO_V1(ra_owner_denial);

static char *table_name(Oid relid);
static void add_denial(RaDenial *denial, Oid relid, Oid owner, char *reason, const char *grant);
static void add_schema(RaDenial *denial, Oid relid, Oid owner, Oid schema);
static void add_function(RaDenial *denial, Oid relid, Oid owner, Oid function);
static void check_operators(const RaFeatureSet *fs, const RaColumns *columns, Oid owner,
							RaDenial *denial);
static void check_indexes(Oid relid, Oid owner, RaDenial *denial);
static void read_nothing(void *arg);


bool
ra_owner_lacks(const RaFeatureSet *fs, RaDenial *denial)
{
	Oid			owner = ra_owner_of(fs->relid);
	Oid			schema = get_rel_namespace(fs->relid);

	denial->reason = denial->remedy = NULL;
	if (!OidIsValid(owner) || !OidIsValid(schema))
		return false;			/* the table is gone, which is another matter */
	if (!ra_may_use_schema(schema, owner))
		add_schema(denial, fs->relid, owner, schema);
	if (pg_class_aclcheck(fs->relid, owner, ACL_SELECT) != ACLCHECK_OK)
		add_denial(denial, fs->relid, owner,
				   psprintf("permission denied for table %s", get_rel_name(fs->relid)),
				   psprintf("SELECT ON %s", table_name(fs->relid)));
	check_operators(fs, &fs->key, owner, denial);
	for (int i = 0; i < fs->nentities; i++)
		check_operators(fs, &fs->entities[i].columns, owner, denial);
	if (denial->reason == NULL)
		return false;
	check_indexes(fs->relid, owner, denial);
	return true;
}

bool
ra_owner_denied(const RaFeatureSet *fs, RaDenial *denial)
{
	volatile Oid owner = ra_owner_of(fs->relid);
	MemoryContext cxt = CurrentMemoryContext;
	char	   *volatile message = NULL;

	if (ra_owner_lacks(fs, denial))
		return true;
	if (!OidIsValid(owner))
		return false;
	PG_TRY();
	{
		message = ra_attempt(owner, read_nothing, (void *) fs);
	}
	PG_CATCH();
	{
		/* a lack of resources, such as too many partitions to lock, says nothing about privileges: report no denial */
		if (ERRCODE_TO_CATEGORY(geterrcode()) != ERRCODE_INSUFFICIENT_RESOURCES)
			PG_RE_THROW();
		MemoryContextSwitchTo(cxt);
		FlushErrorState();
	}
	PG_END_TRY();
	if (message == NULL || ra_attempt_errcode() != ERRCODE_INSUFFICIENT_PRIVILEGE)
		return false;
	check_indexes(fs->relid, owner, denial);
	denial->reason = message;
	return true;
}

void
ra_owner_check(const RaFeatureSet *fs)
{
	RaDenial	denial;

	if (ra_owner_lacks(fs, &denial))
		ereport(ERROR,
				(errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
				 errmsg("the owner of table %s may not read it", table_name(fs->relid)),
				 errdetail("Features are computed with his rights: %s.", denial.reason),
				 errhint("%s", denial.remedy)));
}

void
ra_owner_become(Oid owner, RaIdentity *save)
{
	ra_owner_become_to_evaluate(owner, &(RaNature) {.may_fail = true, .by_settings = true}, save);
}

void
ra_owner_become_to_evaluate(Oid owner, const RaNature *nature, RaIdentity *save)
{
	Oid			userid;
	int			sec_context;

	ra_become_to_evaluate(owner, nature, save);
	GetUserIdAndSecContext(&userid, &sec_context);
	SetUserIdAndSecContext(userid, sec_context | SECURITY_NOFORCE_RLS);
}

/*
 * risk_alert_internal._owner_denial(relation regclass, event_time name, columns name[], OUT reason
 * text, OUT remedy text): what keeps the table's owner from reading it by these columns; NULL if
 * nothing does
 */
Datum
ra_owner_denial(PG_FUNCTION_ARGS)
{
	Relation	rel = try_relation_open(PG_GETARG_OID(0), AccessShareLock);
	RaFeatureSet fs = {0};
	RaDenial	denial = {0};
	TupleDesc	desc;
	Datum	   *names;
	int			n;
	Datum		values[2] = {0};
	bool		nulls[2] = {true, true};

	if (get_call_result_type(fcinfo, NULL, &desc) != TYPEFUNC_COMPOSITE || desc->natts != 2)
		elog(ERROR, "risk_alert_internal._owner_denial must return a row of 2 columns");
	deconstruct_array(PG_GETARG_ARRAYTYPE_P(2), NAMEOID, NAMEDATALEN, false, TYPALIGN_CHAR,
					  &names, NULL, &n);
	if (rel != NULL)
	{
		fs.relid = RelationGetRelid(rel);
		fs.time_attno = get_attnum(fs.relid, NameStr(*PG_GETARG_NAME(1)));
		fs.key.types = palloc(Max(n, 1) * sizeof(Oid));
		for (int i = 0; i < n; i++)
		{
			AttrNumber	attno = get_attnum(fs.relid, NameStr(*DatumGetName(names[i])));

			if (attno > 0)
				fs.key.types[fs.key.n++] = getBaseType(get_atttype(fs.relid, attno));
		}
		if (fs.time_attno > 0)
		{
			fs.time_type = getBaseType(get_atttype(fs.relid, fs.time_attno));
			if (ra_owner_denied(&fs, &denial))
			{
				values[0] = CStringGetTextDatum(denial.reason);
				nulls[0] = false;
				nulls[1] = denial.remedy == NULL;
				if (denial.remedy != NULL)
					values[1] = CStringGetTextDatum(denial.remedy);
			}
		}
		relation_close(rel, AccessShareLock);
	}
	PG_RETURN_DATUM(HeapTupleGetDatum(heap_form_tuple(BlessTupleDesc(desc), values, nulls)));
}

Oid
ra_owner_of(Oid relid)
{
	HeapTuple	tuple = SearchSysCache1(RELOID, ObjectIdGetDatum(relid));
	Oid			owner;

	if (!HeapTupleIsValid(tuple))
		return InvalidOid;
	owner = ((Form_pg_class) GETSTRUCT(tuple))->relowner;
	ReleaseSysCache(tuple);
	return owner;
}

static char *
table_name(Oid relid)
{
	return quote_qualified_identifier(get_namespace_name(get_rel_namespace(relid)),
									  get_rel_name(relid));
}

/* Add a missing privilege.  The denial keeps the first reason, and all remedies. */
static void
add_denial(RaDenial *denial, Oid relid, Oid owner, char *reason, const char *grant)
{
	const char *name = GetUserNameFromId(owner, true);
	char	   *remedy;

	if (denial->reason == NULL)
		denial->reason = reason;
	if (name == NULL)
	{
		denial->reason = psprintf("the role with OID %u no longer exists", owner);
		denial->remedy = psprintf("ALTER TABLE %s OWNER TO CURRENT_USER", table_name(relid));
		return;
	}
	remedy = psprintf("GRANT %s TO %s", grant, quote_identifier(name));
	if (denial->remedy == NULL)
		denial->remedy = remedy;
	else if (strstr(denial->remedy, remedy) == NULL)
		denial->remedy = psprintf("%s; %s", denial->remedy, remedy);
}

static void
add_schema(RaDenial *denial, Oid relid, Oid owner, Oid schema)
{
	char	   *name = get_namespace_name(schema);

	add_denial(denial, relid, owner, psprintf("permission denied for schema %s", name),
			   psprintf("USAGE ON SCHEMA %s", quote_identifier(name)));
}

static void
add_function(RaDenial *denial, Oid relid, Oid owner, Oid function)
{
	add_denial(denial, relid, owner,
			   psprintf("permission denied for function %s", get_func_name(function)),
			   psprintf("EXECUTE ON FUNCTION %s", format_procedure_qualified(function)));
}

/* Check the operators that compare these columns.  An extension's may be in any schema. */
static void
check_operators(const RaFeatureSet *fs, const RaColumns *columns, Oid owner, RaDenial *denial)
{
	for (int i = 0; i < columns->n; i++)
	{
		Oid			operator;
		Oid			function;
		Oid			schema;

		if (columns->types[i] < FirstNormalObjectId)
			continue;
		operator = lookup_type_cache(columns->types[i], TYPECACHE_EQ_OPR)->eq_opr;
		function = OidIsValid(operator) ? get_opcode(operator) : InvalidOid;
		if (function < FirstNormalObjectId)
			continue;
		schema = get_func_namespace(function);
		if (OidIsValid(schema) && !ra_may_use_schema(schema, owner))
			add_schema(denial, fs->relid, owner, schema);
		if (!ra_may_execute(function, owner))
			add_function(denial, fs->relid, owner, function);
	}
}

/*
 * Check the functions in the table's indexes, which are recorded as dependencies.  Planning calls
 * only those whose arguments are all constants, but we list all, so that one remedy is enough.
 */
static void
check_indexes(Oid relid, Oid owner, RaDenial *denial)
{
	Relation	rel = relation_open(relid, AccessShareLock);
	Relation	depend = table_open(DependRelationId, AccessShareLock);
	List	   *indexes = RelationGetIndexList(rel);
	ListCell   *lc;

	foreach(lc, indexes)
	{
		ScanKeyData keys[2];
		SysScanDesc scan;
		HeapTuple	tuple;

		ScanKeyInit(&keys[0], Anum_pg_depend_classid, BTEqualStrategyNumber, F_OIDEQ,
					ObjectIdGetDatum(RelationRelationId));
		ScanKeyInit(&keys[1], Anum_pg_depend_objid, BTEqualStrategyNumber, F_OIDEQ,
					ObjectIdGetDatum(lfirst_oid(lc)));
		scan = systable_beginscan(depend, DependDependerIndexId, true, NULL, 2, keys);
		while ((tuple = systable_getnext(scan)) != NULL)
		{
			Form_pg_depend d = (Form_pg_depend) GETSTRUCT(tuple);

			if (d->refclassid == ProcedureRelationId && !ra_may_execute(d->refobjid, owner))
				add_function(denial, relid, owner, d->refobjid);
		}
		systable_endscan(scan);
	}
	table_close(depend, AccessShareLock);
	relation_close(rel, AccessShareLock);
}

/*
 * Callback for ra_attempt(): plan and start a query like those of table_rows.c, which makes all
 * privilege checks.  The condition on the time prunes all partitions but the current one.
 */
static void
read_nothing(void *arg)
{
	const RaFeatureSet *fs = arg;
	TimestampTz now = GetCurrentTimestamp();
	Oid			type = fs->time_type;
	Datum		time = TimestampTzGetDatum(now);
	RaIdentity	save;
	char	   *sql = psprintf("SELECT t.xmin FROM %s%s AS t"
							   " WHERE t.%s OPERATOR(pg_catalog.=) $1 LIMIT 0",
							   get_rel_relkind(fs->relid) == RELKIND_RELATION ? "ONLY " : "",
							   table_name(fs->relid),
							   quote_identifier(get_attname(fs->relid, fs->time_attno, false)));

	/* through Citus, the query could not select xmin */
	if (ra_citus_table(fs->relid) != NULL)
		return;
	if (type == DATEOID)
		time = DateADTGetDatum((DateADT) (now / USECS_PER_DAY));
	ra_owner_become(GetUserId(), &save);
	(void) set_config_option("lock_timeout", LOCK_TIMEOUT, PGC_USERSET, PGC_S_SESSION,
							 GUC_ACTION_SAVE, true, 0, false);
	SPI_connect();
	(void) SPI_execute_with_args(sql, 1, &type, &time, NULL, true, 0);

	/* report success by an error, because the rollback releases the locks that the query took on partitions */
	ereport(ERROR, (errcode(ERRCODE_NO_DATA), errmsg_internal("it can be read")));
}
