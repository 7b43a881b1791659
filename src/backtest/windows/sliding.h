/*
 * sliding.h
 *	  Computes the common aggregates of one window for all its visits, column by column.
 */
#ifndef RA_SLIDING_H
#define RA_SLIDING_H

#include "postgres.h"

#include "backtest/windows/cells.h"
#include "backtest/windows/job.h"
#include "backtest/windows/visit.h"

/* All visits of a window in the order of their rows, and room for the RaCells of each */
typedef struct RaWindowVisits
{
	int			entity;
	uint32		n;
	char	   *visits;
	Size		visit_size;
	char	   *cells;			/* the RaCells of each visit; all zero at first */
	Size		cells_size;
} RaWindowVisits;

static inline RaVisit *
ra_visit_at(const RaWindowVisits *window, uint32 i)
{
	return (RaVisit *) (window->visits + i * window->visit_size);
}

static inline RaCells *
ra_cells_at(const RaWindowVisits *window, uint32 i)
{
	return (RaCells *) (window->cells + i * window->cells_size);
}

/* Return the size of the memory that ra_slide() needs for a window with n visits */
extern Size ra_sliding_size(uint32 n);

/*
 * Compute the common aggregates for the visits that read the window, and store them in the visits'
 * cells.  RaCells.filled stays false for the visits that by_row.c must handle.  "memory" is scratch
 * space of ra_sliding_size() bytes.
 */
extern void ra_slide(const RaWindowJob *job, const RaWindowVisits *all, void *memory);

#endif							/* RA_SLIDING_H */
