/*
 * options.h
 *	  A screen's options, with the columns that they name looked up in its table.
 */
#ifndef RA_SCREEN_OPTIONS_H
#define RA_SCREEN_OPTIONS_H

#include "postgres.h"

#include "nodes/pg_list.h"
#include "utils/relcache.h"
#include "utils/reltrigger.h"

#include "rules/load/catalog/screen_arguments.h"

typedef struct RaScreenOptions
{
	AttrNumber	score_attno;	/* the columns that the screen fills in; 0 if there is no such
								 * column */
	AttrNumber	decision_attno;
	AttrNumber	skipped_attno;
	AttrNumber	result_attno;
	RaOnDeny	on_deny;
	RaConcurrency concurrency;
	List	   *entities;		/* the entities to lock, each a list of column names; NIL for those
								 * of all rules that can deny or hold */
	int			timeout;		/* in ms; 0 for no limit */
	bool		updates;		/* true to stop an UPDATE only if it makes the decision worse; by
								 * default true only for the trigger of add_screen() */
	RaOnFailure on_failure;
} RaScreenOptions;

/* Does the screen write its decision into the row? */
static inline bool
ra_screen_marks(const RaScreenOptions *options)
{
	return options->decision_attno != InvalidAttrNumber || options->result_attno != InvalidAttrNumber;
}

/* The maximum length of a value in skipped_column, in bytes */
#define RA_SCREEN_SKIPPED_MAX 200

/* Read a trigger's options into *found, in the current context; raises an error for a wrong one */
extern void ra_screen_options(Relation rel, const Trigger *trigger, RaScreenOptions *found);

/* Convert a text, which may be NULL, to the type of a column */
extern Datum ra_screen_value(Relation rel, AttrNumber attno, char *text);

#endif							/* RA_SCREEN_OPTIONS_H */
