/*
 * key_order.h
 *	  The order of events with equal times: that of the stream's key.
 */
#ifndef RA_KEY_ORDER_H
#define RA_KEY_ORDER_H

#include "postgres.h"

#include "features/define/feature.h"

/* Is the sortable form of the stream's key an RA_MEASURE_WORD?  If not, it is RA_MEASURE_BYTES. */
extern bool ra_key_order_is_word(const RaFeatureSet *fs);

/*
 * Compute the sortable form of a row's key.  If "row" is NULL, use the row that ra_row_store() has
 * stored.  Bytes are allocated in the current memory context.
 */
extern void ra_key_order_value(const RaFeatureSet *fs, const RaRow *row, RaValue *value);

/* Compare two results of ra_key_order_value(); the result is negative, zero or positive */
extern int	ra_key_order_compare(const RaFeatureSet *fs, const RaValue *a, const RaValue *b);

#endif							/* RA_KEY_ORDER_H */
