/*
 * origin.h
 *	  What a node keeps about a stream as the origin of rows: reservations, and owners' tickets.
 */
#ifndef RA_ORIGIN_H
#define RA_ORIGIN_H

#include "postgres.h"

#include "capture/xidset.h"
#include "scale/transport/routing.h"

typedef struct RaOrigin RaOrigin;

/* Return the RaOrigin of a stream's RaSharedGroup.  Only the group that screens use has reservations. */
extern RaOrigin *ra_origin(int32 stream_id, bool apart);
extern bool ra_origin_is_apart(const RaOrigin *origin);

/* A reserved row */
typedef struct RaReservation
{
	uint64		id;				/* ID, which grows with each reservation of the stream on this node */
	uint64		xid;			/* the top-level transaction that has reserved the row */
	uint64		owners;			/* RA_OWNER_BITs of the owners that may have the reservation */
	bool		replaces;		/* true if the row is the new version of a stored row */
	bool		accepted;		/* true if the screen has let the row pass */
	bool		ended;			/* true if the row was refused or rolled back, or its transaction has ended */
	RaRow	   *row;			/* the row; set only by ra_origin_open() */
} RaReservation;

#define RA_OWNER_BIT(owner) (UINT64CONST(1) << ((owner) % 64))

/* Format a reservation as text, for RaRequest.note of an RA_RESERVE_ROW request */
extern char *ra_reservation_note(const RaReservation *reservation);

/* Parse the result of ra_reservation_note().  Unless "end" is NULL, it is set to the text that follows. */
extern RaReservation ra_reservation_from_note(const char *note, char **end);

/* For sessions: serialize the columns that owners get */
extern StringInfo ra_pack_row(const RaFeatureSet *fs, const RaRow *row);

/* Register a reservation, and set its id.  Returns false if there is no room. */
extern bool ra_origin_reserve(RaOrigin *origin, RaReservation *reservation,
							  const StringInfoData *row);

/* Record that a reservation is accepted, or else that it has ended */
extern void ra_origin_settle(RaOrigin *origin, uint64 id, bool accepted);

/*
 * Return the ticket of an owner, or 0 if it is not in sync with this node under this routing.  If
 * "id" is not 0, the owner is told later what becomes of that reservation.
 */
extern uint64 ra_origin_ticket(RaOrigin *origin, const RaRouting *routing, int owner, uint64 id);

/*
 * Report whether an owner has taken a reservation.  Returns for how many milliseconds the owner has been failing to
 * take reservations, or 0 if it has taken this one.
 */
extern long ra_origin_trouble(RaOrigin *origin, const RaRouting *routing, int owner, bool failed);

/* Have the next round of the exchange process look at the stream and, with "verify", call all owners */
extern void ra_origin_request(RaOrigin *origin, bool verify);

/* Was ra_shared_state() equal to "state" when the stream's changes were last sent? */
extern bool ra_origin_has_state(RaOrigin *origin, uint64 state);

/* For the exchange process: what a round has to tell the owners */
typedef struct RaNews
{
	bool		due;			/* true if a round was requested, or some owner lacks a ticket */
	bool		verify;
	bool		open;			/* true if some reservations are still open */
	uint64		oldest;			/* all reservations with lower ids have ended */
	List	   *settled;		/* the RaReservations that were accepted or have ended since the last round */
} RaNews;

/* Collect the news, and remove the reservations that have ended, including those of the transactions in "ended" */
extern RaNews ra_origin_news(RaOrigin *origin, const RaXidSet *ended);

/* Give up all tickets.  Without a routing, the stream has no owners any more. */
extern void ra_origin_reset(RaOrigin *origin, const RaRouting *routing, uint64 state);

/* Give up all tickets, and keep the owners */
extern void ra_origin_gap(RaOrigin *origin);

extern void ra_origin_set_ticket(RaOrigin *origin, int owner, uint64 ticket);

/* Record why an owner cannot be brought in sync */
extern void ra_origin_note_refusal(RaOrigin *origin, int owner, const char *reason);

/* Return why an owner has been out of reach for this many milliseconds, or NULL if it has not */
extern char *ra_origin_refusal(RaOrigin *origin, const char *node, int ms);

/* Return the names of the nodes that were the stream's peers when its changes were last sent */
extern List *ra_origin_peers(RaOrigin *origin);

/* Return all open RaReservations with their rows.  Every owner is told later of their end. */
extern List *ra_origin_open(RaOrigin *origin, const RaFeatureSet *fs);

#endif							/* RA_ORIGIN_H */
