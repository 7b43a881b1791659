/*
 * unapplied.h
 *	  Changes that the worker has not applied to the cached windows yet.
 *
 * Identifiers call these changes "recent".  To "note" a change is to record it here; a change that
 * is neither recorded nor covered by an outdated range (outdated.h) is "lost".
 */
#ifndef RA_UNAPPLIED_H
#define RA_UNAPPLIED_H

#include "postgres.h"

#include "base/shmem_area.h"
#include "capture/xidset.h"
#include "features/define/feature.h"
#include "features/overlay/running.h"

extern const RaShmemArea ra_recent_shmem;

/*
 * How uncommitted rows of other transactions count, as two sets of measures (open_rows.c).  For a
 * measure in neither set, a row counts as far as it raises the sum or count.
 */
typedef struct RaOpenPolicy
{
	uint64		lowering;		/* measures for which a row counts only as far as it lowers the sum */
	uint64		omitted;		/* measures whose count an uncommitted row does not raise */
	bool		as_committed;	/* true to ignore both sets, and count each row as if it were committed */
	uint64		rolled_back;	/* with as_committed, a hash of the transactions assumed to roll back */
} RaOpenPolicy;

/*
 * What has become of the row with one time and key.  In "change", xid is 0 unless that is the row's
 * only change and "before" can be relied on.
 */
typedef struct RaUnappliedRow
{
	RaPastChange change;
	bool		inserted;		/* true if the row was only inserted, so a window that has it is up to date */
} RaUnappliedRow;

/* The changes that a cached window may lack */
typedef struct RaRecent
{
	bool		unknown;		/* true if the changes cannot be replayed, so the table must be read */
	bool		partly_valid;	/* true if the table is needed only for the events from outdated_from on */
	int64		outdated_from;	/* event time from which the cached window is outdated, or PG_INT64_MAX */
	bool		others_outdate; /* true if another transaction that may be open has an outdated range */
	int			own;			/* number of changes by our own transaction */
	uint64		others;			/* value of ra_recent_others() before the changes were collected */
	int			nrows;
	RaUnappliedRow *rows;			/* committed and own changes, sorted by time */
	bool		open_too;		/* true if the changes of other open transactions were collected too */
	int			nopen;
	RaEvent    *open;			/* the rows of other open transactions, sorted by time */
	int			nupdated;
	RaUnappliedRow *updated;	/* if open_stored, the open transactions' changes in the form of "rows" */
	bool		open_updates;	/* true if an UPDATE has written some of the open rows */
	bool		open_stored;	/* true if a window may hold an earlier version of an open row */
	TransactionId uncounted;	/* an open transaction whose row is left out, if any: its values
								 * are not recorded, incomplete, or for other features */
	int			nwriters;
	TransactionId *writers;		/* other open (sub)transactions that have changes */
	List	   *statements;		/* running statements whose reservations are among the events */

	/* filled in by open_rows.c, if there are open events */
	bool		has_open;
	RaOpenPolicy applicable;	/* the measures for which a policy makes a difference */
	RaOpenPolicy policy;		/* the policy in force, restricted to the applicable measures */
	uint64		since;			/* bitmap of the measures that are "since" conditions */
	uint64		restarting;		/* bitmap of the "since" measures that no feature aggregates */
	bool		may_restart;	/* true if an open row may add or remove a restart of the window */
	uint64		compared;		/* bitmap of the measures of count(DISTINCT), count_same and is_new */
	List	   *versions;		/* RaEvents: earlier versions of open rows that differ in a "compared" measure */
} RaRecent;

/*
 * Collect the entity's changes that are committed or were made by our own transaction and, if
 * open_too, those of other open transactions that are not in the OID list "rolled_back".  The
 * result is allocated in the current context.
 */
extern void ra_recent_collect(const RaEntity *entity, RaEntityHash hash, bool open_too,
							  const List *rolled_back, RaRecent *recent);

/* Add the removal of a row to the collected changes */
extern void ra_recent_remove(RaRecent *recent, const RaRow *row);

/*
 * Have other sessions left the entity alone during our latest rows?  If not, a window that our
 * transaction kept would soon be outdated.  Call once per row.
 */
extern bool ra_recent_stays_quiet(const RaEntity *entity, RaEntityHash hash, uint64 others);

/* Prefetch the memory that collecting and adding changes of the entity will touch */
extern void ra_recent_prefetch(const RaEntity *entity, RaEntityHash hash);

