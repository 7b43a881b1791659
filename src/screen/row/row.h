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

/*
 * Return a slot that holds the tuple.  It is freed with the current context, and need not be
 * dropped.
 */
extern TupleTableSlot *ra_screen_slot(Relation rel, HeapTuple tuple);

/* Like ra_screen_slot(), but also compute the stored generated columns, which can raise an error */
extern TupleTableSlot *ra_screen_complete(Relation rel, HeapTuple tuple);

/* Do rules or features read one of these columns of rel, or a column generated from it? */
extern bool ra_screen_reads(Relation rel, const RaFeatureSet *fs, const Bitmapset *columns);

/*
 * Return the columns of the trigger's table on which its decision depends: the key, the event time,
 * and those that rules, features and the trigger's WHEN condition read.  A generated column is
 * represented by the columns that it is computed from.  Returns all columns if fs is NULL.
 */
extern Bitmapset *ra_screen_inputs(const TriggerData *call, const RaFeatureSet *fs);

/* Like ra_screen_inputs(), but without the columns that no active rule depends on */
extern Bitmapset *ra_screen_active_inputs(const TriggerData *call, const RaRuleSet *rs);

/*
 * Return the columns of rel that record a payment's outcome: its label, and those that the stream
 * declares as set later.  Columns that an active denying or holding rule reads are left out.
 */
extern Bitmapset *ra_screen_outcomes(Relation rel, const RaRuleSet *rs);

/* Return all columns of rel that the stream declares as set later, except its amount */
extern Bitmapset *ra_screen_late_columns(Relation rel, const RaRuleSet *rs);

/*
 * Do two rows have the same values in these columns of rel?  "other" may be in another partition.
 */
extern bool ra_screen_same(Relation rel, const Bitmapset *columns, TupleTableSlot *row,
						   TupleTableSlot *other);

/* Hash all captured columns, to tell later whether a row was stored as it was scored */
extern uint64 ra_screen_fingerprint(const RaFeatureSet *fs, const RaRow *row);

/* Like ra_screen_fingerprint(), but for some of the captured columns */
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
	RaRulingAlert excuse;		/* set if an approval or a pass lets it through despite its score */
	const struct RaBasis *basis;	/* lets the worker confirm the score (rules/score/basis.h);
									 * or NULL */
	int			nfired;
	int32		fired[FLEXIBLE_ARRAY_MEMBER];	/* rule_id of each fired rule */
} RaDecided;

#endif							/* RA_SCREEN_ROW_H */
