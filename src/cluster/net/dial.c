/*
 * dial.c
 *	  Establishes a connection to a node without blocking.
 *
 * Host names. libpq would block while it resolves them.  So a child process resolves them
 * (resolver.c), and libpq gets the addresses as hostaddr, along with the names, which it still
 * needs for certificates and password files.  All addresses of a name are tried.  If the name
 * server has not answered within NAMES_PATIENCE, the name's cached addresses are used
 * (known_names.c).  If the answer then arrives before the connection is made, and has different
 * addresses, those are tried.
 *
 * Unresponsive hosts. libpq moves on to the next host when one refuses the connection or does not
 * match target_session_attrs.  But in non-blocking mode it waits forever for a host that does not
 * respond, such as one without power.  We abandon such a host after HOST_PATIENCE and start over
 * with the next host first.  The timeout doubles after each round, so that merely slow hosts get a
 * chance.
 *
 * Waiting.  All descriptors are in one epoll set, and the caller waits on the set's descriptor.
 */
#include "postgres.h"

#include <poll.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "lib/stringinfo.h"
#include "libpq/pqcomm.h"
#include "storage/fd.h"
#include "utils/builtins.h"
#include "utils/memutils.h"

#include "cluster/net/deadlines.h"
#include "cluster/net/dial.h"
#include "cluster/net/hosts.h"
#include "cluster/net/known_names.h"
#include "cluster/net/resolver.h"

/* Timeouts, in milliseconds, for the name server and for a host */
#define NAMES_PATIENCE 500
#define HOST_PATIENCE 1000		/* timeout for a host in the first round */

#define MAX_ROUNDS 6			/* the timeout doubles at most this often */

typedef struct Host
{
	char	   *name;
	bool		named;			/* true if the host is a name that must be resolved */
	char	   *port;			/* the host's port; NULL if all hosts share a port, or none is given */
	char	   *addresses;		/* comma-separated addresses; "" if libpq needs none; NULL if unknown */
	const char *problem;		/* why there are no addresses, or NULL */
	bool		asked;			/* true if the resolver's answer is still outstanding */
} Host;

/* A node's candidate addresses, as three lists for libpq; each may be NULL */
typedef struct Places
{
	const char *host;
	const char *hostaddr;
	const char *port;
} Places;

struct RaDial
{
	MemoryContext cxt;			/* holds this struct and all its data */
	const char **keywords;		/* libpq keywords, with room to add host, hostaddr and port */
	const char **values;
	int			nparams;
	Places		given;
	Host	   *hosts;
	int			nhosts;			/* number of hosts; 0 if there are no names to resolve */
	char	  **asked;			/* names passed to the resolver */
	int		   *asked_hosts;	/* for each of "asked", its index in "hosts" */
	int			pending;		/* number of outstanding answers */
	bool		late;			/* true if the name server is late, so that cached addresses are used */
	RaResolver	resolver;

	int			epoll;
	int			timer;			/* timerfd for the timeout of the name server or the current host */
	PGconn	   *pg;				/* the connection attempt; NULL if none has been started */
	pgsocket	socket;			/* pg's socket, as registered with epoll */
	short		events;			/* poll(2) events that libpq waits for */
	PostgresPollingStatusType status;	/* polling status of "pg" */
	const char *tried;			/* hostaddr list being tried, or NULL */
	int			places;			/* number of candidate addresses */
	int			silent;			/* number of attempts abandoned after a timeout */
};

static const char *get_param(const RaDial *dial, const char *keyword);
static void read_hosts(RaDial *dial);
static void ask_for_names(RaDial *dial);
static bool read_answers(RaDial *dial);
static bool has_usable_host(const RaDial *dial);
static void start_attempt(RaDial *dial, bool restart);
static void continue_attempt(RaDial *dial);
static void forget_pg(RaDial *dial);
static void watch_pg(RaDial *dial);
static void set_timer(RaDial *dial, int ms);
static bool timer_expired(RaDial *dial);
static bool watch(RaDial *dial, int fd, uint32 events);
static char *element(const char *list, int number);
static char *rotate_list(const char *list, int by);
static char *with_names(const RaDial *dial, char *message);
static void ignore_notice(void *arg, const PGresult *res);

