/*
 * roles.h
 *	  Follows DROP ROLE and REASSIGN OWNED for the owners of rules.
 */
#ifndef RA_DDL_ROLES_H
#define RA_DDL_ROLES_H

#include "postgres.h"

#include "base/command.h"

/*
 * Keep these roles, a list of OIDs, from being dropped, in place of those that the stream kept
 * before
 */
extern void ra_pin_roles(int32 stream_id, const List *roles);

extern void ra_roles_command(RaCommand *command);

#endif							/* RA_DDL_ROLES_H */
