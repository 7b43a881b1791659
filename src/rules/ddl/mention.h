/*
 * mention.h
 *	  Finds the streams whose expressions mention an object that is about to be renamed.
 */
#ifndef RA_MENTION_H
#define RA_MENTION_H

#include "postgres.h"

#include "nodes/pg_list.h"

/*
 * Return the RaStreamRows of the streams that the command may affect, without locking their tables.
 * The command is RENAME (but not RENAME COLUMN), SET SCHEMA or ALTER TYPE ... RENAME VALUE, and
 * has not run yet.
 */
extern List *ra_streams_mentioning(Node *stmt);

#endif							/* RA_MENTION_H */
