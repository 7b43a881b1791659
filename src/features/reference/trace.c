/*
 * trace.c
 *	  Follows an entity back through references, to the values of a column of the stream.
 *
 * The payments of an owner and a currency are those of the accounts that have both.  So one query
 * reads the referenced table with all parts of the entity that it can answer, and further queries
 * follow the chain of keys to the event.  Only one reference is followed, since another, such as
 * one that has only the currency, may lead to most rows.
 *
 * The queries run as the reference's owner, who must not run an expression that somebody else has
 * written.  So an expression is used only if an index of the table has it.
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/transam.h"
#include "catalog/pg_am.h"
#include "catalog/pg_statistic.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/ruleutils.h"
#include "utils/syscache.h"

#include "features/define/computed.h"
#include "features/reference/query.h"
#include "features/reference/trace.h"

static Node *over_table(Node *node, void *unused);
static bool calls_user_function(Node *node, void *unused);
static bool is_user_function(Oid function, void *unused);
static int	sole_reference(const RaFeatureSet *fs, Node *expr);
static double count_distinct(Oid relid, Node *expr);
static bool index_serves(Relation index, const RaReference *reference, List *exprs);


Node *
ra_over_table(Node *expr)
{
	Node	   *converted = over_table(expr, NULL);

	/* planning evaluates constant calls as the current user, who must not run another role's function */
	if (!calls_user_function(converted, NULL))
		return (Node *) expression_planner((Expr *) converted);
	fix_opfuncids(converted);
	return converted;
}

/* A tree walker: is there a call of a function that is not built in? */
static bool
calls_user_function(Node *node, void *unused)
{
	return node != NULL && (check_functions_in_node(node, is_user_function, NULL) ||
							expression_tree_walker(node, calls_user_function, NULL));
}

/* The callback of check_functions_in_node() */
static bool
is_user_function(Oid function, void *unused)
{
	return function >= FirstNormalObjectId;
}

/* The mutator of ra_over_table() */
static Node *
over_table(Node *node, void *unused)
{
	const Param *param = (const Param *) node;

	if (ra_is_reference_param(node))
		return (Node *) makeVar(1, ra_paramid_attno(param->paramid), param->paramtype,
								param->paramtypmod, param->paramcollid, 0);
	return node != NULL ? expression_tree_mutator(node, over_table, unused) : NULL;
}

RaTrace *
ra_choose_trace(const RaFeatureSet *fs, const RaColumns *columns, bool potential)
{
	RaTrace    *traces = palloc0(Max(fs->nreferences, 1) * sizeof(RaTrace));
	RaTrace    *best = NULL;

	for (int i = 0; i < columns->n; i++)
	{
		const RaComputed *computed = ra_computed(fs, columns->attnos[i]);
		int			r = computed != NULL ? sole_reference(fs, computed->parsed) : -1;
		Node	   *expr;
		double		distinct;
		int			place;

		if (r < 0)
			continue;
		expr = ra_over_table(computed->parsed);
		if (!IsA(expr, Var) && !potential && !ra_reference_has_index(&fs->references[r], list_make1(expr)))
			continue;
		distinct = count_distinct(fs->references[r].relid, expr);
		place = distinct > traces[r].distinct && traces[r].distinct > 0 ? 0 : list_length(traces[r].parts);
		traces[r].reference = &fs->references[r];
		traces[r].parts = list_insert_nth_int(traces[r].parts, place, i);
		traces[r].exprs = list_insert_nth(traces[r].exprs, place, expr);
		traces[r].distinct = place == 0 ? distinct : traces[r].distinct;
	}

	/* without statistics, the part that the user has named first is taken for the most selective */
	for (RaTrace *it = traces; it < traces + fs->nreferences; it++)
	{
		if (it->parts == NIL)
			continue;
		it->indexed = ra_reference_has_index(it->reference, it->exprs);
		if (best == NULL || (it->distinct > 0 && best->distinct > 0 ? it->distinct > best->distinct :
							 linitial_int(it->parts) < linitial_int(best->parts)))
			best = it;
	}
	return best;
}

