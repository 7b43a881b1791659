/*
 * api.c
 *	  The command "api": serves the HTTP API until it is told to stop.
 *
 * Each connection has its own thread, which may block.  A request goes through three phases:
 *
 * 1. When its headers have arrived, admit_request() checks path, method, content type and length, and
 *    that it has a key.  If a body follows and the key is new to us, the database checks the key now.
 * 2. Its body is collected.  That of a refused request is discarded, since a client that is still
 *    sending would not see the reason if the connection were closed.
 * 3. endpoint.c answers.
 *
 * A provider's webhook sends no key.  webhook.c authenticates and answers it.
 *
 * There are no cookies, so another site's page can do nothing here, and Host and Origin are not checked.
 */
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "api/body.h"
#include "api/endpoint.h"
#include "api/known_keys.h"
#include "api/pool.h"
#include "api/problem.h"
#include "api/webhook.h"
#include "commands.h"
#include "serve/backend.h"
#include "serve/daemon.h"

#define MAX_CONNECTIONS 1000
#define MAX_DISCARDED (16 << 20)
#define BEARER "Bearer "
#define PROTECTED "{\"status\": \"ok\""

typedef struct Request
{
	const Endpoint *endpoint;
	const char *key;			/* NULL for the health check and for webhooks */
	WebhookRequest hook;
	size_t		received;		/* bytes of the body, also discarded ones */
	Text		body;
	Reply		reply;			/* has a status once the request is refused or answered */
} Request;

/* Takes the place of the health check if its parameter "protection" is true */
static const Endpoint protection_check = {"GET", "/healthz", "protection"};

static const Refusal stopping_server = {503, "57P01", "the API server is shutting down", NULL,
	"Send the same request again."};
static const Refusal no_endpoint = {404, "42883", "the API has no such path", NULL,
	"GET /v1/openapi.json lists the paths."};
static const Refusal wrong_method = {405, "08P01", "the request has the wrong method"};
static const Refusal no_key = {401, "28000", "the request has no API key", NULL,
	"Send the header \"Authorization: Bearer KEY\", with a key from risk_alert.create_api_key()."};
static const Refusal not_json = {415, "08P01", "the request's content type must be application/json, uncompressed"};
static const Refusal unwanted_body = {400, "08P01", "this request takes no body"};
static const Refusal too_large = {413, "54000", "the body is larger than 1 MB", NULL, "Send smaller batches."};

static atomic_bool stopping;
static atomic_int running;		/* requests whose replies have not been sent yet */

static void wait_for_stop(sigset_t *signals);
static void finish_requests(struct MHD_Daemon *daemon);
static enum MHD_Result handle_request(void *unused, struct MHD_Connection *connection, const char *path,
									  const char *method, const char *version, const char *upload,
									  size_t *upload_size, void **state);
static void complete_request(void *unused, struct MHD_Connection *connection, void **state,
							 enum MHD_RequestTerminationCode code);
static const Refusal *admit_request(Request *request, struct MHD_Connection *connection, const char *path,
									const char *method);
static void check_key(Request *request);
static void answer(Request *request, struct MHD_Connection *connection, const char *path);
static enum MHD_Result send_reply(Request *request, struct MHD_Connection *connection);
static const char *get_header(struct MHD_Connection *connection, const char *name);
static unsigned long long get_content_length(struct MHD_Connection *connection);

int
api_main(int argc, char **argv)
{
	static const DaemonSetup setup = {handle_request, complete_request, MAX_CONNECTIONS, true};
	struct MHD_Daemon *daemon;
	sigset_t	stop_signals;
	Reply		health = {0};

	log_as_server = true;
	serve_options.api = true;
	serve_options.listen.port = 8721;
	serve_options.pool = 8;
	serve_options.statement_timeout = 10;
	serve_parse_options(argc, argv);
	backend_configure();
	routes_load();
	daemon_read_certificate();
	if (serve_options.webhooks != NULL && !webhook_file_load(serve_options.webhooks))
		return SERVE_EXIT_USAGE;
	if (serve_options.check)
		return 0;

	pool_init();
	daemon_listen(&stop_signals);
	if (serve_options.webhooks != NULL)
		sigaddset(&stop_signals, SIGHUP);
	pthread_sigmask(SIG_BLOCK, &stop_signals, NULL);
	daemon = daemon_start(&setup);

	/* This logs what is wrong with the database or the login, which may be mended while we run */
	pool_call(routes_find("health"), (const char *[]) {NULL}, NULL, &health);
	reply_free(&health);
	daemon_announce();

	wait_for_stop(&stop_signals);
	finish_requests(daemon);
	MHD_stop_daemon(daemon);
	pool_close();
	return 0;
}

