/*
 * pool.c
 *	  Runs the API's statements on a pool of database connections.
 *
 * A request is one round trip, a pipeline of two transactions:
 *
 * 1. begin_api_request() checks the key and switches to its role, and the route's statement runs.
 *    Its result is the reply, but only once the transaction has committed.
 * 2. end_api_request() removes whatever triggers have left in the session.  If it does not
 *    succeed, the connection is closed.
 *
 * Nothing is prepared by name, since a trigger could replace such a statement.
 *
 * A request that waits for a lock is cancelled if others wait for its connection; see give_way().
 * So is a batch on a quiet server, since it has locked the entities of its earlier events.
 * lock_timeout would not do: a screen takes it for a failure, and may then let the payment pass.
 *
 * Locking: a quota counts the connections that may still be taken or opened, and the mutex
 * protects the stack of idle ones.  A connection that is taken belongs to its thread.  Batches
 * can be slow, so a second quota limits them to half of the connections.  A third allows one
 * connection beyond --pool, for cancelling.
 */
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/sha.h>

#include "api/pool.h"
#include "api/problem.h"
#include "serve/backend.h"

#define BEGIN_UNTIL "SELECT risk_alert.begin_api_request($1), pg_catalog.set_config('statement_timeout', $2, true)"
#define END_REQUEST "SELECT risk_alert.end_api_request()"
#define MAX_WARNING_BYTES 8192

/*
 * Cancels backend $1, and returns a row, if it has waited for a lock for $2.  Unless $3, a wait for
 * a table or for the turn to ingest (INGEST_LOCK_KIND in src/screen/json/store.c) does not count.
 */
#define CANCEL_IF_BLOCKED "SELECT pg_catalog.pg_cancel_backend(pid) FROM pg_catalog.pg_locks " \
	"WHERE pid = $1 AND NOT granted AND waitstart < pg_catalog.now() - $2::interval " \
	"AND ($3 OR locktype <> 'relation' AND (locktype <> 'advisory' OR objsubid <> x'696e'::int))"

/*
 * How often a running request checks whether it must give way.  After one had to, many queued ones
 * may be about to wait for the same lock, so the checks are more frequent for HURRY_MS.
 */
#define CHECK_MS 200
#define HURRIED_CHECK_MS 10
#define HURRY_MS 2000

typedef struct Quota
{
	sem_t		available;
	atomic_int	queued;			/* threads that wait for the semaphore */
} Quota;

typedef struct Call
{
	const Route *route;			/* NULL for give_way()'s own statement */
	Reply	   *reply;			/* has a status as soon as something has failed */
	PGconn	   *conn;
	int64_t		deadline;
	int64_t		cancel_at;		/* the caller's own deadline, or 0 */
	Text		warnings;		/* elements of a JSON array */
	bool		batch;
	bool		gave_way;
} Call;

static const Refusal busy = {503, "53300", "all database connections are busy", NULL,
	"Send the same request again. If this is frequent, raise --pool."};
static const Refusal blocked = {503, "55P03",
	"the request has waited for a lock and has held up others",
	"An open transaction may have a row with the same key or entity.",
	"Send the same request again."};
static const Refusal not_found = {404, "02000", "there is no such event"};

static Quota for_requests;
static Quota for_batches;
static Quota for_cancelling;
static _Atomic int64_t hurry_until;
static pthread_mutex_t idle_lock = PTHREAD_MUTEX_INITIALIZER;
static PGconn **idle;
static int	nidle;
static atomic_bool failing;		/* the log has said that the database is unavailable */

static bool wait_for_turn(const Call *call);
static bool wait_until(Quota *quota, struct timespec until);
static PGconn *take_connection(void);
static void release_connection(PGconn *conn, bool reusable);
static bool send_pipeline(Call *call, const char *const *values, const char *key);
static bool send_statement(PGconn *conn, const char *sql, int nvalues, const char *const *values);
static bool read_request(Call *call);
static bool read_reset(Call *call);
static PGresult *await_result(Call *call);
static void give_way(Call *call, int check_ms);
static const char *find_bad_parameter(const Route *route, const PGresult *error);
static void note_warning(void *argument, const PGresult *notice);
static void note_unavailable(const char *why);

