/*
 * ruleset.c
 *	  From configuration tables to something that can be evaluated.
 *
 * Loading a rule set:
 *
 * 1. Read the rows of the stream, its features and its rules, with one snapshot: a version
 *	  and what is in it.
 * 2. Compile the references (references.c).  Parse each feature's value and filter, and
 *	  distribute the features over entities (one per set of columns), measures (one per value,
 *	  filter and owner, shared by all functions and windows over it) and look-ups (one per entity
 *	  and list of the event's columns).
 * 3. Parse the inputs of each model (models.c), then each rule's condition and reason.
 * 4. Compile: plan, turn features' Params into Vars of the outer slot, and
 *	  prepare for execution in an EState of the rule set's own.
 *
 * Each feature and each rule is loaded in a subtransaction (rules/parse/stored.c says as whom).  One
 * that fails, because a function, a right, a role or a column it needs is gone,
 * is noted as a problem and does not stop the rest; rules over a broken feature
 * are broken with it.  A stream whose table, key or time is gone is broken as a whole.
 *
 * All that lasts is in the rule set's memory context; the rest stays in one
 * that is thrown away at the end.
 */
#include "postgres.h"

#include "access/relation.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "executor/executor.h"
#include "miscadmin.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "storage/proc.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"
#include "utils/typcache.h"

#include "base/compat.h"
#include "base/extension.h"
#include "base/readers.h"
#include "features/compute/last.h"
#include "features/define/calendar.h"
#include "features/define/computed.h"
#include "features/define/hash.h"
#include "features/define/placement.h"
#include "features/eval/identity.h"
#include "features/overlay/source_changes.h"
#include "features/reference/by_name.h"
#include "features/table/storage.h"
#include "rules/check/entity.h"
#include "rules/check/feature_type.h"
#include "rules/load/features/models.h"
#include "rules/load/loader.h"
#include "rules/load/rules/limits.h"
#include "rules/load/rules/screened.h"
#include "rules/parse/reason.h"
#include "rules/score/guard.h"
#include "rules/score/rollout.h"
#include "rules/score/score.h"
#include "rules/score/shown.h"
#include "rules/text/scanner.h"

typedef struct RaRuleDraft
{
	struct RaLoader *loader;
	const RaRuleRow *row;
	Oid			reason_owner;	/* also for a former condition: the rule's present owner */
	RaRule		rule;
	bool		runs;			/* its status is shadow or active */
	char	   *error;
} RaRuleDraft;

static RaVersion read_config(const RaLoader *loader);
static void choose_objects(RaLoader *loader, RaVersion *config);
static bool load_stream(RaLoader *loader);
static char *find_stream_columns(RaLoader *loader);
static void load_features(RaLoader *loader, List *rows);
static void load_feature(void *arg);
static int	loading_pass(const RaFeatureRow *row);
static void note_uses(RaFeatureDraft *draft, List *exprs);
static void make_values_slot(RaRuleSet *rs);
static void load_rules(RaLoader *loader, List *rows);
static void add_rule(RaLoader *loader, const RaRuleRow *rule, bool former);
static void load_rule(void *arg);
static void load_rule_entity(RaRuleDraft *draft, Node *condition);
static void add_wait(MemoryContext cxt, int64 **waits, int *n, int64 wait);
static void load_rescored(RaLoader *loader, List *names);
static void load_null_alarms(RaRuleSet *rs, List *rows);
static int	find_entity(RaLoader *loader, int n, const AttrNumber *entity, RaCounts counts,
						uint32 earliest, const RaFeatureRow *row, AttrNumber *lookup);
static int	find_lookup(RaLoader *loader, int entity, int n, const AttrNumber *attnos);
static void finish_entities(RaLoader *loader);


RaRuleSet *
ra_ruleset_load(int32 stream_id, MemoryContext parent)
{
	return ra_ruleset_load_as(stream_id, RA_COMPLETE, parent, NULL, NULL);
}

RaRuleSet *
ra_ruleset_load_all(int32 stream_id, MemoryContext parent, RaUses *uses)
{
	memset(uses, 0, sizeof(RaUses));
	return ra_ruleset_load_as(stream_id, RA_COMPLETE, parent, uses, NULL);
}

RaRuleSet *
ra_ruleset_load_version(int32 stream_id, MemoryContext parent, const RaVersion *version)
{
	return ra_ruleset_load_as(stream_id, RA_COMPLETE, parent, NULL, version);
}

