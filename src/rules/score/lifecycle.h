/*
 * lifecycle.h
 *	  The state of a payment, and what a change of its row means.
 */
#ifndef RA_LIFECYCLE_H
#define RA_LIFECYCLE_H

#include "postgres.h"

#include "features/define/feature.h"
#include "rules/load/ruleset.h"

/* The states of a payment.  In RA_OPEN and all later states, it counts towards limits. */
typedef enum RaPaymentState
{
	RA_ABSENT,					/* before the row is inserted */
	RA_DRAFT,
	RA_VOID,
	RA_OPEN,
	RA_UNCLEAR,					/* the condition "paid" is NULL */
	RA_PAID
} RaPaymentState;

typedef enum RaAction
{
	RA_IGNORE,					/* the row is no payment, and was none */
	RA_RELEASE,					/* the row becomes a payment, and is judged */
	RA_STAY,					/* it keeps its decision */
	RA_PAY,						/* it becomes paid, unless its decision or today's data forbid that */
	RA_END						/* the row stops being a payment, and its review ends */
} RaAction;

typedef struct RaTransition
{
	RaPaymentState from;
	RaPaymentState to;
	RaAction	action;
	bool		forced;			/* true if the new row reports what has already happened, so is not judged */
	bool		new_terms;		/* with RA_STAY or RA_PAY: true if the amount rises or a party changes */
	bool		new_inputs;		/* likewise: true if an unpaid row changes a column that a rule reads */
	bool		leaves_limit;	/* true if a paid row's entity changes, which frees its room */
	bool		loses_party;	/* true if a party of a recent paid row becomes NULL */
	const char *limit_alert;	/* for a stored, forced row: why the limits call for an alert, or NULL */
} RaTransition;

/* What ra_terms_digest() covers besides the parties */
typedef enum RaTermsKind
{
	RA_TERMS_OF_PARTIES,		/* the amount, if it is in a referenced table */
	RA_TERMS_OF_ATTEMPT,		/* the amount, and the key columns that a retry keeps */
	RA_TERMS_OF_ROW				/* the amount and the key */
} RaTermsKind;

/* Must the rules decide about the new row? */
static inline bool
ra_is_judged(const RaTransition *transition)
{
	return !transition->forced && (transition->action == RA_RELEASE || transition->new_terms);
}

/* Has the money left, or may it have? */
static inline bool
ra_may_be_paid(RaPaymentState state)
{
	return state >= RA_UNCLEAR;
}

/* Is the time the same, or only rounded to milliseconds or seconds, as many drivers return it? */
static inline bool
ra_keeps_time(int64 old, int64 new)
{
	int64		unit = new % USECS_PER_SEC == 0 ? USECS_PER_SEC : new % 1000 == 0 ? 1000 : 1;

	return old == new || (old > new ? (uint64) old - new : (uint64) new - old) < (uint64) unit;
}

/* Return the state of a row, or of the stored row if "row" is NULL */
extern RaPaymentState ra_payment_state(const RaRuleSet *rs, const RaRow *row, bool *forced);

/* Is the row a draft?  This may also be asked of a stream without a life cycle. */
extern bool ra_is_draft(const RaRuleSet *rs, const RaRow *row);

/* Is the row a draft, or void without an event time, as a voided draft is? */
extern bool ra_is_no_event(const RaRuleSet *rs, const RaRow *row);

/* Classify the change from "old", which is NULL for an INSERT, to "new" */
extern RaTransition ra_transition(const RaRuleSet *rs, const RaRow *old, const RaRow *new);

/*
 * Does the amount rise, or a party change?  For a paid row, a party that becomes NULL or was empty does not count, and
 * no change of a party counts once ra_is_history() is true.
 */
extern bool ra_has_new_terms(const RaRuleSet *rs, const RaRow *old, const RaRow *new, bool is_paid);

/* Is the row older than a day, and than the windows of all limits? */
extern bool ra_is_history(const RaRuleSet *rs, const RaRow *row);

/* Would the row be too old for a limit's present window if it had this time? */
extern bool ra_has_left_window(const RaRule *limit, const RaRow *row, int64 time);

/* Return a digest of the row's terms as a bytea.  Digests are stored, so their form must not change. */
extern Datum ra_terms_digest(const RaRuleSet *rs, const RaRow *row, RaTermsKind kind);

/* Is this one of the common types whose output depends on no setting? */
extern bool ra_is_plain_type(Oid type);

/* Return a value of a base type as a text that depends neither on settings nor on a number's scale */
extern char *ra_term_text(Datum value, Oid type);

/* Return a rule's name, followed by the values that it reads of a row besides the row's state, terms and time */
extern char *ra_rule_with_inputs(const RaRuleSet *rs, const RaRule *rule, const RaRow *row);

/* Does one of these columns hold a number that moves away from zero? */
extern bool ra_any_number_rises(const RaFeatureSet *fs, const RaRow *old, const RaRow *new, const Bitmapset *columns);

/* Does the stream's amount rise or, if it has none, any number that an active rule reads? */
extern bool ra_payment_rises(const RaRuleSet *rs, const RaRow *old, const RaRow *new);

/* Does the payment's amount rise, and does the limit read it? */
extern bool ra_rises_under_limit(const RaRuleSet *rs, const RaRule *limit, const RaRow *old, const RaRow *new);

#endif							/* RA_LIFECYCLE_H */
