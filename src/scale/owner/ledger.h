/*
 * ledger.h
 *	  What an owner keeps about a stream besides windows: origins, reservations and running loads.
 *
 * All functions but ra_ledger() need the lock on the stream's windows (ra_owned_lock()).  Origins
 * are numbered like RaRouting.peers.
 */
#ifndef RA_LEDGER_H
#define RA_LEDGER_H

#include "postgres.h"

#include "scale/origin/origin.h"

typedef struct RaLedger RaLedger;

/* Return the ledger of a stream's RaSharedGroup */
extern RaLedger *ra_ledger(int32 stream_id, bool apart);

/* Identifies a window of the stream */
typedef struct RaWindowId
{
	uint64		layout;			/* RaEntity.layout_hash */
	RaEntityHash hash;
} RaWindowId;

/* If the ledger was kept for a different ra_shared_state(), reset it and return true */
extern bool ra_ledger_adopt(RaLedger *ledger, uint64 state, int norigins);

/* Is the origin in sync?  Unless "ticket" is 0, the origin must also hold that ticket. */
extern bool ra_ledger_in_sync(const RaLedger *ledger, int origin, uint64 ticket);

/* Test whether all origins are in sync, and whether the ledger is kept for this ra_shared_state() */
extern bool ra_ledger_all_in_sync(const RaLedger *ledger);
extern bool ra_ledger_has_state(const RaLedger *ledger, uint64 state);

/* Declare an origin out of sync, and return the ticket with which it can get in sync again */
extern uint64 ra_ledger_offer(RaLedger *ledger, int origin);

/*
 * If "ticket" is the one that ra_ledger_offer() has offered to the origin, remove the origin's reservations and
 * abandon all loads, and return true.  The origin is in sync after ra_ledger_synced().
 */
extern bool ra_ledger_redeem(RaLedger *ledger, int origin, uint64 ticket);

/* Mark an origin as in sync, with its ra_activity_bound().  Returns the highest bound of all origins. */
extern int64 ra_ledger_synced(RaLedger *ledger, int origin, int64 bound);

/*
 * Add a reservation, unless it is there already. event->values is NULL if the values do not fit a window.  An
 * "inherited" reservation may have been answered by another owner, so it counts for every question.
 */
extern void ra_ledger_reserve(RaLedger *ledger, int origin, const RaReservation *reservation,
							  bool inherited, RaWindowId window, const RaEntity *entity,
							  const RaEvent *event);

/* Apply the RaNews of an origin; "settled" is in order of ids */
extern void ra_ledger_settle(RaLedger *ledger, int origin, List *settled, uint64 oldest);

/* A reservation as a question sees it */
typedef struct RaOpenRow
{
	int			origin;
	RaReservation reservation;
	RaEvent		event;
} RaOpenRow;

/*
 * Return the RaOpenRows of a window that count for an origin's question: the reservations of other transactions
 * that came before "own", or all of them if "own" is not in this ledger.
 */
extern List *ra_ledger_open_rows(RaLedger *ledger, RaWindowId window, const RaEntity *entity,
								 int origin, const RaReservation *own);

/* Return a number that changes when a window's rows or reservations do, other than by new reservations */
extern uint32 ra_ledger_version(const RaLedger *ledger, RaWindowId window);

/*
 * Between ra_ledger_begin_load() and ra_ledger_end_loads(), a window's changes are logged for this process.
 * ra_ledger_begin_load() returns false if another process is loading the window.
 */
extern bool ra_ledger_begin_load(RaLedger *ledger, RaWindowId window);
extern void ra_ledger_end_loads(RaLedger *ledger);

/* Record that a window changes, and return whether its changes must be logged */
extern bool ra_ledger_touch(RaLedger *ledger, RaWindowId window);

/* Log a change; event->values is NULL for a removal */
extern void ra_ledger_log(RaLedger *ledger, RaWindowId window, const RaEntity *entity,
						  const RaEvent *event);

/* Abandon the load of a window, for a change that cannot be logged */
extern void ra_ledger_spoil(RaLedger *ledger, RaWindowId window);

/* Set *events to a window's logged RaEvents.  Returns false if our load has been abandoned. */
extern bool ra_ledger_logged(RaLedger *ledger, RaWindowId window, const RaEntity *entity,
							 List **events);

/* Remember until its next load that a window is large */
extern void ra_ledger_note_large(RaLedger *ledger, RaWindowId window);

/* Return RA_REQUEST_WAIT, RA_REQUEST_LARGE or RA_REQUEST_LOAD for a window that needs rows */
extern RaRequestStatus ra_ledger_need(RaLedger *ledger, RaWindowId window);

#endif							/* RA_LEDGER_H */