/* version: NULL is the present one */
RaRuleSet *
ra_ruleset_load_as(int32 stream_id, RaRuleSetKind kind, MemoryContext parent, RaUses *uses,
				   const RaVersion *version)
{
	MemoryContext caller = CurrentMemoryContext;
	MemoryContext scratch;
	RaLoader	loader;
	RaRuleSet  *rs;
	int			nestlevel;
	int			i = 0;

	scratch = AllocSetContextCreate(caller, "risk_alert loading", ALLOCSET_DEFAULT_SIZES);
	MemoryContextSwitchTo(scratch);

	memset(&loader, 0, sizeof(loader));
	loader.uses = uses;
	loader.names.stored = &loader.stored;
	/*
	 * Who renames a column renames it in the rules, too: after the snapshot he must wait
	 * for us.
	 */
	loader.stream = ra_read_stream(stream_id, NULL);
	if (loader.stream != NULL)
	{
		ra_check_version();
		loader.names.rel = try_relation_open(loader.stream->relid, AccessShareLock);
		loader.snapshot = ra_config_snapshot();
		loader.stream = loader.snapshot ? ra_read_stream(stream_id, loader.snapshot) : NULL;
	}
	if (loader.stream == NULL)
	{
		if (loader.snapshot != NULL)
			UnregisterSnapshot(loader.snapshot);
		if (loader.names.rel != NULL)
			relation_close(loader.names.rel, AccessShareLock);
		MemoryContextSwitchTo(caller);
		MemoryContextDelete(scratch);
		return NULL;
	}

	{
		/* child of scratch until complete, lest it leak by an error */
		MemoryContext cxt = AllocSetContextCreate(scratch, "risk_alert rule set",
												  ALLOCSET_DEFAULT_SIZES);

		rs = MemoryContextAllocZero(cxt, sizeof(RaRuleSet));
		rs->fs.cxt = cxt;
		rs->fs.busy_lookup = -1;
		rs->kind = kind;
	}
	loader.rs = rs;
	if (version != NULL)
	{
		loader.stream->version = version->number;
		loader.stream->review_at = version->review_at;
		loader.stream->deny_at = version->deny_at;
		loader.stream->epoch = 0;
	}
	nestlevel = ra_settings_enter();

	if (load_stream(&loader))
	{
		RaVersion	config = version != NULL ? *version : read_config(&loader);

		(void) ra_load_storage(rs, rs->fs.relid);
		ra_load_placement(&loader);
		ra_choose_options(&loader, version);
		ra_add_party_rules(&loader, &config);
		choose_objects(&loader, &config);
		ra_load_references(&loader, config.references);
		load_features(&loader, config.features);
		ra_describe_shared(&loader, list_length(config.features), config.references);
		ra_load_models(&loader, config.models);
		make_values_slot(rs);
		ra_load_options(&loader);
		loader.rs->has_reviews = loader.options.on_review_timeout != NULL;
		load_rules(&loader, config.rules);
		ra_link_models(rs);
		ra_find_active(&loader);
		ra_link_limits(rs);
		ra_link_party_rules(&loader);
		ra_load_lifecycle(&loader);
		finish_entities(&loader);
		if (version == NULL)
			load_rescored(&loader, ra_read_rescored_columns(stream_id, loader.snapshot));

		rs->fs.ncaptured = bms_num_members(loader.captured);
		rs->fs.captured = MemoryContextAlloc(rs->fs.cxt,
											 Max(rs->fs.ncaptured, 1) * sizeof(AttrNumber));
		for (int attno = -1; (attno = bms_next_member(loader.captured, attno)) >= 0;)
			rs->fs.captured[i++] = attno;
		load_null_alarms(rs, ra_read_null_alarms(stream_id, loader.snapshot));
	}
	if (loader.names.rel != NULL)
		relation_close(loader.names.rel, AccessShareLock);
	UnregisterSnapshot(loader.snapshot);
	ra_settings_leave(nestlevel);

	if (uses != NULL)
	{
		MemoryContextSwitchTo(caller);
		uses->exprs = copyObject(uses->exprs);
		uses->columns = bms_copy(uses->columns);
		uses->roles = list_copy(uses->roles);
		if (uses->excess != NULL)
			uses->excess = pstrdup(uses->excess);
	}
	MemoryContextSetParent(rs->fs.cxt, parent);
	MemoryContextSwitchTo(caller);
	MemoryContextDelete(scratch);
	return rs;
}

const RaStorage *
ra_load_storage(RaRuleSet *rs, Oid relid)
{
	MemoryContext caller = MemoryContextSwitchTo(rs->fs.cxt);
	RaStorage  *storage = ra_storage_read(relid);

	rs->storage = lappend(rs->storage, storage);
	MemoryContextSwitchTo(caller);
	return storage;
}

/* Read the rows of the stream's present references, features, models and rules */
static RaVersion
read_config(const RaLoader *loader)
{
	int32		stream_id = loader->stream->stream_id;

	return (RaVersion) {
		.references = ra_read_references(stream_id, loader->snapshot),
		.features = ra_read_features(stream_id, loader->snapshot),
		.models = ra_read_models(stream_id, loader->snapshot, false),
		.rules = ra_read_rules(stream_id, loader->snapshot)
	};
}

/* Find what screens need, and reduce "config" to that if the rule set is for them */
static void
choose_objects(RaLoader *loader, RaVersion *config)
{
	RaRuleSet  *rs = loader->rs;
	ListCell   *lc;

	/* the check of a change counts all measures of an entity together, since a screen may go */
	loader->separate = ra_find_screens(loader->names.rel, rs) && loader->uses == NULL;
	if (config->reader != NULL)
		loader->separate = config->reader->separate;
	ra_mark_screened(config, &loader->options);

	/* screens and other nodes must make the same choice, and know only the screened features */
	if (loader->uses == NULL && config->reader == NULL)
		ra_mark_short(config->features, loader->separate || rs->fs.placement != NULL);
	foreach(lc, config->models)
		rs->screens_less |= !((RaModelRow *) lfirst(lc))->screened;
	foreach(lc, config->features)
	{
		const RaFeatureRow *row = lfirst(lc);
		MemoryContext old = MemoryContextSwitchTo(rs->fs.cxt);
		List	   *names = NIL;
		ListCell   *name;

		rs->screens_less |= !row->screened;
		foreach(name, rs->kind == RA_FOR_SCREENS ? row->entity : NIL)
			names = lappend(names, makeString(pstrdup(lfirst(name))));
		if (names != NIL)
			rs->feature_entities = list_append_unique(rs->feature_entities, names);
		MemoryContextSwitchTo(old);
	}
	if (rs->kind != RA_FOR_SCREENS)
		return;
	ra_keep_screened(config);

	/* the log of refused rows must have the columns that the other rules and features read */
	loader->captured = ra_add_layout_columns(loader->captured, loader->names.rel, rs->layout_id);
}

static void
load_rescored(RaLoader *loader, List *names)
{
	ListCell   *lc;

	foreach(lc, names)
	{
		AttrNumber	attno = ra_column_by_name(loader->names.rel, lfirst(lc));
		MemoryContext old;

		if (attno == 0)
			continue;
		loader->captured = bms_add_member(loader->captured, attno);
		if (loader->uses != NULL)
			loader->uses->columns = bms_add_member(loader->uses->columns, attno);
		old = MemoryContextSwitchTo(loader->rs->fs.cxt);
		loader->rs->rescored = lappend_int(loader->rs->rescored, attno);
		MemoryContextSwitchTo(old);
	}
}

