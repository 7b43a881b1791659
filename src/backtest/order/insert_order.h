/*
 * insert_order.h
 *	  Finds the order in which one transaction has inserted rows of equal event time.
 */
#ifndef RA_INSERT_ORDER_H
#define RA_INSERT_ORDER_H

#include "postgres.h"

#include "backtest/order/stored_rows.h"

/*
 * Sort rows into their probable order of insertion.  The rows must have equal event time, rank and
 * step, and come in key order.  Each row's inserter.command and inserter.ties are set to show which
 * evidence was used.  "has_sequence" is true if a sequence fills in a column of the key.
 */
extern void ra_order_inserts(const RaArrivals *arrivals, bool has_sequence, RaStoredRow *rows,
							 Size n);

#endif							/* RA_INSERT_ORDER_H */
