/*
 * columns.c
 *	  Columns that windows are kept for, and how long they are.
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "access/nbtree.h"
#include "catalog/pg_am.h"
#include "catalog/pg_class.h"
#include "catalog/pg_index.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_type.h"
#include "datatype/timestamp.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/syscache.h"
#include "utils/timestamp.h"
#include "utils/typcache.h"

#include "features/define/columns.h"
#include "features/define/hash.h"

/*
 * A set of columns, in the current context
 */
RaColumns
ra_columns_build(Relation rel, int n, const AttrNumber *attnos)
{
	RaColumns	columns = ra_columns_allocate(n);

	for (int i = 0; i < n; i++)
		ra_columns_set_column(&columns, i, rel, attnos[i]);
	return columns;
}

RaColumns
ra_columns_allocate(int n)
{
	return (RaColumns) {
		.n = n,
		.attnos = palloc(n * sizeof(AttrNumber)),
		.types = palloc(n * sizeof(Oid)),
		.collations = palloc(n * sizeof(Oid)),
		.hash = palloc0(n * sizeof(FmgrInfo)),
		.output = palloc0(n * sizeof(FmgrInfo)),
		.names = palloc(n * sizeof(char *)),
		.typlens = palloc(n * sizeof(int16)),
		.typbyvals = palloc(n * sizeof(bool))
	};
}

void
ra_columns_set_column(RaColumns *columns, int i, Relation rel, AttrNumber attno)
{
	Form_pg_attribute att = TupleDescAttr(RelationGetDescr(rel), attno - 1);

	ra_columns_set(columns, i, attno, NameStr(att->attname), att->atttypid, att->attcollation);
}

void
ra_columns_set(RaColumns *columns, int i, AttrNumber attno, const char *name, Oid type,
			   Oid collation)
{
	Oid			output;
	bool		varlena;

	columns->attnos[i] = attno;
	columns->types[i] = getBaseType(type);
	columns->collations[i] = collation;
	columns->names[i] = pstrdup(name);
	get_typlenbyval(type, &columns->typlens[i], &columns->typbyvals[i]);
	ra_hash_lookup(columns->types[i], &columns->hash[i], CurrentMemoryContext);
	getTypeOutputInfo(columns->types[i], &output, &varlena);
	fmgr_info(output, &columns->output[i]);
}

bool
ra_text_is_unique(Oid type, Oid collation)
{
	TypeCacheEntry *entry = lookup_type_cache(type, TYPECACHE_BTREE_OPFAMILY);
	Oid			equal_image;

	/* as jsonb has them, these are equal as numbers */
	if (type == NUMERICOID || type == FLOAT4OID || type == FLOAT8OID)
		return true;
	if (!OidIsValid(entry->btree_opf))
		return false;
	equal_image = get_opfamily_proc(entry->btree_opf, entry->btree_opintype, entry->btree_opintype,
									BTEQUALIMAGE_PROC);
	return OidIsValid(equal_image) &&
		DatumGetBool(OidFunctionCall1Coll(equal_image, collation,
										  ObjectIdGetDatum(entry->btree_opintype)));
}

void
ra_check_within(const Interval *within, int64 *span, int32 *span_months)
{
	const int64 longest = INT64CONST(3653) * USECS_PER_DAY; /* 10 years */
	bool		negative = within->month < 0 || within->day < 0 || within->time < 0;
	bool		too_long = within->month > 120 || within->day > 3653 || within->time > longest;

	*span = 0;
	*span_months = 0;
	if (!negative && !too_long)
	{
		*span_months = within->month;
		*span = within->day * USECS_PER_DAY + within->time;
		too_long = *span + (within->month * longest) / 120 > longest;
	}
	if (negative || too_long || (*span_months == 0 && *span < USECS_PER_SEC))
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 negative ? errmsg("within must be positive in all its parts") :
				 too_long ? errmsg("within must be at most 10 years") :
				 errmsg("within must be at least 1 second"),
				 errdetail("It is %s.", DatumGetCString(DirectFunctionCall1(interval_out,
																			IntervalPGetDatum(within)))),
				 errhint("Use an interval such as '1 hour' or '30 days'.")));
}

void
ra_check_entity_type(const char *name, Oid declared)
{
	Oid			type = getBaseType(declared);
	TypeCacheEntry *typcache;

	/* entities are read from the table by arrays of their values, and shown as text */
	if (type_is_rowtype(type) || !OidIsValid(get_array_type(type)))
		ereport(ERROR,
				(errcode(ERRCODE_DATATYPE_MISMATCH),
				 errmsg("column \"%s\" cannot be an entity: type %s is composed of other values",
						name, format_type_be(declared)),
				 errdetail("An entity is a single value, or several columns."),
				 errhint("Use a column of another type, such as one generated from a part of this one.")));

	typcache = lookup_type_cache(type, TYPECACHE_HASH_EXTENDED_PROC | TYPECACHE_EQ_OPR);
	if (!OidIsValid(typcache->hash_extended_proc) || !OidIsValid(typcache->eq_opr))
		ereport(ERROR,
				(errcode(ERRCODE_DATATYPE_MISMATCH),
				 errmsg("column \"%s\" cannot be an entity: values of type %s cannot be hashed",
						name, format_type_be(declared)),
				 errhint("Use a column of another type, such as text or bigint.")));
}

