/*
 * insert.h
 *	  Writes rows of the extension's tables without running a statement per batch.
 */
#ifndef RA_INSERT_H
#define RA_INSERT_H

#include "postgres.h"

#include "access/htup.h"

typedef struct RaInsertColumn
{
	const char *name;
	Oid			type;
	bool		zero_is_null;	/* true to store 0 as NULL, as is always done for by-reference types */
} RaInsertColumn;

/*
 * Describes an insertion.  The caller keeps it in a static variable and sets all fields but
 * "state".
 */
typedef struct RaInsert
{
	const char *table;			/* name of the table, in schema risk_alert */
	const RaInsertColumn *columns;	/* the columns that the caller supplies; others get their defaults */
	int			ncolumns;
	bool		updates;		/* true if it is for ra_update_row() */
	struct RaInsertState *state;
} RaInsert;

/* Call begin, then row at most "room" times, then end, all within one SPI_connect() */
extern void ra_insert_begin(RaInsert *insert, int room);
extern void ra_insert_row(RaInsert *insert, const Datum *values);
extern void ra_insert_end(RaInsert *insert);

/*
 * Set the columns in a row that the caller has locked.  Returns false, and does nothing, if the
 * table needs an UPDATE statement.
 */
extern bool ra_update_row(RaInsert *update, HeapTuple old, const Datum *values);

#endif							/* RA_INSERT_H */
