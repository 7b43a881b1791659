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
 * Have the replay hide the columns that a label reads until "delay" after each event.  Warns of
 * those that rules or features can still see, which are all of them if "delay" is NULL.
 */
extern void ra_label_apply(RaHistory *history, Node *label, const Interval *delay);

#endif							/* RA_LABEL_H */
