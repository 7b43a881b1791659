/*
 * stream.h
 *	  The endless response of GET /api/events.
 */
#ifndef RA_CONSOLE_STREAM_H
#define RA_CONSOLE_STREAM_H

#include <microhttpd.h>

#include "serve/session/session.h"

/* Returns NULL if the session has too many streams */
extern struct MHD_Response *events_open_stream(Session *session, int client_socket);

#endif							/* RA_CONSOLE_STREAM_H */
