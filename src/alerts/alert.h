/*
 * alert.h
 *	  Raising alerts, exactly once per event.
 */
#ifndef RA_ALERT_H
#define RA_ALERT_H

#include "postgres.h"

#include "rules/score/score.h"

typedef struct RaStreamCounters
{
	int64		processed;		/* events taken from the queue */
	int64		scored;
	int64		alerts;			/* raised */
	int64		folded;			/* events folded into an alert */
	int64		skipped;		/* events that could not be scored */
	int64		repeated;		/* events that had their alert already */
	int64		snoozed;		/* events that raised none because of a snooze */
	uint64		horizon;		/* next transaction ID when the last unchecked row was scored, or 0;
								 * see worker/score/unchecked.c */
} RaStreamCounters;

typedef struct RaAlertDraft RaAlertDraft;

/*
 * Draft the alert that the stored row deserves, in that context; to be called in a trial, as types
 * of users write their values.  plain: without any such value but the row's key and entity.
 * Whoever has got an error drafts anew.  Writing it changes the counters.
 *
 * Without a lead rule it is a sample of the events that pass, which nobody is notified of.
 */
extern RaAlertDraft *ra_alert_draft(MemoryContext cxt, RaRuleSet *rs, RaStreamCounters *counters,
									const RaRow *row, const RaScore *score, bool plain);

/*
 * Serialize a draft, in the current context, and restore it in ra_alert_context().  Neither sample
 * nor snooze is kept.
 */
extern char *ra_alert_pack(const RaAlertDraft *draft, Size *len);
extern RaAlertDraft *ra_alert_unpack(const char *data, Size len, RaStreamCounters *counters);

/* Let the draft take the place of an earlier one for the same event, if its result is worse */
extern void ra_alert_may_revise(RaAlertDraft *draft);

/* The same, but only a stricter decision takes the event out of a resolved or locked alert */
extern void ra_alert_may_escalate(RaAlertDraft *draft);

/* The same for the result of only some rules, which also counts if it has a further rule */
extern void ra_alert_may_add_rules(RaAlertDraft *draft);

/* Treat the draft as a new event if its alert is of the same rule, but about another entity */
extern void ra_alert_follow_entity(RaAlertDraft *draft);

/* Let the draft stand for the event with this row's key and time.  Call in a trial. */
extern void ra_alert_identify(RaAlertDraft *draft, const RaRuleSet *rs, const RaRow *row);

/* Begin without drafts, whatever became of earlier ones; and where others live until written */
extern void ra_alert_begin(void);
extern MemoryContext ra_alert_context(void);

/* To be written with the others, unless it is snoozed: then it is counted, and that is all */
extern void ra_alert_add(RaAlertDraft *draft);
extern bool ra_alert_snoozed(const RaAlertDraft *draft);

/* Do the drafts take so much memory that they should be written? */
extern bool ra_alert_many(void);

/*
 * Raise what was drafted, or fold it into open alerts of the same entity and lead rule within
 * the stream's suppression window.  Returns how many events these were.  notify: tell listeners of
 * what is raised, when the transaction commits; one that does so can't be prepared.
 */
extern int	ra_alert_write(bool notify);

/*
 * Write the drafts if each raises a new alert, and return whether they were written.  This locks no
 * row and takes no predicate lock, so it causes no serialization failure.
 */
extern bool ra_alert_write_if_new(void);

/*
 * What listeners are told of an event, when it is written; NULL: it was folded into an alert that
 * is no worse for it
 */
extern char *ra_alert_notification(const RaAlertDraft *draft);
extern bool ra_alert_raised(const RaAlertDraft *draft);
extern void ra_alert_notify(const char *notification);

#endif							/* RA_ALERT_H */
