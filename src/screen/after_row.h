/*
 * after_row.h
 *	  Processing of a screened table's rows after they are stored.
 */
#ifndef RA_AFTER_ROW_H
#define RA_AFTER_ROW_H

#include "postgres.h"

#include "access/xact.h"

/* Install the hooks through which the capture trigger reports changes of screened tables */
extern void ra_screen_note_init(void);

extern void ra_after_row_xact(XactEvent event);

#endif							/* RA_AFTER_ROW_H */
