/*
 * locks.c
 *	  Locks the tables of a stream's references and sources, for callers that must not wait.
 */
#include "postgres.h"

#include "access/relation.h"
#include "storage/lmgr.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"

#include "capture/stream.h"
#include "features/eval/budget.h"
#include "features/reference/reference.h"
#include "features/table/rewritten.h"
#include "rules/load/catalog/config.h"
#include "rules/load/catalog/locks.h"
#include "rules/load/rules/screened.h"
#include "rules/load/ruleset.h"

/* The worker locks a referenced table's partitions in advance only if there are at most this many */
#define FEW_PARTITIONS 32

Oid			ra_unavailable_table = InvalidOid;

static bool lock_with_indexes(const List *relids);
static bool lock_configured(int32 stream_id, bool with_sources);
static bool lock_table(Oid relid);


bool
ra_lock_stream_nowait(int32 stream_id, RaRuleSetKind kind)
{
	const RaRuleSet *rs = ra_ruleset_current(stream_id, kind);
	Oid			relid = rs != NULL ? rs->fs.relid : ra_stream_relation(stream_id);

	if (!OidIsValid(relid) || !ConditionalLockRelationOid(relid, AccessShareLock))
		return false;

	/* taking the lock may have made the rule set stale */
	if (ra_ruleset_current(stream_id, kind) != NULL)
		return true;
	return kind == RA_FOR_SCREENS ? ra_referenced_lock_screened(stream_id) :
		ra_referenced_lock(stream_id, NULL);
}

bool
ra_referenced_lock(int32 stream_id, const RaFeatureSet *fs)
{
	ListCell   *lc;

	if (fs == NULL)
		return lock_configured(stream_id, true);
	for (int i = 0; i < fs->nreferences; i++)
	{
		if (!lock_table(fs->references[i].relid) ||
			(ra_budget_in_worker() && !lock_with_indexes(fs->references[i].relids)))
			return false;
	}
	foreach(lc, fs->sources)
	{
		const RaFeatureSet *source = lfirst(lc);

		if (!lock_table(source->relid) || !ra_referenced_lock(source->stream_id, source))
			return false;
	}
	return true;
}

bool
ra_referenced_lock_screened(int32 stream_id)
{
	RaOptionsRow options;
	RaVersion	config = {
		.references = ra_read_references(stream_id, NULL),
		.features = ra_read_features(stream_id, NULL),
		.models = ra_read_models(stream_id, NULL, false),
		.rules = ra_read_rules(stream_id, NULL)
	};
	ListCell   *lc;

	options = ra_read_options(stream_id, NULL);
	ra_mark_screened(&config, &options);
	ra_keep_screened(&config);
	foreach(lc, config.references)
	{
		if (!lock_table(((RaReferenceDefinition *) lfirst(lc))->relid))
			return false;
	}
	foreach(lc, config.features)
	{
		int32		source_id = ((RaFeatureRow *) lfirst(lc))->source_id;

		if (source_id != 0 &&
			(!lock_table(ra_stream_relation(source_id)) || !lock_configured(source_id, false)))
			return false;
	}
	return true;
}

bool
ra_referenced_lock_measured(const RaFeatureSet *fs)
{
	for (int i = 0; i < fs->nreferences; i++)
	{
		const RaReference *reference = &fs->references[i];
		ListCell   *lc;

		foreach(lc, reference->in_windows != NULL ? reference->relids : NIL)
		{
			if (!ConditionalLockRelationOid(lfirst_oid(lc), AccessShareLock))
				return false;
		}
	}
	return true;
}

/*
 * Lock a table's partitions and all their indexes without waiting, so that a batch does not begin during a REINDEX.
 * With more than FEW_PARTITIONS nothing is locked here, and the batch fails if one of its queries meets a lock.
 */
static bool
lock_with_indexes(const List *relids)
{
	ListCell   *lc;
	ListCell   *index;

	foreach(lc, list_length(relids) <= FEW_PARTITIONS + 1 ? relids : NIL)
	{
		Relation	rel;
		List	   *indexes;

		ra_unavailable_table = lfirst_oid(lc);
		if (!ConditionalLockRelationOid(lfirst_oid(lc), AccessShareLock))
			return false;
		if ((rel = try_relation_open(lfirst_oid(lc), NoLock)) == NULL)
			continue;
		indexes = RelationGetIndexList(rel);
		relation_close(rel, NoLock);
		foreach(index, indexes)
		{
			ra_unavailable_table = lfirst_oid(index);
			if (!ConditionalLockRelationOid(lfirst_oid(index), AccessShareLock))
				return false;
		}
	}
	return true;
}

/* Lock the tables that the stream's stored configuration names, before it is loaded */
static bool
lock_configured(int32 stream_id, bool with_sources)
{
	ListCell   *lc;

	foreach(lc, ra_read_references(stream_id, NULL))
	{
		if (!lock_table(((RaReferenceDefinition *) lfirst(lc))->relid))
			return false;
	}
	foreach(lc, with_sources ? ra_read_features(stream_id, NULL) : NIL)
	{
		int32		source_id = ((RaFeatureRow *) lfirst(lc))->source_id;

		if (source_id != 0 &&
			(!lock_table(ra_stream_relation(source_id)) || !lock_configured(source_id, false)))
			return false;
	}
	return true;
}

/*
 * Lock a table without waiting.  Returns false if the lock is not available, or if this is the worker and the table
 * may have been rewritten after its snapshot.  Other processes get a newer snapshot from ra_snapshot_for_table().
 */
static bool
lock_table(Oid relid)
{
	ra_unavailable_table = relid;
	return !OidIsValid(relid) ||
		(ConditionalLockRelationOid(relid, AccessShareLock) &&
		 !(ra_budget_in_worker() && ActiveSnapshotSet() &&
		   ra_rewritten_after(relid, GetActiveSnapshot())));
}