/* A column that no rule or feature uses any more does not matter */
static void
load_null_alarms(RaRuleSet *rs, List *rows)
{
	ListCell   *lc;

	if (rows == NIL)
		return;
	rs->null_alarms = MemoryContextAlloc(rs->fs.cxt, list_length(rows) * sizeof(RaNullAlarm));
	foreach(lc, rows)
	{
		const RaNullAlarmRow *row = lfirst(lc);
		AttrNumber	attno = get_attnum(rs->fs.relid, row->column);

		for (int i = 0; i < rs->fs.ncaptured; i++)
		{
			if (rs->fs.captured[i] == attno)
				rs->null_alarms[rs->nnull_alarms++] = (RaNullAlarm) {row->alarm_id, i, 0};
		}
	}
}

/*
 * What does not depend on features and rules.  False: the stream is broken.
 */
static bool
load_stream(RaLoader *loader)
{
	RaRuleSet  *rs = loader->rs;
	RaStreamRow *stream = loader->stream;

	rs->fs.stream_id = stream->stream_id;
	rs->fs.name = MemoryContextStrdup(rs->fs.cxt, stream->name);
	rs->fs.relid = stream->relid;
	rs->fs.version = stream->version;
	rs->epoch = stream->epoch;
	rs->was_published = stream->was_published;
	rs->review_at = stream->review_at;
	rs->deny_at = stream->deny_at;
	rs->suppress = stream->suppress;
	rs->audit_share = ra_read_audit_share(stream->stream_id, loader->snapshot);
	rs->layout_id = stream->layout_id;

	if (loader->names.rel == NULL)
		rs->broken = psprintf("its table (OID %u) no longer exists", stream->relid);
	else
		rs->broken = find_stream_columns(loader);
	if (rs->broken != NULL)
	{
		rs->broken = MemoryContextStrdup(rs->fs.cxt, rs->broken);
		return false;
	}
	return true;
}

/*
 * Find key and time; returns what is wrong, or NULL
 */
static char *
find_stream_columns(RaLoader *loader)
{
	RaRuleSet  *rs = loader->rs;
	Relation	rel = loader->names.rel;
	const char *relname = RelationGetRelationName(rel);
	MemoryContext old;
	AttrNumber *key;
	int			nkey = 0;
	ListCell   *lc;
	Oid			type;

	if (rel->rd_rel->relkind != RELKIND_RELATION &&
		rel->rd_rel->relkind != RELKIND_PARTITIONED_TABLE)
		return psprintf("\"%s\" is not a table", relname);

	key = palloc(Max(list_length(loader->stream->key), 1) * sizeof(AttrNumber));
	foreach(lc, loader->stream->key)
	{
		const char *name = lfirst(lc);
		AttrNumber	attno = ra_column_by_name(rel, name);

		if (attno == 0)
			return psprintf("key column \"%s\" of table \"%s\" no longer exists", name, relname);
		type = getBaseType(TupleDescAttr(RelationGetDescr(rel), attno - 1)->atttypid);
		if (!OidIsValid(lookup_type_cache(type, TYPECACHE_HASH_EXTENDED_PROC)->hash_extended_proc))
			return psprintf("key column \"%s\" of table \"%s\" has type %s, which cannot be hashed",
							name, relname, format_type_be(type));
		key[nkey++] = attno;
		loader->captured = bms_add_member(loader->captured, attno);
	}

	rs->fs.time_attno = ra_column_by_name(rel, loader->stream->event_time);
	if (rs->fs.time_attno == 0)
		return psprintf("event time column \"%s\" of table \"%s\" no longer exists",
						loader->stream->event_time, relname);
	type = getBaseType(TupleDescAttr(RelationGetDescr(rel), rs->fs.time_attno - 1)->atttypid);
	if (type != TIMESTAMPTZOID && type != TIMESTAMPOID && type != DATEOID)
		return psprintf("event time column \"%s\" of table \"%s\" has type %s, which is no timestamp or date",
						loader->stream->event_time, relname, format_type_be(type));
	rs->fs.time_type = type;
	loader->captured = bms_add_member(loader->captured, rs->fs.time_attno);

	if (loader->uses != NULL)
		loader->uses->columns = bms_copy(loader->captured);

	old = MemoryContextSwitchTo(rs->fs.cxt);
	rs->fs.key = ra_columns_build(rel, nkey, key);
	rs->fs.row = MakeSingleTupleTableSlot(CreateTupleDescCopy(RelationGetDescr(rel)),
									   &TTSOpsVirtual);
	rs->fs.estate = CreateExecutorState();
	rs->fs.econtext = CreateExprContext(rs->fs.estate);
	rs->fs.econtext->ecxt_scantuple = rs->fs.row;
	MemoryContextSwitchTo(old);
	return NULL;
}

char *
ra_load_object(RaLoader *loader, Oid owner, bool in_use, void (*step) (void *arg), void *arg)
{
	int			lock_timeout = ra_budget_wait_briefly();
	char	   *error = ra_attempt_stored(&loader->stored, owner, step, arg);

	LockTimeout = lock_timeout;
	if (loader->stored.needs_role && in_use && loader->uses != NULL)
		loader->uses->roles = list_append_unique_oid(loader->uses->roles, owner);
	loader->stored.stand_in = false;
	return error;
}

void
ra_add_problem(RaRuleSet *rs, const char *kind, const char *name, const char *error, int errcode,
			   const char *hint)
{
	MemoryContext old = MemoryContextSwitchTo(rs->fs.cxt);

	if (rs->problems == NULL)
		rs->problems = palloc(sizeof(RaProblem));
	else
		rs->problems = repalloc(rs->problems, (rs->nproblems + 1) * sizeof(RaProblem));
	rs->problems[rs->nproblems].kind = kind;
	rs->problems[rs->nproblems].name = pstrdup(name);
	rs->problems[rs->nproblems].error = pstrdup(error);
	rs->problems[rs->nproblems].errcode = errcode;
	rs->problems[rs->nproblems].hint = hint != NULL ? pstrdup(hint) : NULL;
	rs->nproblems++;
	MemoryContextSwitchTo(old);
}

