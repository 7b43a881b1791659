/*
 * text_hash.c
 *	  A GIN operator class for equality searches on text of any length.
 *
 * Entities consist of user values.  A B-tree index rejects long values, which would lose the alert,
 * and a hash index gets slower with each duplicate.  This operator class indexes a 64-bit hash of
 * the text, so a frequent value is stored once, with a posting tree of its rows.  The server
 * rechecks the text itself when it fetches the rows.
 */
#include "postgres.h"

#include "access/gin.h"
#include "common/hashfn.h"
#include "fmgr.h"

#include "base/compat.h"

PG_FUNCTION_INFO_V1(ra_text_hash_value);
PG_FUNCTION_INFO_V1(ra_text_hash_query);
PG_FUNCTION_INFO_V1(ra_text_hash_consistent);

/*
 * Return the text's hash as the only index key.  Equal texts have equal bytes, because a
 * nondeterministic collation cannot be a database's default.
 */
static Datum *
hash_of(Datum value, int32 *nkeys)
{
	text	   *t = DatumGetTextPP(value);
	Datum	   *key = palloc(sizeof(Datum));

	*key = Int64GetDatum((int64) hash_bytes_extended((unsigned char *) VARDATA_ANY(t),
													 VARSIZE_ANY_EXHDR(t), 0));
	*nkeys = 1;
	return key;
}

/*
 * risk_alert_internal._text_hash_value(text, internal): GIN's extractValue
 */
Datum
ra_text_hash_value(PG_FUNCTION_ARGS)
{
	PG_RETURN_POINTER(hash_of(PG_GETARG_DATUM(0), (int32 *) PG_GETARG_POINTER(1)));
}

/*
 * risk_alert_internal._text_hash_query(text, internal, smallint, ...): GIN's extractQuery; the
 * only strategy is equality
 */
Datum
ra_text_hash_query(PG_FUNCTION_ARGS)
{
	PG_RETURN_POINTER(hash_of(PG_GETARG_DATUM(0), (int32 *) PG_GETARG_POINTER(1)));
}

/*
 * risk_alert_internal._text_hash_consistent(internal, smallint, text, integer, internal,
 * internal, ...): GIN's consistent
 */
Datum
ra_text_hash_consistent(PG_FUNCTION_ARGS)
{
	const bool *check = (const bool *) PG_GETARG_POINTER(0);
	bool	   *recheck = (bool *) PG_GETARG_POINTER(5);

	*recheck = true;
	PG_RETURN_BOOL(check[0]);
}
