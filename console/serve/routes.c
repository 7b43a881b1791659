/*
 * routes.c
 *	  The fixed table of statements that browsers can run.
 *
 * The table is read from the route files at start-up, and is constant from then on.  In these files,
 * each statement follows a header, whose parameters may continue on further comment lines:
 *
 *		-- route: read queue(queue, stream)
 *		SELECT * FROM risk_alert.alert_queue(queue => $1, stream => $2);
 */
#include <ctype.h>
#include <glob.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "serve/embedded.h"
#include "serve/routes.h"
#include "serve/serve.h"

#define HEADER "-- route:"
#define SPACE " \t\r\n"

static Route *routes;
static size_t nroutes;

static void load_directory(const char *directory);
static void load_file(const char *path, const char *contents);
static const char *parse_header(const char **cursor, Route *route);
static const char *parse_statement(const char **cursor, Route *route);
static char *take_name(const char **cursor, const char *separators);
static bool begins_with(const char *string, const char *prefix);
static const char *skip_blank(const char *sql);
static const char *skip_token(const char *sql);
static const char *skip_quoted(const char *sql, bool backslashes);
static long parameter_number(const char *token);

/* Fill the table, or exit */
void
routes_load(void)
{
	const EmbeddedFile *file = serve_options.api ? embedded_api_routes : embedded_routes;

	if (serve_options.routes != NULL)
		load_directory(serve_options.routes);
	else
		for (; file->path != NULL; file++)
			load_file(file->path + 1, file->data);
}

const Route *
routes_find(const char *name)
{
	for (size_t i = 0; i < nroutes; i++)
		if (strcmp(routes[i].name, name) == 0)
			return &routes[i];
	return NULL;
}

/*
 * Append the route's statement with literals in place of its parameters.  This text is only shown to
 * the user; the console sends the values separately.
 */
void
routes_append_sql(Text *sql, const Route *route, PGconn *conn, const char *const *values)
{
	for (const char *token = route->statement, *end; *token != '\0'; token = end)
	{
		long		number = parameter_number(token);

		end = skip_token(token);
		if (number < 0)
			text_append_bytes(sql, token, (size_t) (end - token));
		else if (values[number - 1] == NULL)
			text_append(sql, "NULL");
		else
		{
			/* The value comes from the server, so its encoding is valid */
			const char *value = values[number - 1];
			char	   *literal = text_allocated(PQescapeLiteral(conn, value, strlen(value)));

			text_append(sql, literal + (literal[0] == ' '));
			PQfreemem(literal);
		}
	}
	text_append(sql, ";");
}

static void
load_directory(const char *directory)
{
	Text		pattern = {0};
	glob_t		found;

	text_appendf(&pattern, "%s/*.sql", directory);
	if (glob(pattern.data, 0, NULL, &found) != 0)
		serve_refuse_start("Check --routes.", "there is no file \"%s\"", pattern.data);
	for (size_t i = 0; i < found.gl_pathc; i++)
	{
		Text		contents = {0};
		int			error = text_append_file(&contents, found.gl_pathv[i]);

		if (error != 0)
			serve_refuse_start("Check --routes.", "could not read \"%s\": %s", found.gl_pathv[i], strerror(error));
		load_file(found.gl_pathv[i], contents.data);
		text_free(&contents);
	}
	globfree(&found);
	text_free(&pattern);
}

static void
load_file(const char *path, const char *contents)
{
	for (const char *cursor = skip_blank(contents); *cursor != '\0'; cursor = skip_blank(cursor))
	{
		const char *start = cursor;
		Route		route = {0};
		const char *problem = parse_header(&cursor, &route);

		if (problem == NULL)
			problem = parse_statement(&cursor, &route);
		if (problem != NULL)
		{
			int			line = 1;

			for (const char *c = contents; c < start; c++)
				line += *c == '\n';
			serve_refuse_start("Write \"" HEADER " read|write|slow|keep name(parameter, ...)\" and one statement.",
							   "%s:%d: %s", path, line, problem);
		}
		routes = text_allocated(reallocarray(routes, nroutes + 1, sizeof(Route)));
		routes[nroutes++] = route;
	}
}

