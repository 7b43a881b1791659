/*
 * table_rows.h
 *	  Reads the rows of entities from the watched table.
 */
#ifndef RA_TABLE_ROWS_H
#define RA_TABLE_ROWS_H

#include "postgres.h"

#include "lib/stringinfo.h"

#include "features/load/rebuild.h"
#include "features/table/index_scan.h"

/*
 * Begin reading the rows that count for n entities, from the smallest of their lower bounds up to
 * "upper".  Until ra_table_rows_close(), the caller is in a trial (trial.h), and runs in a memory
 * context that ends with the reader.
 *
 * For an entity with "hops", only the rows within each RaRebuild's own bounds are read, and those
 * of equal time come in no particular order.
 */
typedef struct RaTableRows RaTableRows;
extern RaTableRows *ra_table_rows_open(RaFeatureSet *fs, int entity, int n,
									   const RaRebuild *rebuilds, int64 upper, Snapshot snapshot);
extern void ra_table_rows_close(RaTableRows *rows);

/*
 * Like ra_table_rows_open(), but for building windows, which an index-only scan can serve.  Columns that are not
 * among ra_window_columns() may be NULL, and ra_table_rows_version() must not be called.  Nor must
 * ra_table_rows_skipped() be given a callback, unless "skips" is true.
 */
extern RaTableRows *ra_table_rows_open_narrow(RaFeatureSet *fs, int entity, int n,
											  const RaRebuild *rebuilds, int64 upper,
											  Snapshot snapshot, bool skips);

/*
 * Return the next row in order of entity and time, or NULL at the end.  *entity is set to the index
 * of its entity.  The row is valid until the next call.
 */
extern const RaRow *ra_table_rows_next(RaTableRows *rows, int *entity);

/* Where the current row is stored, and who has written it */
extern RaRowVersion ra_table_rows_version(const RaTableRows *rows);

/* Were the rows of one of the entities left out because of RaPlacement.only_small? */
extern bool ra_table_rows_unread(const RaTableRows *rows, int entity);

/* Should the current row be left out according to "skip", which may be NULL? */
extern bool ra_table_rows_skipped(const RaTableRows *rows, RaSkipEvent skip);

/*
 * Append parts of a query: ", t.column" for each captured column, or this node's rows AS t
 */
extern void ra_append_columns(StringInfo sql, RaFeatureSet *fs);
extern void ra_append_table(StringInfo sql, RaFeatureSet *fs);

/*
 * Have the planner use an index scan per entity or, without an index, a join by hashing.  Returns
 * the GUC nest level to leave, or -1.
 */
extern int	ra_plan_settings(bool has_index);

/* Convert a time to a value of the event time column; infinity if it is out of range */
extern Datum ra_time_datum(const RaFeatureSet *fs, int64 time);

/*
 * Read the stored row that has row's key, and replace row's values with its captured columns.
 * Returns false if there is no such row.
 */
extern bool ra_reread_row(RaFeatureSet *fs, RaRow *row, Snapshot snapshot);

/* Like ra_reread_row(), but a key that contains NULLs finds a row with these NULLs and the time row->time */
extern bool ra_reread_event(RaFeatureSet *fs, RaRow *row, Snapshot snapshot);

/*
 * Return the stored rows, as RaRows, whose time is "from" or later, except those that "skip" leaves
 * out.  Unless "reference" is NULL, they must also match one of an array of its keys
 * (RaShape.event_attno).  If there are "limit" rows or more, set *too_many and return none.
 */
extern List *ra_read_matching_rows(RaFeatureSet *fs, const struct RaReference *reference, Datum keys,
								   int64 from, int limit, Snapshot snapshot, RaSkipEvent skip,
								   bool *too_many);

/*
 * Return the first "limit" stored rows after a time, and those that tie with the last one, as
 * RaRows in order of time.  Only their key and time are read; the other columns are NULL.
 */
extern List *ra_read_keys_after(RaFeatureSet *fs, int64 after, int limit, Snapshot snapshot);

/* Return the latest event time of this node's committed rows, or PG_INT64_MIN */
extern int64 ra_read_latest_time(RaFeatureSet *fs);

#endif							/* RA_TABLE_ROWS_H */
