/*
 * hidden.h
 *	  Columns that did not have their stored values yet when an event was scored.
 */
#ifndef RA_HIDDEN_H
#define RA_HIDDEN_H

#include "postgres.h"

#include "backtest/order/arrival.h"
#include "features/define/feature.h"
#include "rules/score/score.h"

/* The earlier values of such columns.  The arrays are indexed by attribute number. */
typedef struct RaHidden
{
	Bitmapset  *columns;
	Datum	   *values;
	bool	   *nulls;
	Bitmapset  *guessed;		/* the members of "columns" that are NOT NULL and have no usable default */
} RaHidden;

/*
 * Find the earlier values of the columns: the default, or else NULL.  A NOT NULL column without a
 * default has false, 0 or '' instead; if its type has no such value, it is left out.
 */
extern RaHidden ra_hidden_columns(const RaFeatureSet *fs, const Bitmapset *columns);

/* Like ra_hidden_columns(), for the columns in "used" that the stream's screens fill in */
extern RaHidden ra_hidden_by_screen(const RaFeatureSet *fs, const Bitmapset *used);

/* The columns that rules or features use, but that were not set yet when a row was first scored */
typedef struct RaUnseen
{
	Bitmapset  *outputs;		/* columns that screens fill in */
	Bitmapset  *later;			/* columns that the application sets later */
	Bitmapset  *rescored;		/* the members of "later" whose update has the row scored again */
	RaHidden	inserted;		/* hidden in a row as inserted: "outputs", and the stream's set_later */
	RaHidden	updated;		/* hidden in an updated row: those of "inserted", and a pack's late columns */
} RaUnseen;

/*
 * Find the columns in "used" that a row gets only after it is first scored.  "of_pack" lists the
 * names of additional columns that a rule pack expects to be set later, as C strings.
 */
extern RaUnseen ra_unseen(const RaRuleSet *rs, const Bitmapset *used, const List *of_pack);

/*
 * Warn if the earlier value of a column that is set later had to be guessed, or if it is unknown
 * whether the column was set later.  "restored" is true if the stream was restored from a dump.
 */
extern void ra_unseen_report(const RaUnseen *unseen, const RaFeatureSet *fs, bool restored);

/* Return the columns to hide from a row.  "updated" is true if an UPDATE wrote the row. */
static inline const RaHidden *
ra_unseen_by(const RaUnseen *unseen, bool updated)
{
	return updated ? &unseen->updated : &unseen->inserted;
}

/* Do the hidden columns depend on whether a row was updated? */
static inline bool
ra_unseen_needs_updates(const RaUnseen *unseen)
{
	return !bms_equal(unseen->updated.columns, unseen->inserted.columns);
}

/*
 * Did the worker score the stored row again after its columns were set?  "first" is the version
 * that was scored first, and "row" is the stored one.
 */
extern bool ra_is_scored_again(const RaUnseen *unseen, const RaFeatureSet *fs, const RaRow *first,
							   const RaRow *row);

/*
 * For a row that was scored twice, does its alert show the worker's result instead of the screen's?
 * The screen scores such a row without the columns that are set later, and the worker scores it as
 * stored.
 */
extern bool ra_worker_prevails(const RaScore *worker, const RaScore *screen);

/* Copy a score for ra_worker_prevails(), since scoring again overwrites the fired rules */
extern RaScore ra_copy_score(const RaScore *score);

/*
 * Return a shallow copy of the row in which the hidden columns have their earlier values.  Returns
 * NULL if that would change nothing.
 */
extern RaRow *ra_hide(const RaHidden *hidden, const RaFeatureSet *fs, const RaRow *row);

/* Copy a row, with its values, into the current memory context */
extern RaRow ra_copy_row(const RaFeatureSet *fs, const RaRow *row);

/* Determine from a watched table's triggers whether the worker or a screen scores its rows */
extern RaScorer ra_scorer_of(Oid root);

/* Does one of the table's screens check every late row against the windows of later rows? */
extern bool ra_screen_checks_later(Oid root);

#endif							/* RA_HIDDEN_H */
