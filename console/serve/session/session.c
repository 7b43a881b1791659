/*
 * session.c
 *	  Who is logged in, and their database connections.
 *
 * A session has two connections as the user's role, so that the queue stays usable during a backtest.  The
 * password is not kept, so a session ends when either connection breaks.
 *
 * Sessions are reference-counted.  Ending one removes it from the table and sets its flag, which its running
 * statements and event streams notice.  The last reference closes the connections.
 *
 * Locking: the table's lock is held briefly, and no other lock is taken under it.  A connection's lock is
 * held for a whole call; the main thread only ever tries it.
 */
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "serve/reply.h"
#include "serve/session/session.h"

/* One more login of a role ends its least recently used session */
#define MAX_SESSIONS_PER_ROLE 5

/* Further notices of a call are dropped */
#define MAX_NOTICE_BYTES 65536

/* The longest wait of sessions_watch() */
#define WATCH_MS 200

static pthread_mutex_t table_lock = PTHREAD_MUTEX_INITIALIZER;
static Session *table;
static bool stopping;			/* no more sessions may start */

static void init_connection(Connection *connection, PGconn *conn);
static void receive_notice(void *argument, const PGresult *notice);
static bool make_room(const char *user, Session **replaced);
static bool unlink_session(Session *session);
static void destroy_session(Session *session);
static const char *expiry_reason(const Session *session, int64_t now);
static size_t reference_all(Session **sessions);
static struct pollfd read_idle_connection(Session *session, Connection *connection);

/*
 * Start a session, which takes over the connections, and return an active reference.  If there are too
 * many sessions, close the connections and return NULL.
 */
Session *
session_create(PGconn *main_conn, PGconn *slow_conn)
{
	Session    *session = text_allocated(calloc(1, sizeof(Session)));
	Session    *replaced = NULL;
	bool		admitted;

	serve_random_token(session->id);
	serve_random_token(session->csrf);
	session->user = text_copy(PQuser(main_conn));
	session->database = text_copy(PQdb(main_conn));
	session->started_at = session->used_at = serve_now_ms();
	init_connection(&session->main, main_conn);
	init_connection(&session->slow, slow_conn);
	events_init(&session->events);
	session->references = 2;
	session->active = 1;

	pthread_mutex_lock(&table_lock);
	admitted = !stopping && make_room(session->user, &replaced);
	if (admitted)
	{
		session->next = table;
		table = session;
	}
	pthread_mutex_unlock(&table_lock);

	if (replaced != NULL)
	{
		log_line("session of \"%s\" ended: replaced by a newer one", replaced->user);
		session_release(replaced, false);
	}
	if (admitted)
		return session;
	destroy_session(session);
	return NULL;
}

/* Find a session by its cookie, which may be NULL.  An active reference keeps it from being idle. */
Session *
session_find(const char *id, bool active)
{
	Session    *session;

	pthread_mutex_lock(&table_lock);
	for (session = table; session != NULL; session = session->next)
	{
		if (serve_token_equals(session->id, id) && expiry_reason(session, serve_now_ms()) == NULL)
		{
			session->references++;
			session->active += active;
			break;
		}
	}
	pthread_mutex_unlock(&table_lock);
	return session;
}

/* Take another reference, which is not active */
Session *
session_retain(Session *session)
{
	pthread_mutex_lock(&table_lock);
	session->references++;
	pthread_mutex_unlock(&table_lock);
	return session;
}

void
session_release(Session *session, bool active)
{
	bool		last;

	pthread_mutex_lock(&table_lock);
	if (active)
	{
		session->active--;
		session->used_at = serve_now_ms();
	}
	last = --session->references == 0;
	pthread_mutex_unlock(&table_lock);

	if (last)
		destroy_session(session);
}

/* End a session, unless it has ended already.  The caller must have a reference, and keeps it. */
void
session_end(Session *session, const char *reason)
{
	bool		unlinked;

	pthread_mutex_lock(&table_lock);
	unlinked = unlink_session(session);
	session->references -= unlinked;
	pthread_mutex_unlock(&table_lock);

	if (unlinked)
		log_line("session of \"%s\" ended: %s", session->user, reason);
}

/* Wait until no other thread uses the connection.  Returns false if that takes longer than the given time. */
bool
session_lock_within(Connection *connection, int milliseconds)
{
	struct timespec deadline;

	clock_gettime(CLOCK_REALTIME, &deadline);
	deadline.tv_nsec += milliseconds * 1000000L;
	deadline.tv_sec += deadline.tv_nsec / 1000000000;
	deadline.tv_nsec %= 1000000000;
	return pthread_mutex_timedlock(&connection->lock, &deadline) == 0;
}

/* Give the connection back, after passing on the notifications that have arrived on it */
void
session_unlock(Session *session, Connection *connection)
{
	events_collect(&session->events, connection->conn);
	text_free(&connection->notices);
	if (PQstatus(connection->conn) != CONNECTION_OK)
		session_end(session, "its database connection was lost");
	pthread_mutex_unlock(&connection->lock);
}

