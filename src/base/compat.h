/*
 * compat.h
 *	  Differences between the server versions we support (15 to 19).
 *
 * Each is one inline function or macro that has the newest version's meaning,
 * so that the code elsewhere knows one version only.  (rules/trust/trust.c lists node types, of
 * which each version has others, and has conditions of its own.)
 *
 * Not everything that is new is of use here: MERGE ... RETURNING (17) would need a second way for
 * 15, and transaction_timeout (17) is switched off in our processes, whose batches must end.
 */
#ifndef RA_COMPAT_H
#define RA_COMPAT_H

#include "postgres.h"

#include "access/genam.h"
#include "access/tupdesc.h"
#include "catalog/pg_attribute.h"
#include "catalog/pg_class.h"
#include "catalog/pg_database.h"
#include "catalog/pg_foreign_server.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_proc.h"
#if PG_VERSION_NUM >= 190000
#include "catalog/pg_subscription.h"
#include "nodes/miscnodes.h"
#include "rewrite/rewriteManip.h"
#include "utils/guc.h"
#endif
#include "nodes/primnodes.h"
#include "optimizer/optimizer.h"
#if PG_VERSION_NUM >= 180000
#include "rewrite/rewriteHandler.h"
#endif
#include "replication/walreceiver.h"
#include "storage/latch.h"
#include "storage/lock.h"
#include "storage/lwlock.h"
#include "utils/acl.h"
#include "utils/date.h"
#include "utils/jsonb.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/wait_event.h"
#if PG_VERSION_NUM >= 160000
#include "varatt.h"
#endif

#if PG_VERSION_NUM < 150000 || PG_VERSION_NUM >= 200000
#error "risk_alert supports PostgreSQL 15 to 19"
#endif

/*
 * The number of a wait event of our own, shown by pg_stat_activity.  Before
 * version 17 all extensions share the one event "Extension".  *cached is the
 * caller's, zero at first.
 */
static inline uint32
ra_wait_event(uint32 *cached, const char *name)
{
	if (*cached == 0)
	{
#if PG_VERSION_NUM >= 170000
		*cached = WaitEventExtensionNew(name);
#else
		(void) name;
		*cached = PG_WAIT_EXTENSION;
#endif
	}
	return *cached;
}

/* Does the role own the database (or is it a superuser)? */
static inline bool
ra_owns_database(Oid dboid, Oid roleid)
{
#if PG_VERSION_NUM >= 160000
	return object_ownercheck(DatabaseRelationId, dboid, roleid);
#else
	return pg_database_ownercheck(dboid, roleid);
#endif
}

/* Connect to a database for logical replication; NULL and *failure if that fails */
static inline WalReceiverConn *
ra_walrcv_connect(const char *conninfo, const char *application, char **failure)
{
#if PG_VERSION_NUM >= 170000
	return walrcv_connect(conninfo, true, true, false, application, failure);
#elif PG_VERSION_NUM >= 160000
	return walrcv_connect(conninfo, true, false, application, failure);
#else
	return walrcv_connect(conninfo, true, application, failure);
#endif
}

/* Does the role own the table (or is it a superuser)? */
static inline bool
ra_owns_relation(Oid relid, Oid roleid)
{
#if PG_VERSION_NUM >= 160000
	return object_ownercheck(RelationRelationId, relid, roleid);
#else
	return pg_class_ownercheck(relid, roleid);
#endif
}

/* May the role name objects of the schema? */
static inline bool
ra_may_use_schema(Oid schema, Oid roleid)
{
#if PG_VERSION_NUM >= 160000
	return object_aclcheck(NamespaceRelationId, schema, roleid, ACL_USAGE) == ACLCHECK_OK;
#else
	return pg_namespace_aclcheck(schema, roleid, ACL_USAGE) == ACLCHECK_OK;
#endif
}

/* May the role call the function? */
static inline bool
ra_may_execute(Oid funcid, Oid roleid)
{
#if PG_VERSION_NUM >= 160000
	return object_aclcheck(ProcedureRelationId, funcid, roleid, ACL_EXECUTE) == ACLCHECK_OK;
#else
	return pg_proc_aclcheck(funcid, roleid, ACL_EXECUTE) == ACLCHECK_OK;
#endif
}

/* May the role use the foreign server? */
static inline bool
ra_may_use_server(Oid serverid, Oid roleid)
{
#if PG_VERSION_NUM >= 160000
	return object_aclcheck(ForeignServerRelationId, serverid, roleid, ACL_USAGE) == ACLCHECK_OK;
#else
	return pg_foreign_server_aclcheck(serverid, roleid, ACL_USAGE) == ACLCHECK_OK;
#endif
}

