/*
 * hidden.h
 *	  Columns that did not have their stored values yet when an event was scored.
 */
#ifndef RA_HIDDEN_H
#define RA_HIDDEN_H

#include "postgres.h"

#include "backtest/order/arrival.h"
#include "features/feature.h"
#include "rules/score/score.h"

/* The earlier values of such columns.  The arrays are indexed by attribute number. */
typedef struct RaHidden
{
	Bitmapset  *columns;
	Datum	   *values;
	bool	   *nulls;
	Bitmapset  *guessed;		/* of those, NOT NULL columns without a usable default */
} RaHidden;

/*
 * Find the earlier values of the columns: the default, or else NULL.  A NOT NULL column without a
 * default has false, 0 or '' instead; if its type has no such value, it is left out.
 */
extern RaHidden ra_hidden_columns(const RaFeatureSet *fs, const Bitmapset *columns);

/* The same for those columns in "used" that the stream's screen() triggers fill in */
extern RaHidden ra_hidden_by_screen(const RaFeatureSet *fs, const Bitmapset *used);

/*
 * A row with such columns was scored twice: by the screen without them, and by the worker as it was
 * stored.  Does its alert have the worker's result?
 */
extern bool ra_worker_prevails(const RaScore *worker, const RaScore *screen);

/* Copy the worker's result for that comparison, since scoring again overwrites the fired rules */
extern RaScore ra_copy_score(const RaScore *score);

/* Return a copy of the row with the earlier values, or NULL if it has no others */
extern RaRow *ra_hide(const RaHidden *hidden, const RaFeatureSet *fs, const RaRow *row);

/* Copy a row, with its values, into the current memory context */
extern RaRow ra_copy_row(const RaFeatureSet *fs, const RaRow *row);

/* Determine from a watched table's triggers whether the worker or a screen scores its rows */
extern RaScorer ra_scorer_of(Oid root);

/* Does one of its screens check every late row against the windows of later rows? */
extern bool ra_screen_checks_later(Oid root);

#endif							/* RA_HIDDEN_H */
