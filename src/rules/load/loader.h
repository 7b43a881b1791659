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
	RaFeatureRow *row;			/* the feature's stored definition */
	RaFeature	feature;
	Bitmapset  *columns;		/* columns that the feature reads, also through references */
	char	   *error;			/* why the feature cannot be loaded, or NULL */
	int			errcode;
	const char *hint;
} RaFeatureDraft;

typedef struct RaLoader
{
	RaRuleSet  *rs;				/* the rule set that is being built */
	RaStreamRow *stream;
	RaOptionsRow options;
	RaNames		names;			/* the columns, features and references that expressions can name */
	RaStored	stored;			/* the owner of the object that is being loaded, and whether it needs that role */
	Snapshot	snapshot;		/* snapshot for reading the configuration */
	RaUses	   *uses;			/* collects what the rule set depends on; NULL if that is not wanted */
	RaFeatureDraft *drafts;		/* a draft for each feature, in the order of names.features */
	Bitmapset  *captured;		/* columns that the stream's events must carry */
	bool		separate;		/* true if features that screens do not need get windows of their own */
	List	  **measure_keys;	/* for each entity, a list of the texts that identify its measures */
	List	   *blocked;		/* the columns that may hold a blocked party; see parties.c */
	List	   *overridden;		/* names of the limits that have had an override, as Strings */
} RaLoader;

/*
 * Load a rule, feature or other object of "owner" by calling step(arg), possibly twice.  Returns the error message,
 * or NULL.  If "in_use" is true and the object can only run as its owner, that role is protected from being
 * dropped.
 */
extern char *ra_load_object(RaLoader *loader, Oid owner, bool in_use, void (*step) (void *arg),
							void *arg);

/*
 * Return the index of the measure that a feature reads, creating the measure unless another feature
 * already has. value and filter may be NULL.
 */
extern int	ra_find_measure(RaLoader *loader, int entity, const RaFeatureRow *row,
							RaAggregateFunction function, Node *value, Node *filter);

/*
 * Set is_short in a list of RaFeatureRows (see short_windows.c).  With by_screened, the features that screens need
 * are considered separately from the others.
 */
extern void ra_mark_short(List *rows, bool by_screened);

/*
 * Compile an expression for evaluation over the rule set's slots, and add its properties to
 * *nature.  This is done as the role that evaluates it, because planning evaluates constant
 * subexpressions and initialization checks EXECUTE privileges.
 */
extern ExprState *ra_compile(RaLoader *loader, Node *expr, RaNature *nature);

/* Split a rule's compiled condition into rule->gate and rule->parts, in the current memory context */
extern void ra_split_condition(RaLoader *loader, RaRule *rule);

/*
 * Return the lookup of the first feature that a parsed expression uses, directly or through a
 * model, or -1 if there is none.
 */
extern int	ra_first_lookup(const RaLoader *loader, Node *expr);

/* Return the features that a compiled expression names, in the current memory context */
extern Bitmapset *ra_features_used(const RaRuleSet *rs, const ExprState *expr);

/* Return the hops() features that an expression reads, also through models, in the current memory context */
extern Bitmapset *ra_hops_used(const RaRuleSet *rs, const ExprState *expr);

/* Add all lookups that a compiled expression uses to *lookups, in the rule set's memory context */
extern void ra_add_lookups(const RaRuleSet *rs, const ExprState *expr, Bitmapset **lookups);

/*
 * ra_load_models() loads the models, after the features.  ra_link_models() runs after the rules are
 * loaded, and finds the rules that a model grades or explains.
 */
extern void ra_load_models(RaLoader *loader, List *rows);
extern void ra_link_models(RaRuleSet *rs);

/* Set loader->options, before anything is loaded.  "version" is NULL for the current configuration. */
extern void ra_choose_options(RaLoader *loader, const RaVersion *version);

/* Load the stream's options, after the references */
extern void ra_load_options(RaLoader *loader);

/*
 * Load a stream option that is an expression or a list of expressions, and return their numbers, as in
 * RaColumns.attnos.  If the option cannot be loaded, record a problem in the rule set and return NIL.
 */
extern List *ra_load_option(RaLoader *loader, const char *name, const char *text, RaExprKind kind);

/*
 * ra_add_party_rules() adds the built-in rules for blocks and trust to "config", before anything is
 * loaded.  ra_link_party_rules() runs after the life cycle is loaded.
 */
extern void ra_add_party_rules(RaLoader *loader, RaVersion *config);
extern void ra_link_party_rules(RaLoader *loader);

/* Return an expression that yields the entity's override of a limit if there is one, or else "maximum" */
extern Node *ra_override_maximum(RaLoader *loader, const RaRule *limit, Node *maximum, Oid owner);