/* Return the index of the only reference that an expression reads, if keys link it to the event; else -1 */
static int
sole_reference(const RaFeatureSet *fs, Node *expr)
{
	List	   *params = ra_reference_params(expr, NIL);
	int			r = params != NIL ? ra_paramid_reference(linitial_node(Param, params)->paramid) : -1;
	ListCell   *lc;

	foreach(lc, params)
	{
		if (ra_paramid_reference(lfirst_node(Param, lc)->paramid) != r)
			return -1;
	}
	return r >= 0 && !contain_var_clause(expr) && ra_reference_first(fs, &fs->references[r]) != NULL ? r : -1;
}

/* Estimate the distinct values of a column.  Returns 0 without statistics, and for an expression. */
static double
count_distinct(Oid relid, Node *expr)
{
	HeapTuple	tuple = !IsA(expr, Var) ? NULL :
		SearchSysCache3(STATRELATTINH, ObjectIdGetDatum(relid), Int16GetDatum(((Var *) expr)->varattno),
						BoolGetDatum(get_rel_relkind(relid) == RELKIND_PARTITIONED_TABLE));
	double		distinct;

	if (!HeapTupleIsValid(tuple))
		return 0;
	distinct = ((Form_pg_statistic) GETSTRUCT(tuple))->stadistinct;
	ReleaseSysCache(tuple);

	/* a negative number is a share of the rows, so it grows with the table */
	return distinct < 0 ? -distinct * 1e9 : distinct;
}

Datum
ra_trace_keys(const RaFeatureSet *fs, const RaTrace *trace, const Datum *values, Snapshot snapshot)
{
	Datum	   *arrays = palloc(list_length(trace->parts) * sizeof(Datum));

	for (int i = 0; i < list_length(trace->parts); i++)
		arrays[i] = values[list_nth_int(trace->parts, i)];
	return ra_reference_first_keys(fs, trace->reference,
								   ra_reference_keys(trace->reference, trace->exprs, arrays, snapshot),
								   snapshot);
}

bool
ra_reference_has_index(const RaReference *reference, List *exprs)
{
	Relation	rel = table_open(reference->relid, AccessShareLock);
	bool		found = false;
	ListCell   *lc;

	foreach(lc, RelationGetIndexList(rel))
	{
		Relation	index = index_open(lfirst_oid(lc), AccessShareLock);

		found |= index_serves(index, reference, exprs);
		index_close(index, AccessShareLock);
	}
	table_close(rel, NoLock);
	return found;
}

/* Does the index have all matchable rows, and the first of "exprs" as a key that only other "exprs" precede? */
static bool
index_serves(Relation index, const RaReference *reference, List *exprs)
{
	List	   *computed = RelationGetIndexExpressions(index);
	int			next = 0;

	if (!index->rd_index->indisvalid ||
		(index->rd_rel->relam != BTREE_AM_OID && index->rd_rel->relam != HASH_AM_OID) ||
		!predicate_implied_by(RelationGetIndexPredicate(index), reference->row_conditions, false))
		return false;
	for (int k = 0; k < index->rd_index->indnkeyatts; k++)
	{
		AttrNumber	attno = index->rd_index->indkey.values[k];
		Node	   *key = attno != 0 ? ra_reference_var(reference, attno) : list_nth(computed, next++);

		if (equal(key, linitial(exprs)))
			return true;
		if (!list_member(exprs, key))
			break;
	}
	return false;
}

char *
ra_reference_sql(const RaReference *reference, Node *expr, bool qualified)
{
	return deparse_expression(expr, deparse_context_for(reference->name, reference->relid), qualified, false);
}

Node *
ra_reference_var(const RaReference *reference, AttrNumber attno)
{
	Form_pg_attribute att = TupleDescAttr(reference->desc, attno - 1);

	return (Node *) makeVar(1, attno, att->atttypid, att->atttypmod, att->attcollation, 0);
}
