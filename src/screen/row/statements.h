/*
 * statements.h
 *	  Tracks the running statements that modify tables.
 */
#ifndef RA_STATEMENTS_H
#define RA_STATEMENTS_H

#include "postgres.h"

#include "commands/trigger.h"
#include "nodes/execnodes.h"

#include "base/command.h"

/* The part of a statement that writes a table; both are NULL for COPY */
typedef struct RaStatementTarget
{
	ModifyTableState *node;
	ResultRelInfo *table;
} RaStatementTarget;

/* Install the executor hook, when the library is loaded */
extern void ra_statements_init(void);

/* Track COPY FROM, which does not go through the executor */
extern void ra_statements_command(RaCommand *command);

/* Is a COPY into a table of the stream running? */
extern bool ra_statements_copying(int32 stream_id);

/*
 * May a running statement have updated or deleted rows of the stream?  AFTER triggers report such
 * changes only when the statement ends.  If "inserted" is set, rows that statements other than the
 * caller's have inserted count too.  cxt is the query context of the caller's statement, and
 * "unchanged" is the number of its updates that are known to have changed nothing.
 */
extern bool ra_statements_change(int32 stream_id, bool inserted, MemoryContext cxt,
								 uint64 unchanged);

/* The rows that a statement inserts through one screening trigger, into all partitions */
typedef struct RaStatementRows
{
	uint64		found;			/* number of rows that were found again in the table; see
								 * ra_proposed_add() */
	uint64		unchanged;		/* updates of an upsert that changed no captured column */
} RaStatementRows;

/*
 * Return the statement's row counters.  Call this when the trigger first fires for a table; cxt is
 * the statement's memory context.
 */
extern RaStatementRows *ra_statement_rows(const TriggerData *call, MemoryContext cxt);

/* The number of new or changed rows that the statement has stored; PG_UINT64_MAX if unknown */
extern uint64 ra_statement_stored(const RaStatementRows *rows);

/* Find the plan node and result relation for which this trigger function is called */
extern RaStatementTarget ra_statement_target(const FmgrInfo *trigger);

/* Is the row being inserted one that an UPDATE is moving here from another partition? */
extern bool ra_statement_moves_row(RaStatementTarget target);

/* Is the statement the action of a foreign key, such as ON UPDATE CASCADE? */
extern bool ra_statement_is_cascade(RaStatementTarget target);

/* Is the statement an INSERT ... ON CONFLICT DO UPDATE? */
extern bool ra_statement_is_upsert(RaStatementTarget target);

/* Make an INSERT trigger fire for the updates of this upsert too */
extern void ra_statement_screen_upserts(RaStatementTarget target, Trigger *trigger);

/*
 * Return a new list with the OIDs of the stream's tables from which this transaction may have
 * deleted rows
 */
extern List *ra_statements_deleted_from(int32 stream_id);

/* Can a running statement delete rows of the stream, whether or not it has begun to? */
extern bool ra_statements_deleting(int32 stream_id);

/* The number of rows that the transaction has deleted from these tables; -1 if that is unknown */
extern int64 ra_statements_count_deleted(const List *tables);

#endif							/* RA_STATEMENTS_H */
