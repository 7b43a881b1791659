/*
 * loader.h
 *	  State and functions shared by the files that load a rule set.
 */
#ifndef RA_LOADER_H
#define RA_LOADER_H

#include "postgres.h"

#include "features/define/aggregate.h"
#include "rules/load/load.h"

/* A feature that is being loaded */
typedef struct RaFeatureDraft
{
	struct RaLoader *loader;
	RaFeatureRow *row;
	RaFeature	feature;
	Bitmapset  *columns;		/* that it reads, also through references */
	char	   *error;
	int			errcode;
	const char *hint;
} RaFeatureDraft;

typedef struct RaLoader
{
	RaRuleSet  *rs;
	RaStreamRow *stream;
	RaOptionsRow options;
	RaNames		names;
	RaStored	stored;			/* of the object that is being loaded */
	Snapshot	snapshot;		/* for reading the configuration */
	RaUses	   *uses;			/* or NULL */
	RaFeatureDraft *drafts;		/* parallel to names.features */
	Bitmapset  *captured;
	bool		separate;		/* features that screens do not need get windows of their own */
	List	  **measure_keys;	/* per entity: text that identifies each measure */
	List	   *blocked;		/* the columns that a block may concern; see parties.c */
	List	   *overridden;		/* names of the limits that have had an override, as Strings */
} RaLoader;

/*
 * Load an object of this owner by running a step, which may be run twice.  Returns the error, or
 * NULL.  An object that is "in_use" keeps its owner from being dropped, if it needs the role.
 */
extern char *ra_load_object(RaLoader *loader, Oid owner, bool in_use, void (*step) (void *arg),
							void *arg);

/*
 * Return the index of the measure that a feature reads, creating the measure unless another feature
 * already has. value and filter may be NULL.
 */
extern int	ra_find_measure(RaLoader *loader, int entity, const RaFeatureRow *row,
							RaAggregateFunction function, Node *value, Node *filter);

/* Set is_short of RaFeatureRows; with by_screened, separately for screened and other features */
extern void ra_mark_short(List *rows, bool by_screened);

/*
 * Compile an expression for evaluation over the rule set's slots, and add its properties to
 * *nature.  This is done as the role that evaluates it, because planning evaluates constant
 * subexpressions and initialization checks EXECUTE privileges.
 */
extern ExprState *ra_compile(RaLoader *loader, Node *expr, RaNature *nature);

/*
 * Set the gate and the parts of a rule whose condition is compiled, in the current memory context
 */
extern void ra_split_condition(RaLoader *loader, RaRule *rule);

/*
 * Return the lookup of the first feature that a parsed expression uses, directly or through a
 * model, or -1 if there is none.
 */
extern int	ra_first_lookup(const RaLoader *loader, Node *expr);

/* The features that a compiled expression names, in the current memory context */
extern Bitmapset *ra_features_used(const RaRuleSet *rs, const ExprState *expr);

/* The features with hops() that it reads, also through models, in the current memory context */
extern Bitmapset *ra_hops_used(const RaRuleSet *rs, const ExprState *expr);

/* Add all lookups that a compiled expression uses to *lookups, in the rule set's memory context */
extern void ra_add_lookups(const RaRuleSet *rs, const ExprState *expr, Bitmapset **lookups);

/*
 * ra_load_models() loads the models, after the features.  ra_link_models() runs after the rules are
 * loaded, and finds the rules that a model grades or explains.
 */
extern void ra_load_models(RaLoader *loader, List *rows);
extern void ra_link_models(RaRuleSet *rs);

/* Set loader->options, before anything is loaded.  "version" is NULL for the present one. */
extern void ra_choose_options(RaLoader *loader, const RaVersion *version);

/* Load the stream's options, after the references */
extern void ra_load_options(RaLoader *loader);

/*
 * Load an option that is an expression or a list of them, and return their numbers as in RaColumns.
 * If it cannot be loaded, it becomes a problem of the rule set, and the result is NIL.
 */
extern List *ra_load_option(RaLoader *loader, const char *name, const char *text, RaExprKind kind);

/*
 * ra_add_party_rules() adds the built-in rules for blocks and trust to "config", before anything is
 * loaded.  ra_link_party_rules() runs after the life cycle is loaded.
 */
extern void ra_add_party_rules(RaLoader *loader, RaVersion *config);
extern void ra_link_party_rules(RaLoader *loader);

/* Return an expression for a limit's maximum that obeys the overrides of single entities */
extern Node *ra_override_maximum(RaLoader *loader, const RaRule *limit, Node *maximum, Oid owner);

/* Return a feature whose conditions also leave out the stream's drafts */
extern RaFeatureRow *ra_without_drafts(const RaLoader *loader, RaFeatureRow *row);

/* Set rs->lifecycle, after the rules are loaded */
extern void ra_load_lifecycle(RaLoader *loader);

/*
 * Return the member of rs->entities for a list of column names, or raise an error if they cannot be
 * an entity.  For a rule that does not run, the columns are only noted as used, and NULL is
 * returned.
 */
extern const RaColumns *ra_load_named_entity(RaLoader *loader, List *names, bool runs);

