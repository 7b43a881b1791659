/*
 * config.h
 *	  Rows of the configuration tables.
 */
#ifndef RA_CONFIG_H
#define RA_CONFIG_H

#include "postgres.h"

#include "nodes/pg_list.h"
#include "utils/snapshot.h"
#include "utils/timestamp.h"

typedef struct RaStreamRow
{
	int32		stream_id;
	char	   *name;
	Oid			relid;
	List	   *key;			/* names, as all these lists */
	char	   *event_time;
	int			review_at;
	int			deny_at;
	Interval	suppress;
	int64		version;
	int32		layout_id;		/* 0: NULL */
	Oid			owner;
	int64		epoch;			/* the publication that this version is; 0: none */
	bool		was_published;	/* this version or an earlier one */
} RaStreamRow;

/* A row of table cluster_stream */
typedef struct RaScopeRow
{
	TransactionId xmin;			/* that has written the row */
	bool		cluster;		/* its scope is cluster */
	char	   *distributed_by; /* name of a column, or NULL */
	List	   *owners;			/* names of nodes; NIL for all */
	List	   *members;		/* likewise */
	bool		removed;		/* this node is no longer one of them */
} RaScopeRow;

/* The conditions of a life cycle, in the order of their columns in table stream_option */
typedef enum RaLifeCondition
{
	RA_IF_DRAFT, RA_IF_PAID, RA_IF_VOID, RA_IF_FORCED, RA_LIFE_CONDITIONS
} RaLifeCondition;

/* Their names, which are also those of the columns */
extern const char *const ra_life_conditions[RA_LIFE_CONDITIONS];

/* A row of table stream_option.  Each field may be NIL or NULL. */
typedef struct RaOptionsRow
{
	List	   *entity;
	char	   *amount;			/* name of a column */
	char	   *currency;		/* likewise */
	char	   *label;
	char	   *on_review_timeout;	/* NULL: rows wait for no verdict */
	Interval	review_within;
	List	   *set_later;		/* names of columns */
	List	   *late_in_packs;
	char	   *payload;		/* name of a column */
	char	   *amount_sql;		/* the amount, if it is not a column */
	char	   *parties;		/* list of columns, also of references */
	List	   *party_kinds;	/* one for each of these */
	bool		has_lifecycle;	/* one of the following is set */
	char	   *lifecycle[RA_LIFE_CONDITIONS];
} RaOptionsRow;

typedef struct RaReferenceDefinition
{
	int32		reference_id;
	char	   *name;
	Oid			relid;
	char	   *match;
	char	   *order_by;		/* may be NULL */
	char	   *valid_from;		/* name of a column, or NULL */
	Oid			owner;
	bool		screened;		/* screens need it; see screened.c */
} RaReferenceDefinition;

typedef struct RaFeatureRow
{
	int32		feature_id;
	TransactionId xmin;			/* that has written the row */
	char	   *name;
	List	   *entity;
	List	   *lookup;
	char	   *function;
	char	   *value;			/* NULL: count(*) */
	char	   *filter;			/* may be NULL */
	Interval	within;
	bool		include_current;
	Oid			result_type;
	Oid			owner;
	char	   *counts;			/* stored, refused, all or confirmed */
	char	   *since;			/* may be NULL */
	Interval	delay;			/* without months */
	int32		source_id;		/* the stream whose rows it aggregates; 0: its own */
	int			last;			/* 0: all events of the window count */
	char	   *entity_sql;		/* unless NULL, "entity" has only the labels of these */
	char	   *lookup_sql;		/* likewise */
	bool		proposed;		/* part of a rule set that nobody has approved */
	bool		screened;		/* screens need it */
	bool		is_short;		/* see short_windows.c */
} RaFeatureRow;

typedef struct RaRuleRow
{
	int32		rule_id;
	char	   *name;
	char	   *condition;
	bool		is_limit;
	int			points;
	char	   *severity;
	char	   *reason;
	char	   *status;
	Oid			owner;
	bool		suspended;
	int			rollout;
	char	   *decision;		/* may be NULL */
	int			priority;
	Interval	wait;			/* without months */
	List	   *entity;			/* the columns that it names itself, or NIL */
	char	   *entity_sql;		/* or its entity with expressions; else NULL */
	char	   *former_condition;	/* for entities outside the rollout, or NULL */
	int			former_points;		/* these two are set if that is */
	Oid			former_owner;
	bool		alert_on_refusal;
	bool		alerts_by_default;	/* alert_on_refusal is NULL: all rules but limits alert */
	bool		needs_two;		/* its reviews need two approvals */
	bool		former_suspended;	/* the former condition is suspended too */
} RaRuleRow;

typedef struct RaModelRow
{
	int32		model_id;
	char	   *name;
	int			version;
	bool		active;
	List	   *inputs;			/* expressions */
	Oid			owner;
	char	   *digest;			/* of its file */
	bool		screened;		/* screens need it */
} RaModelRow;

/* An alarm of a column that is NULL too often */
typedef struct RaNullAlarmRow
{
	int32		alarm_id;
	char	   *column;
} RaNullAlarmRow;

/*
 * What is committed now, for reads that belong together; to be unregistered.
 * NULL: the extension is not there.
 */
extern Snapshot ra_config_snapshot(void);

/*
 * All of these read what is committed now, or what the given snapshot shows, whatever the
 * transaction's snapshot and the current user's rights.  The stream's row, or NULL.
 */
extern RaStreamRow *ra_read_stream(int32 stream_id, Snapshot snapshot);

/* Which share of the stream's events that pass is to be reviewed; 0: none */
extern double ra_read_audit_share(int32 stream_id, Snapshot snapshot);

/* The names of the columns whose change makes the worker score a row anew */
extern List *ra_read_rescored_columns(int32 stream_id, Snapshot snapshot);

/* The stream's options; all are unset if it has no row */
extern RaOptionsRow ra_read_options(int32 stream_id, Snapshot snapshot);

/* The names that a column of the stream's table has had */
extern List *ra_read_former_names(const char *stream, const char *column, Snapshot snapshot);

/* The names in a list of columns as a definition has it; NIL for NULL */
extern List *ra_split_columns(const char *list);

/* Return a copy of a rule that has a former condition, with that condition, its points and owner */
extern RaRuleRow *ra_former_rule(const RaRuleRow *row);

/* NULL if the stream has no scope and no owners */
extern RaScopeRow *ra_read_scope(int32 stream_id, Snapshot snapshot);

/* All streams */
extern List *ra_read_streams(void);

/* The stream's RaReferenceDefinitions, in the order of their creation */
extern List *ra_read_references(int32 stream_id, Snapshot snapshot);

/* The stream's features by feature_id, and its rules by rule_id */
extern List *ra_read_features(int32 stream_id, Snapshot snapshot);
extern List *ra_read_rules(int32 stream_id, Snapshot snapshot);

/* Its models by name, an active version first */
extern List *ra_read_models(int32 stream_id, Snapshot snapshot, bool retired_too);

/* The text of a model's file, or NULL */
extern char *ra_read_model_file(int32 stream_id, const char *digest, Snapshot snapshot);

/* Alarms of its columns */
extern List *ra_read_null_alarms(int32 stream_id, Snapshot snapshot);

/* Has any list ever been changed on all nodes? */
extern bool ra_has_published_lists(void);

/* Is this value of column rule.kind, which may be NULL, that of a limit? */
static inline bool
ra_is_limit(const char *kind)
{
	return kind != NULL && strcmp(kind, "limit") == 0;
}

#endif							/* RA_CONFIG_H */
