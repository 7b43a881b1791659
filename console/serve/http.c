/*
 * http.c
 *	  Checks each request, and passes it to the part of the server that answers it.
 *
 * Each connection has its own thread, which may block.  A request goes through three phases:
 *
 * 1. When its headers have arrived, admit_request() applies all access checks: Host, endpoint, method,
 *    Origin, content type, the proxy of single sign-on, session and CSRF token.
 * 2. Its body is collected, up to the endpoint's limit.  The body of a refused request is discarded; if the
 *    connection were closed instead, the browser would not see the reason.
 * 3. The endpoint answers, and the reply is sent with the security headers.
 */
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "serve/backend.h"
#include "serve/http.h"
#include "serve/login/login.h"
#include "serve/login/proxy.h"
#include "serve/pages.h"
#include "serve/session/call.h"
#include "serve/session/stream.h"

#define API "/api/"
#define HEALTH "/healthz"

#define MAX_SMALL_BODY 8192
#define MAX_ROUTE_BODY (8 << 20)

/* The connection is closed if a refused body goes on for longer than this */
#define MAX_DISCARDED (64 << 20)

typedef struct Request Request;

typedef struct Endpoint
{
	const char *name;			/* after /api/ */
	const char *method;
	bool		needs_session;
	bool		is_activity;	/* resets the idle limit, unless X-Background is set */
	size_t		max_body;
	void		(*answer) (Request *request);
} Endpoint;

struct Request
{
	struct MHD_Connection *connection;
	const char *path;
	const Endpoint *endpoint;
	const Route *route;
	Credentials signed_on;		/* the user whom the trusted proxy names, or "" */
	char		cookie[SERVE_TOKEN_SIZE];	/* the value of the console's cookie, or "" */
	Session    *session;		/* a reference, or NULL */
	bool		active;			/* whether that reference counts as activity */
	size_t		received;		/* bytes of the body, also discarded ones */
	Text		body;
	Reply		reply;			/* has a status once the request is refused or answered */
	struct MHD_Response *stream;	/* sent in place of the reply's body */
};

static const Refusal *admit_request(Request *request, const char *method);
static const Refusal *admit_signed_on(Request *request);
static enum MHD_Result note_cookie(void *argument, enum MHD_ValueKind kind, const char *name, const char *value);
static const Endpoint *find_endpoint(Request *request);
static bool is_own_host(const char *host);
static bool is_own_origin(const char *origin, const char *host);
static void receive_body(Request *request, const char *data, size_t size);
static void answer_health(Request *request);
static void answer_page(Request *request);
static void answer_route(Request *request);
static void answer_login(Request *request);
static void answer_session(Request *request);
static void answer_logout(Request *request);
static void answer_cancel(Request *request);
static void answer_events(Request *request);
static void set_cookie(Reply *reply, const char *value);
static enum MHD_Result send_reply(Request *request);
static void add_headers(struct MHD_Response *response, const Reply *reply);
static const char *get_header(const Request *request, const char *name);
static int	get_socket(const Request *request);
static unsigned long get_call_id(const Request *request);
static void get_client_address(const Request *request, char *address, size_t size);

static const Endpoint health_endpoint = {NULL, "GET", false, false, 0, answer_health};
static const Endpoint page_endpoint = {NULL, "GET", false, false, 0, answer_page};
static const Endpoint route_endpoint = {NULL, "POST", true, true, MAX_ROUTE_BODY, answer_route};
static const Endpoint named_endpoints[] = {
	{"cancel", "POST", true, true, MAX_SMALL_BODY, answer_cancel},
	{"events", "GET", true, false, 0, answer_events},
	{"login", "POST", false, false, MAX_SMALL_BODY, answer_login},
	{"logout", "POST", true, true, MAX_SMALL_BODY, answer_logout},
	{"session", "GET", true, true, 0, answer_session},
};

static const Refusal wrong_host = {421, "08004", "the console is not served under this host name", NULL,
	"Use the address that it was started with in --url. A proxy must pass on the Host header."};
