/*
 * screened.c
 *	  Finds the part of a stream's configuration that screens need.
 *
 * Only active rules without a wait can decide a payment.  A screen therefore has a rule set of its
 * own, with just these rules and the models, features and references that they use.  Everything
 * else is never parsed, locked or computed in a payment's session, so it can neither slow the
 * payment down nor make it fail.
 *
 * The screen reads the windows that the worker maintains, so both must lay them out alike.  The
 * complete rule set therefore keeps the other features in windows of their own (RaEntity.apart).
 * As a result, adding such a feature does not invalidate the windows that payments read either.
 *
 * Uses are found by the names in the stored texts, because analyzing a text would lock the tables
 * that it mentions.  A false match, such as a column that is named like a feature, only makes a screen load more than
 * it needs.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/pg_trigger.h"
#include "utils/fmgroids.h"
#include "utils/memutils.h"
#include "utils/rel.h"

#include "base/citus.h"
#include "capture/capture.h"
#include "capture/layout.h"
#include "rules/load/catalog/screen_arguments.h"
#include "rules/load/rules/screened.h"
#include "rules/text/scanner.h"

static void mark_texts(RaVersion *config, const char *expression, const char *reason);
static void mark_name(RaVersion *config, const char *name);
static void mark_model(RaVersion *config, RaModelRow *model);
static void mark_feature(RaVersion *config, RaFeatureRow *feature);
static void mark_reference(RaVersion *config, RaReferenceDefinition *reference);

void
ra_mark_screened(RaVersion *config, const RaOptionsRow *options)
{
	MemoryContext tokens = AllocSetContextCreate(CurrentMemoryContext, "risk_alert tokens",
												 ALLOCSET_DEFAULT_SIZES);
	MemoryContext caller = MemoryContextSwitchTo(tokens);
	ListCell   *lc;

	mark_texts(config, options->amount_sql, NULL);
	mark_texts(config, options->has_lifecycle ? options->parties : NULL, NULL);
	foreach(lc, config->features)
	{
		if (((RaFeatureRow *) lfirst(lc))->screened)
			mark_feature(config, lfirst(lc));
	}
	foreach(lc, config->rules)
	{
		const RaRuleRow *rule = lfirst(lc);

		if (!ra_rule_row_is_screened(rule))
			continue;
		mark_texts(config, rule->condition, rule->reason);
		mark_texts(config, rule->former_condition, NULL);
		mark_texts(config, rule->entity_sql, NULL);
		MemoryContextReset(tokens);
	}
	MemoryContextSwitchTo(caller);
	MemoryContextDelete(tokens);
}

/* Mark every object that a canonical expression or a reason names.  Either may be NULL. */
static void
mark_texts(RaVersion *config, const char *expression, const char *reason)
{
	ListCell   *lc;

	foreach(lc, ra_scan_identifiers(expression, reason))
		mark_name(config, lfirst(lc));
}

/* Mark the objects of this name, and what they use in turn */
static void
mark_name(RaVersion *config, const char *name)
{
	ListCell   *lc;

	foreach(lc, config->features)
	{
		RaFeatureRow *feature = lfirst(lc);

		if (!feature->screened && strcmp(feature->name, name) == 0)
			mark_feature(config, feature);
	}
	foreach(lc, config->references)
	{
		RaReferenceDefinition *reference = lfirst(lc);

		if (!reference->screened && strcmp(reference->name, name) == 0)
			mark_reference(config, reference);
	}

	/* rules read only the first model with this name; its other versions are challengers */
	foreach(lc, config->models)
	{
		RaModelRow *model = lfirst(lc);

		if (strcmp(model->name, name) != 0)
			continue;
		if (!model->screened)
			mark_model(config, model);
		break;
	}
}

/* Mark a model and its inputs */
static void
mark_model(RaVersion *config, RaModelRow *model)
{
	ListCell   *lc;

	model->screened = true;
	foreach(lc, model->inputs)
		mark_texts(config, lfirst(lc), NULL);
}

