/*
 * signature.c
 *	  Hashes of all that the features of a period depend on.
 *
 * Kept features are stale if one of these hashes has changed.  Hashes of several features or rows
 * are combined regardless of their order, because a changed rule set loads its features in another
 * order than the present one.
 *
 * A row is identified by its TID and xmin.  Any UPDATE therefore makes the features stale, which is
 * necessary because an UPDATE also hides when the row arrived.  This also detects changes that
 * bypass the capture trigger.
 */
#include "postgres.h"

#include "access/commit_ts.h"
#include "access/transam.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "executor/spi.h"
#include "nodes/nodeFuncs.h"
#include "utils/builtins.h"
#include "utils/datum.h"
#include "utils/lsyscache.h"

#include "backtest/kept/signature.h"
#include "base/citus.h"
#include "features/define/owner.h"
#include "features/define/placement.h"
#include "features/overlay/xact_cache.h"
#include "features/reference/reference.h"
#include "rules/load/loader.h"

static uint64 hash_text(const char *string);
static uint64 hash_definition(const RaFeatureRow *row);
static uint64 hash_code(const RaFeatureSet *fs);
static bool unnumber_features(Node *node, void *natts);
static uint64 hash_hidden(const RaFeatureSet *fs, const RaHidden *hidden);
static void require_local(const RaFeatureSet *fs, bool local);
static uint64 hash_rows(Oid reader, const char *table, const char *where, int64 from, int64 to);
static char *in_period(Oid relid, AttrNumber time_attno);


int64
ra_sign_features(const RaBacktest *test)
{
	const RaFeatureSet *fs = &test->history.rs->fs;
	RaUnseen	unseen = ra_unseen(test->history.rs, ra_inputs_of_features(fs).columns, NIL);
	uint64		sum = hash_code(fs) +
		hash_combine64(hash_hidden(fs, &unseen.inserted), hash_hidden(fs, &unseen.updated));
	ListCell   *lc;

	/* hash only the catalog rows from which the features were loaded, as their stamps show */
	foreach(lc, test->features)
	{
		const RaFeatureRow *row = lfirst(lc);

		for (int f = 0; f < fs->nfeatures; f++)
		{
			if (fs->features[f].stamp == ((uint64) row->feature_id << 32 | row->xmin))
				sum += hash_combine64(hash_definition(row), fs->features[f].result_type);
		}
	}
	sum += hash_text(psprintf("%d %d %d %d", fs->nfeatures, ra_scorer_of(fs->relid),
							  ra_screen_checks_later(fs->relid), track_commit_timestamp));
	return (int64) sum;
}

static uint64
hash_text(const char *string)
{
	return string == NULL ? 0 :
		hash_bytes_extended((const unsigned char *) string, (int) strlen(string), 0);
}

/* Hash the arguments with which create_feature() defined a feature */
static uint64
hash_definition(const RaFeatureRow *row)
{
	const char *texts[] = {row->name, row->function, row->value, row->filter, row->counts,
	row->since, row->entity_sql, row->lookup_sql};
	int64		numbers[] = {row->within.month, row->within.day, row->within.time, row->delay.day,
	row->delay.time, row->include_current, row->source_id, row->last, row->owner};
	uint64		hash = hash_bytes_extended((const unsigned char *) numbers, sizeof(numbers), 0);
	ListCell   *lc;

	for (int i = 0; i < lengthof(texts); i++)
		hash = hash_combine64(hash, hash_text(texts[i]));
	foreach(lc, list_concat_copy(row->entity, row->lookup))
		hash = hash_combine64(hash, hash_text(lfirst(lc)));
	return hash;
}

