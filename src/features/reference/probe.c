/*
 * probe.c
 *	  Finds a reference's row in an index of its table, without a query.
 *
 * The parts of the match that compare the row with the event become the conditions of an index scan
 * (table/index_scan.h).  So do those that table_index.c derives for two bounds, prefixes and
 * networks.  Each row of the scan is tested with the whole match, and the first in the reference's
 * order wins.  If that order is valid_from alone and the index has it, the scan ends after the
 * latest version.
 *
 * If no range lies inside another (shared_index.c), a B-tree on the lower bounds is several times
 * faster than GiST.  The scan steps back from the value until a range ends before it.
 *
 * A query (query.c) does the rest: it applies row-level security and column privileges, reports
 * missing privileges, compares names, and chooses among rows that tie by their primary key.
 */
#include "postgres.h"

#include "access/table.h"
#include "catalog/namespace.h"
#include "catalog/pg_operator.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "mb/pg_wchar.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "utils/acl.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/inet.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rls.h"
#include "utils/snapmgr.h"
#include "utils/sortsupport.h"
#include "utils/syscache.h"
#include "utils/typcache.h"

#include "base/citus.h"
#include "base/compat.h"
#include "base/extension.h"
#include "features/define/columns.h"
#include "features/eval/identity.h"
#include "features/reference/marks.h"
#include "features/reference/probe.h"
#include "features/reference/query.h"
#include "features/reference/shared_index.h"
#include "features/reference/table_index.h"
#include "features/table/index_scan.h"
#include "features/table/large_reads.h"

/* If a scan returns more rows, a query is likely to do better, with an index for order_by */
#define MAX_ROWS 64

/* An item of order_by */
typedef struct Order
{
	ExprState  *item;
	SortSupportData sort;
} Order;

typedef struct RaProbe
{
	List	   *conditions;		/* the RaScanConditions of the index scan */
	List	   *values;			/* for each condition, the ExprState of its comparison value */
	List	   *orders;
	RaScanPlan *plan;			/* plan of the scan; NULL until needed, since rules add columns while they load */
	RaScanCondition *lower;		/* condition on the lower bound, if a B-tree may serve two bounds; else NULL */
	int			lower_place;	/* index of that condition in "conditions" */
	RaScanPlan *backward;		/* plan of the backward scan on the lower bound; NULL until needed */
	bool		too_wide;		/* true if a scan has returned more than MAX_ROWS rows */
	List	   *traced;			/* the expressions that ra_probe_keys() has been given */
	List	   *traced_plans;	/* for each of them, an RaScanPlan */
	MemoryContext cxt;			/* holds the latest scan and its result */
} RaProbe;

static RaScanNeed need_for(const RaShape *shape, const RaShapePart *part);
static Expr *make_span(Expr *low, Expr *high);
static RaScanCondition *add_condition(RaProbe *probe, Expr *operand, Oid opno, Oid collation,
									  RaScanNeed need, ExprState *value);
static bool may_read_directly(const RaReference *reference);
static bool search(RaFeatureSet *fs, RaReference *reference, const RaReferenceRow **row);
static RaIndexScan *begin_backward(RaReference *reference, const Datum *values);
static bool ends_too_early(RaFeatureSet *fs, RaReference *reference, const RaReferenceRow *row);
static Datum list_prefixes(const RaShape *shape, Datum value);
static bool choose_row(RaFeatureSet *fs, RaReference *reference, RaIndexScan *scan, bool backward,
					   const RaReferenceRow **best);
static int	compare_rows(RaFeatureSet *fs, RaReference *reference, const RaReferenceRow *a,
						 const RaReferenceRow *b);
static int	compare_versions(const RaReference *reference, const RaReferenceRow *a,
							 const RaReferenceRow *b);


void
ra_probe_prepare(RaReference *reference)
{
	const RaShape *shape = &reference->shape;
	RaProbe    *probe = palloc0(sizeof(RaProbe));
	ListCell   *lc;

	foreach(lc, shape->parts)
	{
		const RaShapePart *part = lfirst(lc);
		Oid			opno = part->row_first || !OidIsValid(part->opno) ? part->opno :
			get_commutator(part->opno);
		RaScanCondition *condition;

		if (!OidIsValid(opno))
			continue;
		condition = add_condition(probe, part->row, opno, part->collation, need_for(shape, part),
								  ExecInitExpr(part->event, NULL));
		if (shape->high != NULL && shape->nkeys == 0 && part->row == shape->low->expr &&
			part->event == shape->value->expr && IsA(condition->operand, Var))
		{
			probe->lower = memcpy(palloc(sizeof(*condition)), condition, sizeof(*condition));
			probe->lower->need = RA_SCAN_REQUIRED;
			probe->lower_place = list_length(probe->conditions) - 1;
		}
	}
	if (shape->high != NULL)
		(void) add_condition(probe, make_span(shape->low->expr, shape->high->expr),
							 OID_RANGE_OVERLAP_OP, InvalidOid, RA_SCAN_SUFFICIENT,
							 ExecInitExpr(make_span(shape->value->expr, shape->value->expr), NULL));
	else if (ra_lists_prefixes(shape))
		add_condition(probe, shape->low->expr,
					  lookup_type_cache(shape->low_type, TYPECACHE_EQ_OPR)->eq_opr,
					  exprCollation((Node *) shape->low->expr), RA_SCAN_SUFFICIENT,
					  shape->value)->any = true;
	probe->cxt = AllocSetContextCreate(CurrentMemoryContext, "risk_alert probe",
									   ALLOCSET_DEFAULT_SIZES);
	reference->probe = probe;
}

