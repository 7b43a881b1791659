/*
 * list_scan.h
 *	  A scan of a list's entries that can be continued after an error.
 */
#ifndef RA_LIST_SCAN_H
#define RA_LIST_SCAN_H

#include "postgres.h"

#include "access/genam.h"
#include "access/htup.h"

/* How far a list has been read; all zeros at the start */
typedef struct RaListProgress
{
	text	   *last;			/* the last entry that has been read, or NULL */
	bool		done;			/* true if the whole list has been read; set by the caller */
} RaListProgress;

/*
 * Begin a scan of the entries that remain to be read.  rel is risk_alert.list_entry, and index_name
 * one of its indexes on (list_id, value).
 */
extern SysScanDesc ra_list_scan_begin(Relation rel, const char *index_name, int32 list_id,
									  const RaListProgress *progress);

/* Record that the entries up to this tuple have been read.  Its value is copied into cxt. */
extern void ra_list_scan_save(SysScanDesc scan, HeapTuple tuple, RaListProgress *progress,
							  MemoryContext cxt);

#endif							/* RA_LIST_SCAN_H */
