/*
 * sources.c
 *	  Loads features over other streams; see features/compute/source.c.
 *
 * A feature that counts confirmed frauds is loaded with its own stream as the source.
 */
#include "postgres.h"

#include "access/relation.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "utils/lsyscache.h"

#include "features/define/computed.h"
#include "rules/check/entity.h"
#include "rules/load/loader.h"
#include "rules/load/rules/screened.h"
#include "rules/parse/references.h"

static RaRuleSet *load_source(RaLoader *loader, int32 stream_id, List *rows);
static bool is_mutual(const RaLoader *loader, const RaFeatureSet *source);
static Node *without_columns(Node *node, void *context);
static int	find_source_feature(const RaLoader *loader, const RaFeatureRow *row, RaRuleSet **source);
static List *fitted_lookup(RaLoader *loader, const RaFeatureRow *row, const RaFeatureSet *source,
						   const RaColumns *columns);
static int	find_source_lookup(RaLoader *loader, RaFeatureSet *source, int source_lookup,
							   const AttrNumber *attnos);


void
ra_load_sources(RaLoader *loader, List *rows)
{
	RaFeatureSet *fs = &loader->rs->fs;
	List	   *stream_ids = NIL;
	ListCell   *lc;

	foreach(lc, rows)
		stream_ids = list_append_unique_int(stream_ids, ((RaFeatureRow *) lfirst(lc))->source_id);
	foreach(lc, list_delete_int(stream_ids, 0))
	{
		RaRuleSet  *source = load_source(loader, lfirst_int(lc), rows);
		MemoryContext old;

		if (source == NULL || source->broken != NULL)
			continue;
		source->fs.confirmed = source->fs.stream_id == fs->stream_id;
		source->fs.mutual = !source->fs.confirmed && is_mutual(loader, &source->fs);
		old = MemoryContextSwitchTo(fs->cxt);
		fs->sources = lappend(fs->sources, &source->fs);
		loader->rs->inval_items = list_concat(loader->rs->inval_items, source->inval_items);
		loader->rs->storage = list_concat(loader->rs->storage, source->storage);
		MemoryContextSwitchTo(old);
		fs->nature.may_fail = true;
		fs->nature.by_settings |= source->fs.nature.by_settings;
	}
}

/* Load a private rule set for a source stream, with the source's references and our features that read it */
static RaRuleSet *
load_source(RaLoader *loader, int32 stream_id, List *rows)
{
	RaVersion	version = {.references = ra_read_references(stream_id, loader->snapshot),
	.reader = loader};
	RaUses		uses = {0};
	RaRuleSet  *source;
	ListCell   *lc;

	foreach(lc, rows)
	{
		RaFeatureRow *row;

		if (((RaFeatureRow *) lfirst(lc))->source_id != stream_id)
			continue;
		row = memcpy(palloc(sizeof(RaFeatureRow)), lfirst(lc), sizeof(RaFeatureRow));
		row->source_id = 0;
		row->counts = "stored";
		row->lookup = row->entity;
		row->lookup_sql = row->entity_sql;
		version.features = lappend(version.features, row);
	}
	source = ra_ruleset_load_as(stream_id, loader->rs->kind, loader->rs->fs.cxt,
								loader->uses != NULL ? &uses : NULL, &version);
	if (loader->uses != NULL)
	{
		/* depend on the source's functions here; its columns are protected through reference_use */
		if (stream_id != loader->rs->fs.stream_id)
			uses.exprs = (List *) without_columns((Node *) uses.exprs, NULL);
		loader->uses->exprs = list_concat(loader->uses->exprs, uses.exprs);
		loader->uses->roles = list_concat_unique_oid(loader->uses->roles, uses.roles);
		if (uses.excess != NULL)
			loader->uses->excess = uses.excess;
	}
	return source;
}

/* Does the source have a screen, and a sum or count over the stream that is being loaded? */
static bool
is_mutual(const RaLoader *loader, const RaFeatureSet *source)
{
	bool		mutual = false;
	Relation	rel;
	ListCell   *lc;

	foreach(lc, ra_read_features(source->stream_id, loader->snapshot))
	{
		const RaFeatureRow *row = lfirst(lc);

		mutual |= row->source_id == loader->rs->fs.stream_id &&
			(strcmp(row->function, "sum") == 0 || strcmp(row->function, "count") == 0);
	}
	if (!mutual)
		return false;
	rel = relation_open(source->relid, AccessShareLock);
	mutual = ra_find_screens(rel, palloc0(sizeof(RaRuleSet)));
	relation_close(rel, AccessShareLock);
	return mutual;
}

/* Tree mutator: replace each Var by a NULL constant */
static Node *
without_columns(Node *node, void *context)
{
	if (node != NULL && IsA(node, Var))
		return (Node *) makeNullConst(exprType(node), exprTypmod(node), exprCollation(node));
	return node != NULL ? expression_tree_mutator(node, without_columns, context) : NULL;
}

