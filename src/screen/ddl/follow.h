/*
 * follow.h
 *	  Keeps the column names in the arguments of screen() triggers valid.
 */
#ifndef RA_SCREEN_FOLLOW_H
#define RA_SCREEN_FOLLOW_H

#include "postgres.h"

#include "base/command.h"

/* Update screen() triggers when a column that they name is renamed or dropped */
extern void ra_screen_follow_command(RaCommand *command);

#endif							/* RA_SCREEN_FOLLOW_H */
