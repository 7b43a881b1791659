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
	RaInputs	inputs;			/* what the rule set and the caller's own expressions read */

	/*
	 * Optional callback.  It is called after ra_replay()'s "now" callback, once for each of the
	 * rules' waits that has elapsed for the event.
	 */
	RaReplayed	waited;

	/* Optional callback that says whether to score a row.  Other rows only enter the windows. */
	bool		(*wants) (const RaRow *row, void *arg);
	List	   *few;			/* copies of the RaRows that it wants, if they are few; else NIL */

	bool		all_features;	/* true if the callbacks read all features, not only those of "inputs" */

	/*
	 * If not NULL, features may be left unconverted here (see cells.h).  A callback must then call
	 * ra_deferred_store() for the features that it reads.
	 */
	RaDeferred *deferred;

	bool		unlike_live;	/* true if "rs" has only some rules, so scores are not compared with live ones */
	List	   *pack_columns;	/* columns that a pack expects to be set later; see ra_unseen() */

	struct RaKept *kept;		/* kept features to read, or to write instead of scoring the rows;
								 * may be NULL */

	/* the label's late columns; replay/label.c warns of them, so their updates need no warning */
	Bitmapset  *label_columns;

	/* columns that got their values "delay" after the event; empty if "delay" is 0 */
	RaHidden	late;
	int64		delay;
} RaHistory;

/*
 * Score the rows of the stream's table in event-time order, each with point-in-time windows.  Warns
 * of what could not be known.
 *
 * Two callbacks run for each event, in the calling session and inside an RaTrial.  "then" may be
 * NULL, and is called while the rule set's slot holds the row as the rules saw it.  "now" is called
 * after the late columns in the slot have got their present values.
 */
extern void ra_replay(const RaHistory *history, RaReplayed then, RaReplayed now, void *arg);

#endif							/* RA_REPLAY_H */
