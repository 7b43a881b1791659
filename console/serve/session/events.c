/*
 * events.c
 *	  A session's latest notifications, and their form as server-sent events.
 *
 * Whichever thread uses the session's listening connection moves its notifications into a ring.  It never
 * waits for a browser, so a stalled browser cannot fill PostgreSQL's notification queue.  Each event
 * stream reads the ring at its own position.  One that has fallen behind by more than the ring holds gets
 * "resync" instead, which tells the page to load its data again.
 */
#include <string.h>
#include <time.h>

#include "serve/session/events.h"

static void append_event(Text *output, const PGnotify *notification);

void
events_init(Events *events)
{
	*events = (Events) {.lock = PTHREAD_MUTEX_INITIALIZER,.added = PTHREAD_COND_INITIALIZER};
}

void
events_destroy(Events *events)
{
	for (int i = 0; i < EVENTS_KEPT; i++)
		PQfreemem(events->latest[i]);
	pthread_cond_destroy(&events->added);
	pthread_mutex_destroy(&events->lock);
}

/* Take the notifications that libpq has received.  The caller must hold the connection. */
void
events_collect(Events *events, PGconn *conn)
{
	pthread_mutex_lock(&events->lock);
	for (PGnotify *notification; (notification = PQnotifies(conn)) != NULL;)
	{
		PGnotify  **slot = &events->latest[events->count++ % EVENTS_KEPT];

		PQfreemem(*slot);
		*slot = notification;
		pthread_cond_broadcast(&events->added);
	}
	pthread_mutex_unlock(&events->lock);
}

/* The position of a reader that starts now */
uint64_t
events_position(Events *events)
{
	uint64_t	position;

	pthread_mutex_lock(&events->lock);
	position = events->count;
	pthread_mutex_unlock(&events->lock);
	return position;
}

/*
 * Append the events after the position, and advance it.  Waits up to a second if there are none.
 * Returns false if there were too many, so that "resync" was appended instead.
 */
bool
events_read(Events *events, uint64_t *position, Text *output)
{
	struct timespec deadline;
	bool		complete;

	clock_gettime(CLOCK_MONOTONIC, &deadline);
	deadline.tv_sec++;

	pthread_mutex_lock(&events->lock);
	if (*position == events->count)
		pthread_cond_clockwait(&events->added, &events->lock, CLOCK_MONOTONIC, &deadline);
	complete = events->count - *position <= EVENTS_KEPT;
	if (complete)
		for (uint64_t n = *position; n < events->count; n++)
			append_event(output, events->latest[n % EVENTS_KEPT]);
	else
		text_append(output, EVENTS_RESYNC);
	*position = events->count;
	pthread_mutex_unlock(&events->lock);
	return complete;
}

/* Any role can send any payload with NOTIFY.  A line break in it must not begin another field. */
static void
append_event(Text *output, const PGnotify *notification)
{
	text_appendf(output, "event: %s\ndata: ", strcmp(notification->relname, "risk_alert") == 0 ? "alert" : "change");
	for (const char *c = notification->extra; *c != '\0'; c++)
		text_append_bytes(output, *c == '\n' || *c == '\r' ? " " : c, 1);
	text_append(output, "\n\n");
}