void
pool_init(void)
{
	sem_init(&for_requests.available, 0, (unsigned int) serve_options.pool);
	sem_init(&for_batches.available, 0, (unsigned int) (serve_options.pool + 1) / 2);
	sem_init(&for_cancelling.available, 0, 1);
	idle = text_allocated(calloc((size_t) serve_options.pool + 1, sizeof(PGconn *)));
}

/* No request may be running */
void
pool_close(void)
{
	pthread_mutex_lock(&idle_lock);
	while (nidle > 0)
		PQfinish(idle[--nidle]);
	pthread_mutex_unlock(&idle_lock);
}

void
pool_call(const Route *route, const char *const *values, const char *key, Reply *reply)
{
	pool_call_until(route, values, key, reply, 0);
}

void
pool_call_until(const Route *route, const char *const *values, const char *key, Reply *reply, int64_t cancel_at)
{
	Call		call = {route, reply,.cancel_at = cancel_at,.batch = route == routes_find("ingest")};
	bool		finished;

	if (!wait_for_turn(&call))
	{
		problem_reply(reply, &busy, NULL);
		return;
	}
	call.conn = take_connection();
	call.deadline = serve_now_ms() + seconds_to_ms(serve_options.statement_timeout + POOL_GRACE_SECONDS);
	PQsetNoticeReceiver(call.conn, note_warning, &call);

	finished = send_pipeline(&call, values, key) && read_request(&call);
	if (!finished)
	{
		note_unavailable(PQstatus(call.conn) == CONNECTION_OK ? "it does not answer" : PQerrorMessage(call.conn));
		problem_reply(reply, &problem_unavailable, NULL);

		/* the server may be frozen, and each idle connection would cost a request to find that out */
		if (PQstatus(call.conn) == CONNECTION_OK)
			pool_close();
	}
	else if (call.gave_way && reply->status == blocked.status)
		problem_reply(reply, &blocked, NULL);
	else if (reply->status == 0)
	{
		reply->status = 200;
		if (call.warnings.length > 0)
		{
			reply->body.length--;
			text_appendf(&reply->body, ", \"warnings\": [%s]}", call.warnings.data);
		}
		if (failing && atomic_exchange(&failing, false))
			log_line("the database is available again");
	}

	release_connection(call.conn, finished && read_reset(&call));
	sem_post(&for_requests.available);
	if (call.batch)
		sem_post(&for_batches.available);
	text_free(&call.warnings);
}

/* Wait until a connection may be taken.  Returns false after the statement timeout or the caller's deadline. */
static bool
wait_for_turn(const Call *call)
{
	bool		batch = call->batch;
	struct timespec until = pool_time_after(call->cancel_at != 0 ? call->cancel_at - serve_now_ms() :
											seconds_to_ms(serve_options.statement_timeout));

	if (batch && !wait_until(&for_batches, until))
		return false;
	if (wait_until(&for_requests, until))
		return true;
	if (batch)
		sem_post(&for_batches.available);
	return false;
}

/* Return a time for sem_clockwait() with CLOCK_MONOTONIC */
struct timespec
pool_time_after(int64_t ms)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	ms = (ms > 0 ? ms : 0) + now.tv_nsec / 1000000;
	return (struct timespec) {now.tv_sec + ms / 1000, ms % 1000 * 1000000};
}

/* Take one from a quota.  Returns false if the time passes first. */
static bool
wait_until(Quota *quota, struct timespec until)
{
	bool		taken;

	if (sem_trywait(&quota->available) == 0)
		return true;
	quota->queued++;
	do
		taken = sem_clockwait(&quota->available, CLOCK_MONOTONIC, &until) == 0;
	while (!taken && errno == EINTR);
	quota->queued--;
	return taken;
}

/*
 * Return the connection that was used last, whose caches are warmest, or else a new one, which may
 * have failed.  An idle connection that has something to read has been closed by the server.
 */
static PGconn *
take_connection(void)
{
	for (;;)
	{
		PGconn	   *conn;

		pthread_mutex_lock(&idle_lock);
		conn = nidle > 0 ? idle[--nidle] : NULL;
		pthread_mutex_unlock(&idle_lock);
		if (conn == NULL)
		{
			conn = backend_connect(NULL);
			PQsetnonblocking(conn, 1);
			PQenterPipelineMode(conn);
			return conn;
		}
		if (poll(&(struct pollfd) {.fd = PQsocket(conn),.events = POLLIN}, 1, 0) == 0)
			return conn;
		PQfinish(conn);
	}
}

