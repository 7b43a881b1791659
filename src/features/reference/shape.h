/*
 * shape.h
 *	  The parts of a reference's match by which its table can be searched.
 */
#ifndef RA_REFERENCE_SHAPE_H
#define RA_REFERENCE_SHAPE_H

#include "postgres.h"

#include "fmgr.h"
#include "nodes/execnodes.h"

#include "core/name/name.h"

/* A part of the match with two operands: one of the row, and one of the event */
typedef struct RaShapePart
{
	Oid			opno;			/* the operator; InvalidOid for a function call */
	Oid			function;
	Oid			collation;
	Expr	   *row;
	Expr	   *event;
	bool		row_first;
} RaShapePart;

/* A part "row's value = event's value" */
typedef struct RaShapeKey
{
	ExprState  *row;
	ExprState  *event;
	FmgrInfo	row_hash;
	FmgrInfo	event_hash;
	Oid			collation;
} RaShapeKey;

/* How a row says for which of the event's values it may match */
typedef enum RaSpanKind
{
	RA_SPAN_NONE,
	RA_SPAN_BOUNDS,				/* low <= value, and perhaps value <= high */
	RA_SPAN_RANGE,				/* a range contains the value */
	RA_SPAN_NETWORK,			/* a network contains the address */
	RA_SPAN_PREFIX,				/* the text starts with a prefix */
	RA_SPAN_PATTERN				/* the text is LIKE a pattern */
} RaSpanKind;

typedef struct RaShape
{
	List	   *parts;			/* RaShapeParts */
	int			nkeys;
	RaShapeKey *keys;

	RaSpanKind	span;
	ExprState  *value;			/* the event's value that is tested against the span */
	ExprState  *low;			/* the row's lower bound, range, network or text */
	ExprState  *high;			/* the row's upper bound, or NULL */
	Oid			value_type;
	Oid			low_type;
	Oid			high_type;

	/* A part "name_score(event_name, row_name) >= threshold" (by_name.c), or NULLs */
	ExprState  *event_name;
	ExprState  *row_name;
	ExprState  *threshold;
	RaNameMethod method;

	bool		ranked;			/* true if the order of the rows does not depend on the event */
	bool		latest_first;	/* true if the rows are ordered by "low", descending */

	/* A column of the table that keys[0] compares, and whose changes are marked; or 0 */
	AttrNumber	key_attno;

	/* The column of the event that equals key_attno by event_operator, with the event on the left; or 0 */
	AttrNumber	event_attno;
	Oid			event_operator;

	/*
	 * If no event column does: the Param ID of an earlier reference's column of the same type that equals
	 * key_attno; or 0.
	 */
	int			earlier_paramid;
} RaShape;

/* Does the span have two ends? */
static inline bool
ra_shape_encloses(const RaShape *shape)
{
	return shape->span > RA_SPAN_BOUNDS || shape->high != NULL;
}

/*
 * Find the keys and the span in a planned match, in the current memory context.  The row's columns
 * are the Params of reference number "index".
 */
extern void ra_shape_find(RaShape *shape, Expr *match, int index, TupleDesc desc);

/* Does an expression read a column of reference number "index"?  And does it read nothing else? */
extern bool ra_reads_row(Node *node, int index);
extern bool ra_reads_only_row(Node *node, int index);

/*
 * Hash the keys of the candidate row or of the event.  *first is set to the hash of the first key.
 * Returns false if a key is NULL, so that nothing matches.
 */
extern bool ra_shape_hash(RaShape *shape, ExprContext *econtext, bool of_row, uint32 *hash,
						  uint32 *first);

/*
 * Map the candidate row's span, or the event's value, to integers that keep their order.  Different
 * values may get the same integer.  Both return false if nothing can match.
 */
extern bool ra_shape_span(RaShape *shape, ExprContext *econtext, uint64 *low, uint64 *high);
extern bool ra_shape_value(RaShape *shape, ExprContext *econtext, uint64 *value);

/* Convert a date or timestamp to microseconds in UTC, clamped to 64 bits */
extern int64 ra_shape_time(Datum value, Oid type);

#endif							/* RA_REFERENCE_SHAPE_H */
