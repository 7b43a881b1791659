/*
 * transaction.h
 *	  Begins the worker's transactions, and tracks whether they have left anything unwritten.
 */
#ifndef RA_WORKER_TRANSACTION_H
#define RA_WORKER_TRANSACTION_H

#include "postgres.h"

#include "datatype/timestamp.h"
#include "utils/snapshot.h"

/* The state by which batch.c decides when to write the queue position and the statistics */
typedef struct RaProgress
{
	bool		dirty;			/* true if there is something to write */
	TimestampTz dirty_since;	/* when "dirty" was set */
	TimestampTz last_flush;		/* when the position and the streams' counters were written */
	TimestampTz last_rule_flush;	/* when the rules' counters were written */
} RaProgress;

extern RaProgress ra_progress;

/* True once ra_batch_init() has set up this process */
extern bool ra_batch_ready;

/* Memory that lasts until the next call of ra_batch_begin() */
extern MemoryContext ra_batch_cxt;

/* The number of transactions that ra_batch_begin() has started; it identifies the current one */
extern uint64 ra_batch_number;

/* The stream whose events are being processed, or 0.  An error is attributed to this stream. */
extern int32 ra_at_stream;

/*
 * Start a transaction, lock the extension, switch to ra_batch_cxt, and return the transaction's
 * active snapshot.  Returns NULL, and leaves no transaction open, if the worker is not set up yet
 * or the extension is gone.
 */
extern Snapshot ra_batch_begin(void);

/* Note that the queue position or the statistics have changed, and must be written soon */
extern void ra_note_progress(void);

/* Have the rules' counters written without the usual delay, as when they change outside a batch */
extern void ra_batch_rules_counted(void);

#endif							/* RA_WORKER_TRANSACTION_H */
