/*
 * rulecache.c
 *	  Rule sets that this process keeps, and how it learns that they changed.
 *
 * Who changes a stream's configuration invalidates, with the transaction, the
 * relcache entries of the watched table and of risk_alert.stream (depend.c).
 * Every process is told at the start of its next transaction, or when it takes
 * the next lock, and reloads on demand.  DDL on the table, and changes of
 * functions, types, roles and schemas that rules depend on, are learnt in the same way.
 *
 * Loading reads what is committed at the time, not what the transaction's
 * snapshot shows (config.c).  Invalidations that arrive while loading mark the
 * result as stale at once.
 *
 * A replaced rule set may still be in use up the stack (a rule that calls
 * risk_score()); it lives until the transaction ends.
 */
#include "postgres.h"

#include "access/xact.h"
#include "miscadmin.h"
#include "nodes/plannodes.h"
#include "utils/hsearch.h"
#include "utils/inval.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

#include "base/extension.h"
#include "base/guc.h"
#include "base/invalidate.h"
#include "capture/queue.h"
#include "features/reference/reference.h"
#include "features/table/storage.h"
#include "rules/load/loader.h"

#define LOAD_TRIES 3

typedef struct RaCacheEntry
{
	int32		stream_id;		/* hash key */
	RaRuleSet  *rs[RA_FOR_SCREENS + 1]; /* by kind; may be NULL */
} RaCacheEntry;

/* A load in progress.  What planning evaluates can't score (assess.c), so they hardly nest. */
typedef struct RaLoading
{
	struct RaLoading *outer;
	bool		invalidated;
} RaLoading;

uint64		ra_config_generation = 1;

static MemoryContext cache_cxt = NULL;
static HTAB *cache = NULL;
static RaCacheEntry *latest = NULL; /* that was looked up */
static List *retired = NIL;		/* RaRuleSets, freed at the end of transaction */
static RaLoading *loading = NULL;
static bool superuser_rules_allowed = false;	/* what the rule sets were loaded with */
static Oid	stream_table = InvalidOid;	/* OID of risk_alert.stream, once known */

static void initialise(void);
static RaRuleSet *load(int32 stream_id, RaRuleSetKind kind, bool *invalidated);
static bool casts_to_domain(const RaRuleSet *rs);
static void carry_over(RaRuleSet *new, const RaRuleSet *old);
static void add_former_counters(RaRuleSet *rs, RaRule *rule, const RaRule *former);
static bool depends_on(const RaRuleSet *rs, int cacheid, uint32 hashvalue);
static void mark_stale(RaRuleSet *rs);
static void relcache_callback(Oid relid);
static void object_callback(int cacheid, uint32 hashvalue);
static void everything_callback(int cacheid, uint32 hashvalue);

RaRuleSet *
ra_ruleset_known(int32 stream_id, RaRuleSetKind kind)
{
	if (cache != NULL && (latest == NULL || latest->stream_id != stream_id))
		latest = hash_search(cache, &stream_id, HASH_FIND, NULL);
	return latest != NULL ? latest->rs[kind] : NULL;
}

RaRuleSet *
ra_ruleset_current(int32 stream_id, RaRuleSetKind kind)
{
	RaRuleSet  *rs = ra_ruleset_known(stream_id, kind);

	if (rs != NULL && !rs->stale && rs->check_storage)
		(void) ra_ruleset_lost_storage(rs);
	return rs == NULL || rs->stale || superuser_rules_allowed != ra_allow_superuser_rules ? NULL : rs;
}

bool
ra_ruleset_lost_storage(RaRuleSet *rs)
{
	uint64		generation = ra_config_generation;
	ListCell   *lc;

	foreach(lc, rs->stale || rs->check_storage ? rs->storage : NIL)
	{
		if (ra_storage_has_changed(lfirst(lc)))
		{
			mark_stale(rs);
			return true;
		}
	}

	/* reading the catalog may have brought further invalidations */
	rs->check_storage &= generation != ra_config_generation;
	return false;
}

void
ra_ruleset_listen(void)
{
	if (cache == NULL)
		initialise();
	stream_table = ra_extension_relid("stream");
}