/* How much does it matter that an index tests this part of the match? */
static RaScanNeed
need_for(const RaShape *shape, const RaShapePart *part)
{
	if (op_hashjoinable(part->opno, exprType((Node *) part->row)))
		return RA_SCAN_PART_OF_KEY;
	if (shape->low == NULL || part->row != shape->low->expr || part->event != shape->value->expr)
		return RA_SCAN_OPTIONAL;

	/* a lower bound alone leaves half of the table, unless the scan ends with its first row */
	return shape->span == RA_SPAN_RANGE || shape->span == RA_SPAN_NETWORK ||
		(shape->nkeys == 0 && shape->high == NULL && shape->latest_first) ? RA_SCAN_SUFFICIENT :
		RA_SCAN_OPTIONAL;
}

/* Return a call of reference_span(), as it is in the index that table_index.c advises */
static Expr *
make_span(Expr *low, Expr *high)
{
	Oid			function = GetSysCacheOid3(PROCNAMEARGSNSP, Anum_pg_proc_oid,
										   CStringGetDatum("reference_span"),
										   PointerGetDatum(buildoidvector((Oid[]) {ANYOID, ANYOID},
																		  2)),
										   ObjectIdGetDatum(get_namespace_oid(RA_EXTENSION,
																			  false)));

	low = (Expr *) ra_uncast((Node *) low);
	high = (Expr *) ra_uncast((Node *) high);
	return (Expr *) makeFuncExpr(function, INT8RANGEOID, list_make2(low, high), InvalidOid,
								 exprCollation((Node *) low), COERCE_EXPLICIT_CALL);
}

/* Add the scan condition "operand opno value", where the operand is an expression of the candidate row */
static RaScanCondition *
add_condition(RaProbe *probe, Expr *operand, Oid opno, Oid collation, RaScanNeed need,
			  ExprState *value)
{
	RaScanCondition *condition = ra_scan_condition(ra_candidate_columns((Node *) operand), opno,
												   collation, exprType((Node *) value->expr), need);

	probe->conditions = lappend(probe->conditions, condition);
	probe->values = lappend(probe->values, value);
	return condition;
}

void
ra_probe_add_order(RaReference *reference, ExprState *item, bool descending, bool nulls_first)
{
	Order	   *order = palloc0(sizeof(Order));
	TypeCacheEntry *type = lookup_type_cache(exprType((Node *) item->expr),
											 TYPECACHE_LT_OPR | TYPECACHE_GT_OPR);

	order->item = item;
	order->sort.ssup_cxt = CurrentMemoryContext;
	order->sort.ssup_collation = exprCollation((Node *) item->expr);
	order->sort.ssup_nulls_first = nulls_first;
	PrepareSortSupportFromOrderingOp(descending ? type->gt_opr : type->lt_opr, &order->sort);
	reference->probe->orders = lappend(reference->probe->orders, order);
}

void
ra_probe_forget(RaReference *reference)
{
	if (reference->probe != NULL)
		reference->probe->plan = reference->probe->backward = NULL;
}

/* Return the column of RaProbe.lower */
static inline AttrNumber
lower_column(const RaProbe *probe)
{
	return ((const Var *) probe->lower->operand)->varattno;
}

/* Is the match one that a B-tree can serve, on a table without partitions whose changes we see? */
static bool
has_plain_bounds(const RaReference *reference)
{
	return reference->probe != NULL && reference->probe->lower != NULL && reference->followed &&
		list_length(reference->relids) == 1;
}

bool
ra_probe_can_step_back(const RaReference *reference)
{
	Relation	rel;
	bool		found;

	if (!has_plain_bounds(reference) || ra_reference_pages(reference) <= RA_SMALL_TABLE_PAGES)
		return false;
	rel = table_open(reference->relid, AccessShareLock);
	found = ra_entity_has_index(rel, 0, NULL, lower_column(reference->probe));
	table_close(rel, NoLock);
	return found;
}

