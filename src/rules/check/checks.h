/*
 * checks.h
 *	  Checking a caller's definitions before they are stored.
 */
#ifndef RA_CHECKS_H
#define RA_CHECKS_H

#include "postgres.h"

#include "features/eval/identity.h"
#include "rules/parse/expr.h"

/* A check in progress */
typedef struct RaChecking
{
	RaNames		names;
	RaIdentity	save;
	int			nestlevel;
} RaChecking;

/* Load the stream's names, and take on the owner's role and search_path until the end */
extern void ra_check_begin(RaChecking *check, int32 stream_id, const char *search_path, Oid owner);
extern void ra_check_end(RaChecking *check);

/*
 * Set the search path to this one followed by risk_alert, since in_list() and the like are part of
 * the language of rules.  Returns the nest level for ra_settings_leave().
 */
extern int	ra_enter_rule_path(const char *search_path);

/* Plan an expression, to find now what would fail then, such as 1 / 0 */
extern void ra_check_executable(Node *expr, const char *text);

/* Resolve a comma-separated list of column names; "what" names the argument in errors */
extern AttrNumber *ra_parse_columns(Relation rel, const char *list, const char *what, int *n);

#endif							/* RA_CHECKS_H */