/* Return the feature's definition with conditions that also exclude payments in the state "draft" */
extern RaFeatureRow *ra_without_drafts(const RaLoader *loader, RaFeatureRow *row);

/* Set rule->listed_columns and rule->list_tests */
extern void ra_load_list_tests(RaLoader *loader, RaRule *rule, Node *condition);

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
 * Load the expressions in a loaded rule's reason, and those in "entity" unless that is NULL.  An expression that
 * cannot be loaded is recorded as a problem of the rule set, and the rule works without it.
 */
extern void ra_load_alert_text(RaLoader *loader, RaRule *rule, const char *entity, Oid owner,
							   bool runs);

/* Return the member of rs->entities for a lookup of features; NULL for the lookup -1 */
extern const RaColumns *ra_load_lookup_entity(RaLoader *loader, int lookup);

/* Set the feature set's placement, before the features are loaded */
extern void ra_load_placement(RaLoader *loader);

/* Can a window have rows of other nodes?  The entity and the event's lookup each consist of n columns. */
extern bool ra_entity_is_shared(const RaFeatureSet *fs, int n, const AttrNumber *entity,
								const AttrNumber *lookup);

/*
 * Describe the shared entities in the placement, after the features are loaded.  "references" has the definitions
 * of the stream's references.
 */
extern void ra_describe_shared(RaLoader *loader, int nfeatures, List *references);

/* Set rs->active_features and rs->active_columns, after the rules are loaded */
extern void ra_find_active(RaLoader *loader);

/* Load the references, before anything that may use them */
extern void ra_load_references(RaLoader *loader, List *rows);

/*
 * Record that windows depend on the references in an expression, which may be NULL.  "entity" is true if the
 * expression decides which window a row belongs to.  Returns a bitmap of these references.
 */
extern uint32 ra_windows_use_references(RaFeatureSet *fs, const ExprState *expr, bool entity);

/* Return a bitmap of the references that a parsed expression needs and that match by name */
extern uint32 ra_references_by_name(const RaFeatureSet *fs, Node *expr);

/* Return the members of "references" that have an RaNameCondition whose names the role may read */
extern uint32 ra_readable_names(const RaFeatureSet *fs, uint32 references, Oid role);

/* Record which of "references" can give the rule hits (alerts/hits.c), and whether "reader" may read their names */
extern void ra_load_hits(RaRuleSet *rs, RaRule *rule, uint32 references, Oid reader);

/* Does an expression read a reference to the sanctions lists? */
extern bool ra_reads_sanctions(const RaFeatureSet *fs, Node *expr);

/* Set RaRule.hit_entities, after all rules are loaded */
extern void ra_load_hit_entities(RaRuleSet *rs);

/* Add to "attnos" the table's columns that a parsed expression reads, also through references */
extern Bitmapset *ra_columns_behind(const RaFeatureSet *fs, Node *expr, Bitmapset *attnos);

/*
 * Return a bitmap of the references that an expression reads, or 0 if it also reads a column of the event.  This
 * distinguishes an amount in another table, such as an order's total, from an amount that is only converted by a
 * rate.
 */
extern uint32 ra_sole_references(Node *expr);

/* Compile the parts of a feature's entity or lookup, and return their column or expression numbers */
extern AttrNumber *ra_load_parts(RaLoader *loader, const RaFeatureRow *row, List *parts);

/* Like ra_load_parts(), for any feature or rule.  Failed evaluations are recorded under the name of "user". */
extern AttrNumber *ra_load_parts_of(RaLoader *loader, const RaExpression *user, Oid owner,
									List *parts);

/* Compile an expression of a feature or rule for ra_computed_value() */
extern struct RaComputed *ra_compile_computed(RaLoader *loader, const RaExpression *user, Oid owner,
											  Node *expr);

/* Build an RaColumns from n column or expression numbers, in the rule set's memory context */
extern RaColumns ra_load_columns(RaLoader *loader, int n, const AttrNumber *attnos);

/* Give a feature with "last" or lag(x, n) its measure in an entity, and compile its expressions */
extern void ra_load_last(RaLoader *loader, RaFeatureDraft *draft, int entity, Node *value,
						 Node *filter);

/* Give a feature with hops() an entity and a lookup of its own, and compile its filter */
extern void ra_load_hops(RaLoader *loader, RaFeatureDraft *draft, List *entity, List *lookup,
						 Node *value, Node *filter);

/*
 * ra_load_sources() loads the other streams that features in "rows" read.  ra_load_source_feature() then fills in
 * the draft of one such feature, and returns its parsed lookup.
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
