/*
 * columns.h
 *	  Entity columns, and checks of a feature's columns and window length.
 */
#ifndef RA_COLUMNS_H
#define RA_COLUMNS_H

#include "postgres.h"

#include "access/attnum.h"
#include "fmgr.h"
#include "utils/relcache.h"
#include "utils/timestamp.h"

/*
 * Columns of the stream's root table, with the functions that hash and print their values.  The parts of an entity or
 * lookup may also be expressions (computed.h).
 */
typedef struct RaColumns
{
	int			n;
	AttrNumber *attnos;
	Oid		   *types;
	Oid		   *collations;
	FmgrInfo   *hash;			/* extended hash function of each type */
	FmgrInfo   *output;			/* output function of each type */
	char	  **names;
	int16	   *typlens;
	bool	   *typbyvals;
	bool		computed;		/* true if a part is an expression, or if there are no parts */
	bool		foreign;		/* true if the values select none of this stream's windows (source.c, hops.c) */
} RaColumns;

/* Build an RaColumns in the current memory context.  All types must have a hash function. */
extern RaColumns ra_columns_build(Relation rel, int n, const AttrNumber *attnos);

/* Build an RaColumns in steps: allocate n columns, then set each from a table column or explicitly */
extern RaColumns ra_columns_allocate(int n);
extern void ra_columns_set_column(RaColumns *columns, int i, Relation rel, AttrNumber attno);
extern void ra_columns_set(RaColumns *columns, int i, AttrNumber attno, const char *name, Oid type,
						   Oid collation);

/*
 * Do equal values of the type always have the same text?  True if equality implies identical bytes.
 * Also true for numeric and floats, because jsonb compares them as numbers.
 */
extern bool ra_text_is_unique(Oid type, Oid collation);

/* Split a window length into microseconds and months.  Raises an error if it is out of range. */
extern void ra_check_within(const Interval *within, int64 *span, int32 *span_months);

/* Raise an error unless a part of an entity, with this name, can have this type */
extern void ra_check_entity_type(const char *name, Oid type);

/* Raise an error unless the lookup columns are compatible with the entity's columns */
extern void ra_check_lookup(Relation rel, int n, const AttrNumber *entity,
							const AttrNumber *lookup);

/*
 * Does the table have a btree index that starts with these columns, followed by the time, and that
 * the planner can use for them?  If time_attno is 0, anything may follow.
 */
extern bool ra_entity_has_index(Relation rel, int n, const AttrNumber *attnos,
								AttrNumber time_attno);

/* Return the first such index, or InvalidOid */
extern Oid	ra_find_entity_index(Relation rel, int n, const AttrNumber *attnos,
								 AttrNumber time_attno);

#endif							/* RA_COLUMNS_H */
