/*
 * rename.h
 *	  Keeps stored expressions valid when the objects that they use are renamed.
 */
#ifndef RA_RENAME_H
#define RA_RENAME_H

#include "postgres.h"

#include "base/command.h"

/* Rewrite rules and features after a rename or a change of type */
extern void ra_rename_command(RaCommand *command);

/*
 * Renew a stream's expressions and the types of its features, after a column of one of its
 * references or sources has got another type.  A new version is made in the name of "user" if they
 * change.
 */
extern void ra_renew_types(int32 stream_id, Oid user);

#endif							/* RA_RENAME_H */
