/*
 * ruleset.h
 *	  A stream's published configuration, parsed and compiled for this
 *	  process.
 *
 * ruleset.c reads the configuration tables, parses every expression with
 * PostgreSQL's own parser (expr.c) and prepares them for evaluation.  A rule
 * set lives in a memory context of its own and is replaced as a whole when the
 * configuration changes.
 */
#ifndef RA_RULESET_H
#define RA_RULESET_H

#include "postgres.h"

#include "access/xact.h"
#include "fmgr.h"
#include "nodes/execnodes.h"
#include "nodes/pg_list.h"
#include "utils/snapshot.h"
#include "utils/timestamp.h"

#include "features/define/featureset.h"
#include "rules/load/catalog/config.h"

typedef enum RaRuleStatus
{
	RA_RULE_DRAFT, RA_RULE_SHADOW, RA_RULE_ACTIVE, RA_RULE_RETIRED
} RaRuleStatus;

typedef enum RaSeverity
{
	RA_SEVERITY_LOW, RA_SEVERITY_MEDIUM, RA_SEVERITY_HIGH, RA_SEVERITY_CRITICAL
} RaSeverity;

/* From the mildest to the strictest */
typedef enum RaDecision
{
	RA_APPROVE, RA_CHALLENGE, RA_REVIEW, RA_DENY
} RaDecision;

/* A screen's option on_failure: what becomes of a row if unknown rules could have changed its decision */
typedef enum RaOnFailure
{
	RA_FAIL_OPEN,				/* the other rules decide */
	RA_FAIL_REVIEW,				/* it gets at least the decision review */
	RA_FAIL_SAFE,				/* it is decided as if the unknown rules had fired; see ra_decision_or() */
	RA_FAIL_CLOSED				/* it is denied */
} RaOnFailure;

/* A piece of a reason template: literal text, then perhaps a value */
typedef struct RaReasonPart
{
	char	   *literal;		/* never NULL */
	int			column;			/* > 0: attno of the row; < 0: -(feature + 1); 0: none */
	int			reference;		/* or the Param ID of a reference's column; 0: none */
	char	   *source;			/* or the text of an expression ... */
	struct RaComputed *computed;	/* ... and its compiled form, unless it could not be loaded */
	FmgrInfo	output;			/* output function of that value */
} RaReasonPart;

/*
 * Consecutive conjuncts of a rule's condition; a screen evaluates them once it has their features
 */
typedef struct RaRulePart
{
	ExprState  *test;
	Bitmapset  *features;
} RaRulePart;

/* A call of in_list() that need not be true for its rule to fire, as in one side of an OR */
typedef struct RaListTest
{
	ExprState  *call;
	char	   *text;			/* identifies it */
} RaListTest;

/* What a rule has besides if it is a limit; see limits.c */
typedef struct RaLimit
{
	const RaFeature *feature;	/* its sum or count; NULL if that cannot be loaded */
	Bitmapset  *amount_columns; /* that the summed value reads */
	uint32		amount_references;	/* see ra_sole_references() */
	ExprState  *maximum;
	Bitmapset  *maximum_columns;
	ExprState  *filter;			/* does it apply to the row? */
	ExprState  *adds;			/* is the row's amount above zero ... */
	ExprState  *refunds;		/* ... or below? */
} RaLimit;

/*
 * While a change of a rule is rolled out, the rule is loaded twice, with one ID and name: first as
 * it is now, and directly after that with its former condition, points and owner.  Exactly one of
 * the two is evaluated for an event.
 */