/* For so many events; ends with FreeWaitEventSet().  lasting: outlives the transaction. */
static inline WaitEventSet *
ra_create_wait_event_set(int nevents, bool lasting)
{
#if PG_VERSION_NUM >= 170000
	return CreateWaitEventSet(lasting ? NULL : CurrentResourceOwner, nevents);
#else
	return CreateWaitEventSet(lasting ? TopMemoryContext : CurrentMemoryContext, nevents);
#endif
}

/* Is the column computed when it is read, and so not in a trigger's rows? */
static inline bool
ra_attribute_is_virtual(Form_pg_attribute att)
{
#if PG_VERSION_NUM >= 180000
	return att->attgenerated == ATTRIBUTE_GENERATED_VIRTUAL;
#else
	(void) att;
	return false;
#endif
}

/* Has the table such columns? */
static inline bool
ra_has_virtual_columns(const TupleConstr *constr)
{
#if PG_VERSION_NUM >= 180000
	return constr->has_generated_virtual;
#else
	(void) constr;
	return false;
#endif
}

/* What a virtual generated column is computed from: columns are Vars of varno 1 */
static inline Node *
ra_generation_expression(Relation rel, AttrNumber attno)
{
#if PG_VERSION_NUM >= 180000
	return build_generation_expression(rel, attno);
#else
	elog(ERROR, "column %d of table \"%s\" is not virtual", attno, RelationGetRelationName(rel));
	return NULL;
#endif
}

/*
 * Does every row have a value in the column?  (Version 18 has constraints that
 * are not validated.)
 */
static inline bool
ra_attribute_is_not_null(TupleDesc desc, AttrNumber attno)
{
#if PG_VERSION_NUM >= 180000
	return TupleDescCompactAttr(desc, attno - 1)->attnullability == ATTNULLABLE_VALID;
#else
	return TupleDescAttr(desc, attno - 1)->attnotnull;
#endif
}

/* The index of the table's primary key, unless that is deferrable */
static inline Oid
ra_primary_key_index(Relation rel)
{
#if PG_VERSION_NUM >= 180000
	return RelationGetPrimaryKeyIndex(rel, false);
#else
	return RelationGetPrimaryKeyIndex(rel);
#endif
}

/* Does (a, b) < (c, d), or <=, stand there? */
static inline bool
ra_row_compare_ascends(const RowCompareExpr *rows)
{
#if PG_VERSION_NUM >= 180000
	return rows->cmptype == COMPARE_LT || rows->cmptype == COMPARE_LE;
#else
	return rows->rctype == ROWCOMPARE_LT || rows->rctype == ROWCOMPARE_LE;
#endif
}

/* Version 17 can change the expression of a generated column */
#if PG_VERSION_NUM >= 170000
#define RA_IS_SET_EXPRESSION(subtype) ((subtype) == AT_SetExpression)
#else
#define RA_IS_SET_EXPRESSION(subtype) false
#endif

/* A scan of the index's table */
static inline IndexScanDesc
ra_index_beginscan(Relation rel, Relation index, Snapshot snapshot, int nkeys, int norderbys)
{
#if PG_VERSION_NUM >= 190000
	return index_beginscan(rel, index, snapshot, NULL, nkeys, norderbys, 0);
#elif PG_VERSION_NUM >= 180000
	return index_beginscan(rel, index, snapshot, NULL, nkeys, norderbys);
#else
	return index_beginscan(rel, index, snapshot, nkeys, norderbys);
#endif
}

/*
 * Is MERGE executing an UPDATE action, and not an INSERT?  Before version 17 the node does not
 * record its action, but only actions of matched rows have a target row for their expressions.
 * (A macro, so that not every file includes the executor's headers.)
 */
#if PG_VERSION_NUM >= 170000
#define ra_merge_is_updating(node) ((node)->mt_merge_action->mas_action->commandType == CMD_UPDATE)
#else
#define ra_merge_is_updating(node) ((node)->ps.ps_ExprContext->ecxt_scantuple != NULL)
#endif

/* After the last of the rows that were inserted with the same IndexInfo */
static inline void
ra_index_insert_cleanup(Relation index, struct IndexInfo *info)
{
#if PG_VERSION_NUM >= 170000
	index_insert_cleanup(index, info);
#else
	(void) index;
	(void) info;
#endif
}

#if PG_VERSION_NUM < 180000
#define pg_noreturn pg_attribute_noreturn()
#else
#define get_op_btree_interpretation(operator) get_op_index_interpretation(operator)
#endif

