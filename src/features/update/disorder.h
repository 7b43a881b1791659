/*
 * disorder.h
 *	  Notices events that arrive after a later event of their entity.
 */
#ifndef RA_DISORDER_H
#define RA_DISORDER_H

#include "postgres.h"

#include "access/xact.h"

#include "features/update/feed.h"

/* Count the batch's new rows that are out of order.  Call before the batch is applied. */
extern void ra_disorder_note(RaFeed *feed);

/* Transaction callback: after an abort, keep the repeated events from being counted as out of order */
extern void ra_disorder_xact(XactEvent event);

#endif							/* RA_DISORDER_H */
