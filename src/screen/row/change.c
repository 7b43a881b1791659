/*
 * change.c
 *	  Classifies an INSERT or UPDATE of a row, and says how the screen treats it.
 *
 * Every difference between the kinds of changes is a field of RaRowChange, and is set here.  The
 * code that acts on a change, before and after the row is stored, reads these fields.  It does not
 * ask whether the stream has a life cycle, or what the screen's option "updates" is.
 */
#include "postgres.h"

#include "base/trigger_depth.h"
#include "screen/row/change.h"

RaLateJudging ra_late_judging;

/* The changes in a stream without a life cycle */
static const RaRowChange undeclared[] = {
	[RA_WRITE_INSERT] = {
		{RA_ABSENT, RA_OPEN, RA_RELEASE}, RA_SCORED_ALWAYS, RA_MILDER_ALWAYS,
		.may_use_pass = true
	},

	/* a denied row that the application cancels may fire no rule, but must stay denied */
	[RA_WRITE_UPDATE] = {
		{RA_OPEN, RA_OPEN, RA_STAY}, RA_SCORED_IF_NEW_INPUT, RA_MILDER_IF_NEW_NUMBER,
		.compares = true, .may_record_outcome = true
	},

	/* the user has written the trigger, whose WHEN condition may mean that a draft is released */
	[RA_WRITE_UPDATE_AS_NEW] = {
		{RA_OPEN, RA_OPEN, RA_STAY}, RA_SCORED_ALWAYS, RA_MILDER_ALWAYS,
		.may_record_outcome = true
	},

	/* an upsert that is no retry is another attempt at the payment */
	[RA_WRITE_UPSERT] = {
		{RA_OPEN, RA_OPEN, RA_STAY}, RA_SCORED_UNLESS_RETRY, RA_MILDER_ALWAYS,
		.compares = true, .may_record_outcome = true
	}
};

RaRowChange
ra_classify_change(RaWrite write, const RaTransition *declared)
{
	bool		is_judged;

	if (declared == NULL)
		return undeclared[write];

	/*
	 * With a life cycle, the kind of statement does not matter.  A release or new terms get a new
	 * decision.  A change of another input can only make the decision worse.
	 */
	is_judged = ra_is_judged(declared);
	return (RaRowChange) {
		.transition = *declared,
		.scored = is_judged || declared->new_inputs ? RA_SCORED_ALWAYS : RA_SCORED_NEVER,
		.milder = is_judged ? RA_MILDER_ALWAYS : RA_MILDER_NEVER,
		.compares = !is_judged,
		.may_use_pass = true, .guards_payout = true, .restores_mark = true, .sets_time = true,
		.has_terms = true
	};
}

bool
ra_is_judged_late(int32 stream_id)
{
	return ra_late_judging.stream_id == stream_id && ra_late_judging.depth == ra_trigger_depth();
}
