/*
 * change.h
 *	  Classifies an INSERT or UPDATE of a row, and says how the screen treats it.
 */
#ifndef RA_SCREEN_CHANGE_H
#define RA_SCREEN_CHANGE_H

#include "postgres.h"

#include "rules/score/lifecycle.h"

/* The kind of statement that writes a row */
typedef enum RaWrite
{
	RA_WRITE_INSERT,
	RA_WRITE_UPDATE,			/* an UPDATE, for a screen with updates=true */
	RA_WRITE_UPDATE_AS_NEW,		/* an UPDATE, for a screen with updates=false */
	RA_WRITE_UPSERT				/* the update of INSERT ... ON CONFLICT */
} RaWrite;

/* When the rules score the row.  If they do not, it keeps its decision. */
typedef enum RaScoredIf
{
	RA_SCORED_ALWAYS,
	RA_SCORED_IF_NEW_INPUT,		/* if a column changes that active rules read */
	RA_SCORED_UNLESS_RETRY,		/* unless it repeats the stored row; see stored/upsert.c */
	RA_SCORED_NEVER
} RaScoredIf;

/* When a milder decision may replace that of the stored row */
typedef enum RaMilderIf
{
	RA_MILDER_ALWAYS,
	RA_MILDER_IF_NEW_NUMBER,	/* if a number changes that active rules read */
	RA_MILDER_NEVER
} RaMilderIf;

typedef struct RaRowChange
{
	RaTransition transition;	/* without a life cycle, every stored row is RA_OPEN */
	RaScoredIf	scored;
	RaMilderIf	milder;
	bool		compares;		/* true if the row keeps its decision unless it scores worse than
								 * the stored row */
	bool		may_record_outcome; /* true if an approved row needs no second review when only
									 * its outcome is filled in */
	bool		may_use_pass;	/* true if an analyst's pass can approve the row */
	bool		guards_payout;	/* true if the row is held or refused when it cannot be stored
								 * with its decision; see ra_payment_conclude() */
	bool		restores_mark;	/* true if a row that keeps its decision gets the stored mark,
								 * whatever the statement has written there */
	bool		sets_time;		/* true if the screen chooses the event time; see
								 * payment/event_time.c */
	bool		has_terms;		/* true if the row's review follows its state, and records its
								 * terms */
} RaRowChange;

/* Classify a change.  "declared" is its transition in the stream's life cycle, or NULL if none. */
extern RaRowChange ra_classify_change(RaWrite write, const RaTransition *declared);

/* The running UPDATE by which json/followed.c has a stored row judged as a new payment */
typedef struct RaLateJudging
{
	int32		stream_id;		/* 0 if there is none */
	int			depth;			/* pg_trigger_depth() of the UPDATE's own triggers */
} RaLateJudging;

extern RaLateJudging ra_late_judging;

/* Is the screen's present row the one that this UPDATE writes? */
extern bool ra_is_judged_late(int32 stream_id);

#endif							/* RA_SCREEN_CHANGE_H */