bool
ra_ruleset_met_lock(const RaRuleSet *rs)
{
	for (int i = 0; i < rs->nproblems; i++)
	{
		if (rs->problems[i].errcode == ERRCODE_LOCK_NOT_AVAILABLE)
			return true;
	}
	return false;
}

char *
ra_ruleset_problem(const RaRuleSet *rs, bool plain)
{
	const RaProblem *first = rs->problems;

	if (rs->broken != NULL)
		return rs->broken;
	if (rs->nproblems == 0)
		return NULL;
	return psprintf("%s \"%s\": %s%s", first->kind, first->name,
					plain ? ra_plain_error(first->errcode) : first->error,
					rs->nproblems == 1 ? "" : psprintf(" (and %d more)", rs->nproblems - 1));
}


/*
 * Features
 */

static void
load_features(RaLoader *loader, List *rows)
{
	RaRuleSet  *rs = loader->rs;
	int			n = list_length(rows);
	ListCell   *lc;

	ra_load_sources(loader, rows);
	loader->names.nfeatures = 0;	/* until features with "last", which may use others */
	loader->names.features = palloc0(Max(n, 1) * sizeof(RaFeatureName));
	loader->drafts = palloc0(Max(n, 1) * sizeof(RaFeatureDraft));
	loader->measure_keys = palloc0(Max(n, 1) * sizeof(List *));

	rs->fs.entities = MemoryContextAllocZero(rs->fs.cxt, Max(n, 1) * sizeof(RaEntity));
	rs->fs.lookups = MemoryContextAllocZero(rs->fs.cxt, Max(n, 1) * sizeof(RaLookup));
	rs->fs.features = MemoryContextAllocZero(rs->fs.cxt, Max(n, 1) * sizeof(RaFeature));

	for (int pass = 0; pass < 3; pass++)
	{
		loader->names.nfeatures = pass == 2 ? n : 0;
		foreach(lc, rows)
		{
			RaFeatureDraft *draft = &loader->drafts[foreach_current_index(lc)];
			RaFeatureName *name = &loader->names.features[foreach_current_index(lc)];
			RaFeatureRow *row = lfirst(lc);

			if (pass == 0)
				*name = ra_feature_name(row, -1);
			if (pass != loading_pass(row))
				continue;
			draft->loader = loader;
			draft->row = ra_without_drafts(loader, row);
			name->error = draft->error = ra_load_object(loader, row->owner, true, load_feature, draft);
			draft->errcode = ra_attempt_errcode();
			draft->hint = ra_attempt_hint();
			if (draft->error != NULL)
				continue;
			name->type = draft->feature.result_type;
			name->collation = draft->feature.collation;
		}
	}

	/* their final order is that of their ids, without the broken ones */
	for (int i = 0; i < n; i++)
	{
		RaFeatureDraft *draft = &loader->drafts[i];

		if (draft->error != NULL)
		{
			ra_add_problem(rs, "feature", draft->row->name, draft->error, draft->errcode,
						   draft->hint);
			continue;
		}
		loader->names.features[i].slot = rs->fs.nfeatures;
		draft->feature.screened = draft->row->screened;
		rs->fs.features[rs->fs.nfeatures++] = draft->feature;
	}
	for (int f = 0; f < rs->fs.nfeatures; f++)
	{
		foreach(lc, rs->fs.features[f].last != NULL ? rs->fs.features[f].last->nested : NIL)
			lfirst_int(lc) = loader->names.features[lfirst_int(lc)].slot;
	}
}

/*
 * In which of three passes is a feature loaded?  count(x) can share the measure of another function
 * over x, and a feature with "last" can name the others.
 */
static int
loading_pass(const RaFeatureRow *row)
{
	if (row->last > 0)
		return 2;
	return strcmp(row->function, "count") == 0 && row->value != NULL ? 1 : 0;
}

static void
make_values_slot(RaRuleSet *rs)
{
	MemoryContext old = MemoryContextSwitchTo(rs->fs.cxt);
	TupleDesc	desc = CreateTemplateTupleDesc(rs->fs.nfeatures + rs->nmodels);

	for (int i = 0; i < rs->fs.nfeatures; i++)
		TupleDescInitEntry(desc, i + 1, rs->fs.features[i].name, rs->fs.features[i].result_type, -1,
						   0);
	for (int m = 0; m < rs->nmodels; m++)
		TupleDescInitEntry(desc, rs->fs.nfeatures + m + 1, rs->models[m].expr.name, FLOAT8OID, -1,
						   0);
	ra_finish_desc(desc);
	rs->fs.values = MakeSingleTupleTableSlot(desc, &TTSOpsVirtual);
	rs->fs.econtext->ecxt_outertuple = rs->fs.values;
	MemoryContextSwitchTo(old);
}

/*
 * A step of ra_attempt(): the rule set is changed only when nothing can go
 * wrong any more (new entities and measures without a feature do no harm).
 */
