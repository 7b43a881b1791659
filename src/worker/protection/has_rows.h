/*
 * has_rows.h
 *	  Tells whether a referenced table is empty, without waiting for it or keeping it locked.
 */
#ifndef RA_HAS_ROWS_H
#define RA_HAS_ROWS_H

#include "postgres.h"

/*
 * Return true if the table or a partition has a committed row. *known is set to false if no row was
 * found, but one of these tables is locked or has its rows on another server.
 */
extern bool ra_table_has_rows(Oid root, bool *known);

#endif							/* RA_HAS_ROWS_H */