/* Make a connection idle, or close it */
static void
release_connection(PGconn *conn, bool reusable)
{
	if (!reusable)
	{
		PQfinish(conn);
		return;
	}
	PQsetNoticeReceiver(conn, note_warning, NULL);
	pthread_mutex_lock(&idle_lock);
	idle[nidle++] = conn;
	pthread_mutex_unlock(&idle_lock);
}

/* Queue both transactions.  Without a key, end_api_request() comes first too, since it checks the login. */
static bool
send_pipeline(Call *call, const char *const *values, const char *key)
{
	const Route *route = call->route;
	const char *begin = route->kind == ROUTE_WRITE ? "SELECT risk_alert.begin_api_request($1)" :
		"SELECT risk_alert.begin_api_request($1), pg_catalog.set_config('transaction_read_only', 'on', true)";
	unsigned char digest[SHA256_DIGEST_LENGTH];
	int64_t		left = call->cancel_at - serve_now_ms();
	char		timeout[24];
	bool		sent;

	if (PQstatus(call->conn) != CONNECTION_OK)
		return false;
	if (call->cancel_at != 0)
		begin = BEGIN_UNTIL;
	snprintf(timeout, sizeof(timeout), "%lld", left > 0 ? (long long) left : 1);
	if (key == NULL)
		sent = send_statement(call->conn, END_REQUEST, 0, NULL);
	else
	{
		SHA256((const unsigned char *) key, strlen(key), digest);
		sent = PQsendQueryParams(call->conn, begin, call->cancel_at != 0 ? 2 : 1, NULL,
								 (const char *[]) {(const char *) digest, timeout},
								 (int[]) {sizeof(digest), 0}, (int[]) {1, 0}, 0);
	}
	return sent && send_statement(call->conn, route->statement, route->nparameters, values) &&
		PQpipelineSync(call->conn) && send_statement(call->conn, END_REQUEST, 0, NULL) && PQpipelineSync(call->conn);
}

/* Queue a statement whose parameters are texts */
static bool
send_statement(PGconn *conn, const char *sql, int nvalues, const char *const *values)
{
	return PQsendQueryParams(conn, sql, nvalues, NULL, values, NULL, NULL, 0);
}

/*
 * Read the results of the first transaction into the reply.  Returns whether it has ended.  An error
 * of the commit arrives as a third result, and replaces the reply.
 */
static bool
read_request(Call *call)
{
	PGresult   *result;

	for (int n = 0; (result = await_result(call)) != NULL; n++)
	{
		ExecStatusType status = PQresultStatus(result);
		const char *sqlstate = PQresultErrorField(result, PG_DIAG_SQLSTATE);

		if (status == PGRES_FATAL_ERROR && n == 0 && (sqlstate == NULL || strcmp(sqlstate, "28000") != 0))
		{
			/* Not the caller's fault: the extension is missing or outdated, or the login is wrong */
			note_unavailable(PQresultErrorMessage(result));
			problem_reply(call->reply, &problem_unavailable, NULL);
		}
		else if (status == PGRES_FATAL_ERROR)
			problem_reply_database(call->reply, result, find_bad_parameter(call->route, result));
		else if (status == PGRES_TUPLES_OK && n == 1 && PQntuples(result) == 0)
			problem_reply(call->reply, &not_found, NULL);
		else if (status == PGRES_TUPLES_OK && n == 1)
			text_append(&call->reply->body, PQgetvalue(result, 0, 0));
		PQclear(result);
		if (status == PGRES_PIPELINE_SYNC)
			return true;
	}
	return false;
}

/* Read the results of the second transaction, and return whether the connection can be used again */
static bool
read_reset(Call *call)
{
	PGresult   *reset = await_result(call);
	PGresult   *sync = await_result(call);
	bool		clean = PQresultStatus(reset) == PGRES_TUPLES_OK && PQresultStatus(sync) == PGRES_PIPELINE_SYNC;

	PQclear(reset);
	PQclear(sync);

	/* A trigger may have listened for a moment */
	for (PGnotify *notify; (notify = PQnotifies(call->conn)) != NULL;)
		PQfreemem(notify);
	return clean;
}

