/*
 * daemon.c
 *	  Starts libmicrohttpd for the commands "serve" and "api": the socket, TLS, and a thread for each
 *	  connection.
 */
#include <errno.h>
#include <netdb.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "serve/daemon.h"
#include "serve/serve.h"
#include "text.h"

/* A client's connection is closed after this many idle seconds */
#define CONNECTION_TIMEOUT 60

/*
 * Memory for each connection.  Browsers send all cookies of the domain, and a proxy adds tokens and groups.
 * libmicrohttpd keeps the cookies twice, so the console's share is safe for headers of 64 kB.
 */
#define CONSOLE_MEMORY (256 << 10)
#define API_MEMORY (32 << 10)

#define TLS_PRIORITIES "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2"

static Text tls_cert;
static Text tls_key;
static int	listener;
static int	port;
static atomic_bool started;

static void read_tls_file(Text *contents, const char *path);
static void set_resource_limits(void);
static void open_listener(void);
static size_t unescape(void *setup, struct MHD_Connection *connection, char *string);
static void log_library_error(void *unused, const char *format, va_list arguments);

void
daemon_read_certificate(void)
{
	read_tls_file(&tls_cert, serve_options.tls_cert);
	read_tls_file(&tls_key, serve_options.tls_key);
}

/*
 * Open the socket and return its port, or exit.  Also blocks the signals that stop the server.  The
 * threads inherit the mask, so these stay pending until the caller takes them.
 */
int
daemon_listen(sigset_t *stop_signals)
{
	sigemptyset(stop_signals);
	sigaddset(stop_signals, SIGINT);
	sigaddset(stop_signals, SIGTERM);
	pthread_sigmask(SIG_BLOCK, stop_signals, NULL);
	signal(SIGPIPE, SIG_IGN);

	set_resource_limits();
	open_listener();
	return port;
}

/* Start the threads that serve the socket, or exit */
struct MHD_Daemon *
daemon_start(const DaemonSetup *setup)
{
	bool		tls = serve_options.tls_cert != NULL;
	unsigned int flags = MHD_USE_THREAD_PER_CONNECTION | MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_ITC |
		MHD_USE_ERROR_LOG | (tls ? MHD_USE_TLS : 0);

	/* Through a proxy or a tunnel, all connections come from one address */
	bool		one_address = serve_options.behind_proxy || request_host_is_loopback(serve_options.listen.host);
	struct MHD_OptionItem options[] = {
		{MHD_OPTION_LISTEN_SOCKET, listener, NULL},
		{MHD_OPTION_CONNECTION_LIMIT, setup->max_connections, NULL},
		{MHD_OPTION_PER_IP_CONNECTION_LIMIT, one_address ? 0 : setup->max_connections / 2, NULL},
		{MHD_OPTION_CONNECTION_TIMEOUT, CONNECTION_TIMEOUT, NULL},
		{MHD_OPTION_CONNECTION_MEMORY_LIMIT, serve_options.api ? API_MEMORY : CONSOLE_MEMORY, NULL},
		{tls ? MHD_OPTION_HTTPS_MEM_CERT : MHD_OPTION_END, 0, tls_cert.data},
		{MHD_OPTION_HTTPS_MEM_KEY, 0, tls_key.data},
		{MHD_OPTION_HTTPS_PRIORITIES, 0, TLS_PRIORITIES},
		{MHD_OPTION_END, 0, NULL},
	};
	struct MHD_Daemon *daemon = MHD_start_daemon(flags, 0, NULL, NULL, setup->handle, NULL,
												 MHD_OPTION_EXTERNAL_LOGGER, log_library_error, NULL,
												 MHD_OPTION_NOTIFY_COMPLETED, setup->complete, NULL,
												 MHD_OPTION_UNESCAPE_CALLBACK, unescape, (void *) setup,
												 MHD_OPTION_ARRAY, options, MHD_OPTION_END);

	if (daemon == NULL)
		serve_refuse_start(tls ? "Check that certificate and key match, and are PEM files without a passphrase." :
						   "See the message above.", "could not start the HTTP server");
	started = true;
	return daemon;
}

/* Log the address, which scripts wait for */
void
daemon_announce(void)
{
	const char *host = serve_options.listen.host;
	bool		ipv6 = strchr(host, ':') != NULL;

	log_line("listening on %s://%s%s%s:%d", serve_options.tls_cert != NULL ? "https" : "http",
			 ipv6 ? "[" : "", host, ipv6 ? "]" : "", port);
}

/* Read a file if the option that names it is given, or exit */
static void
read_tls_file(Text *contents, const char *path)
{
	int			error = path != NULL ? text_append_file(contents, path) : 0;

	if (error != 0)
		serve_refuse_start("The file must be readable by the user that the console runs as.",
						   "could not read \"%s\": %s", path, strerror(error));
}

/* Allow no core file, which could contain passwords, and as many sockets as the system permits */
static void
set_resource_limits(void)
{
	struct rlimit limit = {0};

	setrlimit(RLIMIT_CORE, &limit);
	if (getrlimit(RLIMIT_NOFILE, &limit) == 0)
	{
		limit.rlim_cur = limit.rlim_max;
		setrlimit(RLIMIT_NOFILE, &limit);
	}
}

/* Set listener and port, which the system chooses if --listen has port 0 */
static void
open_listener(void)
{
	const Authority *wanted = &serve_options.listen;
	struct addrinfo hints = {.ai_socktype = SOCK_STREAM,.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV};
	struct addrinfo *address;
	char		service[16];
	int			on = 1;

	snprintf(service, sizeof(service), "%d", wanted->port);
	if (getaddrinfo(wanted->host, service, &hints, &address) != 0)
		serve_refuse_start("Check --listen.", "could not use address \"%s\"", wanted->host);

	listener = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (listener < 0 ||
		setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) != 0 ||
		bind(listener, address->ai_addr, address->ai_addrlen) != 0 ||
		listen(listener, SOMAXCONN) != 0 ||
		getsockname(listener, address->ai_addr, &address->ai_addrlen) != 0 ||
		getnameinfo(address->ai_addr, address->ai_addrlen, NULL, 0, service, sizeof(service), NI_NUMERICSERV) != 0)
	{
		log_line("could not listen on %s, port %d: %s", wanted->host, wanted->port, strerror(errno));
		log_line("hint: Choose another address or port with --listen.");
		freeaddrinfo(address);
		exit(1);
	}
	freeaddrinfo(address);
	port = (int) strtol(service, NULL, 10);
}

/* Decode the path or a query argument in place, unless the handler does that itself */
static size_t
unescape(void *setup, struct MHD_Connection *connection, char *string)
{
	return ((const DaemonSetup *) setup)->keeps_escapes ? strlen(string) : MHD_http_unescape(string);
}

/* Log libmicrohttpd's errors during start-up only.  Later it would report each connection that a client drops. */
static void
log_library_error(void *unused, const char *format, va_list arguments)
{
	char		message[512];

	if (started)
		return;
	vsnprintf(message, sizeof(message), format, arguments);
	log_line("%s", message);
}
