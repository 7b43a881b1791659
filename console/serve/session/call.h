/*
 * call.h
 *	  Runs a route in a session.
 */
#ifndef RA_CONSOLE_CALL_H
#define RA_CONSOLE_CALL_H

#include "serve/reply.h"
#include "serve/routes.h"
#include "serve/session/session.h"

typedef struct CallClient
{
	int			socket;
	unsigned long id;			/* the page's number for the call, or 0 */
} CallClient;

/* The arguments are the request's body.  Any route but a write is cancelled when the client closes its socket. */
extern void call_route(Session *session, const Route *route, const char *arguments, CallClient client, Reply *reply);

/* Cancel the session's call with this id, if it runs or waits to run */
extern void call_cancel(Session *session, unsigned long id);

#endif							/* RA_CONSOLE_CALL_H */