static const Refusal no_endpoint = {404, "42883", "the console has no such route", NULL, "Reload the page."};
static const Refusal wrong_method = {405, "08P01", "the request has the wrong method"};
static const Refusal foreign_origin = {403, "42501", "the request does not come from the console's own page",
	"Its Origin header is missing, or names another site.",
	"If a proxy provides TLS, start the console with --behind-proxy and --url."};
static const Refusal not_json = {415, "08P01", "the request's content type must be application/json"};
static const Refusal wrong_token = {403, "42501", "the request's CSRF token is missing or wrong", NULL,
	"Reload the page."};
static const Refusal too_large = {413, "54000", "the request is too large",
	"The limit is 8 MB for a route, and 8 kB for other requests.", "Load a list of more than 6 MB in psql."};
static const Refusal zero_byte = {400, "22021", "the request contains a zero byte"};
static const Refusal malformed_login = {400, "22023", "invalid role name or password",
	"A login is a JSON object with a \"user\" of up to 63 bytes and a \"password\" of up to 1024 bytes."};
static const Refusal too_many_streams = {429, "53400", "your session has too many open pages", NULL,
	"Close some of the console's tabs."};
static const Refusal no_database = {503, "08001", "the database server does not accept connections", NULL,
	"Check that it runs, and the host and port in --database."};

static char cookie_name[64];

/*
 * Browsers do not separate cookies by port, so the name does.  With the prefix __Host-, they refuse the
 * cookie from other hosts of the domain and from plain HTTP.
 */
void
http_init(int port)
{
	snprintf(cookie_name, sizeof(cookie_name), "%srisk_alert_%d", serve_options.https ? "__Host-" : "", port);
}

/* Called first with the headers, then with each part of the body, and last with no data */
enum MHD_Result
http_handle(void *unused, struct MHD_Connection *connection,
			const char *path, const char *method,	/* NOLINT(bugprone-easily-swappable-parameters) */
			const char *version, const char *upload, size_t *upload_size, void **state)
{
	Request    *request = *state;

	if (request == NULL)
	{
		const Refusal *refusal;

		*state = request = text_allocated(calloc(1, sizeof(Request)));
		request->connection = connection;
		request->path = path;
		refusal = admit_request(request, method);
		if (refusal != NULL)
			reply_refusal(&request->reply, refusal);
		return MHD_YES;
	}
	if (*upload_size > 0)
	{
		receive_body(request, upload, *upload_size);
		*upload_size = 0;
		return request->received <= MAX_DISCARDED ? MHD_YES : MHD_NO;
	}
	if (request->reply.status == 0)
		request->endpoint->answer(request);
	return send_reply(request);
}

/* Called when the reply has been sent, or the connection has broken */
void
http_complete(void *unused, struct MHD_Connection *connection, void **state, enum MHD_RequestTerminationCode code)
{
	Request    *request = *state;

	if (request == NULL)
		return;
	if (request->session != NULL)
		session_release(request->session, request->active);
	if (request->body.data != NULL)
		explicit_bzero(request->body.data, request->body.length);
	text_free(&request->body);
	reply_free(&request->reply);
	free(request);
	*state = NULL;
}

