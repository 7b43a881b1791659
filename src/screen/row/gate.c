/*
 * gate.c
 *	  Keeps guarded payments from passing while the library and the extension differ in version.
 *
 * No rule set can be loaded then (base/extension.c), so on_failure decides each row, and limits
 * refuse it.  That is not enough where a life cycle or a review guards the row, since those need
 * the rules and the table of reviews.  So these changes fail, with the hint to update:
 *
 *	- every INSERT and UPDATE in a stream with a life cycle;
 *	- in a stream with reviews, every UPDATE, and an INSERT that on_failure would have reviewed;
 *	- an UPDATE of a row whose stored decision is not approve.
 *
 * A replicated row is only captured, since its source has committed it.
 */
#include "postgres.h"

#include "catalog/pg_trigger.h"

#include "base/extension.h"
#include "capture/bypass/replicated.h"
#include "screen/row/gate.h"
#include "screen/row/mark.h"
#include "screen/row/setup.h"

void
ra_gate_statement(RaScreen *screen)
{
	bool		may_review = screen->on_failure == RA_FAIL_SAFE ||
		screen->on_failure == RA_FAIL_REVIEW;

	if (!ra_replicated_is_settled() &&
		(ra_has_lifecycle(screen->stream_id) || (may_review && ra_has_reviews(screen->stream_id))))
		ra_check_version();

	/* a skipped row would be lost, since its refusal is recorded without its values */
	if (screen->on_deny == RA_DENY_SKIP)
		screen->on_deny = RA_DENY_ERROR;
}

void
ra_gate_stored(int32 stream_id, Relation rel, TupleTableSlot *old)
{
	const Trigger *trigger = ra_screen_trigger(rel);
	const char *mark;

	if (trigger == NULL)
		return;
	if (ra_has_lifecycle(stream_id) || (old != NULL && ra_has_reviews(stream_id)))
		ra_check_version();
	if (old != NULL && (mark = ra_stored_mark(rel, trigger, old)) != NULL &&
		!ra_names_decision(mark, RA_APPROVE))
		ra_check_version();
}