List *
ra_load_source_feature(RaLoader *loader, RaFeatureDraft *draft)
{
	const RaFeatureRow *row = draft->row;
	RaFeature  *feature = &draft->feature;
	RaRuleSet  *source;
	int			f = find_source_feature(loader, row, &source);
	const RaFeature *there = &source->fs.features[f];
	List	   *lookup = fitted_lookup(loader, row, &source->fs,
									   &source->fs.lookups[there->lookup].columns);

	*feature = (RaFeature) {
		.feature_id = there->feature_id,
		.stamp = there->stamp,
		.name = there->name,
		.function = RA_AGG_ROWS,
		.written = there->written,
		.since = -1,
		.include_current = true,
		.source_feature = f,
		.collation = there->collation,
		.result_type = there->result_type,
		.result_output = there->result_output,
		.result_typlen = there->result_typlen,
		.result_typbyval = there->result_typbyval
	};
	feature->lookup = find_source_lookup(loader, &source->fs, there->lookup,
										 ra_load_parts(loader, row, lookup));
	return lookup;
}

/* Return the feature's index in its source's rule set, or raise the error with which it failed to load there */
static int
find_source_feature(const RaLoader *loader, const RaFeatureRow *row, RaRuleSet **source)
{
	ListCell   *lc;

	foreach(lc, loader->rs->fs.sources)
	{
		RaRuleSet  *rs = *source = lfirst(lc);	/* an RaRuleSet begins with its feature set */

		if (rs->fs.stream_id != row->source_id)
			continue;
		for (int f = 0; f < rs->fs.nfeatures; f++)
		{
			if (strcmp(rs->fs.features[f].name, row->name) == 0)
				return f;
		}
		for (const RaProblem *p = rs->problems; p < rs->problems + rs->nproblems; p++)
		{
			if (strcmp(p->kind, "feature") == 0 && strcmp(p->name, row->name) == 0)
				ereport(ERROR,
						(errcode(p->errcode), errmsg("%s", p->error),
						 p->hint != NULL ? errhint("%s", p->hint) : 0));
		}
	}
	ereport(ERROR,
			(errcode(ERRCODE_UNDEFINED_OBJECT),
			 errmsg("its source no longer exists, or has lost its table, key or event time")));
	pg_unreachable();
}

/* Parse the lookup, and return it with the types and in the order of the source's columns */
static List *
fitted_lookup(RaLoader *loader, const RaFeatureRow *row, const RaFeatureSet *source,
			  const RaColumns *columns)
{
	RaNames		there = {.rel = relation_open(source->relid, AccessShareLock),
	.nreferences = source->nreferences, .references = source->references,
	.stored = loader->names.stored};
	List	   *entity = ra_entity_stored(&there, row->entity, row->entity_sql, row->owner);
	List	   *lookup = ra_entity_check(&there, entity, &loader->names,
										 ra_entity_stored(&loader->names, row->lookup,
														  row->lookup_sql, row->owner));
	List	   *ordered = NIL;

	relation_close(there.rel, AccessShareLock);
	for (int c = 0; c < columns->n; c++)
	{
		const RaComputed *computed = ra_computed(source, columns->attnos[c]);
		ListCell   *e;
		ListCell   *l;

		forboth(e, entity, l, lookup)
		{
			if (computed != NULL ? equal(lfirst(e), computed->parsed) :
				IsA(lfirst(e), Var) && lfirst_node(Var, e)->varattno == columns->attnos[c])
				ordered = lappend(ordered, lfirst(l));
		}
	}
	return ordered;
}

/*
 * Return the index of the lookup that finds the source's lookup "source_lookup" by the event's columns "attnos".
 * If there is none yet, add one, together with an entity of its own.
 */
static int
find_source_lookup(RaLoader *loader, RaFeatureSet *source, int source_lookup,
				   const AttrNumber *attnos)
{
	RaFeatureSet *fs = &loader->rs->fs;
	const RaColumns *there = &source->lookups[source_lookup].columns;
	RaColumns	columns;

	for (int l = 0; l < fs->nlookups; l++)
	{
		const RaEntity *entity = &fs->entities[fs->lookups[l].entity];

		if (entity->source == source && entity->source_lookup == source_lookup &&
			memcmp(entity->columns.attnos, attnos, there->n * sizeof(AttrNumber)) == 0)
			return l;
	}
	columns = ra_load_columns(loader, there->n, attnos);
	columns.foreign = true;
	fs->entities[fs->nentities] = (RaEntity) {
		.columns = columns,
		.measures = MemoryContextAllocZero(fs->cxt, sizeof(RaMeasure)),
		.source = source,
		.source_lookup = source_lookup,
		.label = MemoryContextStrdup(fs->cxt, psprintf("%s of %s", source->entities[
			source->lookups[source_lookup].entity].label, source->name))
	};
	fs->lookups[fs->nlookups] = (RaLookup) {.entity = fs->nentities++, .columns = columns};
	return fs->nlookups++;
}
