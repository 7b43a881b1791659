/*
 * http.h
 *	  Checks each request, and passes it to the part of the server that answers it.
 */
#ifndef RA_CONSOLE_HTTP_H
#define RA_CONSOLE_HTTP_H

#include <microhttpd.h>

/* Must be called before the first request */
extern void http_init(int port);

/* The callbacks for libmicrohttpd */
extern enum MHD_Result http_handle(void *unused, struct MHD_Connection *connection, const char *path,
								   const char *method, const char *version, const char *upload,
								   size_t *upload_size, void **state);
extern void http_complete(void *unused, struct MHD_Connection *connection, void **state,
						  enum MHD_RequestTerminationCode code);

#endif							/* RA_CONSOLE_HTTP_H */
