/*
 * replication.c
 *	  Keeps the extension's tables out of publications FOR ALL TABLES.
 *
 * Such a publication contains every table, unless its owner lists exceptions (version 19).  But a
 * subscriber need not have the extension; and if it has, its queue, rules, lists and alerts are its
 * own.  So a logical walsender filters our tables out, in two ways:
 *
 * 1. A planner hook hides them in pg_class from queries that list a publication's tables.  So the
 *	  subscriber neither expects nor copies them.  The same query lists the sequences of a
 *	  publication FOR ALL SEQUENCES, so ours are hidden too.
 * 2. The output plugin does not send their changes.  It is a library of ours that wraps the
 *	  server's pgoutput, see output/pgoutput.c.  The server looks for plugins in
 *	  dynamic_library_path, where we put the directory of ours before the server's.
 *
 * A walsender decides once, when its session starts, since a plugin that is in use cannot be
 * exchanged.  It filters if risk_alert.filter_publications is on and its database has the
 * extension; otherwise nothing in it is changed.  The extension can come and go meanwhile:
 *
 * - After DROP EXTENSION a slot may still have changes of our tables to decode.  So the extension
 *	 counts as present for as long as any slot can see it.
 * - CREATE EXTENSION finds walsenders that do not filter.  It ends those that could send our
 *	 tables, and their clients reconnect.
 *
 * A table that one of the subscriber's publications names, by itself or by its schema, is published
 * as usual.  If the server would find another plugin than ours, nothing is filtered: a subscriber
 * can't apply changes of tables that it was not told of.
 */
#include "postgres.h"

#include <sys/stat.h>

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/objectaccess.h"
#include "catalog/pg_extension.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/planner.h"
#include "parser/parse_node.h"
#include "parser/parse_oper.h"
#include "pgstat.h"
#include "replication/walsender.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"

#include "base/guc.h"
#include "base/installation.h"
#include "runtime/replication.h"
#include "runtime/shmem.h"

/* The name of the server's output plugin and of ours, which is in a directory beside our library */
#define PLUGIN_FILE "pgoutput" DLSUFFIX

/* What a query asks about publications, and where it reads pg_class */
typedef struct Survey
{
	bool		lists_tables;	/* true if the query asks which tables publications have */
	List	   *names;			/* all strings in the query, among them the names of publications */
	List	   *classes;		/* the range table entries for pg_class */
	List	   *varnos;			/* the number of each of "classes" in its range table */
} Survey;

static object_access_hook_type prev_object_access = NULL;
static planner_hook_type prev_planner = NULL;

static bool find_extension_row(Oid extension);
static void object_access(ObjectAccessType access, Oid class_id, Oid object_id, int sub_id,
						  void *arg);
static void end_walsenders(void);
static bool find_plugin_first(void);
static bool find_plugin(const char *directory, struct stat *file);
static PlannedStmt *plan(RA_PLANNER_PARAMS);
static bool survey(Node *node, Survey *found);
static Const *kept_tables(List *names);
static Node *none_of(Index varno, Const *relids);


void
ra_replication_init(void)
{
	prev_object_access = object_access_hook;
	object_access_hook = object_access;
}

/*
 * The first transaction of a session is the one in which it starts.  When that commits, the
 * settings of the database and the user are known.
 */
void
ra_replication_xact(XactEvent event)
{
	static bool prepared = false;

	if (!am_db_walsender || ra_shared == NULL || prepared || event != XACT_EVENT_PRE_COMMIT)
		return;
	prepared = true;
	if (!ra_filter_publications || !find_extension_row(InvalidOid) || !find_plugin_first())
		return;
	prev_planner = planner_hook;
	planner_hook = plan;
}

/*
 * Does pg_extension have a row for risk_alert with this OID, or with any OID if InvalidOid is passed?  Every row that
 * VACUUM could not yet remove counts.  That includes the row of a CREATE EXTENSION in progress, and that of a dropped
 * extension until the catalog_xmin of all slots has passed the DROP.
 */
