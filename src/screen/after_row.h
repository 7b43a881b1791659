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

/* Note that the screen has a decision with an alert or an excuse for a row of this stream */
extern void ra_after_row_expect(int32 stream_id);

#endif							/* RA_AFTER_ROW_H */