RaDial *
ra_dial_start(const char *const *keywords, const char *const *values)
{
	MemoryContext cxt;
	MemoryContext before;
	RaDial	   *dial;
	int			n = 0;
	int			i;

	if (!AcquireExternalFD())
		return NULL;
	cxt = AllocSetContextCreate(TopMemoryContext, "risk_alert connecting", ALLOCSET_SMALL_SIZES);
	before = MemoryContextSwitchTo(cxt);
	dial = palloc0(sizeof(RaDial));
	dial->cxt = cxt;
	dial->socket = PGINVALID_SOCKET;
	dial->status = PGRES_POLLING_READING;
	while (keywords[n])
		n++;
	dial->keywords = palloc0((RA_DEADLINE_PARAMETERS + n + 4) * sizeof(char *));
	dial->values = palloc0((RA_DEADLINE_PARAMETERS + n + 4) * sizeof(char *));
	ra_deadline_parameters(dial->keywords, dial->values);
	dial->nparams = RA_DEADLINE_PARAMETERS;
	for (i = 0; i < n; i++)
	{
		dial->keywords[dial->nparams] = pstrdup(keywords[i]);
		dial->values[dial->nparams++] = values[i] ? pstrdup(values[i]) : NULL;
	}

	dial->epoll = epoll_create1(EPOLL_CLOEXEC);
	dial->timer = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
	if (dial->epoll < 0 || dial->timer < 0 || !watch(dial, dial->timer, EPOLLIN))
	{
		MemoryContextSwitchTo(before);
		ra_dial_end(dial);
		return NULL;
	}
	read_hosts(dial);
	ask_for_names(dial);
	if (dial->pending == 0)
		start_attempt(dial, false);
	MemoryContextSwitchTo(before);
	return dial;
}

pgsocket
ra_dial_socket(const RaDial *dial)
{
	return dial->epoll;
}

/* Is a connection attempt in progress? */
static bool
under_way(const RaDial *dial)
{
	return dial->pg && dial->status != PGRES_POLLING_OK && dial->status != PGRES_POLLING_FAILED;
}

PostgresPollingStatusType
ra_dial_poll(RaDial *dial)
{
	MemoryContext before = MemoryContextSwitchTo(dial->cxt);
	bool		news = dial->pending > 0 && read_answers(dial);
	bool		impatient = timer_expired(dial);

	if (under_way(dial))
	{
		struct pollfd fd = {.fd = dial->socket,.events = dial->events};

		if (poll(&fd, 1, 0) > 0)
		{
			impatient = false;
			continue_attempt(dial);
		}
	}
	if (impatient && dial->pg == NULL)
		dial->late = news = true;
	if (news && dial->status != PGRES_POLLING_OK && (dial->late || dial->pending == 0))
		start_attempt(dial, false);
	else if (impatient && under_way(dial))
	{
		dial->silent++;
		start_attempt(dial, true);
	}
	MemoryContextSwitchTo(before);

	/* a failure is not final while the name server may still supply other addresses */
	if (dial->status == PGRES_POLLING_OK ||
		(dial->status == PGRES_POLLING_FAILED && dial->pending == 0))
		return dial->status;
	return PGRES_POLLING_READING;
}

char *
ra_dial_error(RaDial *dial)
{
	StringInfoData message;
	int			i;

	initStringInfo(&message);
	for (i = 0; i < dial->nhosts; i++)
	{
		const Host *host = &dial->hosts[i];

		if (host->problem || host->asked)
			appendStringInfo(&message, "%scould not translate host name \"%s\" to address: %s",
							 message.len > 0 ? "\n" : "", host->name,
							 host->asked ? "no answer from the name server" : host->problem);
	}
	if (dial->pg)
		appendStringInfo(&message, "%s%s", message.len > 0 ? "\n" : "",
						 with_names(dial, pchomp(PQerrorMessage(dial->pg))));
	return message.data;
}

PGconn *
ra_dial_pg(RaDial *dial)
{
	return dial->pg;
}

PGconn *
ra_dial_take(RaDial *dial)
{
	PGconn	   *pg = dial->pg;

	Assert(dial->status == PGRES_POLLING_OK);
	dial->pg = NULL;
	return pg;
}

