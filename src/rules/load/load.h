/*
 * load.h
 *	  Loading a rule set: what ruleset.c shares with the makers of configuration.
 */
#ifndef RA_LOAD_H
#define RA_LOAD_H

#include "postgres.h"

#include "rules/load/catalog/config.h"
#include "rules/load/ruleset.h"
#include "rules/parse/expr.h"

/* All that a stream's configuration refers to, rules that don't run included */
typedef struct RaUses
{
	List	   *exprs;			/* trees of features and rules */
	Bitmapset  *columns;		/* of the root table */
	List	   *roles;			/* the owners of those that need their role (stored.c) */
	char	   *excess;			/* a limit that the features exceed, or NULL */
} RaUses;

/*
 * ra_ruleset_load() that also tells what is used, for the problems of all rules
 * whatever their status; uses is palloc'd in the current context.
 */
extern RaRuleSet *ra_ruleset_load_all(int32 stream_id, MemoryContext parent, RaUses *uses);

/* A version of the configuration that is not the present one */
typedef struct RaVersion
{
	int64		number;
	int			review_at;
	int			deny_at;
	List	   *references;		/* RaReferenceDefinitions */
	List	   *features;		/* RaFeatureRows */
	List	   *models;			/* RaModelRows */
	List	   *rules;			/* RaRuleRows */
	List	   *entity;			/* names of the stream's entity columns, or NIL */
	const struct RaLoader *reader;	/* loads the stream that has this one as a source; or NULL */
	char	   *amount;			/* the column of alerts' amounts, or NULL */
	char	   *amount_sql;		/* or their expression */
} RaVersion;

/* ra_ruleset_load() of that version */
extern RaRuleSet *ra_ruleset_load_version(int32 stream_id, MemoryContext parent,
										  const RaVersion *version);

/*
 * The names that the stream's expressions may use, its table opened with
 * AccessShareLock.  ERROR if the table is gone.
 */
extern void ra_names_load(const RaStreamRow *stream, List *feature_rows, RaNames *names);

/*
 * Have the columns of references in a parsed expression looked up and, if "shown", kept in alerts.
 * Returns false if it has none.
 */
extern bool ra_use_references(RaFeatureSet *fs, Node *expr, bool shown);

/* The name of a feature, before its collation is known */
extern RaFeatureName ra_feature_name(const RaFeatureRow *row, int slot);

/* NULL: the name is taken, by the active version of that model */
extern RaFeatureName *ra_names_add_model(RaNames *names, const RaModelRow *row);

#endif							/* RA_LOAD_H */