/* Find the request's endpoint and session.  Returns why it is refused, or NULL. */
static const Refusal *
admit_request(Request *request, const char *method)
{
	const char *host = get_header(request, "Host");
	const char *origin = get_header(request, "Origin");
	const char *background = get_header(request, "X-Background");
	bool		is_post = strcmp(method, "POST") == 0;
	const Refusal *refusal;
	Session    *session;
	bool		has_token;

	/* A load balancer asks for the health check by IP address */
	request->endpoint = find_endpoint(request);
	if (request->endpoint != &health_endpoint && !is_own_host(host))
		return &wrong_host;
	if (request->endpoint == NULL)
		return &no_endpoint;
	if (strcmp(method, request->endpoint->method) != 0 &&
		!((request->endpoint == &page_endpoint || request->endpoint == &health_endpoint) &&
		  strcmp(method, "HEAD") == 0))
		return &wrong_method;
	if (request->endpoint == &health_endpoint)
		return NULL;

	/* Browsers send Origin with each POST, and with each GET whose answer another site could read */
	if (origin != NULL ? !is_own_origin(origin, host) : is_post)
		return &foreign_origin;
	if (is_post && !request_is_json(get_header(request, "Content-Type")))
		return &not_json;
	if (request->endpoint == &page_endpoint)
		return NULL;

	MHD_get_connection_values(request->connection, MHD_HEADER_KIND, note_cookie, request);
	refusal = serve_options.user_header != NULL ? admit_signed_on(request) : NULL;
	if (refusal != NULL || !request->endpoint->needs_session)
		return refusal;

	/* Only a request that passes all checks counts as activity */
	session = session_find(request->cookie, false);
	if (session == NULL)
		return &reply_session_ended;
	has_token = serve_token_equals(session->csrf, get_header(request, "X-CSRF-Token"));
	session_release(session, false);
	if (is_post && !has_token)
		return &wrong_token;

	request->active = request->endpoint->is_activity && (background == NULL || strcmp(background, "1") != 0);
	request->session = session_find(request->cookie, request->active);
	return request->session != NULL ? NULL : &reply_session_ended;
}

/* Ask the proxy who the user is, and end the cookie's session if it is somebody else's */
static const Refusal *
admit_signed_on(Request *request)
{
	const Refusal *refusal = proxy_identify(request->connection, &request->signed_on);
	Session    *session;

	/* The proxy can name a user who is refused */
	if (request->signed_on.user[0] == '\0')
		return refusal;
	session = session_find(request->cookie, false);
	if (session != NULL)
	{
		if (strcmp(session->user, request->signed_on.user) != 0)
			session_end(session, "the proxy names another user");
		session_release(session, false);
	}
	return refusal;
}

/* Look for the console's cookie in each Cookie header: a proxy that speaks HTTP/2 may pass on several */
static enum MHD_Result
note_cookie(void *argument, enum MHD_ValueKind kind, const char *name, const char *value)
{
	Request    *request = argument;

	if (strcasecmp(name, "Cookie") == 0 && value != NULL &&
		request_find_cookie(value, cookie_name, request->cookie, sizeof(request->cookie)))
		return MHD_NO;
	return MHD_YES;
}

static const Endpoint *
find_endpoint(Request *request)
{
	const char *name;

	if (strcmp(request->path, HEALTH) == 0)
		return &health_endpoint;
	if (strncmp(request->path, API, strlen(API)) != 0)
		return &page_endpoint;
	name = request->path + strlen(API);
	for (size_t i = 0; i < sizeof(named_endpoints) / sizeof(named_endpoints[0]); i++)
		if (strcmp(name, named_endpoints[i].name) == 0)
			return &named_endpoints[i];
	request->route = routes_find(name);
	return request->route != NULL ? &route_endpoint : NULL;
}

/*
 * Checking the Host header defeats DNS rebinding, in which another site's name is made to point at the console.
 * Without --url any loopback name will do, with any port, so that an SSH tunnel works.
 */
static bool
is_own_host(const char *host)
{
	const Authority *url = &serve_options.url;
	Authority	asked;

	if (host == NULL || !request_parse_authority(host, &asked))
		return false;
	if (url->host[0] == '\0')
		return request_host_is_loopback(asked.host);
	return strcmp(asked.host, url->host) == 0 && (asked.port < 0 ? 443 : asked.port) == url->port;
}

/* Is the origin the console's scheme, with the host and port that the request was sent to? */
static bool
is_own_origin(const char *origin, const char *host)
{
	const char *scheme = serve_options.https ? "https://" : "http://";

	if (strncmp(origin, scheme, strlen(scheme)) != 0)
		return false;
	origin += strlen(scheme);
	return serve_options.url.host[0] != '\0' ? is_own_host(origin) : strcasecmp(origin, host) == 0;
}

