/*
 * stream.h
 *	  Looks up streams by table, name or ID.
 */
#ifndef RA_STREAM_H
#define RA_STREAM_H

#include "postgres.h"

/*
 * These functions read the latest committed state, regardless of the transaction's snapshot and the
 * current user's privileges.  They return 0 if there is no such stream.
 */

/* The ID of the stream that watches this table or, for a partition, an ancestor */
extern int32 ra_stream_by_relid(Oid relid);

/* Stream id by name */
extern int32 ra_stream_by_name(const char *name);

/* The stream's table; for a partitioned table, the root */
extern Oid	ra_stream_relation(int32 stream_id);

/* The ID of the capture layout that the stream's new events use */
extern int32 ra_stream_layout(int32 stream_id);

/* The low 32 bits of the version of the stream's rule set */
extern int32 ra_stream_version(int32 stream_id);

/* Has the stream an active limit?  This is known even if its rules cannot be loaded. */
extern bool ra_stream_has_limits(int32 stream_id);

#endif							/* RA_STREAM_H */
