/*
 * by_row.h
 *	  Carries out visits one by one, with the worker's code for windows.
 */
#ifndef RA_BY_ROW_H
#define RA_BY_ROW_H

#include "postgres.h"

#include "backtest/spill/block.h"
#include "backtest/spill/sorter.h"
#include "backtest/windows/sliding.h"

/*
 * The features that a row reads through one lookup.  Each of RaNeeded.in_partitions follows as
 * datumSerialize() writes it.  For a feature with "last", that is a bytea with the rows that
 * ra_last_read() has copied, after their number as a uint32.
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

/* Prepare to add to *findings, and to pass RaResults to a sorter, with their rows as keys */
extern RaByRow *ra_by_row(const RaWindowJob *job, RaFindings *findings, RaSorter *results);

/* After ra_slide(): check the order of a window's rows, and compute what its cells lack */
extern void ra_by_row_window(RaByRow *state, const RaWindowVisits *visits);

/* Collect visits of any windows, in the order of their rows; and then carry them all out */
extern void ra_by_row_put(RaByRow *state, const RaVisit *visit);
extern void ra_by_row_sorted(RaByRow *state);

#endif							/* RA_BY_ROW_H */
