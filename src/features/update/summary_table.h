/*
 * summary_table.h
 *	  Reads and writes checkpoints (table window_summary) and their change logs (window_journal).
 */
#ifndef RA_SUMMARY_TABLE_H
#define RA_SUMMARY_TABLE_H

#include "postgres.h"

#include "access/xact.h"
#include "common/sha2.h"
#include "lib/stringinfo.h"
#include "nodes/pg_list.h"

#include "features/cache/cache.h"
#include "features/define/featureset.h"

/* Number of slices into which a checkpoint's time range is divided */
#define RA_SLICES 2048

/* Identifies a checkpoint's window; used as a hash key */
typedef struct RaSummaryKey
{
	uint64		layout_hash;
	RaEntityHash hash;
} RaSummaryKey;

/* A row of window_summary, without the window itself */
typedef struct RaSummaryRow
{
	RaSummaryKey key;
	int64		features;		/* hash of the stamps of the entity's features */
	int64		first;			/* the first slice has all times up to this one */
	int64		until;			/* end of the last slice, and of the checkpoint */
	uint8		changed[RA_SLICES / 8];	/* slices with changes that are not in the log */
	uint8		signature[PG_SHA256_DIGEST_LENGTH];
	int64		size;			/* bytes of the window */
	int64		journal_parts;	/* rows in its change log ... */
	int64		journal_size;	/* ... and their bytes */
} RaSummaryRow;

/* Return the IDs of the streams that have checkpoints */
extern List *ra_summary_streams(void);

/* Return a stream's RaSummaryRows, allocated in the current context */
extern List *ra_summary_rows(int32 stream_id);

/*
 * Read a checkpoint's window, the values of its entity's columns, and its change log, into the
 * current context.  Returns NULL unless all of it was written by this server and this build.
 */
extern RaWindow *ra_summary_read(const RaFeatureSet *fs, const RaEntity *entity,
								 const RaSummaryRow *row, Datum **values, StringInfo journal);

/* Write a checkpoint with an empty change log.  Fills in the row's signature and size. */
extern void ra_summary_write(const RaFeatureSet *fs, const RaEntity *entity, RaSummaryRow *row,
							 const Datum *values, const RaWindow *window);

/* Append a part to a checkpoint's change log */
extern void ra_summary_append(int32 stream_id, RaSummaryRow *row, const StringInfoData *changes);

/* Write a checkpoint's bitmap of changed slices */
extern void ra_summary_update(int32 stream_id, const RaSummaryRow *row);
extern void ra_summary_delete(int32 stream_id, const RaSummaryKey *key);

/* Has this transaction written to these tables?  If so, its events must not be processed again. */
extern bool ra_summary_written(void);

/* Number of transactions that wrote to these tables and were rolled back */
extern uint64 ra_summary_rollbacks;

/* Count a rollback of a transaction that has written checkpoints */
extern void ra_summary_xact(XactEvent event);

#endif							/* RA_SUMMARY_TABLE_H */
