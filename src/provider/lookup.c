/*
 * lookup.c
 *	  Asynchronous host name resolution.
 *
 * Each name is resolved by its own thread, with at most one query per name at a time.  The thread blocks all
 * signals, since the process's handlers must not run in it, and does nothing but resolve the name and store the
 * answer.  Addresses are cached for the life of the process: if the name server fails or does not answer, the
 * latest known addresses remain in use.  The thread keeps waiting meanwhile, so that a slow answer still serves the
 * next connection attempt.
 *
 * The descriptor of a lookup is a timerfd, which the thread expires immediately when it has the
 * answer.
 */
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#include "lookup.h"

/* How long to wait for an answer before falling back on cached addresses */
#define PATIENCE_MS 500

typedef struct Name
{
	struct Name *next;
	bool		asking;			/* true if a thread is resolving the name */
	struct timespec since;		/* when that thread was started */
	char		addresses[RA_ADDRESSES_MAX];	/* latest known addresses, or empty */
	char		problem[RA_PROBLEM_MAX];	/* error of the latest query, or empty */
	char		host[];
} Name;

struct RaHostLookup
{
	RaHostLookup   *next;
	Name	   *name;
	int			fd;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;	/* protects the two lists below */
static Name *names;
static RaHostLookup *lookups;

static void
set_timer(int fd, struct timespec when)
{
	struct itimerspec timer = {.it_value = when};

	timerfd_settime(fd, TFD_TIMER_ABSTIME, &timer, NULL);
}

/*
 * Store the result of a query and wake its waiters.  If "addresses" is NULL, the cached ones are
 * kept.  The caller must hold the lock.
 */
static void
store_answer(Name *name, const char *addresses, const char *problem)
{
	name->asking = false;
	if (addresses != NULL)
		snprintf(name->addresses, sizeof(name->addresses), "%s", addresses);
	snprintf(name->problem, sizeof(name->problem), "%s", problem);
	for (RaHostLookup *each = lookups; each != NULL; each = each->next)
		if (each->name == name)
			set_timer(each->fd, (struct timespec) {.tv_nsec = 1});
}

/* Main function of a resolver thread */
static void *
resolver_main(void *arg)
{
	Name	   *name = arg;
	char		addresses[RA_ADDRESSES_MAX];
	int			rc = ra_find_addresses(name->host, addresses, sizeof(addresses));

	pthread_mutex_lock(&lock);
	store_answer(name, rc == 0 || ra_no_such_name(rc) ? addresses : NULL,
				 rc == 0 ? "" : gai_strerror(rc));
	pthread_mutex_unlock(&lock);
	return NULL;
}

static bool
start_resolver(Name *name)
{
	pthread_t	thread;
	sigset_t	all;
	sigset_t	before;
	int			rc;

	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	rc = pthread_create(&thread, NULL, resolver_main, name);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	if (rc == 0)
		pthread_detach(thread);
	return rc == 0;
}

static Name *
find_or_add_name(const char *host)
{
	Name	   *name = names;

	while (name != NULL && strcmp(name->host, host) != 0)
		name = name->next;
	if (name == NULL)
	{
		name = calloc(1, sizeof(*name) + strlen(host) + 1);
		if (name == NULL)
			return NULL;
		strcpy(name->host, host);
		name->next = names;
		names = name;
	}
	return name;
}

RaHostLookup *
ra_lookup_begin(const char *host)
{
	RaHostLookup   *lookup = calloc(1, sizeof(*lookup));

	if (lookup == NULL)
		return NULL;
	lookup->fd = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
	pthread_mutex_lock(&lock);
	lookup->name = find_or_add_name(host);
	if (lookup->fd < 0 || lookup->name == NULL)
	{
		pthread_mutex_unlock(&lock);
		if (lookup->fd >= 0)
			close(lookup->fd);
		free(lookup);
		return NULL;
	}
	lookup->next = lookups;
	lookups = lookup;
	if (!lookup->name->asking)
	{
		lookup->name->asking = true;
		clock_gettime(CLOCK_MONOTONIC, &lookup->name->since);
		if (!start_resolver(lookup->name))
			store_answer(lookup->name, NULL, "no thread can be started");
	}
	if (lookup->name->asking && lookup->name->addresses[0] != '\0')
	{
		struct timespec when = lookup->name->since;

		when.tv_nsec += PATIENCE_MS * 1000000L;
		when.tv_sec += when.tv_nsec / 1000000000;
		when.tv_nsec %= 1000000000;
		set_timer(lookup->fd, when);
	}
	pthread_mutex_unlock(&lock);
	return lookup;
}

int
ra_lookup_fd(const RaHostLookup *lookup)
{
	return lookup->fd;
}

bool
ra_lookup_end(RaHostLookup *lookup, char *addresses, char *problem)
{
	RaHostLookup  **at = &lookups;
	bool		found;

	pthread_mutex_lock(&lock);
	while (*at != lookup)
		at = &(*at)->next;
	*at = lookup->next;
	strcpy(addresses, lookup->name->addresses);
	strcpy(problem, lookup->name->asking ?
		   "no answer from the name server" : lookup->name->problem);
	pthread_mutex_unlock(&lock);
	found = addresses[0] != '\0';
	close(lookup->fd);
	free(lookup);
	return found;
}
