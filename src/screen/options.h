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
	AttrNumber	score_attno;	/* 0: none */
	AttrNumber	decision_attno;
	AttrNumber	skipped_attno;
	AttrNumber	result_attno;
	int			on_deny;		/* RaOnDeny */
	int			concurrency;	/* RaConcurrency */
	List	   *entities;		/* whose payments wait: lists of column names; NIL: all */
	int			timeout;		/* ms; 0: none */
	int			updates;		/* 1: it passes the updates that change nothing for the rules */
	int			on_failure;		/* 0, 1 or 2 for open, review or closed */
} RaScreenOptions;

/* How the option begins that chooses an entity; its columns follow */
#define RA_SCREEN_ENTITY "entity="

/* Likewise, with the name of the column that tells what was skipped */
#define RA_SCREEN_SKIPPED_COLUMN "skipped_column="
#define RA_SCREEN_SKIPPED_MAX 200	/* bytes of its value */

/* Likewise, with the name of the column for the whole result */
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

/* ERROR if one is wrong.  found has memory in the current context. */
extern void ra_screen_options(Relation rel, int n, char **given, RaScreenOptions *found);

/* A column's value, in whatever type it has; text may be NULL */
extern Datum ra_screen_value(Relation rel, AttrNumber attno, char *text);

#endif							/* RA_SCREEN_OPTIONS_H */
