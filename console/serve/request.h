/*
 * request.h
 *	  The parts of a request that the console parses itself.
 */
#ifndef RA_CONSOLE_REQUEST_H
#define RA_CONSOLE_REQUEST_H

#include <stdbool.h>
#include <stddef.h>

/* Both are valid UTF-8, and the user's name has no control characters.  A missing key gives "". */
typedef struct Credentials
{
	char		user[64];		/* PostgreSQL would truncate a longer name */
	char		password[1025];
} Credentials;

/* A host and its port, as in the Host header */
typedef struct Authority
{
	char		host[256];		/* lower case; an IPv6 address is without its brackets */
	int			port;			/* -1 if there is none */
} Authority;

extern bool request_parse_credentials(const char *body, size_t length, Credentials *credentials);
extern bool request_parse_user(const char *name, Credentials *credentials);
extern bool request_find_cookie(const char *cookies, const char *name, char *value, size_t size);
extern bool request_parse_authority(const char *string, Authority *authority);
extern bool request_host_is_loopback(const char *host);
extern bool request_is_json(const char *content_type);
extern bool request_accepts_gzip(const char *accept_encoding);
extern bool request_path_is_plain(const char *path);
extern bool request_forwarded_address(const char *forwarded_for, char *address, size_t size);

#endif							/* RA_CONSOLE_REQUEST_H */
