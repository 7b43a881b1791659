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

/* The same for those columns in "used" that the stream's screen() triggers fill in */
extern RaHidden ra_hidden_by_screen(const RaFeatureSet *fs, const Bitmapset *used);

/* The used columns of its own that a row did not see when it was first scored */
typedef struct RaUnseen
{
	Bitmapset  *outputs;		/* columns that screens fill in */
	Bitmapset  *later;			/* columns that the application sets later */
	Bitmapset  *rescored;		/* the members of "later" whose update has the row scored again */
	RaHidden	inserted;		/* hidden in a row as inserted: "outputs", and the stream's set_later */
	RaHidden	updated;		/* hidden in an updated row: those of "inserted", and a pack's late columns */
} RaUnseen;

/* "of_pack" has the names of further late columns, as C strings */
extern RaUnseen ra_unseen(const RaRuleSet *rs, const Bitmapset *used, const List *of_pack);

/* Warn of guesses about the columns that are set later.  "restored": the stream is from a dump. */
extern void ra_unseen_report(const RaUnseen *unseen, const RaFeatureSet *fs, bool restored);

/* Return the columns to hide from a row, by whether an UPDATE has written it */
static inline const RaHidden *
ra_unseen_by(const RaUnseen *unseen, bool updated)
{
	return updated ? &unseen->updated : &unseen->inserted;
}

/* Does that make a difference? */
static inline bool
ra_unseen_needs_updates(const RaUnseen *unseen)
{
	return !bms_equal(unseen->updated.columns, unseen->inserted.columns);
}

/* Has the worker scored the stored row too, given the version that was scored first? */
extern bool ra_is_scored_again(const RaUnseen *unseen, const RaFeatureSet *fs, const RaRow *first,
							   const RaRow *row);

/*
 * A row with such columns was scored twice: by the screen without them, and by the worker as it was
 * stored.  Does its alert have the worker's result?
 */
extern bool ra_worker_prevails(const RaScore *worker, const RaScore *screen);

/* Copy the worker's result for that comparison, since scoring again overwrites the fired rules */
extern RaScore ra_copy_score(const RaScore *score);

/* Return the row with the earlier values, or NULL if it has no others.  It shares the rest. */
extern RaRow *ra_hide(const RaHidden *hidden, const RaFeatureSet *fs, const RaRow *row);

/* Copy a row, with its values, into the current memory context */
extern RaRow ra_copy_row(const RaFeatureSet *fs, const RaRow *row);

/* Determine from a watched table's triggers whether the worker or a screen scores its rows */
extern RaScorer ra_scorer_of(Oid root);

/* Does one of its screens check every late row against the windows of later rows? */
extern bool ra_screen_checks_later(Oid root);

#endif							/* RA_HIDDEN_H */
