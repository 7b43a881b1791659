/*
 * referenced.h
 *	  Protects the tables and columns that references use.
 */
#ifndef RA_DDL_REFERENCED_H
#define RA_DDL_REFERENCED_H

#include "postgres.h"

#include "base/command.h"

/* Refuse a command that has dropped such a table or column, or changed the column's type */
extern void ra_referenced_command(RaCommand *command);

#endif							/* RA_DDL_REFERENCED_H */
