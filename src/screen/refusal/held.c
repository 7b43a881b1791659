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
 *
 * If the attempt is an UPDATE, as when a draft is paid, the row outlives the rollback.  Its review is
 * then tied to the row: once the worker has opened it, it holds or denies the row whatever the new terms
 * are, and no other row can use its approval.
 *
 * In a stream over several nodes, a payment that the rules send to review and that has none here may
 * have one on another node; see sql/install/scale/retries.sql.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/stratnum.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "alerts/draft.h"
#include "alerts/stopped.h"
#include "base/compat.h"
#include "base/extension.h"
#include "base/kept_plan.h"
#include "features/define/owner.h"
#include "features/define/placement.h"
#include "features/eval/identity.h"
#include "rules/api/assess.h"
#include "screen/refusal/held.h"
#include "screen/refusal/review.h"

/* The latest transaction that has called ra_held_note_insert() */
static FullTransactionId inserting = {0};

static char *find_by_terms(int32 stream_id, Datum terms, char **key);
static char *find_by_key(int32 stream_id, char **key);
static char *read_review(Relation rel, SysScanDesc scan, int32 stream_id, char **key);
static Datum column_value(HeapTuple tuple, TupleDesc desc, const char *name);
static char *find_elsewhere(const RaScreen *screen, Datum terms, char **key);
static bool use_approval(const RaScreen *screen, const char *key, Datum terms);
static Datum rules_with_hits(const RaScreen *screen);


void
ra_held_note_insert(void)
{
	inserting = GetTopFullTransactionId();
}

RaTermsKind
ra_held_terms_kind(const RaScreen *screen)
{
	TupleTableSlot *old = screen->replaced;
	bool		isnull;

	if (old == NULL)
		return RA_TERMS_OF_ATTEMPT;
	if (!FullTransactionIdEquals(inserting, GetTopFullTransactionId()))
		return RA_TERMS_OF_ROW;

	/* this transaction may have inserted the row, which then comes again with another key */
	return old == screen->slot || !TTS_IS_BUFFERTUPLE(old) ||
		TransactionIdIsCurrentTransactionId(DatumGetTransactionId(
			slot_getsysattr(old, MinTransactionIdAttributeNumber, &isnull))) ?
		RA_TERMS_OF_ATTEMPT : RA_TERMS_OF_ROW;
}

