/*
 * hosts.h
 *	  Support for nodes with several addresses, such as a primary and its standbys.
 */
#ifndef RA_HOSTS_H
#define RA_HOSTS_H

#include "postgres.h"

#include "libpq-fe.h"
#include "nodes/pg_list.h"

/* Count the elements of a comma-separated libpq list; "" has one */
extern int	ra_list_elements(const char *list);

/* The kind of session that option target_session_attrs requires */
typedef enum RaSessionKind
{
	RA_SESSION_ANY,
	RA_SESSION_READ_WRITE,
	RA_SESSION_READ_ONLY,
	RA_SESSION_PRIMARY,
	RA_SESSION_STANDBY
} RaSessionKind;

extern RaSessionKind ra_session_kind(List *options);

/* Is an open connection still of the given kind, according to the parameters that the node reports? */
extern bool ra_session_is(PGconn *pg, RaSessionKind kind);

#endif							/* RA_HOSTS_H */