RaRuleSet *
ra_ruleset_get(int32 stream_id, RaRuleSetKind kind)
{
	RaCacheEntry *entry;
	RaRuleSet  *rs = ra_ruleset_current(stream_id, kind);
	int			tries = 0;
	bool		invalidated;
	bool		pushed;
	bool		found;

	if (rs != NULL)
		return rs;
	if (cache == NULL)
		initialise();
	if (superuser_rules_allowed != ra_allow_superuser_rules)
	{
		superuser_rules_allowed = ra_allow_superuser_rules;
		everything_callback(0, 0);
	}

	/* before anything is read, or we'd miss that it changes */
	stream_table = ra_extension_relid("stream");

	/* functions that planning evaluates may want one */
	pushed = !ActiveSnapshotSet();
	if (pushed)
		PushActiveSnapshot(GetTransactionSnapshot());

	/*
	 * What is broken may only have been read while somebody renamed a function: rules
	 * with the old name, and the catalogs with the new one.  And a domain may have got another
	 * constraint after we had looked at whose code these run.
	 */
	while (rs = load(stream_id, kind, &invalidated),
		   rs != NULL && invalidated &&
		   (rs->nproblems > 0 || rs->broken != NULL || casts_to_domain(rs)) && ++tries < LOAD_TRIES)
		MemoryContextDelete(rs->fs.cxt);
	if (pushed)
		PopActiveSnapshot();

	entry = hash_search(cache, &stream_id, HASH_ENTER, &found);
	if (!found)
		entry->rs[RA_COMPLETE] = entry->rs[RA_FOR_SCREENS] = NULL;
	if (entry->rs[kind] != NULL)
	{
		MemoryContext old = MemoryContextSwitchTo(cache_cxt);

		retired = lappend(retired, entry->rs[kind]);
		MemoryContextSwitchTo(old);
		if (rs != NULL)
			carry_over(rs, entry->rs[kind]);
		/* who compares pointers must not be fooled by one that is used again */
		ra_config_generation++;
	}
	entry->rs[kind] = rs;
	if (entry->rs[RA_COMPLETE] == NULL && entry->rs[RA_FOR_SCREENS] == NULL)
	{
		hash_search(cache, &stream_id, HASH_REMOVE, NULL);
		latest = NULL;
	}
	if (rs != NULL && (invalidated || ra_ruleset_met_lock(rs)))
		rs->stale = true;
	return rs;
}

/* invalidated: something changed meanwhile */
static RaRuleSet *
load(int32 stream_id, RaRuleSetKind kind, bool *invalidated)
{
	RaRuleSet  *rs;
	RaLoading	this;

	this.outer = loading;
	this.invalidated = false;
	loading = &this;
	PG_TRY();
	{
		rs = ra_ruleset_load_as(stream_id, kind, cache_cxt, NULL, NULL);
	}
	PG_FINALLY();
	{
		loading = this.outer;
	}
	PG_END_TRY();
	*invalidated = this.invalidated;
	return rs;
}

/* Types are noted for nothing else */
static bool
casts_to_domain(const RaRuleSet *rs)
{
	ListCell   *lc;

	foreach(lc, rs->inval_items)
	{
		if (lfirst_node(PlanInvalItem, lc)->cacheId == TYPEOID)
			return true;
	}
	return false;
}

bool
ra_ruleset_loading(void)
{
	return loading != NULL;
}

static void
initialise(void)
{
	HASHCTL		ctl;

	if (cache_cxt == NULL)
		cache_cxt = AllocSetContextCreate(TopMemoryContext, "risk_alert rule sets",
										  ALLOCSET_DEFAULT_SIZES);
	ctl.keysize = sizeof(int32);
	ctl.entrysize = sizeof(RaCacheEntry);
	ctl.hcxt = cache_cxt;
	cache = hash_create("risk_alert rule sets", 16, &ctl, HASH_ELEM | HASH_BLOBS | HASH_CONTEXT);

	ra_on_relcache(relcache_callback);
	ra_on_syscache(PROCOID, object_callback);
	ra_on_syscache(TYPEOID, object_callback);
	ra_on_syscache(AUTHOID, everything_callback);
	ra_on_syscache(AUTHMEMROLEMEM, everything_callback);
	ra_on_syscache(NAMESPACEOID, everything_callback);
	ra_on_syscache(OPEROID, everything_callback);
}

/*
 * What was counted and not yet written belongs to the rule, not to its version
 */
static void
carry_over(RaRuleSet *new, const RaRuleSet *old)
{
	for (int i = 0, j = 0; i < new->nrules; i++)
	{
		RaRule	   *n = &new->rules[i];
		const RaRule *o;

		if (n->former)
			continue;
		while (j < old->nrules && old->rules[j].expr.id < n->expr.id)
			j++;
		if (j == old->nrules || old->rules[j].expr.id != n->expr.id)
			continue;
		o = &old->rules[j];
		n->evaluated = o->evaluated;
		n->fired = o->fired;
		n->evaluated_before = o->evaluated_before;
		n->fired_before = o->fired_before;
		n->errors_before = o->errors_before;
		n->errors = o->errors;
		n->time_ns = o->time_ns;
		if (new->fs.version == old->fs.version)
		{
			n->errors_in_row = o->errors_in_row;
			n->expr.reported = o->expr.reported;
		}
		n->errors_in_row_before = n->errors_in_row;
		n->suspended_before = n->suspended;
		if (o->last_error != NULL)
			n->last_error = MemoryContextStrdup(new->fs.cxt, o->last_error);
		n->last_errcode = o->last_errcode;
		if (o->changing)
			add_former_counters(new, n, o + 1);
	}
}