/* Return the pipeline's next result, or NULL if the connection breaks or the deadline passes */
static PGresult *
await_result(Call *call)
{
	/* libpq returns one NULL after the results of each statement */
	for (int nulls = 0; nulls < 2; nulls++)
	{
		PGresult   *result;

		while (PQisBusy(call->conn))
		{
			int			unsent = PQflush(call->conn);
			int64_t		now = serve_now_ms();
			int			check_ms = now < hurry_until ? HURRIED_CHECK_MS : CHECK_MS;
			int			ready;
			struct pollfd watched = {.fd = PQsocket(call->conn),.events = unsent ? POLLIN | POLLOUT : POLLIN};

			/* PQflush() may have read the result */
			if (!PQisBusy(call->conn))
				break;
			if (unsent < 0 || now >= call->deadline)
				return NULL;
			ready = poll(&watched, 1, check_ms);
			if (ready > 0 && !PQconsumeInput(call->conn))
				return NULL;
			if (ready == 0 && call->route != NULL)
				give_way(call, check_ms);
		}
		result = PQgetResult(call->conn);
		if (result != NULL)
			return result;
	}
	return NULL;
}

/*
 * Cancel a request that has waited for a lock for half the time between checks, if it is a batch or
 * others wait for its connection.  Batches that wait for the connections of batches do not count,
 * since they would only wait for the same lock.  The signal is sent while this thread still has the
 * connection, so it cannot hit another request.  If it is late, the request succeeds or gets 503.
 */
static void
give_way(Call *call, int check_ms)
{
	static atomic_bool logged;
	Call		cancel = {.deadline = call->deadline};
	bool		needed = for_requests.queued > 0;
	char		pid[16];
	char		waited[16];
	PGresult   *result = NULL;
	PGresult   *sync = NULL;

	if ((!needed && !call->batch) || !wait_until(&for_cancelling, pool_time_after(check_ms)))
		return;
	snprintf(pid, sizeof(pid), "%d", PQbackendPID(call->conn));
	snprintf(waited, sizeof(waited), "%d ms", (needed ? check_ms : CHECK_MS) / 2);
	cancel.conn = take_connection();
	if (send_statement(cancel.conn, CANCEL_IF_BLOCKED, 3,
					   (const char *[]) {pid, waited, needed ? "t" : "f"}) &&
		PQpipelineSync(cancel.conn))
	{
		result = await_result(&cancel);
		sync = await_result(&cancel);
	}
	if (PQresultStatus(result) != PGRES_TUPLES_OK && !atomic_exchange(&logged, true))
		log_line("could not cancel requests that wait for locks: %s", PQerrorMessage(cancel.conn));
	if (PQntuples(result) > 0)
	{
		call->gave_way = true;

		/* Only a long wait shows that a lock is stuck; a busy card has short ones all the time */
		if (needed && check_ms == CHECK_MS)
			hurry_until = serve_now_ms() + HURRY_MS;
	}
	release_connection(cancel.conn, PQresultStatus(sync) == PGRES_PIPELINE_SYNC);
	sem_post(&for_cancelling.available);
	PQclear(result);
	PQclear(sync);
}

/* If a parameter's text is not valid for its type, return its name.  Only the error's context tells. */
static const char *
find_bad_parameter(const Route *route, const PGresult *error)
{
	static const char prefix[] = "unnamed portal parameter $";
	const char *context = PQresultErrorField(error, PG_DIAG_CONTEXT);
	long		number;

	if (context == NULL || strncmp(context, prefix, strlen(prefix)) != 0)
		return NULL;
	number = strtol(context + strlen(prefix), NULL, 10);
	return number >= 1 && number <= route->nparameters ? route->parameters[number - 1] : NULL;
}

/* Keep the server's warnings for the reply, and drop its other notices */
static void
note_warning(void *argument, const PGresult *notice)
{
	Call	   *call = argument;
	const char *severity = PQresultErrorField(notice, PG_DIAG_SEVERITY_NONLOCALIZED);

	if (call == NULL || severity == NULL || strcmp(severity, "WARNING") != 0 ||
		call->warnings.length > MAX_WARNING_BYTES)
		return;
	text_append(&call->warnings, call->warnings.length > 0 ? ", " : "");
	text_append_json(&call->warnings, PQresultErrorField(notice, PG_DIAG_MESSAGE_PRIMARY));
}

/* Log the first failure of an outage */
static void
note_unavailable(const char *why)
{
	if (!atomic_exchange(&failing, true))
		log_line("the database is not available: %s", why);
}