/* Wait for a signal to stop.  With --webhooks, SIGHUP reads that file again. */
static void
wait_for_stop(sigset_t *signals)
{
	int			received;

	while (sigwait(signals, &received) == 0 && received == SIGHUP && serve_options.webhooks != NULL)
		log_line("%s", webhook_file_load(serve_options.webhooks) ? "the webhooks are reloaded" :
				 "the webhooks stay as they were");
}

/* Refuse new connections and requests, and wait for the running ones, but not for a stalled client */
static void
finish_requests(struct MHD_Daemon *daemon)
{
	int64_t		deadline = serve_now_ms() + 2 * seconds_to_ms(serve_options.statement_timeout + POOL_GRACE_SECONDS);

	stopping = true;
	shutdown(MHD_quiesce_daemon(daemon), SHUT_RDWR);
	log_line("shutting down");
	while (running > 0 && serve_now_ms() < deadline)
		usleep(10000);
}

/* Called first with the headers, then with each part of the body, and last with no data */
static enum MHD_Result
handle_request(void *unused, struct MHD_Connection *connection,
			   const char *path, const char *method,	/* NOLINT(bugprone-easily-swappable-parameters) */
			   const char *version, const char *upload, size_t *upload_size, void **state)
{
	Request    *request = *state;

	if (request == NULL)
	{
		const Refusal *refusal;

		/* Counted before "stopping" is read, so that finish_requests() misses no admitted request */
		running++;
		*state = request = text_allocated(calloc(1, sizeof(Request)));
		request->endpoint = endpoint_find(path, method);
		refusal = admit_request(request, connection, path, method);
		if (refusal != NULL)
			problem_reply(&request->reply, refusal, NULL);
		else if (request->endpoint->body != 0 && request->key != NULL)
			check_key(request);
		if (request->reply.status == 0)
			return MHD_YES;
		if (get_header(connection, "Expect") != NULL || get_content_length(connection) > MAX_DISCARDED)
			return send_reply(request, connection);
		return MHD_YES;
	}
	if (*upload_size > 0)
	{
		request->received += *upload_size;
		if (request->reply.status == 0 && request->endpoint->body == 0)
			problem_reply(&request->reply, &unwanted_body, NULL);
		if (request->reply.status == 0 && request->received > BODY_MAX_BYTES)
			problem_reply(&request->reply, &too_large, NULL);
		if (request->reply.status == 0)
			text_append_bytes(&request->body, upload, *upload_size);
		*upload_size = 0;
		return request->received <= MAX_DISCARDED ? MHD_YES : MHD_NO;
	}
	if (request->reply.status == 0)
		answer(request, connection, path);
	return send_reply(request, connection);
}

/* Refuse a request unless the database accepts its key, or has done so lately */
static void
check_key(Request *request)
{
	if (known_keys_has(request->key))
		return;
	pool_call(routes_find("health"), (const char *[]) {NULL}, request->key, &request->reply);
	if (request->reply.status != MHD_HTTP_OK)
		return;
	known_keys_note(request->key, true);
	reply_free(&request->reply);
	request->reply = (Reply) {0};
}

/* Make the reply to a request that has arrived whole */
static void
answer(Request *request, struct MHD_Connection *connection, const char *path)
{
	Reply	   *reply = &request->reply;

	if (request->hook.webhook != NULL)
		webhook_answer(&request->hook, &request->body, reply);
	else
		endpoint_call(request->endpoint, connection, path, &request->body, request->key, reply);
	if (reply->status == no_key.status && request->key != NULL)
		known_keys_note(request->key, false);
	if (request->endpoint == &protection_check && reply->status == MHD_HTTP_OK &&
		strncmp(reply->body.data, PROTECTED, strlen(PROTECTED)) != 0)
		reply->status = MHD_HTTP_SERVICE_UNAVAILABLE;
}

