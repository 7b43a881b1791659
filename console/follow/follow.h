/*
 * follow.h
 *	  What the files of "risk-alert-console follow" share.
 */
#ifndef RA_CONSOLE_FOLLOW_H
#define RA_CONSOLE_FOLLOW_H

#include <libpq-fe.h>
#include <stdbool.h>

/* Keeps users' functions and operators from standing in for built-in ones in our queries */
#define FO_SAFE_PATH "SET search_path = pg_catalog, pg_temp"

#define FO_HAS_SLOT "SELECT FROM pg_replication_slots WHERE slot_name = $1 AND database = current_database()"
#define FO_HAS_TABLE "SELECT WHERE to_regclass($1) IS NOT NULL"
#define FO_HAS_SUBSCRIPTION \
"SELECT oid FROM pg_subscription" \
" WHERE subname = $1 AND subdbid = (SELECT oid FROM pg_database WHERE datname = current_database())"
#define FO_UTC_NOW "(now() AT TIME ZONE 'UTC')"

/* A table to follow */
typedef struct FoTable
{
	/* from the command line; all but the first may be NULL */
	const char *given;
	const char *event_time;		/* NULL: a referenced table, not a stream */
	const char *key;
	const char *reserve;
	const char *write_back;		/* '' ends it; NULL keeps that of an earlier run */
	const char *without;		/* else fo_find_left_out() takes that of an earlier run */

	/* from fo_check_table(); names are quoted */
	const char *schema;
	const char *name;			/* with its schema */
	const char *time_column;
	const char *time_name;		/* the same, not quoted */
	const char *key_columns;
	const char *identity;		/* the columns by which changes name a row, as an array */
	const PGresult *columns;	/* see FO_COLUMN_... */
	const char *left_out;		/* an array; with columns, it is published with a column list */
	bool		blocked;		/* its present list makes UPDATE and DELETE fail */
	bool		zoneless;		/* its event time is a timestamp or a date */
	bool		local_time;		/* and has a default that is not in UTC */
	const char *since;			/* a literal, from fo_find_boundaries() */

	/* from fo_identify_table() */
	const char *here;			/* its name on the risk server, until a rename is applied */
	const char *replaces;		/* the published table whose place it has taken, or NULL */

	/* from fo_find_table() */
	bool		subscribed;		/* an earlier run has subscribed to it */
} FoTable;

enum
{
	FO_COLUMN_NAME, FO_COLUMN_TYPE, FO_COLUMN_ARRAY, FO_COLUMN_EXTENSION,
	FO_COLUMN_COLLATION,		/* its name, unless it is the default */
	FO_COLUMN_LOCALE,			/* the collation's ICU locale, if it is nondeterministic */
	FO_COLUMN_RULES				/* its ICU rules, if it has any */
};

typedef struct Follow
{
	PGconn	   *source;
	PGconn	   *target;			/* the risk server */
	const char *name;			/* of the publication, the slot and the subscription */
	bool		dry_run;
	bool		subscribed;		/* the subscription exists */
	bool		unstarted;		/* and has not begun to copy any table */
	const char *mark;			/* the comment that pairs it with its publication */
	int			obstacles;		/* how many fo_obstacle() has reported */
	FoTable    *tables;
	int			ntables;
} Follow;

extern Follow follow;

/*
 * sql.c.  An error ends the program.  Results and strings are valid until it ends, and are not freed
 * by the caller.  Queries take their parameters as a list that ends with NULL.
 */
extern PGconn *fo_connect(const char *conninfo, const char *what);
extern PGresult *fo_query(PGconn *conn, const char *sql,...) __attribute__((sentinel));
extern const char *fo_format(const char *format,...) __attribute__((format(printf, 1, 2)));
extern const char *fo_identifier(const char *name);
extern const char *fo_literal(const char *value);

/* Does the query return a row? */
#define fo_exists(...) (PQntuples(fo_query(__VA_ARGS__, NULL)) > 0)

/* Run a statement that changes something; in a dry run, print it instead */
extern void fo_change(PGconn *conn, const char *format,...) __attribute__((format(printf, 2, 3)));

/* Report why the tables cannot be followed, and what to do */
extern void fo_obstacle(const char *problem, const char *remedy);

/* The source's connection string for the subscription */
extern const char *fo_conninfo(const char *given, bool with_password);

/* source.c */
extern bool fo_check_publication(bool dropping);
extern void fo_check_source(const char *conninfo);
extern void fo_check_table(FoTable *table);
extern void fo_find_boundaries(void);
extern void fo_publish(const FoTable *table);
extern void fo_mend_publication(void);
extern void fo_drop_at_source(void);

/* columns.c */
extern void fo_add_columns(const FoTable *table);
extern void fo_check_key(const FoTable *table);
extern void fo_repair_rows(const FoTable *table);

/* constraints.c */
extern void fo_copy_constraints(const FoTable *table);

/* write_back.c */
extern void fo_set_write_back(const FoTable *table);

/* migrations.c */
extern void fo_identify_table(FoTable *table);
extern void fo_await_renames(const char *conninfo);
extern void fo_check_feed(void);

/* slot.c */
extern void fo_create_slot(void);
extern void fo_let_slot_fail_over(const char *conninfo);

/* target.c */
extern void fo_check_target(void);
extern void fo_find_left_out(FoTable *table);
extern void fo_find_table(FoTable *table);
extern void fo_create_table(const FoTable *table);
extern void fo_update_connection(const char *conninfo);
extern void fo_subscribe(const char *conninfo);
extern void fo_await_copy(void);
extern void fo_await_changes(void);
extern void fo_unsubscribe(void);

#endif							/* RA_CONSOLE_FOLLOW_H */
