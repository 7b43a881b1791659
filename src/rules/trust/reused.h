/*
 * reused.h
 *	  Keeps an earlier version of a rule set from running code that has taken over a name since.
 */
#ifndef RA_REUSED_H
#define RA_REUSED_H

#include "postgres.h"

#include "access/htup.h"

/*
 * Loading an earlier version has two phases.  After ra_reused_begin(), the caller loads the present
 * rule set, and what it uses is accepted.  After ra_reused_enforce(), it loads the earlier one,
 * which transaction "xid" has made; 0 if that was on another server.
 */
extern void ra_reused_begin(void);
extern void ra_reused_enforce(uint64 xid);

/* End both phases, also after an error.  Returns true if an object was refused. */
extern bool ra_reused_end(void);

/* Is one of the phases in progress? */
extern bool ra_reused_active(void);

/* Check an object of the current user's expression, given its owner and its catalog row */
extern void ra_reused_check(Oid catalog, Oid object, Oid owner, HeapTuple tuple);

#endif							/* RA_REUSED_H */
