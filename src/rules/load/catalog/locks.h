/*
 * locks.h
 *	  Locks the tables of a stream's references and sources, for callers that must not wait.
 */
#ifndef RA_LOAD_LOCKS_H
#define RA_LOAD_LOCKS_H

#include "postgres.h"

#include "rules/load/ruleset.h"

/*
 * Lock the tables of a stream's references and sources without waiting.  Returns false if that is not possible, or
 * if the worker's snapshot is too old to read one of them.  Pass NULL for fs if the loaded feature set may be
 * outdated.
 */
extern bool ra_referenced_lock(int32 stream_id, const RaFeatureSet *fs);

/* The table or index that ra_referenced_lock() or a similar function last failed to lock */
extern Oid	ra_unavailable_table;

/* Lock the tables and partitions that entities and measures read, without waiting */
extern bool ra_referenced_lock_measured(const RaFeatureSet *fs);

/* Lock a stream's table, and what loading its rule set needs.  Returns false instead of waiting. */
extern bool ra_lock_stream_nowait(int32 stream_id, RaRuleSetKind kind);

/* Like ra_referenced_lock() without a feature set, but lock only the tables that screens need */
extern bool ra_referenced_lock_screened(int32 stream_id);

#endif							/* RA_LOAD_LOCKS_H */
