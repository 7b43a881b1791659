/*
 * zookeeper_addresses.c
 *	  Resolving the ZooKeeper host list into numeric addresses for the client library.
 *
 * Given host names, the library resolves all of them on every reconnect.  If the name server does
 * not answer at that moment, the session expires although the ZooKeeper servers are running.  So
 * names are resolved here instead: when a handle is opened, and repeatedly while it has no
 * connection.
 */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "zookeeper.h"

#define PATIENCE_MS 500			/* time to wait for other names, once one address is known */

typedef struct ZkHost
{
	char	   *name;			/* the host name; not null-terminated, it ends where "port" begins */
	char	   *port;			/* the port, including the colon */
	RaHostLookup   *lookup;			/* the running lookup; NULL if it has finished, or none was needed */
	char		addresses[RA_ADDRESSES_MAX];
} ZkHost;

/* Wait for pending lookups, and collect the finished ones.  False on timeout or poll() failure. */
static bool
wait_for_any(ZkHost *hosts, struct pollfd *fds, int n, int timeout, char *problem)
{
	bool		happened;

	for (int i = 0; i < n; i++)
		fds[i] = (struct pollfd) {
		.fd = hosts[i].lookup != NULL ? ra_lookup_fd(hosts[i].lookup) : -1, .events = POLLIN
	};
	happened = poll(fds, (nfds_t) n, timeout) > 0;
	for (int i = 0; i < n; i++)
		if (fds[i].revents != 0)
		{
			ra_lookup_end(hosts[i].lookup, hosts[i].addresses, problem);
			hosts[i].lookup = NULL;
		}
	return happened;
}

/*
 * Build the malloc'd list of address:port pairs.
 *
 * After a failure the library (3.8) skips the next server, so with an even number of servers it would never try
 * half of them.  To make the number odd, the first server is then listed a second time.
 */
static char *
build_server_list(const ZkHost *hosts, int n)
{
	size_t		size = 1;
	size_t		first = 0;
	int			count = 0;
	char	   *list;
	char	   *end;

	for (int i = 0; i <= n; i++)
		size += RA_ADDRESSES_MAX + (strlen(hosts[i % n].port) + 1) * (RA_ADDRESSES_MAX / 2);
	end = list = malloc(size);
	if (list == NULL)
		return NULL;
	for (int i = 0; i < n; i++)
		for (const char *at = hosts[i].addresses; *at != '\0'; at += *at == ',')
		{
			int			len = (int) strcspn(at, ",");

			end += sprintf(end, "%s%.*s%s", count > 0 ? "," : "", len, at, hosts[i].port);
			if (count++ == 0)
				first = (size_t) (end - list);
			at += len;
		}
	if (count % 2 == 0)
		sprintf(end, ",%.*s", (int) first, list);
	return list;
}

/*
 * Resolve a host list, e.g. "zk1:2181" into "10.0.0.1:2181".  The result is malloc'd.  Names
 * without an address are omitted; if no host has one, returns NULL with the reason in "problem".
 * *named is set to whether the list contains host names.  May block for as long as no name server
 * answers.
 */
char *
ra_zk_addresses(const char *list, bool *named, char *problem)
{
	char	   *copy = strdup(list);
	int			n = 1;
	ZkHost	   *hosts;
	struct pollfd *fds;
	char	   *result = NULL;
	bool		found = false;
	bool		waiting = true;

	for (const char *c = list; *c != '\0'; c++)
		n += *c == ',';
	*named = false;
	hosts = calloc((size_t) n, sizeof(*hosts));
	fds = calloc((size_t) n, sizeof(*fds));
	snprintf(problem, RA_PROBLEM_MAX, "%s", strerror(ENOMEM));
	if (copy == NULL || hosts == NULL || fds == NULL)
		goto done;
	n = 0;
	for (char *at = copy, *next; at != NULL; at = next)
	{
		ZkHost	   *host = &hosts[n++];

		next = strchr(at, ',');
		if (next != NULL)
			*next++ = '\0';
		host->name = at;
		host->port = strrchr(at, ':');
		if (host->port == NULL)
			host->port = at + strlen(at);
		snprintf(host->addresses, sizeof(host->addresses), "%.*s",
				 (int) (host->port - host->name), host->name);
		if (ra_is_address(host->addresses))
			continue;
		*named = true;
		host->lookup = ra_lookup_begin(host->addresses);
		host->addresses[0] = '\0';
	}

	while (waiting)
	{
		found = waiting = false;
		for (int i = 0; i < n; i++)
		{
			found |= hosts[i].addresses[0] != '\0';
			waiting |= hosts[i].lookup != NULL;
		}
		if (waiting && !wait_for_any(hosts, fds, n, found ? PATIENCE_MS : -1, problem) && found)
			break;
	}
	if (found)
		result = build_server_list(hosts, n);

done:
	for (int i = 0; hosts != NULL && i < n; i++)
	{
		char		addresses[RA_ADDRESSES_MAX];

		if (hosts[i].lookup != NULL)
			ra_lookup_end(hosts[i].lookup, addresses, problem);
	}
	if (result != NULL)
		problem[0] = '\0';
	free(fds);
	free(hosts);
	free(copy);
	return result;
}