/* Return the member of rs->entities with these columns and names, adding it if it is new */
extern const RaColumns *ra_keep_entity(RaRuleSet *rs, const RaColumns *columns, char **names);

/*
 * Load the expressions in the reason of a loaded rule, and its entity with expressions unless that
 * is NULL.  Those that cannot be loaded become problems of the rule set, and the rule works without
 * them.
 */
extern void ra_load_alert_text(RaLoader *loader, RaRule *rule, const char *entity, Oid owner,
							   bool runs);

/* Return the member of rs->entities for a lookup of features; NULL for the lookup -1 */
extern const RaColumns *ra_load_lookup_entity(RaLoader *loader, int lookup);

/* Set the feature set's placement, before the features are loaded */
extern void ra_load_placement(RaLoader *loader);

/* Can an event that looks up an entity by these n columns find rows of other nodes? */
extern bool ra_entity_is_shared(const RaFeatureSet *fs, int n, const AttrNumber *entity,
								const AttrNumber *lookup);

/* Complete the placement after the features are loaded; "references" has their definitions */
extern void ra_describe_shared(RaLoader *loader, int nfeatures, List *references);

/* Set rs->active_features and rs->active_columns, after the rules are loaded */
extern void ra_find_active(RaLoader *loader);

/* Load the references, before anything that may use them */
extern void ra_load_references(RaLoader *loader, List *rows);

/*
 * Note that windows depend on the references in an expression, which may be NULL.  "entity" says
 * that it decides which window a row belongs to.  Returns a bitmap of these references.
 */
extern uint32 ra_windows_use_references(RaFeatureSet *fs, const ExprState *expr, bool entity);

/* Return the bitmap of the references that a parsed expression needs, and that have hits */
extern uint32 ra_references_by_name(const RaFeatureSet *fs, Node *expr);

/* Of such a bitmap, return the references with a RaNameCondition that the role may read */
extern uint32 ra_readable_names(const RaFeatureSet *fs, uint32 references, Oid role);

/* Note which of such references give the rule hits, and what the role may read of them */
extern void ra_load_hits(RaRuleSet *rs, RaRule *rule, uint32 references, Oid reader);

/* Does an expression read a reference to the sanctions lists? */
extern bool ra_reads_sanctions(const RaFeatureSet *fs, Node *expr);

/* Set RaRule.hit_entities, after all rules are loaded */
extern void ra_load_hit_entities(RaRuleSet *rs);

/* Add the table's columns that a parsed expression reads, also through references */
extern Bitmapset *ra_columns_behind(const RaFeatureSet *fs, Node *expr, Bitmapset *attnos);

/*
 * Return the references that an expression reads, or 0 if it also reads the event.  That tells an
 * amount in another table, such as an order's total, from one that is only converted by a rate.
 */
extern uint32 ra_sole_references(Node *expr);

/* Compile the expressions of an entity or lookup, and return the numbers of all its parts */
extern AttrNumber *ra_load_parts(RaLoader *loader, const RaFeatureRow *row, List *parts);

/* The same for any feature or rule; failed evaluations are recorded under its name */
extern AttrNumber *ra_load_parts_of(RaLoader *loader, const RaExpression *user, Oid owner,
									List *parts);

/* Compile an expression of a feature or rule for ra_computed_value() */
extern struct RaComputed *ra_compile_computed(RaLoader *loader, const RaExpression *user, Oid owner,
											  Node *expr);

/* Build an RaColumns from such numbers, in the rule set's memory context */
extern RaColumns ra_load_columns(RaLoader *loader, int n, const AttrNumber *attnos);

/* Give a feature with "last" or lag(x, n) its measure in an entity, and compile its expressions */
extern void ra_load_last(RaLoader *loader, RaFeatureDraft *draft, int entity, Node *value,
						 Node *filter);

/* Give a feature with hops() an entity and a lookup of its own, and compile its filter */
extern void ra_load_hops(RaLoader *loader, RaFeatureDraft *draft, List *entity, List *lookup,
						 Node *value, Node *filter);

/*
 * ra_load_sources() loads what the features among "rows" need of other streams.  Then
 * ra_load_source_feature() fills in the draft of such a feature, and returns its parsed lookup.
 */
extern void ra_load_sources(RaLoader *loader, List *rows);
extern List *ra_load_source_feature(RaLoader *loader, RaFeatureDraft *draft);

/* Load any version of a stream's configuration; "uses" may be NULL */
extern RaRuleSet *ra_ruleset_load_as(int32 stream_id, RaRuleSetKind kind, MemoryContext parent,
									 RaUses *uses, const RaVersion *version);

/* Append the versions of the user-defined functions in a tree to a description of windows */
extern void ra_append_function_versions(StringInfo buf, Node *expr);

/*
 * Record that an object of the rule set is unusable.  The strings are copied; "hint" may be NULL.
 */
extern void ra_add_problem(RaRuleSet *rs, const char *kind, const char *name, const char *error,
						   int errcode, const char *hint);

/* Remember the storage of a table that the rule set reads, and return it */
extern const struct RaStorage *ra_load_storage(RaRuleSet *rs, Oid relid);

#endif							/* RA_LOADER_H */