static void
load_feature(void *arg)
{
	RaFeatureDraft *draft = arg;
	RaFeatureRow *row = draft->row;
	RaLoader   *loader = draft->loader;
	RaNames		names = loader->names;
	RaFeature  *feature = &draft->feature;
	List	   *entity_parts;
	List	   *lookup_parts;
	AttrNumber *lookup;
	Node	   *value = NULL;
	Node	   *filter = NULL;
	Node	   *since = NULL;
	RaValueClass value_class;
	RaCounts	counts;
	int			entity_index;
	bool		varlena;

	ra_loading_begin();
	if (row->source_id != 0)
	{
		note_uses(draft, ra_load_source_feature(loader, draft));
		return;
	}
	if (!ra_aggregate_read(row->function, &feature->function, &feature->fraction))
		elog(ERROR, "unknown function \"%s\"", row->function);
	feature->written = feature->function;
	entity_parts = ra_entity_stored(&names, row->entity, row->entity_sql, row->owner);
	lookup_parts = ra_entity_check(&names, entity_parts, &names,
								   ra_entity_stored(&names, row->lookup, row->lookup_sql, row->owner));
	ra_check_within(&row->within, &feature->span, &feature->span_months);

	if (ra_calendar_zone_name(row->since) != NULL)
		ra_calendar_load(feature, row->since, &loader->rs->fs);
	else if (row->since != NULL)
		since = ra_expr_parse(&names, row->since, RA_EXPR_FILTER, row->owner);
	names.with_event = row->last > 0 || feature->function == RA_AGG_HOPS;
	if (row->value != NULL)
		value = ra_expr_parse(&names, row->value, RA_EXPR_VALUE, row->owner);
	if (row->filter != NULL)
		filter = ra_expr_parse(&names, row->filter, RA_EXPR_FILTER, row->owner);
	ra_aggregate_types(feature->function,
					   value != NULL ? getBaseType(exprType(value)) : InvalidOid,
					   &value_class, &feature->result_type);
	if (row->proposed)
		ra_check_feature_type(row->owner, feature->result_type, RelationGetRelid(names.rel));
	if (type_is_collatable(feature->result_type))
		feature->collation = exprCollation(value);

	feature->feature_id = row->feature_id;
	feature->stamp = (uint64) row->feature_id << 32 | row->xmin;
	feature->name = MemoryContextStrdup(loader->rs->fs.cxt, row->name);
	feature->include_current = row->include_current;
	getTypeOutputInfo(feature->result_type, &feature->result_output, &varlena);
	get_typlenbyval(feature->result_type, &feature->result_typlen, &feature->result_typbyval);

	if (feature->function == RA_AGG_HOPS)
	{
		ra_load_hops(loader, draft, entity_parts, lookup_parts, value, filter);

		/* of the value, which is a pair of columns, only these are used */
		note_uses(draft, list_make4(entity_parts, lookup_parts, ((RowExpr *) value)->args, filter));
		return;
	}
	counts = strcmp(row->counts, "stored") == 0 ? RA_COUNTS_STORED :
		strcmp(row->counts, "refused") == 0 ? RA_COUNTS_REFUSED : RA_COUNTS_ALL;

	/* a row that is being scored is no refused attempt, even once it is logged as one */
	if (counts == RA_COUNTS_REFUSED)
		feature->include_current = false;
	if (feature->function == RA_AGG_FIRST_SEEN)
	{
		feature->span = RA_FOREVER;
		feature->span_months = 0;
	}
	lookup = ra_load_parts(loader, row, lookup_parts);
	entity_index = find_entity(loader, list_length(entity_parts),
							   ra_load_parts(loader, row, entity_parts), counts,
							   feature->function == RA_AGG_FIRST_SEEN ? RA_EARLIEST : 0, row,
							   lookup);
	if (row->last > 0 || (feature->function == RA_AGG_LAG && feature->fraction > 1))
		ra_load_last(loader, draft, entity_index, value, filter);
	else
		feature->measure = ra_find_measure(loader, entity_index, row, feature->function, value,
										   filter);
	/* whose value it is, NULL or not */
	if (feature->function == RA_AGG_LAG)
		feature->which = ra_find_measure(loader, entity_index, row, RA_AGG_COUNT, NULL, filter);
	feature->since = -1;
	if (ra_is_calendar_call(row->since))
	{
		FuncExpr   *call = (FuncExpr *) since;

		if (!IsA(call, FuncExpr))
			elog(ERROR, "\"since\" of feature \"%s\" is no call of calendar()", row->name);
		ra_calendar_load_call(feature, call,
							  ra_load_parts(loader, row, list_copy_tail(call->args, 1)),
							  &loader->rs->fs);
	}
	else if (since != NULL)
	{
		RaFeatureRow begin = *row;

		begin.value = NULL;
		begin.filter = row->since;
		feature->since = ra_find_measure(loader, entity_index, &begin, RA_AGG_COUNT, NULL, since);
	}
	feature->lookup = find_lookup(loader, entity_index, list_length(lookup_parts), lookup);
	note_uses(draft, list_make5(entity_parts, lookup_parts, value, filter, since));
}

/* Capture the columns that a feature's parsed expressions read, and note what they use */
static void
note_uses(RaFeatureDraft *draft, List *exprs)
{
	RaLoader   *loader = draft->loader;
	ListCell   *lc;

	draft->columns = ra_columns_behind(&loader->rs->fs, (Node *) exprs, NULL);
	loader->captured = ra_expr_columns((Node *) exprs, loader->captured);
	if (loader->uses == NULL)
		return;
	loader->uses->columns = ra_expr_columns((Node *) exprs, loader->uses->columns);

	/* the dependency code cannot walk a list of lists */
	foreach(lc, exprs)
	{
		Node	   *expr = lfirst(lc);

		if (expr != NULL)
			loader->uses->exprs = list_concat(loader->uses->exprs,
											  IsA(expr, List) ? (List *) expr : list_make1(expr));
	}
}

/*
 * The entity of these columns in whatever order; lookup is put into its order.  Those that have
 * refused rows in their windows are others, and so are those that have the first events only.
 * So are those with another delay, since a window remembers where its latest ranges ended.
 */
