/*
 * unapplied.h
 *	  Changes that the worker has not applied to the cached windows yet.
 *
 * Identifiers call these changes "recent".  To "note" a change is to record it here; a change that
 * could not be recorded is "lost".
 */
#ifndef RA_UNAPPLIED_H
#define RA_UNAPPLIED_H

#include "postgres.h"

#include "capture/xidset.h"
#include "features/feature.h"
#include "features/overlay/running.h"

/* Set up shared memory */
extern Size ra_recent_shmem_size(void);
extern void ra_recent_shmem_startup(void);

/*
 * How uncommitted rows of other transactions count, as two sets of measures (open_rows.c).  For a
 * measure in neither set, a row counts as far as it raises the sum or count.
 */
typedef struct RaOpenPolicy
{
	uint64		lowering;		/* a row counts only as far as it lowers the sum */
	uint64		omitted;		/* a row that is not committed yet does not raise the count */
	bool		as_committed;	/* instead, each row counts as if its transaction had committed ... */
	uint64		rolled_back;	/* ... except for the transactions that have this hash */
} RaOpenPolicy;

/* The changes that a cached window lacks */
typedef struct RaRecent
{
	bool		unknown;		/* read the table instead: a change cannot be replayed, or
								 * this transaction has made enough changes to keep its own
								 * copy of the window */
	int			own;			/* number of changes by our own transaction */
	uint64		others;			/* ra_recent_others() before collecting, if we have an xid */
	int			n;
	RaEvent    *events;			/* committed and own ones, the latest first; then open ones */
	bool		open_too;		/* as passed to ra_recent_collect() */
	int			nopen;			/* how many are those of other open transactions */
	bool		open_updates;	/* some of these replace a stored row */
	bool		unreadable;		/* an open row is left out: it was recorded for other features */
	int			nwriters;
	TransactionId *writers;		/* other open (sub)transactions that have changes */
	List	   *statements;		/* running statements whose reservations are among the events */

	/* filled in by open_rows.c, if there are open events */
	bool		has_open;
	RaOpenPolicy applicable;	/* the measures for which a policy makes a difference */
	RaOpenPolicy policy;		/* among these, the one in force */
	uint64		since;			/* the measures that are "since" conditions */
	uint64		restarting;		/* those that are nothing else */
	bool		may_restart;	/* an open row may add or remove a restart of the window */
	uint64		compared;		/* those of count(DISTINCT), count_same and is_new */
	List	   *versions;		/* RaEvents: earlier versions of open rows that differ in these */
} RaRecent;

static inline RaEvent *
ra_recent_open(const RaRecent *recent)
{
	return recent->events + (recent->n - recent->nopen);
}

/*
 * Collect the entity's changes that are committed or were made by our own transaction and, if
 * open_too, those of other open transactions that are not in the OID list "rolled_back".  The
 * result is allocated in the current context.
 */
extern void ra_recent_collect(const RaEntity *entity, RaEntityHash hash, bool open_too,
							  const List *rolled_back, RaRecent *recent);

/* Prefetch the memory that collecting and adding changes of the entity will touch */
extern void ra_recent_prefetch(const RaEntity *entity, RaEntityHash hash);

/* Are all changes of open transactions recorded? */
extern bool ra_recent_all_noted(void);

/* A value that changes whenever another session may have changed the entity's rows */
extern uint64 ra_recent_others(const RaEntity *entity, RaEntityHash hash);

/*
 * Do the instance's windows plus the recorded changes cover everything that is committed?  They do
 * not until the worker has applied the changes that were lost or made before recording began.  This
 * function asks the worker to report when it has.
 */
extern bool ra_recent_suffices(RaInstance instance);

/* The transaction that has written a row */
typedef struct RaWriter
{
	TransactionId xid;			/* may be that of a subtransaction */
	uint64		top;			/* the top-level transaction */
	int			level;			/* nesting level; 0 if written by another process */
} RaWriter;

/* The current (sub)transaction; assigns an xid if it has none */
extern RaWriter ra_writer_self(void);

/*
 * Record an inserted row or, if "replaces", the new version of an updated one.  ids and measures
 * come from ra_measure_entities_wide().
 */
extern void ra_recent_written(const RaFeatureSet *fs, const RaRow *row, const RaEntityId *ids,
							  RaValue *const *measures, bool replaces,
							  const RaWriter *writer);

/*
 * Reserve room for a row that the current transaction is about to store, in one of its entities.
 * Other transactions that count uncommitted rows then count this one, until "statement" ends or, if
 * that is 0, until the transaction ends.
 */
extern void ra_recent_reserve(const RaFeatureSet *fs, const RaEntity *entity, RaEntityHash hash,
							  const RaRow *row, const RaValue *values, bool replaces,
							  RaStatementId statement);

/* Record that the current transaction has deleted or updated a row of these entities */
extern void ra_recent_removed(const RaFeatureSet *fs, const RaEntityId *ids);

/*
 * Report that a transaction has made changes that are not recorded.  "inserted" says that they
 * include new rows, which other sessions may have to count.
 */
extern void ra_recent_lose(uint64 xid, bool inserted);

/* Raise an error unless the rows of prepared transactions have been recorded since the restart */
extern void ra_recent_require_prepared(void);

/* Are all rows that other open transactions have inserted or reserved recorded? */
extern bool ra_recent_has_open(void);

/*
 * In the worker: remove the changes of these transactions, which are now in the windows, except for
 * streams for which waits() is true
 */
extern void ra_recent_forget(const RaXidSet *processed, bool (*waits) (int32 stream_id));

/*
 * In a worker that no longer maintains any windows: remove its streams' changes of ended
 * transactions
 */
extern void ra_recent_forget_ended(void);

#endif							/* RA_UNAPPLIED_H */