/*
 * ra_recent_watch() notes that a screen of our transaction has decided with these changes of an
 * entity.  Once the transaction has ended, ra_recent_overlapped() forgets them, and returns whether
 * another transaction may have changed one of the entities meanwhile, or many changes are waiting.
 */
extern void ra_recent_watch(const RaEntity *entity, RaEntityHash hash, const RaRecent *recent);
extern bool ra_recent_overlapped(void);

/* Have all transactions with lost changes ended? */
extern bool ra_recent_all_noted(void);

/* Return a value that changes whenever another session may have changed the entity's rows */
extern uint64 ra_recent_others(const RaEntity *entity, RaEntityHash hash);

/*
 * Do the instance's windows plus the recorded changes cover everything that is committed?  They do
 * not until the worker has applied the changes that were lost or made before recording began.  This
 * function asks the worker to report when it has.  "version" is that of the caller's rule set.
 */
extern bool ra_recent_suffices(RaInstance instance, int64 version);

/* The transaction that has written a row */
typedef struct RaWriter
{
	TransactionId xid;			/* the writing transaction or subtransaction */
	uint64		top;			/* the top-level transaction */
	int			level;			/* nesting level; 0 if written by another process */
} RaWriter;

/* Return the current (sub)transaction as a writer; assigns an xid if it has none */
extern RaWriter ra_writer_self(void);

/* A version of a row; ids and measures come from ra_measure_entities_wide() */
typedef struct RaMeasured
{
	const RaRow *row;
	const RaEntityId *ids;
	RaValue    *const *measures;
	uint32		stamp;			/* value of ra_outdated_stamp() before ids and measures were computed */

	/*
	 * True if this must be the transaction's first recorded change of the row; if it is not, AFTER triggers have
	 * reported the changes out of order, and they cannot be replayed.  Set for a new version that has been replaced
	 * or deleted since, and for an old version that another transaction wrote or whose removal is reported after a
	 * later command's rows.
	 */
	bool		first;
} RaMeasured;

/*
 * Record a change for the windows that it affects.  "old" is NULL for an INSERT, and "new" for a
 * DELETE.  "update" says that an UPDATE has written the new version.
 */
extern void ra_recent_note(const RaFeatureSet *fs, const RaMeasured *old, const RaMeasured *new,
						   bool update, const RaWriter *writer);

/*
 * Record that the current transaction has changed a row of a source at this time, for the windows
 * of an instance (source_changes.h).  Returns false if there is no room.
 */
extern bool ra_recent_touch(int32 stream_id, RaInstance instance, uint64 identity, uint64 layout,
							RaEntityHash hash, int64 time);

/*
 * Reserve room for a row that the current transaction is about to store, in one of its entities.
 * Other transactions that count uncommitted rows then count this one, until "statement" ends or, if
 * that is 0, until the transaction ends.
 */
extern void ra_recent_reserve(const RaFeatureSet *fs, const RaEntity *entity, RaEntityHash hash,
							  const RaRow *row, const RaValue *values, bool replaces,
							  RaStatementId statement);

/* Report that a transaction has unrecorded changes, of which not even the range is known */
extern void ra_recent_lose(uint64 xid);

/* Let the running statement's reservations last until the transaction ends */
extern void ra_recent_keep_reservations(void);

/*
 * Raise an error unless the stream's rows of prepared transactions have been recorded since the
 * restart.  With "wait", wait for those that the worker cannot read yet.
 */
extern void ra_recent_require_prepared(int32 stream_id, bool wait);

/*
 * In the worker: remove the changes of the processed transactions, which are now in the windows,
 * except for streams for which waits() is true.  "ended" has the transactions that had ended before
 * any of the processed ones did.
 */
extern void ra_recent_forget(const RaXidSet *processed, const RaXidSet *ended,
							 bool (*waits) (int32 stream_id));

/*
 * In a worker that no longer maintains any windows: remove its streams' changes of ended
 * transactions
 */
extern void ra_recent_forget_ended(void);

#ifdef USE_ASSERT_CHECKING
/* Does this process hold the lock of a partition of changes? */
extern bool ra_recent_holds_lock(void);

/* Are the rows and the open events sorted by time, and has ra_open_rows_prepare() processed the open events? */
extern bool ra_recent_is_ready(const RaRecent *recent);
#endif

#endif							/* RA_UNAPPLIED_H */
