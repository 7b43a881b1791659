/*
 * request.c
 *	  The parts of a request that the console parses itself.
 *
 * libmicrohttpd parses HTTP, and PostgreSQL the JSON bodies of routes.  That leaves the values of a few
 * headers, and the body of a login, which arrives before there is a database connection.  All of this
 * runs before authentication, so it keeps no state, and has a fuzz target
 * (test/fuzz/fuzz_request.c).
 */
#include <arpa/inet.h>
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include <jansson.h>

#include "serve/request.h"
#include "utf8.h"

#define DIGITS "0123456789"
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ" DIGITS "._-"

static bool has_control_character(const char *name);

/* Parse a JSON object that has no other members than the strings "user" and "password" */
bool
request_parse_credentials(const char *body, size_t length, Credentials *credentials)
{
	json_t	   *json = json_loadb(body, length, JSON_REJECT_DUPLICATES, NULL);
	const char *user = "";
	const char *password = "";
	bool		valid;

	valid = json_object_size(json) > 0 &&
		json_unpack(json, "{s?s, s?s !}", "user", &user, "password", &password) == 0 &&
		strlen(user) < sizeof(credentials->user) && !has_control_character(user) &&
		strlen(password) < sizeof(credentials->password);
	memset(credentials, 0, sizeof(*credentials));
	if (valid)
	{
		memcpy(credentials->user, user, strlen(user));
		memcpy(credentials->password, password, strlen(password));
	}
	json_decref(json);
	return valid;
}

/* Take a role's name from a header.  The password stays empty. */
bool
request_parse_user(const char *name, Credentials *credentials)
{
	size_t		length = strlen(name);

	memset(credentials, 0, sizeof(*credentials));
	if (length == 0 || length >= sizeof(credentials->user) || has_control_character(name) || !utf8_is_valid(name))
		return false;
	memcpy(credentials->user, name, length + 1);
	return true;
}

/*
 * Copy the first cookie of a Cookie header that has this name and fits.  libmicrohttpd 1.0 drops all cookies if
 * one has a blank, a comma or a quote, but browsers send whatever other sites of the domain have stored.
 */
bool
request_find_cookie(const char *cookies, const char *name,	/* NOLINT(bugprone-easily-swappable-parameters) */
					char *value, size_t size)
{
	size_t		prefix = strlen(name) + 1;

	while (*cookies != '\0')
	{
		size_t		length = strcspn(cookies, ";");

		if (length >= prefix && length - prefix < size && strncmp(cookies, name, prefix - 1) == 0 &&
			cookies[prefix - 1] == '=')
		{
			memcpy(value, cookies + prefix, length - prefix);
			value[length - prefix] = '\0';
			return true;
		}
		cookies += length;
		cookies += strspn(cookies, "; \t");
	}
	return false;
}

/* Parse "host", "host:port", "[IPv6 address]" or "[IPv6 address]:port" */
bool
request_parse_authority(const char *string, Authority *authority)
{
	bool		bracketed = string[0] == '[';
	const char *host = string + bracketed;
	size_t		length = strspn(host, bracketed ? DIGITS "abcdefABCDEF:." : NAME_CHARACTERS);
	const char *rest = host + length;

	if (length == 0 || length >= sizeof(authority->host))
		return false;
	if (bracketed && *rest++ != ']')
		return false;
	for (size_t i = 0; i < length; i++)
		authority->host[i] = (char) tolower((unsigned char) host[i]);
	authority->host[length] = '\0';

	authority->port = -1;
	if (*rest == '\0')
		return true;
	if (*rest++ != ':')
		return false;
	length = strspn(rest, DIGITS);
	if (length == 0 || length > 5 || rest[length] != '\0')
		return false;
	authority->port = (int) strtol(rest, NULL, 10);
	return authority->port <= 65535;
}

/* Does this host name or address mean the machine itself, whatever the DNS says? */
bool
request_host_is_loopback(const char *host)
{
	struct in_addr v4;
	struct in6_addr v6;

	if (inet_pton(AF_INET, host, &v4) == 1)
		return ntohl(v4.s_addr) >> 24 == 127;
	if (inet_pton(AF_INET6, host, &v6) == 1)
		return IN6_IS_ADDR_LOOPBACK(&v6);
	return strcasecmp(host, "localhost") == 0;
}

bool
request_is_json(const char *content_type)
{
	static const char json[] = "application/json";

	return content_type != NULL && strcspn(content_type, "; ") == strlen(json) &&
		strncasecmp(content_type, json, strlen(json)) == 0;
}

/* Does the list name gzip?  An entry with a weight does not count: plain text is always acceptable. */
bool
request_accepts_gzip(const char *accept_encoding)
{
	for (const char *item = accept_encoding; item != NULL && *item != '\0';)
	{
		size_t		length = strcspn(item, ",");

		if (length == strlen("gzip") && strncasecmp(item, "gzip", length) == 0)
			return true;
		item += length;
		item += strspn(item, ", ");
	}
	return false;
}

/* Can this path be appended to a directory's name without leaving it or reaching a hidden file? */
bool
request_path_is_plain(const char *path)
{
	return path[0] == '/' && path[strspn(path, NAME_CHARACTERS "/")] == '\0' && strstr(path, "/.") == NULL;
}

/*
 * Copy the last address of an X-Forwarded-For header.  The proxy has added that one; the client may
 * have made up the others.
 */
bool
request_forwarded_address(const char *forwarded_for, char *address, size_t size)
{
	const char *comma = strrchr(forwarded_for, ',');
	const char *last = comma != NULL ? comma + 1 : forwarded_for;
	struct in6_addr binary;

	last += strspn(last, " \t");
	if (inet_pton(AF_INET, last, &binary) == 1)
		return inet_ntop(AF_INET, &binary, address, (socklen_t) size) != NULL;
	if (inet_pton(AF_INET6, last, &binary) == 1)
		return inet_ntop(AF_INET6, &binary, address, (socklen_t) size) != NULL;
	return false;
}

/* A name with such a character is refused, since names are written to the log */
static bool
has_control_character(const char *name)
{
	for (const char *c = name; *c != '\0'; c++)
		if (iscntrl((unsigned char) *c))
			return true;
	return false;
}