/* Called when the reply has been sent, or the connection has broken */
static void
complete_request(void *unused, struct MHD_Connection *connection, void **state,
				 enum MHD_RequestTerminationCode code)
{
	Request    *request = *state;

	if (request == NULL)
		return;
	text_free(&request->body);
	reply_free(&request->reply);
	free(request);
	*state = NULL;
	running--;
}

/* Check the headers, and find the request's key.  Returns why it is refused, or NULL. */
static const Refusal *
admit_request(Request *request, struct MHD_Connection *connection,
			  const char *path, const char *method)	/* NOLINT(bugprone-easily-swappable-parameters) */
{
	const char *authorization = get_header(connection, "Authorization");
	const char *protection = MHD_lookup_connection_value(connection, MHD_GET_ARGUMENT_KIND, "protection");

	if (stopping)
		return &stopping_server;
	if (request->endpoint == NULL)
		return &no_endpoint;
	if (strcmp(method, request->endpoint->method) != 0 &&
		!(strcmp(method, "HEAD") == 0 && strcmp(request->endpoint->method, "GET") == 0))
		return &wrong_method;
	if (strcmp(request->endpoint->route, "health") == 0)
	{
		if (protection == NULL || strcmp(protection, "false") == 0)
			return NULL;
		request->endpoint = &protection_check;
	}
	if (request->endpoint->is_webhook)
	{
		const Refusal *refusal = webhook_admit(&request->hook, connection, strrchr(path, '/') + 1);

		if (refusal != NULL)
			return refusal;
	}
	else if (authorization == NULL || strncasecmp(authorization, BEARER, strlen(BEARER)) != 0)
		return &no_key;
	else
		request->key = authorization + strlen(BEARER);
	if (request->endpoint->body != 0 && (!request_is_json(get_header(connection, "Content-Type")) ||
										 get_header(connection, "Content-Encoding") != NULL))
		return &not_json;
	return get_content_length(connection) > BODY_MAX_BYTES ? &too_large : NULL;
}

/* Hand the reply to libmicrohttpd, with the headers that its status needs */
static enum MHD_Result
send_reply(Request *request, struct MHD_Connection *connection)
{
	Reply	   *reply = &request->reply;
	struct MHD_Response *response =
		text_allocated(MHD_create_response_from_buffer(reply->body.length, reply->body.data, MHD_RESPMEM_MUST_FREE));
	enum MHD_Result result;

	reply->body = (Text) {0};
	MHD_add_response_header(response, "Content-Type",
							reply->content_type != NULL ? reply->content_type : "application/json");
	MHD_add_response_header(response, "Cache-Control", "no-store");
	MHD_add_response_header(response, "X-Content-Type-Options", "nosniff");
	if (reply->status == no_key.status)
		MHD_add_response_header(response, "WWW-Authenticate",
								request->hook.webhook != NULL ? "Basic realm=\"webhook\"" : "Bearer");
	if (request->hook.version[0] != '\0')
		MHD_add_response_header(response, "Stripe-Version", request->hook.version);
	if (reply->status == wrong_method.status)
	{
		char	   *methods = endpoint_methods(request->endpoint);

		MHD_add_response_header(response, "Allow", methods);
		free(methods);
	}
	if (reply->status == problem_unavailable.status)
		MHD_add_response_header(response, "Retry-After", "1");
	if (stopping)
		MHD_add_response_header(response, "Connection", "close");
	result = MHD_queue_response(connection, reply->status, response);
	MHD_destroy_response(response);
	return result;
}

/* Return the value of a header, or NULL */
static const char *
get_header(struct MHD_Connection *connection, const char *name)
{
	return MHD_lookup_connection_value(connection, MHD_HEADER_KIND, name);
}

/* Return the announced length of the body, or 0 if there is none */
static unsigned long long
get_content_length(struct MHD_Connection *connection)
{
	const char *length = get_header(connection, "Content-Length");

	return length != NULL ? strtoull(length, NULL, 10) : 0;
}
