/*
 * handover.pml
 *	  A limit on a shared entity while its owner restarts and is replaced (src/scale).
 *
 * Two origins each have one payment of the same entity, and the limit allows one.  So at most one
 * of them may be accepted at any time.  At first both origins are in sync with the old owner.  Each
 * changes to the new owner at any time, and the old one goes on answering.  A payment that is
 * refused or rolled back cannot exceed the limit, so it just takes no further step.
 *
 * As in commit.pml, a message that was sent may arrive at any later time, repeatedly, or never.  A
 * sender may stop waiting at any time.  An owner may offer a ticket unasked, which stands for a
 * delayed message with an outdated one.  Loading a window is one step.  Substitutes are left out,
 * since their answers are marked as incomplete, and on_failure => 'closed' accepts none of these.
 *
 * Tickets never repeat, and an outdated one is as good as none.  So the model only has LATEST(w),
 * the latest one from owner w, and clears all copies of it when there is a new one.  This allows
 * any number of offers and restarts.
 *
 * Without -D, the protocol as it is.  With PROGRESS, Spin must find that the new owner lets a
 * payment pass.  The rest are mistakes, each of which must be found:
 *	TICKET_FIRST	a session reads the ticket before it registers its reservation
 *	EMPTY_SYNC		an origin gets in sync without its open reservations
 *	ANY_SYNC		an owner takes a sync whose ticket is not on offer
 *	KEEP_WINDOW		an owner keeps its window when an origin gets in sync
 *	KEEP_TICKET		an origin keeps its ticket when changes may have been lost
 *	EARLY_ANSWER	an owner answers while the other origin is out of sync
 */
#define OLD 0
#define NEW 1
#define LATEST(w) (1 + (w))		/* a ticket; 0 is none */

/* a payment */
#define IDLE 0
#define SCREENED 1
#define ACCEPTED 2				/* from the owner's answer on, however late that arrives */
#define COMMITTED 3
byte payment[2];

/* origins (origin.c, send.c) */
bit owner[2];					/* by the origin's routing */
bool registered[2];				/* the payment's reservation */
byte ticket[2];
byte offered[2];				/* the ticket of a sync that is under way */
bool sending[2];				/* changes are under way */

/* owners (ledger.c, owner.c), by AT(owner, origin) */
#define AT(w, o) (2 * (w) + (o))
bool in_sync[4];				/* else the latest ticket is on offer */
bool reserved[4];
bool asked[4];					/* the reservation has its place in the order of questions */
bool later[4];					/* it came after the other origin's had its place */
bool in_window[4];
bool cached[2];

/* messages with the latest ticket, also by AT(owner, origin) */
#define NOT_SENT 0
#define WITHOUT 1
#define WITH 2					/* the reservation */
byte sync[4];
bool question[4];
bool changes[4];

byte early[2];					/* TICKET_FIRST: the ticket that a session has read */

#define OTHER (1 - o)
#define COUNTS(o) (payment[o] == ACCEPTED || payment[o] == COMMITTED)
#define ENDED(o) (payment[o] == COMMITTED)
#define TO(t) AT((t) - 1, o)		/* where a message with this ticket goes */

inline end_reservation(w, o)
{
	reserved[AT(w, o)] = false;
	asked[AT(w, o)] = false;
	later[AT(w, 0)] = false;
	later[AT(w, 1)] = false
}

inline discard_window(w)
{
	cached[w] = false;
	in_window[AT(w, 0)] = false;
	in_window[AT(w, 1)] = false
}

inline drop_ticket(o)
{
	ticket[o] = 0;
	offered[o] = 0;
	sending[o] = false
}

/* ra_ledger_offer() */
inline new_ticket(w, o)
{
	in_sync[AT(w, o)] = false;
	sync[AT(w, o)] = NOT_SENT;
	question[AT(w, o)] = false;
	changes[AT(w, o)] = false;
	early[o] = (early[o] == LATEST(w) -> 0 : early[o]);
	if
	:: owner[o] == w -> drop_ticket(o)
	:: else
	fi
}

/* The session of a payment (consult.c, ask_owners.c) */
proctype Session(bit o)
{
#ifdef TICKET_FIRST
	d_step { early[o] = ticket[o] };
	d_step { early[o] != 0 -> payment[o] = SCREENED; registered[o] = true; question[TO(early[o])] = true };
#else
	d_step { payment[o] = SCREENED; registered[o] = true };
#endif
	do
	:: d_step { payment[o] == SCREENED && ticket[o] != 0 -> question[TO(ticket[o])] = true }

	/* the origins are alike, so it is enough that one of them commits */
	:: d_step { o == 0 && payment[o] == ACCEPTED -> payment[o] = COMMITTED }
	od
}