static int
find_entity(RaLoader *loader, int n, const AttrNumber *entity, RaCounts counts, uint32 earliest,
			const RaFeatureRow *row, AttrNumber *lookup)
{
	RaRuleSet  *rs = loader->rs;
	int64		delay = row->delay.day * USECS_PER_DAY + row->delay.time;
	AttrNumber *reordered = palloc(n * sizeof(AttrNumber));
	bool		shared = ra_entity_is_shared(&rs->fs, n, entity, lookup);

	/* nodes must agree on shared windows, whichever of them have a screen */
	bool		apart = !row->screened && (loader->separate || (shared && loader->uses == NULL));
	bool		has_twin = false;
	RaEntity   *e;
	StringInfoData label;
	MemoryContext old;

	for (int i = 0; i < rs->fs.nentities; i++)
	{
		int			matched = 0;

		e = &rs->fs.entities[i];
		if (e->columns.n != n || e->counts != counts || e->spec.earliest != earliest ||
			e->delay != delay || !ra_entity_has_windows(e) || e->shared != shared)
			continue;
		for (int j = 0; j < n; j++)
		{
			for (int k = 0; k < n; k++)
			{
				if (entity[k] == e->columns.attnos[j])
				{
					reordered[j] = lookup[k];
					matched++;
					break;
				}
			}
		}

		/* only twins need different names, so adding a screen leaves other windows valid */
		if (matched == n && e->apart != apart)
		{
			e->unscreened = e->apart;
			has_twin = true;
		}
		else if (matched == n && e->is_short == row->is_short)
		{
			memcpy(lookup, reordered, n * sizeof(AttrNumber));
			return i;
		}
	}

	e = &rs->fs.entities[rs->fs.nentities];
	memset(e, 0, sizeof(RaEntity));
	e->columns = ra_load_columns(loader, n, entity);
	old = MemoryContextSwitchTo(rs->fs.cxt);
	e->counts = counts;
	e->delay = delay;
	e->shared = shared;
	e->apart = apart;
	e->unscreened = apart && has_twin;
	e->is_short = row->is_short;
	e->spec.earliest = earliest;
	e->measures = palloc0(RA_MAX_MEASURES * sizeof(RaMeasure));
	initStringInfo(&label);
	for (int i = 0; i < n; i++)
		appendStringInfo(&label, "%s%s", i > 0 ? ", " : "", e->columns.names[i]);
	e->label = n > 0 ? label.data : RA_ALL_ROWS;
	MemoryContextSwitchTo(old);
	e->has_index = (n == 0 || !e->columns.computed) &&
		ra_entity_has_index(loader->names.rel, n, entity, rs->fs.time_attno);
	return rs->fs.nentities++;
}

static int
find_lookup(RaLoader *loader, int entity, int n, const AttrNumber *attnos)
{
	RaRuleSet  *rs = loader->rs;
	RaLookup   *l;

	for (int i = 0; i < rs->fs.nlookups; i++)
	{
		l = &rs->fs.lookups[i];
		if (l->entity == entity &&
			memcmp(l->columns.attnos, attnos, n * sizeof(AttrNumber)) == 0)
			return i;
	}
	l = &rs->fs.lookups[rs->fs.nlookups];
	memset(l, 0, sizeof(RaLookup));
	l->entity = entity;
	l->own = rs->fs.entities[entity].counts != RA_COUNTS_REFUSED &&
		memcmp(rs->fs.entities[entity].columns.attnos, attnos, n * sizeof(AttrNumber)) == 0;
	l->columns = ra_load_columns(loader, n, attnos);
	return rs->fs.nlookups++;
}

/* Version 1 adds nothing to a layout's description */
static void
append_hash_version(StringInfo buf, Oid type)
{
	if (ra_hash_version(type) > 1)
		appendStringInfo(buf, " hash %d", ra_hash_version(type));
}

/*
 * What can be said about entities only when all features are known
 */
static void
finish_entities(RaLoader *loader)
{
	RaRuleSet  *rs = loader->rs;
	uint64		storage = ((const RaStorage *) linitial(rs->storage))->stamp;
	StringInfoData buf;
	int			kept = 0;

	/* a broken feature may have left an entity that no other one has */
	for (int i = 0; i < rs->fs.nentities; i++)
	{
		bool		used = false;

		for (int j = 0; j < rs->fs.nlookups; j++)
		{
			if (rs->fs.lookups[j].entity == i)
			{
				rs->fs.lookups[j].entity = kept;
				used = true;
			}
		}
		if (used)
		{
			rs->fs.entities[kept] = rs->fs.entities[i];
			loader->measure_keys[kept++] = loader->measure_keys[i];
		}
	}
	rs->fs.nentities = kept;

	ra_features_arrange(&rs->fs);

	/* all that windows' contents depend on */
	initStringInfo(&buf);
	for (int i = 0; i < rs->fs.nentities; i++)
	{
		RaEntity   *e = &rs->fs.entities[i];
		ListCell   *lc;

		resetStringInfo(&buf);
		appendStringInfo(&buf, "%u %u time %d %u key", MyDatabaseId, rs->fs.relid,
						 rs->fs.time_attno, rs->fs.time_type);
		for (int j = 0; j < rs->fs.key.n; j++)
		{
			ra_type_nature(rs->fs.key.types[j], &rs->fs.nature);
			appendStringInfo(&buf, " %d %u %u", rs->fs.key.attnos[j], rs->fs.key.types[j],
							 rs->fs.key.collations[j]);
			append_hash_version(&buf, rs->fs.key.types[j]);
		}
		appendStringInfo(&buf, " counts %d earliest %u delay " INT64_FORMAT " entity", e->counts,
						 e->spec.earliest, e->delay);
		if (e->shared)
			appendStringInfoString(&buf, " shared");
		if (e->unscreened)
			appendStringInfoString(&buf, " unscreened");
		if (e->hops != NULL)
			appendStringInfo(&buf, " hops %d", i);
		if (e->source != NULL)
			appendStringInfo(&buf, " of source %d " UINT64_FORMAT, e->source->stream_id,
							 ra_source_entity(e)->layout_hash);
		for (int j = 0; j < e->columns.n; j++)
		{
			const RaComputed *computed = ra_computed(&rs->fs, e->columns.attnos[j]);

			ra_type_nature(e->columns.types[j], &rs->fs.nature);
			if (computed != NULL)
			{
				appendStringInfo(&buf, " (%s) %u", computed->identity, e->columns.types[j]);
				if (e->source == NULL)
					e->references |= ra_windows_use_references(&rs->fs, computed->state, true);
				continue;
			}
			appendStringInfo(&buf, " %d %u %u", e->columns.attnos[j], e->columns.types[j],
							 e->columns.collations[j]);
			append_hash_version(&buf, e->columns.types[j]);
		}
		e->identity_hash = hash_bytes_extended((unsigned char *) buf.data, buf.len, 0);
		foreach(lc, loader->measure_keys[i])
		{
			RaMeasure  *m = &e->measures[foreach_current_index(lc)];
			RaMeasureSpec *s = &e->spec.measures[foreach_current_index(lc)];

			ra_type_nature(m->type, &rs->fs.nature);
			appendStringInfo(&buf, "; %s class %d %u %u %d %d%d%d%d%d%d %d %d " INT64_FORMAT,
							 (char *) lfirst(lc),
							 (int) m->value_class, m->type, m->collation, s->kind,
							 s->always, s->sum, s->sumsq, s->minmax, s->decimal, s->distinct,
							 s->ranked, s->tallied, s->span);
			if (m->values_span > 0)
				appendStringInfo(&buf, " " INT64_FORMAT, m->values_span);
			if (m->value_class == RA_CLASS_HASH)
				append_hash_version(&buf, m->type);
			e->references |= ra_windows_use_references(&rs->fs, m->value, false) |
				ra_windows_use_references(&rs->fs, m->filter, false);
		}
		for (int r = 0; r < rs->fs.nreferences; r++)
		{
			if ((e->references & (1U << r)) != 0)
				appendStringInfo(&buf, "; %s", rs->fs.references[r].identity);
		}
		if (e->is_short)
			appendStringInfoString(&buf, "; short");
		if (e->spec.ordered)
			appendStringInfoString(&buf, "; ordered by key");
		foreach(lc, ra_shard_count(&rs->fs) > 0 ? ra_local_tables(&rs->fs) : NIL)
			appendStringInfo(&buf, "; shard %u", lfirst_oid(lc));
		e->values_hash = hash_bytes_extended((unsigned char *) buf.data, buf.len, 0);
		e->layout_hash = e->values_hash + storage;
		for (RaEntity *other = rs->fs.entities; other < e; other++)
		{
			if (other->identity_hash != e->identity_hash || other->is_short == e->is_short)
				continue;
			other->sibling_layout = e->values_hash;
			e->sibling_layout = other->values_hash;
		}
	}
}


