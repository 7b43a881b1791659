/*
 * spread.c
 *	  Loads where a stream's rows are stored, and finds its shared entities.
 */
#include "postgres.h"

#include "common/hashfn.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/typcache.h"

#include "features/define/placement.h"
#include "rules/load/loader.h"

static void describe_group(RaLoader *loader, int nfeatures, List *references, bool apart);
static uint64 hash_feature(const RaFeatureDraft *draft);

static inline uint64
add_text(uint64 hash, const char *text)
{
	return text == NULL ? hash + 1 :
		hash_bytes_extended((const unsigned char *) text, (int) strlen(text), hash);
}

void
ra_load_placement(RaLoader *loader)
{
	RaFeatureSet *fs = &loader->rs->fs;
	MemoryContext caller = MemoryContextSwitchTo(fs->cxt);
	RaScopeRow *scope = ra_read_scope(fs->stream_id, loader->snapshot);
	RaCitusTable *citus = ra_citus_table(fs->relid);

	if ((scope != NULL && scope->cluster) || citus != NULL)
	{
		RaPlacement *placement = fs->placement = palloc0(sizeof(RaPlacement));

		placement->citus = citus;
		placement->spread = citus == NULL || citus->kind == RA_CITUS_DISTRIBUTED;
		placement->stamp = scope != NULL ? scope->xmin : 0;
		placement->owners = scope != NULL ? scope->owners : NIL;
		placement->members = scope != NULL ? scope->members : NIL;
		placement->removed = scope != NULL && scope->removed;
		if (citus == NULL && scope->distributed_by != NULL)
			placement->attno = get_attnum(fs->relid, scope->distributed_by);
		else if (citus != NULL && (placement->attno = citus->attno) != 0)
			fmgr_info(lookup_type_cache(get_atttype(fs->relid, citus->attno),
										TYPECACHE_HASH_PROC)->hash_proc, &placement->hash);
	}
	MemoryContextSwitchTo(caller);
}

bool
ra_entity_is_shared(const RaFeatureSet *fs, int n, const AttrNumber *entity,
					const AttrNumber *lookup)
{
	if (!ra_is_spread(fs) || (ra_shard_count(fs) == 1 && fs->placement->attno == 0))
		return false;
	for (int i = 0; i < n; i++)
	{
		if (entity[i] == fs->placement->attno && lookup[i] == entity[i])
			return false;
	}
	return true;
}

void
ra_describe_shared(RaLoader *loader, int nfeatures, List *references)
{
	if (loader->rs->fs.placement == NULL)
		return;
	describe_group(loader, nfeatures, references, false);
	describe_group(loader, nfeatures, references, true);
}

/*
 * Fill in the RaSharedGroup of the shared features that screens need or, with "apart", of the others.  The screens'
 * group must come out the same in the complete rule set and in the screens' own.
 */
static void
describe_group(RaLoader *loader, int nfeatures, List *references, bool apart)
{
	RaFeatureSet *fs = &loader->rs->fs;
	RaSharedGroup *group = &fs->placement->groups[apart];
	Bitmapset  *columns = NULL;
	MemoryContext caller;
	ListCell   *lc;

	/* hashes are added up, since nodes may have the features in different orders */
	for (const RaFeatureDraft *draft = loader->drafts; draft < loader->drafts + nfeatures; draft++)
	{
		const RaEntity *entity = draft->error != NULL ? NULL :
			&fs->entities[fs->lookups[draft->feature.lookup].entity];

		if (entity == NULL || !entity->shared || entity->apart != apart)
			continue;
		columns = bms_add_member(bms_add_members(columns, draft->columns), fs->time_attno);
		group->definition += hash_feature(draft);
	}
	if (columns == NULL)
		return;
	foreach(lc, references)
	{
		const RaReferenceDefinition *row = lfirst(lc);
		uint64		hash = add_text(add_text(0, row->name), get_rel_name(row->relid));

		if (apart || row->screened)
			group->definition += add_text(add_text(add_text(hash, row->match), row->order_by),
										  row->valid_from);
	}
	for (int k = 0; k < fs->key.n; k++)
	{
		columns = bms_add_member(columns, fs->key.attnos[k]);
		group->definition = add_text(group->definition, fs->key.names[k]);
	}
	group->definition = add_text(group->definition, loader->stream->event_time);

	caller = MemoryContextSwitchTo(fs->cxt);
	group->columns = bms_copy(columns);
	MemoryContextSwitchTo(caller);
	fs->nature.may_fail = fs->nature.by_settings = true;
}

/* Hash a feature's definition, without anything that differs between nodes */
static uint64
hash_feature(const RaFeatureDraft *draft)
{
	const RaFeatureRow *row = draft->row;
	const char *texts[] = {
		row->name, row->function, row->value, row->filter, row->since, row->entity_sql,
		row->lookup_sql, format_type_be(draft->feature.result_type),
		psprintf("%d " INT64_FORMAT " %d " INT64_FORMAT " %d %d", draft->feature.span_months,
				 draft->feature.span, row->delay.day, row->delay.time, row->include_current,
				 row->last)
	};
	uint64		hash = 0;
	ListCell   *lc;

	hash += !row->screened;
	for (int i = 0; i < lengthof(texts); i++)
		hash = add_text(hash, texts[i]);
	foreach(lc, list_concat_copy(row->entity, row->lookup))
		hash = add_text(hash, lfirst(lc));
	return hash;
}
