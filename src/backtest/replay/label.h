/*
 * label.h
 *	  Keeps rules and features from seeing a label before it was known.
 */
#ifndef RA_LABEL_H
#define RA_LABEL_H

#include "postgres.h"

#include "datatype/timestamp.h"

#include "backtest/replay/replay.h"

/*
 * Make the replay hide the label's columns until "delay" has passed after each event.  Warns of the
 * label's columns that rules or features can still see.  If "delay" is NULL, nothing is hidden.
 */
extern void ra_label_apply(RaHistory *history, Node *label, const Interval *delay);

#endif							/* RA_LABEL_H */
