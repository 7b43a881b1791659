/*
 * capture.h
 *	  From a user's statement into the queue.
 */
#ifndef RA_CAPTURE_H
#define RA_CAPTURE_H

#include "postgres.h"

#include "access/xact.h"
#include "commands/trigger.h"
#include "executor/tuptable.h"
#include "utils/relcache.h"

#include "capture/layout.h"

/* Kinds of captured events, as in the queue's column op */
#define RA_OP_INSERT	'I'
#define RA_OP_UPDATE	'U'
#define RA_OP_DELETE	'D'
#define RA_OP_FORGET	'T'		/* TRUNCATE and the like: windows are void */
#define RA_OP_REFERENCE	'R'		/* a referenced row has changed; see also later_changes.c */

/*
 * Values larger than this (bytes, uncompressed) are not carried by an event;
 * the worker reads them from the table.
 */
#define RA_CAPTURE_MAX_VALUE 8192

/* Enqueue a FORGET event for the stream that watches this root table, if any */
extern void ra_capture_truncate(Oid root_relid);

/* The same for any event that is about windows, not about a row; data may be NULL */
extern void ra_capture_notice(Oid root_relid, char op, const char *data, Size length);

/*
 * Tables with a trigger of screen(): it sets these hooks.  changed is called for each change of a
 * row that is captured, and for FORGET, without rows; it may return a verdict (ruling.h), which
 * goes with the event.  unchanged is called for an UPDATE that leaves the captured columns alone,
 * which is captured only if it has a verdict.  The last one is called when a session begins to
 * write to a watched table that has no such trigger.
 */
extern char *(*ra_screened_changed_hook) (int32 stream_id, Relation rel, char op,
										  TupleTableSlot *row, TupleTableSlot *new_row,
										  Size *verdict_len);
extern char *(*ra_screened_unchanged_hook) (int32 stream_id, Relation rel, TupleTableSlot *old,
											TupleTableSlot *row, Size *verdict_len);
extern void (*ra_unscreened_hook) (int32 stream_id);

/*
 * Called for every change of a watched table, whose rows other streams may read as a source.
 * "call" is NULL if any row may have changed.
 */
extern void (*ra_source_changed_hook) (Oid root, const TriggerData *call);

/*
 * Has our transaction updated or deleted this row since the statement that the trigger fires for?
 * Only a trigger can have done that; what it did is captured already.
 */
extern bool ra_capture_superseded(TupleTableSlot *slot);

/*
 * The stream that watches the table, or 0.  *screened: it has such a trigger; of a partition, only
 * the one of the partitioned table counts.
 */
extern int32 ra_capture_stream(Oid relid, bool *screened);

/* Is the table screened, and has its stream an active limit? */
extern bool ra_capture_has_limits(Oid relid);

/*
 * What a row image holds.  SUPERSEDED: its transaction had updated or deleted
 * the row already when it was captured, and that was captured first (a trigger
 * of the table does so, fired before ours); so the image is of no use but for its key.
 */
typedef enum RaImage
{
	RA_IMAGE_COMPLETE,
	RA_IMAGE_INCOMPLETE,		/* some values were too large to be carried: NULL */
	RA_IMAGE_SUPERSEDED
} RaImage;

/*
 * Unpack one row image at *data (moved behind it) into arrays of layout->n;
 * pass-by-reference values point into memory of the current context.
 */
extern RaImage ra_image_unpack(const RaLayout *layout, const char **data, const char *end,
							Datum *values, bool *nulls);

/*
 * If a trigger's table is a shard whose stream this node has yet to fetch (scale/citus_sync.c),
 * wait for that.  Raises an error after risk_alert.node_timeout.
 */
extern void ra_capture_await_stream(Relation rel);

/* The OID of risk_alert.screen(), or InvalidOid */
extern Oid	ra_screen_function(void);

#endif							/* RA_CAPTURE_H */
