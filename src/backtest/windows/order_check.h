/*
 * order_check.h
 *	  Finds the rows of a window for which it is not known whether they have counted each other.
 */
#ifndef RA_ORDER_CHECK_H
#define RA_ORDER_CHECK_H

#include "postgres.h"

#include "backtest/windows/visit.h"

typedef struct RaOrderCheck RaOrderCheck;

/* Why that is not known for the current row and another one */
typedef struct RaOrderDoubt
{
	int			blame;			/* the RaArrivalKind that hides the order of the two rows, or -1 */
	bool		overlaps;		/* true if the transactions of the two rows overlapped */
	bool		prepared;		/* true if one of the overlapping transactions was prepared */
} RaOrderDoubt;

/* Begin to check one window.  "has_sequence" says that RaVisit.serial comes from a sequence. */
extern RaOrderCheck *ra_order_check(const RaEntity *entity, bool has_sequence);

/*
 * Compare the arrival of a stored row that enters the window with that of the window's other rows,
 * and of the rows that have read the window.
 */
extern RaOrderDoubt ra_order_check_added(RaOrderCheck *check, const RaVisit *row);

/* The same for a scored row that reads the window through a lookup, but does not enter it */
extern RaOrderDoubt ra_order_check_read(RaOrderCheck *check, const RaVisit *row);

#endif							/* RA_ORDER_CHECK_H */
