/*
 * command.h
 *	  A utility command on its way through the handlers that hooks.c lists.
 */
#ifndef RA_COMMAND_H
#define RA_COMMAND_H

#include "postgres.h"

#include "tcop/utility.h"

typedef struct RaCommand RaCommand;

/*
 * A handler does what is needed before the command, calls ra_command_run() once, and then does
 * what is needed after it.  The statement may be freed while the command runs, so a handler must
 * copy what it needs later.
 */
typedef void (*RaCommandHandler) (RaCommand *command);

struct RaCommand
{
	/* the arguments of ProcessUtility() */
	PlannedStmt *pstmt;
	const char *query;
	bool		read_only_tree;
	ProcessUtilityContext context;
	ParamListInfo params;
	QueryEnvironment *env;
	DestReceiver *dest;
	QueryCompletion *qc;

	const RaCommandHandler *next;	/* the handlers that have not been called yet */
};

/* Pass the command to the remaining handlers, the last of which executes it */
static inline void
ra_command_run(RaCommand *command)
{
	RaCommandHandler handler = *command->next++;

	handler(command);
}

#endif							/* RA_COMMAND_H */
