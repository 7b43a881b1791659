/*
 * refused_rows.h
 *	  Reads rows that screen() has refused, as events for windows.
 */
#ifndef RA_REFUSED_ROWS_H
#define RA_REFUSED_ROWS_H

#include "postgres.h"

#include "utils/jsonb.h"
#include "utils/snapshot.h"

#include "features/load/rebuild.h"

/* Maximum length of a text value in a stored refused row */
#define RA_REFUSED_TEXT_MAX 1000

/* A refused row, in the form in which table refused_event stores it */
typedef struct RaRefusedEvent
{
	int32		stream_id;
	int64		refused_id;
	Jsonb	   *event;
	bool		read;			/* true if the row's windows were not cached when it was scored */

	/* only for a row that has just been refused */
	int			text_max;		/* texts in "event" are clipped to this many bytes */
	Jsonb	   *whole;			/* the unclipped event; NULL if nothing was clipped or there was no room */
} RaRefusedEvent;

/*
 * Convert n refused events to rows, with key and time set.  The key identifies the attempt, so each
 * retry is a separate event.
 */
extern void ra_refused_rows(const RaFeatureSet *fs, int n, const RaRefusedEvent *refused,
							RaRow *const *rows);

/*
 * Look up the refused rows of n entities with lower < time <= upper.  The caller must be connected
 * to SPI, and the reader lasts as long as that connection.
 */
typedef struct RaRefusedReader RaRefusedReader;
extern RaRefusedReader *ra_refused_rows_find(const RaFeatureSet *fs, const RaEntity *entity, int n,
											 const RaRebuild *rebuilds, int64 lower, int64 upper,
											 Snapshot snapshot);

/*
 * Read all refused rows of the stream with lower < time <= upper, in order of time.  The rows are
 * streamed, not looked up individually or kept in memory.  This reader must be closed.
 */
extern RaRefusedReader *ra_refused_rows_all(const RaFeatureSet *fs, int64 lower, int64 upper);
extern void ra_refused_rows_close(RaRefusedReader *reader);

/*
 * Return the next row in order of entity and time, or NULL at the end.  *entity is set to the index
 * of its entity, from 0. The row is valid until the next call.
 */
extern const RaRow *ra_refused_rows_next(RaRefusedReader *reader, int *entity);

/* Return xmin and ctid of the current row in refused_event */
extern TransactionId ra_refused_rows_xmin(const RaRefusedReader *reader, ItemPointer place);

#endif							/* RA_REFUSED_ROWS_H */