typedef struct RaRule
{
	RaExpression expr;			/* first: whose it is, for who catches an error */
	ExprState  *condition;		/* NULL: invalid, see error */
	struct RaGuard *guard;		/* or NULL, see guard.c */
	ExprState  *gate;			/* its conjuncts that read only the row and cannot fail; or NULL */
	List	   *parts;			/* for screens: the RaRuleParts of the other conjuncts */
	bool		combines;		/* it reads the sums or counts of several lookups */
	char	   *error;			/* why it can't be used, or NULL */
	int			errcode;		/* SQLSTATE of that error */
	Oid			owner;
	int			points;
	bool		decides;		/* it has a decision of its own, see decision.c ... */
	RaDecision	decision;
	int			priority;
	bool		at_least;		/* it overrides no stricter decision */
	bool		alert_on_refusal;	/* a refused row raises an alert for it, however few its points */
	bool		refuses_quietly;	/* it does not count towards the alert of a refused row */
	bool		is_limit;
	RaLimit		limit;
	char	   *warns_of;		/* name of the limit whose warn_at it tests, or NULL */
	bool		is_binding;		/* a limit, block or check of names: no trust or pass lifts it */
	bool		needs_two;		/* its reviews need two approvals: no trust or pass lifts it */
	bool		stops;			/* its own decision keeps a payment from going on, or overrules one that does */
	bool		trusts;			/* it is the built-in rule trusted_party */
	bool		idle;			/* a screen leaves it out for the row at hand; see raised.c */
	int64		wait;			/* microseconds from the event until it is evaluated */
	RaSeverity	severity;
	RaRuleStatus status;
	int			rollout;		/* counts for so many of 100 entities, see rollout.h ... */
	bool		included;		/* ... and for that of the event at hand */
	const RaColumns *rollout_entity;	/* chooses them; NULL: the stream's does */
	bool		changing;		/* it is one of the two entries of a changed rule ... */
	bool		former;			/* ... namely the second */
	bool		suspended;
	int			nreason;
	RaReasonPart *reason;
	struct RaShown *shown;		/* how it shows computed fractions, or NULL; see shown.c */
	Bitmapset  *models;			/* that the condition uses */
	struct RaModel *graded;		/* that of its name: points are times its probability; or NULL */
	struct RaModel *explained;	/* whose inputs the reason names, or NULL */
	bool		may_wait;		/* it calls a user's function, or reads a reference */
	bool		may_vary;		/* it reads the clock, or calls a user's stable function */
	bool		reads_list;		/* it calls in_list() */
	Bitmapset  *listed_columns; /* the columns that these calls read */
	List	   *list_tests;		/* RaListTests; see list_tests.c */
	uint32		shown_names;	/* references whose matched words the reason shows */
	uint32		hit_references; /* those by name that it uses; see alerts/hits.c */
	Oid			hit_reader;		/* its hits show what this role may read ... */
	uint32		readable_hits;	/* ... which includes the names of these references */
	List	   *hit_entities;	/* RaColumns of the entities that its hits can be about */
	int			worth;			/* points for the event at hand */
	const RaColumns *entity;	/* its own, or that of the first feature used; or NULL */
	Bitmapset  *features;		/* that the condition names; those of its models are not */
	Bitmapset  *hops;			/* features with hops() that it reads, also through models */
	Bitmapset  *lookups;		/* of all that the condition uses */
	Bitmapset  *columns;		/* that the condition reads, also through references */

	bool		guarded;		/* evaluated only if its guard lets it through */
	uint64		let_through;	/* ... how often since counters were settled */
	uint64		ruled_out;		/* ... and how often it did not, at the latest error */
	uint64		samples;		/* evaluations, to time some of them */

	/* counted by score.c since the last flush to rule_stat */
	uint64		evaluated;
	uint64		fired;
	uint64		errors;
	uint64		errors_in_row;
	uint64		evaluated_before;	/* the batch at hand */
	uint64		fired_before;
	uint64		errors_before;
	uint64		errors_in_row_before;
	bool		suspended_before;
	double		time_ns;		/* estimated from a sample */
	char	   *last_error;		/* in the rule set's context */
	int			last_errcode;	/* its code */
} RaRule;

/* Is the rule a limit that depends on event times?  One on single payments does not. */
static inline bool
ra_limit_has_window(const RaRule *rule)
{
	return rule->is_limit && (rule->limit.feature == NULL || !rule->limit.feature->per_payment);
}

/* A column that an approval covers for want of declared parties; see screen/review/details.c */
typedef struct RaDetail
{
	char	   *name;
	const char *blank;			/* the text of a value that counts as none: '' or 0; or NULL */
	bool		is_listed;		/* see RaLifecycle.listed; it is covered even without a value */
} RaDetail;

/*
 * What the states of a stream's rows mean; see rules/score/lifecycle.c.  Its numbers are those of
 * columns or expressions, as in RaColumns.
 */