/* The exchange process of an origin (exchange.c, send.c) */
proctype Exchange(bit o)
{
	do
	/* the transaction has ended: send its row and the end of its reservation */
	:: d_step { registered[o] && ENDED(o) && offered[o] == 0 ->
			registered[o] = false;
			if
			:: ticket[o] != 0 -> changes[TO(ticket[o])] = true; sending[o] = true
			:: else
			fi
		}
#ifdef KEEP_TICKET
	:: d_step { sending[o] -> sending[o] = false }
#endif

	/* a call fails, or the process begins anew */
	:: d_step { drop_ticket(o) }
	:: d_step { owner[o] == OLD -> owner[o] = NEW; drop_ticket(o) }

	/* an offer has arrived: list the open reservations */
	:: d_step { ticket[o] == 0 && !in_sync[AT(owner[o], o)] && sync[AT(owner[o], o)] == NOT_SENT ->
			offered[o] = LATEST(owner[o]);
#ifdef EMPTY_SYNC
			sync[TO(offered[o])] = WITHOUT
#else
			sync[TO(offered[o])] = (registered[o] -> WITH : WITHOUT)
#endif
		}
	:: d_step { offered[o] != 0 && in_sync[TO(offered[o])] -> ticket[o] = offered[o]; offered[o] = 0 }
	od
}

inline take_sync(content)
{
	end_reservation(w, o);
	reserved[AT(w, o)] = content == WITH;
	sync[AT(w, o)] = NOT_SENT;
#ifndef KEEP_WINDOW
	discard_window(w);
#endif
	in_sync[AT(w, o)] = true
}

#ifdef EARLY_ANSWER
#define READY true
#else
#define READY in_sync[AT(w, OTHER)]
#endif

/* What an owner does with the messages of one origin (serve.c) */
proctype Serve(bit w; bit o)
{
	do
	:: d_step { owner[o] >= w -> new_ticket(w, o) }
	:: d_step { !in_sync[AT(w, o)] && sync[AT(w, o)] != NOT_SENT -> take_sync(sync[AT(w, o)]) }
#ifdef ANY_SYNC
	:: d_step { w == OLD -> take_sync(WITHOUT) }		/* a copy of the first one */
#endif

	/* changes; the reply may be lost */
	:: atomic { changes[AT(w, o)] ->
			in_window[AT(w, o)] = cached[w];
			end_reservation(w, o);
			if
			:: sending[o] = false
			:: skip
			fi
		}

	/* any later message says that all reservations below RaNews.oldest have ended */
	:: d_step { ticket[o] == LATEST(w) && ENDED(o) && !registered[o] && !sending[o] -> end_reservation(w, o) }

	/* a question: reserve the row, load the window if necessary, and answer */
	:: d_step { question[AT(w, o)] && READY ->
			if
			:: !reserved[AT(w, o)] -> reserved[AT(w, o)] = true; later[AT(w, o)] = asked[AT(w, OTHER)]
			:: else
			fi;
			asked[AT(w, o)] = true;
			if
			:: !cached[w] ->
				cached[w] = true;
				in_window[AT(w, 0)] = payment[0] == COMMITTED;
				in_window[AT(w, 1)] = payment[1] == COMMITTED
			:: else
			fi;
			if
			:: payment[o] == SCREENED && !in_window[AT(w, OTHER)] &&
			   (!reserved[AT(w, OTHER)] || later[AT(w, OTHER)]) ->
#ifdef PROGRESS
				assert(w != NEW);
#endif
				payment[o] = ACCEPTED;
				assert(!COUNTS(OTHER))
			:: else
			fi
		}
	od
}

inline restart(w)
{
	discard_window(w);
	end_reservation(w, 0);
	end_reservation(w, 1);
	new_ticket(w, 0);
	new_ticket(w, 1)
}

init
{
	atomic {
		ticket[0] = LATEST(OLD);
		ticket[1] = LATEST(OLD);
		in_sync[AT(OLD, 0)] = true;
		in_sync[AT(OLD, 1)] = true;
		run Session(0);
		run Session(1);
		run Exchange(0);
		run Exchange(1);
		run Serve(OLD, 0);
		run Serve(OLD, 1);
		run Serve(NEW, 0);
		run Serve(NEW, 1)
	}
	do
	:: d_step { restart(OLD) }
	:: d_step { restart(NEW) }
	od
}