static void
receive_body(Request *request, const char *data, size_t size)
{
	request->received += size;
	if (request->reply.status != 0)
		return;
	if (request->received > request->endpoint->max_body)
		reply_refusal(&request->reply, &too_large);
	else if (memchr(data, '\0', size) != NULL)
		reply_refusal(&request->reply, &zero_byte);
	else
	{
		/* A login's body is never moved, so that wiping it leaves no copy */
		if (request->body.data == NULL)
			text_reserve(&request->body, MAX_SMALL_BODY);
		text_append_bytes(&request->body, data, size);
	}
}

/* Anybody may ask, so the answer names nothing */
static void
answer_health(Request *request)
{
	if (!backend_is_reachable())
	{
		reply_refusal(&request->reply, &no_database);
		return;
	}
	request->reply.status = 200;
	text_append(&request->reply.body, "{\"status\": \"ok\"}");
}

static void
answer_page(Request *request)
{
	pages_get(request->path, request_accepts_gzip(get_header(request, "Accept-Encoding")), &request->reply);
}

static void
answer_route(Request *request)
{
	if (request->route == routes_find("claim_review") ||
		request->route == routes_find("next_review"))
		request->session->has_claimed = true;
	call_route(request->session, request->route, request->body.length > 0 ? request->body.data : "{}",
			   (CallClient) {get_socket(request), get_call_id(request)}, &request->reply);
}

static void
answer_login(Request *request)
{
	Credentials credentials;
	char		address[NI_MAXHOST];
	Session    *former;

	get_client_address(request, address, sizeof(address));
	if (serve_options.user_header != NULL)
		request->session = login_sign_on(&request->signed_on, address, &request->reply);
	else if (request->body.length > 0 &&
			 request_parse_credentials(request->body.data, request->body.length, &credentials))
		request->session = login_attempt(&credentials, address, &request->reply);
	else
		reply_refusal(&request->reply, &malformed_login);
	explicit_bzero(&credentials, sizeof(credentials));
	if (request->session == NULL)
		return;
	request->active = true;

	/* End the browser's former session: once its cookie is replaced, nobody could log it out */
	former = session_find(request->cookie, false);
	if (former != NULL)
	{
		session_end(former, "its browser has logged in again");
		session_release(former, false);
	}
	set_cookie(&request->reply, request->session->id);
	answer_session(request);
}

static void
answer_session(Request *request)
{
	Text	   *body = &request->reply.body;

	request->reply.status = 200;
	text_append(body, "{\"user\":");
	text_append_json(body, request->session->user);
	text_append(body, ",\"database\":");
	text_append_json(body, request->session->database);
	text_appendf(body, ",\"csrf\":\"%s\"}", request->session->csrf);
}

static void
answer_logout(Request *request)
{
	/* A failure must not keep the user logged in.  The claims then lapse by themselves. */
	if (request->session->has_claimed)
	{
		Reply		ignored = {0};

		call_route(request->session, routes_find("release_review"), "{}",
				   (CallClient) {get_socket(request), 0}, &ignored);
		text_free(&ignored.body);
	}
	session_end(request->session, "logged out");
	set_cookie(&request->reply, "; Max-Age=0");
	request->reply.status = 200;
	text_append(&request->reply.body, "{}");
}

static void
answer_cancel(Request *request)
{
	call_cancel(request->session, get_call_id(request));
	request->reply.status = 200;
	text_append(&request->reply.body, "{}");
}

static void
answer_events(Request *request)
{
	request->stream = events_open_stream(request->session, get_socket(request));
	if (request->stream == NULL)
	{
		reply_refusal(&request->reply, &too_many_streams);
		return;
	}
	request->reply.status = 200;
	request->reply.content_type = "text/event-stream";
	/* nginx would otherwise hold events back until its buffer is full */
	MHD_add_response_header(request->stream, "X-Accel-Buffering", "no");
}

static void
set_cookie(Reply *reply, const char *value)
{
	text_appendf(&reply->cookie, "%s=%s; Path=/; HttpOnly; SameSite=Strict%s", cookie_name, value,
				 serve_options.https ? "; Secure" : "");
}

