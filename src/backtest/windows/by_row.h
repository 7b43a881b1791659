/*
 * by_row.h
 *	  Computes features one visit (see visit.h) at a time, with the worker's code for windows.
 */
#ifndef RA_BY_ROW_H
#define RA_BY_ROW_H

#include "postgres.h"

#include "backtest/spill/block.h"
#include "backtest/spill/sorter.h"
#include "backtest/windows/sliding.h"

/*
 * The values of the features that one row reads through one lookup.  "values" has each feature that
 * is marked in RaNeeded.in_partitions, in the format of datumSerialize().  The value of a feature
 * with "last" is a bytea that holds a uint32 row count, followed by the rows that ra_last_read()
 * has copied.
 */
typedef struct RaResult
{
	RaRecordHead head;			/* record header; head.index is the index of the lookup */
	bool		screened;		/* true if the visit had RA_VISIT_SCREENED */
	bool		known;			/* false if the numbers do not fit a window; then no values follow */
	bool		has_cells;		/* true if the features that have an RaCell are left out of "values" */
	char		values[FLEXIBLE_ARRAY_MEMBER];
} RaResult;

typedef struct RaByRow RaByRow;

/*
 * Create the state for computing features visit by visit.  Causes for warnings are added to
 * *findings.  RaResults go to the sorter "results", with their row numbers as keys.
 */
extern RaByRow *ra_by_row(const RaWindowJob *job, RaFindings *findings, RaSorter *results);

/*
 * Process the visits of one window after ra_slide(): check whether the order of the rows is
 * certain, and compute the features that ra_slide() has left out.
 */
extern void ra_by_row_window(RaByRow *state, const RaWindowVisits *visits);

/*
 * These two handle visits that do not fit in memory.  ra_by_row_put() adds a visit of any window to
 * a sort, and must be called in row order.  ra_by_row_sorted() then processes all of them, window
 * by window.
 */
extern void ra_by_row_put(RaByRow *state, const RaVisit *visit);
extern void ra_by_row_sorted(RaByRow *state);

#endif							/* RA_BY_ROW_H */