#if PG_VERSION_NUM < 160000
#define pgstat_get_local_beentry_by_index(i) pgstat_fetch_stat_local_beentry(i)
#define RA_COUNTED_TABLE(status) ((status)->t_id)
#else
#define RA_COUNTED_TABLE(status) ((status)->id)
#endif

/* Does this process have the lock in this very mode? */
static inline bool
ra_lock_held_by_me(const LOCKTAG *tag, LOCKMODE mode)
{
#if PG_VERSION_NUM >= 170000
	return LockHeldByMe(tag, mode, false);
#else
	return LockHeldByMe(tag, mode);
#endif
}

/*
 * The values of lc_monetary, lc_numeric and lc_time.  From utils/pg_locale.h, which
 * includes headers of ICU that the server's development package doesn't bring along.
 */
extern PGDLLIMPORT char *locale_monetary;
extern PGDLLIMPORT char *locale_numeric;
extern PGDLLIMPORT char *locale_time;

/* Names of settings that changed, or came later (NULL: not there) */
#if PG_VERSION_NUM >= 160000
#define RA_GUC_DEBUG_PARALLEL "debug_parallel_query"
#else
#define RA_GUC_DEBUG_PARALLEL "force_parallel_mode"
#endif
#if PG_VERSION_NUM >= 170000
#define RA_GUC_TRANSACTION_TIMEOUT "transaction_timeout"
#else
#define RA_GUC_TRANSACTION_TIMEOUT NULL
#endif

/* The oldest transaction whose status pg_xact still has; read it under XactTruncationLock */
#if PG_VERSION_NUM >= 170000
#define ra_oldest_clog_xid() (TransamVariables->oldestClogXid)
#else
#define ra_oldest_clog_xid() (ShmemVariableCache->oldestClogXid)
#endif

/* Call this after filling in a tuple descriptor, which caches facts about its attributes */
static inline void
ra_finish_desc(TupleDesc desc)
{
#if PG_VERSION_NUM >= 180000
	for (int i = 0; i < desc->natts; i++)
		populate_compact_attribute(desc, i);
#endif
#if PG_VERSION_NUM >= 190000
	TupleDescFinalize(desc);
#endif
}

/* Add a token to a jsonb value.  The token that completes the value returns it. */
static inline JsonbValue *
ra_jsonb_push(JsonbParseState **json, JsonbIteratorToken token, JsonbValue *value)
{
#if PG_VERSION_NUM >= 190000
	JsonbInState state = {.parseState = *json};

	pushJsonbValue(&state, token, value);
	*json = state.parseState;
	return state.result;
#else
	return pushJsonbValue(json, token, value);
#endif
}

/* Allocate a tranche of LWLocks.  Call it in the postmaster, whose children inherit the name. */
static inline int
ra_new_tranche(const char *name)
{
#if PG_VERSION_NUM >= 190000
	return LWLockNewTrancheId(name);
#else
	int			tranche = LWLockNewTrancheId();

	LWLockRegisterTranche(tranche, name);
	return tranche;
#endif
}

/* Convert a date; one beyond the range of timestamps becomes infinite */
static inline Timestamp
ra_date_to_timestamp(DateADT date)
{
#if PG_VERSION_NUM >= 190000
	ErrorSaveContext overflow = {T_ErrorSaveContext};

	return date2timestamp_safe(date, (Node *) &overflow);
#else
	int			overflow;

	return date2timestamp_opt_overflow(date, &overflow);
#endif
}

/*
 * expression_planner_with_deps() for a copy of an expression.  Version 19 looks up whether a Var
 * can be NULL, and crashes as there is no range table.  It leaves the Vars of outer queries alone,
 * so ours are marked as such during planning.
 */
static inline Expr *
ra_plan_expression(const Expr *expr, List **relids, List **inval_items)
{
	Expr	   *copy = copyObjectImpl(expr);

#if PG_VERSION_NUM >= 190000
	IncrementVarSublevelsUp((Node *) copy, 1, 0);
	copy = expression_planner_with_deps(copy, relids, inval_items);
	IncrementVarSublevelsUp((Node *) copy, -1, 1);
	return copy;
#else
	return expression_planner_with_deps(copy, relids, inval_items);
#endif
}

/* The connection string of a subscription that names a foreign server instead (version 19) */
static inline char *
ra_subscription_server_conninfo(Oid subid)
{
#if PG_VERSION_NUM >= 190000
	return SubscriptionConninfo(GetSubscription(subid, false));
#else
	ereport(ERROR,
			(errcode(ERRCODE_UNDEFINED_OBJECT),
			 errmsg("subscription %u has no connection string", subid)));
	return NULL;
#endif
}

