/*
 * events.h
 *	  A session's latest notifications, and their form as server-sent events.
 */
#ifndef RA_CONSOLE_EVENTS_H
#define RA_CONSOLE_EVENTS_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include <libpq-fe.h>

#include "text.h"

#define EVENTS_KEPT 100

/* What a connection must run to receive the events */
#define EVENTS_LISTEN "LISTEN risk_alert; LISTEN risk_alert_changes"

#define EVENTS_RESYNC "event: resync\ndata: {}\n\n"

typedef struct Events
{
	pthread_mutex_t lock;		/* protects the other fields */
	pthread_cond_t added;
	uint64_t	count;			/* notifications so far */
	PGnotify   *latest[EVENTS_KEPT];	/* number n is at n % EVENTS_KEPT */
} Events;

extern void events_init(Events *events);
extern void events_destroy(Events *events);
extern void events_collect(Events *events, PGconn *conn);
extern uint64_t events_position(Events *events);
extern bool events_read(Events *events, uint64_t *position, Text *output);

#endif							/* RA_CONSOLE_EVENTS_H */
