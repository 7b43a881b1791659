/*
 * shape.c
 *	  The parts of a reference's match by which its table can be searched.
 *
 * The match is taken apart at AND.  Hashable equalities between the row and the event are keys.  One
 * further part may be a span: an interval, range, network or prefix of the row that must contain a
 * value of the event.  Keys and span only select candidates, which are then tested with the whole
 * match.  So they may select too many, and all spans can be reduced to intervals of 64-bit integers.
 * Users' indexes store these integers through reference_span(), so the mapping must never change.
 */
#include "postgres.h"

#include <sys/socket.h>

#include <math.h>

#include "access/transam.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_type.h"
#include "common/hashfn.h"
#include "executor/executor.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "utils/builtins.h"
#include "utils/date.h"
#include "utils/fmgroids.h"
#include "utils/fmgrprotos.h"
#include "utils/inet.h"
#include "utils/lsyscache.h"
#include "utils/rangetypes.h"
#include "utils/timestamp.h"
#include "utils/typcache.h"

#include "base/compat.h"
#include "features/reference/reference.h"

#define SIGN_BIT (UINT64CONST(1) << 63)

/* Types whose values are mapped to integers in the same way */
typedef enum Scale
{
	SCALE_NONE, SCALE_NUMBER, SCALE_TIME, SCALE_ADDRESS, SCALE_BYTES
} Scale;

typedef RaShapePart Part;

PG_FUNCTION_INFO_V1(ra_reference_span);

static bool read_part(Node *node, int index, Part *part);
static void add_key(RaShape *shape, const Part *part, TupleDesc desc);
static bool are_interchangeable(Oid a, Oid b);
static bool collations_agree(Oid a, Oid b);
static void find_span(RaShape *shape, const List *parts);
static RaSpanKind containment(const Part *part);
static int	bound_side(const Part *part);
static void set_span(RaShape *shape, RaSpanKind kind, const Part *low, const Part *high);
static Oid	type_of(const Expr *expr);
static Scale scale_of(Oid type);
static void range_span(Datum range, uint64 *low, uint64 *high);
static uint64 ordinal(Datum value, Oid type, bool upper);
static uint64 number_ordinal(Datum value, Oid type);
static uint64 address_ordinal(Datum value, bool upper);
static uint64 bytes_ordinal(const char *bytes, Size length, bool upper);


void
ra_shape_find(RaShape *shape, Expr *match, int index, TupleDesc desc)
{
	List	   *parts = NIL;
	ListCell   *lc;

	foreach(lc, make_ands_implicit(match))
	{
		Part	   *part = palloc(sizeof(Part));

		if (read_part(lfirst(lc), index, part))
			parts = lappend(parts, part);
	}
	shape->keys = palloc0((list_length(parts) + 1) * sizeof(RaShapeKey));
	foreach(lc, parts)
		add_key(shape, lfirst(lc), desc);
	find_span(shape, parts);
	shape->parts = parts;
}

static bool
read_part(Node *node, int index, Part *part)
{
	List	   *args;

	if (IsA(node, OpExpr))
	{
		*part = (Part) {((OpExpr *) node)->opno, get_opcode(((OpExpr *) node)->opno),
			((OpExpr *) node)->inputcollid};
		args = ((OpExpr *) node)->args;
	}
	else if (IsA(node, FuncExpr))
	{
		*part = (Part) {InvalidOid, ((FuncExpr *) node)->funcid, ((FuncExpr *) node)->inputcollid};
		args = ((FuncExpr *) node)->args;
	}
	else
		return false;
	if (list_length(args) != 2)
		return false;
	part->row_first = ra_reads_row(linitial(args), index);
	part->row = list_nth(args, !part->row_first);
	part->event = list_nth(args, part->row_first);
	return ra_reads_only_row((Node *) part->row, index) &&
		!ra_reads_row((Node *) part->event, index) && !IsA(part->event, Const) &&
		func_strict(part->function);
}