void
ra_check_lookup(Relation rel, int n, const AttrNumber *entity, const AttrNumber *lookup)
{
	for (int i = 0; i < n; i++)
	{
		Form_pg_attribute e = TupleDescAttr(RelationGetDescr(rel), entity[i] - 1);
		Form_pg_attribute l = TupleDescAttr(RelationGetDescr(rel), lookup[i] - 1);
		Oid			etype = getBaseType(e->atttypid);
		Oid			ltype = getBaseType(l->atttypid);

		if (etype == VARCHAROID)
			etype = TEXTOID;
		if (ltype == VARCHAROID)
			ltype = TEXTOID;
		if (etype != ltype || e->attcollation != l->attcollation)
			ereport(ERROR,
					(errcode(ERRCODE_DATATYPE_MISMATCH),
					 errmsg("lookup column \"%s\" cannot stand for entity column \"%s\"",
							NameStr(l->attname), NameStr(e->attname)),
					 etype != ltype ?
					 errdetail("Its type is %s, the other's %s.",
							   format_type_be(l->atttypid), format_type_be(e->atttypid)) :
					 errdetail("Its collation is \"%s\", the other's \"%s\".",
							   get_collation_name(l->attcollation),
							   get_collation_name(e->attcollation)),
					 errhint("Both columns must have the same type and collation.")));
	}
}

/* Is the index a valid btree, and are its indexes on all partitions valid? */
static bool
is_valid_btree(Oid indexid)
{
	HeapTuple	tuple = SearchSysCache1(RELOID, ObjectIdGetDatum(indexid));
	bool		result;
	ListCell   *lc;

	if (!HeapTupleIsValid(tuple))
		return false;
	result = ((Form_pg_class) GETSTRUCT(tuple))->relam == BTREE_AM_OID;
	ReleaseSysCache(tuple);
	foreach(lc, result ? find_all_inheritors(indexid, NoLock, NULL) : NIL)
	{
		/* a partition may have been dropped meanwhile */
		tuple = SearchSysCache1(INDEXRELID, ObjectIdGetDatum(lfirst_oid(lc)));
		if (!HeapTupleIsValid(tuple))
			continue;
		result = result && ((Form_pg_index) GETSTRUCT(tuple))->indisvalid;
		ReleaseSysCache(tuple);
	}
	return result;
}

/*
 * Can the planner use an index's i-th column for our conditions on the table's column?  They use
 * the column's collation, and its type's default operator: = for an entity or key, > for the time.
 */
static bool
serves_column(Relation rel, HeapTuple index, int i, AttrNumber attno, bool equality)
{
	Form_pg_attribute att = TupleDescAttr(RelationGetDescr(rel), attno - 1);
	const oidvector *collations;
	const oidvector *classes;
	TypeCacheEntry *type;
	bool		isnull;

	if (((Form_pg_index) GETSTRUCT(index))->indkey.values[i] != attno)
		return false;
	collations = (oidvector *)
		DatumGetPointer(SysCacheGetAttr(INDEXRELID, index, Anum_pg_index_indcollation, &isnull));
	classes = (oidvector *)
		DatumGetPointer(SysCacheGetAttr(INDEXRELID, index, Anum_pg_index_indclass, &isnull));
	type = lookup_type_cache(getBaseType(att->atttypid), TYPECACHE_EQ_OPR | TYPECACHE_GT_OPR);
	return (!OidIsValid(collations->values[i]) || collations->values[i] == att->attcollation) &&
		op_in_opfamily(equality ? type->eq_opr : type->gt_opr,
					   get_opclass_family(classes->values[i]));
}

/* Does the index start with these columns in any order, followed by the time unless that is 0? */
static bool
serves_columns(Relation rel, HeapTuple index, int n, const AttrNumber *attnos,
			   AttrNumber time_attno)
{
	if (((Form_pg_index) GETSTRUCT(index))->indnkeyatts < n + (time_attno != 0) ||
		!heap_attisnull(index, Anum_pg_index_indpred, NULL) ||
		(time_attno != 0 && !serves_column(rel, index, n, time_attno, false)))
		return false;
	for (int i = 0; i < n; i++)
	{
		int			j = 0;

		while (j < n && !serves_column(rel, index, j, attnos[i], true))
			j++;
		if (j == n)
			return false;
	}
	return true;
}

bool
ra_entity_has_index(Relation rel, int n, const AttrNumber *attnos, AttrNumber time_attno)
{
	return OidIsValid(ra_find_entity_index(rel, n, attnos, time_attno));
}

Oid
ra_find_entity_index(Relation rel, int n, const AttrNumber *attnos, AttrNumber time_attno)
{
	List	   *indexes = RelationGetIndexList(rel);
	Oid			found = InvalidOid;
	ListCell   *lc;

	foreach(lc, indexes)
	{
		HeapTuple	tuple = SearchSysCache1(INDEXRELID, ObjectIdGetDatum(lfirst_oid(lc)));

		if (!HeapTupleIsValid(tuple))
			continue;
		if (serves_columns(rel, tuple, n, attnos, time_attno) && is_valid_btree(lfirst_oid(lc)))
			found = lfirst_oid(lc);
		ReleaseSysCache(tuple);
		if (OidIsValid(found))
			break;
	}
	list_free(indexes);
	return found;
}
