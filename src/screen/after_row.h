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

/* Limit the time for recording each further row that this transaction stores in the stream */
extern void ra_after_row_limit(int32 stream_id, int ms);
extern void ra_after_row_xact(XactEvent event);

/* Has the stream's screen timed out in this transaction? */
extern bool ra_after_row_is_limited(int32 stream_id);

#endif							/* RA_AFTER_ROW_H */