/*
 * Rules
 */

static void
load_rules(RaLoader *loader, List *rows)
{
	RaRuleSet  *rs = loader->rs;
	int			room = 1;
	ListCell   *lc;

	foreach(lc, rows)
		room += ((RaRuleRow *) lfirst(lc))->former_condition != NULL ? 2 : 1;
	rs->rules = MemoryContextAllocZero(rs->fs.cxt, room * sizeof(RaRule));
	foreach(lc, rows)
	{
		add_rule(loader, lfirst(lc), false);
		if (((RaRuleRow *) lfirst(lc))->former_condition != NULL)
			add_rule(loader, lfirst(lc), true);
	}
	ra_rollout_prepare(rs);
	ra_load_hit_entities(rs);
}

/* Load a rule, or with "former" its second entry, and append it to rs->rules if it runs */
static void
add_rule(RaLoader *loader, const RaRuleRow *rule, bool former)
{
	static const char *const statuses[] = {"draft", "shadow", "active", "retired"};
	static const char *const severities[] = {"low", "medium", "high", "critical"};
	RaRuleSet  *rs = loader->rs;
	const RaRuleRow *row = former ? ra_former_rule(rule) : rule;
	RaRuleDraft draft = {.loader = loader, .row = row, .reason_owner = rule->owner};

	for (int i = 0; i < lengthof(statuses); i++)
	{
		if (strcmp(row->status, statuses[i]) == 0)
			draft.rule.status = (RaRuleStatus) i;
	}
	for (int i = 0; i < lengthof(severities); i++)
	{
		if (strcmp(row->severity, severities[i]) == 0)
			draft.rule.severity = (RaSeverity) i;
	}
	for (int i = 0; i <= RA_DENY && row->decision != NULL; i++)
	{
		if (strcmp(row->decision, ra_decision_names[i]) == 0)
			draft.rule.decision = (RaDecision) i;
	}
	draft.rule.decides = row->decision != NULL;
	draft.rule.priority = row->priority;
	draft.rule.at_least = ra_scan_calls(row->condition, "at_least");
	draft.rule.wait = row->wait.day * USECS_PER_DAY + row->wait.time;
	draft.runs = draft.rule.status == RA_RULE_SHADOW || draft.rule.status == RA_RULE_ACTIVE;
	if (draft.rule.wait > 0 && draft.rule.status != RA_RULE_RETIRED)
		add_wait(rs->fs.cxt, &rs->stages, &rs->nstages, draft.rule.wait);
	if (!draft.runs && loader->uses == NULL)
		return;

	draft.rule.expr.id = row->rule_id;
	draft.rule.expr.name = MemoryContextStrdup(rs->fs.cxt, row->name);
	draft.rule.points = row->points;
	draft.rule.suspended = row->suspended;
	draft.rule.rollout = row->rollout;
	draft.rule.changing = row->former_condition != NULL;
	draft.rule.former = former;
	draft.rule.is_limit = row->is_limit;
	draft.rule.reads_list = ra_scan_calls(row->condition, "in_list");
	rs->reads_lists |= draft.rule.reads_list;

	draft.error = ra_load_object(loader, row->owner, draft.rule.status != RA_RULE_RETIRED, load_rule,
								 &draft);
	if (draft.error != NULL)
	{
		ra_add_problem(rs, former ? "former condition of rule" : "rule", row->name, draft.error,
					   ra_attempt_errcode(), ra_attempt_hint());
		draft.rule.condition = NULL;
		draft.rule.error = MemoryContextStrdup(rs->fs.cxt, draft.error);
		draft.rule.errcode = ra_attempt_errcode();
		draft.rule.nreason = 0;
	}
	else
		ra_load_alert_text(loader, &draft.rule, row->entity_sql, draft.reason_owner, draft.runs);
	if (draft.runs)
		rs->rules[rs->nrules++] = draft.rule;
	if (draft.runs && draft.rule.wait > 0)
		add_wait(rs->fs.cxt, &rs->waits, &rs->nwaits, draft.rule.wait);
}

/* Insert a wait into a sorted array of n distinct ones */
static void
add_wait(MemoryContext cxt, int64 **waits, int *n, int64 wait)
{
	int			at = 0;

	while (at < *n && (*waits)[at] < wait)
		at++;
	if (at < *n && (*waits)[at] == wait)
		return;
	*waits = *waits == NULL ? MemoryContextAlloc(cxt, sizeof(int64)) :
		repalloc(*waits, (*n + 1) * sizeof(int64));
	memmove(*waits + at + 1, *waits + at, ((*n)++ - at) * sizeof(int64));
	(*waits)[at] = wait;
}

