/*
 * row.h
 *	  Rows of a screened table, as rules and features see them.
 */
#ifndef RA_SCREEN_ROW_H
#define RA_SCREEN_ROW_H

#include "postgres.h"

#include "commands/trigger.h"
#include "executor/tuptable.h"
#include "utils/relcache.h"

#include "alerts/alert.h"
#include "capture/ruling.h"
#include "features/define/feature.h"
#include "rules/load/ruleset.h"

/*
 * Extract the captured columns from a row of rel, which may be a partition.  The values are
 * allocated in the current context or point into the slot.  "stored" says that stored generated
 * columns already have their values; otherwise they are computed.
 */
extern void ra_screen_row(Relation rel, const RaRuleSet *rs, TupleTableSlot *slot, bool stored,
						  RaRow *row);

/* Does the table have generated columns?  If so, ra_screen_row() can fail. */
extern bool ra_screen_computes(Relation rel);

/* A slot that holds the tuple.  It needs no cleanup but that of the current context. */
extern TupleTableSlot *ra_screen_slot(Relation rel, HeapTuple tuple);

/* The same for a new row, with its stored generated columns computed; that can fail */
extern TupleTableSlot *ra_screen_complete(Relation rel, HeapTuple tuple);

/* Do rules or features read one of these columns of rel, or a column generated from it? */
extern bool ra_screen_reads(Relation rel, const RaFeatureSet *fs, const Bitmapset *columns);

/*
 * The columns of the trigger's table on which its decision depends: key, event time, and what
 * rules, features and the trigger's condition read.  A generated column is represented by the
 * columns that it is computed from.  All columns if fs is NULL.
 */
extern Bitmapset *ra_screen_inputs(const TriggerData *call, const RaFeatureSet *fs);

/* The same without the columns that no active rule depends on */
extern Bitmapset *ra_screen_active_inputs(const TriggerData *call, const RaRuleSet *rs);

/* Return the columns of rel that are set later or make the label, and that no rule that denies or holds names */
extern Bitmapset *ra_screen_outcomes(Relation rel, const RaRuleSet *rs);

/* Return all columns of rel that are set later, except the stream's amount */
extern Bitmapset *ra_screen_late_columns(Relation rel, const RaRuleSet *rs);

/*
 * Are these columns of a row of rel identical in the other row?  That one may be of another
 * partition.
 */
extern bool ra_screen_same(Relation rel, const Bitmapset *columns, TupleTableSlot *row,
						   TupleTableSlot *other);

/* A hash of all captured columns, to tell whether a row was stored as it was scored */
extern uint64 ra_screen_fingerprint(const RaFeatureSet *fs, const RaRow *row);

/* The same for some of the captured columns */
extern uint64 ra_screen_fingerprint_of(const RaFeatureSet *fs, const RaRow *row,
									   const Bitmapset *columns);

/* Return a copy of a row in which these columns of rel have the values of a tuple */
extern RaRow ra_screen_marked_row(Relation rel, const RaFeatureSet *fs, const RaRow *row,
								  const Bitmapset *columns, HeapTuple tuple);

/* What was decided about a row that is about to be stored */
typedef struct RaDecided
{
	RaAlertDraft *draft;		/* its alert; NULL if it needs none */
	uint64		fingerprint;	/* ra_screen_fingerprint() of the row as it was scored */
	bool		reserved;		/* true if the owners of its shared entities have reserved it */
	bool		denied;			/* true if it is denied, but stored */
	RaRulingAlert excuse;		/* why it passes despite its score, if it does */
	const struct RaBasis *basis;	/* lets the worker confirm the score; or NULL */
	int			nfired;
	int32		fired[FLEXIBLE_ARRAY_MEMBER];	/* rules, by rule_id */
} RaDecided;

#endif							/* RA_SCREEN_ROW_H */
