/*
 * insert_order.h
 *	  Finds the order in which one transaction has inserted rows of equal event time.
 */
#ifndef RA_INSERT_ORDER_H
#define RA_INSERT_ORDER_H

#include "postgres.h"

#include "backtest/order/stored_rows.h"

/*
 * Sort rows with one event time, rank and step, which come in key order, and say in their inserters
 * what the order rests on.  "has_sequence" means that a sequence fills in a column of the key.
 */
extern void ra_order_inserts(const RaArrivals *arrivals, bool has_sequence, RaStoredRow *rows,
							 Size n);

#endif							/* RA_INSERT_ORDER_H */
