/*
 * query.h
 *	  Reads a referenced table with SQL.
 *
 * The caller of these functions has become the reference's owner.
 */
#ifndef RA_REFERENCE_QUERY_H
#define RA_REFERENCE_QUERY_H

#include "postgres.h"

#include "features/reference/reference.h"

/* Return the row for the event in fs->row, or NULL.  It is valid until the next call. */
extern const RaReferenceRow *ra_reference_query_row(RaFeatureSet *fs, RaReference *reference);

/* Activate the snapshot for a lookup; the caller pops it */
extern void ra_reference_push_snapshot(const RaReference *reference);

/* How lookups find their row */
typedef enum RaIndexing
{
	RA_INDEXED,					/* no index is missing, or planning has failed */
	RA_LACKS_INDEX_SMALL,		/* the table lacks an index, but is small so far */
	RA_LACKS_INDEX,
	RA_INDEX_FAILED				/* the in-memory index (row_index.c) cannot be built */
} RaIndexing;

/*
 * Return whether a reference's lookups lack an index.  With "build", also request the index in
 * memory if one is needed.  Unlike the other functions, this one becomes the owner itself.
 */
extern RaIndexing ra_reference_indexing(RaFeatureSet *fs, RaReference *reference, bool build);

/*
 * Announce a backtest, which lasts until the current memory context is deleted.  Unlike a payment,
 * it may read whole tables.  ra_replay_context is that context, or NULL outside of a backtest.
 */
extern void ra_references_begin_replay(void);
extern MemoryContext ra_replay_context;

/* Receives a row of a scan in a short-lived memory context; false ends the scan */
typedef bool (*RaReferenceReceiver) (TupleTableSlot *slot, void *arg);

/*
 * Pass all rows that match the event to a function, in the reference's order.  Each row ends with the
 * expressions in "more", which must be the same in all calls.
 */
extern void ra_reference_query_all(RaFeatureSet *fs, RaReference *reference, const char *more,
								   RaReferenceReceiver receive, void *arg);

/* Run "SELECT columns FROM table tail", in which the table has the reference's name */
extern void ra_reference_select(const RaReference *reference, const char *columns, const char *tail,
								RaReferenceReceiver receive, void *arg);

/*
 * Read all rows in the order of RaReference.rank_sql, which must not depend on the event.  Returns
 * the snapshot that was used, which the caller must unregister.
 */
extern Snapshot ra_reference_scan(RaReference *reference, RaReferenceReceiver receive, void *arg);

/*
 * Return an array of the keys (RaShape.key_attno) of the rows in which each expression has one of
 * the values of its array.  The table is read as the reference's owner.
 */
extern Datum ra_reference_keys(const RaReference *reference, List *exprs, const Datum *arrays,
							   Snapshot snapshot);

/*
 * Follow a chain of references that are matched by keys, such as company, account and event, to the
 * one that is matched by a column of the event.  Returns NULL if a link is not such a key.
 */
extern const RaReference *ra_reference_first(const RaFeatureSet *fs, const RaReference *reference);

/* Translate an array of a reference's keys to those of ra_reference_first(), which must exist */
extern Datum ra_reference_first_keys(const RaFeatureSet *fs, const RaReference *reference,
									 Datum keys, Snapshot snapshot);

/* Drop the prepared query, because the reference's columns have changed */
extern void ra_reference_query_forget(RaReference *reference);

#endif							/* RA_REFERENCE_QUERY_H */
