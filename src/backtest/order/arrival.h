/*
 * arrival.h
 *	  Determines the order in which stored rows arrived.
 *
 * A row's arrival number is a value that grows with the order of arrival.  It is derived from the
 * commit timestamp of the row's transaction if the server has one, and otherwise from the
 * transaction's position in the order of commits (see capture/history/commit_order.c).
 */
#ifndef RA_ARRIVAL_H
#define RA_ARRIVAL_H

#include "postgres.h"

#include "access/attnum.h"
#include "datatype/timestamp.h"
#include "nodes/bitmapset.h"
#include "nodes/pg_list.h"
#include "storage/itemptr.h"
#include "utils/hsearch.h"

#include "capture/history/commit_order.h"
#include "capture/history/row_origin.h"

/* What a row's transaction tells about the row's arrival */
typedef enum RaArrivalKind
{
	/* For these kinds, the row was never captured on this server, and has no arrival number */
	RA_ARRIVAL_HISTORY,			/* stored before the table was watched */
	RA_ARRIVAL_ATTACHED,		/* stored before its partition was attached */

	/* For these kinds, the arrival number is that of the row's insertion */
	RA_ARRIVAL_ORDERED,
	RA_ARRIVAL_TIMED,			/* like RA_ARRIVAL_ORDERED, and ra_arrival_time() knows the time */

	/* For these kinds, the number is that of a later write, and so is only an upper bound */
	RA_ARRIVAL_UPDATED,
	RA_ARRIVAL_MOVED,
	RA_ARRIVAL_REWRITTEN,
	RA_ARRIVAL_FROZEN
} RaArrivalKind;

#define RA_ARRIVAL_KINDS (RA_ARRIVAL_FROZEN + 1)

static inline bool
ra_arrival_is_certain(RaArrivalKind kind)
{
	return kind == RA_ARRIVAL_ORDERED || kind == RA_ARRIVAL_TIMED;
}

typedef struct RaArrival
{
	uint64		number;			/* arrival number, which is larger for later arrivals; 0 if unknown */
	int64		time;			/* event time */
	uint16		table;			/* index into RaArrivals.tables */
	ItemPointerData place;		/* the row's TID in that table */
} RaArrival;

/* How a stream's rows are scored; this determines which concurrent transactions a row saw */
typedef enum RaScorer
{
	RA_SCORER_WORKER,			/* the worker scores a row after its commit */
	RA_SCORER_SCREEN,			/* a screen scores a row at its insert */
	RA_SCORER_SERIAL_SCREEN		/* like RA_SCORER_SCREEN, while other inserts for the row's entities wait */
} RaScorer;

/* How the rows that one command inserted with equal event times are ordered; see insert_order.c */
typedef enum RaTieOrder
{
	RA_TIES_BY_KEY,
	RA_TIES_BY_PLACE,			/* the keys did not grow, so TIDs decide; they are certain within a page */
	RA_TIES_BY_MOVED_PLACE		/* like RA_TIES_BY_PLACE, but TIDs are uncertain even within a page */
} RaTieOrder;

/*
 * Details of the transaction that inserted a row.  All fields are zero unless the row's arrival is
 * certain.
 */
typedef struct RaInserter
{
	uint64		id;				/* position of the transaction's commit; see capture/history/commit_order.c */
	uint64		opened;			/* if the stream has a screen, the position derived from the row's
								 * xmin, which approximates when the transaction began; else 0 */
	uint64		step;			/* the row's order within the transaction, by xmin; 0 if unknown */

	/* order among the transaction's rows of equal step and event time; see ra_order_inserts() */
	CommandId	command;		/* the inserting command; the same for all rows if unknown */
	RaTieOrder	ties;

	/*
	 * The "unsure range": it is unknown whether the row saw the transactions whose commit positions
	 * lie in this range.  Both fields are 0 if there is no such range.
	 */
	uint64		unsure_from;
	uint64		unsure_until;
	bool		prepared;

	/* range of arrival numbers within which the row was scored live; 0 if not known */
	uint64		scored_from;
	uint64		scored_until;
} RaInserter;

/* A table that holds rows of the stream: the watched table or one of its partitions */
typedef struct RaArrivalTable
{
	Oid			relid;
	uint64		watched;		/* transaction that began capturing its rows */
	List	   *rewrites;		/* later transactions that altered its columns, as OIDs */
	uint64		clustered;		/* arrival number below which CLUSTER may have reordered the rows */
	uint64		repacked;		/* like "clustered", for VACUUM FULL, which can move rows of
								 * different pages onto one page */
	bool		uncaptured;		/* true if a subscription writes rows that are not captured */
} RaArrivalTable;