void
ra_dial_end(RaDial *dial)
{
	if (dial->pg || dial->status != PGRES_POLLING_OK)
	{
		forget_pg(dial);
		ReleaseExternalFD();
	}
	ra_resolver_end(&dial->resolver);
	if (dial->timer >= 0)
		close(dial->timer);
	if (dial->epoll >= 0)
		close(dial->epoll);
	MemoryContextDelete(dial->cxt);
}

/*
 * Return the value that libpq would use for a parameter, or NULL.  A later value overrides an
 * earlier one, and "" counts as not set.
 */
static const char *
get_param(const RaDial *dial, const char *keyword)
{
	PQconninfoOption *defaults;
	const char *value = NULL;
	int			i;

	for (i = 0; i < dial->nparams; i++)
	{
		if (strcmp(dial->keywords[i], keyword) == 0 && dial->values[i] && dial->values[i][0])
			value = dial->values[i];
	}
	if (value)
		return value;

	/* variables such as PGHOST, in the environment of the server */
	defaults = PQconndefaults();
	for (i = 0; defaults && defaults[i].keyword; i++)
	{
		if (strcmp(defaults[i].keyword, keyword) == 0 && defaults[i].val && defaults[i].val[0])
			value = pstrdup(defaults[i].val);
	}
	PQconninfoFree(defaults);
	return value;
}

static bool
has_name(const char *host)
{
	return host[0] != '\0' && !is_unixsock_path(host) && !ra_is_address(host);
}

/*
 * Split the host lists into dial->hosts. nhosts stays 0 if no name needs resolving, or if the lists
 * differ in length, which libpq will report.
 */
static void
read_hosts(RaDial *dial)
{
	const char *host = dial->given.host = get_param(dial, "host");
	const char *hostaddr = dial->given.hostaddr = get_param(dial, "hostaddr");
	const char *port = dial->given.port = get_param(dial, "port");
	int			n = host ? ra_list_elements(host) : 0;
	bool		named = false;
	int			i;

	dial->places = hostaddr ? ra_list_elements(hostaddr) : Max(n, 1);
	if (n == 0 || (hostaddr && ra_list_elements(hostaddr) != n) ||
		(port && ra_list_elements(port) != 1 && ra_list_elements(port) != n))
		return;
	dial->hosts = palloc0(n * sizeof(Host));
	for (i = 0; i < n; i++)
	{
		Host	   *each = &dial->hosts[i];

		each->name = element(host, i);
		each->port = port && ra_list_elements(port) > 1 ? element(port, i) : NULL;
		each->addresses = hostaddr ? element(hostaddr, i) : pstrdup("");
		if (each->addresses[0] == '\0' && has_name(each->name))
		{
			each->addresses = NULL;
			each->named = named = true;
		}
	}
	if (named)
		dial->nhosts = n;
}

static void
ask_for_names(RaDial *dial)
{
	const char *problem;
	int			i;

	dial->asked = palloc0((dial->nhosts + 1) * sizeof(char *));
	dial->asked_hosts = palloc0((dial->nhosts + 1) * sizeof(int));
	for (i = 0; i < dial->nhosts; i++)
	{
		Host	   *host = &dial->hosts[i];
		char		addresses[RA_ADDRESSES_MAX];
		bool		fresh = false;

		if (host->addresses)
			continue;
		if (ra_known_name(host->name, addresses, &fresh))
			host->addresses = pstrdup(addresses);
		if (fresh)
			continue;
		host->asked = true;
		dial->asked[dial->pending] = host->name;
		dial->asked_hosts[dial->pending++] = i;
	}
	if (dial->pending == 0)
		return;
	if (ra_resolver_start(&dial->resolver, dial->asked, dial->pending) &&
		watch(dial, dial->resolver.fd, EPOLLIN))
	{
		set_timer(dial, NAMES_PATIENCE);
		return;
	}
	problem = psprintf("could not start a process that asks for it: %m");
	for (i = 0; i < dial->nhosts; i++)
	{
		dial->hosts[i].asked = false;
		if (dial->hosts[i].addresses == NULL)
			dial->hosts[i].problem = problem;
	}
	dial->pending = 0;
}

