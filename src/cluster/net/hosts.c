/*
 * hosts.c
 *	  Support for nodes with several addresses, such as a primary and its standbys.
 */
#include "postgres.h"

#include "cluster/net/hosts.h"
#include "cluster/net/options.h"

int
ra_list_elements(const char *list)
{
	int			n = 1;

	for (; *list; list++)
		n += *list == ',';
	return n;
}

RaSessionKind
ra_session_kind(List *options)
{
	static const struct
	{
		const char *name;
		RaSessionKind kind;
	}			kinds[] = {
		{"read-write", RA_SESSION_READ_WRITE},
		{"read-only", RA_SESSION_READ_ONLY},
		{"primary", RA_SESSION_PRIMARY},
		{"standby", RA_SESSION_STANDBY}
	};
	const char *value = ra_option(options, "target_session_attrs");
	int			i;

	for (i = 0; value && i < lengthof(kinds); i++)
	{
		if (strcmp(value, kinds[i].name) == 0)
			return kinds[i].kind;
	}
	return RA_SESSION_ANY;
}

/* This needs no query: the node reports both parameters below when a session begins, and when they change */
bool
ra_session_is(PGconn *pg, RaSessionKind kind)
{
	const char *standby = PQparameterStatus(pg, "in_hot_standby");
	const char *read_only = PQparameterStatus(pg, "default_transaction_read_only");
	bool		recovers;
	bool		reads;

	/* a connection pooler may not forward these parameters */
	if (kind == RA_SESSION_ANY || standby == NULL || read_only == NULL)
		return true;
	recovers = strcmp(standby, "on") == 0;
	reads = recovers || strcmp(read_only, "on") == 0;
	switch (kind)
	{
		case RA_SESSION_READ_WRITE:
			return !reads;
		case RA_SESSION_READ_ONLY:
			return reads;
		case RA_SESSION_PRIMARY:
			return !recovers;
		default:
			return recovers;
	}
}
