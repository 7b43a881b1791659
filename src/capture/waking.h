/*
 * waking.h
 *	  Decides how soon the worker must process a transaction's events, and wakes it at commit.
 */
#ifndef RA_WAKING_H
#define RA_WAKING_H

#include "postgres.h"

#include "access/xact.h"

/* The kinds of a stream's events that cannot raise an alert, as flags */
#define RA_QUIET_INSERTS	0x1
#define RA_QUIET_CHANGES	0x2 /* updates and deletions */
#define RA_QUIET_SCREENED	0x4 /* inserts whose ruling is going to stand */

/* A further flag: events that a screen has checked may share batches, even if not quiet */
#define RA_PACED			0x8

/* In the worker: publish a stream's RA_QUIET flags, for one version of its rule set */
extern void ra_waking_publish(int32 stream_id, int64 version, int quiet);

/*
 * Note a row's event of the current transaction.  "ruling" is its packed ruling, or NULL, and
 * "screened" says that the table has a screen.
 */
extern void ra_waking_note_event(int32 stream_id, int64 version, char op, const char *ruling,
								 bool screened);

/* Have the stream's worker woken immediately at commit */
extern void ra_waking_note_urgent(int32 stream_id);

/* Wake an idle worker, since it may have to score a screened row again.  Does not throw. */
extern void ra_waking_hurry(void);

/* Forget the events of a transaction that does not commit here */
extern void ra_waking_xact(XactEvent event);

#endif							/* RA_WAKING_H */
