/*
 * row_origin.h
 *	  What the header of a stored row tells about the transaction that wrote it.
 */
#ifndef RA_ROW_ORIGIN_H
#define RA_ROW_ORIGIN_H

#include "postgres.h"

#include "access/htup_details.h"
#include "storage/itemptr.h"

/*
 * Is it certain that the transaction which ra_widen_xid() finds for this row version's xmin has
 * inserted the row?  False if an UPDATE wrote the version, or if the version is frozen and an
 * earlier transaction had the same 32-bit ID.  A snapshot of the caller must see the version.
 */
extern bool ra_row_inserted_by_xmin(Oid relid, ItemPointerData ctid);

/* ra_row_origin() is like ra_row_inserted_by_xmin(), but tells whether an UPDATE or freezing is the obstacle */
typedef enum RaRowOrigin
{
	RA_ROW_INSERTED,
	RA_ROW_UPDATED,
	RA_ROW_FROZEN
} RaRowOrigin;

extern RaRowOrigin ra_row_origin(Oid relid, ItemPointerData ctid);

/* The origins of the row versions on the page that was asked for last.  It starts zeroed. */
typedef struct RaPageOrigins
{
	Oid			relid;
	BlockNumber block;
	int			asked;			/* number of requests for this page before it was read as a whole */
	OffsetNumber n;				/* number of line pointers; 0 until the page has been read */
	uint8		origins[MaxHeapTuplesPerPage];	/* RaRowOrigins, by offset - 1 */
	CommandId	commands[MaxHeapTuplesPerPage]; /* the commands that wrote them */
} RaPageOrigins;

/*
 * Like ra_row_origin(), but faster for consecutive rows on one page.  All rows must be visible to a
 * snapshot that was taken before the first call.  Sets *command to the command of its transaction
 * that wrote the version, or to InvalidCommandId.  Recovery resets that number to 0.
 */
extern RaRowOrigin ra_row_origin_cached(RaPageOrigins *page, Oid relid, ItemPointerData ctid,
										CommandId *command);

#endif							/* RA_ROW_ORIGIN_H */
