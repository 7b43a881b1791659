/*
 * held.c
 *	  Reviews of payments that cannot wait in their rows.
 *
 * A payment that needs a review and is paid at once fails with RA003.  Its transaction rolls back,
 * so the refusal reaches the worker in a file, like any refusal with an alert (refused.c).  The file
 * also has a digest of the payment's terms, with which the worker opens the review.
 *
 * Each later attempt with these terms meets that review: it is held while the review waits, and
 * refused if it was denied.  After an approval, one attempt passes, and uses it up in its own
 * transaction.  A verdict lasts for as long as the payment could have waited.
 *
 * If the attempt is an UPDATE, as when a draft is paid, the row outlives the rollback.  Its review is
 * then tied to the row: once the worker has opened it, it holds or denies the row whatever the new terms
 * are, and no other row can use its approval.
 *
 * The review of a stored row has such a digest too, but is never in force for an attempt.  It tells
 * whether the row is still what the analyst has approved, when it is tried again after a failure.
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
#include "miscadmin.h"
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
#include "screen/details.h"
#include "screen/refusal/held.h"
#include "screen/refusal/review.h"

/* The hits that a screen has found.  An approval covers them if its alert has these rules and pairs. */
typedef struct Hits
{
	const RaScreen *screen;
	Datum		rules;			/* text[]: the names of the rules that the analyst must have seen */
	Datum		pairs;			/* text[]: see RaHits */
	bool		coverable;		/* false if they could not be read, or a list test has a new one */
} Hits;

/* The latest transaction that has called ra_held_note_insert() */
static FullTransactionId inserting = {0};

static Datum terms_of(const RaScreen *screen, RaTermsKind kind, Datum earlier);
static RaTermsKind terms_kind(const RaScreen *screen);
static char *stored_key(const RaScreen *screen);
static char *find_by_terms(RaScreen *screen, RaTermsKind kind, char **key, Datum *terms);
static char *find_by_key(const RaScreen *screen, char **key);
static SysScanDesc scan_by_key(Relation rel, int32 stream_id, const char *key);
static HeapTuple next_in_force(Relation rel, SysScanDesc scan, int32 stream_id, const RaRow *open);
static char *read_review(Relation rel, HeapTuple tuple, char **key);
static Datum column_value(HeapTuple tuple, TupleDesc desc, const char *name);
static char *find_elsewhere(RaScreen *screen, char **node, char **key, Datum *terms);
static bool use_approval(const RaScreen *screen, const char *node, const char *key, Datum terms);
static bool is_approved_retry(RaScreen *screen);
static Datum read_terms(const RaScreen *screen, const char *key, const char *state);
static bool has_seen(const RaScreen *screen, Datum terms, bool all_rules);
static Hits find_hits(const RaScreen *screen, Datum terms, bool all_rules);
static void find_pairs(void *arg);


void
ra_held_note_insert(void)
{
	inserting = GetTopFullTransactionId();
}

Datum
ra_held_terms(const RaScreen *screen)
{
	return terms_of(screen, terms_kind(screen), (Datum) 0);
}

Datum
ra_stored_terms(const RaScreen *stored, const char *key, bool begins)
{
	return terms_of(stored, RA_TERMS_OF_ROW, begins ? (Datum) 0 : read_terms(stored, key, "waiting"));
}

/* Return the digest of the screened row's terms, followed by the items of ra_append_details() */
static Datum
terms_of(const RaScreen *screen, RaTermsKind kind, Datum earlier)
{
	int			level = ra_ruleset_settings(screen->rs);
	StringInfoData terms;

	initStringInfo(&terms);
	appendBinaryStringInfo(&terms, VARDATA(DatumGetPointer(ra_terms_digest(screen->rs, &screen->row, kind))), RA_TERMS_SIZE);
	ra_settings_leave(level);
	ra_append_details(screen, earlier, &terms);
	return PointerGetDatum(cstring_to_text_with_len(terms.data, terms.len));
}

