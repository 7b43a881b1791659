/*
 * options.h
 *	  The arguments of a trigger with risk_alert.screen().
 */
#ifndef RA_SCREEN_OPTIONS_H
#define RA_SCREEN_OPTIONS_H

#include "postgres.h"

#include "nodes/pg_list.h"
#include "utils/relcache.h"

typedef enum RaOnDeny
{
	RA_DENY_MARK, RA_DENY_SKIP, RA_DENY_ERROR
} RaOnDeny;

typedef enum RaConcurrency
{
	RA_CONCURRENCY_COMMITTED, RA_CONCURRENCY_PENDING, RA_CONCURRENCY_SERIAL
} RaConcurrency;

typedef struct RaScreenOptions
{
	AttrNumber	score_attno;	/* the columns that the screen fills in; 0 if there is no such
								 * column */
	AttrNumber	decision_attno;
	AttrNumber	skipped_attno;
	AttrNumber	result_attno;
	int			on_deny;		/* RaOnDeny */
	int			concurrency;	/* RaConcurrency */
	List	   *entities;		/* the entities to lock, each a list of column names; NIL for those
								 * of all rules that can deny or hold */
	int			timeout;		/* in ms; 0 for no limit */
	int			updates;		/* 1 to stop an UPDATE only if it makes the decision worse. -1 if
								 * not given, which means 1 for the trigger of add_screen(), and
								 * 0 for others */
	int			on_failure;		/* RaOnFailure */
} RaScreenOptions;

/* Does the screen write its decision into the row? */
static inline bool
ra_screen_marks(const RaScreenOptions *options)
{
	return options->decision_attno != InvalidAttrNumber || options->result_attno != InvalidAttrNumber;
}

/* Prefix of the option that chooses an entity to lock; the entity's columns follow */
#define RA_SCREEN_ENTITY "entity="

/* Prefix of the option that names the column for what could not be evaluated */
#define RA_SCREEN_SKIPPED_COLUMN "skipped_column="
#define RA_SCREEN_SKIPPED_MAX 200	/* maximum length of its value, in bytes */

/* Prefix of the option that names the column for the whole result */
#define RA_SCREEN_RESULT_COLUMN "result_column="

/* If a trigger's argument number n names a column that the screen fills in, return that name */
static inline const char *
ra_screen_output(int n, const char *argument)
{
	if (n < 2)
		return argument;
	return strncmp(argument, RA_SCREEN_SKIPPED_COLUMN, strlen(RA_SCREEN_SKIPPED_COLUMN)) == 0 ||
		strncmp(argument, RA_SCREEN_RESULT_COLUMN, strlen(RA_SCREEN_RESULT_COLUMN)) == 0 ?
		strchr(argument, '=') + 1 : NULL;
}

/*
 * Parse a trigger's n arguments into *found, in the current context.  Raises an error for a wrong
 * one.
 */
extern void ra_screen_options(Relation rel, int n, char **given, RaScreenOptions *found);

/* Convert a text, which may be NULL, to the type of a column */
extern Datum ra_screen_value(Relation rel, AttrNumber attno, char *text);

#endif							/* RA_SCREEN_OPTIONS_H */
