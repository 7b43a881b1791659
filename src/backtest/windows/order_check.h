/*
 * order_check.h
 *	  Finds pairs of rows in a window for which it is unknown whether one saw the other live.
 */
#ifndef RA_ORDER_CHECK_H
#define RA_ORDER_CHECK_H

#include "postgres.h"

#include "backtest/windows/visit.h"

typedef struct RaOrderCheck RaOrderCheck;

/* Why it is unknown whether the current row and another row of the window saw each other */
typedef struct RaOrderDoubt
{
	int			blame;			/* the RaArrivalKind that hides the order of the two rows, or -1 */
	bool		overlaps;		/* true if the transactions of the two rows overlapped */
	bool		prepared;		/* true if one of the overlapping transactions was prepared */
} RaOrderDoubt;

/* Begin to check one window.  "has_sequence" says that RaVisit.serial comes from a sequence. */
extern RaOrderCheck *ra_order_check(const RaEntity *entity, bool has_sequence);

/*
 * Check a stored row that enters the window.  Its arrival is compared with those of the rows that
 * have entered or read the window before.
 */
extern RaOrderDoubt ra_order_check_added(RaOrderCheck *check, const RaVisit *row);

/*
 * Check a scored row that reads the window through a lookup without entering it.  Its arrival is
 * compared with those of the rows in the window.
 */
extern RaOrderDoubt ra_order_check_read(RaOrderCheck *check, const RaVisit *row);

#endif							/* RA_ORDER_CHECK_H */
