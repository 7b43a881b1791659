/*
 * screen_arguments.h
 *	  Parses the arguments of a trigger with risk_alert.screen().
 */
#ifndef RA_SCREEN_ARGUMENTS_H
#define RA_SCREEN_ARGUMENTS_H

#include "postgres.h"

#include "access/htup.h"
#include "access/tupdesc.h"
#include "nodes/pg_list.h"

#include "rules/load/ruleset.h"

typedef enum RaOnDeny
{
	RA_DENY_MARK, RA_DENY_SKIP, RA_DENY_ERROR
} RaOnDeny;

typedef enum RaConcurrency
{
	RA_CONCURRENCY_COMMITTED, RA_CONCURRENCY_PENDING, RA_CONCURRENCY_SERIAL
} RaConcurrency;

/* What an argument sets.  The first two have fixed positions, and the others are name=value. */
typedef enum RaScreenArgument
{
	RA_ARG_SCORE_COLUMN,
	RA_ARG_DECISION_COLUMN,
	RA_ARG_SKIPPED_COLUMN,
	RA_ARG_RESULT_COLUMN,
	RA_ARG_ON_DENY,
	RA_ARG_CONCURRENCY,
	RA_ARG_ON_FAILURE,
	RA_ARG_TIMEOUT,
	RA_ARG_UPDATES,
	RA_ARG_ENTITY,
	RA_ARG_UNKNOWN
} RaScreenArgument;

/* The arguments below this number name a column that the screen fills in */
#define RA_SCREEN_COLUMNS (RA_ARG_RESULT_COLUMN + 1)

typedef struct RaScreenArguments
{
	const char *given[RA_ARG_UNKNOWN];	/* the last value of each; NULL if there is none, or if a
										 * column's name is empty */
	const char *invalid;		/* the first argument with an unknown name or value, or NULL */
	List	   *entities;		/* the value of each argument "entity" */
	bool		marks;			/* true if a column receives the decision */

	/* These have their defaults unless they are given */
	RaOnDeny	on_deny;
	RaConcurrency concurrency;
	RaOnFailure on_failure;
	int			timeout;		/* in ms; 0 for no limit */
	bool		updates;
} RaScreenArguments;

/* Parse n arguments.  This raises no error, and the result points into them. */
extern RaScreenArguments ra_parse_screen(int n, char *const *arguments);

/* Parse the arguments in a row of pg_trigger.  The result does not point into the row. */
extern RaScreenArguments ra_parse_screen_row(HeapTuple trigger, TupleDesc desc);

/* Return what the argument at a position sets, and point *value to its value */
extern RaScreenArgument ra_screen_argument(int position, const char *argument, const char **value);

#endif							/* RA_SCREEN_ARGUMENTS_H */
