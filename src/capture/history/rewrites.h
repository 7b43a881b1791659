/*
 * rewrites.h
 *	  Records for backtests and the worker that ALTER TABLE has rewritten a watched table.
 */
#ifndef RA_REWRITES_H
#define RA_REWRITES_H

#include "postgres.h"

#include "base/command.h"

/* Record the rewrite and the converted columns, if the command has rewritten rows */
extern void ra_rewrites_command(RaCommand *command);

#endif							/* RA_REWRITES_H */
