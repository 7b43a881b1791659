/*
 * moved.h
 *	  Tells whether a row adds to any window when it gets another event time or key.
 */
#ifndef RA_MOVED_H
#define RA_MOVED_H

#include "postgres.h"

#include "features/compute/look.h"
#include "rules/newrow/session_windows.h"

/*
 * Could look->row, in place of new->replaced, add to a sum or count that an active rule reads?  The
 * row must have been measured, and a trial begun.  Reads the table if the event time differs.
 */
extern bool ra_move_adds(RaRuleSet *rs, const RaWindowAccess *look, const RaNewRow *new);

#endif							/* RA_MOVED_H */
