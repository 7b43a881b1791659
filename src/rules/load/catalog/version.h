/*
 * version.h
 *	  Loads earlier and proposed versions of a stream's rule set.
 */
#ifndef RA_VERSION_H
#define RA_VERSION_H

#include "postgres.h"

#include "nodes/pg_list.h"

#include "rules/load/load.h"
#include "rules/load/ruleset.h"

/*
 * Load an earlier version, given the stream's current rule set, into the current memory context.
 * The stream's table must be locked.  *version receives the rows that it is made of.  Raises an
 * ERROR if the version does not exist or needs an object that was dropped.
 *
 * Unless "label" is NULL, the version also gets the present references that this expression names.
 */
extern RaRuleSet *ra_version_load(const RaRuleSet *present, int64 number, const char *label,
								  RaVersion *version);

/*
 * Like ra_version_load(), for a jsonb definition that is not stored as a version.  Its expressions
 * run as the owners that it names, so it must not come from a user.
 */
extern RaRuleSet *ra_definition_load(const RaRuleSet *present, Datum definition, const char *label,
									 RaVersion *version);

/*
 * Raise an ERROR unless the current user can see all rows of the table.  This guards expressions
 * that run with the user's privileges: counting their matches would reveal rows that policies hide.
 */
extern void ra_check_row_security(Oid relid);

/* The same, for a caller that has found a hidden row: the error names it as the cause */
extern void ra_check_hidden_rows(Oid relid);

#endif							/* RA_VERSION_H */