bool
ra_reads_row(Node *node, int index)
{
	ListCell   *lc;

	foreach(lc, ra_reference_params(node, NIL))
	{
		if (ra_paramid_reference(lfirst_node(Param, lc)->paramid) == index)
			return true;
	}
	return false;
}

bool
ra_reads_only_row(Node *node, int index)
{
	List	   *params = ra_reference_params(node, NIL);
	ListCell   *lc;

	foreach(lc, params)
	{
		if (ra_paramid_reference(lfirst_node(Param, lc)->paramid) != index)
			return false;
	}
	return params != NIL && !contain_var_clause(node);
}


/*
 * Keys
 */

/* Add the part to the keys if it is a hashable equality.  One on a plain column goes first. */
static void
add_key(RaShape *shape, const Part *part, TupleDesc desc)
{
	Node	   *row = (Node *) part->row;
	Node	   *event = (Node *) part->event;
	RegProcedure hashes[2];
	RaShapeKey *key = &shape->keys[shape->nkeys];
	Form_pg_attribute att;
	Oid			type;

	if (!OidIsValid(part->opno) || !op_hashjoinable(part->opno, exprType(row)) ||
		!get_op_hash_functions(part->opno, &hashes[0], &hashes[1]))
		return;
	key->row = ExecInitExpr(part->row, NULL);
	key->event = ExecInitExpr(part->event, NULL);
	key->collation = part->collation;
	fmgr_info(hashes[!part->row_first], &key->row_hash);
	fmgr_info(hashes[part->row_first], &key->event_hash);
	shape->nkeys++;

	while (IsA(row, RelabelType))
		row = (Node *) ((RelabelType *) row)->arg;
	while (IsA(event, RelabelType))
		event = (Node *) ((RelabelType *) event)->arg;
	if (shape->key_attno != 0 || !IsA(row, Param))
		return;

	/* the table's trigger marks changes with the hash function of the column's type, so the key must hash alike */
	att = TupleDescAttr(desc, ra_paramid_attno(((Param *) row)->paramid) - 1);
	if (lookup_type_cache(att->atttypid, TYPECACHE_HASH_PROC)->hash_proc != key->row_hash.fn_oid ||
		!collations_agree(att->attcollation, part->collation))
		return;
	shape->key_attno = att->attnum;
	shape->keys[shape->nkeys] = shape->keys[0];
	shape->keys[0] = *key;
	*key = shape->keys[shape->nkeys];

	type = getBaseType(att->atttypid);
	shape->event_operator = part->row_first ? get_commutator(part->opno) : part->opno;
	if (!OidIsValid(shape->event_operator) || !OidIsValid(get_array_type(type)) ||
		!collations_agree(exprCollation(event), part->collation))
		return;
	if (IsA(event, Var))
		shape->event_attno = ((Var *) event)->varattno;
	else if (ra_is_reference_param(event) &&
			 (getBaseType(exprType(event)) == type ? part->opno == lookup_type_cache(type, TYPECACHE_EQ_OPR)->eq_opr :
			  are_interchangeable(getBaseType(exprType(event)), type) && part->opno < FirstNormalObjectId))
		shape->earlier_paramid = ((Param *) event)->paramid;
}

/* Are both types text types, or both integer types?  Schemas often mix them in keys. */
static bool
are_interchangeable(Oid a, Oid b)
{
	return ((a == TEXTOID || a == VARCHAROID) && (b == TEXTOID || b == VARCHAROID)) ||
		((a == INT2OID || a == INT4OID || a == INT8OID) && (b == INT2OID || b == INT4OID || b == INT8OID));
}

/* Do both collations consider the same values equal? */
static bool
collations_agree(Oid a, Oid b)
{
	return a == b || ((!OidIsValid(a) || get_collation_isdeterministic(a)) &&
					  (!OidIsValid(b) || get_collation_isdeterministic(b)));
}