typedef struct RaLifecycle
{
	bool		declared;		/* the stream has a life cycle; otherwise the rest is empty */
	AttrNumber	conditions[RA_LIFE_CONDITIONS]; /* 0: not given; -1: could not be loaded */
	List	   *amounts;		/* the stream's amount, or else the numbers that active rules read */
	List	   *parties;		/* the stream's parties, or else the entities of active rules */
	List	   *listed;			/* undeclared parties that rules look up in lists; a review has
								 * them as details, so that its digest outlasts these rules */
	List	   *joined;			/* the parties, and parts of limits' entities, that read a
								 * referenced table; a review has them as details */
	bool		joins_amount;	/* the amount is in a referenced table */
	bool		joins_terms;	/* so is that, or a declared party */
	uint64		generated_keys; /* a bit for each key column that a retry need not keep */
	Bitmapset  *term_columns;	/* that the amounts and parties read */
	Bitmapset  *columns;		/* these, and those that the conditions read */
	Bitmapset  *rule_columns;	/* other rules than limits judge an unpaid row again if one of these changes */
	Bitmapset  *payout_columns; /* "columns", and those that the rules of a payout read */
	bool		checks_payout;	/* a rule or a review can stop a row when it becomes paid */
	bool		joins_limits;	/* the entity or amount of a limit is in a referenced table */
	List	   *details;		/* RaDetails */
} RaLifecycle;

/* How much of a stream's configuration a rule set has */
typedef enum RaRuleSetKind
{
	RA_COMPLETE,
	RA_FOR_SCREENS				/* only what can decide a payment; see screened.c */
} RaRuleSetKind;

/* What keeps a feature or a rule from being used */
typedef struct RaProblem
{
	const char *kind;			/* "reference", "feature", "model", "rule" or "... of rule" */
	char	   *name;
	char	   *error;
	int			errcode;		/* what those see of it who may not see values */
	char	   *hint;			/* or NULL */
} RaProblem;

/* A column that should not be NULL too often */
typedef struct RaNullAlarm
{
	int32		alarm_id;
	int			captured;		/* its place among the columns that events carry */
	int64		nulls;			/* counted by the worker since it wrote that last */
} RaNullAlarm;

/* Do screens evaluate the rule? */
static inline bool
ra_rule_is_screened(const RaRule *rule)
{
	return rule->status == RA_RULE_ACTIVE && rule->wait == 0;
}

typedef struct RaRuleSet
{
	RaFeatureSet fs;			/* first: the stream's table and its features */
	int64		epoch;			/* the publication that it is; 0: none */
	bool		was_published;	/* this version or an earlier one */
	int			review_at;
	int			deny_at;
	Interval	suppress;
	double		audit_share;	/* of passed events, to be reviewed; 0: none */
	const RaColumns *entity;	/* of alerts whose lead rule has none; or NULL */
	List	   *entities;		/* the distinct RaColumns that alerts can be about */
	AttrNumber	amount;			/* column or expression with an event's amount, or 0 ... */
	Oid			amount_type;	/* ... and its base type */
	RaLifecycle lifecycle;

	int			nrules;			/* shadow and active ones, by id */
	RaRule	   *rules;
	RaNature	nature;			/* of their conditions */
	bool		reads_lists;	/* one of them calls in_list(), or reads actions about parties */
	int			nwaits;
	int64	   *waits;			/* those of rules that wait, ascending and distinct */
	int			nstages;
	int64	   *stages;			/* the same including drafts, which may be active by then */
	Bitmapset  *active_features;	/* that can affect the result of screening a row ... */
	Bitmapset  *active_columns; /* ... and the columns that can, with the key, time and amount */
	Bitmapset **feature_columns;	/* for each feature, the columns that it reads */
	RaRuleSetKind kind;
	RaOnFailure on_failure;		/* the strictest option among the table's screens */
	bool		pending;		/* one of them has concurrency=pending, or may be given it */
	bool		marks;			/* one of them has a column for the decision */
	bool		has_idle;		/* RaRule.idle may be set for a rule */
	Bitmapset  *sanctions_rules;	/* indexes of the active rules that read the sanctions lists */
	Bitmapset  *late_columns;	/* those that are declared to be set later, except the amount */
	AttrNumber	label_column;	/* the label's, if it has only one that is not the amount; or 0 */
	bool		has_reviews;	/* rows that are marked for review wait for a verdict */
	bool		has_passes;		/* pass_once() has been used for the stream */
	bool		has_limits;		/* an active rule is a limit ... */
	bool		has_warnings;	/* some rule has warns_of */
	Bitmapset  *limit_columns;	/* ... and these read such columns, with the key and the time */
	bool		active_only;	/* for the present event, other rules are not evaluated */
	bool		screens_less;	/* screens leave out some of its features or models */
	List	   *feature_entities;	/* for screens: the column names of all features' entities */
	List	   *rescored;		/* the columns in the option "rescore", by number; or NIL ... */
	struct RaRescoring *rescoring;	/* ... and then worker/score/rescoring.c makes this when first needed */
	struct RaGuards *guards;	/* made by guard.c when first needed */
	struct RaLazy *lazy;		/* likewise by lazy.c */
	int			stopping_points;	/* likewise by stopping.c */
	uint64		guard_events;	/* looked up since counters were settled */

	int			nmodels;
	struct RaModel *models;
	int			model_place;	/* of the event at hand, see models.h */
	bool		model_failed;	/* for that event: one that rules may use */

	int			nnull_alarms;
	RaNullAlarm *null_alarms;
	int64		null_events;	/* in which their columns were looked at */

	char	   *broken;			/* why the stream can't be processed, or NULL */
	int			nproblems;		/* broken features and rules, loaded or not */
	RaProblem  *problems;
	int32		layout_id;		/* of capture_layout; 0: none yet */
	List	   *inval_items;	/* PlanInvalItems: a change makes this stale */
	List	   *storage;		/* RaStorages: of its table, then of references and sources */
	bool		check_storage;	/* one of these may have changed */
	bool		stale;			/* configuration changed: reload */
} RaRuleSet;