/*
 * End the sessions that have expired, read the connections that no request is using, and wait until one of
 * them has more to read.  The main thread calls this in a loop.
 *
 * A connection that is in use is left out of the wait.  Its user collects the notifications up to the end of
 * the call, and later ones are delayed by WATCH_MS at most.
 */
void
sessions_watch(void)
{
	size_t		capacity = (size_t) serve_options.max_sessions;
	Session   **sessions = text_allocated(calloc(capacity, sizeof(Session *)));
	struct pollfd *sockets = text_allocated(calloc(2 * capacity, sizeof(struct pollfd)));
	size_t		count = reference_all(sessions);

	for (size_t i = 0; i < count; i++)
	{
		const char *reason;

		pthread_mutex_lock(&table_lock);
		reason = expiry_reason(sessions[i], serve_now_ms());
		pthread_mutex_unlock(&table_lock);
		if (reason != NULL)
			session_end(sessions[i], reason);

		sockets[2 * i] = read_idle_connection(sessions[i], &sessions[i]->main);
		sockets[2 * i + 1] = read_idle_connection(sessions[i], &sessions[i]->slow);
	}
	poll(sockets, 2 * count, WATCH_MS);

	for (size_t i = 0; i < count; i++)
		session_release(sessions[i], false);
	free(sockets);
	free(sessions);
}

/* End all sessions, and admit no more */
void
sessions_end_all(void)
{
	Session   **sessions = text_allocated(calloc((size_t) serve_options.max_sessions, sizeof(Session *)));
	size_t		count;

	pthread_mutex_lock(&table_lock);
	stopping = true;
	pthread_mutex_unlock(&table_lock);

	count = reference_all(sessions);
	for (size_t i = 0; i < count; i++)
	{
		session_end(sessions[i], "the console is stopping");
		session_release(sessions[i], false);
	}
	free(sessions);
}

static void
init_connection(Connection *connection, PGconn *conn)
{
	pthread_mutex_init(&connection->lock, NULL);
	connection->conn = conn;
	PQsetNoticeReceiver(conn, receive_notice, connection);
}

static void
receive_notice(void *argument, const PGresult *notice)
{
	Connection *connection = argument;

	if (connection->notices.length < MAX_NOTICE_BYTES)
		reply_append_notice(&connection->notices, notice);
}

/*
 * Make room for another session of this role, or return false.  If the role is at its own limit or the table is
 * full, the role's least recently used session is ended and put into *replaced, which the caller must release.
 * Needs the table's lock.
 */
static bool
make_room(const char *user, Session **replaced)
{
	Session    *oldest = NULL;
	int			total = 0;
	int			own = 0;

	for (Session *session = table; session != NULL; session = session->next)
	{
		total++;
		if (strcmp(session->user, user) != 0)
			continue;
		own++;
		if (oldest == NULL || session->used_at <= oldest->used_at)
			oldest = session;
	}
	if (total < serve_options.max_sessions && own < MAX_SESSIONS_PER_ROLE)
		return true;
	*replaced = oldest;
	return oldest != NULL && unlink_session(oldest);
}

/* Remove a session from the table and mark it as ended; false if it was not there.  Needs the table's lock. */
static bool
unlink_session(Session *session)
{
	for (Session **link = &table; *link != NULL; link = &(*link)->next)
	{
		if (*link == session)
		{
			*link = session->next;
			session->ended = true;
			return true;
		}
	}
	return false;
}

static void
destroy_session(Session *session)
{
	PQfinish(session->main.conn);
	PQfinish(session->slow.conn);
	pthread_mutex_destroy(&session->main.lock);
	pthread_mutex_destroy(&session->slow.lock);
	events_destroy(&session->events);
	free(session->user);
	free(session->database);
	free(session);
}

/* Why the session has expired, or NULL.  Needs the table's lock. */
static const char *
expiry_reason(const Session *session, int64_t now)
{
	if (now - session->started_at >= seconds_to_ms(serve_options.session_timeout))
		return "it has reached --session-timeout";
	if (session->active == 0 && now - session->used_at >= seconds_to_ms(serve_options.idle_timeout))
		return "it has reached --idle-timeout";
	return NULL;
}

/* Fill the array with an inactive reference to each session, and return their number */
static size_t
reference_all(Session **sessions)
{
	size_t		count = 0;

	pthread_mutex_lock(&table_lock);
	for (Session *session = table; session != NULL; session = session->next)
	{
		session->references++;
		sessions[count++] = session;
	}
	pthread_mutex_unlock(&table_lock);
	return count;
}

/* Read what has arrived on a connection, unless it is in use.  Returns what to wait for. */
static struct pollfd
read_idle_connection(Session *session, Connection *connection)
{
	struct pollfd watched = {.fd = -1,.events = POLLIN};

	if (pthread_mutex_trylock(&connection->lock) == 0)
	{
		if (PQconsumeInput(connection->conn))
			watched.fd = PQsocket(connection->conn);
		session_unlock(session, connection);
	}
	return watched;
}