bool
ra_shape_hash(RaShape *shape, ExprContext *econtext, bool of_row, uint32 *hash, uint32 *first)
{
	*hash = *first = 0;
	for (int i = 0; i < shape->nkeys; i++)
	{
		RaShapeKey *key = &shape->keys[i];
		bool		isnull;
		Datum		value = ExecEvalExpr(of_row ? key->row : key->event, econtext, &isnull);
		uint32		one;

		if (isnull)
			return false;
		one = DatumGetUInt32(FunctionCall1Coll(of_row ? &key->row_hash : &key->event_hash,
											   key->collation, value));
		*hash = i == 0 ? one : hash_combine(*hash, one);
		if (i == 0)
			*first = one;
	}
	return true;
}


/*
 * Spans
 */

/* Choose the span, preferring one with both ends.  Of mere lower bounds take the last, which is valid_from if given. */
static void
find_span(RaShape *shape, const List *parts)
{
	const Part *lower = NULL;
	ListCell   *lc;

	foreach(lc, parts)
	{
		const Part *part = lfirst(lc);
		ListCell   *other;

		if (containment(part) != RA_SPAN_NONE)
		{
			set_span(shape, containment(part), part, NULL);
			return;
		}
		if (bound_side(part) >= 0)
			continue;
		lower = part;
		foreach(other, parts)
		{
			const Part *upper = lfirst(other);

			if (bound_side(upper) > 0 && equal(upper->event, part->event))
			{
				set_span(shape, RA_SPAN_BOUNDS, part, upper);
				return;
			}
		}
	}
	if (lower != NULL)
		set_span(shape, RA_SPAN_BOUNDS, lower, NULL);
}

/* Does the part say that the row's range, network or prefix contains the event's value? */
static RaSpanKind
containment(const Part *part)
{
	bool		bytewise = collations_agree(part->collation, C_COLLATION_OID);

	switch (part->function)
	{
		case F_NETWORK_SUB:
		case F_NETWORK_SUBEQ:
			return !part->row_first ? RA_SPAN_NETWORK : RA_SPAN_NONE;
		case F_NETWORK_SUP:
		case F_NETWORK_SUPEQ:
			return part->row_first ? RA_SPAN_NETWORK : RA_SPAN_NONE;
		case F_RANGE_CONTAINS_ELEM:
		case F_ELEM_CONTAINED_BY_RANGE:
			/* a range type of a user's may have an order of its own */
			return type_is_range(type_of(part->row)) && type_of(part->row) < FirstNormalObjectId ?
				RA_SPAN_RANGE : RA_SPAN_NONE;
		case F_STARTS_WITH:
			return !part->row_first && bytewise ? RA_SPAN_PREFIX : RA_SPAN_NONE;
		case F_TEXTLIKE:
			return !part->row_first && bytewise ? RA_SPAN_PATTERN : RA_SPAN_NONE;
		default:
			return RA_SPAN_NONE;
	}
}

/* Is the row's operand a lower bound (-1) or an upper bound (1) of the event's, or neither (0)? */
static int
bound_side(const Part *part)
{
	Scale		scale = scale_of(type_of(part->row));
	const char *name;

	if (part->opno >= FirstNormalObjectId || !OidIsValid(part->opno) || scale == SCALE_NONE ||
		scale != scale_of(type_of(part->event)) ||
		(scale == SCALE_BYTES && part->collation != C_COLLATION_OID))
		return 0;
	name = get_opname(part->opno);
	if (strcmp(name, "<") == 0 || strcmp(name, "<=") == 0)
		return part->row_first ? -1 : 1;
	if (strcmp(name, ">") == 0 || strcmp(name, ">=") == 0)
		return part->row_first ? 1 : -1;
	return 0;
}

static void
set_span(RaShape *shape, RaSpanKind kind, const Part *low, const Part *high)
{
	shape->span = kind;
	shape->value = ExecInitExpr(low->event, NULL);
	shape->value_type = type_of(low->event);
	shape->low = ExecInitExpr(low->row, NULL);
	shape->low_type = type_of(low->row);
	if (high == NULL)
		return;
	shape->high = ExecInitExpr(high->row, NULL);
	shape->high_type = type_of(high->row);
}