/* Hash the compiled expressions of features, with their columns, functions and references */
static uint64
hash_code(const RaFeatureSet *fs)
{
	static const char *const catalogs[] = {"pg_proc AS t", "pg_enum AS t"};
	RaInputs	inputs = ra_inputs_of_features(fs);
	bool		calls_users = false;
	TupleDesc	desc = fs->row->tts_tupleDescriptor;
	List	   *distinct = NIL;
	StringInfoData code;
	uint64		sum = 0;
	ListCell   *lc;

	initStringInfo(&code);
	foreach(lc, ra_feature_expressions(fs))
	{
		Node	   *expr = copyObjectImpl(((ExprState *) lfirst(lc))->expr);

		(void) unnumber_features(expr, &desc->natts);
		distinct = list_append_unique(distinct, expr);
	}
	foreach(lc, distinct)
	{
		resetStringInfo(&code);
		ra_append_function_versions(&code, lfirst(lc));
		calls_users |= code.len > 0;
		sum += hash_text(psprintf("%s %s", nodeToString(lfirst(lc)), code.data));
	}
	for (int attno = -1; (attno = bms_next_member(inputs.columns, attno)) >= 0;)
		sum += hash_text(psprintf("%d %u %u", attno, TupleDescAttr(desc, attno - 1)->atttypid,
								  TupleDescAttr(desc, attno - 1)->attcollation));
	for (int r = 0; r < fs->nreferences; r++)
	{
		if ((inputs.references & (1U << r)) == 0)
			continue;

		/*
		 * Skip the reference's ID at the start of its identity, since a changed rule set lacks it.
		 */
		sum += hash_text(strstr(fs->references[r].identity, " of "));
		calls_users |= fs->references[r].calls_users;
	}

	/* hash all user-defined functions and enums, since nothing records which of them a user's function uses */
	for (int i = 0; calls_users && i < lengthof(catalogs); i++)
		sum += hash_rows(BOOTSTRAP_SUPERUSERID, catalogs[i],
						 psprintf("oid >= %d", FirstNormalObjectId), 0, 0);
	foreach(lc, fs->sources)
		sum += hash_code(lfirst(lc));
	return sum;
}

/*
 * Clear the attribute numbers of nested features, which follow those of the columns.  They depend on the order in which
 * features were loaded, and so must not be hashed.
 */
static bool
unnumber_features(Node *node, void *natts)
{
	if (node != NULL && IsA(node, Var) && ((Var *) node)->varattno > *(int *) natts)
		((Var *) node)->varattno = ((Var *) node)->varattnosyn = 0;
	return expression_tree_walker(node, unnumber_features, natts);
}

int64
ra_sign_label(const RaBacktest *test)
{
	uint64		sum = hash_hidden(&test->history.rs->fs, &test->history.late);

	return sum == 0 ? 0 : (int64) hash_combine64(sum, test->history.delay);
}

/* Hash the hidden columns that features read, with their earlier values.  Returns 0 if none. */
static uint64
hash_hidden(const RaFeatureSet *fs, const RaHidden *hidden)
{
	Bitmapset  *read = bms_intersect(hidden->columns, ra_inputs_of_features(fs).columns);
	uint64		hash = 0;

	for (int attno = -1; (attno = bms_next_member(read, attno)) >= 0;)
	{
		Form_pg_attribute att = TupleDescAttr(fs->row->tts_tupleDescriptor, attno - 1);

		hash = hash_combine64(hash_combine64(hash, attno), hidden->nulls[attno] ? 0 :
							  datum_image_hash(hidden->values[attno], att->attbyval, att->attlen));
	}
	return hash;
}