static bool
find_extension_row(Oid extension)
{
	Relation	rel = table_open(ExtensionRelationId, AccessShareLock);
	SnapshotData snapshot = {0};
	SysScanDesc scan;
	HeapTuple	tuple;
	bool		found = false;

	/* taking a snapshot computes the horizons */
	PushActiveSnapshot(GetTransactionSnapshot());
	InitNonVacuumableSnapshot(snapshot, GlobalVisTestFor(rel));
	scan = systable_beginscan(rel, InvalidOid, false, &snapshot, 0, NULL);
	while (!found && HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		Form_pg_extension row = (Form_pg_extension) GETSTRUCT(tuple);

		found = strcmp(NameStr(row->extname), RA_EXTENSION) == 0 &&
			(!OidIsValid(extension) || row->oid == extension);
	}
	systable_endscan(scan);
	PopActiveSnapshot();
	table_close(rel, AccessShareLock);
	return found;
}

/* CREATE EXTENSION gets here after it has inserted its row, and before it runs the script */
static void
object_access(ObjectAccessType access, Oid class_id, Oid object_id, int sub_id, void *arg)
{
	if (prev_object_access)
		prev_object_access(access, class_id, object_id, sub_id, arg);

	if (access == OAT_POST_CREATE && class_id == ExtensionRelationId && ra_filter_publications &&
		find_extension_row(object_id))
		end_walsenders();
}

/*
 * Terminate the walsenders that could send our tables to a subscriber: those of this database, if
 * it has a publication FOR ALL TABLES, unless they use another plugin.
 *
 * None is missed.  A walsender appears in pg_stat_activity before it looks for our row in
 * pg_extension, and we have inserted that row before we look for walsenders.
 */
