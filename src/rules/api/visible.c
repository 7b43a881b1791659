/*
 * visible.c
 *	  What row-level security lets the current user see of a stored event.
 *
 * Events and windows are read with the privileges of the table's owner, so no policy applies to
 * them.  To learn whether a policy hides any of these rows, they are counted twice under one
 * snapshot: as the current user, and as the owner.
 *
 * A policy cannot be applied to a refused row, of which only some columns are kept.  So such rows
 * count as hidden from every role that policies restrict.  The rows of an entity also count as hidden if the role may
 * not read the entity's columns, since it cannot count them.  So do the rows of computed entities, of nested features,
 * of hops() and of other streams.
 *
 * The same holds for all entities of a cluster-wide stream or a table of Citus.  The counts would
 * miss the rows of other plain nodes, and Citus applies FORCE ROW LEVEL SECURITY to the owner's count too.
 */
#include "postgres.h"

#include "executor/spi.h"
#include "miscadmin.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/rls.h"
#include "utils/snapmgr.h"

#include "features/compute/last.h"
#include "features/define/owner.h"
#include "features/load/refused_rows.h"
#include "features/reference/reference.h"
#include "features/table/equality.h"
#include "rules/api/visible.h"

static bool may_count(const RaFeatureSet *fs, const RaColumns *columns);
static bool misses_refused(const RaFeatureSet *fs, const RaLookup *lookup, const RaRow *row);
static bool sees_all(const RaFeatureSet *fs, const RaColumns *columns, const RaRow *row,
					 const RaColumns *given);
static int64 count_rows(const char *query, const RaColumns *columns, Datum *values,
						const char *nulls);

bool
ra_row_is_visible(const RaFeatureSet *fs, const RaRow *row)
{
	return sees_all(fs, &fs->key, row, &fs->key);
}

bool
ra_entities_are_visible(const RaFeatureSet *fs, const RaRow *row)
{
	ListCell   *lc;

	foreach(lc, ra_joined_tables(fs))
	{
		if (check_enable_rls(lfirst_oid(lc), InvalidOid, true) == RLS_ENABLED)
			return false;
	}
	for (const RaLookup *lookup = fs->lookups; lookup < fs->lookups + fs->nlookups; lookup++)
	{
		const RaColumns *columns = &fs->entities[lookup->entity].columns;

		if (fs->entities[lookup->entity].source != NULL)
			continue;
		if (columns->computed || lookup->columns.computed || ra_lookup_has_nested(fs, lookup) ||
			fs->entities[lookup->entity].hops != NULL || fs->placement != NULL)
		{
			if (check_enable_rls(fs->relid, InvalidOid, true) == RLS_ENABLED)
				return false;
		}
		else if (!may_count(fs, columns) || !sees_all(fs, columns, row, &lookup->columns) ||
				 misses_refused(fs, lookup, row))
			return false;
	}
	return true;
}

List *
ra_joined_tables(const RaFeatureSet *fs)
{
	List	   *tables = NIL;
	ListCell   *lc;

	for (int i = 0; i < fs->nreferences; i++)
	{
		const RaReference *reference = &fs->references[i];

		if (reference->error == NULL && !bms_is_empty(reference->columns))
			tables = lappend_oid(tables, reference->relid);
	}
	foreach(lc, fs->sources)
	{
		const RaFeatureSet *source = lfirst(lc);

		tables = list_concat(lappend_oid(tables, source->relid), ra_joined_tables(source));
	}
	return tables;
}

/* Does the current user have the privileges that sees_all() needs for these columns? */
static bool
may_count(const RaFeatureSet *fs, const RaColumns *columns)
{
	if (check_enable_rls(fs->relid, InvalidOid, true) != RLS_ENABLED ||
		pg_class_aclcheck(fs->relid, GetUserId(), ACL_SELECT) == ACLCHECK_OK)
		return true;
	for (int i = 0; i < columns->n; i++)
	{
		if (pg_attribute_aclcheck(fs->relid, columns->attnos[i], GetUserId(),
								  ACL_SELECT) != ACLCHECK_OK)
			return false;
	}
	return true;
}

/* Does the lookup count refused rows of this row's entity that the current user may not see? */
static bool
misses_refused(const RaFeatureSet *fs, const RaLookup *lookup, const RaRow *row)
{
	const RaEntity *entity = &fs->entities[lookup->entity];
	RaRebuild	wanted = {0};
	RaRefusedReader *reader;
	bool		found;
	int			ignored;

	if (entity->counts == RA_COUNTS_STORED ||
		check_enable_rls(fs->relid, InvalidOid, true) != RLS_ENABLED)
		return false;

	wanted.values = palloc(lookup->columns.n * sizeof(Datum));
	for (int i = 0; i < lookup->columns.n; i++)
	{
		bool		isnull;

		wanted.values[i] = ra_row_value(fs, row, lookup->columns.attnos[i], &isnull);
		if (isnull)
			return false;
	}
	SPI_connect();
	reader = ra_refused_rows_find(fs, entity, 1, &wanted, PG_INT64_MIN, PG_INT64_MAX,
								  GetActiveSnapshot());
	found = ra_refused_rows_next(reader, &ignored) != NULL;
	SPI_finish();
	return found;
}

/* Does the current user see all rows whose "columns" equal the "given" columns of this row? */
static bool
sees_all(const RaFeatureSet *fs, const RaColumns *columns, const RaRow *row, const RaColumns *given)
{
	StringInfoData query;
	RaIdentity	identity;
	Datum	   *values;
	char	   *nulls;
	int64		visible;
	int64		stored;

	if (check_enable_rls(fs->relid, InvalidOid, true) != RLS_ENABLED)
		return true;

	SPI_connect();
	values = palloc(columns->n * sizeof(Datum));
	nulls = palloc(columns->n);
	initStringInfo(&query);
	appendStringInfo(&query, "SELECT pg_catalog.count(*) FROM %s t WHERE true",
					 quote_qualified_identifier(get_namespace_name(get_rel_namespace(fs->relid)),
												get_rel_name(fs->relid)));
	for (int i = 0; i < columns->n; i++)
	{
		bool		isnull;

		values[i] = ra_row_value(fs, row, given->attnos[i], &isnull);
		nulls[i] = isnull ? 'n' : ' ';
		appendStringInfo(&query, " AND t.%s %s $%d", quote_identifier(columns->names[i]),
						 ra_equality_operator(columns->types[i]), i + 1);
	}
	visible = count_rows(query.data, columns, values, nulls);
	ra_owner_become(ra_owner_of(fs->relid), &identity);
	stored = count_rows(query.data, columns, values, nulls);
	ra_unbecome(&identity);
	SPI_finish();
	return visible == stored && (visible > 0 || fs->placement == NULL);
}

static int64
count_rows(const char *query, const RaColumns *columns, Datum *values, const char *nulls)
{
	bool		isnull;

	if (SPI_execute_with_args(query, columns->n, columns->types, values, nulls, true,
							  1) != SPI_OK_SELECT)
		elog(ERROR, "could not count rows: %s", query);
	return DatumGetInt64(SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &isnull));
}
