/*
 * setup.c
 *	  Tells which triggers a screened table has, and which options its stream has.
 */
#include "postgres.h"

#include "catalog/pg_trigger.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"

#include "base/extension.h"
#include "capture/bypass/replicated.h"
#include "capture/capture.h"
#include "rules/api/assess.h"
#include "rules/load/catalog/config.h"
#include "screen/row/setup.h"

const Trigger *
ra_screen_trigger(Relation rel)
{
	Oid			function = ra_screen_function();

	/* the source has committed a replicated row, so refusing it would only stop the subscription */
	for (int i = 0; i < rel->trigdesc->numtriggers && !ra_replicated_is_settled(); i++)
	{
		Trigger    *trigger = &rel->trigdesc->triggers[i];

		if (trigger->tgfoid == function && TRIGGER_FOR_INSERT(trigger->tgtype) &&
			ra_trigger_fires(trigger))
			return CopyTriggerDesc(&(TriggerDesc) {.triggers = trigger, .numtriggers = 1})->triggers;
	}
	return NULL;
}

bool
ra_has_later_triggers(Relation rel, const Trigger *trigger, int16 event)
{
	const TriggerDesc *desc = rel->trigdesc;
	int			i = 0;

	while (i < desc->numtriggers && desc->triggers[i].tgoid != trigger->tgoid)
		i++;
	for (i++; i < desc->numtriggers; i++)
	{
		if (TRIGGER_TYPE_MATCHES(desc->triggers[i].tgtype, TRIGGER_TYPE_ROW, TRIGGER_TYPE_BEFORE,
								 event))
			return true;
	}
	return false;
}

bool
ra_is_capture_trigger(const Trigger *trigger)
{
	Oid			function = trigger->tgfoid;

	return !trigger->tgisinternal && TRIGGER_FOR_ROW(trigger->tgtype) &&
		strcmp(get_func_name(function), "capture") == 0 &&
		strcmp(get_namespace_name(get_func_namespace(function)), RA_EXTENSION) == 0;
}

bool
ra_has_lifecycle(int32 stream_id)
{
	const RaRuleSet *rs = ra_assess_ruleset_ready(stream_id);

	return rs != NULL ? rs->lifecycle.declared : ra_read_options(stream_id, NULL).has_lifecycle;
}

bool
ra_has_reviews(int32 stream_id)
{
	const RaRuleSet *rs = ra_assess_ruleset_ready(stream_id);

	return rs != NULL ? rs->has_reviews :
		ra_read_options(stream_id, NULL).on_review_timeout != NULL;
}
