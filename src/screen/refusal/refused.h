/*
 * refused.h
 *	  Passes refused rows to the worker, which writes them to the table refused_event.
 */
#ifndef RA_REFUSED_H
#define RA_REFUSED_H

#include "postgres.h"

#include "utils/jsonb.h"

#include "base/shmem_area.h"
#include "features/define/feature.h"
#include "features/load/refused_rows.h"
#include "rules/load/ruleset.h"
#include "rules/score/lifecycle.h"
#include "runtime/shmem.h"

struct RaScore;

typedef struct RaRefusal
{
	int32		stream_id;
	const char *table;			/* name of the row's table */
	RaRuleSet  *rs;				/* NULL if the rules could not be loaded */
	RaRow	   *row;			/* valid only if rs is set */
	TupleTableSlot *slot;		/* the same row with all its columns, or NULL */
	const struct RaScore *score;	/* NULL if the row could not be scored */
	bool		read;			/* true if some of its windows were not in the cache */
	bool		alerts;			/* true to raise an alert even without alert_on_refusal */
	bool		held;			/* true to open a review of the row; rs must be set */
	Datum		terms;			/* what identifies a retry, if "held" is set; see ra_held_terms() */
	bool		repeated;		/* true if an earlier attempt has a review, so raise no alert */
	const char *error;			/* why scoring or a rule failed, or NULL */
} RaRefusal;

extern const RaShmemArea ra_refused_shmem;

/*
 * Hand a refusal to the worker.  It is recorded even if the transaction rolls back.  Returns the
 * reasons with their values, as from ra_score_reasons(), or NULL if they were not recorded.
 */
extern Jsonb *ra_refused_note(const RaRefusal *refusal);

/*
 * Redistribute the pending refusals after streams were reassigned to workers.  No other worker of
 * the database may be running.
 */
extern void ra_refused_divide(RaDatabase *db);

/* Write pending refusals to the table.  Called in the worker, outside a transaction. */
extern void ra_refused_write(void);

/*
 * Called by ra_refused_write() with the written rows that have an event time, outside a transaction
 * and before drain() is woken
 */
extern void (*ra_refused_written_hook) (const RaRefusedEvent *refused, int n);

/*
 * Add the written refusals to the counters of their rules, in the worker.  rules_of() sets *rs to a
 * stream's current rule set, or NULL if the stream is gone; it returns false to be asked later.
 */
extern void ra_refused_count(bool (*rules_of) (int32 stream_id, RaRuleSet **rs));

#endif							/* RA_REFUSED_H */
