/*
 * proxy.h
 *	  Single sign-on: whether a request comes from the trusted proxy, and whom the proxy names.
 */
#ifndef RA_CONSOLE_PROXY_H
#define RA_CONSOLE_PROXY_H

#include <microhttpd.h>

#include "serve/reply.h"

extern void proxy_trust(const char *network);
extern void proxy_configure(void);
extern const Refusal *proxy_identify(struct MHD_Connection *connection, Credentials *credentials);

#endif							/* RA_CONSOLE_PROXY_H */