static Oid
type_of(const Expr *expr)
{
	return getBaseType(exprType((const Node *) expr));
}

static Scale
scale_of(Oid type)
{
	switch (type)
	{
		case INT2OID:
		case INT4OID:
		case INT8OID:
		case FLOAT4OID:
		case FLOAT8OID:
		case NUMERICOID:
			return SCALE_NUMBER;
		case DATEOID:
		case TIMESTAMPOID:
		case TIMESTAMPTZOID:
			return SCALE_TIME;
		case INETOID:
		case CIDROID:
			return SCALE_ADDRESS;
		case TEXTOID:
			return SCALE_BYTES;
		default:
			return SCALE_NONE;
	}
}

bool
ra_shape_span(RaShape *shape, ExprContext *econtext, uint64 *low, uint64 *high)
{
	bool		isnull;
	Datum		value;

	*low = 0;
	*high = PG_UINT64_MAX;
	if (shape->span == RA_SPAN_NONE)
		return true;
	value = ExecEvalExpr(shape->low, econtext, &isnull);
	if (isnull)
		return false;
	if (shape->span == RA_SPAN_RANGE)
		range_span(value, low, high);
	else if (shape->span == RA_SPAN_PATTERN)
	{
		const char *pattern = TextDatumGetCString(value);

		*low = bytes_ordinal(pattern, strcspn(pattern, "%_\\"), false);
		*high = bytes_ordinal(pattern, strcspn(pattern, "%_\\"), true);
	}
	else
	{
		*low = ordinal(value, shape->low_type, false);
		if (shape->span != RA_SPAN_BOUNDS)
			*high = ordinal(value, shape->low_type, true);
	}
	if (shape->high != NULL)
	{
		value = ExecEvalExpr(shape->high, econtext, &isnull);
		if (isnull)
			return false;
		*high = ordinal(value, shape->high_type, true);
	}
	return *low <= *high;
}

static void
range_span(Datum range, uint64 *low, uint64 *high)
{
	RangeType  *value = DatumGetRangeTypeP(range);
	TypeCacheEntry *type = lookup_type_cache(RangeTypeGetOid(value), TYPECACHE_RANGE_INFO);
	RangeBound	lower;
	RangeBound	upper;
	bool		empty;

	range_deserialize(type, value, &lower, &upper, &empty);
	if (empty || !lower.infinite)
		*low = empty ? 1 : ordinal(lower.val, type->rngelemtype->type_id, false);
	if (empty || !upper.infinite)
		*high = empty ? 0 : ordinal(upper.val, type->rngelemtype->type_id, true);
}

bool
ra_shape_value(RaShape *shape, ExprContext *econtext, uint64 *value)
{
	bool		isnull = false;
	Datum		datum;

	*value = 0;
	if (shape->span == RA_SPAN_NONE)
		return true;
	datum = ExecEvalExpr(shape->value, econtext, &isnull);
	if (!isnull)
		*value = ordinal(datum, shape->value_type, false);
	return !isnull;
}

/* risk_alert.reference_span(low "any", high "any") returns int8range */
Datum
ra_reference_span(PG_FUNCTION_ARGS)
{
	LOCAL_FCINFO(call, 2);
	int64		bounds[2];

	for (int i = 0; i < 2; i++)
	{
		Oid			type = get_fn_expr_argtype(fcinfo->flinfo, i);

		type = getBaseType(type) == VARCHAROID ? TEXTOID : getBaseType(type);
		if (scale_of(type) == SCALE_NONE)
			ereport(ERROR,
					(errcode(ERRCODE_DATATYPE_MISMATCH),
					 errmsg("reference_span() cannot take type %s", format_type_be(type)),
					 errhint("Pass numbers, dates, timestamps, addresses or text.")));

		/* 63 bits, which leaves room for the exclusive upper bound */
		bounds[i] = (int64) (ordinal(PG_GETARG_DATUM(i), type, i == 1) >> 1) + PG_INT64_MIN / 2;
	}

	/* the constructor needs to know its result type, which is ours too */
	InitFunctionCallInfoData(*call, fcinfo->flinfo, 2, InvalidOid, NULL, NULL);
	call->args[0] = (NullableDatum) {Int64GetDatum(bounds[0])};
	call->args[1] = (NullableDatum) {Int64GetDatum(Max(bounds[0], bounds[1] + 1))};
	return range_constructor2(call);
}

