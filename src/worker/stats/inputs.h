/*
 * inputs.h
 *	  Counts missing inputs of rules, such as NULLs and failed lookups, for view "protection".
 */
#ifndef RA_INPUTS_H
#define RA_INPUTS_H

#include "postgres.h"

#include "features/update/feed.h"
#include "rules/load/ruleset.h"

/*
 * Count whether the references have found a row for the event, which must be the current row
 * (fs->row).  If of_windows is true, count only the references that windows depend on, and
 * otherwise only the others.
 */
extern void ra_inputs_count_lookups(const RaFeatureSet *fs, const RaBatchEvent *event, bool of_windows);

/*
 * Count whether the references found a row when the event was screened, except for those that the
 * worker has looked up again.  The event must be the current row (fs->row).
 */
extern void ra_inputs_count_basis(const RaFeatureSet *fs, const RaBatchEvent *event);

/* Note that an UPDATE has raised the valid_from of a referenced row that was in force */
extern void ra_inputs_note_replaced(int32 stream_id, int32 reference_id);

/*
 * Note that a referenced table with valid_from has changed, and check whether versions were
 * replaced.
 */
extern void ra_inputs_note_changed(const RaFeatureSet *fs, int32 reference_id);

/* Count whether a scored event has arrived before the shortest wait of the active rules ended */
extern void ra_inputs_count_arrival(const RaRuleSet *rs, const RaBatchEvent *event);

/* Note whether a new event shows that an event time without a zone holds local times */
extern void ra_inputs_note_time(const RaFeatureSet *fs, const RaBatchEvent *event);

/* Count the NULLs of the batch's new rows, in each column that active rules read */
extern void ra_inputs_count_nulls(const RaRuleSet *rs, const RaFeed *feed);

/* Whether a limit counts a row, or why it does not */
typedef enum RaLimitRow
{
	RA_ROW_COUNTED,
	RA_ROW_FILTERED,			/* the filter leaves it out */
	RA_ROW_REFUND,				/* its amount is negative */
	RA_ROW_EMPTY,				/* its amount is zero */
	RA_ROW_LATE					/* it passed the filter only when it was too old for the window */
} RaLimitRow;

/* Record whether a limit has counted a row, for the check of limits that count too few rows */
extern void ra_inputs_count_for_limit(const RaFeatureSet *fs, int32 rule_id, RaLimitRow row);

/*
 * Problems that score/outcomes.c detects.  They are stored under these values of input_stat.attnum.
 */
typedef enum RaOutcome
{
	RA_OUTCOME_UNDENIED = -4,	/* rows are stored although a denying rule fires for them */
	RA_OUTCOME_APPROVED = -5	/* an approving rule overrides the others for nearly all rows */
} RaOutcome;

/* Record whether an RaOutcome currently applies to the stream */
extern void ra_inputs_note_outcome(int32 stream_id, RaOutcome outcome, bool present);

/* Add the counts to table input_stat */
extern void ra_inputs_write(void);

#endif							/* RA_INPUTS_H */
