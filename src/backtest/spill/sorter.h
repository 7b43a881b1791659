/*
 * sorter.h
 *	  Sorts the records of a spool by an integer, on disk if necessary.
 */
#ifndef RA_SORTER_H
#define RA_SORTER_H

#include "postgres.h"

typedef struct RaSorter RaSorter;

/*
 * Create a sorter that uses up to a quarter of risk_alert.backtest_memory.  If the records will be
 * added already sorted by the lowest bits of their keys, pass the number of those bits as
 * "sorted_bits" to save work; otherwise pass 0.
 */
extern RaSorter *ra_sorter(int sorted_bits);

/* Free the memory that an empty sorter keeps for the next records */
extern void ra_sorter_shrink(RaSorter *sorter);

/* Add a copy of a record, which is a varlena.  The key must be less than 2^63. */
extern void ra_sorter_put(RaSorter *sorter, uint64 key, const void *record);

/*
 * Return the next record in order, and its key.  It is aligned for any type, and valid until the
 * next call.  At the end this returns NULL, and the sorter can take new records.
 */
extern void *ra_sorter_next(RaSorter *sorter, uint64 *key);

#endif							/* RA_SORTER_H */
