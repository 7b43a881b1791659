/*
 * missed.h
 *	  Detects rows that a transaction has written to a watched table without the capture trigger.
 */
#ifndef RA_MISSED_H
#define RA_MISSED_H

#include "postgres.h"

#include "access/xact.h"
#include "commands/trigger.h"

/* Count a row for which the capture trigger has fired */
extern void ra_missed_count(int32 stream_id, TriggerEvent event);

/* Note that the transaction runs an INSERT with ON CONFLICT */
extern void ra_missed_expect_conflicts(void);

/* The data of an RA_OP_FORGET event about missed rows */
typedef struct RaMissed
{
	TimestampTz began;			/* start of the transaction */
	int64		rows;			/* lower bound for the number of missed rows */
} RaMissed;

/* Report that rows have entered a watched table unseen, by queueing such an event */
extern void ra_missed_report(Oid root, int64 rows);

/* Compare the counts before the transaction commits, and follow its subtransactions */
extern void ra_missed_xact(XactEvent event);
extern void ra_missed_subxact(SubXactEvent event);

#endif							/* RA_MISSED_H */
