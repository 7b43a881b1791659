/*
 * waking.c
 *	  Decides how soon the worker must process a transaction's events, and wakes it at commit.
 *
 * A batch costs more than several events, and screens do not depend on the worker.  So an event
 * that cannot raise an alert waits for up to RA_LATER_MS.  Which events can is known only to the
 * worker, which has all of a stream's rules.  It publishes that for a version of the rule set, and
 * a session that finds another version wakes it at once.
 *
 * An event that a screen has checked has its alert already, and needs the worker only for the
 * notification, or in case of a race.  Such events are paced: they wake an idle worker at once, but
 * after a recent batch they wait for the next regular one.
 */
#include "postgres.h"

#include "utils/resowner.h"

#include "capture/capture.h"
#include "capture/ruling.h"
#include "capture/waking.h"
#include "runtime/shmem.h"

/* A transaction with this many events is worth a batch of its own */
#define MANY_EVENTS 100

/* An entry of RaDatabase.quiet_events has the flags in its lowest bits */
#define QUIET_BITS 4

typedef enum Urgency
{
	WAKE_NOT, WAKE_LATER, WAKE_PACED, WAKE_SOON, WAKE_NOW
} Urgency;

/* The current transaction */
static struct
{
	Urgency		urgency;
	uint64		streams;		/* whose workers are woken; see RA_STREAM_BIT */
	int			nevents;
	bool		has_screened;	/* true if it has inserted a screened row */
}			xact;

static int	quiet_events(int32 stream_id, int64 version);
static void raise_urgency(int32 stream_id, Urgency urgency);
static void wake_at_commit(ResourceReleasePhase phase, bool is_commit, bool is_top_level,
						   void *arg);

/* Return an entry of RaDatabase.quiet_events without its flags */
static inline uint64
entry_for(int32 stream_id, int64 version)
{
	return (uint64) stream_id << 32 | (uint32) ((uint64) version << QUIET_BITS);
}


void
ra_waking_publish(int32 stream_id, int64 version, int quiet)
{
	pg_atomic_write_u64(&ra_my_database()->quiet_events[RA_STREAM_GROUP(stream_id)],
						entry_for(stream_id, version) | quiet);
}

/* Return what the worker has published, or 0 if that is for another stream or version */
static int
quiet_events(int32 stream_id, int64 version)
{
	RaDatabase *db = ra_my_database();
	uint64		entry = db != NULL ?
		pg_atomic_read_u64(&db->quiet_events[RA_STREAM_GROUP(stream_id)]) : 0;

	entry ^= entry_for(stream_id, version);
	return entry >> QUIET_BITS == 0 ? (int) entry : 0;
}

void
ra_waking_note_event(int32 stream_id, int64 version, char op, const char *ruling, bool screened)
{
	int			kind = ruling != NULL ? (ra_ruling_has_basis(ruling) ? RA_QUIET_SCREENED : 0) :
		op == RA_OP_INSERT ? RA_QUIET_INSERTS : RA_QUIET_CHANGES;
	int			published = quiet_events(stream_id, version);
	bool		quiet = (published & kind) != 0;
	bool		checked = kind == RA_QUIET_SCREENED || (kind == RA_QUIET_CHANGES && screened);
	bool		notifies = ruling != NULL && ra_ruling_notifies(ruling);

	/* what a transaction does after a screened row can change that row's score */
	if (xact.has_screened && kind != RA_QUIET_INSERTS)
		quiet = false;
	xact.has_screened |= op == RA_OP_INSERT && ruling != NULL;
	xact.nevents += xact.nevents < MANY_EVENTS;

	if (ruling != NULL && ra_ruling_is_urgent(ruling))
		raise_urgency(stream_id, WAKE_NOW);
	else if (quiet && !notifies && xact.nevents < MANY_EVENTS)
		raise_urgency(stream_id, WAKE_LATER);
	else if (checked && (published & RA_PACED) != 0 && xact.nevents < MANY_EVENTS)
		raise_urgency(stream_id, WAKE_PACED);
	else
		raise_urgency(stream_id, ruling != NULL && !notifies ? WAKE_SOON : WAKE_NOW);
}

void
ra_waking_note_urgent(int32 stream_id)
{
	raise_urgency(stream_id, WAKE_NOW);
}

void
ra_waking_hurry(void)
{
	if (xact.urgency == WAKE_LATER)
		xact.urgency = WAKE_PACED;
}

/* Have the stream's worker woken at commit, at least this urgently */
static void
raise_urgency(int32 stream_id, Urgency urgency)
{
	static bool registered = false;

	if (!registered)
		RegisterResourceReleaseCallback(wake_at_commit, NULL);
	registered = true;
	xact.urgency = Max(xact.urgency, urgency);
	xact.streams |= RA_STREAM_BIT(stream_id);
}

void
ra_waking_xact(XactEvent event)
{
	if (event == XACT_EVENT_ABORT || event == XACT_EVENT_PREPARE)
		memset(&xact, 0, sizeof(xact));
}

/*
 * Wake the workers once the rows are visible, and after the transaction's invalidations have been
 * sent: it may also have changed a list that its rows are scored with.  COMMIT PREPARED runs in
 * another session, so utility.c wakes them for that.
 */
static void
wake_at_commit(ResourceReleasePhase phase, bool is_commit, bool is_top_level, void *arg)
{
	if (xact.urgency == WAKE_NOT || phase != RESOURCE_RELEASE_AFTER_LOCKS || !is_commit ||
		!is_top_level)
		return;
	if (xact.urgency == WAKE_NOW)
		ra_wake_workers_of(xact.streams);
	else if (xact.urgency == WAKE_SOON)
		ra_wake_workers_soon(xact.streams);
	else if (xact.urgency == WAKE_PACED)
		ra_wake_idle_workers(xact.streams);
	else
		ra_wake_workers_later(xact.streams);
	memset(&xact, 0, sizeof(xact));
}
