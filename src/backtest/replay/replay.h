/*
 * replay.h
 *	  Scores a stream's stored history again.
 */
#ifndef RA_REPLAY_H
#define RA_REPLAY_H

#include "postgres.h"

#include "nodes/bitmapset.h"

#include "backtest/replay/hidden.h"
#include "backtest/replay/inputs.h"
#include "backtest/windows/cells.h"
#include "features/define/feature.h"
#include "rules/score/score.h"

/* Longest label delay, in microseconds (about 30,000 years); a longer one also means "never" */
#define RA_DELAY_MAX INT64CONST(1000000000000000000)

/* Callback for each event.  The row and its features are stored in the rule set's slots. */
typedef void (*RaReplayed) (const RaRow *row, const RaScore *score, void *arg);

typedef struct RaHistory
{
	RaRuleSet  *rs;
	int64		from;			/* first event time (as in RaRow), inclusive */
	int64		to;				/* end of the range, exclusive */
	Bitmapset  *columns;		/* columns to read besides the captured ones */
	RaInputs	inputs;			/* what the rule set and the condition that is tried read */

	/* Unless NULL, called after "now" for each wait of the rules that has passed for the event */
	RaReplayed	waited;

	bool		all_features;	/* true if the callbacks read all features, not only those of "inputs" */

	/* Unless NULL, features may be left here, and a callback must store those that it reads */
	RaDeferred *deferred;

	bool		unlike_live;	/* true if "rs" has only some rules, so scores are not compared with live ones */
	List	   *pack_columns;	/* columns that a pack expects to be set later; see ra_unseen() */

	struct RaKept *kept;		/* features to read, or to write instead of scoring; or NULL */

	/* columns of the label that are expected to be updated; the caller warns of them if need be */
	Bitmapset  *label_columns;

	/* columns that got their values "delay" after the event; none if that is 0 */
	RaHidden	late;
	int64		delay;
} RaHistory;

/*
 * Score the rows of the stream's table in event-time order, each with point-in-time windows.  Warns
 * of what could not be known.
 *
 * For each event, "then" (if not NULL) is called with the row as the rules saw it, and "now" with
 * the present values of the late columns.  Both run in the calling session, in a trial.
 */
extern void ra_replay(const RaHistory *history, RaReplayed then, RaReplayed now, void *arg);

#endif							/* RA_REPLAY_H */
