/*
 * unusable.c
 *	  Finds the active rules of a stream that cannot be loaded.
 *
 * The stream's rule set is loaded just as for scoring, so every cause of failure is found, even
 * while no event arrives.  The rule set is then freed, and its errors are cached until an object
 * that it may depend on changes.  We do not get the rule set from rulecache.c: this check also runs
 * in the worker's process, where it could then replace a cached rule set, and the worker relies on
 * its rule sets being replaced only when it asks for them itself.
 */
#include "postgres.h"

#include "fmgr.h"
#include "funcapi.h"
#include "miscadmin.h"
#include "nodes/plannodes.h"
#include "storage/lmgr.h"
#include "utils/builtins.h"
#include "utils/hsearch.h"
#include "utils/inval.h"
#include "utils/memutils.h"
#include "utils/syscache.h"
#include "utils/tuplestore.h"

#include "base/compat.h"
#include "base/extension.h"
#include "base/guc.h"
#include "base/invalidate.h"
#include "base/readers.h"
#include "capture/stream.h"
#include "features/reference/reference.h"
#include "rules/load/catalog/locks.h"
#include "rules/load/ruleset.h"

/* The cached result of loading a stream's rule set */
typedef struct Loaded
{
	int32		stream_id;		/* hash key */
	bool		valid;			/* true if it has not been invalidated since loading began */
	bool		complete;		/* true if loading has ended */
	bool		superuser_rules;	/* ra_allow_superuser_rules when it was loaded */
	MemoryContext cxt;			/* holds the lists */
	List	   *relids;			/* the tables that it reads, and our table of streams */
	List	   *inval_items;	/* PlanInvalItems, for its types */
	List	   *problems;		/* RaProblems; one without a name concerns the whole stream */
} Loaded;

static HTAB *streams = NULL;

PG_FUNCTION_INFO_V1(ra_unusable_rules);

static void start_listening(void);
static bool load_stream(Loaded *loaded);
static List *add_tables(List *relids, const RaFeatureSet *fs);
static List *add_problem(List *problems, const char *rule, const char *error, int errcode);
static void table_changed(Oid relid);
static void object_changed(int cacheid, uint32 hash);

/*
 * risk_alert_internal._unusable_rules(stream_id): return each active rule that cannot be loaded,
 * with its error message and a version of that message without data values.  The rule is NULL if
 * the whole stream is unusable.  All three are NULL if a table is locked, so that the answer is not
 * known.
 */
Datum
ra_unusable_rules(PG_FUNCTION_ARGS)
{
	ReturnSetInfo *rsinfo = (ReturnSetInfo *) fcinfo->resultinfo;
	int32		stream_id = PG_GETARG_INT32(0);
	Loaded	   *loaded;
	bool		found;
	ListCell   *lc;

	InitMaterializedSRF(fcinfo, 0);
	if (streams == NULL)
		start_listening();
	AcceptInvalidationMessages();
	loaded = hash_search(streams, &stream_id, HASH_ENTER, &found);
	if (!found)
		*loaded = (Loaded) {.stream_id = stream_id};
	if (!(loaded->valid && loaded->complete &&
		  loaded->superuser_rules == ra_allow_superuser_rules) &&
		!load_stream(loaded))
	{
		tuplestore_putvalues(rsinfo->setResult, rsinfo->setDesc, (Datum[3]) {0},
							 (bool[]) {true, true, true});
		return (Datum) 0;
	}
	foreach(lc, loaded->problems)
	{
		const RaProblem *problem = lfirst(lc);
		Datum		values[3];

		values[0] = problem->name != NULL ? CStringGetTextDatum(problem->name) : (Datum) 0;
		values[1] = CStringGetTextDatum(problem->error);
		values[2] = problem->name != NULL ? CStringGetTextDatum(ra_plain_error(problem->errcode)) :
			values[1];
		tuplestore_putvalues(rsinfo->setResult, rsinfo->setDesc, values,
							 (bool[]) {problem->name == NULL, false, false});
	}
	return (Datum) 0;
}

/* Create the cache, and register for the invalidations that rulecache.c follows */
static void
start_listening(void)
{
	static const int caches[] = {PROCOID, TYPEOID, AUTHOID, AUTHMEMROLEMEM, NAMESPACEOID, OPEROID};
	HASHCTL		ctl = {.keysize = sizeof(int32), .entrysize = sizeof(Loaded)};

	streams = hash_create("risk_alert unusable rules", 16, &ctl, HASH_ELEM | HASH_BLOBS);
	ra_on_relcache(table_changed);
	for (int i = 0; i < (int) lengthof(caches); i++)
		ra_on_syscache(caches[i], object_changed);
}

