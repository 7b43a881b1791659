/*
 * call.h
 *	  Runs a route in a session.
 */
#ifndef RA_CONSOLE_CALL_H
#define RA_CONSOLE_CALL_H

#include "serve/reply.h"
#include "serve/routes.h"
#include "serve/session.h"

/* The arguments are the request's body.  A slow route is cancelled when the client closes its socket. */
extern void call_route(Session *session, const Route *route, const char *arguments, int client_socket, Reply *reply);

/* Cancel the session's slow route, if one runs or waits to run */
extern void call_cancel(Session *session);

#endif							/* RA_CONSOLE_CALL_H */
