/*
 * actions.h
 *	  Looks up what analysts have done about a party: blocks, trust, and overrides of limits.
 */
#ifndef RA_ACTIONS_H
#define RA_ACTIONS_H

#include "postgres.h"

#include "nodes/pg_list.h"
#include "utils/snapshot.h"

/* One part of a party or of a limit's entity; never NULL */
typedef struct RaPartyValue
{
	Datum		value;
	Oid			type;			/* the value's base type, never a domain */
	Oid			collation;
} RaPartyValue;

/*
 * Return a limit's overridden maximum for an entity of n parts, as a numeric, or 0 if there is no override.  In a backtest,
 * this answers as of the event's time.
 */
extern Datum ra_limit_override(const char *stream, const char *name, int n, const RaPartyValue *entity);

/* Return the distinct subjects (such as kinds of parties or names of limits) of all actions of this type */
extern List *ra_action_subjects(const char *action, Snapshot snapshot);

#endif							/* RA_ACTIONS_H */
