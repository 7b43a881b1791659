/*
 * session.h
 *	  Who is logged in, and their database connections.
 */
#ifndef RA_CONSOLE_SESSION_H
#define RA_CONSOLE_SESSION_H

#include <pthread.h>
#include <stdatomic.h>

#include <libpq-fe.h>

#include "serve/serve.h"
#include "serve/session/events.h"

typedef struct Connection
{
	pthread_mutex_t lock;		/* held by the thread that uses the connection */
	PGconn	   *conn;
	Text		notices;		/* since it was locked, as elements of a JSON array */
} Connection;

typedef struct Session
{
	/* Constant */
	char		id[SERVE_TOKEN_SIZE];	/* the cookie's value */
	char		csrf[SERVE_TOKEN_SIZE];
	char	   *user;
	char	   *database;
	int64_t		started_at;

	/* Each has its own lock */
	Connection	main;			/* also listens for notifications */
	Connection	slow;
	Events		events;

	atomic_bool ended;
	atomic_bool has_claimed;	/* it has asked for a waiting payment */
	atomic_ulong cancelled_call;	/* the id in the latest request to cancel */
	atomic_int	streams;		/* open event streams */

	/* Protected by the lock of the table of sessions */
	int			references;		/* requests, and one while it is in the table */
	int			active;			/* requests that count as activity */
	int64_t		used_at;
	struct Session *next;
} Session;

/* The first three return a reference, which must be released with the same value of "active" */
extern Session *session_create(PGconn *main_conn, PGconn *slow_conn);
extern Session *session_find(const char *id, bool active);
extern Session *session_retain(Session *session);
extern void session_release(Session *session, bool active);
extern void session_end(Session *session, const char *reason);

extern bool session_lock_within(Connection *connection, int milliseconds);
extern void session_unlock(Session *session, Connection *connection);

extern void sessions_watch(void);
extern void sessions_end_all(void);

#endif							/* RA_CONSOLE_SESSION_H */