static enum MHD_Result
send_reply(Request *request)
{
	Reply	   *reply = &request->reply;
	struct MHD_Response *response = request->stream;
	enum MHD_Result result;

	if (response == NULL)
	{
		response = text_allocated(MHD_create_response_from_buffer(reply->body.length, reply->body.data,
																  MHD_RESPMEM_MUST_FREE));
		reply->body = (Text) {0};
	}
	add_headers(response, reply);
	if (reply->status == wrong_method.status)
		MHD_add_response_header(response, "Allow", request->endpoint->method);
	result = MHD_queue_response(request->connection, reply->status, response);
	MHD_destroy_response(response);
	return result;
}

static void
add_headers(struct MHD_Response *response, const Reply *reply)
{
	Text		policy = {0};
	char		seconds[16];

	text_append(&policy, "default-src 'none'; script-src 'self'; img-src 'self'; font-src 'self'; connect-src 'self'; "
				"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; style-src 'self'");
	if (reply->nonce[0] != '\0')
		text_appendf(&policy, " 'nonce-%s'", reply->nonce);
	MHD_add_response_header(response, "Content-Security-Policy", policy.data);
	text_free(&policy);

	MHD_add_response_header(response, "Content-Type",
							reply->content_type != NULL ? reply->content_type : "application/json");
	MHD_add_response_header(response, "Cache-Control", reply->immutable ? "max-age=31536000, immutable" : "no-store");
	MHD_add_response_header(response, "X-Content-Type-Options", "nosniff");
	MHD_add_response_header(response, "Referrer-Policy", "same-origin");
	MHD_add_response_header(response, "Cross-Origin-Opener-Policy", "same-origin");
	MHD_add_response_header(response, "Cross-Origin-Resource-Policy", "same-origin");
	if (serve_options.url.host[0] != '\0' && !request_host_is_loopback(serve_options.url.host))
		MHD_add_response_header(response, "Strict-Transport-Security", "max-age=31536000");
	if (serve_options.user_header != NULL)
		MHD_add_response_header(response, "X-Sign-On", "proxy");
	if (reply->immutable)
		MHD_add_response_header(response, "Vary", "Accept-Encoding");
	if (reply->gzip)
		MHD_add_response_header(response, "Content-Encoding", "gzip");
	if (reply->cookie.length > 0)
		MHD_add_response_header(response, "Set-Cookie", reply->cookie.data);
	if (reply->retry_after > 0)
	{
		snprintf(seconds, sizeof(seconds), "%d", reply->retry_after);
		MHD_add_response_header(response, "Retry-After", seconds);
	}
}

static const char *
get_header(const Request *request, const char *name)
{
	return MHD_lookup_connection_value(request->connection, MHD_HEADER_KIND, name);
}

static int
get_socket(const Request *request)
{
	return MHD_get_connection_info(request->connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
}

/* The number by which a page names a call that it may want to cancel, or 0 */
static unsigned long
get_call_id(const Request *request)
{
	const char *id = get_header(request, "X-Call");

	return id != NULL ? strtoul(id, NULL, 10) : 0;
}

/* Keeps the last X-Forwarded-For header: some proxies add their own after one that the client has sent */
static enum MHD_Result
note_forwarded_for(void *argument, enum MHD_ValueKind kind, const char *name, const char *value)
{
	if (strcasecmp(name, "X-Forwarded-For") == 0)
		*(const char **) argument = value;
	return MHD_YES;
}

/* The client's address, for throttling and the log.  A proxy is believed only with --behind-proxy. */
static void
get_client_address(const Request *request, char *address, size_t size)
{
	const struct sockaddr *peer =
		MHD_get_connection_info(request->connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr;
	socklen_t	length = peer->sa_family == AF_INET6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in);
	const char *forwarded_for = NULL;

	if (serve_options.behind_proxy)
		MHD_get_connection_values(request->connection, MHD_HEADER_KIND, note_forwarded_for, (void *) &forwarded_for);
	if (forwarded_for != NULL && request_forwarded_address(forwarded_for, address, size))
		return;
	if (getnameinfo(peer, length, address, (socklen_t) size, NULL, 0, NI_NUMERICHOST) != 0)
		snprintf(address, size, "unknown");
}
