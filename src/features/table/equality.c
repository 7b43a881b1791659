/*
 * equality.c
 *	  Finds the equality operator of a column's type, for generated queries.
 *
 * With our fixed search_path, a plain = finds only built-in operators, so citext would be compared
 * as text.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/pg_operator.h"
#include "fmgr.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/syscache.h"
#include "utils/typcache.h"

#include "features/table/equality.h"

PG_FUNCTION_INFO_V1(ra_equality);


const char *
ra_operator_text(Oid operator)
{
	HeapTuple	tuple = SearchSysCache1(OPEROID, ObjectIdGetDatum(operator));
	Form_pg_operator form;
	char	   *result;

	if (!HeapTupleIsValid(tuple))
		elog(ERROR, "cache lookup failed for operator %u", operator);
	form = (Form_pg_operator) GETSTRUCT(tuple);
	result = psprintf("OPERATOR(%s.%s)", quote_identifier(get_namespace_name(form->oprnamespace)),
					  NameStr(form->oprname));
	ReleaseSysCache(tuple);
	return result;
}

const char *
ra_equality_operator(Oid type)
{
	TypeCacheEntry *entry = lookup_type_cache(type, TYPECACHE_EQ_OPR);

	if (!OidIsValid(entry->eq_opr))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_FUNCTION),
				 errmsg("could not identify an equality operator for type %s", format_type_be(type))));
	return ra_operator_text(entry->eq_opr);
}

/*
 * risk_alert_internal._equals(type regtype): what stands between a column of this type and a text
 * in a query: "OPERATOR(pg_catalog.=) CAST($1 AS integer)"
 */
Datum
ra_equality(PG_FUNCTION_ARGS)
{
	/* a domain would have its constraints checked, and char without a length has length 1 */
	Oid			type = PG_GETARG_OID(0);

	if (!SearchSysCacheExists1(TYPEOID, ObjectIdGetDatum(type)))
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("type with OID %u does not exist", type)));
	type = getBaseType(type);
	PG_RETURN_TEXT_P(cstring_to_text(psprintf("%s CAST($1 AS %s)", ra_equality_operator(type),
											  format_type_extended(type, -1,
																   FORMAT_TYPE_TYPEMOD_GIVEN |
																   FORMAT_TYPE_FORCE_QUALIFY))));
}