/*
 * Another step of ra_attempt()
 */
static void
load_rule(void *arg)
{
	RaRuleDraft *draft = arg;
	const RaRuleRow *row = draft->row;
	RaLoader   *loader = draft->loader;
	RaRuleSet  *rs = loader->rs;
	RaNames    *names = &loader->names;
	Node	   *condition;
	List	   *pieces;
	Bitmapset  *columns;
	MemoryContext old;
	ListCell   *lc;

	ra_loading_begin();
	condition = ra_expr_parse(names, row->condition, RA_EXPR_CONDITION, row->owner);
	pieces = ra_reason_parse(names, row->reason, draft->reason_owner);
	columns = ra_expr_columns(condition, NULL);

	draft->rule.owner = ra_stored_role(&loader->stored);
	draft->rule.nreason = 0;
	draft->rule.reason = MemoryContextAllocZero(rs->fs.cxt,
												list_length(pieces) * sizeof(RaReasonPart));
	foreach(lc, pieces)
	{
		RaReasonPiece *piece = lfirst(lc);
		RaReasonPart *part = &draft->rule.reason[draft->rule.nreason++];
		Oid			output = InvalidOid;
		bool		varlena;

		part->literal = MemoryContextStrdup(rs->fs.cxt, piece->literal);
		if (piece->attno > 0)
		{
			part->column = piece->attno;
			columns = bms_add_member(columns, piece->attno);
			getTypeOutputInfo(TupleDescAttr(RelationGetDescr(names->rel), piece->attno - 1)->atttypid,
							  &output, &varlena);
		}
		else if (piece->reference != NULL)
		{
			part->reference = piece->reference->paramid;
			(void) ra_use_references(&rs->fs, (Node *) piece->reference, true);
			getTypeOutputInfo(piece->reference->paramtype, &output, &varlena);
		}
		else if (piece->source != NULL)
			part->source = MemoryContextStrdup(rs->fs.cxt, piece->source);
		else if (piece->feature >= 0)
		{
			part->column = -(names->features[piece->feature].slot + 1);
			getTypeOutputInfo(names->features[piece->feature].type, &output, &varlena);
		}
		if (OidIsValid(output))
			fmgr_info_cxt(output, &part->output, rs->fs.cxt);
	}
	draft->rule.shown = ra_shown_prepare(rs, names, condition, &draft->rule);

	load_rule_entity(draft, condition);

	/* what is suspended perhaps for not ending isn't evaluated here either */
	if (!row->suspended || loader->uses != NULL)
	{
		Bitmapset  *read = ra_columns_behind(&rs->fs, condition, NULL);
		uint32		by_name = ra_references_by_name(&rs->fs, condition);

		draft->rule.may_wait = loader->stored.needs_role || ra_reference_params(condition, NIL) != NIL;
		draft->rule.may_vary = ra_expr_reads_clock(condition) ||
			(loader->stored.needs_role && contain_mutable_functions(condition));
		draft->rule.alert_on_refusal = row->alerts_by_default ?
			ra_reads_sanctions(&rs->fs, condition) : row->alert_on_refusal;
		draft->rule.is_binding = by_name != 0 || ra_reads_sanctions(&rs->fs, condition);
		draft->rule.needs_two = row->needs_two;
		draft->rule.refuses_quietly = row->alerts_by_default ? draft->rule.is_limit : !row->alert_on_refusal;
		draft->rule.shown_names = ra_readable_names(&rs->fs, by_name, draft->reason_owner);

		/* analysts must still see the names after the rule's owner has left */
		ra_load_hits(rs, &draft->rule, by_name,
					 draft->rule.owner == row->owner ? draft->reason_owner : BOOTSTRAP_SUPERUSERID);
		if (draft->rule.is_limit)
			ra_load_limit(loader, &draft->rule, condition, row->owner);
		else
			ra_load_warning(loader, &draft->rule, condition, row->owner);
		draft->rule.condition = ra_compile(loader, condition, &rs->nature);
		ra_add_lookups(rs, draft->rule.condition, &draft->rule.lookups);
		ra_load_list_tests(loader, &draft->rule, condition);
		old = MemoryContextSwitchTo(rs->fs.cxt);
		draft->rule.columns = bms_copy(read);
		draft->rule.features = ra_features_used(rs, draft->rule.condition);
		draft->rule.models = ra_models_used(rs, draft->rule.condition);
		draft->rule.hops = ra_hops_used(rs, draft->rule.condition);
		if (draft->rule.wait == 0 && !draft->rule.changing)
			draft->rule.guard = ra_guard_find(draft->rule.condition->expr);
		ra_split_condition(loader, &draft->rule);
		MemoryContextSwitchTo(old);
	}

	if (draft->runs)
		loader->captured = bms_add_members(loader->captured, columns);
	if (loader->uses != NULL)
	{
		loader->uses->columns = bms_add_members(loader->uses->columns, columns);
		loader->uses->exprs = lappend(loader->uses->exprs, condition);
	}
}

/* Find the entity of the rule's alerts: the one that it names, or else that of its first feature */
static void
load_rule_entity(RaRuleDraft *draft, Node *condition)
{
	RaLoader   *loader = draft->loader;
	RaRule	   *rule = &draft->rule;

	if (draft->row->entity_sql != NULL)
		return;					/* see ra_load_alert_text() */
	if (draft->row->entity != NIL)
		rule->entity = ra_load_named_entity(loader, draft->row->entity, draft->runs);
	else if (draft->runs)
		rule->entity = ra_load_lookup_entity(loader, ra_first_lookup(loader, condition));
	if (rule->entity != NULL && rule->entity->n > 0)
		rule->rollout_entity = rule->entity;
	else if (rule->rollout < 100 && loader->options.entity != NIL && loader->rs->entity == NULL)
	{
		/* the rollout would choose other entities without the stream's: raise the error about it */
		(void) ra_load_named_entity(loader, loader->options.entity, false);
	}
}

