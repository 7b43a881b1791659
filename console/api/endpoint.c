/*
 * endpoint.c
 *	  The API's paths, and how a request becomes the parameters of a route.
 *
 * The first parameters come from the path.  The others come by name from the body or, if the
 * endpoint takes none, from the query.  An unknown name is an error: ignoring a misspelt "expires"
 * would block a card forever.
 *
 * Jansson rounds numbers.  So the parameter of a field that may hold one gets the whole body, and
 * the route's statement takes the field out.
 */
#include <stdlib.h>
#include <string.h>

#include "api/body.h"
#include "api/endpoint.h"
#include "api/pool.h"
#include "api/problem.h"

static const Endpoint endpoints[] = {
	{"POST", "/v1/streams/*/decisions", "decide", '{', true},
	{"POST", "/v1/streams/*/assessments", "assess", '{', true},
	{"POST", "/v1/streams/*/events", "ingest", '[', true},
	{"PATCH", "/v1/streams/*/events/*", "update_event", '{', true},
	{"GET", "/v1/streams/*/events/*", "event"},
	{"POST", "/v1/streams/*/events/*/verdict", "verdict", '{', false, "take_over", {"if_revision"}},
	{"POST", "/v1/streams/*/payable", "payable", '{',.raw = {"event_keys"}},
	{"POST", "/v1/streams/*/limits/*/status", "limit_status", '{',.raw = {"entity"}},
	{"POST", "/v1/streams/*/limits/*/overrides", "override_limit", '{',.raw = {"entity", "maximum"}},
	{"POST", "/v1/gates/*/reserve", "reserve", '{', false, "forced", {"payment"}},
	{"POST", "/v1/gates/*/spend", "spend", '{', false, "forced", {"payment"}},
	{"POST", "/v1/gates/*/cancel", "cancel_payment", '{'},
	{"POST", "/v1/parties/*/blocks", "block_party", '{'},
	{"DELETE", "/v1/parties/*/blocks/*", "unblock_party"},
	{"GET", "/v1/alerts", "alerts"},
	{"GET", "/v1/alerts/*", "alert"},
	{"POST", "/v1/alerts/*/resolution", "resolve", '{', false, "take_over"},
	{"POST", "/v1/lists/*/entries", "list_add", '{', false, "cluster"},
	{"DELETE", "/v1/lists/*/entries/*", "list_remove"},
	{"POST", "/v1/webhooks/*", "ingest", '{',.is_webhook = true},
	{"GET", "/v1/openapi.json", "openapi"},
	{"GET", "/healthz", "health"},
};

typedef struct Arguments
{
	const Endpoint *endpoint;
	const Route *route;
	Reply	   *reply;			/* has a status once an argument is refused */
	int			npositional;
	char	   *values[ROUTE_MAX_PARAMETERS];	/* allocated, or NULL */
} Arguments;

static const Refusal bad_escape = {400, "22021", "the URL must be percent-encoded UTF-8 without U+0000"};
static const Refusal unknown_name = {422, "42703", "the request has an unknown field or query parameter", NULL,
	"GET /v1/openapi.json lists the known ones."};
static const Refusal bad_parameter = {400, "22023", "a query parameter must be given once, and with a value"};
static const Refusal not_string = {422, "22023", "the field must be a string"};
static const Refusal not_boolean = {422, "22023", "the field must be true or false"};
static const Refusal ambiguous_time = {422, "22007", "a date or time must begin with the year", NULL,
	"Write it as in 2026-03-04T10:20:30Z."};
static const Refusal not_object = {422, "22023", "the body must be a JSON object"};
static const Refusal not_array = {422, "22023", "the body must be a JSON array of events"};

static bool match_path(const char *pattern, const char *path, Arguments *arguments);
static enum MHD_Result read_query_parameter(void *context, enum MHD_ValueKind kind, const char *name,
											const char *value);
static void read_body(Arguments *arguments, const Text *data);
static void read_field(Arguments *arguments, const char *name, const json_t *value, const Text *data);
static char **find_parameter(Arguments *arguments, const char *name);
static bool is_named(const char *name, const char *wanted);

/* Return the endpoint of a percent-encoded path, or NULL.  It has another method if none has this one. */
const Endpoint *
endpoint_find(const char *path, const char *method)	/* NOLINT(bugprone-easily-swappable-parameters) */
{
	const char *wanted = strcmp(method, "HEAD") == 0 ? "GET" : method;
	const Endpoint *found = NULL;

	for (size_t i = 0; i < lengthof(endpoints); i++)
		if (match_path(endpoints[i].path, path, NULL) && (found == NULL || strcmp(endpoints[i].method, wanted) == 0))
			found = &endpoints[i];
	return found;
}

/* Return the methods of an endpoint's path, for the header Allow.  The caller frees the result. */
char *
endpoint_methods(const Endpoint *endpoint)
{
	for (size_t i = 0; i < lengthof(endpoints); i++)
		if (&endpoints[i] != endpoint && strcmp(endpoints[i].path, endpoint->path) == 0)
			return text_format("%s, %s", endpoint->method, endpoints[i].method);
	return text_copy(endpoint->method);
}

