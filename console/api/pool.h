/*
 * pool.h
 *	  Runs the API's statements on a pool of database connections.
 */
#ifndef RA_CONSOLE_API_POOL_H
#define RA_CONSOLE_API_POOL_H

#include <time.h>

#include "serve/reply.h"
#include "serve/routes.h"

/* A server that exceeds the statement timeout by this much is taken to be unreachable */
#define POOL_GRACE_SECONDS 2

extern void pool_init(void);
extern void pool_close(void);

/* Run a route as the role of a key, and fill the reply.  Without a key, it runs as the login. */
extern void pool_call(const Route *route, const char *const *values, const char *key, Reply *reply);

/*
 * Likewise for a route that writes, with a key.  The statement is cancelled at a time of serve_now_ms().
 * The call returns later than that if the database does not answer.
 */
extern void pool_call_until(const Route *route, const char *const *values, const char *key, Reply *reply,
							int64_t cancel_at);

extern struct timespec pool_time_after(int64_t ms);

#endif							/* RA_CONSOLE_API_POOL_H */
