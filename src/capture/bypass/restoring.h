/*
 * restoring.h
 *	  Recognizes the sessions of a restore, and the rows that it loads after creating our triggers.
 */
#ifndef RA_RESTORING_H
#define RA_RESTORING_H

#include "postgres.h"

#include "base/command.h"

/* Is a COPY filling this table with rows that come from the same dump as their stream? */
extern bool ra_restoring(Oid relid);

/* Does this session have the privileges and settings with which a dump is restored? */
extern bool ra_is_restore_session(void);

/* Does this session restore a stream that has not been in use with this table yet? */
extern bool ra_restores_stream(int32 stream_id, Oid relid);

/* Run a utility command; if it is a COPY that restores a table, make ra_restoring() true meanwhile */
extern void ra_restoring_command(RaCommand *command);

#endif							/* RA_RESTORING_H */