/* Read the resolver's new answers; return false if there are none */
static bool
read_answers(RaDial *dial)
{
	int			before = dial->pending;
	RaAnswer	answer;
	int			rc;
	int			i;

	while (dial->pending > 0 && (rc = ra_resolver_next(&dial->resolver, &answer)) != 0)
	{
		Host	   *host;
		bool		none;

		if (rc < 0)
		{
			for (i = 0; i < dial->nhosts; i++)
			{
				if (dial->hosts[i].asked && dial->hosts[i].addresses == NULL)
					dial->hosts[i].problem = "the process that asks for it has ended";
				dial->hosts[i].asked = false;
			}
			dial->pending = 0;
			break;
		}
		host = &dial->hosts[dial->asked_hosts[answer.number]];
		none = ra_no_such_name(answer.rc);
		host->asked = false;
		dial->pending--;
		if (answer.rc == 0 || none)
		{
			ra_known_name_set(host->name, answer.addresses);
			host->addresses = none ? NULL : pstrdup(answer.addresses);
		}
		if (host->addresses == NULL)
			host->problem = gai_strerror(answer.rc);
	}
	if (dial->pending == 0)
	{
		epoll_ctl(dial->epoll, EPOLL_CTL_DEL, dial->resolver.fd, NULL);
		ra_resolver_end(&dial->resolver);
	}
	return dial->pending < before;
}

/* Is there any host that could be tried? */
static bool
has_usable_host(const RaDial *dial)
{
	int			i;

	for (i = 0; i < dial->nhosts; i++)
	{
		if (dial->hosts[i].addresses)
			return true;
	}
	return dial->nhosts == 0;
}

/* Build the lists for libpq, with one entry per known address */
static Places
list_places(RaDial *dial)
{
	Places		result = dial->given;
	StringInfoData hosts;
	StringInfoData addresses;
	StringInfoData ports;
	int			i;
	int			k;

	if (dial->nhosts == 0)
		return result;
	initStringInfo(&hosts);
	initStringInfo(&addresses);
	initStringInfo(&ports);
	dial->places = 0;
	for (i = 0; i < dial->nhosts; i++)
	{
		const Host *each = &dial->hosts[i];

		for (k = 0; each->addresses && k < ra_list_elements(each->addresses); k++)
		{
			const char *comma = dial->places++ > 0 ? "," : "";

			appendStringInfo(&hosts, "%s%s", comma, each->name);
			appendStringInfo(&addresses, "%s%s", comma, element(each->addresses, k));
			appendStringInfo(&ports, "%s%s", comma, each->port ? each->port : "");
		}
	}
	result.host = hosts.data;
	result.hostaddr = addresses.data;
	if (dial->hosts[0].port)
		result.port = ports.data;
	return result;
}

/*
 * Start a connection attempt.  An attempt in progress is restarted only if the addresses have
 * changed or "restart" is set.
 */
static void
start_attempt(RaDial *dial, bool restart)
{
	Places		places;
	int			n = dial->nparams;

	if (!has_usable_host(dial))
	{
		forget_pg(dial);
		dial->status = dial->pending > 0 ? PGRES_POLLING_READING : PGRES_POLLING_FAILED;
		return;
	}
	places = list_places(dial);
	if (dial->pg && !restart &&
		(places.hostaddr == NULL || strcmp(places.hostaddr, dial->tried) == 0))
		return;
	dial->tried = places.hostaddr;

	if (dial->nhosts > 0 || dial->silent > 0)
	{
		dial->keywords[n] = "host";
		dial->values[n++] = rotate_list(places.host, dial->silent);
		dial->keywords[n] = "hostaddr";
		dial->values[n++] = rotate_list(places.hostaddr, dial->silent);
		dial->keywords[n] = "port";
		dial->values[n++] = rotate_list(places.port, dial->silent);
	}
	dial->keywords[n] = dial->values[n] = NULL;

	forget_pg(dial);
	dial->pg = PQconnectStartParams(dial->keywords, dial->values, 0);
	dial->status = dial->pg && PQstatus(dial->pg) != CONNECTION_BAD ?
		PGRES_POLLING_WRITING : PGRES_POLLING_FAILED;
	if (dial->pg)
		PQsetNoticeReceiver(dial->pg, ignore_notice, NULL);
	watch_pg(dial);
}

