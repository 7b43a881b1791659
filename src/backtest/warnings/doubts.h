/*
 * doubts.h
 *	  Collects the reasons why a backtest may differ from live scoring ("doubts"), and warns of
 *	  them.
 */
#ifndef RA_DOUBTS_H
#define RA_DOUBTS_H

#include "postgres.h"

#include "utils/date.h"

#include "backtest/order/arrival.h"
#include "backtest/order/timeline.h"
#include "backtest/replay/replay.h"

/* Why a screen may have seen other events than the backtest; see screened.c */
typedef enum RaScreenDoubt
{
	RA_SCREEN_ORDER,			/* the order of a transaction's inserts is unknown */
	RA_SCREEN_RESCORED,			/* the order of the inserts is known, but the worker also counted
								 * later ones */
	RA_SCREEN_ATTEMPT,			/* a refused attempt was recorded while the row's transaction was
								 * open */
	RA_SCREEN_LATER				/* an event with a later event time had already arrived */
} RaScreenDoubt;

#define RA_SCREEN_DOUBTS (RA_SCREEN_LATER + 1)

typedef struct RaDoubts
{
	const RaHistory *history;
	const RaUnseen *unseen;
	RaArrivals *arrivals;		/* the rows' order of arrival; NULL if the user has chosen to go by event time */
	RaStreamStart start;
	int64		first;			/* event time from which rows are read */
	DateADT		watched_before; /* day on which an earlier stream of this name was created, or
								 * infinity */

	int64		scored;			/* number of events scored */
	int64		untimed;		/* number of scored events whose time of arrival is an estimate */
	bool		misleading;		/* true if some event times are not times of arrival */
	bool		differs;		/* true if some results differ from the live alerts */
	bool		first_seen;		/* true if an entity's earliest event arrived after another of its events */

	uint64		earliest;		/* lowest arrival number among the scored events */
	uint64		rewrite;		/* arrival number of the last rewritten row that was read */
	Bitmapset  *altered;		/* used columns that were altered when rows were rewritten */

	/* by RaArrivalKind, true if such rows have an uncertain order in some window */
	bool		unordered[RA_ARRIVAL_KINDS];

	/* key of the first event whose window has rows of overlapping transactions, or NULL */
	char	   *overlapping;
	char	   *prepared;		/* like "overlapping", where one of the transactions was prepared */

	/* by RaScreenDoubt, whether it applies, and the key of the first event concerned or NULL */
	bool		screened[RA_SCREEN_DOUBTS];
	char	   *screened_key[RA_SCREEN_DOUBTS];

	/* days with rows that were updated, moved or rewritten, as offsets from first_day */
	DateADT		first_day;
	Bitmapset  *written_days;
	Bitmapset  *updated_days;	/* like written_days, but only for rows written by UPDATE */

	/* the partition that was attached last, among those read so far */
	uint64		attached_number;
	int64		attached_until; /* event time up to which that partition's rows are in windows */
	Oid			attached;
	List	   *attached_late;	/* OIDs of partitions whose rows count for events from before their attachment */

	struct RaLateReferences *late_references;	/* check for referenced rows that arrived late, or NULL */
	MemoryContext cxt;
} RaDoubts;

/* Initialize *doubts.  The caller must be connected to SPI. */
extern void ra_doubts_begin(RaDoubts *doubts, const RaHistory *history, const RaUnseen *unseen,
							RaArrivals *arrivals, RaStreamStart start, int64 first);

/* Record the causes for warnings in a row that was read.  "span" is the longest window's length. */
extern void ra_doubts_row(RaDoubts *doubts, const RaArrival *arrival, RaArrivalKind kind,
						  int64 span);

/* Take note of a row whose transaction overlapped another one's; see RaOrderDoubt */
extern void ra_doubts_overlap(RaDoubts *doubts, const RaRow *row, bool prepared);

/*
 * Record why a screen may have seen other events.  "row" is the row concerned, or NULL if unknown.
 */
extern void ra_doubts_screened(RaDoubts *doubts, RaScreenDoubt doubt, const RaRow *row);

/* Did the row arrive while the stream existed, at a moment that can no longer be determined? */
extern bool ra_doubts_lost_arrival(const RaDoubts *doubts, const RaArrival *arrival,
								   RaArrivalKind kind);

/*
 * Save and restore the causes for warnings that computing the features has found, for use with kept
 * features.  ra_doubts_save() returns a list that nodeToString() can write.  ra_doubts_restore()
 * returns true if the rows before the period must still be passed to ra_doubts_row(), and false if
 * they cannot cause a warning.
 */
extern List *ra_doubts_save(const RaDoubts *doubts);
extern bool ra_doubts_restore(RaDoubts *doubts, const List *saved);

/* Warn of each reason why the result may differ from the live one */
extern void ra_doubts_report(RaDoubts *doubts);

#endif							/* RA_DOUBTS_H */