/* Map a value to an integer of the same order.  With "upper", map the last value of a network or prefix. */
static uint64
ordinal(Datum value, Oid type, bool upper)
{
	switch (scale_of(type))
	{
		case SCALE_NUMBER:
			return number_ordinal(value, type);
		case SCALE_TIME:
			return (uint64) ra_shape_time(value, type) ^ SIGN_BIT;
		case SCALE_ADDRESS:
			return address_ordinal(value, upper);
		case SCALE_BYTES:
			{
				const text *string = DatumGetTextPP(value);

				return bytes_ordinal(VARDATA_ANY(string), VARSIZE_ANY_EXHDR(string), upper);
			}
		case SCALE_NONE:
			break;
	}
	elog(ERROR, "type %u has no order that a reference can use", type);
}

static uint64
number_ordinal(Datum value, Oid type)
{
	double		number;
	uint64		bits;

	if (type == NUMERICOID)
		number = DatumGetFloat8(DirectFunctionCall1(numeric_float8_no_overflow, value));
	else if (type == FLOAT8OID || type == FLOAT4OID)
		number = type == FLOAT8OID ? DatumGetFloat8(value) : DatumGetFloat4(value);
	else
		number = (double) (type == INT8OID ? DatumGetInt64(value) :
						   type == INT4OID ? DatumGetInt32(value) : DatumGetInt16(value));
	if (isnan(number))
		return PG_UINT64_MAX;
	if (number == 0)
		return SIGN_BIT;
	memcpy(&bits, &number, sizeof(bits));
	return number < 0 ? ~bits : bits | SIGN_BIT;
}

int64
ra_shape_time(Datum value, Oid type)
{
	int64		day;

	if (type != DATEOID)
		return DatumGetTimestamp(value);
	if (DATE_NOT_FINITE(DatumGetDateADT(value)))
		return DATE_IS_NOBEGIN(DatumGetDateADT(value)) ? PG_INT64_MIN : PG_INT64_MAX;
	day = DatumGetDateADT(value);
	return day >= PG_INT64_MAX / USECS_PER_DAY ? PG_INT64_MAX - 1 : day * USECS_PER_DAY;
}

/*
 * Map a network's first or last address to an integer.  IPv4 comes first.  Then come the IPv6 addresses
 * that begin with 80 zeros, such as ::ffff:192.0.2.1, and then the first 63 bits of the others.
 */
static uint64
address_ordinal(Datum value, bool upper)
{
	const inet *address = DatumGetInetPP(value);
	uint128		bits = 0;
	uint128		host = ip_bits(address) == 128 ? 0 : ~(uint128) 0 >> ip_bits(address);

	for (int i = 0; i < 16; i++)
		bits = bits << 8 | (i < ip_addrsize(address) ? ip_addr(address)[i] : 0);
	bits = upper ? bits | host : bits & ~host;
	if (ip_family(address) == PGSQL_AF_INET)
		return (uint64) (bits >> 66);
	return bits >> 48 == 0 ? SIGN_BIT >> 1 | (uint64) bits << 1 : SIGN_BIT | (uint64) (bits >> 65);
}

/* Map a string to the integer of its first eight bytes, padded with 0x00, or with 0xFF if "upper" is set */
static uint64
bytes_ordinal(const char *bytes, Size length, bool upper)
{
	uint64		result = 0;

	for (Size i = 0; i < sizeof(result); i++)
		result = result << 8 | (i < length ? (unsigned char) bytes[i] : upper ? 0xFF : 0);
	return result;
}