bool
ra_probe_find(RaFeatureSet *fs, RaReference *reference, const RaReferenceRow **row)
{
	RaProbe    *probe = reference->probe;
	MemoryContext caller;
	int			level;
	bool		found;

	if (probe == NULL || probe->conditions == NIL || probe->too_wide || reference->reads_xmin ||
		!may_read_directly(reference))
		return false;
	caller = MemoryContextSwitchTo(fs->cxt);
	if (probe->plan == NULL)
		probe->plan = ra_scan_plan(reference->relid, probe->conditions, reference->columns,
								   reference->shape.latest_first ? reference->time_attno : 0, true);
	if (probe->backward == NULL && has_plain_bounds(reference))
		probe->backward = ra_scan_plan(reference->relid, list_make1(probe->lower),
									   reference->columns, lower_column(probe), true);
	MemoryContextReset(probe->cxt);
	MemoryContextSwitchTo(probe->cxt);
	level = reference->no_settings ? -1 : ra_settings_enter();
	found = search(fs, reference, row);
	ra_settings_leave(level);
	MemoryContextSwitchTo(caller);
	return found;
}

bool
ra_probe_keys(const RaReference *reference, Node *expr, Datum array, ArrayBuildState *keys)
{
	RaProbe    *probe = reference->probe;
	Oid			type = getBaseType(exprType(expr));
	int64		pages;
	const RaScannedRow *row;
	RaIndexScan *scan;
	int			i = 0;

	if (probe == NULL || reference->row_conditions != NIL || !may_read_directly(reference) ||
		ARR_ELEMTYPE(DatumGetArrayTypeP(array)) != type)
		return false;
	while (i < list_length(probe->traced) && !equal(list_nth(probe->traced, i), expr))
		i++;
	if (i == list_length(probe->traced))
	{
		MemoryContext caller = MemoryContextSwitchTo(GetMemoryChunkContext(probe));
		RaScanCondition *condition = ra_scan_any(copyObject(expr),
												 lookup_type_cache(type, TYPECACHE_EQ_OPR)->eq_opr);

		probe->traced_plans = lappend(list_truncate(probe->traced_plans, i),
									  ra_scan_plan(reference->relid, list_make1(condition),
												   bms_make_singleton(reference->shape.key_attno),
												   0, false));
		probe->traced = lappend(probe->traced, copyObject(expr));
		MemoryContextSwitchTo(caller);
	}
	scan = ra_scan_begin(list_nth(probe->traced_plans, i), ra_table_storage(reference->relid),
						 &array, GetActiveSnapshot(), RA_NO_VERSIONS);
	if (scan == NULL)
		return false;
	pages = ra_pages_accessed();
	while ((row = ra_scan_next(scan)) != NULL)
	{
		if (!row->nulls[0])
			(void) accumArrayResult(keys, row->values[0], false, keys->element_type,
									keys->mcontext);
	}
	ra_scan_end(scan);
	ra_check_read("reference ", reference->name, 0, ra_pages_accessed() - pages);
	return true;
}

/* May the reference's owner read all rows and columns of its table? */
static bool
may_read_directly(const RaReference *reference)
{
	Oid			schema = get_rel_namespace(reference->relid);

	return OidIsValid(schema) && ra_may_use_schema(schema, reference->owner) &&
		pg_class_aclcheck(reference->relid, reference->owner, ACL_SELECT) == ACLCHECK_OK &&
		check_enable_rls(reference->relid, reference->owner, true) != RLS_ENABLED;
}

/* Do the work of ra_probe_find() */
static bool
search(RaFeatureSet *fs, RaReference *reference, const RaReferenceRow **row)
{
	RaProbe    *probe = reference->probe;
	Datum	   *values = palloc(list_length(probe->values) * sizeof(Datum));
	int64		pages;
	RaIndexScan *scan;
	bool		backward;
	bool		found;

	*row = NULL;
	for (int i = 0; i < list_length(probe->values); i++)
	{
		bool		isnull;

		/* all operators are strict */
		values[i] = ExecEvalExpr(list_nth(probe->values, i), fs->econtext, &isnull);
		if (isnull)
			return true;
		if (((RaScanCondition *) list_nth(probe->conditions, i))->any &&
			(values[i] = list_prefixes(&reference->shape, values[i])) == (Datum) 0)
			return false;
	}

	ra_reference_push_snapshot(reference);
	scan = begin_backward(reference, values);
	backward = scan != NULL;
	if (!backward)
		scan = ra_scan_begin(probe->plan, ra_table_storage(reference->relid), values,
							 GetActiveSnapshot(), RA_NO_VERSIONS);
	pages = ra_pages_accessed();
	found = scan != NULL && choose_row(fs, reference, scan, backward, row);
	ra_check_read("reference ", reference->name, 0, ra_pages_accessed() - pages);
	if (scan != NULL)
		ra_scan_end(scan);
	PopActiveSnapshot();
	return found;
}

