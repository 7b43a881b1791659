/*
 * expr.h
 *	  Users' expressions: from text to checked trees and back.
 */
#ifndef RA_EXPR_H
#define RA_EXPR_H

#include "postgres.h"

#include "features/define/aggregate.h"
#include "features/reference/reference.h"
#include "rules/load/ruleset.h"
#include "rules/parse/stored.h"
#include "nodes/bitmapset.h"
#include "nodes/pg_list.h"
#include "utils/rel.h"

/*
 * A word that stands for the row in expressions and reasons: event.amount.
 * Canonical text uses it where a feature has the same name as a column.
 */
#define RA_ROW_ALIAS "event"

/* Every kind may also use the columns of references */
typedef enum RaExprKind
{
	RA_EXPR_CONDITION,			/* of a rule: columns, features and models */
	RA_EXPR_INPUT,				/* of a model: columns and features; float8 if it is a number */
	RA_EXPR_REASON,				/* in a rule's reason: as in its condition, but of any type */
	RA_EXPR_VALUE,				/* what a feature aggregates: columns only */
	RA_EXPR_FILTER,				/* of a feature: columns only */
	RA_EXPR_LABEL,				/* of a backtest: columns only */
	RA_EXPR_AMOUNT,				/* of a backtest: columns only, of type numeric */
	RA_EXPR_ENTITY,				/* or lookup: columns only; a List of TargetEntries */
	RA_EXPR_MATCH,				/* of the last reference in RaNames: columns only */
	RA_EXPR_ORDER				/* likewise; a List of TargetEntries, see RA_ORDER_DESCENDING */
} RaExprKind;

/* In a feature with "last", event.x is an external Param with this ID plus the column's number */
#define RA_EVENT_PARAMS (1 << 19)

static inline bool
ra_is_event_param(const Node *node)
{
	return IsA(node, Param) && ((const Param *) node)->paramid >= RA_EVENT_PARAMS &&
		!ra_is_reference_param(node);
}

/* Flags in the resno of an item of RA_EXPR_ORDER */
#define RA_ORDER_DESCENDING		0x01
#define RA_ORDER_NULLS_REVERSED	0x02	/* NULLs are not where this direction has them by default */

/* What messages call them */
extern const char *const ra_expr_kinds[];

typedef struct RaFeatureName
{
	char	   *name;
	Oid			type;			/* of the feature's values */
	int			slot;			/* index in RaFeatureSet.values; -1: unusable */
	char	   *error;			/* why it is unusable, or NULL */
	bool		model;			/* no feature, but a model's probability */
	Oid			collation;		/* see collations.c */
	bool		nestable;		/* a feature with "last" may use it */
} RaFeatureName;

/* What expressions of a stream may refer to */
typedef struct RaNames
{
	Relation	rel;			/* the root table, open and locked */
	int			nfeatures;		/* and models, which come last */
	RaFeatureName *features;	/* Param paramid - 1 is an index into these */
	const char *event_time;		/* column; set where aggregates are parsed */
	int			nreferences;
	RaReference *references;
	bool		with_event;		/* values and filters may use event.x and features */
	RaStored   *stored;			/* NULL for a new text, whose author's privileges are checked */
} RaNames;

/*
 * Parse and check under the settings in force, which say how names and literals
 * are meant; the current user must be owner, whose rights decide what may be
 * used.  The tree has columns as Vars of varno 1, features as external Params.
 */
extern Node *ra_expr_parse(const RaNames *names, const char *text, RaExprKind kind, Oid owner);

/* The same, with a function that may change the raw tree before anything is looked up */
typedef void (*RaAdaptRaw) (Node **raw, void *arg);
extern Node *ra_expr_parse_adapted(const RaNames *names, const char *text, RaExprKind kind,
								   Oid owner, RaAdaptRaw adapt, void *arg);

/*
 * Likewise an aggregate such as 'sum(amount)'.  *value: NULL for count(*), else
 * an expression of the type that is aggregated.  *fraction: that of a percentile.
 * *limits is set only for hops().  *filter: that of the FILTER clause, or NULL.
 */
struct RaHopsLimits;
extern void ra_expr_parse_aggregate(const RaNames *names, const char *text, Oid owner,
									RaAggregateFunction *function, double *fraction,
									struct RaHopsLimits *limits, Node **value, Node **filter);

/*
 * The text that means this tree under ra_settings_enter(), which is in force or
 * not.  ERROR if that text doesn't parse back to the same.
 */
extern char *ra_expr_print(const RaNames *names, Node *expr, RaExprKind kind);
extern char *ra_expr_canonical(const RaNames *names, Node *expr, RaExprKind kind, Oid owner);

/* Features and columns that a tree refers to */
extern Bitmapset *ra_expr_columns(Node *expr, Bitmapset *attnos);
extern int	ra_expr_first_feature(Node *expr);	/* index in names, or -1 */
extern bool ra_expr_uses_feature(Node *expr, int feature);

/* Does it call now(), CURRENT_DATE or the like? */
extern bool ra_expr_reads_clock(Node *expr);

/*
 * Attribute number of a column by exact name; 0 if there is none that events have (they have no
 * virtual generated ones).  The second is for names that a user gives: it says why, by an ERROR.
 */
extern AttrNumber ra_column_by_name(Relation rel, const char *name);
extern AttrNumber ra_stored_column(Relation rel, const char *name);

/*
 * What a column's name means in an expression: a Var or, for a virtual generated column, what it
 * is generated from.  NULL if there is none.
 */
extern Node *ra_column_reference(Relation rel, const char *name, int location);

/* Index of a feature by exact name, or -1 */
extern int	ra_feature_by_name(const RaNames *names, const char *name);

/* ERROR unless role may read the column */
extern void ra_check_column_rights(Relation rel, AttrNumber attno, Oid role);

/* The same for a column of names->rel, unless a stored text is being parsed */
static inline void
ra_check_column_use(const RaNames *names, AttrNumber attno, Oid role)
{
	if (names->stored == NULL)
		ra_check_column_rights(names->rel, attno, role);
}

/* "Perhaps you mean ..." about a name that isn't known; NULL if nothing is like it */
extern char *ra_similar_names(const RaNames *names, const char *name, bool with_features);

/*
 * While in force, errors with a position in text show text with the position
 * marked, whatever query runs.
 */
typedef struct RaTextContext
{
	const char *text;
	ErrorContextCallback callback;
} RaTextContext;
extern void ra_text_context_push(RaTextContext *cxt, const char *text);
extern void ra_text_context_pop(RaTextContext *cxt);

#endif							/* RA_EXPR_H */