/* Mark a feature and what it uses.  If it has a source, only its lookup refers to this stream. */
static void
mark_feature(RaVersion *config, RaFeatureRow *feature)
{
	feature->screened = true;
	mark_texts(config, feature->lookup_sql, NULL);
	if (feature->source_id != 0)
		return;
	mark_texts(config, feature->entity_sql, NULL);
	mark_texts(config, feature->value, NULL);
	mark_texts(config, feature->filter, NULL);
	mark_texts(config, feature->since, NULL);
}

/* Mark a reference and the earlier ones that it uses */
static void
mark_reference(RaVersion *config, RaReferenceDefinition *reference)
{
	reference->screened = true;
	mark_texts(config, reference->match, NULL);
	mark_texts(config, reference->order_by, NULL);
}

void
ra_keep_screened(RaVersion *config)
{
	ListCell   *lc;

	foreach(lc, config->references)
	{
		if (!((RaReferenceDefinition *) lfirst(lc))->screened)
			config->references = foreach_delete_current(config->references, lc);
	}
	foreach(lc, config->features)
	{
		if (!((RaFeatureRow *) lfirst(lc))->screened)
			config->features = foreach_delete_current(config->features, lc);
	}
	foreach(lc, config->models)
	{
		if (!((RaModelRow *) lfirst(lc))->screened)
			config->models = foreach_delete_current(config->models, lc);
	}
	foreach(lc, config->rules)
	{
		if (!ra_rule_row_is_screened(lfirst(lc)))
			config->rules = foreach_delete_current(config->rules, lc);
	}
}

bool
ra_find_screens(Relation rel, RaRuleSet *rs)
{
	bool		partitioned = rel->rd_rel->relkind == RELKIND_PARTITIONED_TABLE;
	Relation	triggers = table_open(TriggerRelationId, AccessShareLock);
	Oid			screen = ra_screen_function();
	bool		found = false;
	ScanKeyData key;
	SysScanDesc scan;
	HeapTuple	tuple;

	/* a partition can have a screen of its own, so for a partitioned table scan all of pg_trigger */
	ScanKeyInit(&key, Anum_pg_trigger_tgrelid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(RelationGetRelid(rel)));
	scan = systable_beginscan(triggers, TriggerRelidNameIndexId, !partitioned, NULL,
							  partitioned ? 0 : 1, &key);
	rs->on_failure = RA_FAIL_OPEN;
	while (HeapTupleIsValid(tuple = systable_getnext(scan)))
	{
		Form_pg_trigger trigger = (Form_pg_trigger) GETSTRUCT(tuple);
		RaScreenArguments parsed;

		if (trigger->tgfoid != screen ||
			(trigger->tgrelid != RelationGetRelid(rel) &&
			 (OidIsValid(trigger->tgparentid) ||
			  ra_root_table(trigger->tgrelid) != RelationGetRelid(rel))))
			continue;
		found = true;
		parsed = ra_parse_screen_row(tuple, RelationGetDescr(triggers));
		rs->marks |= parsed.marks;
		rs->pending |= parsed.concurrency == RA_CONCURRENCY_PENDING;
		rs->on_failure = Max(rs->on_failure, parsed.on_failure);
	}
	systable_endscan(scan);
	table_close(triggers, AccessShareLock);
	return found;
}

Bitmapset *
ra_add_layout_columns(Bitmapset *columns, Relation rel, int32 layout_id)
{
	TupleDesc	desc = RelationGetDescr(rel);
	int			natts = 0;
	const Oid  *types = ra_layout_types(layout_id, &natts);

	for (int i = 0; types != NULL && i < Min(natts, desc->natts); i++)
	{
		if (OidIsValid(types[i]) && !TupleDescAttr(desc, i)->attisdropped)
			columns = bms_add_member(columns, i + 1);
	}
	return columns;
}