/* A subscription's wal_receiver_timeout in milliseconds; from version 19 on it can have its own */
static inline int
ra_subscription_timeout(Oid subid)
{
#if PG_VERSION_NUM >= 190000
	Subscription *sub = GetSubscription(subid, true);
	int			ms;

	if (sub != NULL && parse_int(sub->walrcvtimeout, &ms, GUC_UNIT_MS, NULL) && ms >= 0)
		return ms;
#endif
	return wal_receiver_timeout;
}

/* Is this ModifyTable an ON CONFLICT DO SELECT (version 19) that takes no exclusive row lock? */
#if PG_VERSION_NUM >= 190000
#define ra_conflict_only_reads(plan) \
	((plan)->onConflictAction == ONCONFLICT_SELECT && (plan)->onConflictLockStrength <= LCS_FORSHARE)
#else
#define ra_conflict_only_reads(plan) false
#endif

/* Is the statement CLUSTER or REPACK?  If so, set *table, to NULL if it names none. */
static inline bool
ra_is_cluster_or_repack(Node *statement, RangeVar **table)
{
#if PG_VERSION_NUM >= 190000
	const RepackStmt *repack = (RepackStmt *) statement;

	if (!IsA(statement, RepackStmt))
		return false;
	*table = repack->relation != NULL ? repack->relation->relation : NULL;
#else
	if (!IsA(statement, ClusterStmt))
		return false;
	*table = ((ClusterStmt *) statement)->relation;
#endif
	return true;
}

/* If the statement is REPACK of one table (version 19), set *table and return its options */
static inline List *
ra_repack_options(Node *statement, RangeVar **table)
{
#if PG_VERSION_NUM >= 190000
	if (IsA(statement, RepackStmt) && ((RepackStmt *) statement)->relation != NULL)
	{
		*table = ((RepackStmt *) statement)->relation->relation;
		return ((RepackStmt *) statement)->params;
	}
#endif
	return NIL;
}

#if PG_VERSION_NUM < 170000
#define RangeVarCallbackMaintainsTable RangeVarCallbackOwnsTable
#endif

/* Functions and hooks whose arguments or names have changed in version 19 */
#if PG_VERSION_NUM >= 190000
#define ra_table_beginscan(...) table_beginscan(__VA_ARGS__, SO_NONE)
#define ra_shmem_hash(name, n, info, flags) ShmemInitHash(name, n, info, flags)
#define RA_PLANNER_PARAMS \
	Query *query, const char *text, int options, ParamListInfo params, ExplainState *explain
#define RA_PLANNER_ARGS query, text, options, params, explain
#define RA_REL_HOOK_PARAMS PlannerInfo *root, RelOptInfo *rel, RangeTblEntry *rte
#define RA_REL_HOOK_ARGS root, rel, rte
#define ra_table_beginscan_tidrange(...) table_beginscan_tidrange(__VA_ARGS__, SO_NONE)
#define RA_SIGNAL_ARGS postgres_signal_arg, pg_siginfo
#define ra_boot_value(setting, type) ((setting)->_##type.boot_val)
#define ra_scanner_no_warnings(extra) ((void) 0)
#define ra_scanner_standard_strings(extra) ((void) 0)
#define standard_conforming_strings true
#else
#define ra_table_beginscan(...) table_beginscan(__VA_ARGS__)
#define ra_shmem_hash(name, n, info, flags) ShmemInitHash(name, n, n, info, flags)
#define RA_PLANNER_PARAMS Query *query, const char *text, int options, ParamListInfo params
#define RA_PLANNER_ARGS query, text, options, params
#define RA_REL_HOOK_PARAMS PlannerInfo *root, Oid relid, bool inherited, RelOptInfo *rel
#define RA_REL_HOOK_ARGS root, relid, inherited, rel
#define ra_table_beginscan_tidrange(...) table_beginscan_tidrange(__VA_ARGS__)
#define RA_SIGNAL_ARGS postgres_signal_arg
#define ra_boot_value(setting, type) (((const struct config_##type *) (setting))->boot_val)
#define ra_scanner_no_warnings(extra) ((extra)->escape_string_warning = false)
#define ra_scanner_standard_strings(extra) ((extra)->standard_conforming_strings = true)
#define PG_SIG_IGN SIG_IGN
#define build_simple_rel_hook get_relation_info_hook
#define build_simple_rel_hook_type get_relation_info_hook_type
#define F_PG_GET_PUBLICATION_TABLES__TEXT F_PG_GET_PUBLICATION_TABLES
#define GetRelationIncludedPublications GetRelationPublications
#define InvalidReplOriginId InvalidRepOriginId
#define ReplOriginId RepOriginId
typedef int SysCacheIdentifier;
#endif

#endif							/* RA_COMPAT_H */