/* Can a row be stored, or held, until an analyst has decided about it? */
static inline bool
ra_can_hold(const RaRuleSet *rs)
{
	return rs->has_reviews && (rs->marks || rs->lifecycle.declared);
}

/* Does the decision review have an effect on a payment, other than an alert? */
static inline bool
ra_heeds_reviews(const RaRuleSet *rs)
{
	return rs->has_reviews || rs->marks;
}

/* May its results depend on lists, references or sources? */
static inline bool
ra_reads_other_tables(const RaRuleSet *rs)
{
	return rs->reads_lists || rs->nmodels > 0 || rs->fs.sources != NIL || rs->fs.nreferences > 0;
}

/*
 * Load the stream's rule set as it is now, whatever the transaction's snapshot;
 * some snapshot must be active, though.  NULL if there is no such stream.  Problems of one rule are
 * left in its error, of the stream in broken; other errors are thrown.  Result in a child context
 * of parent.
 */
extern RaRuleSet *ra_ruleset_load(int32 stream_id, MemoryContext parent);

/*
 * Cached loading for this process: the current rule set of the stream, reloaded
 * when its configuration has changed since.  NULL: no such stream.  Valid until the next call
 * with the same stream_id.
 */
extern RaRuleSet *ra_ruleset_get(int32 stream_id, RaRuleSetKind kind);

/* Advance ra_config_generation with every change, even if no rule set has been loaded yet */
extern void ra_ruleset_listen(void);

/* The same if there is nothing to load, else NULL */
extern RaRuleSet *ra_ruleset_current(int32 stream_id, RaRuleSetKind kind);

/*
 * Has a table that the rule set reads been rewritten, or got other partitions, since it was
 * loaded?  Rows that were read meanwhile may then be wrong, and the rule set becomes stale.
 */
extern bool ra_ruleset_lost_storage(RaRuleSet *rs);

/* The one that this process has already, which may be stale; or NULL.  Does not throw. */
extern RaRuleSet *ra_ruleset_known(int32 stream_id, RaRuleSetKind kind);

/*
 * What is wrong with the first feature or rule that can't be used; NULL: all can.  plain: for those
 * who may not see values and conditions
 */
extern char *ra_ruleset_problem(const RaRuleSet *rs, bool plain);

/* Add the columns and features that a rule reads, also through models and features, to the sets */
extern void ra_add_rule_inputs(const RaRuleSet *rs, const RaRule *rule, Bitmapset **columns,
							   Bitmapset **features);

/* Is a rule set being loaded? */
extern bool ra_ruleset_loading(void);

/* Bumped whenever any stream's configuration may have changed */
extern uint64 ra_config_generation;

/* Free outdated rule sets at the end of the transaction */
extern void ra_ruleset_xact(XactEvent event);

/* Has a part of the rule set failed to load only because a table was locked? */
extern bool ra_ruleset_met_lock(const RaRuleSet *rs);

#endif							/* RA_RULESET_H */