/* Parse a route's header and advance the cursor.  Returns what is wrong, or NULL. */
static const char *
parse_header(const char **cursor, Route *route)
{
	static const char *const kinds[] = {"read ", "write ", "slow ", "keep "};	/* in the order of RouteKind */
	static const char *const built_in[] = {"cancel", "events", "login", "logout", "session"};

	if (!begins_with(*cursor, HEADER))
		return "statement has no header";
	*cursor += strlen(HEADER);
	*cursor += strspn(*cursor, " ");

	for (route->kind = ROUTE_READ; !begins_with(*cursor, kinds[route->kind]); route->kind++)
		if (route->kind == ROUTE_KEEP)
			return "unknown kind of route";
	*cursor += strlen(kinds[route->kind]);

	route->name = take_name(cursor, " ");
	if (route->name == NULL || *(*cursor)++ != '(')
		return "malformed header";
	for (size_t i = 0; i < sizeof(built_in) / sizeof(built_in[0]); i++)
		if (strcmp(route->name, built_in[i]) == 0)
			return "the name of the route is reserved";
	if (routes_find(route->name) != NULL)
		return "another route has the same name";

	for (char *name; (name = take_name(cursor, SPACE ",-")) != NULL;)
	{
		if (route->nparameters == ROUTE_MAX_PARAMETERS)
			return "too many parameters";
		route->parameters[route->nparameters++] = name;
	}
	return *(*cursor)++ == ')' ? NULL : "malformed header";
}

/* The same for the statement that follows the header */
static const char *
parse_statement(const char **cursor, Route *route)
{
	const char *start = skip_blank(*cursor);
	const char *token;
	uint64_t	used = 0;

	for (token = start; *token != ';'; token = skip_token(token))
	{
		long		number = parameter_number(token);

		if (*token == '\0' || begins_with(token, HEADER))
			return "statement does not end with a semicolon";
		if (number == 0 || number > route->nparameters)
			return "statement uses a parameter that the header does not name";
		if (number > 0)
			used |= UINT64_C(1) << (number - 1);
	}
	if (used != (UINT64_C(1) << route->nparameters) - 1)
		return "statement does not use all parameters of the header";
	route->statement = text_allocated(strndup(start, (size_t) (token - start)));
	*cursor = token + 1;
	return NULL;
}

/* Skip separators, and copy the name that follows.  NULL if none does. */
static char *
take_name(const char **cursor, const char *separators)
{
	const char *start = *cursor + strspn(*cursor, separators);

	for (*cursor = start; isalnum((unsigned char) **cursor) || **cursor == '_';)
		(*cursor)++;
	return *cursor > start ? text_allocated(strndup(start, (size_t) (*cursor - start))) : NULL;
}

static bool
begins_with(const char *string, const char *prefix)
{
	return strncmp(string, prefix, strlen(prefix)) == 0;
}

/* Skip white space and comments, but no header */
static const char *
skip_blank(const char *sql)
{
	for (;;)
	{
		sql += strspn(sql, SPACE);
		if (begins_with(sql, HEADER) || !(begins_with(sql, "--") || begins_with(sql, "/*")))
			return sql;
		sql = skip_token(sql);
	}
}

/*
 * Skip a comment, string, identifier or parameter, or else one character.  That is enough of SQL's
 * lexical rules to tell a real semicolon or parameter from a quoted one.
 */
static const char *
skip_token(const char *sql)
{
	const char *end = sql + 1;

	if (begins_with(sql, "--"))
		return strchrnul(sql, '\n');
	if (begins_with(sql, "/*"))
	{
		end = strstr(sql + 2, "*/");
		return end != NULL ? end + 2 : strchr(sql, '\0');
	}
	if (*sql == '\'' || *sql == '"')
		return skip_quoted(sql, false);
	if (begins_with(sql, "E'") || begins_with(sql, "e'"))
		return skip_quoted(sql + 1, true);
	if (*sql != '$' && *sql != '_' && !isalpha((unsigned char) *sql))
		return end;

	while (isalnum((unsigned char) *end) || *end == '_' || (*end == '$' && *sql != '$'))
		end++;
	if (*sql == '$' && *end == '$')
	{
		/* A dollar-quoted string ends with the tag that begins it */
		size_t		tag_length = (size_t) (++end - sql);

		end = memmem(end, strlen(end), sql, tag_length);
		return end != NULL ? end + tag_length : strchr(sql, '\0');
	}
	return end;
}

/* Skip from an opening quote to just after the closing one */
static const char *
skip_quoted(const char *sql, bool backslashes)
{
	char		quote = *sql++;

	for (; *sql != '\0'; sql++)
	{
		if (*sql == quote && sql[1] != quote)
			return sql + 1;
		if (*sql == quote || (backslashes && *sql == '\\' && sql[1] != '\0'))
			sql++;
	}
	return sql;
}

/* The n of a token $n, or -1 for other tokens */
static long
parameter_number(const char *token)
{
	return token[0] == '$' && isdigit((unsigned char) token[1]) ? strtol(token + 1, NULL, 10) : -1;
}