void
ra_held_apply_review(RaScreen *screen)
{
	int			level = ra_ruleset_settings(screen->rs);
	Datum		terms = ra_terms_digest(screen->rs, &screen->row, ra_held_terms_kind(screen));
	Datum		row_terms = ra_terms_digest(screen->rs, &screen->row, RA_TERMS_OF_ROW);
	char	   *key = NULL;
	const char *state = NULL;
	bool		is_used = false;

	ra_settings_leave(level);
	if (screen->replaced != NULL)
	{
		level = ra_settings_enter();
		key = ra_key_text(&screen->rs->fs, &screen->old_row);
		ra_settings_leave(level);
	}

	/* the updated row's own review comes first; if it is an approval, the terms must still match */
	if (key != NULL)
		state = find_by_key(screen->stream_id, &key);
	if (state == NULL || strcmp(state, "approved") == 0)
	{
		if (state != NULL && find_by_terms(screen->stream_id, row_terms, &key) != NULL)
			terms = row_terms;
		state = find_by_terms(screen->stream_id, terms, &key);
	}

	/* on plain nodes, the same key on another node is another row, whose own review does not count here */
	if (state == NULL && screen->decision == RA_REVIEW && ra_held_may_ask_nodes(screen) &&
		(ra_held_terms_kind(screen) == RA_TERMS_OF_ATTEMPT || screen->rs->fs.placement->citus != NULL))
	{
		state = find_elsewhere(screen, terms, &key);
		is_used = true;
	}
	if (state == NULL)
		return;
	if (strcmp(state, "approved") == 0)
	{
		if ((is_used || use_approval(screen, key, terms)) && screen->decision == RA_REVIEW)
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

bool
ra_held_may_ask_nodes(const RaScreen *screen)
{
	/* the functions are missing until the extension has been updated */
	return screen->rs->fs.placement != NULL && !ra_extension_is_older();
}

void
ra_held_note_branch(void)
{
	(void) set_config_option("risk_alert.commit_register", "local", PGC_USERSET, PGC_S_SESSION, GUC_ACTION_LOCAL,
							 true, 0, false);
}

/* Call _review_elsewhere(), which uses up an approval.  Returns the review's state and sets *key, or returns NULL. */
static char *
find_elsewhere(const RaScreen *screen, Datum terms, char **key)
{
	static SPIPlanPtr plan = NULL;
	const char *sql = "SELECT state, event_key FROM risk_alert_internal._review_elsewhere($1, $2, $3) WHERE state IS NOT NULL";
	Datum		values[] = {CStringGetTextDatum(screen->rs->fs.name), terms, rules_with_hits(screen)};
	MemoryContext cxt = CurrentMemoryContext;
	char	   *state = NULL;
	RaIdentity	caller;

	ra_become(ra_owner_of(ra_extension_relid("review")), &caller);
	SPI_connect();
	if (SPI_execute_plan(ra_kept_plan(&plan, sql, 3, (Oid[]) {TEXTOID, BYTEAOID, TEXTARRAYOID}), values, NULL,
						 false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not execute %s", sql);
	if (SPI_processed > 0)
	{
		state = MemoryContextStrdup(cxt, SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1));
		*key = MemoryContextStrdup(cxt, SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 2));
	}
	SPI_finish();
	ra_unbecome(&caller);
	if (state != NULL && strcmp(state, "approved") == 0)
		ra_held_note_branch();
	return state;
}

/* Return the state of the review that has these terms and is in force, and set *key; or return NULL */
static char *
find_by_terms(int32 stream_id, Datum terms, char **key)
{
	Relation	rel = table_open(ra_extension_relid("review"), AccessShareLock);
	Oid			index = ra_extension_relid("review_terms");
	ScanKeyData by_terms;

	ScanKeyInit(&by_terms, (AttrNumber) SPI_fnumber(rel->rd_att, "terms"), BTEqualStrategyNumber,
				F_BYTEAEQ, terms);
	return read_review(rel, systable_beginscan(rel, index, true, SnapshotSelf, 1, &by_terms),
					   stream_id, key);
}

/* Return the state of the review of a held attempt with this key, or NULL if none is in force */
static char *
find_by_key(int32 stream_id, char **key)
{
	Relation	rel = table_open(ra_extension_relid("review"), AccessShareLock);
	AttrNumber	id = (AttrNumber) SPI_fnumber(rel->rd_att, "event_id");
	ScanKeyData keys[2];

	ScanKeyInit(&keys[0], (AttrNumber) SPI_fnumber(rel->rd_att, "stream_id"), BTEqualStrategyNumber,
				F_INT4EQ, Int32GetDatum(stream_id));
	ScanKeyInit(&keys[1], id, BTEqualStrategyNumber, F_TEXTEQ,
				DirectFunctionCall1(ra_event_id_fn, CStringGetTextDatum(*key)));
	keys[1].sk_collation = TupleDescAttr(rel->rd_att, id - 1)->attcollation;
	return read_review(rel,
					   systable_beginscan(rel, ra_primary_key_index(rel), true, SnapshotSelf, 2, keys),
					   stream_id, key);
}

/*
 * Return the state of the first review of a held attempt that is in force, and end the scan.  With
 * SnapshotSelf, the scan sees the latest commits at any isolation level, and takes no predicate locks.
 */
static char *
read_review(Relation rel, SysScanDesc scan, int32 stream_id, char **key)
{
	TupleDesc	desc = RelationGetDescr(rel);
	char	   *state = NULL;
	HeapTuple	tuple;

	while (state == NULL && (tuple = systable_getnext(scan)) != NULL)
	{
		if (DatumGetInt32(column_value(tuple, desc, "stream_id")) != stream_id ||
			heap_attisnull(tuple, SPI_fnumber(desc, "terms"), desc) ||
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

	return ra_review_call(&plan, "SELECT risk_alert_internal._use_approval($1, $2, $3, $4)", 4,
						  (Oid[]) {INT4OID, TEXTOID, BYTEAOID, TEXTARRAYOID},
						  (Datum[]) {Int32GetDatum(screen->stream_id), CStringGetTextDatum(key), terms,
									 rules_with_hits(screen)});
}

/* Return the names of the rules that have found the row on a list, as a text array */
static Datum
rules_with_hits(const RaScreen *screen)
{
	ArrayBuildState *hits = initArrayResult(TEXTOID, CurrentMemoryContext, false);

	for (int i = 0; screen->scored && i < screen->score.nfired; i++)
	{
		const RaRule *rule = ra_score_fired(screen->rs, &screen->score, i);

		if (rule->hit_references != 0)
			(void) accumArrayResult(hits, CStringGetTextDatum(rule->expr.name), false, TEXTOID,
									CurrentMemoryContext);
	}
	return makeArrayResult(hits, CurrentMemoryContext);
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
