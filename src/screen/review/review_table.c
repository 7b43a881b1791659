/*
 * review_table.c
 *	  Looks up a payment's review in the table risk_alert.review.
 *
 * The scans use SnapshotSelf.  So they see the latest commits at any isolation level, and take no
 * predicate locks.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/stratnum.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/fmgroids.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/timestamp.h"

#include "alerts/draft.h"
#include "alerts/stopped.h"
#include "base/compat.h"
#include "base/extension.h"
#include "base/kept_plan.h"
#include "features/define/owner.h"
#include "features/eval/identity.h"
#include "screen/review/review_table.h"

/* The column of table review that begins its primary key */
#define REVIEW_STREAM_ID 1

static RaReview *find_by_key(int32 stream_id, const char *key, StrategyNumber strategy,
							 RegProcedure comparison);
static RaReview *read_review(HeapTuple tuple, TupleDesc desc);
static RaReview *read_verdict(HeapTuple tuple, TupleDesc desc);
static Datum value_of(HeapTuple tuple, TupleDesc desc, const char *name);
static Datum digest_in(Datum terms, int padding);

bool
ra_any_review(int32 stream_id)
{
	Relation	rel = table_open(ra_extension_relid("review"), AccessShareLock);
	ScanKeyData key;
	SysScanDesc scan;
	bool		found;

	ScanKeyInit(&key, REVIEW_STREAM_ID, BTEqualStrategyNumber, F_INT4EQ, Int32GetDatum(stream_id));
	scan = systable_beginscan(rel, ra_primary_key_index(rel), true, SnapshotSelf, 1, &key);
	found = systable_getnext(scan) != NULL;
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return found;
}

bool
ra_had_any_review(int32 stream_id)
{
	static int32 found_in = 0;

	if (found_in != stream_id && ra_any_review(stream_id))
		found_in = stream_id;
	return found_in == stream_id;
}

RaReview *
ra_review_of_key(int32 stream_id, const char *key)
{
	return find_by_key(stream_id, key, BTEqualStrategyNumber, F_INT4EQ);
}

