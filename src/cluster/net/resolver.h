/*
 * resolver.h
 *	  Resolves host names in a child process, so that the parent does not block.
 */
#ifndef RA_RESOLVER_H
#define RA_RESOLVER_H

#include "postgres.h"

#include "provider/addresses.h"

typedef struct RaResolver
{
	pid_t		pid;			/* the resolver process; 0 if none is running */
	int			fd;				/* descriptor that is readable when there is an answer, or the process has ended */
} RaResolver;

typedef struct RaAnswer
{
	int			number;			/* index of the name, from 0 */
	int			rc;				/* return code of getaddrinfo() */
	char		addresses[RA_ADDRESSES_MAX];
} RaAnswer;

/* Start resolving the names, in order.  Returns false and sets errno on failure. */
extern bool ra_resolver_start(RaResolver *resolver, char **names, int n);

/*
 * Fetch the next answer without blocking.  Returns 1 on success, 0 if no answer is ready, or -1 if none will come.
 */
extern int	ra_resolver_next(RaResolver *resolver, RaAnswer *answer);

/* Kill the process and wait for its exit.  Never throws. */
extern void ra_resolver_end(RaResolver *resolver);

#endif							/* RA_RESOLVER_H */
