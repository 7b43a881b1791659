/*
 * layout.h
 *	  Capture layouts: the columns that an event in the queue carries.
 */
#ifndef RA_LAYOUT_H
#define RA_LAYOUT_H

#include "postgres.h"

#include "access/attnum.h"
#include "access/tupdesc.h"

typedef struct RaLayout
{
	int32		layout_id;		/* 0 if made by ra_layout_make() */
	int			n;				/* number of columns */
	AttrNumber *attnums;		/* their numbers in the root table */
	TupleDesc	desc;			/* describes a row image, with one attribute per column */
	Size		len;			/* length of the description; 0 if there is none */
	char	   *description;	/* precedes the data of each event with layout_id 0 */
} RaLayout;

/* Load a layout into cxt; NULL if the ID is unknown or one of its types has been dropped */
extern RaLayout *ra_layout_load(int32 layout_id, MemoryContext cxt);

/*
 * Build a self-describing layout from those columns of layout_id (0: all columns) that the root
 * table still has, with their current types
 */
extern RaLayout *ra_layout_make(int32 layout_id, Oid root, MemoryContext cxt);

/*
 * Return the layout's column types, indexed by attribute number - 1, with InvalidOid for columns
 * that it lacks; NULL if the ID is unknown
 */
extern Oid *ra_layout_types(int32 layout_id, int *natts);

/*
 * Convert a value to another type through its text form; false if the new type rejects the text or
 * the old type has been dropped
 */
extern bool ra_layout_convert(Oid from, Oid to, Datum value, Datum *converted);

/*
 * Consume the description at the start of an event's data.  Returns a negative ID by which this
 * process can load the layout.
 */
extern int32 ra_layout_described(char **data, uint32 *len);

#endif							/* RA_LAYOUT_H */
