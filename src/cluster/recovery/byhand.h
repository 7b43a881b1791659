/*
 * byhand.h
 *	  Heuristic decisions: global transactions that an operator has resolved "by hand".
 */
#ifndef RA_BYHAND_H
#define RA_BYHAND_H

#include "postgres.h"

/*
 * The decision that an operator passes to resolve_global(): 'commit' or 'abort', optionally prefixed with
 * 'force ' to override what other nodes have done.  ra_wish() parses it; NULL means that no
 * decision is given, and any other text raises an ERROR.
 */
typedef struct RaWish
{
	bool		given;
	bool		commit;
	bool		force;
} RaWish;

extern RaWish ra_wish(text *decision);

/*
 * Check what the other nodes have done, before an operator finishes local branches without the
 * register.  A node that did the opposite causes an ERROR, or a WARNING if the decision is forced.
 * Unreachable nodes cause a WARNING.
 */
extern void ra_by_hand_check(const char *gid, const RaWish *wish);

/*
 * Record the operator's decision. register_says is "commit" or "abort" if known, else NULL.  The
 * record survives a rollback of the caller's transaction; if it cannot, a WARNING says so.
 */
extern void ra_by_hand_note(const char *gid, bool commit, const char *register_says);
extern PGDLLEXPORT void ra_by_hand_main(Datum main_arg);

/*
 * For recovery: ra_by_hand_compare() informs the other nodes and asks the registers where that is
 * still pending, and returns the number of items left.  ra_by_hand_left() returns true if anything
 * is pending; call it within SPI.
 */
extern int	ra_by_hand_compare(void);
extern bool ra_by_hand_left(void);

#endif							/* RA_BYHAND_H */