/* Begin a scan of a B-tree back from the value, or return NULL if ranges may be nested */
static RaIndexScan *
begin_backward(RaReference *reference, const Datum *values)
{
	RaProbe    *probe = reference->probe;
	RaIndexScan *scan;

	if (probe->backward == NULL || !ra_shared_index_is_flat(reference) ||
		ra_reference_unreported(reference))
		return NULL;
	scan = ra_scan_begin(probe->backward, ra_table_storage(reference->relid),
						 &values[probe->lower_place], GetActiveSnapshot(), RA_NO_VERSIONS);
	if (scan == NULL || ra_scan_is_ordered(scan))
		return scan;
	ra_scan_end(scan);
	return NULL;
}

/* Does the row's range end before the event's value? */
static bool
ends_too_early(RaFeatureSet *fs, RaReference *reference, const RaReferenceRow *row)
{
	uint64		value;
	uint64		low;
	uint64		high;

	reference->candidate = row;
	return ra_shape_value(&reference->shape, fs->econtext, &value) &&
		ra_shape_span(&reference->shape, fs->econtext, &low, &high) && high < value;
}

/* Return an array of all prefixes of a text, or all networks of an address; 0 if too many */
static Datum
list_prefixes(const RaShape *shape, Datum value)
{
	bool		is_text = shape->span == RA_SPAN_PREFIX;
	ArrayBuildState *prefixes = initArrayResult(shape->low_type, CurrentMemoryContext, false);
	int			longest;

	value = PointerGetDatum(PG_DETOAST_DATUM_PACKED(value));
	if (VARSIZE_ANY(DatumGetPointer(value)) > RA_LONGEST_PREFIXED)
		return (Datum) 0;
	longest = DatumGetInt32(DirectFunctionCall1(is_text ? textlen : network_masklen, value));
	for (int n = 0; n <= longest; n++)
		(void) accumArrayResult(prefixes,
								DirectFunctionCall2(is_text ? text_left : cidr_set_masklen, value,
													Int32GetDatum(n)),
								false, shape->low_type, CurrentMemoryContext);
	return makeArrayResult(prefixes, CurrentMemoryContext);
}

/* Set *best to the first matching row in the reference's order.  False if a query has to choose. */
static bool
choose_row(RaFeatureSet *fs, RaReference *reference, RaIndexScan *scan, bool backward,
		   const RaReferenceRow **best)
{
	bool		latest_first = !backward && reference->shape.latest_first && ra_scan_is_ordered(scan);
	bool		tied = false;
	const RaScannedRow *next;

	for (int n = 0; (next = ra_scan_next(scan)) != NULL; n++)
	{
		RaReferenceRow *row = ra_reference_make_row(reference, next->values, next->nulls,
													CurrentMemoryContext);
		int			order = 1;

		if (n == MAX_ROWS)
		{
			reference->probe->too_wide = !backward;
			return false;
		}
		if (backward && ends_too_early(fs, reference, row))
			break;
		if (*best != NULL && latest_first && compare_versions(reference, row, *best) > 0)
			break;
		if (ra_reference_matches(fs, reference, row))
			order = *best == NULL ? -1 : compare_rows(fs, reference, row, *best);
		tied = order == 0 || (tied && order > 0);
		if (order < 0)
			*best = row;
		else
			pfree(row);
	}
	return !tied;
}

/* Compare two rows by order_by, and then by valid_from */
static int
compare_rows(RaFeatureSet *fs, RaReference *reference, const RaReferenceRow *a,
			 const RaReferenceRow *b)
{
	ListCell   *lc;

	foreach(lc, reference->probe->orders)
	{
		Order	   *order = lfirst(lc);
		NullableDatum x;
		NullableDatum y;
		int			result;

		reference->candidate = a;
		x.value = ExecEvalExpr(order->item, fs->econtext, &x.isnull);
		reference->candidate = b;
		y.value = ExecEvalExpr(order->item, fs->econtext, &y.isnull);
		result = ApplySortComparator(x.value, x.isnull, y.value, y.isnull, &order->sort);
		if (result != 0)
			return result;
	}
	return reference->time_attno != 0 ? compare_versions(reference, a, b) : 0;
}

/* Compare two rows by valid_from, which is not NULL, so that the later one comes first */
static int
compare_versions(const RaReference *reference, const RaReferenceRow *a, const RaReferenceRow *b)
{
	Form_pg_attribute att = TupleDescAttr(reference->desc, reference->time_attno - 1);
	Oid			type = att->attlen == sizeof(int32) ? DATEOID : TIMESTAMPOID;
	int64		x = ra_shape_time(a->values[reference->place[reference->time_attno]], type);
	int64		y = ra_shape_time(b->values[reference->place[reference->time_attno]], type);

	return (x < y) - (x > y);
}