int64
ra_sign_rows(RaFeatureSet *fs, int64 from, int64 to)
{
	int64		first = ra_time_before(from, ra_longest_window(fs));
	uint32		references = ra_inputs_of_features(fs).references;
	bool		counts_refused = false;
	uint64		sum = 0;
	ListCell   *lc;

	require_local(fs, !ra_is_spread(fs));
	for (int r = 0; r < fs->nreferences; r++)
	{
		const RaReference *reference = &fs->references[r];
		Oid			relid;
		char	   *table;

		if ((references & (1U << r)) == 0)
			continue;
		foreach(lc, reference->relids)
			require_local(fs, get_rel_relkind(lfirst_oid(lc)) != RELKIND_FOREIGN_TABLE &&
						  ra_citus_table(lfirst_oid(lc)) == NULL);
		relid = ra_table_storage(reference->relid);
		table = quote_qualified_identifier(get_namespace_name(get_rel_namespace(relid)),
										   get_rel_name(relid));
		sum += hash_rows(ra_owner_of(relid), psprintf("%s AS t", table),
						 in_period(reference->relid, reference->time_attno), PG_INT64_MIN, to);
	}
	sum += hash_rows(ra_owner_of(fs->relid), ra_table_sql(fs, RA_OWN_GROUP, RA_ANY_SHARD),
					 in_period(fs->relid, fs->time_attno), first, to);

	/* also hash removals of partitions: a reattached one has the same rows, but other arrivals */
	sum += hash_rows(BOOTSTRAP_SUPERUSERID, "risk_alert.row_change AS t",
					 psprintf("stream_id = %d AND kind = 'P' AND last_day >= $1::date"
							  " AND first_day < $2", fs->stream_id), first, to);
	for (int i = 0; i < fs->nentities; i++)
		counts_refused |= fs->entities[i].counts != RA_COUNTS_STORED;
	if (counts_refused)
		sum += hash_rows(BOOTSTRAP_SUPERUSERID, "risk_alert.refused_event AS t",
						 psprintf("stream_id = %d AND event_time >= $1 AND event_time < $2",
								  fs->stream_id), first, to);
	foreach(lc, fs->sources)
		sum += (uint64) ra_sign_rows(lfirst(lc), first, to);
	return (int64) sum;
}

/* Raise an error unless "local" is true, meaning that the rows to hash are on this server */
static void
require_local(const RaFeatureSet *fs, bool local)
{
	if (!local)
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("features that read stream \"%s\" cannot be kept", fs->name),
				 errdetail("They read rows of other servers, whose changes would go unnoticed.")));
}

/*
 * Hash the rows of a FROM item "t" that meet a condition, in which $1 and $2 are the period.
 *
 * The query subtracts two age() results, because that is the fastest way to get xmin as a number.
 * It also counts the rows whose records in commit_order have been pruned, because pruning can
 * change their order of arrival.
 */
static uint64
hash_rows(Oid reader, const char *table, const char *where, int64 from, int64 to)
{
	uint64		pruned = ra_commit_order_pruned_until();
	char	   *sql = psprintf("SELECT concat_ws(' ', bit_xor(hashtidextended(t.ctid,"
							   " t.tableoid::int8 << 32 |"
							   " (age(t.xmin)::int8 - (SELECT age('3'::xid))) & 4294967295)), %s)"
							   " FROM %s WHERE %s",
							   pruned == 0 || pruned == PG_UINT64_MAX ? "0" :
							   "count(*) FILTER (WHERE age(t.xmin) >= (SELECT age($3)))",
							   table, where);
	Datum		args[] = {TimestampTzGetDatum(from < MIN_TIMESTAMP ? DT_NOBEGIN : from),
	TimestampTzGetDatum(to), TransactionIdGetDatum((TransactionId) pruned)};
	RaIdentity	caller;

	ra_owner_become(reader, &caller);
	if (SPI_execute_with_args(sql, 3, (Oid[]) {TIMESTAMPTZOID, TIMESTAMPTZOID, XIDOID}, args, NULL,
							  true, 0) != SPI_OK_SELECT)
		elog(ERROR, "could not read %s", table);
	ra_unbecome(&caller);
	return hash_text(SPI_getvalue(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1));
}

/*
 * Return a condition for hash_rows() that restricts column time_attno to the period, or "true" if
 * time_attno is 0.
 */
static char *
in_period(Oid relid, AttrNumber time_attno)
{
	const char *time = time_attno == 0 ? NULL :
		quote_identifier(get_attname(relid, time_attno, false));

	return time == NULL ? "true" : psprintf("t.%s >= $1 AND t.%s < $2", time, time);
}
