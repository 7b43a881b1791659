/*
 * calls.h
 *	  Statements that the server itself runs on the nodes of a stream.
 */
#ifndef RA_CALLS_H
#define RA_CALLS_H

#include "postgres.h"

#include "cluster/node/ask_all.h"
#include "features/eval/identity.h"

/* Make a call of a node with a list of parameters as texts */
extern RaAsked *ra_call(const char *node, List *params);

/*
 * Run a statement for each of a list of calls, in parallel and within "timeout" milliseconds.  End
 * them with ra_calls_end() before making further ones.
 */
extern void ra_calls_run(List *calls, const char *sql, int timeout);
extern void ra_calls_end(List *calls);

/* Return the call's rows, or NULL if it has failed; call->why then has the reason */
extern PGresult *ra_call_rows(RaAsked *call);

/* Return its only value, or NULL if that is null or the call has failed */
extern char *ra_call_value(RaAsked *call);

/* A parameter of type bigint */
static inline char *
ra_int8_text(uint64 value)
{
	return psprintf(INT64_FORMAT, (int64) value);
}

/* Become the extension's owner, whose user mappings these calls use */
extern void ra_become_extension_owner(RaIdentity *save);
extern Oid	ra_extension_owner(void);

/* Is the node known to hang?  Probes it if that is due. */
extern bool ra_node_is_silent(const char *node);

#endif							/* RA_CALLS_H */
