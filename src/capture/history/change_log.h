/*
 * change_log.h
 *	  Records that stored rows were updated, deleted or moved, for backtests.
 */
#ifndef RA_CHANGE_LOG_H
#define RA_CHANGE_LOG_H

#include "postgres.h"

#include "access/xact.h"
#include "commands/trigger.h"
#include "utils/date.h"

/* Kinds of changes, as in column row_change.kind */
#define RA_CHANGE_UPDATE	'U'
#define RA_CHANGE_DELETE	'D'
#define RA_CHANGE_PARTITION 'P' /* a partition was dropped, detached or truncated */
#define RA_CHANGE_CONVERT	'C'		/* ALTER TABLE converted a column of all rows */

/* A change of some rows whose event times are in a range of days (UTC) */
typedef struct RaRowChange
{
	DateADT		first_day;
	DateADT		last_day;		/* inclusive */
	char		kind;
	AttrNumber	attnum;			/* the updated column of the root table, or 0 for none */
} RaRowChange;

/* Return the day of an event time, given as in RaRow */
static inline DateADT
ra_day_of(int64 time)
{
	return (DateADT) (time / USECS_PER_DAY - (time % USECS_PER_DAY < 0));
}

/* Note an inserted, updated or deleted row; called by the capture trigger */
extern void ra_change_log_row(int32 stream_id, bool screened, const TriggerData *call);

/*
 * Record that the current transaction writes rows that have arrived earlier, as a move does, and
 * that it converts the columns with these names
 */
extern void ra_change_log_rewritten(int32 stream_id, const List *converted);

/* Return the stream's RaRowChanges, including those of the current transaction */
extern List *ra_change_log_changes(int32 stream_id);

/* Return the (sub)transactions from "since" on that have rewritten the stream's table, as OIDs */
extern List *ra_change_log_rewrites(int32 stream_id, uint64 since);

/* Return the sorted IDs of the (sub)transactions that have moved rows of the stream */
extern uint64 *ra_change_log_moves(int32 stream_id, Size *n);
extern int	ra_compare_xids(const void *a, const void *b);

/* Note that a partition is about to be truncated, dropped or detached.  The extension must be installed. */
extern void ra_change_log_partition(Oid partition, Oid parent);

/* Write the transaction's records before it commits or is prepared */
extern void ra_change_log_xact(XactEvent event);

#endif							/* RA_CHANGE_LOG_H */