static void
end_walsenders(void)
{
	const char *query =
		"SELECT pg_terminate_backend(a.pid) FROM pg_stat_activity a"
		" WHERE a.backend_type = 'walsender' AND a.datname = current_database()"
		" AND a.pid <> pg_backend_pid()"
		" AND EXISTS (SELECT FROM pg_publication WHERE puballtables)"
		" AND NOT EXISTS (SELECT FROM pg_replication_slots"
		"  WHERE active_pid = a.pid AND plugin <> 'pgoutput')";
	int			level = NewGUCNestLevel();

	(void) set_config_option("search_path", "pg_catalog, pg_temp", PGC_USERSET, PGC_S_SESSION,
							 GUC_ACTION_SAVE, true, 0, false);
	pgstat_clear_snapshot();
	SPI_connect();
	if (SPI_execute(query, true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not look for walsenders");
	if (SPI_processed > 0)
		ereport(NOTICE,
				(errmsg("logical replication connections to this database were closed"),
				 errdetail("When their clients reconnect, publications FOR ALL TABLES leave out "
						   "the tables of risk_alert.")));
	SPI_finish();
	AtEOXact_GUC(true, level);
}

/*
 * Put the directory of our output plugin before the server's directory in dynamic_library_path.  Returns false if the
 * server would still find another plugin, because ours is missing or a third one comes first.
 */
static bool
find_plugin_first(void)
{
	const char *directory = Dynamic_library_path;
	const char *our_directory = psprintf("%s/risk_alert", ra_library_directory());
	struct stat ours;
	struct stat servers;
	struct stat found;
	char	   *path;

	if (!find_plugin(our_directory, &ours) || !find_plugin("$libdir", &servers))
		return false;

	/* find the first directory of the path that has a pgoutput library */
	for (;;)
	{
		size_t		len = strcspn(directory, ":");

		if (find_plugin(pnstrdup(directory, len), &found))
			break;
		if (directory[len] == '\0')
			return false;
		directory += len + 1;
	}
	if (found.st_dev == ours.st_dev && found.st_ino == ours.st_ino)
		return true;
	if (found.st_dev != servers.st_dev || found.st_ino != servers.st_ino)
		return false;
	path = psprintf("%.*s%s:%s", (int) (directory - Dynamic_library_path), Dynamic_library_path,
					our_directory, directory);
	return set_config_option("dynamic_library_path", path, PGC_SUSET, PGC_S_SESSION,
							 GUC_ACTION_SET, true, LOG, false) > 0;
}

/* Does this directory of dynamic_library_path have a file PLUGIN_FILE?  If so, fill in *file. */
static bool
find_plugin(const char *directory, struct stat *file)
{
	const char *rest = directory;

	if (strncmp(directory, "$libdir", strlen("$libdir")) == 0)
		rest += strlen("$libdir");
	return stat(psprintf("%s%s/%s", rest != directory ? pkglib_path : "", rest, PLUGIN_FILE),
				file) == 0;
}

static PlannedStmt *
plan(RA_PLANNER_PARAMS)
{
	Survey		found = {false, NIL, NIL, NIL};
	Const	   *kept = NULL;

	survey((Node *) query, &found);
	if (found.lists_tables)
		kept = kept_tables(found.names);
	if (kept != NULL)
	{
		ListCell   *class;
		ListCell   *varno;

		/* hide our tables by adding a security qual to each use of pg_class, as row-level security would */
		forboth(class, found.classes, varno, found.varnos)
		{
			RangeTblEntry *rte = lfirst_node(RangeTblEntry, class);

			rte->securityQuals = lappend(rte->securityQuals, none_of(lfirst_int(varno), kept));
		}
	}
	return prev_planner ? prev_planner(RA_PLANNER_ARGS) : standard_planner(RA_PLANNER_ARGS);
}

static bool
survey(Node *node, Survey *found)
{
	if (node == NULL)
		return false;
	if (IsA(node, Query))
	{
		Query	   *query = (Query *) node;
		int			varno = 0;
		ListCell   *lc;

		foreach(lc, query->rtable)
		{
			RangeTblEntry *rte = lfirst_node(RangeTblEntry, lc);

			varno++;
			if (rte->rtekind == RTE_RELATION && rte->relid == RelationRelationId)
			{
				found->classes = lappend(found->classes, rte);
				found->varnos = lappend_int(found->varnos, varno);
			}
		}
		return query_tree_walker(query, survey, found, 0);
	}
	if (IsA(node, FuncExpr) && ((FuncExpr *) node)->funcid == F_PG_GET_PUBLICATION_TABLES__TEXT)
		found->lists_tables = true;
	if (IsA(node, Const) && !((Const *) node)->constisnull)
	{
		Const	   *value = (Const *) node;

		if (value->consttype == NAMEOID)
			found->names = lappend(found->names, NameStr(*DatumGetName(value->constvalue)));
		else if (value->consttype == TEXTOID)
			found->names = lappend(found->names, TextDatumGetCString(value->constvalue));
	}
	return expression_tree_walker(node, survey, found);
}

/* Return our tables and sequences that are hidden from a subscriber to these publications, as oid[], or NULL */
static Const *
kept_tables(List *names)
{
	Oid			schema = get_namespace_oid("risk_alert", true);
	Oid			internal = get_namespace_oid("risk_alert_internal", true);
	Relation	rel = table_open(RelationRelationId, AccessShareLock);
	SysScanDesc scan = systable_beginscan(rel, InvalidOid, false, NULL, 0, NULL);
	ArrayBuildState *kept = NULL;
	HeapTuple	tuple;

	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		Form_pg_class row = (Form_pg_class) GETSTRUCT(tuple);

		if ((row->relnamespace == schema || row->relnamespace == internal) &&
			ra_kept_from_subscriber(row->oid, row->relnamespace, names))
			kept = accumArrayResult(kept, ObjectIdGetDatum(row->oid), false, OIDOID,
									CurrentMemoryContext);
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	if (kept == NULL)
		return NULL;
	return makeConst(OIDARRAYOID, -1, InvalidOid, -1, makeArrayResult(kept, CurrentMemoryContext),
					 false, false);
}

/* oid <> ALL (relids), for an entry of pg_class in the range table */
static Node *
none_of(Index varno, Const *relids)
{
	Var		   *oid = makeVar(varno, Anum_pg_class_oid, OIDOID, -1, InvalidOid, 0);

	return (Node *) make_scalar_array_op(make_parsestate(NULL),
										 list_make2(makeString("pg_catalog"), makeString("<>")),
										 false, (Node *) oid, (Node *) copyObject(relids), -1);
}