RaReview *
ra_review_used_by(int32 stream_id, const char *key)
{
	Relation	rel = table_open(ra_extension_relid("review"), AccessShareLock);
	TupleDesc	desc = RelationGetDescr(rel);
	RaReview   *latest = NULL;
	ScanKeyData digest;
	SysScanDesc scan;
	HeapTuple	tuple;

	/* as in _key_digest() */
	ScanKeyInit(&digest, (AttrNumber) SPI_fnumber(desc, "used_by"), BTEqualStrategyNumber,
				F_BYTEAEQ, DirectFunctionCall1(sha256_bytea, CStringGetTextDatum(key)));
	scan = systable_beginscan(rel, ra_extension_relid("review_used"), true, SnapshotSelf, 1,
							  &digest);
	while ((tuple = systable_getnext(scan)) != NULL)
	{
		RaReview   *review = read_review(tuple, desc);

		if (DatumGetInt32(value_of(tuple, desc, "stream_id")) == stream_id &&
			(latest == NULL || review->decided_at > latest->decided_at))
			latest = review;
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return latest;
}

bool
ra_key_has_retired(int32 stream_id, const char *key)
{
	return find_by_key(stream_id, key, BTGreaterStrategyNumber, F_INT4GT) != NULL;
}

/*
 * Return a review under this key, or NULL. The strategy and operator compare its generation with 0,
 * which is the generation of a review that is not retired.
 */
static RaReview *
find_by_key(int32 stream_id, const char *key, StrategyNumber strategy, RegProcedure comparison)
{
	Relation	rel = table_open(ra_extension_relid("review"), AccessShareLock);
	TupleDesc	desc = RelationGetDescr(rel);
	AttrNumber	id = (AttrNumber) SPI_fnumber(desc, "event_id");
	int			generation = SPI_fnumber(desc, "generation");
	ScanKeyData keys[3];
	SysScanDesc scan;
	HeapTuple	tuple;
	RaReview   *review;

	ra_check_version();
	ScanKeyInit(&keys[0], (AttrNumber) SPI_fnumber(desc, "stream_id"), BTEqualStrategyNumber,
				F_INT4EQ, Int32GetDatum(stream_id));
	ScanKeyInit(&keys[1], id, BTEqualStrategyNumber, F_TEXTEQ,
				DirectFunctionCall1(ra_event_id_fn, CStringGetTextDatum(key)));
	keys[1].sk_collation = TupleDescAttr(desc, id - 1)->attcollation;
	ScanKeyInit(&keys[2], (AttrNumber) generation, strategy, comparison, Int32GetDatum(0));
	scan = systable_beginscan(rel, ra_primary_key_index(rel), true, SnapshotSelf, 3, keys);
	tuple = systable_getnext(scan);
	review = tuple != NULL ? read_review(tuple, desc) : NULL;
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return review;
}

List *
ra_reviews_of_terms(int32 stream_id, Datum terms)
{
	Relation	rel = table_open(ra_extension_relid("review"), AccessShareLock);
	TupleDesc	desc = RelationGetDescr(rel);
	AttrNumber	attno = (AttrNumber) SPI_fnumber(desc, "terms");
	List	   *reviews = NIL;
	ScanKeyData range[2];
	SysScanDesc scan;
	HeapTuple	tuple;

	ScanKeyInit(&range[0], attno, BTGreaterEqualStrategyNumber, F_BYTEAGE, digest_in(terms, 0));
	ScanKeyInit(&range[1], attno, BTLessEqualStrategyNumber, F_BYTEALE,
				digest_in(terms, RA_TERMS_SIZE));
	scan = systable_beginscan(rel, ra_extension_relid("review_terms"), true, SnapshotSelf, 2, range);
	while ((tuple = systable_getnext(scan)) != NULL)
	{
		RaReview   *review = read_review(tuple, desc);

		if (review->in_force && DatumGetInt32(value_of(tuple, desc, "stream_id")) == stream_id)
			reviews = lappend(reviews, review);
	}
	systable_endscan(scan);
	table_close(rel, AccessShareLock);
	return reviews;
}

List *
ra_reviews_elsewhere(const char *stream, Datum terms)
{
	static SPIPlanPtr plan = NULL;
	const char *sql = "SELECT * FROM risk_alert_internal._reviews_elsewhere($1, $2)";
	Datum		values[] = {CStringGetTextDatum(stream), digest_in(terms, 0)};
	MemoryContext cxt = CurrentMemoryContext;
	List	   *reviews = NIL;
	RaIdentity	caller;

	ra_become(ra_owner_of(ra_extension_relid("review")), &caller);
	SPI_connect();
	if (SPI_execute_plan(ra_kept_plan(&plan, sql, 2, (Oid[]) {TEXTOID, BYTEAOID}), values, NULL,
						 false, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not execute %s", sql);
	MemoryContextSwitchTo(cxt);
	for (uint64 i = 0; i < SPI_processed; i++)
	{
		RaReview   *review = read_verdict(SPI_tuptable->vals[i], SPI_tuptable->tupdesc);

		review->node = SPI_getvalue(SPI_tuptable->vals[i], SPI_tuptable->tupdesc, 1);
		reviews = lappend(reviews, review);
	}
	SPI_finish();
	ra_unbecome(&caller);
	return reviews;
}

static RaReview *
read_review(HeapTuple tuple, TupleDesc desc)
{
	RaReview   *review = read_verdict(tuple, desc);
	Datum		until = value_of(tuple, desc, "in_force_until");

	review->event_time = DatumGetTimestampTz(value_of(tuple, desc, "event_time"));
	review->decided_at = DatumGetTimestampTz(value_of(tuple, desc, "decided_at"));
	review->of_attempt = ra_is_refused(DatumGetInt64(value_of(tuple, desc, "wait")));
	review->is_used = review->of_attempt && review->state == RA_APPROVED &&
		(until == (Datum) 0 || review->terms == (Datum) 0);
	review->in_force = review->terms != (Datum) 0 &&
		DatumGetTimestampTz(until) >= GetCurrentTimestamp();
	review->is_ours = TransactionIdIsCurrentTransactionId(HeapTupleHeaderGetXmin(tuple->t_data));
	return review;
}

/* Read the columns that other nodes send too */
static RaReview *
read_verdict(HeapTuple tuple, TupleDesc desc)
{
	RaReview   *review = palloc0(sizeof(RaReview));
	char	   *state = TextDatumGetCString(value_of(tuple, desc, "state"));
	Datum		terms = value_of(tuple, desc, "terms");

	review->key = TextDatumGetCString(value_of(tuple, desc, "event_key"));
	review->state = strcmp(state, "waiting") == 0 ? RA_WAITING :
		strcmp(state, "approved") == 0 ? RA_APPROVED :
		strcmp(state, "denied") == 0 ? RA_DENIED : RA_VOIDED;
	review->terms = terms != (Datum) 0 ? PointerGetDatum(DatumGetByteaPCopy(terms)) : terms;
	return review;
}

/* Return the value of a column, or 0 if it is NULL */
static Datum
value_of(HeapTuple tuple, TupleDesc desc, const char *name)
{
	bool		isnull;
	Datum		value = SPI_getbinval(tuple, desc, SPI_fnumber(desc, name), &isnull);

	return isnull ? (Datum) 0 : value;
}

/* Return a bound for a scan of terms: their leading digest, plus "padding" bytes of 0xff */
static Datum
digest_in(Datum terms, int padding)
{
	char		bytes[2 * RA_TERMS_SIZE];

	memset(bytes, 0xff, sizeof(bytes));
	memcpy(bytes, VARDATA(DatumGetPointer(terms)), RA_TERMS_SIZE);
	return PointerGetDatum(cstring_to_text_with_len(bytes, RA_TERMS_SIZE + padding));
}