/* Answer a request whose body has arrived */
void
endpoint_call(const Endpoint *endpoint, struct MHD_Connection *connection, const char *path,
			  const Text *data, const char *key, Reply *reply)
{
	Arguments	arguments = {endpoint, routes_find(endpoint->route), reply};

	match_path(endpoint->path, path, &arguments);
	for (int i = 0; i < arguments.npositional; i++)
		if (!body_unescape(arguments.values[i]))
			problem_reply(reply, &bad_escape, arguments.route->parameters[i]);
	if (reply->status == 0)
		MHD_get_connection_values(connection, MHD_GET_ARGUMENT_KIND, read_query_parameter, &arguments);
	if (reply->status == 0 && endpoint->body != 0)
		read_body(&arguments, data);
	if (reply->status == 0)
		pool_call(arguments.route, (const char *const *) arguments.values, key, reply);
	for (int i = 0; i < arguments.route->nparameters; i++)
		free(arguments.values[i]);
}

/* Does the path fit the pattern?  Copies the segments for its stars, unless "arguments" is NULL. */
static bool
match_path(const char *pattern, const char *path, Arguments *arguments)
{
	for (; *pattern != '\0'; pattern++)
	{
		size_t		length = *pattern == '*' ? strcspn(path, "/") : *pattern == *path;

		if (length == 0)
			return false;
		if (*pattern == '*' && arguments != NULL)
			arguments->values[arguments->npositional++] = text_allocated(strndup(path, length));
		path += length;
	}
	return *path == '\0';
}

/* Called by libmicrohttpd for each parameter of the query, until one is refused */
static enum MHD_Result
read_query_parameter(void *context, enum MHD_ValueKind kind,
					 const char *name, const char *value)	/* NOLINT(bugprone-easily-swappable-parameters) */
{
	Arguments  *arguments = context;
	char	  **parameter = arguments->endpoint->body == 0 ? find_parameter(arguments, name) : NULL;
	char	   *decoded = text_copy(name);

	if (!body_unescape(decoded))
		problem_reply(arguments->reply, &bad_escape, NULL);
	else if (parameter == NULL)
		problem_reply(arguments->reply, &unknown_name, decoded);
	else if (*parameter != NULL || value == NULL)
		problem_reply(arguments->reply, &bad_parameter, name);
	else if (!body_unescape(*parameter = text_copy(value)))
		problem_reply(arguments->reply, &bad_escape, name);
	free(decoded);
	return arguments->reply->status == 0 ? MHD_YES : MHD_NO;
}

/* Check the body, and take the remaining parameters from it */
static void
read_body(Arguments *arguments, const Text *data)
{
	const Endpoint *endpoint = arguments->endpoint;
	Body		body;
	const char *name;
	json_t	   *value;

	if (!body_parse(data->length > 0 ? data->data : "", data->length, &body))
	{
		char	   *where = text_format("Reading stopped after %zu bytes.", body.offset);
		Refusal		refusal = {body.exceeds_limit ? 413 : 400, body.exceeds_limit ? "54000" : "22P02",
			body.problem, where};

		problem_reply(arguments->reply, &refusal, json_string_value(body.field));
		free(where);
	}
	else if (json_typeof(body.json) != (endpoint->body == '{' ? JSON_OBJECT : JSON_ARRAY))
		problem_reply(arguments->reply, endpoint->body == '{' ? &not_object : &not_array, NULL);
	else if (endpoint->has_events)
		arguments->values[arguments->npositional] = text_copy(data->data);
	else
		json_object_foreach(body.json, name, value)
			if (arguments->reply->status == 0)
				read_field(arguments, name, value, data);
	body_free(&body);
}

/* Make a field the parameter of its name.  Numbers are refused: as a snooze, 7 would mean 7 seconds. */
static void
read_field(Arguments *arguments, const char *name, const json_t *value, const Text *data)
{
	const Endpoint *endpoint = arguments->endpoint;
	char	  **parameter = find_parameter(arguments, name);
	bool		is_flag = is_named(name, endpoint->flag);
	bool		is_time = is_named(name, "expires") || is_named(name, "until");
	const char *string = json_string_value(value);

	if (parameter == NULL)
		problem_reply(arguments->reply, &unknown_name, name);
	else if (json_is_null(value))
		return;
	else if (is_named(name, endpoint->raw[0]) || is_named(name, endpoint->raw[1]))
		*parameter = text_copy(data->data);
	else if (!(is_flag ? json_is_boolean(value) : string != NULL))
		problem_reply(arguments->reply, is_flag ? &not_boolean : &not_string, name);
	else if (string != NULL && is_time && strspn(string, "0123456789") < 4)
		problem_reply(arguments->reply, &ambiguous_time, name);
	else
		*parameter = text_copy(string != NULL ? string : json_is_true(value) ? "true" : "false");
}

/* Return where the value of a named parameter belongs, or NULL if the route has none of that name */
static char **
find_parameter(Arguments *arguments, const char *name)
{
	for (int i = arguments->npositional; i < arguments->route->nparameters; i++)
		if (strcmp(arguments->route->parameters[i], name) == 0)
			return &arguments->values[i];
	return NULL;
}

/* Does a field have this name, which may be NULL? */
static bool
is_named(const char *name, const char *wanted)
{
	return wanted != NULL && strcmp(name, wanted) == 0;
}
