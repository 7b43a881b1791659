/*
 * has_rows.h
 *	  Tells whether a referenced table is empty, without waiting for it or keeping it locked.
 */
#ifndef RA_HAS_ROWS_H
#define RA_HAS_ROWS_H

#include "postgres.h"

/*
 * Has the table, or a partition, a committed row?  *known is false if none was found, but one of
 * them is locked or its rows are not on this server.
 */
extern bool ra_table_has_rows(Oid root, bool *known);

#endif							/* RA_HAS_ROWS_H */
