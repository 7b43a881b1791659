/*
 * endpoint.h
 *	  The API's paths, and how a request becomes the parameters of a route.
 */
#ifndef RA_CONSOLE_API_ENDPOINT_H
#define RA_CONSOLE_API_ENDPOINT_H

#include <microhttpd.h>

#include "serve/reply.h"

typedef struct Endpoint
{
	const char *method;
	const char *path;			/* each * is a segment, and the route's next parameter */
	const char *route;
	char		body;			/* '{' or '[' for JSON of that type, 0 for none */
	bool		has_events;		/* the body is the last parameter; else each of its fields is one */
	const char *flag;			/* the field that is a boolean */
	const char *raw[2];			/* fields of any JSON type; all others are strings */
	bool		is_webhook;		/* webhook.c authenticates and answers it */
} Endpoint;

extern const Endpoint *endpoint_find(const char *path, const char *method);
extern char *endpoint_methods(const Endpoint *endpoint);
extern void endpoint_call(const Endpoint *endpoint, struct MHD_Connection *connection, const char *path,
						  const Text *data, const char *key, Reply *reply);

#endif							/* RA_CONSOLE_API_ENDPOINT_H */