typedef struct RaArrivals
{
	MemoryContext cxt;
	Oid			capture;		/* the trigger function */
	Oid			trigger;		/* the root table's capture trigger */
	RaArrivalTable *tables;		/* the tables that hold the stream's rows, the root table first */
	int			ntables;
	HTAB	   *numbers;		/* maps table OIDs to indexes into "tables" */
	uint64		next;			/* next transaction ID; all visible ones are older */
	uint64		watched;		/* transaction that created the stream */
	uint64		triggered;		/* transaction that created the root table's present trigger */
	uint64		ready;			/* after a restore, transaction until which the dump's rows may have been loaded */
	uint64	   *moves;			/* sorted IDs of transactions that have moved rows */
	Size		nmoves;
	RaScorer	scorer;

	/* cache: the first record in table commit_order for transaction record_from or a later one */
	uint64		record_from;
	RaCommitRecord record;
	uint64		pruned_until;	/* last transaction whose record in commit_order has been pruned */
	bool		pruned;			/* true if a row was inserted by a transaction whose record is pruned */

	/* cache: the arguments and results of the last call of ra_arrival_of() */
	Oid			relid;
	TransactionId xmin;
	RaArrival	latest;
	RaArrivalKind kind;
	RaInserter	inserter;
	RaPageOrigins page;

	/* cache: the last replicated transaction that was looked up, and its arrival number */
	uint64		replicated;
	uint64		replicated_number;
} RaArrivals;

/*
 * Create the state for looking up the arrivals of a stream's rows.  Later lookups also allocate in
 * the memory context that is current now.  "watched" is the transaction that created the stream on
 * this server, or PG_UINT64_MAX if the stream was restored from a dump.
 */
extern RaArrivals *ra_arrivals(int32 stream_id, Oid root, uint64 watched);

/*
 * Find out how the row version with TID "place" arrived.  Fills in *inserter and *arrival, except
 * for the event time, which the caller must set.
 */
extern RaArrivalKind ra_arrival_of(RaArrivals *arrivals, Oid relid, ItemPointer place,
								   TransactionId xmin, RaArrival *arrival, RaInserter *inserter);

/* Return the arrival number of a row in table refused_event, or 0 if it is not known */
extern uint64 ra_arrival_of_refusal(RaArrivals *arrivals, ItemPointer place, TransactionId xmin);

/* Return the arrival number of a committed transaction, or of the current one */
extern uint64 ra_arrival_number(RaArrivals *arrivals, uint64 xid);

/* Return a transaction's position in the order of commits, ignoring any commit timestamp */
extern uint64 ra_arrival_position(RaArrivals *arrivals, uint64 xid);

/*
 * Like ra_arrival_number(), but without a commit timestamp, return the number of the transaction's
 * start instead of its commit.
 */
extern uint64 ra_arrival_number_of_start(RaArrivals *arrivals, uint64 xid);

/*
 * Return those of the root table's "columns" whose values ALTER TABLE may have converted in the
 * transaction with this arrival number.  "uncaptured" has the columns that no rule or feature uses.
 */
extern Bitmapset *ra_arrival_altered_columns(RaArrivals *arrivals, uint64 number,
											 const Bitmapset *columns, const Bitmapset *uncaptured);

/*
 * Return the OIDs of the functions that the rules use and that were altered both after this arrival
 * number and after the rules last changed.
 */
extern List *ra_arrival_altered_functions(RaArrivals *arrivals, uint64 number);

/*
 * Do the TIDs show that row a was inserted before row b, by the same transaction and with the same
 * event time?  TIDs follow the insertion order only within a page, so this returns false for rows
 * on different pages.  CLUSTER destroys that order, so if "clustered" is set, this returns true for
 * any TIDs.
 */
extern bool ra_arrival_inserted_before(const RaArrival *a, const RaArrival *b, bool clustered);

/*
 * Is row a on an earlier page than row b, with the same transaction and event time?  That suggests,
 * but does not prove, that a was inserted first.
 */
extern bool ra_arrival_on_earlier_page(const RaArrival *a, const RaArrival *b);

/*
 * Do the TIDs prove that row a was inserted before row b?  This is for rows of one command that
 * were ordered by TID instead of by key.
 */
extern bool ra_place_confirms(const RaArrival *a, const RaArrival *b, RaTieOrder ties);

/* Is the column filled from a sequence?  That shows insertion order more reliably than TIDs. */
extern bool ra_column_has_sequence(Oid relid, AttrNumber attno);

/* Does a commit timestamp show that the arrival with this number happened at or before "time"? */
extern bool ra_arrived_by(uint64 number, TimestampTz time);

/* Return the time of an arrival of kind RA_ARRIVAL_TIMED */
extern TimestampTz ra_arrival_time(const RaArrival *arrival);

/*
 * Should a backtest of this stream use the order of arrival?  It does not if
 * risk_alert.backtest_by_time is on, or if the stream or one of its sources has rows on several
 * nodes.
 */
struct RaFeatureSet;
extern bool ra_uses_arrivals(const struct RaFeatureSet *fs);

#endif							/* RA_ARRIVAL_H */