/* Add what the former condition has counted to the rule's first entry, which always remains */
static void
add_former_counters(RaRuleSet *rs, RaRule *rule, const RaRule *former)
{
	rule->evaluated += former->evaluated;
	rule->fired += former->fired;
	rule->errors += former->errors;
	rule->evaluated_before += former->evaluated_before;
	rule->fired_before += former->fired_before;
	rule->errors_before += former->errors_before;
	rule->time_ns += former->time_ns;
	if (former->errors > 0 && former->last_error != NULL)
	{
		rule->last_error = MemoryContextStrdup(rs->fs.cxt, former->last_error);
		rule->last_errcode = former->last_errcode;
	}
}

/*
 * Callbacks: they can come at any time, and must not touch catalogs
 */

static void
mark_stale(RaRuleSet *rs)
{
	rs->stale = true;
	ra_config_generation++;
}

/* Is it the stream's table, or one that a reference or a feature over another stream reads? */
static bool
reads_table(const RaFeatureSet *fs, Oid relid)
{
	for (int i = 0; i < list_length(fs->sources); i++)
	{
		if (reads_table(list_nth(fs->sources, i), relid))
			return true;
	}
	for (int i = 0; i < fs->nreferences; i++)
	{
		if (fs->references[i].relid == relid || list_member_oid(fs->references[i].relids, relid))
			return true;
	}
	return fs->relid == relid;
}

/* Is it a partition of a table that the rule set reads? */
static bool
reads_partition(const RaRuleSet *rs, Oid relid)
{
	ListCell   *lc;

	foreach(lc, rs->storage)
	{
		if (list_member_oid(((const RaStorage *) lfirst(lc))->partitions, relid))
			return true;
	}
	return false;
}

static void
relcache_callback(Oid relid)
{
	HASH_SEQ_STATUS status;
	RaCacheEntry *entry;
	bool		all = !OidIsValid(relid) || relid == stream_table;

	if (all)
		ra_config_generation++;
	hash_seq_init(&status, cache);
	while ((entry = hash_seq_search(&status)) != NULL)
	{
		for (int kind = 0; kind < lengthof(entry->rs); kind++)
		{
			RaRuleSet  *rs = entry->rs[kind];

			if (rs != NULL && (all || reads_table(&rs->fs, relid)))
				mark_stale(rs);
			else if (rs != NULL && reads_partition(rs, relid))
			{
				/* mostly this is only ANALYZE, which is no reason to load the rules again */
				rs->check_storage = true;
				ra_config_generation++;
			}
		}
	}

	for (RaLoading *l = loading; l != NULL; l = l->outer)
		l->invalidated = true;
}

/* Does the rule set use the function or type that has this hash value in its catalog cache? */
static bool
depends_on(const RaRuleSet *rs, int cacheid, uint32 hashvalue)
{
	ListCell   *lc;

	foreach(lc, rs->inval_items)
	{
		const PlanInvalItem *item = lfirst(lc);

		if (item->cacheId == cacheid && item->hashValue == hashvalue)
			return true;
	}
	return false;
}

/*
 * A function or a type: of interest to who uses it, and to who misses it
 */
static void
object_callback(int cacheid, uint32 hashvalue)
{
	HASH_SEQ_STATUS status;
	RaCacheEntry *entry;

	hash_seq_init(&status, cache);
	while ((entry = hash_seq_search(&status)) != NULL)
	{
		for (int kind = 0; kind < lengthof(entry->rs); kind++)
		{
			RaRuleSet  *rs = entry->rs[kind];

			if (rs != NULL && !rs->stale &&
				(hashvalue == 0 || rs->nproblems > 0 || depends_on(rs, cacheid, hashvalue)))
				mark_stale(rs);
		}
	}
	for (RaLoading *l = loading; l != NULL; l = l->outer)
		l->invalidated = true;
}

static void
everything_callback(int cacheid, uint32 hashvalue)
{
	relcache_callback(InvalidOid);
}

void
ra_ruleset_xact(XactEvent event)
{
	ListCell   *lc;

	switch (event)
	{
		case XACT_EVENT_COMMIT:
		case XACT_EVENT_ABORT:
		case XACT_EVENT_PREPARE:
			loading = NULL;
			foreach(lc, retired)
				MemoryContextDelete(((RaRuleSet *) lfirst(lc))->fs.cxt);
			list_free(retired);
			retired = NIL;
			break;
		default:
			break;
	}
}