/* Let libpq proceed, now that its socket is ready */
static void
continue_attempt(RaDial *dial)
{
	/* libpq may close its socket and open another with the same number */
	epoll_ctl(dial->epoll, EPOLL_CTL_DEL, dial->socket, NULL);
	dial->socket = PGINVALID_SOCKET;
	dial->status = PQconnectPoll(dial->pg);
	if (PQstatus(dial->pg) == CONNECTION_BAD)
		dial->status = PGRES_POLLING_FAILED;
	watch_pg(dial);
}

static void
watch_pg(RaDial *dial)
{
	if (dial->status == PGRES_POLLING_OK || dial->status == PGRES_POLLING_FAILED)
	{
		set_timer(dial, 0);
		return;
	}
	dial->socket = PQsocket(dial->pg);
	dial->events = dial->status == PGRES_POLLING_READING ? POLLIN : POLLOUT;
	if (!watch(dial, dial->socket, dial->status == PGRES_POLLING_READING ? EPOLLIN : EPOLLOUT))
		dial->status = PGRES_POLLING_FAILED;
	set_timer(dial, dial->places == 1 ? 0 :
			  HOST_PATIENCE << Min(dial->silent / dial->places, MAX_ROUNDS));
}

static void
forget_pg(RaDial *dial)
{
	if (dial->socket != PGINVALID_SOCKET)
		epoll_ctl(dial->epoll, EPOLL_CTL_DEL, dial->socket, NULL);
	dial->socket = PGINVALID_SOCKET;
	PQfinish(dial->pg);
	dial->pg = NULL;
}

static bool
watch(RaDial *dial, int fd, uint32 events)
{
	struct epoll_event event = {.events = events};

	return epoll_ctl(dial->epoll, EPOLL_CTL_ADD, fd, &event) == 0;
}

/* Arm the timer, or disarm it if ms is 0 */
static void
set_timer(RaDial *dial, int ms)
{
	struct itimerspec timer = {.it_value = {.tv_sec = ms / 1000,.tv_nsec = ms % 1000 * 1000000L}};

	timerfd_settime(dial->timer, 0, &timer, NULL);
}

static bool
timer_expired(RaDial *dial)
{
	uint64		times;

	return read(dial->timer, &times, sizeof(times)) == sizeof(times);
}

/* Return an element of a comma-separated list, counting from 0 */
static char *
element(const char *list, int number)
{
	while (number-- > 0)
		list = strchr(list, ',') + 1;
	return pnstrdup(list, strcspn(list, ","));
}

/* Rotate a list: "a,b,c" by 1 is "b,c,a".  Returns NULL for NULL. */
static char *
rotate_list(const char *list, int by)
{
	StringInfoData result;
	int			n;
	int			i;

	if (list == NULL)
		return NULL;
	n = ra_list_elements(list);
	initStringInfo(&result);
	for (i = 0; i < n; i++)
		appendStringInfo(&result, "%s%s", i > 0 ? "," : "", element(list, (i + by) % n));
	return result.data;
}

/*
 * Insert the host names before the addresses in a libpq error message, as libpq does when it
 * resolves the names itself.
 */
static char *
with_names(const RaDial *dial, char *message)
{
	int			i;
	int			k;

	for (i = 0; i < dial->nhosts; i++)
	{
		const Host *host = &dial->hosts[i];

		for (k = 0; host->named && host->addresses && k < ra_list_elements(host->addresses); k++)
		{
			char	   *address = element(host->addresses, k);
			char	   *quoted = psprintf("\"%s\"", address);
			char	   *at;

			while ((at = strstr(message, quoted)) != NULL)
				message = psprintf("%.*s\"%s\" (%s)%s", (int) (at - message), message,
								   host->name, address, at + strlen(quoted));
		}
	}
	return message;
}

/* Discard notices, which libpq would write to the server log */
static void
ignore_notice(void *arg, const PGresult *res)
{
}
