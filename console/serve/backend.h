/*
 * backend.h
 *	  Where the database is, and how to connect to it safely.
 */
#ifndef RA_CONSOLE_BACKEND_H
#define RA_CONSOLE_BACKEND_H

#include <libpq-fe.h>

#include "serve/request.h"

extern void backend_configure(void);
extern bool backend_is_reachable(void);
extern void backend_warn_if_unreachable(void);
extern PGconn *backend_connect(const Credentials *credentials);

#endif							/* RA_CONSOLE_BACKEND_H */
