/*
 * arrival.h
 *	  Determines the order in which stored rows arrived.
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
	/* The row was never captured here, and its arrival has no number */
	RA_ARRIVAL_HISTORY,			/* stored before the table was watched */
	RA_ARRIVAL_ATTACHED,		/* stored before its partition was attached */

	/* The number is that of the arrival */
	RA_ARRIVAL_ORDERED,
	RA_ARRIVAL_TIMED,			/* like RA_ARRIVAL_ORDERED, and ra_arrival_time() knows the time */

	/* The number is that of a later write, so the row arrived no later */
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

/* What orders the rows that one command has inserted with one event time; see insert_order.c */
typedef enum RaTieOrder
{
	RA_TIES_BY_KEY,
	RA_TIES_BY_PLACE,			/* the keys did not grow, so TIDs decide; they are certain within a page */
	RA_TIES_BY_MOVED_PLACE		/* like RA_TIES_BY_PLACE, but TIDs are uncertain even within a page */
} RaTieOrder;

/* More about the transaction of a row whose arrival is certain.  It is all zero for other rows. */
typedef struct RaInserter
{
	uint64		id;				/* position of the transaction's commit; see capture/history/commit_order.c */
	uint64		opened;			/* with a screen, position of the row's xmin; else 0 */
	uint64		step;			/* the row's order within the transaction, by xmin; 0 if unknown */

	/* among its rows with this step and event time, after ra_order_inserts() */
	CommandId	command;		/* the inserting command; the same for all rows if unknown */
	RaTieOrder	ties;

	/* unless 0, it is not known how it relates to transactions with positions in this range */
	uint64		unsure_from;
	uint64		unsure_until;
	bool		prepared;

	/* unless 0, the range of arrival numbers in which the rules were evaluated */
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
	uint64		repacked;		/* like "clustered", for VACUUM FULL, which joins rows of different pages */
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

	/* the first record of table commit_order from transaction record_from on */
	uint64		record_from;
	RaCommitRecord record;
	uint64		pruned_until;	/* last transaction whose record in commit_order has been pruned */
	bool		pruned;			/* true if a row was inserted by a transaction whose record is pruned */

	/* the last lookup of a transaction in a table */
	Oid			relid;
	TransactionId xmin;
	RaArrival	latest;
	RaArrivalKind kind;
	RaInserter	inserter;
	RaPageOrigins page;

	/* the last replicated transaction that was numbered */
	uint64		replicated;
	uint64		replicated_number;
} RaArrivals;

/*
 * Create the lookup state.  It also makes later allocations in the current memory context.
 * "watched" is the transaction that created the stream on this server, or PG_UINT64_MAX.
 */
extern RaArrivals *ra_arrivals(int32 stream_id, Oid root, uint64 watched);

/* Find the arrival of the row version at "place", all but its event time */
extern RaArrivalKind ra_arrival_of(RaArrivals *arrivals, Oid relid, ItemPointer place,
								   TransactionId xmin, RaArrival *arrival, RaInserter *inserter);

/* Return the number of a row's arrival in refused_event, or 0 if it is not known */
extern uint64 ra_arrival_of_refusal(RaArrivals *arrivals, ItemPointer place, TransactionId xmin);

/* Return the arrival number of a committed transaction, or of the current one */
extern uint64 ra_arrival_number(RaArrivals *arrivals, uint64 xid);

/* Return the position of a transaction's commit, even if the server has its timestamp */
extern uint64 ra_arrival_position(RaArrivals *arrivals, uint64 xid);

/* Like ra_arrival_number(), but without commit timestamps it places the transaction's start */
extern uint64 ra_arrival_number_of_start(RaArrivals *arrivals, uint64 xid);

/*
 * Return those of the root table's columns that the given transaction may have converted.
 * "uncaptured" has the columns that no rule or feature uses.
 */
extern Bitmapset *ra_arrival_altered_columns(RaArrivals *arrivals, uint64 number,
											 const Bitmapset *columns, const Bitmapset *uncaptured);

/* Return the functions that were altered after that arrival, and after the rules last changed */
extern List *ra_arrival_altered_functions(RaArrivals *arrivals, uint64 number);

/*
 * Did one transaction insert both rows with the same event time, and a before b?  TIDs follow the
 * insertion order only within a page, so return false for rows on different pages.  CLUSTER
 * destroys that order; if "clustered" is set, the TIDs are ignored.
 */
extern bool ra_arrival_inserted_before(const RaArrival *a, const RaArrival *b, bool clustered);

/* Is a on an earlier page than b, with the same transaction and event time?  It is only a hint. */
extern bool ra_arrival_on_earlier_page(const RaArrival *a, const RaArrival *b);

/* For rows of one command that are not ordered by key: is it certain that a came before b? */
extern bool ra_place_confirms(const RaArrival *a, const RaArrival *b, RaTieOrder ties);

/* Is the column filled from a sequence?  That shows insertion order more reliably than TIDs. */
extern bool ra_column_has_sequence(Oid relid, AttrNumber attno);

/* Is it known from its commit timestamp that the arrival with this number was not after "time"? */
extern bool ra_arrived_by(uint64 number, TimestampTz time);

/* Return the time of an arrival of kind RA_ARRIVAL_TIMED */
extern TimestampTz ra_arrival_time(const RaArrival *arrival);

/*
 * Does the order of arrival count?  It does not if it is switched off, or rows are on several
 * nodes.
 */
struct RaFeatureSet;
extern bool ra_uses_arrivals(const struct RaFeatureSet *fs);

#endif							/* RA_ARRIVAL_H */
