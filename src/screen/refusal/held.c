/*
 * held.c
 *	  Reviews of payments that cannot wait in their rows.
 *
 * A payment that needs a review and is paid at once fails with RA003.  Its transaction rolls back,
 * so the refusal reaches the worker in a file, like any refusal with an alert (refused.c).  The file
 * also has a digest of the payment's terms, with which the worker opens the review.
 *
 * Each later attempt with these terms meets that review: it is held while the review waits, and
 * refused if it was denied.  After an approval, one attempt passes, and clears the terms in its own
 * transaction.  A verdict lasts for as long as the payment could have waited.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/stratnum.h"
#include "access/table.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "alerts/draft.h"
#include "alerts/stopped.h"
#include "base/extension.h"
#include "features/eval/identity.h"
#include "rules/api/assess.h"
#include "screen/refusal/held.h"
#include "screen/refusal/review.h"

static char *find_review(int32 stream_id, Datum terms, char **key);
static Datum column_value(HeapTuple tuple, TupleDesc desc, const char *name);
static bool use_approval(const RaScreen *screen, const char *key, Datum terms);


void
ra_held_apply_review(RaScreen *screen)
{
	int			level = ra_ruleset_settings(screen->rs);
	Datum		terms = ra_terms_digest(screen->rs, &screen->row, true);
	char	   *key;
	const char *state;

	ra_settings_leave(level);
	if ((state = find_review(screen->stream_id, terms, &key)) == NULL)
		return;
	if (strcmp(state, "approved") == 0)
	{
		if (use_approval(screen, key, terms) && screen->decision == RA_REVIEW)
		{
			screen->excuse = RA_RULING_APPROVED;
			screen->decision = RA_APPROVE;
		}
		return;
	}
	screen->review_key = key;
	screen->held = strcmp(state, "waiting") == 0;
	screen->decision = screen->held ? RA_REVIEW : RA_DENY;
}

/*
 * Return the state of the review that has these terms and is in force, and set *key; or return NULL.
 * This sees the latest commits at any isolation level, and takes no predicate locks.
 */
static char *
find_review(int32 stream_id, Datum terms, char **key)
{
	Relation	rel = table_open(ra_extension_relid("review"), AccessShareLock);
	TupleDesc	desc = RelationGetDescr(rel);
	char	   *state = NULL;
	ScanKeyData by_terms;
	SysScanDesc scan;
	HeapTuple	tuple;

	ScanKeyInit(&by_terms, (AttrNumber) SPI_fnumber(desc, "terms"), BTEqualStrategyNumber, F_BYTEAEQ, terms);
	scan = systable_beginscan(rel, ra_extension_relid("review_terms"), true, SnapshotSelf, 1, &by_terms);
	while (state == NULL && (tuple = systable_getnext(scan)) != NULL)
	{
		if (DatumGetInt32(column_value(tuple, desc, "stream_id")) != stream_id ||
			DatumGetTimestampTz(column_value(tuple, desc, "in_force_until")) < GetCurrentTimestamp())
			continue;
		state = TextDatumGetCString(column_value(tuple, desc, "state"));
		*key = TextDatumGetCString(column_value(tuple, desc, "event_key"));
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return state;
}

/* Return a column of table review that is not NULL */
static Datum
column_value(HeapTuple tuple, TupleDesc desc, const char *name)
{
	bool		isnull;

	return heap_getattr(tuple, SPI_fnumber(desc, name), desc, &isnull);
}

/* Call _use_approval().  Returns false if another attempt was faster, or the row has a new hit on a list. */
static bool
use_approval(const RaScreen *screen, const char *key, Datum terms)
{
	static SPIPlanPtr plan = NULL;
	ArrayBuildState *hits = initArrayResult(TEXTOID, CurrentMemoryContext, false);

	for (int i = 0; screen->scored && i < screen->score.nfired; i++)
	{
		const RaRule *rule = ra_score_fired(screen->rs, &screen->score, i);

		if (rule->hit_references != 0)
			(void) accumArrayResult(hits, CStringGetTextDatum(rule->expr.name), false, TEXTOID,
									CurrentMemoryContext);
	}
	return ra_review_call(&plan, "SELECT risk_alert_internal._use_approval($1, $2, $3, $4)", 4,
						  (Oid[]) {INT4OID, TEXTOID, BYTEAOID, TEXTARRAYOID},
						  (Datum[]) {Int32GetDatum(screen->stream_id), CStringGetTextDatum(key), terms,
									 makeArrayResult(hits, CurrentMemoryContext)});
}

bool
ra_held_open_review(RaAlertDraft *draft, const char *terms, TimestampTz refused_at)
{
	static SPIPlanPtr plan = NULL;

	/* an unchanged retry is the same event, whose earlier alert may be resolved */
	ra_alert_renew(draft);
	return ra_review_call(&plan, "SELECT risk_alert_internal._review_refused($1, $2, $3, $4, $5, $6)", 6,
						  (Oid[]) {INT4OID, TEXTOID, TIMESTAMPTZOID, INT8OID, BYTEAOID, TIMESTAMPTZOID},
						  (Datum[]) {Int32GetDatum(draft->stream_id), draft->key,
									 TimestampTzGetDatum(draft->time), Int64GetDatum(draft->wait),
									 PointerGetDatum(cstring_to_text_with_len(terms, RA_TERMS_SIZE)),
									 TimestampTzGetDatum(refused_at)});
}