/* Load the stream's rule set and keep its errors.  Returns false if one of its tables is locked. */
static bool
load_stream(Loaded *loaded)
{
	Oid			relid = ra_stream_relation(loaded->stream_id);
	Oid			stream_table = ra_extension_relid("stream");
	RaRuleSet  *rs;
	MemoryContext caller;

	if (OidIsValid(relid) &&
		!(ConditionalLockRelationOid(relid, AccessShareLock) &&
		  ra_referenced_lock(loaded->stream_id, NULL)))
		return false;
	if (loaded->cxt != NULL)
		MemoryContextDelete(loaded->cxt);
	*loaded = (Loaded) {.stream_id = loaded->stream_id, .valid = true,
						.superuser_rules = ra_allow_superuser_rules};
	loaded->cxt = AllocSetContextCreate(TopMemoryContext, "risk_alert unusable rules",
										ALLOCSET_SMALL_SIZES);
	rs = ra_ruleset_load(loaded->stream_id, CurrentMemoryContext);
	if (rs == NULL)
		return true;
	if (ra_ruleset_met_lock(rs))
	{
		MemoryContextDelete(rs->fs.cxt);
		return false;
	}

	caller = MemoryContextSwitchTo(loaded->cxt);
	loaded->relids = add_tables(list_make1_oid(stream_table), &rs->fs);
	loaded->inval_items = copyObject(rs->inval_items);
	if (rs->broken != NULL)
		loaded->problems = add_problem(NIL, NULL, rs->broken, 0);
	for (int i = 0; i < rs->nrules; i++)
	{
		const RaRule *rule = &rs->rules[i];

		if (rule->status == RA_RULE_ACTIVE && rule->error != NULL)
			loaded->problems = add_problem(loaded->problems, rule->expr.name, rule->error,
										   rule->errcode);
	}
	MemoryContextSwitchTo(caller);
	MemoryContextDelete(rs->fs.cxt);
	loaded->complete = true;
	return true;
}

/* Add the tables that a feature set reads to a list */
static List *
add_tables(List *relids, const RaFeatureSet *fs)
{
	ListCell   *lc;

	foreach(lc, fs->sources)
		relids = add_tables(relids, lfirst(lc));
	for (int i = 0; i < fs->nreferences; i++)
		relids = list_concat(lappend_oid(relids, fs->references[i].relid),
							 fs->references[i].relids);
	return lappend_oid(relids, fs->relid);
}

/* Append a copy of a problem to a list */
static List *
add_problem(List *problems, const char *rule, const char *error, int errcode)
{
	RaProblem  *problem = palloc(sizeof(RaProblem));

	*problem = (RaProblem) {"rule", rule != NULL ? pstrdup(rule) : NULL, pstrdup(error), errcode};
	return lappend(problems, problem);
}

/*
 * Invalidate the streams that read a table, and all that have problems, since the table may be one
 * that they lack.
 */
static void
table_changed(Oid relid)
{
	HASH_SEQ_STATUS seq;
	Loaded	   *loaded;

	hash_seq_init(&seq, streams);
	while ((loaded = hash_seq_search(&seq)) != NULL)
	{
		if (!OidIsValid(relid) || !loaded->complete || loaded->problems != NIL ||
			list_member_oid(loaded->relids, relid))
			loaded->valid = false;
	}
}

/*
 * Invalidate the streams that may use a changed object.  For a type, these are only the streams
 * that use it, since each temporary table changes a type.  Any other object invalidates all
 * streams, because a function that was evaluated while loading leaves no PlanInvalItem.
 */
static void
object_changed(int cacheid, uint32 hash)
{
	HASH_SEQ_STATUS seq;
	Loaded	   *loaded;

	hash_seq_init(&seq, streams);
	while ((loaded = hash_seq_search(&seq)) != NULL)
	{
		ListCell   *lc;

		if (cacheid != TYPEOID || hash == 0 || !loaded->complete || loaded->problems != NIL)
			loaded->valid = false;
		foreach(lc, loaded->inval_items)
		{
			const PlanInvalItem *item = lfirst(lc);

			if (item->cacheId == cacheid && item->hashValue == hash)
				loaded->valid = false;
		}
	}
}
