/*
 * memory_limit.h
 *	  Ends a backtest that needs more than risk_alert.backtest_memory.
 */
#ifndef RA_MEMORY_LIMIT_H
#define RA_MEMORY_LIMIT_H

#include "postgres.h"

#include "utils/guc.h"
#include "utils/memutils.h"

#include "guc.h"

/* Raise an error if a backtest's context and its children exceed the limit */
static inline void
ra_check_backtest_memory(MemoryContext cxt, const char *stream)
{
	if (MemoryContextMemAllocated(cxt, true) / 1024 <= (Size) ra_backtest_memory)
		return;
	ereport(ERROR,
			(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
			 errmsg("a backtest of stream \"%s\" needs more than risk_alert.backtest_memory (%dkB)",
					stream, ra_backtest_memory),
			 errdetail("It holds the windows of all entities that are active at one time."),
			 errhint("If the server has the memory, run SET risk_alert.backtest_memory = '%dMB' "
					 "and try again.", Min(ra_backtest_memory / 256, MAX_KILOBYTES / 1024))));
}

#endif							/* RA_MEMORY_LIMIT_H */
