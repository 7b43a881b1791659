/*
 * assess.h
 *	  Scoring one row in a session.
 */
#ifndef RA_ASSESS_H
#define RA_ASSESS_H

#include "postgres.h"

#include "access/xact.h"

#include "features/define/feature.h"
#include "rules/newrow/session_windows.h"
#include "rules/score/score.h"

/*
 * Return the stream's current rule set.  Raises an error if the rule set is unusable, or if scoring
 * is not allowed here (inside a rule, while loading rules, or in the worker).
 */
extern RaRuleSet *ra_assess_ruleset(int32 stream_id, RaRuleSetKind kind, const char *name);

/*
 * Like ra_assess_ruleset(), for callers that do not already have a row of the table.  Locks the
 * table until the end of the transaction, so that its columns keep matching the rule set.
 */
extern RaRuleSet *ra_assess_ruleset_locked(int32 stream_id, RaRuleSetKind kind, const char *name);

/*
 * Fast path of ra_assess_ruleset() for screens.  Returns NULL if that function would have to look
 * something up or would raise an error.  Does not throw.
 */
extern RaRuleSet *ra_assess_ruleset_ready(int32 stream_id);

/*
 * Call ra_settings_enter() only if the rules or features depend on settings, because switching
 * settings takes longer than most evaluations.
 */
extern int	ra_ruleset_settings(const RaRuleSet *rs);

/*
 * Score a row that is already stored or will never be; the caller has filled in its values.
 * Windows reflect what the worker has processed so far.  The row and its features remain in rs for
 * ra_score_reasons() and ra_score_features().  With "active_only", shadow rules are left out.
 */
extern void ra_assess(RaRuleSet *rs, RaRow *row, bool active_only, RaScore *score);

/*
 * Score a row that is about to be stored, counting all committed changes and those of our own
 * transaction.  Returns NULL on success, else an error message, with its SQLSTATE in *errcode.
 */
extern char *ra_assess_new(RaRuleSet *rs, RaRow *row, const RaQuestion *question, RaAnswer *answer,
						   RaScore *score, int *errcode);

/*
 * Run step(reading, arg) under the settings for scoring, and return its error like ra_assess_new().
 * The step must call ra_reading_try() before anything that may fail.
 */
extern char *ra_assess_step(RaRuleSet *rs, void (*step) (RaReading *reading, void *arg), void *arg,
							int *errcode);

/* After an abort, forget which expression was being evaluated */
extern void ra_assess_xact(XactEvent event);

/* Return the ID of a stream, after checking that it exists and that the event, if any, is a JSON object */
extern int32 ra_assess_stream(const char *name, const Jsonb *event);

#endif							/* RA_ASSESS_H */
