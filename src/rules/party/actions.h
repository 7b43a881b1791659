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
	Oid			type;			/* no domain */
	Oid			collation;
} RaPartyValue;

/* Is the party blocked?  This and the next function answer for the event's time in a backtest. */
extern bool ra_party_is_blocked(const char *kind, const RaPartyValue *party);

/* Return the numeric that replaces the maximum of a limit for an entity of n parts, or 0 */
extern Datum ra_limit_override(const char *stream, const char *name, int n, const RaPartyValue *entity);

/* Return the distinct subjects, such as kinds of parties, that this action was ever taken for */
extern List *ra_action_subjects(const char *action, Snapshot snapshot);

#endif							/* RA_ACTIONS_H */
