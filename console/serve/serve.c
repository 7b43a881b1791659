/*
 * serve.c
 *	  The command "serve": starts the HTTP server, and watches the sessions until it is told to stop.
 *
 * console/README.md describes the threads, and http.c the phases of a request.
 */
#include <malloc.h>
#include <stdlib.h>
#include <string.h>

#include <jansson.h>

#include "commands.h"
#include "serve/backend.h"
#include "serve/daemon.h"
#include "serve/http.h"
#include "serve/login/proxy.h"
#include "serve/login/throttle.h"
#include "serve/pages.h"
#include "serve/routes.h"
#include "serve/session/session.h"

static void wipe_and_free(void *memory);

int
serve_main(int argc, char **argv)
{
	static const struct timespec no_wait = {0};
	DaemonSetup setup = {http_handle, http_complete};
	struct MHD_Daemon *daemon;
	sigset_t	stop_signals;

	log_as_server = true;
	serve_parse_options(argc, argv);
	proxy_configure();
	backend_configure();
	routes_load();
	daemon_read_certificate();
	pages_check();
	if (serve_options.check)
		return 0;

	json_set_alloc_funcs(malloc, wipe_and_free);
	throttle_init();
	http_init(daemon_listen(&stop_signals));
	setup.max_connections = 200 + 16 * serve_options.max_sessions;
	daemon = daemon_start(&setup);
	backend_warn_if_unreachable();
	daemon_announce();

	while (sigtimedwait(&stop_signals, NULL, &no_wait) < 0)
		sessions_watch();

	/* This cancels the running statements and ends the event streams, whose threads the daemon waits for */
	sessions_end_all();
	MHD_stop_daemon(daemon);
	return 0;
}

/* Free memory of Jansson, which copies the password of a login */
static void
wipe_and_free(void *memory)
{
	explicit_bzero(memory, malloc_usable_size(memory));
	free(memory);
}
