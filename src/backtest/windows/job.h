/*
 * job.h
 *	  The parameters that the passes of a backtest share, and the causes for warnings that they
 *	  find.
 */
#ifndef RA_JOB_H
#define RA_JOB_H

#include "postgres.h"

#include "backtest/replay/progress.h"
#include "backtest/warnings/doubts.h"
#include "backtest/windows/needed.h"

/* Windows are divided among this many partitions, by their hash */
#define RA_PARTITIONS 32

/* The names of a partition's spools */
#define RA_VISITS_SPOOL "visits"
#define RA_RESULTS_SPOOL "results"

/* Number of consecutive rows that share one element of RaWindowJob.floors */
#define RA_FLOOR_ROWS 1024

/* How the stream's screens work; see screened.c */
typedef struct RaScreenFacts
{
	bool		checked;		/* true if screened.c has to check the rows; otherwise the other
								 * fields are not set */
	bool		checks_later;	/* true if a screen has concurrency "pending" or "serial" */
	bool		has_serial;		/* true if the key has an integer column */
	bool		has_sequence;	/* true if the database fills in that integer column */
	int64		live_from;		/* earliest event time that may have been stamped during the row's transaction */
	int64		live_until;		/* latest event time that may have been stamped during the row's transaction */
} RaScreenFacts;

/* What the passes of a backtest share */
typedef struct RaWindowJob
{
	RaFeatureSet *fs;
	RaNeeded	needed;
	int64		from;			/* first event time of the period; "to" is its exclusive end */
	int64		to;
	int64		label_delay;
	bool		by_arrival;		/* true if the rows' order of arrival is taken into account */
	bool		has_sequence;	/* true if RaVisit.serial comes from a sequence */
	RaScreenFacts screens;
	RaProgress *progress;		/* the backtest's progress, in shared memory */
	uint64		batch_rows;		/* maximum number of rows whose visits are in one block */

	/*
	 * For each block of RA_FLOOR_ROWS rows, the lowest arrival number among the out-of-order rows
	 * in this and all later blocks.  A row is out of order if it arrived before a row that precedes
	 * it in the replay.  An event whose arrival number is at most the floor is visible to all
	 * following rows, so as_of.c never has to take it out of a window.
	 */
	uint64	   *floors;
	Size		nfloors;
} RaWindowJob;

/* The row number in RaFindings that means that no row was found */
#define RA_NO_ROW PG_UINT64_MAX

/*
 * The causes for warnings that the second pass has found, which are later copied to RaDoubts.  Rows
 * are identified by their numbers in the replay.
 */
typedef struct RaFindings
{
	bool		first_seen;
	bool		unordered[RA_ARRIVAL_KINDS];
	uint64		overlapping[2]; /* a row with overlapping transactions; [1] if one of them was prepared */
	uint64		screened[RA_SCREEN_DOUBTS];
} RaFindings;

/* Return an empty RaFindings */
static inline RaFindings
ra_no_findings(void)
{
	RaFindings	findings = {.overlapping = {RA_NO_ROW, RA_NO_ROW}};

	for (int i = 0; i < RA_SCREEN_DOUBTS; i++)
		findings.screened[i] = RA_NO_ROW;
	return findings;
}

#endif							/* RA_JOB_H */