/* Is a retry of the screened row known by the row's key? */
static RaTermsKind
terms_kind(const RaScreen *screen)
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
	char	   *key = screen->replaced != NULL ? stored_key(screen) : NULL;
	const char *state = NULL;
	char	   *node = NULL;
	Datum		terms = (Datum) 0;

	/* the updated row's own review comes first; if it is an approval, the terms must still match */
	if (key != NULL)
		state = find_by_key(screen, &key);
	if (screen->question.at_payout && screen->decision == RA_APPROVE && (state == NULL || strcmp(state, "approved") == 0))
		return;
	if (state != NULL && strcmp(state, "approved") == 0)
		state = find_by_terms(screen, RA_TERMS_OF_ROW, &key, &terms);
	if (state == NULL)
		state = find_by_terms(screen, terms_kind(screen), &key, &terms);

	/* on plain nodes, the same key on another node is another row, whose own review does not count here */
	if (state == NULL && screen->decision == RA_REVIEW && screen->rs->fs.placement != NULL &&
		(terms_kind(screen) == RA_TERMS_OF_ATTEMPT || screen->rs->fs.placement->citus != NULL))
		state = find_elsewhere(screen, &node, &key, &terms);
	if (state == NULL || strcmp(state, "approved") == 0)
	{
		if ((state != NULL ? use_approval(screen, node, key, terms) : is_approved_retry(screen)) &&
			screen->decision == RA_REVIEW)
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

void
ra_held_note_branch(void)
{
	(void) set_config_option("risk_alert.commit_register", "local", PGC_USERSET, PGC_S_SESSION, GUC_ACTION_LOCAL,
							 true, 0, false);
}

/* Return the key of the row that an UPDATE replaces */
static char *
stored_key(const RaScreen *screen)
{
	int			level = ra_settings_enter();
	char	   *key = ra_key_text(&screen->rs->fs, &screen->old_row);

	ra_settings_leave(level);
	return key;
}

/*
 * Return the state of the review in force whose attempt the screened row repeats, and set *key and *terms to those of
 * the review.  Of several, a denial comes first, and then the latest approval, whose analyst has
 * seen the most hits.  Returns NULL if there is none.  If a review differs only in a detail,
 * screen->changed_detail names that.
 */
static char *
find_by_terms(RaScreen *screen, RaTermsKind kind, char **key, Datum *terms)
{
	Relation	rel = table_open(ra_extension_relid("review"), AccessShareLock);
	AttrNumber	attno = (AttrNumber) SPI_fnumber(rel->rd_att, "terms");
	int			level = ra_ruleset_settings(screen->rs);
	Datum		lowest = ra_terms_digest(screen->rs, &screen->row, kind);
	char		highest[RA_TERMS_SIZE + RA_DETAIL_SIZE];
	Datum		own = (Datum) 0;
	char	   *state = NULL;
	TimestampTz best = DT_NOBEGIN;
	ScanKeyData range[2];
	SysScanDesc scan;
	HeapTuple	tuple;

	ra_settings_leave(level);
	memset(highest, 0xff, sizeof(highest));
	memcpy(highest, VARDATA(DatumGetPointer(lowest)), RA_TERMS_SIZE);
	ScanKeyInit(&range[0], attno, BTGreaterEqualStrategyNumber, F_BYTEAGE, lowest);
	ScanKeyInit(&range[1], attno, BTLessEqualStrategyNumber, F_BYTEALE,
				PointerGetDatum(cstring_to_text_with_len(highest, sizeof(highest))));
	scan = systable_beginscan(rel, ra_extension_relid("review_terms"), true, SnapshotSelf, 2, range);
	while ((tuple = next_in_force(rel, scan, screen->stream_id, NULL)) != NULL)
	{
		Datum		its_terms = PointerGetDatum(DatumGetByteaPCopy(column_value(tuple, rel->rd_att, "terms")));
		char	   *its_key;
		char	   *its_state = read_review(rel, tuple, &its_key);
		TimestampTz rank = strcmp(its_state, "denied") == 0 ? DT_NOEND :
			strcmp(its_state, "waiting") == 0 ? DT_NOBEGIN :
			DatumGetTimestampTz(column_value(tuple, rel->rd_att, "decided_at"));

		if (own == (Datum) 0)
			own = terms_of(screen, kind, (Datum) 0);
		if (ra_has_reviewed_details(screen, its_terms, own, &screen->changed_detail) && rank >= best)
		{
			best = rank;
			state = its_state;
			*key = its_key;
			*terms = its_terms;
		}
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return state;
}

/* Like find_by_terms(), for the reviews of the other nodes.  Also sets *node. */
static char *
find_elsewhere(RaScreen *screen, char **node, char **key, Datum *terms)
{
	static SPIPlanPtr plan = NULL;
	const char *sql = "SELECT node, state, event_key, terms FROM risk_alert_internal._reviews_elsewhere($1, $2)";
	Datum		own = ra_held_terms(screen);
	Datum		values[] = {CStringGetTextDatum(screen->rs->fs.name),
		PointerGetDatum(cstring_to_text_with_len(VARDATA(DatumGetPointer(own)), RA_TERMS_SIZE))};
	List	   *reviews = NIL;
	TupleDesc	desc;
	MemoryContext cxt = CurrentMemoryContext;
	RaIdentity	caller;
	ListCell   *lc;

	ra_become(ra_owner_of(ra_extension_relid("review")), &caller);
	SPI_connect();
	if (SPI_execute_plan(ra_kept_plan(&plan, sql, 2, (Oid[]) {TEXTOID, BYTEAOID}), values, NULL, false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not execute %s", sql);
	MemoryContextSwitchTo(cxt);
	desc = CreateTupleDescCopy(SPI_tuptable->tupdesc);
	for (uint64 i = 0; i < SPI_processed; i++)
		reviews = lappend(reviews, heap_copytuple(SPI_tuptable->vals[i]));
	SPI_finish();
	ra_unbecome(&caller);

	foreach(lc, reviews)
	{
		*terms = PointerGetDatum(DatumGetByteaPCopy(column_value(lfirst(lc), desc, "terms")));
		if (!ra_has_reviewed_details(screen, *terms, own, &screen->changed_detail))
			continue;
		*node = TextDatumGetCString(column_value(lfirst(lc), desc, "node"));
		*key = TextDatumGetCString(column_value(lfirst(lc), desc, "event_key"));
		return TextDatumGetCString(column_value(lfirst(lc), desc, "state"));
	}
	return NULL;
}

/* Return the state of the review of a held attempt with this key, or NULL if none is in force */
static char *
find_by_key(const RaScreen *screen, char **key)
{
	Relation	rel = table_open(ra_extension_relid("review"), AccessShareLock);
	SysScanDesc scan = scan_by_key(rel, screen->stream_id, *key);
	HeapTuple	tuple = next_in_force(rel, scan, screen->stream_id,
									  screen->transition.from != RA_PAID ? &screen->old_row : NULL);
	char	   *state = tuple != NULL ? read_review(rel, tuple, key) : NULL;

	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return state;
}

static SysScanDesc
scan_by_key(Relation rel, int32 stream_id, const char *key)
{
	AttrNumber	id = (AttrNumber) SPI_fnumber(rel->rd_att, "event_id");
	ScanKeyData keys[2];

	ScanKeyInit(&keys[0], (AttrNumber) SPI_fnumber(rel->rd_att, "stream_id"), BTEqualStrategyNumber,
				F_INT4EQ, Int32GetDatum(stream_id));
	ScanKeyInit(&keys[1], id, BTEqualStrategyNumber, F_TEXTEQ,
				DirectFunctionCall1(ra_event_id_fn, CStringGetTextDatum(key)));
	keys[1].sk_collation = TupleDescAttr(rel->rd_att, id - 1)->attcollation;
	return systable_beginscan(rel, ra_primary_key_index(rel), true, SnapshotSelf, 2, keys);
}

/*
 * Return the scan's next review of a held attempt that is in force, or NULL.  With SnapshotSelf, the scan sees the latest
 * commits at any isolation level, and takes no predicate locks.  If "open" is a row that is not paid yet, the denial of its
 * payout stays in force.  The event time tells that from the denial of an earlier attempt with the same key.
 */
static HeapTuple
next_in_force(Relation rel, SysScanDesc scan, int32 stream_id, const RaRow *open)
{
	TupleDesc	desc = RelationGetDescr(rel);
	HeapTuple	tuple;

	while ((tuple = systable_getnext(scan)) != NULL)
	{
		if (DatumGetInt32(column_value(tuple, desc, "stream_id")) != stream_id ||
			heap_attisnull(tuple, SPI_fnumber(desc, "terms"), desc) ||
			heap_attisnull(tuple, SPI_fnumber(desc, "in_force_until"), desc))
			continue;
		if (DatumGetTimestampTz(column_value(tuple, desc, "in_force_until")) >= GetCurrentTimestamp())
			break;
		if (open != NULL && open->timed && DatumGetTimestampTz(column_value(tuple, desc, "event_time")) == open->time &&
			strcmp(TextDatumGetCString(column_value(tuple, desc, "state")), "denied") == 0)
			break;
	}
	return tuple;
}

/* Return the state of a review, and set *key */
static char *
read_review(Relation rel, HeapTuple tuple, char **key)
{
	*key = TextDatumGetCString(column_value(tuple, rel->rd_att, "event_key"));
	return TextDatumGetCString(column_value(tuple, rel->rd_att, "state"));
}

/* Return a column of table review that is not NULL */
static Datum
column_value(HeapTuple tuple, TupleDesc desc, const char *name)
{
	bool		isnull;

	return heap_getattr(tuple, SPI_fnumber(desc, name), desc, &isnull);
}

/*
 * Use up an approval on "node", or here if that is NULL.  Returns false if another attempt was faster, or the row has a
 * new hit on a list.
 */
static bool
use_approval(const RaScreen *screen, const char *node, const char *key, Datum terms)
{
	static SPIPlanPtr plan = NULL;
	static SPIPlanPtr elsewhere = NULL;
	Hits		hits = find_hits(screen, terms, false);

	if (!hits.coverable)
		return false;
	if (node == NULL)
		return ra_review_call(&plan, "SELECT risk_alert_internal._use_approval($1, $2, $3, $4, $5)", 5,
							  (Oid[]) {INT4OID, TEXTOID, BYTEAOID, TEXTARRAYOID, TEXTARRAYOID},
							  (Datum[]) {Int32GetDatum(screen->stream_id), CStringGetTextDatum(key), terms, hits.rules, hits.pairs});
	ra_held_note_branch();
	return ra_review_call(&elsewhere, "SELECT risk_alert_internal._use_approval_on($1, $2, $3, $4, $5, $6)", 6,
						  (Oid[]) {TEXTOID, TEXTOID, TEXTOID, BYTEAOID, TEXTARRAYOID, TEXTARRAYOID},
						  (Datum[]) {CStringGetTextDatum(node), CStringGetTextDatum(screen->rs->fs.name),
									 CStringGetTextDatum(key), terms, hits.rules, hits.pairs});
}

/* Is the row a payment that was approved as it is now, and is tried again after it has failed? */
static bool
is_approved_retry(RaScreen *screen)
{
	const RaTransition *transition = &screen->transition;
	Datum		approved;
	Datum		own;

	if (screen->decision != RA_REVIEW || !ra_screen_is_complete(screen) ||
		!bms_is_empty(screen->score.unknown) ||
		(transition->from != RA_VOID && (transition->from != RA_PAID || transition->to != RA_OPEN)) ||
		(approved = read_terms(screen, stored_key(screen), "approved")) == (Datum) 0)
		return false;
	own = terms_of(screen, RA_TERMS_OF_ROW, (Datum) 0);
	return memcmp(VARDATA(DatumGetPointer(approved)), VARDATA(DatumGetPointer(own)), RA_TERMS_SIZE) == 0 &&
		ra_has_reviewed_details(screen, approved, own, &screen->changed_detail) &&
		has_seen(screen, approved, true);
}

/*
 * Return the terms of the review with this key, or 0 unless it has this state and is about the row
 * as it was stored: the row has waited for it, has used it, or is being paid.
 */
static Datum
read_terms(const RaScreen *screen, const char *key, const char *state)
{
	Relation	rel = table_open(ra_extension_relid("review"), AccessShareLock);
	TupleDesc	desc = RelationGetDescr(rel);
	SysScanDesc scan = scan_by_key(rel, screen->stream_id, key);
	HeapTuple	tuple = systable_getnext(scan);
	Datum		terms = (Datum) 0;

	if (tuple != NULL && !heap_attisnull(tuple, SPI_fnumber(desc, "terms"), desc) &&
		strcmp(TextDatumGetCString(column_value(tuple, desc, "state")), state) == 0 &&
		(heap_attisnull(tuple, SPI_fnumber(desc, "in_force_until"), desc) || screen->question.at_payout))
		terms = PointerGetDatum(DatumGetByteaPCopy(column_value(tuple, desc, "terms")));
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return terms;
}

bool
ra_approval_covers(const RaScreen *screen)
{
	return has_seen(screen, read_terms(screen, stored_key(screen), "approved"), false);
}

/* Has the stored row an approval whose analyst has seen its present hits?  See find_hits(). */
static bool
has_seen(const RaScreen *screen, Datum terms, bool all_rules)
{
	static SPIPlanPtr plan = NULL;
	Hits		hits = find_hits(screen, terms, all_rules);

	return hits.coverable &&
		ra_review_call(&plan, "SELECT risk_alert_internal._approval_covers($1, $2, $3, $4)", 4,
					   (Oid[]) {INT4OID, TEXTOID, TEXTARRAYOID, TEXTARRAYOID},
					   (Datum[]) {Int32GetDatum(screen->stream_id), CStringGetTextDatum(stored_key(screen)), hits.rules,
								  hits.pairs});
}

/*
 * Return the screened row's hits on lists, to compare them with the review that has these terms.
 * With "all_rules", each rule that speaks against the row counts as a hit.
 */
static Hits
find_hits(const RaScreen *screen, Datum terms, bool all_rules)
{
	ArrayBuildState *rules = initArrayResult(TEXTOID, CurrentMemoryContext, false);
	Hits		hits = {screen};

	for (int i = 0; screen->scored && i < screen->score.nfired; i++)
	{
		const RaRule *rule = ra_score_fired(screen->rs, &screen->score, i);

		if (ra_rule_finds_hits(rule) || (all_rules && ra_rule_accuses(rule)))
			(void) accumArrayResult(rules, CStringGetTextDatum(rule->expr.name), false, TEXTOID, CurrentMemoryContext);
	}
	hits.coverable = rules->nelems == 0 ||
		(ra_attempt(GetUserId(), find_pairs, &hits) == NULL && !ra_has_new_listing(screen, terms));
	hits.rules = makeArrayResult(rules, CurrentMemoryContext);
	if (hits.pairs == (Datum) 0)
		hits.pairs = PointerGetDatum(construct_empty_array(TEXTOID));
	return hits;
}

/* A step of ra_attempt(): set Hits.pairs */
static void
find_pairs(void *arg)
{
	Hits	   *hits = arg;
	int			level = ra_settings_enter_scoring();

	hits->pairs = ra_hits(hits->screen->rs, &hits->screen->score, RA_MAX_HITS).pairs;
	ra_settings_leave(level);
}

bool
ra_held_open_review(RaAlertDraft *draft, const char *terms, int len, TimestampTz refused_at)
{
	static SPIPlanPtr plan = NULL;

	/* an unchanged retry is the same event, whose earlier alert may be resolved */
	ra_alert_renew(draft);
	return ra_review_call(&plan, "SELECT risk_alert_internal._review_refused($1, $2, $3, $4, $5, $6, $7, $8)", 8,
						  (Oid[]) {INT4OID, TEXTOID, TIMESTAMPTZOID, INT8OID, BYTEAOID, TIMESTAMPTZOID, TEXTARRAYOID,
								   TEXTARRAYOID},
						  (Datum[]) {Int32GetDatum(draft->stream_id), draft->key,
									 TimestampTzGetDatum(draft->time), Int64GetDatum(draft->wait),
									 PointerGetDatum(cstring_to_text_with_len(terms, len)),
									 TimestampTzGetDatum(refused_at), draft->rules,
									 draft->hits.pairs != (Datum) 0 ? draft->hits.pairs :
									 PointerGetDatum(construct_empty_array(TEXTOID))});
}
